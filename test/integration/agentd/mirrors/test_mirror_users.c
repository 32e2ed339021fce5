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
    const char *volume_at; /* where it mounts a volume of the disk */
} cases[] = {
    { true, true, true, SIGKILL, NULL },
    { true, true, false, SIGTERM, NULL },    /* a container that does not use the disk */
    { true, false, true, SIGTERM, NULL },    /* a service with PrivateTmp= */
    { false, false, true, SIGTERM, NULL },   /* an operator's shell */
    { true, true, false, SIGKILL, "data" },  /* it may wait in msync() */
    { true, true, false, SIGTERM, "_data" }, /* a monitoring tool sees the engine's folder */
};

static bool mount_volume(const char *folder, const char *target)
{
    return chdir(folder) == 0 && mkdir("volumes", 0700) == 0 && mkdir("volumes/db", 0700) == 0 &&
           mkdir(target, 0700) == 0 && mount("volumes/db", target, "", MS_BIND, NULL) == 0;
}

TEST_LOOP(only_containers_that_use_the_disk_are_killed, 0, ARRAY_LEN(cases))
{
    char folder[] = "/tmp/skep-users-XXXXXX";
    struct stat st;
    int status;

    SKIP_UNLESS(unshare(CLONE_NEWNS) == 0 && mount("", "/", "", MS_REC | MS_PRIVATE, NULL) == 0,
                "it needs root, with the right to create namespaces");
    ck_assert_ptr_nonnull(mkdtemp(folder));
    ck_assert_int_eq(mount("none", folder, "tmpfs", 0, NULL), 0);
    ck_assert_int_eq(stat(folder, &st), 0);
    pid_t pid = fork();

    if (pid == 0) {
        if ((!cases[_i].has_file || open(folder, O_RDONLY | O_CLOEXEC) >= 0) &&
            (!cases[_i].has_namespace || unshare(CLONE_NEWNS) == 0) &&
            (cases[_i].volume_at == NULL || mount_volume(folder, cases[_i].volume_at)) &&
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
