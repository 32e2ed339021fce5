/* Checks which changes of a host's files ask for a reboot. */
#include <sys/stat.h>

#include "agentd/outlook/reboot.h"
#include "common/spawn.h"
#include "common/text.h"
#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

#define RUNNING "6.1.0-9-cloud-amd64"
#define KERNEL                                                                                     \
    "mkdir -p run boot/grub; kernel() { mkdir -p lib/modules/$1; "                                 \
    "touch -d 2020-01-01 lib/modules/$1/modules.dep.bin boot/vmlinuz-$1; }; "
#define NEWER "kernel 6.1.0-10-cloud-amd64; "
#define MARKER "touch run/reboot-required; "

static const struct {
    const char *change, *reason; /* NULL: no reboot is needed */
    int booted_s, now_s;         /* from the change; 0: a minute before and after */
    bool in_container;
} hosts[] = {
    { .change = ":" },
    { .change = MARKER, .reason = "" },
    { .change = MARKER "echo libc6 >run/reboot-required.pkgs", .reason = "libc6" },
    { .change = MARKER "seq 99999 >run/reboot-required.pkgs", .reason = "1 and more" },
    { .change = "echo libc6 >run/reboot-required.pkgs" },
    { .change = NEWER "kernel " RUNNING, .reason = "the kernel 6.1.0-10-cloud-amd64" },
    { .change = NEWER "kernel 6.1.0-11-amd64", .reason = "the kernel 6.1.0-10-cloud-amd64" },
    { .change = "kernel 6.12.38+deb13-cloud-amd64",
      .reason = "the kernel 6.12.38+deb13-cloud-amd64" },
    { .change = "kernel " RUNNING, .reason = "the kernel " RUNNING }, /* replaced in place */
    { .change = "kernel " RUNNING, .booted_s = 30 },
    { .change = "kernel 6.1.0-8-cloud-amd64" },
    { .change = "kernel 6.1.0-10-amd64; kernel 6.1.0-10-rt-amd64" },
    { .change = ": >boot/vmlinuz-6.1.0-10-cloud-amd64" },
    { .change = NEWER "kernel 6.1.0-8-cloud-amd64; echo 6.1.0-8-cloud-amd64 >boot/grub/grub.cfg" },
    { .change = NEWER, .booted_s = 30 },
    { .change = NEWER, .now_s = -30 },
    { .change = NEWER, .in_container = true },
    { .change = NEWER MARKER, .reason = "", .in_container = true },
};

TEST_LOOP(only_an_update_that_a_reboot_would_apply_counts, 0, ARRAY_LEN(hosts))
{
    char *root = tmpdir_new_in_memory();
    CLEANUP_FREE char *script = xasprintf("cd \"$0\"; %s%s", KERNEL, hosts[_i].change);
    const struct spawn s = { .argv = (const char *[]){ "sh", "-ec", script, root, NULL },
                             .streams = { SPAWN_NULL, SPAWN_NULL, SPAWN_NULL } };
    struct child child;
    struct stat st;

    ck_assert(spawn_run(&s, &(struct spawn_watch){}, &child, NULL) == 0 && child.status == 0);
    ck_assert_int_eq(stat(root, &st), 0);
    const struct boot b = { .root = root,
                            .release = hosts[_i].in_container ? NULL : RUNNING,
                            .booted_ns =
                                (st.st_mtime + (hosts[_i].booted_s ?: -60)) * TEXT_NS_PER_S,
                            .now_ns = (st.st_mtime + (hosts[_i].now_s ?: 60)) * TEXT_NS_PER_S };
    const struct reboot_need n = reboot_find_need(&b);

    ck_assert(hosts[_i].reason != NULL ? n.since_ns > b.booted_ns : n.since_ns == 0);
    ck_assert_str_eq(n.reason, hosts[_i].reason != NULL ? hosts[_i].reason : "");
    tmpdir_remove(root);
}
