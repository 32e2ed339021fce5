#include "common/model/mirror.h"

#include <string.h>

#include "common/model/node.h"
#include "common/text.h"

enum mirror_phase mirror_phase_of(const Skep__Mirror *m)
{
    return m->removing                     ? MIRROR_PHASE_REMOVING
           : m->in_doubt                   ? MIRROR_PHASE_IN_DOUBT
           : mirror_active_side(m) == NULL ? MIRROR_PHASE_UNPLACED
           : !m->formatted                 ? MIRROR_PHASE_FORMATTING
           : m->releasing                  ? MIRROR_PHASE_RELEASING
           : mirror_holds_tasks(m)         ? MIRROR_PHASE_STOPPING
                                           : MIRROR_PHASE_SERVING;
}

const char *mirror_name_of_spec(const Skep__ServiceSpec *spec)
{
    if (spec == NULL || spec->mirror == NULL)
        return NULL;
    return spec->mirror->name[0] != '\0' ? spec->mirror->name : spec->annotations->name;
}

const Skep__MirrorSide *mirror_side_on(const Skep__Mirror *m, const char *node_id)
{
    for (size_t i = 0; i < m->n_sides; i++) {
        if (strcmp(m->sides[i]->node_id, node_id) == 0)
            return m->sides[i];
    }
    return NULL;
}

const Skep__MirrorSide *mirror_active_side(const Skep__Mirror *m)
{
    return mirror_side_on(m, m->active_node_id);
}

const Skep__MirrorSide *mirror_standby_side(const Skep__Mirror *m)
{
    for (size_t i = 0; i < m->n_sides; i++) {
        if (strcmp(m->sides[i]->node_id, m->active_node_id) != 0)
            return m->sides[i];
    }
    return NULL;
}

const Skep__MirrorSide *mirror_former_side_on(const Skep__Mirror *m, const char *node_id)
{
    for (size_t i = m->n_former_sides; i-- > 0;) {
        if (strcmp(m->former_sides[i]->node_id, node_id) == 0)
            return m->former_sides[i];
    }
    return NULL;
}

const Skep__MirrorSide *mirror_former_copy(const Skep__Mirror *m)
{
    for (size_t i = m->n_former_sides; i-- > 0 && m->formatted;) {
        if (m->former_sides[i]->whole)
            return m->former_sides[i];
    }
    return NULL;
}

bool mirror_side_is_current(const Skep__MirrorSide *side)
{
    return side != NULL && side->state == MIRROR_STATE(CURRENT);
}

bool mirror_side_is_sound(const Skep__MirrorSide *side)
{
    return side->whole && side->went_back == NULL && !side->hangs;
}

const char *mirror_side_setback(struct arena *a, const Skep__MirrorSide *side)
{
    char time[TEXT_TIME_MAX], known[TEXT_TIME_MAX];

    if (side->went_back->count == 0)
        return "cannot prove its age (it has gone back, is damaged, or has an older agent)";
    if (side->stamp != NULL && side->stamp->written_at > side->went_back->written_at)
        return arena_printf(a, "has gone back (last written %.19sZ instead of %.19sZ)",
                            text_format_time(time, side->went_back->written_at),
                            text_format_time(known, side->stamp->written_at));
    return arena_printf(a, "has gone back (last written %.19sZ)",
                        text_format_time(time, side->went_back->written_at));
}

bool mirror_side_can_serve(const Skep__MirrorSide *side, const Skep__Node *node)
{
    return mirror_side_is_current(side) && mirror_side_is_sound(side) && node_is_ready(node);
}

bool mirror_holds_tasks(const Skep__Mirror *m)
{
    return m->next_node_id[0] != '\0';
}

unsigned mirror_copy_minutes(const Skep__Mirror *m)
{
    enum { GIB_BITS = 30, GIB_PER_MINUTE = 3 };

    return (unsigned)(MIN(m->size_bytes, MIRRORS_BYTES_MAX) >> GIB_BITS) / GIB_PER_MINUTE;
}

/* Waiting for as long as a new copy would take at most doubles the time with one copy. */
unsigned mirror_patience_minutes(const Skep__Mirror *m)
{
    enum { MINUTES_MIN = 10, MINUTES_MAX = 360 };
    unsigned minutes = mirror_copy_minutes(m);

    return minutes < MINUTES_MIN ? MINUTES_MIN : minutes > MINUTES_MAX ? MINUTES_MAX : minutes;
}

/* Says what keeps the side's node from using its disk, or returns NULL. */
static const char *trouble_of(const Skep__MirrorSide *side, const Skep__Node *node)
{
    if (node == NULL)
        return "was removed";
    if (node_is_down(node))
        return "is down";
    if (node_is_shutting_down(node))
        return "is shutting down";
    if (!node_is_ready(node))
        return "does not answer";
    if (side->hangs)
        return "cannot use its copy";
    return mirror_side_is_current(side) && (side->created || side->whole) &&
                   !mirror_side_is_sound(side)
               ? "cannot use its copy"
               : NULL;
}

enum mirror_safety mirror_safety_of(const Skep__Mirror *m, const Skep__Node *active,
                                    const Skep__Node *standby)
{
    const Skep__MirrorSide *first = mirror_active_side(m), *second = mirror_standby_side(m);

    if (m->in_doubt)
        return MIRROR_UNAVAILABLE;
    if (first == NULL || !m->formatted)
        return MIRROR_CREATING;
    if (node_is_down(active) || !mirror_side_is_sound(first))
        return MIRROR_UNAVAILABLE;
    if (second == NULL || trouble_of(second, standby) != NULL || trouble_of(first, active) != NULL)
        return MIRROR_ONE_COPY;
    if (!mirror_side_is_current(second))
        return second->error[0] != '\0' ? MIRROR_ONE_COPY : MIRROR_SYNCING;
    if (m->comparing != NULL && m->comparing->differs && !node_is_drained(standby))
        return MIRROR_SYNCING;
    /* The tasks could not run on a drained node. */
    if (node_is_drained(standby))
        return MIRROR_ONE_COPY;
    return m->obstacle[0] == '\0' ? MIRROR_SAFE : m->pulling ? MIRROR_PULLING : MIRROR_NO_FAILOVER;
}

const char *mirror_safety_str(enum mirror_safety safety)
{
    static const char *const words[] = { "two copies",  "creating", "syncing",    "one copy",
                                         "unavailable", "pulling",  "no failover" };

    return words[safety];
}

static const char *cause_at(struct arena *a, const Skep__MirrorSide *side, const Skep__Node *node)
{
    if (side == NULL)
        return NULL;
    const char *trouble = trouble_of(side, node), *error = node_is_ready(node) ? side->error : "";
    const Skep__NodeDescription *d = node_is_ready(node) ? node->description : NULL;

    /* What the host lacks, such as the module, is why its side fails. */
    if (d != NULL && d->mirrors != NULL && d->mirrors->lack[0] != '\0' &&
        (error[0] != '\0' || !mirror_side_is_current(side)))
        error = d->mirrors->lack;
    /* A side that is not admitted has no link, which is then no fault of the firewall. */
    if (side->went_back != NULL && !side->unproven && !side->hangs && node_is_ready(node))
        return arena_printf(a, "the copy on node %s %s", side->hostname,
                            mirror_side_setback(a, side));
    if (error[0] != '\0')
        return arena_printf(a, "node %s reports: %s", side->hostname, error);
    return trouble != NULL ? arena_printf(a, "node %s %s", side->hostname, trouble) : NULL;
}

const char *mirror_safety_cause(struct arena *a, const Skep__Mirror *m, const Skep__Node *active,
                                const Skep__Node *standby)
{
    const Skep__MirrorSide *first = mirror_active_side(m), *second = mirror_standby_side(m);
    const char *own = cause_at(a, first, active), *other = cause_at(a, second, standby);

    for (size_t i = 0; m->in_doubt && m->formatted && i < m->n_sides; i++) {
        const Skep__MirrorSide *side = m->sides[i];

        if (mirror_side_is_current(side) && !side->whole)
            return arena_printf(
                a, "the managers were restored, and node %s has reported no whole copy",
                side->hostname);
    }
    if (m->in_doubt)
        return "the managers were restored, and not all of its hosts have reported since";
    /* The other side comes first, because its fault often explains the active side's error. */
    if (own != NULL && other != NULL && node_is_ready(active))
        return arena_printf(a, "%s, and %s", other, own);
    if (own != NULL || other != NULL)
        return own != NULL ? own : other;
    if (first == NULL || second == NULL)
        return m->error[0] != '\0' ? m->error : "it has no second host yet";
    if (!m->formatted)
        return arena_printf(a, "node %s is creating the disk", first->hostname);
    if (!mirror_side_is_current(second))
        return arena_printf(a, "the copy on node %s is catching up%s", second->hostname,
                            second->unproven ? " by the checksums of all blocks" : "");
    if (m->comparing != NULL && m->comparing->differs)
        return "the copies differ, and their repair is to come";
    if (node_is_drained(standby))
        return arena_printf(a, "node %s is drained", second->hostname);
    if (m->obstacle[0] != '\0')
        return m->obstacle;
    return arena_printf(a, "nodes %s and %s have every flushed write", first->hostname,
                        second->hostname);
}
