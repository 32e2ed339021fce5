#include "managerd/entrance/core/floating.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/backoff.h"
#include "common/message.h"
#include "common/model/floating_move.h"
#include "common/model/host_check.h"
#include "common/model/node.h"
#include "common/text.h"
#include "managerd/model/floating.h"
#include "managerd/model/routes.h"
#include "managerd/model/visitors.h"
#include "managerd/store/each.h"
#include "managerd/store/levels.h"

#define ROLE(name) SKEP__FLOATING_ASSIGNMENT__ROLE__##name

enum { CALL_KEY_BYTES = 160, REPORTS_MS = 5000, POLL_MS = 1000 };
enum { MINUTE_MS = 60 * 1000, PROOF_REQUESTS = 20 };
enum { HOLDERS_MAX = 2 * FLOATING_ADDRESSES_MAX }; /* present and former ones */

/* Holds what only this leader knows of an address. The next leader therefore calls the hook again,
 * which repairs a call that its predecessor did not finish. */
struct memo {
    char call[CALL_KEY_BYTES]; /* identifies the hook's last call */
    bool ended;
    char error[ERR_MESSAGE_BYTES_MAX];
    uint32_t failures, refusals; /* in a row */
    uint64_t retry_ms;
    /* A provider may carry a call out after its end, and so undo the next. These say until when
     * that is expected of the last call, and of the last one for another holder. */
    uint64_t unsettled_ms, repeat_until_ms;
    struct id former; /* finishes its connections until finish_ms */
    uint64_t finish_ms;
    uint64_t reports_ms; /* a new address waits at most until then for the hosts' reports */
    uint64_t trial_ms;   /* when its trial ends; 0: none runs */
    uint64_t arrived_ms; /* the holder's requests count from then on */
};

struct floating {
    const struct traffic *traffic;
    bool due, routes_known, has_routes;
    uint64_t wake_ms;
    struct memo memos[FLOATING_ADDRESSES_MAX]; /* in the order of the records */
    struct memo *calling;
    /* These say who has yet to be told: every node after an id, and the last few holders. */
    bool tells_all;
    struct id told_until;
    size_t holders_left;
};

static struct id copy_id(const char *text)
{
    struct id id;

    (void)snprintf(id.s, sizeof(id.s), "%s", text);
    return id;
}

/* ---- agents ---- */

static Skep__FloatingAssignment__Role role_of(const Skep__FloatingAddress *record,
                                              const char *node_id)
{
    if (strcmp(record->node_id, node_id) == 0)
        return ROLE(HOLD);
    if (strcmp(record->former_node_id, node_id) == 0)
        return record->arrived ? ROLE(FINISH) : ROLE(KEEP);
    return record->node_id[0] == '\0' ? ROLE(KEEP) : ROLE(STAND_BY);
}

static uint32_t count_rivals(const struct store *s, const Skep__FloatingAddress *record)
{
    uint32_t count = 0;

    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE)
        count += strcmp(node->id, record->node_id) != 0 && floating_is_on(node, record->address);
    return count;
}

size_t floating_assignments(struct arena *a, const struct store *s, const char *node_id,
                            Skep__FloatingAssignment ***ret)
{
    const Skep__Cluster *cluster = store_cluster(s);
    size_t count = 0;

    *ret = NULL;
    for (size_t i = 0; cluster != NULL && i < cluster->n_floating; i++) {
        const Skep__FloatingAddress *record = cluster->floating[i];
        const Skep__Node *former = store_node(s, record->former_node_id);
        bool is_former = strcmp(record->former_node_id, node_id) == 0;
        Skep__FloatingAssignment *one = MESSAGE_NEW(a, floating_assignment);

        one->address = record->address;
        one->role = role_of(record, node_id);
        one->by_hook = floating_settings(s)->hook[0] != '\0';
        bool awaits_hook = one->by_hook && !record->arrived && record->node_id[0] != '\0';

        /* A hook that has failed must not hold up a shutdown. */
        one->hook_is_moving = awaits_hook && record->hook_error[0] == '\0';
        /* A superseded call may still send the visitors to a holder in between. */
        if (awaits_hook && one->role == ROLE(STAND_BY))
            one->role = ROLE(KEEP);
        /* A boot has taken the address from the host to which the provider still routes. */
        if (is_former && floating_awaits_hook(s, record) &&
            !floating_is_on(former, record->address) && floating_owner(s, record->address) == NULL)
            one->role = ROLE(HOLD);
        if (record->arrived || floating_is_on_trial(s, record))
            one->holder_id = record->node_id;
        if (one->role == ROLE(HOLD))
            one->rivals = count_rivals(s, record);
        /* Without rivals, the agent refuses an address for which anybody answers. A provider may
         * answer for any address, and its hook takes that from another machine. */
        if (one->role == ROLE(KEEP))
            one->rivals = count_rivals(s, record) + one->by_hook;
        if (one->role == ROLE(HOLD) && !is_former && floating_is_served_by(former, record->address))
            one->former_address = floating_status(former, record->address)->link_address;
        LIST_ADD(a, count, *ret, one);
    }
    return count;
}

bool floating_next_changed(struct floating *f, const struct store *s, struct id *ret_node)
{
    const Skep__Cluster *cluster = store_cluster(s);

    while (f->holders_left > 0) {
        size_t at = --f->holders_left / 2;

        if (cluster == NULL || at >= cluster->n_floating)
            continue;
        const Skep__FloatingAddress *r = cluster->floating[at];

        *ret_node = copy_id(f->holders_left % 2 != 0 ? r->node_id : r->former_node_id);
        if (store_node(s, ret_node->s) != NULL)
            return true;
    }
    const ProtobufCMessage *node =
        f->tells_all ? store_after(s, SKEP__KIND__KIND_NODE, f->told_until.s) : NULL;

    f->tells_all = node != NULL;
    if (node != NULL)
        *ret_node = f->told_until = copy_id(object_id(node));
    return node != NULL;
}

/* ---- the hook ---- */

static void name_call(const struct store *s, const Skep__FloatingAddress *record,
                      char ret[CALL_KEY_BYTES])
{
    (void)snprintf(ret, CALL_KEY_BYTES, "%s %s %s", floating_settings(s)->hook, record->address,
                   record->node_id);
}

static bool is_last_call(const struct memo *m, const struct store *s,
                         const Skep__FloatingAddress *record)
{
    char call[CALL_KEY_BYTES];

    name_call(s, record, call);
    return strcmp(m->call, call) == 0;
}

uint64_t floating_next_call(struct floating *f, const struct core_env *env, struct arena *a,
                            struct floating_call *ret)
{
    const struct store *s = env->store;
    const Skep__Cluster *cluster = store_cluster(s);
    const Skep__FloatingAddress *record = NULL;
    struct memo *next = NULL;
    uint64_t next_ms = CORE_NEVER;

    if (floating_settings(s)->hook[0] == '\0')
        return CORE_NEVER;
    for (size_t i = 0; i < MIN(cluster->n_floating, ARRAY_LEN(f->memos)); i++) {
        const Skep__FloatingAddress *r = cluster->floating[i];
        const Skep__Node *holder = store_node(s, r->node_id);
        struct memo *m = &f->memos[i];
        uint64_t at_ms = is_last_call(m, s, r) ? m->retry_ms : 0;

        /* The provider must not send visitors to a host before that has the address. */
        if (at_ms < next_ms && !node_is_down(holder) && floating_is_on(holder, r->address)) {
            next = m;
            next_ms = at_ms;
            record = r;
        }
    }
    if (next == NULL || next_ms > env->now_ms)
        return next_ms;
    const Skep__NodeStatus *status = store_node(s, record->node_id)->status;

    if (!is_last_call(next, s, record)) {
        name_call(s, record, next->call);
        next->ended = false;
        if (record->hook_error[0] == '\0') /* refused hosts take turns at the slow pace */
            next->failures = 0;
        next->repeat_until_ms = next->unsettled_ms;
    }
    f->calling = next;
    *ret = (struct floating_call){
        .hook = arena_strdup(a, floating_settings(s)->hook),
        .address = arena_strdup(a, record->address),
        .node_id = arena_strdup(a, record->node_id),
        .hostname = arena_strdup(a, record->hostname),
        .node_address = arena_strdup(a, status != NULL ? status->address : ""),
    };
    return 0;
}

bool floating_call_is_superseded(const struct floating *f, const struct store *s)
{
    const Skep__Cluster *cluster = store_cluster(s);

    for (size_t i = 0; i < MIN(cluster->n_floating, ARRAY_LEN(f->memos)); i++) {
        if (f->calling == &f->memos[i])
            return !is_last_call(f->calling, s, cluster->floating[i]);
    }
    return true;
}

void floating_end_call(struct floating *f, const char *error, bool refused, uint64_t now_ms)
{
    struct memo *m = TAKE_PTR(f->calling);

    if (m == NULL) /* the call belongs to an earlier leadership */
        return;
    m->ended = true;
    m->refusals = refused ? m->refusals + 1 : 0;
    (void)snprintf(m->error, sizeof(m->error), "%s", error);
    m->unsettled_ms = now_ms + FLOATING_CALL_MS;
    m->retry_ms = now_ms < m->repeat_until_ms ? now_ms + FLOATING_RETRY_MS_MAX : CORE_NEVER;
    if (error[0] != '\0')
        m->retry_ms =
            now_ms + backoff_ms(m->failures++, FLOATING_RETRY_MS_FIRST, FLOATING_RETRY_MS_MAX);
    f->due = true;
}

/* ---- the result of a move ---- */

enum step { STAY, REJECT, FORGET_REFUSAL, SETTLE };

struct facts {
    bool has_failed, holder_is_sound;
    uint64_t age_ms; /* of the arrival */
    struct recent_count after;
};

/* Notes what visitors got before a move. Hosts that failed in earlier moves were passed over for
 * its first choice, and are candidates again if that fails. */
static void begin_move(struct arena *a, const struct core_env *env, const struct recent *r,
                       const Skep__FloatingAddress *old, Skep__FloatingAddress *record)
{
    const Skep__FloatingAddress was = *record;
    const uint64_t from_ms = env->now_ms - MIN(env->now_ms, (uint64_t)MINUTE_MS);
    const uint32_t ppm = recent_baseline_ppm(r, env->now_ms);
    Skep__FloatingBaseline *b = MESSAGE_NEW(a, floating_baseline);

    b->node_id = old->node_id;
    /* Without counts, as on a new leader, this assumes a site that fails a fifth of them. */
    b->requests = MAX(recent_since(r, from_ms).requests, (uint64_t)PROOF_REQUESTS);
    b->failed = ppm > PPM / 2 ? b->requests : b->requests * ppm / PPM; /* an outage is complete */
    record->before = b;
    record->n_tried = 0;
    record->tried = NULL;
    for (size_t i = 0; i < was.n_tried; i++) {
        if (was.tried[i]->outcome == FLOATING_OUTCOME(REFUSED))
            LIST_ADD(a, record->n_tried, record->tried, was.tried[i]);
    }
}

/* A lack of requests is no failure: the visitors may have left, or the provider may be slow. */
static bool is_worse(const struct recent *holder, const Skep__FloatingBaseline *before,
                     struct recent_count after)
{
    return holder->slots[0].failed + holder->slots[0].doubtful > 0 && /* it has not ended */
           recent_is_worse((struct recent_count){ before->requests, before->failed }, after);
}

static enum step choose(const Skep__FloatingAddress *r, const struct facts *x)
{
    const Skep__FloatingAttempt *own = floating_attempt(r, r->node_id);

    if (r->arrived && own != NULL && own->outcome == FLOATING_OUTCOME(REFUSED))
        return FORGET_REFUSAL;
    /* A step back is the last one. `before` stays, or a drained holder would begin anew. */
    if (r->arrived && r->before != NULL && strcmp(r->before->node_id, r->node_id) == 0)
        return x->holder_is_sound ? SETTLE : STAY;
    if (x->has_failed)
        return own == NULL ? REJECT : STAY;
    if (!r->arrived || r->before == NULL)
        return STAY;
    if (x->after.requests - x->after.failed >= PROOF_REQUESTS)
        return SETTLE;
    if (own == NULL)
        return x->age_ms >= FLOATING_WATCH_MS ? SETTLE : STAY;
    return x->after.requests > 0 && x->after.failed == 0 ? SETTLE : STAY;
}

static void apply(struct arena *a, const struct store *s, Skep__FloatingAddress *r, enum step step)
{
    if (step == SETTLE && floating_is_rejected(r)) /* it serves again: the cause lay elsewhere */
        r->n_tried = 0;
    if (step == SETTLE)
        r->before = NULL;
    floating_forget_holder(a, s, r);
    if (step == REJECT) {
        Skep__FloatingAttempt *e = MESSAGE_NEW(a, floating_attempt);

        e->node_id = r->node_id;
        e->outcome = r->arrived ? FLOATING_OUTCOME(FAILED) : FLOATING_OUTCOME(REFUSED);
        LIST_ADD(a, r->n_tried, r->tried, e);
    }
    ASSERT(floating_is_rejected(r) ? step == REJECT : r->arrived);
}

static void judge_move(struct floating *f, struct memo *m, struct arena *a,
                       const struct core_env *env, Skep__FloatingAddress *r)
{
    const struct store *s = env->store;
    const Skep__FloatingAddress *old = floating_find(s, r->address);
    const bool moves = old != NULL && strcmp(old->node_id, r->node_id) != 0;
    const Skep__Node *holder = store_node(s, r->node_id);
    const struct recent *counts = traffic_of_host(f->traffic, r->node_id);
    struct facts x = { .holder_is_sound =
                           floating_obstacle(a, s, holder, r->address, f->has_routes) == NULL };

    if (holder == NULL)
        r->before = NULL; /* it would be outdated */
    else if (moves && old->arrived && r->before == NULL && f->has_routes)
        begin_move(a, env, traffic_of_host(f->traffic, old->node_id), old, r);
    /* Until a silent host is down, every proxy may send requests to its tasks. */
    if (moves || old == NULL || !old->arrived || m->arrived_ms == 0 ||
        (r->before != NULL && node_is_disconnected(store_node(s, r->before->node_id))))
        m->arrived_ms = env->now_ms;
    x.age_ms = r->arrived ? env->now_ms - m->arrived_ms : 0;
    /* Only the later half counts, which the move itself no longer disturbs. */
    if (x.age_ms >= FLOATING_LOOK_MS)
        x.after = recent_since(counts, env->now_ms - MIN(x.age_ms / 2, (uint64_t)MINUTE_MS));
    x.has_failed = r->arrived ? r->before != NULL && is_worse(counts, r->before, x.after)
                              : m->refusals >= FLOATING_REFUSALS;
    const enum step step = choose(r, &x);

    if (step != STAY)
        apply(a, s, r, step);
}

/* ---- the core ---- */

/* Keeps a new address for the best host instead of the quickest. Returns when that wait ends. */
static uint64_t await_reports(struct memo *m, const struct core_env *env,
                              Skep__FloatingAddress *record)
{
    const Skep__FloatingAddress *old = floating_find(env->store, record->address);

    if (old == NULL)
        m->reports_ms = env->now_ms + REPORTS_MS;
    if (env->now_ms >= m->reports_ms || (old != NULL && old->node_id[0] != '\0') ||
        !floating_lacks_reports(env->store, record->address))
        return CORE_NEVER;
    record->node_id = record->hostname = (char *)"";
    return m->reports_ms;
}

static bool is_found_silent(const struct core_env *env)
{
    EACH_OBJECT (Skep__Node, node, env->store, SKEP__KIND__KIND_NODE) {
        if (env->heartbeat == NULL || !node_is_ready(node))
            continue;
        const Skep__NodeHealth *h = env->heartbeat(env->dispatcher_ctx, node->id, &(uint64_t){ 0 });

        for (size_t i = 0; h != NULL && i < h->n_checks; i++) {
            if (h->checks[i]->result != SKEP__HOST_CHECK__RESULT__PASSES &&
                check_symptom(h->checks[i]).cause == SYMPTOM(FLOATING_PORT_SILENT))
                return true;
        }
    }
    return false;
}

static bool awaits_trial(struct memo *m, const struct core_env *env,
                         const Skep__FloatingAddress *record)
{
    /* The neighbours' findings come with their heartbeats, of which a period has five. */
    const int64_t beat_ms = store_cluster(env->store)->spec->heartbeat_period / TEXT_NS_PER_MS / 5;

    if (!floating_is_on_trial(env->store, record) ||
        !floating_is_on(store_node(env->store, record->node_id), record->address))
        m->trial_ms = 0;
    else if (m->trial_ms == 0 || is_found_silent(env))
        m->trial_ms = env->now_ms + FLOATING_TRIAL_MS + (uint64_t)beat_ms;
    return env->now_ms < m->trial_ms;
}

static void note_arrival(struct memo *m, const struct store *s, Skep__FloatingAddress *record)
{
    bool routed = floating_settings(s)->hook[0] == '\0';

    if (routed) {
        record->hook_error = (char *)"";
    } else if (m->ended && is_last_call(m, s, record)) {
        record->hook_error = m->error;
        routed = m->error[0] == '\0';
    }
    /* An address that returns to the host of the last call gets a call of its own. */
    if (!is_last_call(m, s, record)) {
        m->call[0] = '\0';
        m->refusals = 0;
    }
    record->arrived |= routed && floating_is_on(store_node(s, record->node_id), record->address);
}

/* Returns when the former holder's time is over. */
static uint64_t time_former(struct memo *m, Skep__FloatingAddress *record, uint64_t now_ms)
{
    const char *former = record->arrived ? record->former_node_id : "";

    if (strcmp(m->former.s, former) != 0) {
        m->former = copy_id(former);
        m->finish_ms = now_ms + FLOATING_FINISH_MS;
    }
    if (former[0] == '\0')
        return CORE_NEVER;
    if (now_ms < m->finish_ms)
        return m->finish_ms;
    record->former_node_id = (char *)"";
    return CORE_NEVER;
}

static bool same_records(const Skep__Cluster *a, const Skep__Cluster *b)
{
    bool same = a->n_floating == b->n_floating;

    for (size_t i = 0; same && i < a->n_floating; i++)
        same = message_equal(&a->floating[i]->base, &b->floating[i]->base);
    return same;
}

static uint64_t core_run(void *core, const struct core_env *env, struct store_tx *tx)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__Cluster *old = store_cluster(env->store);
    struct floating *f = core;

    if (old == NULL || old->n_floating + floating_settings(env->store)->n_addresses == 0)
        return CORE_NEVER;
    if (!f->due && env->now_ms < f->wake_ms)
        return f->wake_ms;
    Skep__Cluster cluster = *old;

    if (!f->routes_known)
        f->has_routes = visitors_have_routes(env->store);
    f->routes_known = true;
    f->due = false;
    f->wake_ms = CORE_NEVER;
    cluster.n_floating = floating_place(&a, env->store, f->has_routes, &cluster.floating);
    for (size_t i = 0; i < cluster.n_floating; i++) {
        uint64_t reports_ms = await_reports(&f->memos[i], env, cluster.floating[i]);
        bool on_trial = awaits_trial(&f->memos[i], env, cluster.floating[i]);

        note_arrival(&f->memos[i], env->store, cluster.floating[i]);
        cluster.floating[i]->arrived &= !on_trial;
        if (level_of_cluster(env->store) >= LEVEL_8)
            judge_move(f, &f->memos[i], &a, env, cluster.floating[i]);
        if (on_trial ||
            cluster.floating[i]->before != NULL) /* heartbeats and counts are no events */
            f->wake_ms = MIN(f->wake_ms, env->now_ms + POLL_MS);
        uint64_t finish_ms = time_former(&f->memos[i], cluster.floating[i], env->now_ms);

        f->wake_ms = MIN(f->wake_ms, reports_ms < finish_ms ? reports_ms : finish_ms);
    }
    if (!same_records(old, &cluster))
        store_tx_update(tx, &cluster.base, old->meta->version, 0);
    return f->wake_ms;
}

static const ProtobufCMessage *report_of(const ProtobufCMessage *object)
{
    const Skep__Node *node = (const Skep__Node *)object;

    if (node == NULL || node->description == NULL)
        return NULL;
    return (const ProtobufCMessage *)node->description->floating;
}

static bool same_roles(const Skep__Cluster *a, const Skep__Cluster *b)
{
    return same_records(a, b) &&
           (a->n_floating == 0 || message_equal((const ProtobufCMessage *)a->spec->floating,
                                                (const ProtobufCMessage *)b->spec->floating));
}

/* An operator's command clears the hook's error to ask for another call. */
static void retry_cleared(struct floating *f, const Skep__Cluster *before,
                          const Skep__Cluster *after)
{
    for (size_t i = 0; i < before->n_floating && i < MIN(after->n_floating, ARRAY_LEN(f->memos));
         i++) {
        if (f->memos[i].error[0] != '\0' && before->floating[i]->hook_error[0] != '\0' &&
            after->floating[i]->hook_error[0] == '\0') {
            f->memos[i].ended = false;
            f->memos[i].retry_ms = 0;
            f->memos[i].refusals = 0;
        }
    }
}

static void core_on_event(void *core, const struct store_event *ev)
{
    struct floating *f = core;
    bool is_node = ev->kind == SKEP__KIND__KIND_NODE;
    bool is_cluster = ev->kind == SKEP__KIND__KIND_CLUSTER;

    if (ev->kind == SKEP__KIND__KIND_SERVICE && routes_touched(ev))
        f->routes_known = false;
    f->due |= is_node || is_cluster || !f->routes_known;
    if (is_node && !message_equal(report_of(ev->before), report_of(ev->after)))
        f->holders_left = HOLDERS_MAX;
    if (is_cluster && ev->before != NULL && ev->after != NULL &&
        !same_roles((const Skep__Cluster *)ev->before, (const Skep__Cluster *)ev->after)) {
        f->holders_left = HOLDERS_MAX; /* they come first in a large cluster */
        f->tells_all = true;
        f->told_until = (struct id){ "" };
        retry_cleared(f, (const Skep__Cluster *)ev->before, (const Skep__Cluster *)ev->after);
    }
}

static void core_on_result(void *core, int rc)
{
    ((struct floating *)core)->due |= rc < 0;
}

static void core_stop(void *core)
{
    struct floating *f = core;

    *f = (struct floating){ .due = true, .traffic = f->traffic };
}

static void core_start(void *core, const struct core_env *env)
{
    const Skep__Cluster *cluster = store_cluster(env->store);
    struct floating *f = core;

    core_stop(f);
    for (size_t i = 0; cluster != NULL && i < MIN(cluster->n_floating, ARRAY_LEN(f->memos)); i++) {
        if (!cluster->floating[i]->arrived) /* the last leader may have been in a call */
            f->memos[i].unsettled_ms = env->now_ms + FLOATING_CALL_MS;
    }
}

const struct core_ops floating_ops = {
    .name = "floating",
    .start = core_start,
    .stop = core_stop,
    .on_event = core_on_event,
    .run = core_run,
    .on_result = core_on_result,
};

struct floating *floating_new(void)
{
    return xcalloc(1, sizeof(struct floating));
}

void floating_use_traffic(struct floating *f, const struct traffic *traffic)
{
    f->traffic = traffic;
}

void floating_free(struct floating *f)
{
    free(f);
}
