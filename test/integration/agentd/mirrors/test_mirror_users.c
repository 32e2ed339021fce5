/* Checks which processes end before a frozen disk fails. A private tmpfs stands for the disk. */
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agentd/mirrors/internal.h"
#include "test/lib/unit.h"

static const struct {
    bool has_namespace, has_root, has_file;
    int signal;
} cases[] = {
    { true, true, true, SIGKILL },
    { true, true, false, SIGTERM },  /* a container that does not use the disk */
    { true, false, true, SIGTERM },  /* a service with PrivateTmp= */
    { false, false, true, SIGTERM }, /* an operator's shell */
};

TEST_LOOP(only_containers_that_use_the_disk_are_killed, 0, ARRAY_LEN(cases))
{
    char folder[] = "/tmp/skep-users-XXXXXX";
    struct stat st;
    int status;

    SKIP_UNLESS(unshare(CLONE_NEWNS) == 0 && mount("", "/", "", MS_REC | MS_PRIVATE, NULL) == 0,
                "it needs root");
    ck_assert_ptr_nonnull(mkdtemp(folder));
    ck_assert_int_eq(mount("none", folder, "tmpfs", 0, NULL), 0);
    ck_assert_int_eq(stat(folder, &st), 0);
    pid_t pid = fork();

    if (pid == 0) {
        if ((!cases[_i].has_file || open(folder, O_RDONLY | O_CLOEXEC) >= 0) &&
            (!cases[_i].has_namespace || unshare(CLONE_NEWNS) == 0) &&
            (!cases[_i].has_root || chroot(folder) == 0) && signal(SIGTERM, SIG_DFL) != SIG_ERR)
            (void)raise(SIGSTOP), (void)pause();
        _exit(1);
    }
    ck_assert(pid > 0 && waitpid(pid, &status, WUNTRACED) == pid && WIFSTOPPED(status));
    ck_assert_int_eq(file_system_kill_users(st.st_dev, NULL), 0);
    ck_assert(kill(pid, SIGTERM) == 0 && kill(pid, SIGCONT) == 0);
    ck_assert_int_eq(waitpid(pid, &status, 0), pid);
    ck_assert(umount2(folder, MNT_DETACH) == 0 && rmdir(folder) == 0);
    ck_assert_int_eq(WTERMSIG(status), cases[_i].signal);
}
