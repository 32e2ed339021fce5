/* Registers mirrors, and connects their keeper (core/keeper.h) with the agents. A host's mirrors
 * travel in every answer about its assignments. */
#include <inttypes.h>

#include "common/log.h"
#include "common/model/comparison.h"
#include "managerd/mirrors/core/keeper.h"
#include "managerd/model/exposition.h"
#include "managerd/model/mirrors.h"
#include "managerd/store/each.h"
#include "managerd/tasks/part.h"

MIRRORS_METHODS(METHOD_DECLARE)

static struct keeper *keeper_of(const struct calls *calls)
{
    return replica_core(calls->replica, &keeper_ops);
}

/* ---- agents ---- */

static bool session_is_valid(void *replica, const char *node_id, const char *session_id)
{
    return dispatcher_session_valid(replica_dispatcher(replica), node_id, session_id);
}

void mirror_report_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    const Skep__MirrorReport *req = (const Skep__MirrorReport *)in->request;
    struct err e = { 0 };

    if (!session_is_valid(calls->replica, in->caller.node_id, req->session_id)) {
        incoming_fail(in, err_set(&e, ERR_STALE, "session invalid: register again"), &e);
        return;
    }
    keeper_check_sessions(keeper_of(calls), session_is_valid, calls->replica);
    if (keeper_report(keeper_of(calls), in->caller.node_id, req))
        replica_wake_cores(calls->replica);
    incoming_reply(in, NULL);
}

static void assign(struct incoming *in, Skep__AssignmentsResponse *answer)
{
    answer->n_mirrors = keeper_assignments(replica_store(calls_of(in)->replica), in->caller.node_id,
                                           &in->arena, &answer->mirrors);
}

static bool next_changed(struct calls *calls, struct id *ret_node)
{
    return keeper_next_changed(keeper_of(calls), ret_node);
}

/* ---- the log and the metrics ---- */

static void on_event(struct calls *calls, const struct store_event *ev)
{
    static const char *const states[] = { "stale", "joining", "current" };
    const Skep__Mirror *before = (const Skep__Mirror *)ev->before;
    const Skep__Mirror *m = (const Skep__Mirror *)ev->after;

    (void)calls;
    if (ev->kind != SKEP__KIND__KIND_MIRROR || before == NULL || m == NULL)
        return;
    const Skep__MirrorSide *active = mirror_active_side(m), *standby = mirror_standby_side(m);

    if (m->in_doubt && !before->in_doubt)
        log_warn("mirror.doubt", "mirror=%s", object_name(&m->base));
    if (m->went_back_at != before->went_back_at)
        log_warn("mirror.went_back", "mirror=%s node=%s", object_name(&m->base), m->went_back_host);
    if (m->difference != NULL &&
        (before->difference == NULL || before->difference->found_at != m->difference->found_at))
        log_warn("mirror.differs", "mirror=%s standby=%s used_bytes=%" PRIu64,
                 object_name(&m->base), m->difference->hostname,
                 comparison_findings(m->difference->findings)->used_bytes);
    if (before->comparing != NULL && m->compared != NULL && m->equal_at != before->equal_at)
        log_info("mirror.compared", "mirror=%s used_bytes=%" PRIu64 " free_bytes=%" PRIu64,
                 object_name(&m->base), comparison_findings(m->compared->findings)->used_bytes,
                 comparison_findings(m->compared->findings)->free_bytes);
    if (m->epoch != before->epoch && active != NULL)
        log_info("mirror.sides", "mirror=%s epoch=%" PRIu64 " active=%s standby=%s state=%s",
                 object_name(&m->base), m->epoch, m->releasing ? "none" : active->hostname,
                 standby != NULL ? standby->hostname : "none",
                 standby != NULL
                     ? states[(unsigned)standby->state < ARRAY_LEN(states) ? standby->state : 0]
                     : "none");
}

enum figure { SAFE, SIZE, FREE };

static void put_each(struct exposition *x, const struct store *s, enum figure figure)
{
    EACH_OBJECT (Skep__Mirror, m, s, SKEP__KIND__KIND_MIRROR) {
        const struct data_facts d = mirrors_facts(s, m);
        const uint64_t values[] = { data_protection_of(&d) == PROTECTION_MIRROR, m->size_bytes,
                                    m->free_bytes };

        if (!MIRROR_IS(m, REMOVING))
            exposition_sample(x, (double)values[figure], "mirror", object_name(&m->base), NULL);
    }
}

static void put_metrics(struct calls *calls, struct exposition *x)
{
    if (replica_raft(calls->replica) == NULL)
        return;
    const struct store *s = replica_store(calls->replica);

    exposition_family(
        x, "skep_mirror_safe",
        "1 if a mirror's data and tasks would survive the loss of either host right now.");
    put_each(x, s, SAFE);
    exposition_family(x, "skep_mirror_size_bytes", "Size of a mirror's disk.");
    put_each(x, s, SIZE);
    exposition_family(x, "skep_mirror_free_bytes", "Space left on a mirror, in steps of 1 %.");
    put_each(x, s, FREE);
}

/* ---- the part ---- */

static void *create_keeper(void)
{
    return keeper_new();
}

static void destroy_keeper(void *core)
{
    keeper_free(core);
}

static const struct part_core cores[] = {
    { .ops = &keeper_ops, .create = create_keeper, .destroy = destroy_keeper },
};

static const struct method methods[] = { MIRRORS_METHODS(METHOD_ROW) };

const struct part mirrors_part = {
    .cores = cores,
    .core_count = ARRAY_LEN(cores),
    .methods = methods,
    .method_count = ARRAY_LEN(methods),
    .on_event = on_event,
    .next_changed = next_changed,
    .assign = assign,
    .put_metrics = put_metrics,
};
