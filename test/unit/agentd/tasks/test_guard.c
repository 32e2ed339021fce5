/* agentd/tasks/executor/guard.c: what gives access to a guarded place, under every name that the
 * kernel knows for it. In a mount namespace of its own. */
#include "agentd/tasks/executor/guard.h"

#include <errno.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

/* Below the test's directory: lib/skep and run/skep are guarded, run is a file system of its own.
 */
static char *folder, *top;
static struct guard *guard;

static char *below(const char *path)
{
    return xasprintf("%s/%s", top, path);
}

static void make_dirs(void)
{
    static const char *const dirs[] = { "lib",         "lib/skep", "lib/skep/identity",
                                        "lib/skeptic", "lib/data", "run",
                                        "alias",       "inner",    "other",
                                        "all" };

    for (size_t i = 0; i < ARRAY_LEN(dirs); i++) {
        CLEANUP_FREE char *path = below(dirs[i]);

        ck_assert_int_eq(mkdir(path, 0755), 0);
    }
}

static void mount_at(const char *from, const char *to, unsigned long flags)
{
    CLEANUP_FREE char *source = below(from), *target = below(to);

    ck_assert_msg(mount(source, target, flags == 0 ? "tmpfs" : NULL, flags, NULL) == 0,
                  "mount %s at %s: %s", from, to, strerror(errno));
}

static void setup(void)
{
    CLEANUP_FREE char *lib = NULL, *run = NULL, *link = NULL;

    NEEDS("root");
    ck_assert(unshare(CLONE_NEWNS) == 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    folder = tmpdir_new();
    top = realpath(folder, NULL);
    ck_assert_int_eq(mount("top", top, "tmpfs", 0, NULL), 0);
    make_dirs();
    mount_at("run", "run", 0);
    run = below("run/skep");
    ck_assert_int_eq(mkdir(run, 0755), 0);
    mount_at("lib/skep", "alias", MS_BIND);
    mount_at("lib/skep/identity", "inner", MS_BIND);
    mount_at(".", "all", MS_BIND | MS_REC);
    link = below("link");
    ck_assert_int_eq(symlink("lib/data", link), 0);
    lib = below("lib/skep");
    guard = guard_new((const char *const[]){ lib, run, "/no/such/socket" }, 3);
}

static void teardown(void)
{
    guard_free(guard);
    ck_assert_int_eq(umount2(top, MNT_DETACH), 0);
    tmpdir_remove(folder);
    free(top);
}

static const struct name {
    const char *path; /* %s: the test's directory */
    bool covered;
} names[] = {
    { "%s/lib/skep", true },
    { "/%s/lib//skep/", true },
    { "%s/lib/data/../skep/.", true },
    { "%s/lib/skep/identity", true },
    { "%s/lib", true }, /* it is below */
    { "%s", true },
    { "%s/run", true },
    { "/proc/self/root%s/lib/skep", true },
    { "%s/alias", true },
    { "%s/inner", true },
    { "%s/all/lib/skep", true },
    { "%s/all/run/skep", true },
    { "%s/lib/data", false },
    { "%s/lib/skeptic", false },
    { "%s/link", false },
    { "%s/other", false },
    { "%s/nowhere", false },
    { "/proc", false },
};

FIXTURE(setup, teardown);

TEST_LOOP(names_do_not_matter, 0, ARRAY_LEN(names))
{
    CLEANUP_FREE char *path = NULL;
    const char *format = names[_i].path, *at = strstr(format, "%s");

    path = at == NULL ? xstrdup(format)
                      : xasprintf("%.*s%s%s", (int)(at - format), format, top, at + 2);
    ck_assert_msg(guard_covers(guard, path) == names[_i].covered, "%s", path);
}

/* A link that leads elsewhere by now. */
TEST(links_lead_where_they_lead_now)
{
    CLEANUP_FREE char *link = below("link");

    ck_assert(!guard_covers(guard, link));
    ck_assert_int_eq(unlink(link), 0);
    ck_assert_int_eq(symlink("lib/skep", link), 0);
    ck_assert(guard_covers(guard, link));
}

/* ---- what a process has ---- */

struct own_world {
    const char *from; /* mounted at "other" by the process itself; NULL: an overlay of lib/skep */
    bool found;
    const char *cover; /* below it, another mount lies over this */
    const char *late;  /* lib/skep is mounted there later, on the host, whose mounts it follows */
};
static const struct own_world worlds[] = {
    { "lib/data", false, NULL, NULL },
    { "lib/skep", true, NULL, NULL },
    { "lib/skep/identity", true, NULL, NULL },
    { "run", true, NULL, NULL },
    { "run/skep/own", false, NULL, NULL },
    { NULL, true, NULL, NULL },
    { "lib", true, NULL, NULL },
    { "lib", false, "skep", NULL },
    { "lib", true, "data", NULL },
    { "lib", true, "skep/identity", NULL },
    { "lib", false, "skep", "lib/skep/identity" },
    { "lib", true, "skep", "lib/data" },
};

/* All that a container has: its root, and one mount. */
static void live(const struct own_world *w)
{
    CLEANUP_FREE char *source = w->from != NULL ? below(w->from) : NULL, *target = below("other");
    CLEANUP_FREE char *root = below("root");

    if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) != 0 ||
        mkdir(root, 0755) != 0 || mount("root", root, "tmpfs", 0, NULL) != 0)
        _exit(1);
    CLEANUP_FREE char *inside = xasprintf("%s/mnt", root), *put = xasprintf("%s/old", root);
    if (mkdir(inside, 0755) != 0 || mkdir(put, 0755) != 0)
        _exit(2);
    if (source != NULL && mount(source, inside, NULL, MS_BIND | MS_REC, NULL) != 0)
        _exit(3);
    if (w->cover != NULL) {
        CLEANUP_FREE char *over = xasprintf("%s/%s", inside, w->cover);

        if (mount("cover", over, "tmpfs", MS_RDONLY, NULL) != 0)
            _exit(6);
    }
    if (source == NULL) {
        CLEANUP_FREE char *layers = xasprintf("lowerdir=%s/lib/skep:%s/lib/data", top, top);

        if (mount("overlay", inside, "overlay", 0, layers) != 0)
            _exit(4);
    }
    if (chdir(root) != 0 || syscall(SYS_pivot_root, ".", "old") != 0 ||
        umount2("/old", MNT_DETACH) != 0)
        _exit(5);
    (void)kill(getpid(), SIGSTOP);
    _exit(0);
}

TEST_LOOP(a_process_is_seen_through, 0, ARRAY_LEN(worlds))
{
    CLEANUP_FREE char *own = below("run/skep/own"), *found = NULL;
    int status;

    ck_assert_int_eq(mkdir(own, 0755), 0);
    ck_assert_int_eq(mount(NULL, top, NULL, worlds[_i].late != NULL ? MS_SHARED : MS_PRIVATE, NULL),
                     0);
    pid_t pid = fork();
    if (pid == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        live(&worlds[_i]);
    }
    ck_assert_int_eq(waitpid(pid, &status, WUNTRACED), pid);
    ck_assert_msg(WIFSTOPPED(status), "exit %d", WEXITSTATUS(status));
    if (worlds[_i].late != NULL)
        mount_at("lib/skep", worlds[_i].late, MS_BIND);
    found = guard_find(guard, pid, (const char *const[]){ own, NULL });
    ck_assert_int_eq(kill(pid, SIGKILL), 0);
    ck_assert_int_eq(waitpid(pid, &status, 0), pid);
    if (worlds[_i].found)
        ck_assert_msg(found != NULL && strncmp(found, "/mnt", 4) == 0, "found %s", found);
    else
        ck_assert_ptr_null(found);
    ck_assert_ptr_null(guard_find(guard, pid, (const char *const[]){ own, NULL })); /* it is gone */
}
