/* Checks which kernel counts as the next one, and what the real modinfo finds in it. */
#include "agentd/mirrors/internal.h"
#include "common/spawn.h"
#include "test/lib/unit.h"

/* kernel RELEASE [DRBD-VERSION [FOLDER]] installs one. */
#define KERNEL                                                                                     \
    "kernel() { m=lib/modules/$1/${3:-kernel}; mkdir -p boot/grub $m; : >boot/vmlinuz-$1; [ -z "   \
    "\"$2\" ] || { printf 'version=%s\\0' $2 >info; objcopy --add-section .modinfo=info "          \
    "/bin/true $m/drbd.ko; }; depmod -b \"$PWD\" $1; }; "

static const struct {
    const char *change, *lack;
} steps[] = {
    { ":", "" },
    { "kernel 6.8.0-99-aws 8.4.11", "" },
    { ": >boot/vmlinuz-7.0.dpkg-new", "" },
    { "kernel 6.8.0-100-aws", "'apt install linux-modules-extra-6.8.0-100-aws'" },
    { ":", "has no module" },
    { "kernel 6.8.0-100-aws 8.4.11", "" },
    { "kernel 6.8.0-100-aws 9.2.1 updates/dkms", "6.8.0-100-aws, has DRBD 9.2.1 instead" },
    { "printf 'linux /vmlinuz-6.8.0-%s-aws\\n' 99 100 >boot/grub/grub.cfg", "" },
    { "echo saved_entry=gnulinux-6.8.0-100-aws-advanced >boot/grub/grubenv", "" },
    { "sed -i '1i set default=\"${saved_entry}\"' boot/grub/grub.cfg", "DRBD 9" },
    { "rm -r \"$0\"", "" },
};

TEST(each_change_of_the_kernels_is_noticed)
{
    char root[] = "/tmp/skep-kernels-XXXXXX";
    struct next_kernel k = { 0 };

    NEEDS("depmod modinfo objcopy");
    ck_assert_ptr_nonnull(mkdtemp(root));
    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        CLEANUP_FREE char *script = xasprintf("cd \"$0\"; %s%s", KERNEL, steps[i].change);
        const struct spawn s = { .argv = (const char *[]){ "sh", "-ec", script, root, NULL },
                                 .streams = { SPAWN_NULL, SPAWN_NULL, SPAWN_NULL } };
        struct child child;

        ck_assert(spawn_run(&s, &(struct spawn_watch){ 0 }, &child, NULL) == 0 &&
                  child.status == 0);
        next_kernel_check(&k, root);
        ck_assert_msg(steps[i].lack[0] != '\0' ? strstr(k.lack, steps[i].lack) != NULL
                                               : k.lack[0] == '\0',
                      "after %s: %s", steps[i].change, k.lack);
    }
}
