/* Configures a DRBD device with drbdsetup and drbdmeta. drbdadm is not used, because it needs files
 * in /etc and may report to its maker. */
#include "agentd/mirrors/internal.h"

#include <errno.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/model/mirror.h"
#include "common/text.h"

#define FENCING "--fencing=resource-and-stonith"
/* A resync that competes with the tasks still gets 80 MiB/s, because there is one copy until it
 * ends. It asks for half of the buffers ten times a second, which allows 625 MiB/s. */
#define RATES "--c-min-rate=80M", "--c-max-rate=625M"
#define BUFFERS "--max-buffers=32000"
#define VERIFY "--verify-alg=sha256"
#define CHECKSUMS "--csums-alg=sha256"

enum { SECRET_BYTES = 30, LINK_BYTES_MAX = 256, HEX = 16, POLL_MS = 50, POLLS = 10 };

static const char *minor_text(struct work *w)
{
    return arena_printf(&w->arena, "%" PRIu32, minor_of(&w->found));
}

uint64_t drbd_device_bytes(const struct found *found)
{
    return sysfs_number("/sys/block/drbd%" PRIu32 "/size", minor_of(found)) * SECTOR_BYTES;
}

/* After a primary's crash, DRBD copies the extents of its activity log again: 521 are 2 GiB. It
 * forgets one after flushing only "meta". Where that is not enough, the log is off, and the resync
 * covers all blocks. */
static const char *log_option(const struct work *w)
{
    return storage_flushes_both_files(w) ? "--al-updates=yes" : "--al-updates=no";
}

int drbd_attach(struct work *w, struct err *e)
{
    int rc = files_open_loops(w, e);

    if (rc < 0)
        return rc;
    const char *data = arena_printf(&w->arena, "/dev/loop%d", w->found.data_loop);
    const char *meta = arena_printf(&w->arena, "/dev/loop%d", w->found.meta_loop);

    /* A failed attempt may have left the resource with the minor of another loop device. */
    if (w->failures > 0)
        (void)!RUN(w, &(struct err){ 0 }, DRBDSETUP, "down", w->resource);
    rc = RUN(w, e, "drbdmeta", "--force", "-", "v08", meta, "flex-external", "apply-al");
    if (rc == 0)
        rc = RUN(w, e, DRBDSETUP, "new-resource", w->resource);
    if (rc == 0)
        rc = RUN(w, e, DRBDSETUP, "new-minor", w->resource, minor_text(w), "0");
    if (rc == 0)
        rc = helper_install(w->state_dir, e);
    if (rc < 0)
        return rc;
    return RUN(w, e, DRBDSETUP, "attach", minor_text(w), data, meta, "flexible", FENCING,
               "--on-io-error=detach", "--al-extents=521", "--c-plan-ahead=10",
               "--c-fill-target=4M", "--resync-rate=50M", RATES, log_option(w));
}

/* ---- the link ---- */

/* A link's file has its digest and its two addresses, which drbdsetup needs to end it. */
uint64_t drbd_link_digest(const char *link_file)
{
    CLEANUP_BUF struct buf text = BUF_INIT(LINK_BYTES_MAX);

    return buf_read_file(&text, link_file, NULL) < 0 ? 0 : strtoull(buf_str(&text), NULL, HEX);
}

/* Behind a NAT, the address at which others reach this host is not its own. */
static bool is_local(const struct ip *ip)
{
    struct sockaddr_in v4 = { .sin_family = AF_INET };
    struct sockaddr_in6 v6 = { .sin6_family = AF_INET6 };
    CLEANUP_CLOSE int fd =
        socket(ip->family == IP_V4 ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);

    memcpy(&v4.sin_addr, ip->bytes, sizeof(v4.sin_addr));
    memcpy(&v6.sin6_addr, ip->bytes, sizeof(v6.sin6_addr));
    return ip->family == IP_V4 ? bind(fd, (struct sockaddr *)&v4, sizeof(v4)) == 0
                               : bind(fd, (struct sockaddr *)&v6, sizeof(v6)) == 0;
}

static int find_ends(const struct work *w, struct ip *own, struct ip *peer, struct err *e)
{
    const Skep__MirrorAssignment *a = w->assignment;
    int rc = ip_parse(a->peer_address, peer, e);

    if (rc < 0)
        return err_wrap(e, rc, "the address of node %s", a->peer->hostname);
    if (a->encrypted)
        return mirror_tunnel_open(w, own, peer, e);
    if (ip_parse(a->own_address, own, NULL) < 0 || own->family != peer->family || !is_local(own))
        *own = (struct ip){ .family = peer->family };
    return 0;
}

static const char *end_text(struct work *w, const struct ip *ip)
{
    char text[IP_CHARS + 1];

    return arena_printf(&w->arena, ip->family == IP_V4 ? "ipv4:%s:%u" : "ipv6:[%s]:%u",
                        ip_format(ip, text), w->assignment->port);
}

/* drbdsetup takes the secret only as an argument, so other users of the host can see it for a
 * moment. */
static const char *secret_option(struct work *w, const char *purpose)
{
    uint8_t secret[SECRET_BYTES];
    char hex[2 * SECRET_BYTES + 1];

    tunnel_derive(w->assignment, purpose, secret, sizeof(secret));
    text_format_hex(hex, secret, sizeof(secret));
    return arena_printf(&w->arena, "--shared-secret=%s", hex);
}

/* A peer is given up after one second of silence and three more without an answer. The epoch in the
 * secret shuts out a machine that was resumed with an old link. An older agent has neither that nor
 * the checksums, and DRBD refuses a peer with other ones. */
int drbd_connect(struct work *w, struct err *e)
{
    const Skep__MirrorAssignment *a = w->assignment;
    CLEANUP_FREE char *run =
        xstrndup(w->link_file, (size_t)(basename(w->link_file) - w->link_file));
    const char *purpose = a->proves ? arena_printf(&w->arena, "drbd %" PRIu64, a->epoch) : "drbd";
    struct ip own, peer;
    int rc = find_ends(w, &own, &peer, e);

    if (rc < 0)
        return rc;
    const char *from = end_text(w, &own), *to = end_text(w, &peer);

    rc = buf_replace_file(
        run, basename(w->link_file),
        arena_printf(&w->arena, "%016" PRIx64 " %s %s\n", side_link_digest(a), from, to), e);
    /* drbd_promote_alone() has switched it off. */
    if (rc == 0)
        rc = RUN(w, e, DRBDSETUP, "disk-options", minor_text(w), FENCING);
    if (rc < 0)
        return rc;
    return RUN(w, e, DRBDSETUP, "connect", w->resource, from, to, "--protocol=C",
               "--cram-hmac-alg=sha256", secret_option(w, purpose), "--ping-int=1",
               "--ping-timeout=30", "--connect-int=2", "--socket-check-timeout=5", "--timeout=60",
               "--ko-count=5", BUFFERS, "--max-epoch-size=8000",
               a->own->state == MIRROR_STATE(STALE) ? "--discard-my-data=yes"
                                                    : "--discard-my-data=no",
               a->proves ? VERIFY : NULL, CHECKSUMS);
}

struct drbd_state drbd_state_now(const struct work *w)
{
    CLEANUP_BUF struct buf text = BUF_INIT(PROC_BYTES_MAX);

    return buf_read_file(&text, DRBD_PROC, NULL) < 0
               ? w->drbd
               : drbd_state_parse(buf_str(&text), minor_of(&w->found));
}

static int read_ends(const struct work *w, char *from, char *to, struct err *e)
{
    CLEANUP_BUF struct buf text = BUF_INIT(LINK_BYTES_MAX);
    int rc = buf_read_file(&text, w->link_file, e);

    if (rc == 0 && sscanf(buf_str(&text), "%*s %63s %63s", from, to) != 2)
        return err_set(e, ERR_CORRUPT, "%s has no addresses; reboot the host", w->link_file);
    return rc;
}

/* Gives the present options to a link that an older agent has made. Each side also takes a secret
 * of its own, so that the kernels cannot reconnect before the leader has judged both copies. */
int drbd_tune(struct work *w, struct err *e)
{
    char from[NAME_BYTES] = "", to[NAME_BYTES] = "";
    int rc = read_ends(w, from, to, e);

    storage_follow_role(w);
    /* Only a promotion stores that the log is off, so a primary keeps the one that it has. */
    if (rc == 0)
        rc = RUN(w, e, DRBDSETUP, "disk-options", minor_text(w), RATES,
                 w->drbd.primary ? NULL : log_option(w));
    if (rc < 0 || !w->assignment->proves)
        return rc;
    return RUN(w, e, DRBDSETUP, "net-options", from, to, VERIFY, CHECKSUMS, BUFFERS,
               secret_option(w, arena_printf(&w->arena, "drbd %s", w->assignment->own->disk_id)));
}

/* Without --force, the two sides would agree to mark the secondary as Outdated. */
int drbd_disconnect(struct work *w, struct err *e)
{
    char from[NAME_BYTES] = "", to[NAME_BYTES] = "";
    int rc = read_ends(w, from, to, e);

    if (rc < 0)
        return rc;
    rc = RUN(w, e, DRBDSETUP, "disconnect", from, to, "--force");
    return drbd_state_now(w).link == DRBD_OFF ? 0 : rc; /* the helper may have been first */
}

/* ---- roles ---- */

/* Without fencing, DRBD promotes a Consistent disk and still refuses one that is Inconsistent or
 * Outdated, which --force would not. */
int drbd_promote_alone(struct work *w, struct err *e)
{
    int rc = RUN(w, e, DRBDSETUP, "disk-options", minor_text(w), "--fencing=dont-care");

    return rc < 0 ? rc : RUN(w, e, DRBDSETUP, "primary", minor_text(w));
}

int drbd_change(struct work *w, struct err *e)
{
    static const char *const commands[SIDE_ACTION_COUNT] = {
        [SIDE_PROMOTE] = "primary",
        [SIDE_DEMOTE] = "secondary",
        [SIDE_SUSPEND] = "suspend-io",
        [SIDE_RESUME] = "resume-io",
    };

    return RUN(w, e, DRBDSETUP, commands[w->action], minor_text(w));
}

/* The new part holds zeroes on both hosts, so it needs no resync. DRBD believes that only while it
 * is connected. */
int drbd_resize(struct work *w, struct err *e)
{
    int rc = RUN(w, e, DRBDSETUP, "resize", minor_text(w),
                 w->drbd.link < DRBD_SYNCING ? "--assume-peer-has-space" : "--assume-clean");

    for (int i = 0; rc == 0 && drbd_device_bytes(&w->found) < w->found.file_bytes; i++)
        if (i == POLLS || job_is_canceled(w->cancel_fd, POLL_MS))
            return err_set(e, ERR_UNAVAILABLE, "the mirror grows when the other host has the room");
    return rc;
}

/* DRBD reports success for the writes that had reached this disk when the link broke. The other
 * side may lack them, so their writers must be dead before they could tell anybody. */
int drbd_abort(struct work *w, struct err *e)
{
    int rc = file_system_kill_users(device_number_of(&w->found), e);

    if (rc == 0 && w->drbd.disk != DRBD_DISKLESS)
        rc = RUN(w, e, DRBDSETUP, "detach", minor_text(w), "--force");
    return rc < 0 ? rc : RUN(w, e, DRBDSETUP, "resume-io", minor_text(w));
}

int drbd_down(struct work *w, struct err *e)
{
    int rc = RUN(w, e, DRBDSETUP, "down", w->resource);

    if (rc < 0 && w->drbd.exists)
        return rc;
    helper_remove();
    /* A loop device that udev had open is released later, and may have another owner by now. */
    w->found = files_find(w->folder, w->link_file);
    rc = w->found.data_loop >= 0 ? mirror_tunnel_close(w, e) : 0;
    if (rc == 0 && unlink(w->link_file) < 0 && errno != ENOENT)
        rc = err_errno(e, errno, "remove %s", w->link_file);
    return rc < 0 ? rc : files_close_loops(w, e);
}

/* `drbdsetup invalidate` would keep the generation, and DRBD refuses one that is too old. */
int drbd_renew(struct work *w, struct err *e)
{
    int rc = drbd_down(w, e);

    return rc < 0 ? rc : files_renew(w, e);
}
