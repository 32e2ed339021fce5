/* Finds the problems of mirrors, and of volumes that should lie on one. */
#include <inttypes.h>
#include <string.h>

#include "common/model/comparison.h"
#include "common/model/node.h"
#include "managerd/health/core/problems/scan.h"
#include "managerd/mirrors/core/keeper.h"
#include "managerd/mirrors/core/requests.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/volume_advice.h"
#include "managerd/model/volume_use.h"

#define CREATION_NS (2 * MINUTE_NS)
enum { FREE_WARNING_PERCENT = 10, FREE_CRITICAL_PERCENT = 2 };

/* Returns the volume that commands on the mirror name, or NULL. One that tasks use is best. */
static const Skep__Volume *volume_of(const struct scan *s, const Skep__Mirror *m)
{
    const struct mirrors_volumes all = mirrors_volumes_of(s->arena, s->store, m, false);
    const Skep__Volume *best = NULL, *v = NULL;

    for (size_t i = 0; i < all.count; i++) {
        if (volume_resolve(s->store, volume_name(all.items[i]), &v, NULL) == 0 &&
            v == all.items[i] && (best == NULL || (v->n_claims > 0 && !volume_is_missing(v))))
            best = v;
    }
    return best;
}

/* Returns a side on a node of the cluster that may still have all writes, or NULL. */
static const Skep__MirrorSide *awaited_side(const struct scan *s, const Skep__Mirror *m)
{
    const Skep__MirrorSide *best = NULL;

    for (size_t i = 0; i < 2; i++) {
        const Skep__MirrorSide *side = i == 0 ? mirror_active_side(m) : mirror_standby_side(m);

        if (mirror_side_is_current(side) && side->went_back == NULL &&
            store_node(s->store, side->node_id) != NULL && (best == NULL || side->whole))
            best = side;
    }
    return best;
}

/* Says how the tasks can go on without a loss. */
static const char *way_back(const struct scan *s, const Skep__Mirror *m,
                            const Skep__MirrorSide *awaited)
{
    if (MIRROR_IS(m, IN_DOUBT))
        return "Start the hosts that are down, let those that the managers do not know join again, "
               "and remove those that are gone";
    if (awaited == NULL)
        return mirrors_is_lost(s->store, m)
                   ? "No host with all its writes is left"
                   : "Every current copy has gone back, so put the newer disk back";
    if (!awaited->whole)
        return arena_printf(s->arena, "Repair or mount the disk on %s", awaited->hostname);
    if (awaited != mirror_active_side(m))
        return arena_printf(s->arena,
                            "The copy on %s has all flushed writes, and takes over when that host "
                            "is up and can run the tasks",
                            awaited->hostname);
    return arena_printf(s->arena, "Only %s has all its writes, so %s", awaited->hostname,
                        node_is_down(store_node(s->store, awaited->node_id))
                            ? "bring that host back with its disk"
                            : "repair its disk, or else switch the host off");
}

/* Tells whether the copy was written to while the managers took another one for the active. */
static bool has_parted(const struct scan *s, const Skep__Mirror *m, const Skep__MirrorSide *side)
{
    return (side->parted_count != 0 && side->stamp != NULL &&
            side->stamp->shared > side->parted_count) ||
           (mirrors_has_label(m, side->disk_id) &&
            node_is_ready(store_node(s->store, side->node_id)));
}

static bool offer_newest_copy(struct scan *s, Skep__Problem *p, const Skep__Volume *v,
                              const Skep__Mirror *m)
{
    Skep__VolumeFailoverRequest request = SKEP__VOLUME_FAILOVER_REQUEST__INIT;
    const Skep__MirrorSide *first = mirror_active_side(m), *side = mirrors_fallback(s->store, m);

    if (side == NULL || (first->whole && store_node(s->store, first->node_id) != NULL &&
                         mirror_complete_until(first) > mirror_complete_until(side)))
        side = first;
    request.ref = (char *)volume_name(v);
    request.from = side->hostname;
    if (!mirror_is_meant(s->store, v, request.from) ||
        !scan_offer(s, p, &request.base, "ctl volume failover %s --from %s", request.ref,
                    shell_quote(s->arena, request.from)))
        return false;
    scan_explain(s, p,
                 "The command takes the copy on %s, and gives up the later writes for good, in all "
                 "volumes of the mirror",
                 side->hostname);
    return true;
}

/* The leftover disk of a deleted mirror gives the same reports as a mirror whose current copy is
 * not mounted, so only the operator can tell them apart. */
static void explain_leftover(struct scan *s, Skep__Problem *p, const Skep__Mirror *m)
{
    bool lacks_copy = false;

    for (size_t i = 0; i < m->n_sides; i++)
        lacks_copy |= mirror_side_is_current(m->sides[i]) && !m->sides[i]->whole;
    if (!lacks_copy || !m->formatted || !MIRROR_IS(m, IN_DOUBT))
        return;
    scan_explain(s, p,
                 "If the mirror was deleted after the managers' backup, delete its leftover disk "
                 "instead, and reboot that host");
    scan_detail(
        s, p,
        "That disk is the folder in the engine's skep-mirrors whose file 'assignment' "
        "contains %s. A newer mirror of this name has another ID, and is adopted afterwards",
        m->id);
}

/* A failover destroys the writes that its copy lacks, so it is offered only when no host is left to
 * wait for. Until then the command lacks --from, and only says what could be given up. */
static void report_unavailable(struct scan *s, const Skep__Mirror *m, const char *cause)
{
    const Skep__MirrorSide *awaited = awaited_side(s, m), *other = mirrors_fallback(s->store, m);
    const Skep__Volume *v = mirror_goes_by_name(s->arena, s->store, m)
                                ? mirror_as_volume(s->arena, m)
                                : volume_of(s, m);
    const Skep__MirrorSide *first = mirror_active_side(m);
    bool sure = !MIRROR_IS(m, IN_DOUBT);
    bool parted = sure && other != NULL && first->went_back != NULL && has_parted(s, m, other);
    bool is_unknown = sure && mirrors_is_lost(s->store, m) && v != NULL &&
                      volume_awaited_node(s->store, v) != NULL;
    const char *way = is_unknown ? "Its latest writes may still exist" : way_back(s, m, awaited);

    if (parted)
        way = arena_printf(s->arena,
                           "The copy on %s has the missing writes, but not the newest. Save both "
                           "before you choose one",
                           other->hostname);
    Skep__Problem *p =
        scan_report(s, PROBLEM_MIRROR_UNAVAILABLE, "is not available", "%s. %s", cause, way);

    explain_leftover(s, p, m);
    if (v == NULL || !m->formatted || first == NULL ||
        (sure && !parted && !is_unknown && mirrors_is_lost(s->store, m) &&
         offer_newest_copy(s, p, v, m)))
        return;
    /* A host that is up with its copy has to be repaired or switched off first. */
    const Skep__MirrorSide *held =
        first->hangs && first->whole && !node_is_down(store_node(s->store, first->node_id))
            ? first
            : awaited;
    bool is_held =
        sure && held != NULL && held->whole && !node_is_down(store_node(s->store, held->node_id));

    if (mirrors_is_lost(s->store, m)) {
        advise_on_loss(s, p, v);
    } else if (!is_held && mirror_is_meant(s->store, v, "")) {
        scan_explain(s, p, "Without --from, a failover changes nothing, and says what is left");
        scan_refer(s, p, "ctl volume failover %s", volume_name(v));
    }
}

static void report_one_copy(struct scan *s, const struct data_facts *d, const char *cause)
{
    const Skep__Mirror *m = d->mirror;
    bool has_two = node_is_ready(d->active) &&
                   mirror_side_can_serve(mirror_standby_side(m), d->second) &&
                   node_is_drained(d->second);
    Skep__Problem *p =
        scan_report(s, PROBLEM_MIRROR_ONE_COPY,
                    has_two ? "has two copies, but its tasks could not run beside the second"
                            : "would not survive the loss of a host",
                    "%s", cause);

    if (d->second == NULL)
        scan_detail(s, p, "It gets a second copy when another node can hold one");
    else if (m->error[0] != '\0')
        scan_detail(s, p, "Repair that host, or add one: %s", m->error);
    else
        scan_detail(s, p,
                    "Switch off no other host until that one works again, or a third has taken its "
                    "place, which begins after %u minutes",
                    mirror_patience_minutes(m));
}

/* Two whole copies do not mean that tasks can use the file system on them. */
static void find_in_sides(struct scan *s, const Skep__Mirror *m, const char *cause)
{
    bool is_active = mirror_active_side(m)->error[0] != '\0';

    if (!is_active && mirror_standby_side(m)->error[0] == '\0')
        return;
    Skep__Problem *p = scan_report(s, PROBLEM_MIRROR_ERROR, "has an error", "%s", cause);

    if (is_active)
        p->severity = SKEP__PROBLEM__SEVERITY__CRITICAL;
}

static void find_in_copies(struct scan *s, const Skep__Mirror *m)
{
    const struct data_facts d = mirrors_facts(s->store, m);
    const char *cause = mirror_safety_cause(s->arena, m, d.active, d.second);

    switch (mirror_safety_of(m, d.active, d.second)) {
    case MIRROR_SAFE:
        find_in_sides(s, m, cause);
        break;
    case MIRROR_PULLING:
        find_in_sides(s, m, cause);
        scan_report(s, PROBLEM_MIRROR_PULLING, "cannot fail over yet", "%s", m->obstacle);
        break;
    case MIRROR_NO_FAILOVER:
        find_in_sides(s, m, cause);
        scan_report(s, PROBLEM_MIRROR_NO_FAILOVER,
                    "has two copies, but its tasks could not fail over", "%s", m->obstacle);
        break;
    case MIRROR_CREATING:
        if (s->now_ns - m->meta->created_at < CREATION_NS)
            scan_report(s, PROBLEM_MIRROR_CREATING, "is being created", "%s", cause);
        else
            scan_report(s, PROBLEM_MIRROR_UNAVAILABLE, "has not been created", "%s", cause);
        break;
    case MIRROR_SYNCING:
        scan_report(s, PROBLEM_MIRROR_SYNCING, "has only one complete copy",
                    "%s%s. Switch off neither host until that has ended", cause,
                    m->unsynced_bytes > 0 ? arena_printf(s->arena, ", with %s left to copy",
                                                         scan_bytes(s, m->unsynced_bytes))
                                          : "");
        break;
    case MIRROR_ONE_COPY:
        report_one_copy(s, &d, cause);
        break;
    case MIRROR_UNAVAILABLE:
        report_unavailable(s, m, cause);
        break;
    }
}

static void find_in_disks(struct scan *s, const Skep__Mirror *m)
{
    struct few hosts = { 0 };

    for (size_t i = 0; i < m->n_sides; i++) {
        if (keeper_hears_hang(s->facts->keeper, m, m->sides[i]) &&
            !node_is_down(store_node(s->store, m->sides[i]->node_id)))
            few_add(&hosts, m->sides[i]->hostname);
    }
    if (hosts.count > 0)
        scan_refer(s,
                   scan_report(s, PROBLEM_MIRROR_DISK_HANGS, "has a disk that hangs",
                               "The disk on %s has completed nothing for 15 seconds or more. "
                               "Reboot or replace that host",
                               few_text(s->arena, &hosts)),
                   "journalctl -k" ON_HOST, hosts.names[0]);
    if (m->went_back_at != 0 && s->now_ns - m->went_back_at < DAY_NS) {
        Skep__Problem *p = scan_report(
            s, PROBLEM_MIRROR_WENT_BACK, "has met an older copy",
            "The copy on %s%s lacked writes that it once had, as after a snapshot was restored. "
            "If nobody did that, its disk loses flushed writes",
            strchr(m->went_back_host, ',') != NULL ? "each of " : "", m->went_back_host);

        p->started_at = m->went_back_at;
    }
}

static bool is_below(uint64_t used, uint64_t left, unsigned percent)
{
    return left < (used / 100 + left / 100) * percent;
}

const char *mirror_room_advice(const Skep__Mirror *m)
{
    return m->stack[0] != '\0' ? "Delete data, or raise the size under x-skep in its file"
                               : "Delete data, or raise the size in its service's --volume-mirror";
}

static void find_in_size(struct scan *s, const Skep__Mirror *m)
{
    bool lacks_bytes = is_below(m->used_bytes, m->free_bytes, FREE_WARNING_PERCENT);
    bool lacks_inodes = is_below(m->used_inodes, m->free_inodes, FREE_WARNING_PERCENT);

    if (m->formatted && m->spec->size_bytes > m->size_bytes)
        scan_report(s, PROBLEM_MIRROR_NOT_GROWN, "has not grown", "It has %s instead of %s%s%s",
                    scan_bytes(s, m->size_bytes), scan_bytes(s, m->spec->size_bytes),
                    m->error[0] != '\0' ? ": " : "", m->error);
    if (!lacks_bytes && !lacks_inodes)
        return;
    Skep__Problem *p = scan_report(
        s, PROBLEM_MIRROR_FILLING,
        m->free_bytes == 0 || (lacks_inodes && m->free_inodes == 0) ? "is full" : "is nearly full",
        "It has %s free of %s%s. %s", scan_bytes(s, m->free_bytes), scan_bytes(s, m->size_bytes),
        lacks_inodes
            ? arena_printf(s->arena, ", and inodes for only %" PRIu64 " more files", m->free_inodes)
            : "",
        mirror_room_advice(m));

    scan_refer(s, p, "ctl volume ls --deleted");
    if (is_below(m->used_bytes, m->free_bytes, FREE_CRITICAL_PERCENT) ||
        is_below(m->used_inodes, m->free_inodes, FREE_CRITICAL_PERCENT))
        p->severity = SKEP__PROBLEM__SEVERITY__CRITICAL;
}

static void find_in_comparison(struct scan *s, const Skep__Mirror *m)
{
    const Skep__MirrorComparison *c = m->comparing;
    const char *error = c != NULL ? comparison_findings(c->findings)->error : "";

    if (m->difference != NULL) {
        Skep__Problem *p = scan_report(
            s, PROBLEM_MIRROR_DIFFERED, "had different copies", "%s%s",
            comparison_report(s->arena, m),
            c != NULL ? "" : ". Check the data and both disks before you compare them again");
        Skep__VolumeVerifyRequest request = SKEP__VOLUME_VERIFY_REQUEST__INIT;
        const Skep__Volume *v = c == NULL ? volume_of(s, m) : NULL;

        request.ref = (char *)(v != NULL ? volume_name(v) : "");
        (void)scan_offer(s, p, &request.base, "ctl volume verify %s", request.ref);
    }
    if (c != NULL && mirror_side_is_current(mirror_standby_side(m)) &&
        !comparison_favours_standby(m) && (error[0] != '\0' || s->now_ns - c->advanced_at > DAY_NS))
        scan_report(s, PROBLEM_MIRROR_NOT_COMPARED, "cannot compare its copies",
                    "The comparison last advanced %s%s%s. See the kernel's log on %s",
                    scan_when(s, c->advanced_at), error[0] != '\0' ? ": " : "", error,
                    mirror_standby_side(m)->hostname);
}

/* The services have gone on elsewhere, so a restore would only set their newer writes aside. */
static bool find_in_former(struct scan *s, const Skep__Mirror *m)
{
    if (!mirrors_is_lost(s->store, m) ||
        (mirrors_has_data(s->store, m, true) && mirrors_retired_suffix(m) == NULL))
        return false;
    const struct mirrors_volumes left = mirrors_volumes_of(s->arena, s->store, m, false);
    Skep__Problem *p = scan_report(
        s, PROBLEM_MIRROR_FORMER, "was lost, and is no longer used",
        "It stays for the data that was left on it, until %s",
        left.count == 0
            ? "'ctl volume prune'"
            : arena_printf(s->arena, "'ctl volume rm --force %s' and 'ctl volume prune'",
                           left.items[0]->id));

    explain_leftover(s, p, m);
    return true;
}

void find_in_mirror(struct scan *s, const void *object)
{
    const Skep__Mirror *m = object;

    if (MIRROR_IS(m, REMOVING) || find_in_former(s, m))
        return;
    const char *suffix = mirrors_retired_suffix(m);

    /* Its users do not know the name under which it waits for its removal. */
    if (suffix != NULL)
        s->name = arena_printf(s->arena, "%.*s", (int)(suffix - object_name(object)), s->name);
    find_in_copies(s, m);
    find_in_disks(s, m);
    find_in_size(s, m);
    find_in_comparison(s, m);
    if (mirrors_has_label(m, MIRRORS_SHADOWS))
        scan_report(s, PROBLEM_MIRROR_SHADOWS, "hides earlier data", "%s",
                    "A host has a mirror of this name that the restored managers did not know. To "
                    "get its data back, save what you need of the present volumes, remove them and "
                    "their services, and deploy again");
}

void find_in_unmirrored(struct scan *s, const void *object)
{
    const Skep__Volume *v = object;
    const Skep__VolumeOperation *last = v->last_move;

    if (v->remote || v->n_claims == 0 || volume_is_missing(v))
        return;
    s->name = volume_name(v);
    if (v->mirror_id[0] != '\0') {
        if (v->mirror_error[0] != '\0')
            scan_report(s, PROBLEM_VOLUME_NOT_MOVED, "cannot leave its mirror", "%s",
                        v->mirror_error);
        return;
    }
    const char *name = mirrors_name_of_volume(s->store, v);

    if (name == NULL)
        return;
    const char *why = "It moves there when the mirror and that host are ready";

    if (v->operation != NULL && v->operation->target_mirror_id[0] != '\0')
        why = "It is moving there";
    else if (v->mirror_error[0] != '\0')
        why = arena_printf(s->arena, "It cannot move there: %s", v->mirror_error);
    else if (last != NULL && last->target_mirror_id[0] != '\0' && last->error[0] != '\0')
        why = arena_printf(s->arena, "The last move failed, and will be repeated: %s", last->error);
    scan_report(s, PROBLEM_VOLUME_NOT_MIRRORED, "is not mirrored yet",
                "Its data is only on %s, and belongs on the mirror %s. %s", v->holder->hostname,
                name, why);
}

void find_in_next_kernel(struct scan *s, const void *object)
{
    const Skep__Node *node = object;
    const Skep__NodeDescription *d = node->description;
    struct few names = { 0 };

    if (!node_is_ready(node) || d == NULL || d->mirrors == NULL || d->mirrors->boot_lack[0] == '\0')
        return;
    for (const ProtobufCMessage *o = store_first(s->store, SKEP__KIND__KIND_MIRROR); o != NULL;
         o = store_next(s->store, o)) {
        if (mirror_side_on((const Skep__Mirror *)o, node->id) != NULL)
            few_add(&names, object_name(o));
    }
    if (names.count > 0)
        scan_report(s, PROBLEM_NODE_REBOOT_UNSAFE, "could not use its mirrors after a reboot",
                    "%s. It holds %s", d->mirrors->boot_lack, few_text(s->arena, &names));
}

void find_leaderless_mirrors(struct scan *s)
{
    struct few names = { 0 };

    for (const ProtobufCMessage *o = store_first(s->store, SKEP__KIND__KIND_MIRROR); o != NULL;
         o = store_next(s->store, o))
        few_add(&names, object_name(o));
    scan_unchecked(s, "Without a leader, the writes to these mirrors freeze if one host is lost",
                   &names);
}
