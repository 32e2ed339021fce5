/* Reads the hosts' reports for one mirror. */
#include "common/text.h"
#include "managerd/mirrors/core/internal.h"
#include "managerd/model/lag.h"
#include "managerd/model/volume_advice.h"
#include "managerd/store/levels.h"

enum {
    FIGURES_MS = 5000, /* between two writes for figures or errors alone */
    USE_STEPS = 100,
    SYNC_STEPS = 20,
    ERROR_CHARS = 200,
};

struct look look_begin(const struct core_env *env, struct arena *a, const Skep__Mirror *m)
{
    const struct mirrors_services services = mirrors_services_of(a, env->store, m);
    Skep__Mirror *draft = (Skep__Mirror *)message_clone_arena(a, &m->base);

    return (struct look){
        .env = env,
        .arena = a,
        .stored = m,
        .m = draft,
        .need = { draft, object_name(&m->base), MAX(m->spec->size_bytes, m->size_bytes),
                  services.items, services.count },
        .volumes = mirrors_volumes_of(a, env->store, m, false),
        .failure = "",
        .drain_error = "",
        .data_at = env->wall_ns,
    };
}

bool look_reached(const struct look *l, uint64_t at_ms)
{
    if (at_ms <= l->env->now_ms)
        return true;
    l->k->wake_ms = MIN(l->k->wake_ms, at_ms);
    return false;
}

bool look_has_lasted(const struct look *l, bool holds, uint64_t *since_ms, uint64_t wait_ms)
{
    uint64_t now_ms = l->env->now_ms;

    if (!holds || *since_ms == 0)
        *since_ms = holds ? MAX(now_ms, UINT64_C(1)) : 0;
    return holds && look_reached(l, lag_due_ms(l->env->lag, (int64_t)*since_ms, wait_ms, now_ms));
}

struct mirrors_services look_services(const struct look *l)
{
    const struct mirrors_services own = { (const Skep__Service **)l->need.services,
                                          l->need.service_count };

    return mirrors_with_partners(l->arena, l->env->store, own);
}

const Skep__MirrorReport *look_report(const struct look *l, const char *node_id)
{
    for (size_t i = 0; i < l->k->report_count; i++) {
        if (same(l->k->reports[i].node.s, node_id))
            return l->k->reports[i].message;
    }
    return NULL;
}

static const Skep__MirrorStatus *status_in(const Skep__MirrorReport *report, const Skep__Mirror *m,
                                           const Skep__MirrorSide *side)
{
    for (size_t i = 0; report != NULL && i < report->n_statuses; i++) {
        const Skep__MirrorStatus *status = report->statuses[i];

        if (same(status->id, m->id) && same(status->disk_id, side->disk_id))
            return status;
    }
    return NULL;
}

const Skep__MirrorStatus *look_status(const struct look *l, const Skep__MirrorSide *side)
{
    return side != NULL ? status_in(look_report(l, side->node_id), l->m, side) : NULL;
}

bool look_host_is_back(const struct look *l, const Skep__MirrorSide *side, const Skep__Node *node)
{
    return volume_host_is_back(l->env->store, host_of_side(l->arena, side), node, true);
}

/* Finds the disk on the node that its host has become by joining again. */
static void follow_host(struct look *l, Skep__MirrorSide *side)
{
    const struct store *s = l->env->store;

    for (size_t i = 0; i < l->k->report_count && node_is_down(node_of(s, side)); i++) {
        const Skep__Node *node = store_node(s, l->k->reports[i].node.s);

        if (node == NULL || status_in(l->k->reports[i].message, l->m, side) == NULL ||
            !look_host_is_back(l, side, node) ||
            (mirror_side_on(l->m, side->node_id) == side && mirror_side_on(l->m, node->id) != NULL))
            continue;
        /* Removing the node is how an operator gives up a last copy that is gone. */
        if (mirror_side_is_current(side) && !doubt_applies(s, l->m) &&
            mirror_disk_is_lost(side, status_in(l->k->reports[i].message, l->m, side)))
            continue;
        if (mirror_active_side(l->m) == side)
            l->m->active_node_id = node->id;
        if (same(l->m->next_node_id, side->node_id))
            l->m->next_node_id = node->id;
        side->node_id = node->id;
    }
}

/* A node that has none of the disks leaves no other trace in the store. One that cannot hold a
 * mirror sends no report. */
static void note_heard(struct look *l)
{
    const struct store *s = l->env->store;
    char *ids = (char *)"";

    if (mirrors_is_lost(s, l->m)) {
        EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
            const Skep__MirrorSupport *support =
                node->description != NULL ? node->description->mirrors : NULL;

            if (volume_mirror_host_is_back(s, l->m, node) &&
                (look_report(l, node->id) != NULL || (support != NULL && support->lack[0] != '\0')))
                ids = arena_printf(l->arena, "%s%s,", ids, node->id);
        }
    }
    Skep__KeyValue *label = mirrors_set_label(l->arena, l->m, MIRRORS_HEARD, ids[0] != '\0');

    if (label != NULL)
        label->value = ids;
}

void look_take_reports(struct look *l)
{
    for (size_t i = 0; i < l->m->n_former_sides; i++) {
        Skep__MirrorSide *side = l->m->former_sides[i];

        follow_host(l, side);
        const Skep__MirrorStatus *status = look_status(l, side);

        /* An agent before 0.7.0 says nothing of a disk that is not attached, unless it is gone. */
        if (status == NULL || status->disk == MIRROR_DISK(UNKNOWN))
            continue;
        side->whole = status->disk == MIRROR_DISK(WHOLE);
        side->created = status->disk != MIRROR_DISK(ABSENT);
    }
    for (size_t i = 0; i < l->m->n_sides; i++) {
        Skep__MirrorSide *side = l->m->sides[i];

        follow_host(l, side);
        const Skep__MirrorStatus *status = look_status(l, side);
        const Skep__Node *node = node_of(l->env->store, side);

        /* An agent that has just started does not know yet, nor one without an assignment. Restored
         * managers send none, so the disk could never show that an error has passed. */
        if (status == NULL || node == NULL ||
            (status->disk == MIRROR_DISK(UNKNOWN) &&
             (status->error[0] == '\0' || status->stored != NULL ||
              doubt_applies(l->env->store, l->m))))
            continue;
        side->hostname = volume_host_of(node).hostname;
        side->host_id = volume_host_of(node).host_id;
        side->whole = status->disk == MIRROR_DISK(WHOLE);
        side->created |= side->whole || status->disk == MIRROR_DISK(PARTIAL);
    }
    note_heard(l);
}

bool keeper_hears_hang(struct keeper *k, const Skep__Mirror *m, const Skep__MirrorSide *side)
{
    const Skep__MirrorStatus *status =
        k != NULL ? status_in(look_report(&(struct look){ .k = k }, side->node_id), m, side) : NULL;

    return status != NULL ? status->progress == MIRROR_PROGRESS(HANGS) : side->hangs;
}

/* A host whose disk hangs can store no epoch, so a report of any counts. The other host has to
 * store the new epoch before it decides anything, which shows that its disk is better. */
void look_take_hangs(struct look *l)
{
    enum { RECOVERY_MS = 10 * 1000 };

    for (size_t i = 0; i < l->m->n_sides && level_of_cluster(l->env->store) >= LEVEL_7; i++) {
        Skep__MirrorSide *side = l->m->sides[i];

        if ((bool)side->hangs == keeper_hears_hang(l->k, l->m, side))
            continue;
        side->hangs = !side->hangs;
        /* Disks that hang together tend to recover together, and then need no failover. */
        if (!side->hangs && side != mirror_active_side(l->m))
            l->memo->hung_until_ms = l->env->now_ms + RECOVERY_MS;
        l->m->epoch++;
    }
}

static bool differs(uint64_t stored, uint64_t now, uint64_t step)
{
    return (stored == 0) != (now == 0) || MAX(stored, now) - MIN(stored, now) >= step;
}

/* Advice about the firewall is a guess unless both hosts have tried in vain, with sides that the
 * leader admits. A host that has just booted has not tried for long. */
static bool explains_silence(const struct look *l, const Skep__MirrorSide *side)
{
    const Skep__MirrorSide *active = mirror_active_side(l->m);
    const Skep__MirrorSide *other = side == active ? mirror_standby_side(l->m) : active;
    const Skep__MirrorStatus *said = look_status(l, other);

    return said == NULL || !said->lacks_only_link || other->hangs ||
           (other == active && other->went_back != NULL) ||
           !node_is_ready(node_of(l->env->store, other));
}

static char *error_of(const struct look *l, const Skep__MirrorSide *side)
{
    const Skep__MirrorStatus *status = look_status(l, side);

    if (status == NULL)
        return side->error;
    if (status->lacks_only_link && explains_silence(l, side))
        return (char *)"";
    if (!text_printable(status->error))
        return (char *)"an error that cannot be shown";
    return arena_printf(l->arena, "%.*s", (int)text_prefix(status->error, ERROR_CHARS),
                        status->error);
}

void look_take_figures(struct look *l)
{
    Skep__Mirror *m = l->m;
    const Skep__MirrorStatus *a = look_status(l, mirror_active_side(m));
    uint64_t step = m->size_bytes / USE_STEPS + 1;
    uint64_t inode_step = m->used_inodes / USE_STEPS + m->free_inodes / USE_STEPS + 1;
    bool use = a != NULL && a->mounted &&
               (differs(m->used_bytes, a->used_bytes, step) ||
                differs(m->free_bytes, a->free_bytes, step) ||
                (level_of_cluster(l->env->store) >= LEVEL_8 &&
                 differs(m->free_inodes, a->free_inodes, inode_step)));
    bool sync =
        a != NULL && differs(m->unsynced_bytes, a->unsynced_bytes, m->size_bytes / SYNC_STEPS + 1);
    bool errors = false;

    for (size_t i = 0; i < m->n_sides; i++)
        errors |= !same(m->sides[i]->error, error_of(l, m->sides[i]));
    if (!(use || sync || errors) ||
        (message_equal(&m->base, &l->stored->base) && !look_reached(l, l->memo->figures_ms)))
        return;
    l->memo->figures_ms = l->env->now_ms + FIGURES_MS;
    if (use) {
        m->used_bytes = a->used_bytes;
        m->free_bytes = a->free_bytes;
        m->used_inodes = a->used_inodes;
        m->free_inodes = a->free_inodes;
    }
    if (sync)
        m->unsynced_bytes = a->unsynced_bytes;
    for (size_t i = 0; i < m->n_sides; i++)
        m->sides[i]->error = error_of(l, m->sides[i]);
}
