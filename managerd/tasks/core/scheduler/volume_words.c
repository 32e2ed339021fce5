/* Explains why a task waits for a volume. */
#include "common/model/deleted_data.h"
#include "common/model/volume_mark.h"
#include "managerd/model/spec.h"
#include "managerd/model/unheard.h"
#include "managerd/model/volume_advice.h"
#include "managerd/tasks/core/scheduler/volumes.h"
#include "managerd/model/mirrors.h"

#define MOVE_HINT "move the volume with 'ctl volume move'"

static char *advice(struct arena *a, const struct round *r, struct group *g, const Skep__Volume *v)
{
    g->advises = true;
    return volume_advice(a, r->env, v, 0);
}

static char *node_words(struct arena *a, const struct round *r, struct group *g,
                        const Skep__Volume *v)
{
    const struct scheduler *s = r->s;
    const struct snode *n = nodeset_find(&s->nodes, v->holder->node_id);

    if (n == NULL)
        return arena_printf(a,
                            ", which is no longer in the cluster; let the host join again, or %s",
                            advice(a, r, g, v));
    if (node_is_down(n->object))
        return arena_printf(
            a, ", which is down; bring the node back%s, or %s",
            node_reason(n->object) == REASON(NODE_DOWN) ? " (it " UNHEARD_WARNING ")" : "",
            advice(a, r, g, v));
    if (node_is_shutting_down(n->object))
        return arena_strdup(a, ", which is shutting down; the task starts when the node is back");
    Skep__NodeAvailability availability = n->object->spec->availability;

    if (availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN && v->drain_error[0] != '\0')
        return arena_printf(
            a, ", which is drained, and cannot be moved (%s); change that, or make the node active",
            v->drain_error);
    if (availability != SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE)
        return arena_printf(a, ", which is %s; make the node active, or " MOVE_HINT,
                            availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN ? "drained"
                                                                                        : "paused");
    if (!n->ready)
        return arena_strdup(a, ", which does not answer at the moment");
    if (volume_is_in_doubt(v, n->object))
        return arena_strdup(a, ", whose engine has changed and has not listed its volumes yet");
    enum scheduler_filter filter = filter_all(s, g, n, 0);

    if (filter == SCHEDULER_PASS)
        return arena_strdup(a, "");
    CLEANUP_FREE char *why = explain_one(filter, &g->needs, n->object);

    return arena_printf(a, ", which cannot run the task (%s); change that, or " MOVE_HINT, why);
}

char *volume_words_not_aside(struct arena *a, const Skep__Volume *v, const Skep__VolumeCopy *c)
{
    if (c->error[0] == '\0')
        return NULL;
    return arena_printf(a, "node %s cannot set the former data of volume %s aside: %s%s",
                        c->host->hostname, volume_name(v), c->error,
                        volume_copy_is_deleted(c) ? "; 'ctl volume undelete' keeps that data, and "
                                                    "'ctl volume prune --deleted' frees it"
                                                  : "");
}

char *volume_words_blocked(struct arena *a, const struct round *r, struct group *g,
                           const Skep__Volume *v)
{
    const char *name = volume_name(v), *host = v->holder->hostname;

    if (volume_moving(v) != NULL)
        return arena_printf(
            a, "volume %s is being moved from %s; the task starts when that is done", name, host);
    if (volume_is_missing(v))
        return arena_printf(a, "volume %s %s %s; mount its disk there, or %s", name,
                            volume_loss_text(v->loss), host, advice(a, r, g, v));
    return arena_printf(a, "volume %s is on %s%s", name, host, node_words(a, r, g, v));
}

char *volume_words_apart(struct arena *a, const Skep__Volume *v, const Skep__Volume *other)
{
    return arena_printf(
        a, "volume %s is on %s, but volume %s is on %s; run 'ctl volume move %s@%s %s'",
        volume_name(v), v->holder->hostname, volume_name(other), other->holder->hostname,
        volume_name(v), v->holder->hostname, other->holder->hostname);
}

char *volume_words_bound(struct arena *a, const Skep__Volume *v)
{
    return arena_printf(a, "volume %s is on %s, but the task must run on another node; " MOVE_HINT,
                        volume_name(v), v->holder->hostname);
}

char *volume_words_one_writer(struct arena *a, const Skep__Volume *v)
{
    return arena_printf(a,
                        "another replica writes to volume %s on %s, and its policy allows one "
                        "writer; name a volume per replica with {{.Task.Slot}}, or set the policy "
                        "fresh if they can share its files",
                        volume_name(v), v->holder->hostname);
}

char *volume_words_container(struct arena *a, const Skep__Node *node)
{
    return arena_printf(a,
                        "its container is on %s, which is not ready; bring the node back, or run "
                        "'ctl node update --availability drain %s' to start without its files",
                        object_name(&node->base), object_name(&node->base));
}

static const Skep__Volume *first_claimed(struct arena *a, const struct store *s,
                                         const Skep__Mirror *m)
{
    const struct mirrors_volumes on = mirrors_volumes_of(a, s, m, false);

    for (size_t i = 0; i < on.count; i++) {
        if (on.items[i]->n_claims > 0)
            return on.items[i];
    }
    return NULL;
}

char *volume_words_mirror(struct arena *a, const struct round *r, struct group *g, const char *name,
                          const Skep__Mirror *m)
{
    const struct scheduler *s = r->s;
    const Skep__Node *host = mirrors_host(s->store, m);
    const struct snode *n = host != NULL ? nodeset_find(&s->nodes, host->id) : NULL;

    if (m != NULL && !m->formatted && m->error[0] != '\0')
        return arena_printf(a, "mirror %s cannot be created: %s", name, m->error);
    if (m == NULL || !m->formatted)
        return arena_printf(a, "mirror %s is being created; the task starts when that is done",
                            name);
    const Skep__Volume *v = mirrors_is_lost(s->store, m) ? first_claimed(a, s->store, m) : NULL;

    if (v != NULL)
        return arena_printf(a, "mirror %s is lost, and is replaced once no volume needs it: %s",
                            name, volume_words_blocked(a, r, g, v));
    if (mirrors_is_stranded(s->store, m))
        return arena_printf(a, "mirror %s has no host; 'ctl status' says what it waits for", name);
    if (n == NULL)
        return arena_printf(a, "mirror %s is changing its host; the task starts when that is done",
                            name);
    enum scheduler_filter filter = filter_all(s, g, n, 0);
    CLEANUP_FREE char *why = filter != SCHEDULER_PASS ? explain_one(filter, &g->needs, host) : NULL;

    return arena_printf(a, "mirror %s is on %s, which cannot run the task (%s)", name,
                        object_name(&host->base), why != NULL ? why : "it needs another node");
}

char *volume_words_ambiguous(struct arena *a, const Skep__Volume *v, const Skep__Volume *other,
                             size_t count)
{
    return arena_printf(
        a,
        "volume %s exists on %zu nodes (%s, %s%s); choose one with a constraint, or "
        "give up the others with 'ctl volume release'",
        volume_name(v), count, v->holder->hostname, other->holder->hostname,
        count > 2 ? ", ..." : "");
}
