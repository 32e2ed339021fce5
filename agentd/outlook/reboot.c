#include "agentd/outlook/reboot.h"

#include <fcntl.h>
#include <jansson.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/utsname.h>

#include "agentd/mirrors/mirrors.h"
#include "agentd/session/core/plain.h"
#include "common/buf.h"
#include "common/clock.h"
#include "common/text.h"

#define HOST_PID_NAMESPACE 0xEFFFFFFC /* the kernel gives the first one this inode */
enum { PACKAGES_BYTES_MAX = 1 << 20 };

/* Returns 0 for a missing file. Packages bring their own modification times, and each further
 * update touches the marker again. */
static int64_t created_at(const char *path)
{
    struct statx st;

    if (statx(AT_FDCWD, path, 0, STATX_BTIME | STATX_CTIME, &st) < 0)
        return 0;
    const int64_t s = ((st.stx_mask & STATX_BTIME) != 0 ? st.stx_btime : st.stx_ctime).tv_sec;

    return MIN(MAX(s, (int64_t)1), INT64_MAX / TEXT_NS_PER_S) * TEXT_NS_PER_S;
}

struct reboot_need reboot_find_need(const struct boot *b)
{
    CLEANUP_FREE char *marker = xasprintf("%s/run/reboot-required", b->root);
    CLEANUP_FREE char *list = xasprintf("%s.pkgs", marker);
    CLEANUP_BUF struct buf packages = BUF_INIT(PACKAGES_BYTES_MAX);
    CLEANUP_FREE char *next = b->release != NULL ? next_kernel_like(b->root, b->release) : NULL;
    CLEANUP_FREE char *image = xasprintf("%s/boot/vmlinuz-%s", b->root, next != NULL ? next : "");
    struct reboot_need n = { .since_ns = created_at(marker) };
    const int64_t installed_ns =
        next != NULL && strverscmp(next, b->release) >= 0 ? created_at(image) : 0;

    if (n.since_ns != 0 && buf_read_file(&packages, list, NULL) == 0) {
        const char *first = buf_str(&packages), *rest = first + strcspn(first, "\n");

        plain_format(n.reason, sizeof(n.reason), "%.*s%s", (int)(rest - first), first,
                     strlen(rest) > 1 ? " and more" : "");
    }
    /* A kernel that was there at the boot was passed over, and another reboot would not help. One
     * from the future says that the clock is not set yet. */
    if (installed_ns > b->booted_ns && installed_ns <= b->now_ns) {
        n.since_ns = n.since_ns != 0 ? MIN(n.since_ns, installed_ns) : installed_ns;
        if (n.reason[0] == '\0')
            plain_format(n.reason, sizeof(n.reason), "the kernel %s", next);
    }
    return n;
}

struct reboot_need reboot_find_own_need(void)
{
    struct utsname host = {};
    struct stat pids = {};
    struct boot b = { .root = "", .now_ns = clock_wall_ns() };

    b.booted_ns = b.now_ns - (int64_t)clock_now_ms() * TEXT_NS_PER_MS;
    if (uname(&host) == 0 && stat("/proc/self/ns/pid", &pids) == 0 &&
        pids.st_ino == HOST_PID_NAMESPACE)
        b.release = host.release;
    return reboot_find_need(&b);
}

void reboot_print(FILE *out)
{
    const struct reboot_need need = reboot_find_own_need();
    CLEANUP_FREE char *loss = next_kernel_loss();
    json_auto_t *o = json_pack("{sbssss}", "Needed", need.since_ns != 0, "Reason", need.reason,
                               "LosesMirrors", loss);

    (void)json_dumpf(o, out, 0);
}
