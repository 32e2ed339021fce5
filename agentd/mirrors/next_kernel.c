/* Finds the kernel that this host would boot, and checks that it has the DRBD that mirrors need. */
#include "agentd/mirrors/internal.h"

#include <ctype.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/folder.h"
#include "agentd/session/core/plain.h"
#include "common/spawn.h"

#define IMAGE_PREFIX "vmlinuz-"
enum { MENU_BYTES_MAX = 1 << 20, VERSION_BYTES_MAX = 256, MODINFO_MS = 5000 };

/* Returns GRUB's settings, which name a chosen kernel before the menu lists all of them. */
static char *read_menu(const char *root)
{
    CLEANUP_FREE char *menu_path = xasprintf("%s/boot/grub/grub.cfg", root);
    CLEANUP_FREE char *saved_path = xasprintf("%s/boot/grub/grubenv", root);
    CLEANUP_BUF struct buf menu = BUF_INIT(MENU_BYTES_MAX), saved = BUF_INIT(MENU_BYTES_MAX);

    if (buf_read_file(&menu, menu_path, NULL) < 0)
        return xstrdup("");
    bool is_saved = strstr(buf_str(&menu), "set default=\"${saved_entry}\"") != NULL &&
                    buf_read_file(&saved, saved_path, NULL) == 0;

    return xasprintf("%s%s", is_saved ? buf_str(&saved) : "", buf_str(&menu));
}

/* Returns "-cloud-amd64" of "6.1.0-28-cloud-amd64". */
static const char *flavour_of(const char *release)
{
    while (*release != '\0' && (*release != '-' || !isalpha((unsigned char)release[1])))
        release++;
    return release;
}

/* Returns the release that GRUB names first, or else the highest, or NULL if there is none. */
static char *find_release(const char *root, const char *like, struct stat *ret_index)
{
    CLEANUP_FREE char *boot = xasprintf("%s/boot", root), *menu = read_menu(root);
    CLEANUP_DIR DIR *dir = opendir(boot);
    size_t best_place = SIZE_MAX;
    char *best = NULL;

    for (const struct dirent *d = folder_next(dir); d != NULL; d = folder_next(dir)) {
        if (strncmp(d->d_name, IMAGE_PREFIX, strlen(IMAGE_PREFIX)) != 0 ||
            (like != NULL && strcmp(flavour_of(d->d_name), flavour_of(like)) != 0))
            continue;
        const char *release = d->d_name + strlen(IMAGE_PREFIX), *named = strstr(menu, release);
        CLEANUP_FREE char *path = xasprintf("%s/lib/modules/%s/modules.dep.bin", root, release);
        size_t place = named != NULL ? (size_t)(named - menu) : SIZE_MAX;
        bool wins = best == NULL || place < best_place ||
                    (place == best_place && strverscmp(release, best) > 0);

        /* An image without an index of modules is a leftover, or is being installed. */
        if (wins && stat(path, ret_index) == 0) {
            free(best);
            best = xstrdup(release);
            best_place = place;
        }
    }
    return best;
}

char *next_kernel_like(const char *root, const char *release)
{
    return find_release(root, release, &(struct stat){});
}

void next_kernel_check(struct next_kernel *k, const char *root)
{
    struct stat index = { 0 };
    CLEANUP_FREE char *release = find_release(root, NULL, &index);
    CLEANUP_BUF struct buf output = BUF_INIT(VERSION_BYTES_MAX);
    const char *argv[] = { "modinfo", "-b", root, "-k", release, "-F", "version", "drbd", NULL };
    const struct spawn s = { .argv = argv, .streams = { SPAWN_NULL, SPAWN_PIPE, SPAWN_NULL } };
    const struct spawn_watch watch = { .deadline_ms = clock_now_ms() + MODINFO_MS,
                                       .output = &output };
    struct child child;

    if (index.st_ino == k->index_inode && index.st_ctime == k->index_changed_s)
        return;
    *k = (struct next_kernel){ 0 };
    if (release == NULL || spawn_run(&s, &watch, &child, NULL) < 0 || child.status > 1)
        return;
    const char *version = buf_str(&output);

    k->index_inode = index.st_ino;
    k->index_changed_s = index.st_ctime;
    if (child.status != 0)
        plain_format(k->lack, sizeof(k->lack),
                     "Its next kernel, %s, has no module drbd. On Ubuntu, run 'apt install "
                     "linux-modules-extra-%s' there; otherwise boot a kernel that has it",
                     release, release);
    else if (strncmp(version, "8.4.", strlen("8.4.")) != 0)
        plain_format(k->lack, sizeof(k->lack),
                     "Its next kernel, %s, has DRBD %.*s instead of 8.4. Remove the package "
                     "drbd-dkms there if it is installed; otherwise boot a kernel that has 8.4",
                     release, (int)strcspn(version, "\n"), version);
}

char *next_kernel_loss(void)
{
    CLEANUP_FREE char *release = find_release("/", NULL, &(struct stat){});
    struct next_kernel k = {};

    if (release == NULL || access("/proc/drbd", F_OK) < 0)
        return xstrdup("");
    next_kernel_check(&k, "/");
    return xstrdup(k.index_inode != 0 ? k.lack : "modinfo could not examine its next kernel");
}
