/* Finds the problems of mirrors, and of volumes that should lie on one. */
#include <inttypes.h>
#include <string.h>

#include "common/model/comparison.h"
#include "common/model/node.h"
#include "managerd/health/core/problems/scan.h"
#include "managerd/mirrors/core/keeper.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/volume_use.h"

#define CREATION_NS (2 * MINUTE_NS)
enum { FREE_WARNING_PERCENT = 10, FREE_CRITICAL_PERCENT = 2 };

static const char *bytes_text(const struct scan *s, uint64_t bytes)
{
    return text_format_bytes(arena_alloc(s->arena, TEXT_SHORT_MAX),
                             (int64_t)MIN(bytes, (uint64_t)INT64_MAX));
}

static const char *advice_after_setback(const struct scan *s, const Skep__Mirror *m,
                                        const Skep__MirrorSide *second)
{
    const char *state = "Every copy has gone back";

    if (second != NULL && ((second->parted_count != 0 && second->stamp != NULL &&
                            second->stamp->shared > second->parted_count) ||
                           (mirrors_has_label(m, second->disk_id) &&
                            node_is_ready(store_node(s->store, second->node_id)))))
        return arena_printf(s->arena,
                            "The copy on %s has the missing writes, but not the newest. Save both, "
                            "and choose one with 'ctl volume failover VOLUME --from NODE'",
                            second->hostname);
    if (second != NULL && second->went_back == NULL && mirror_side_is_current(second))
        state = arena_printf(s->arena, "The copy on %s takes over if it returns with its writes",
                             second->hostname);
    else if (second != NULL && second->went_back == NULL)
        state = arena_printf(s->arena, "The copy on %s fell behind %s", second->hostname,
                             scan_when(s, second->since));
    return arena_printf(s->arena,
                        "%s. Put the newer disk back, or give up the later writes with 'ctl volume "
                        "failover VOLUME --from NODE', naming the copy that was written last",
                        state);
}

/* For a lost mirror, a failover does not only report: it takes any other copy of the volume. */
static const char *advice_if_in_doubt(const struct scan *s, const Skep__Mirror *m)
{
    const char *otherwise =
        !m->formatted ? "remove its node with 'ctl node rm'"
        : mirrors_is_lost(s->store, m)
            ? "use 'ctl backup restore', or go on with an older copy by 'ctl volume failover "
              "VOLUME'"
            : arena_printf(s->arena, "'ctl volume failover %s' says what is left",
                           mirrors_may_hide_data(s->store, m) ? s->name : "VOLUME");

    return arena_printf(s->arena,
                        "Start the hosts that are down, and let those that the managers do not "
                        "know join again. If a host or its copy is gone, %s",
                        otherwise);
}

/* `side` is on the node that is left, and has no copy or an older one. */
static const char *advice_without_copy(const struct scan *s, const Skep__MirrorSide *side)
{
    if (side->whole && mirror_side_is_current(side))
        return arena_printf(s->arena,
                            "The copy on %s may lack writes, so put that host's newer disk back, "
                            "or upgrade its agent if it is out of date. Otherwise 'ctl volume "
                            "failover VOLUME' says what is left",
                            side->hostname);
    if (side->whole)
        return "No host with all its writes is left. 'ctl volume failover VOLUME' says what an "
               "older copy lacks";
    return arena_printf(s->arena,
                        "Repair or mount the disk on %s. If its data is gone, 'ctl volume failover "
                        "VOLUME' says what is left",
                        side->hostname);
}

static const char *advice_for_last_copy(const struct scan *s, const Skep__MirrorSide *side,
                                        const Skep__Node *node)
{
    /* While that host is up, a failover refuses, or takes a missing volume's older copy. */
    if (side != NULL && side->hangs && !node_is_down(node))
        return arena_printf(s->arena,
                            "Only %s has all its writes, so repair its disk. If that fails, switch "
                            "the host off; once it is down, 'ctl volume failover VOLUME' says what "
                            "is left",
                            side->hostname);
    return arena_printf(s->arena,
                        "Only %s has all its writes, so %s with its disk. If it is gone, "
                        "'ctl volume failover VOLUME' says what is left",
                        side != NULL ? side->hostname : "its former host",
                        node != NULL ? "bring that host back" : "let that host join again");
}

static const char *advice_if_unavailable(const struct scan *s, const struct data_facts *d)
{
    const Skep__Mirror *m = d->mirror;
    const Skep__MirrorSide *first = mirror_active_side(m), *second = mirror_standby_side(m);
    const Skep__MirrorSide *other = mirrors_fallback(s->store, m);
    bool second_has_all = mirror_side_is_current(second) && second->whole &&
                          second->went_back == NULL && d->second != NULL;
    bool first_is_gone = d->active == NULL || (first != NULL && !first->whole);

    if (MIRROR_IS(m, IN_DOUBT))
        return advice_if_in_doubt(s, m);
    if (mirrors_is_lost(s->store, m) && other == NULL)
        return "No host with all its writes is left; use 'ctl backup restore'";
    if (mirrors_is_lost(s->store, m) && !node_is_ready(store_node(s->store, other->node_id)))
        return "No host with all its writes is left. Start the host of the older copy, or use 'ctl "
               "backup restore'";
    if (first != NULL && !first->whole && !second_has_all)
        return advice_without_copy(s, d->active != NULL ? first : other != NULL ? other : second);
    if (first != NULL && first->went_back != NULL && !mirror_side_can_serve(second, d->second) &&
        !(first_is_gone && second_has_all))
        return advice_after_setback(
            s, m, other == NULL && mirror_side_is_current(second) ? second : other);
    if (!second_has_all)
        return advice_for_last_copy(s, first, d->active);
    if (mirror_side_can_serve(second, d->second) && !node_is_drained(d->second))
        return arena_printf(s->arena,
                            "The copy on %s has all flushed writes, and is about to take over",
                            second->hostname);
    if (first_is_gone)
        return arena_printf(s->arena,
                            "The copy on %s has all flushed writes, and the tasks go on when that "
                            "host is up and can run them",
                            second->hostname);
    return arena_printf(
        s->arena,
        "The copy on %s has all flushed writes too, and the tasks go on when either host "
        "can run them",
        second->hostname);
}

static const char *advice_if_alone(const struct scan *s, const struct data_facts *d)
{
    if (mirror_standby_side(d->mirror) == NULL)
        return "It gets a second copy when another node can hold one";
    if (d->second == NULL)
        return "It gets a second copy when another node can hold one; add a host if none can";
    if (d->mirror->error[0] != '\0')
        return arena_printf(s->arena, "Repair that host, or add one: %s", d->mirror->error);
    return arena_printf(s->arena,
                        "Switch off no other host until that one works again, or a third has taken "
                        "its place, which begins after %u minutes",
                        mirror_patience_minutes(d->mirror));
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
                    "has two copies, but its tasks could not fail over",
                    "%s. Until that is corrected, they would wait if node %s were lost",
                    m->obstacle, mirror_active_side(m)->hostname);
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
                                                         bytes_text(s, m->unsynced_bytes))
                                          : "");
        break;
    case MIRROR_ONE_COPY:
        scan_report(s, PROBLEM_MIRROR_ONE_COPY, "would not survive the loss of a host", "%s. %s",
                    cause, advice_if_alone(s, &d));
        break;
    case MIRROR_UNAVAILABLE:
        scan_report(s, PROBLEM_MIRROR_UNAVAILABLE, "is not available", "%s. %s", cause,
                    advice_if_unavailable(s, &d));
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
        scan_report(
            s, PROBLEM_MIRROR_DISK_HANGS, "has a disk that hangs",
            "The disk on %s has completed nothing for 15 seconds or more. Check the kernel's "
            "log there and the provider's storage, and reboot or replace the host",
            few_text(s->arena, &hosts));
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

static void find_in_size(struct scan *s, const Skep__Mirror *m)
{
    bool lacks_bytes = is_below(m->used_bytes, m->free_bytes, FREE_WARNING_PERCENT);
    bool lacks_inodes = is_below(m->used_inodes, m->free_inodes, FREE_WARNING_PERCENT);

    if (m->formatted && m->spec->size_bytes > m->size_bytes)
        scan_report(s, PROBLEM_MIRROR_NOT_GROWN, "has not grown", "It has %s instead of %s%s%s",
                    bytes_text(s, m->size_bytes), bytes_text(s, m->spec->size_bytes),
                    m->error[0] != '\0' ? ": " : "", m->error);
    if (!lacks_bytes && !lacks_inodes)
        return;
    Skep__Problem *p = scan_report(
        s, PROBLEM_MIRROR_FILLING,
        m->free_bytes == 0 || (lacks_inodes && m->free_inodes == 0) ? "is full" : "is nearly full",
        "It has %s free of %s%s. Delete data (see also 'ctl volume ls --deleted'), or raise the "
        "size %s",
        bytes_text(s, m->free_bytes), bytes_text(s, m->size_bytes),
        lacks_inodes
            ? arena_printf(s->arena, ", and inodes for only %" PRIu64 " more files", m->free_inodes)
            : "",
        m->stack[0] != '\0'
            ? "under x-skep in its file, and deploy that"
            : arena_printf(s->arena, "with 'ctl service update --volume-mirror SIZE %s'", s->name));

    if (is_below(m->used_bytes, m->free_bytes, FREE_CRITICAL_PERCENT) ||
        is_below(m->used_inodes, m->free_inodes, FREE_CRITICAL_PERCENT))
        p->severity = SKEP__PROBLEM__SEVERITY__CRITICAL;
}

static void find_in_comparison(struct scan *s, const Skep__Mirror *m)
{
    const Skep__MirrorComparison *c = m->comparing;
    const char *error = c != NULL ? comparison_findings(c->findings)->error : "";

    if (m->difference != NULL)
        scan_report(s, PROBLEM_MIRROR_DIFFERED, "had different copies", "%s%s",
                    comparison_report(s->arena, m),
                    c != NULL ? ""
                              : ". Check the data and both disks; 'ctl volume verify VOLUME' then "
                                "ends this warning");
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
    if (!mirrors_is_lost(s->store, m))
        return false;
    const struct mirrors_volumes left = mirrors_volumes_of(s->arena, s->store, m, false);

    if (left.count > 0 && mirrors_retired_suffix(m) == NULL)
        return false;
    scan_report(s, PROBLEM_MIRROR_FORMER, "was lost, and is no longer used",
                "It stays for the data that was left on it, until %s",
                left.count == 0
                    ? "'ctl volume prune'"
                    : arena_printf(s->arena, "'ctl volume rm --force %s' and 'ctl volume prune'",
                                   left.items[0]->id));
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
