/* Handles operators' reads, changes and watches of objects; managerd/requests/core validates and
 * answers. Reads wait until the store is as new as the leader's (a Raft read index), unless older
 * state will do. Changes wait until they are committed, watches until there is news. */
#include <string.h>
#include <utlist.h>

#include "common/model/level.h"
#include "common/model/share.h"
#include "managerd/access/audit_calls.h"
#include "managerd/access/core/changes.h"
#include "managerd/access/core/reads.h"
#include "managerd/access/rights.h"
#include "managerd/host/host.h"
#include "managerd/host/next_root.h"
#include "managerd/host/no_leader.h"
#include "managerd/model/control.h"
#include "managerd/requests/core/harm.h"
#include "managerd/requests/core/requests.h"
#include "managerd/requests/part.h"
#include "managerd/store/revisions.h"

/* A read or change that waits for Raft. */
struct control_work {
    struct incoming *in;
    const struct control_method *method;
    struct control_subject subject;
    struct queued_write turn;
    void (*run)(struct incoming *in); /* set for control_take_turn(), in place of method */
    bool confirmed;                   /* a majority confirmed this leader since the call came */
    bool settled;                     /* all managers' disks have the current unlock key */
    char **warnings;
    size_t warning_count;
    struct control_work *prev, *next; /* in calls.lists */
};

static void work_answer(struct control_work *w);
static void work_fail(struct control_work *w, int rc, const struct err *e);

static void on_settled(void *ctx, int rc, char *const *missing, size_t count)
{
    struct control_work *w = ctx;
    struct err e = { 0 };

    if (rc < 0) {
        (void)err_set(&e, ERR_UNAVAILABLE, "this manager leaves the cluster; the change was made");
        work_fail(w, rc, &e);
        return;
    }
    w->settled = true;
    w->warnings = arena_array(&w->in->arena, count + 1, sizeof(*w->warnings));
    for (; w->warning_count < count; w->warning_count++)
        w->warnings[w->warning_count] = arena_strdup(&w->in->arena, missing[w->warning_count]);
    work_answer(w);
}

/* Delays the answer to a cluster update until all managers use the new unlock key: an operator who
 * has seen it must be able to rely on it. */
static bool waits_for_keys(struct control_work *w)
{
    const struct autolock_settle o = { .everywhere = true,
                                       .deadline_ms = w->in->call != NULL
                                                          ? rpc_call_deadline_ms(w->in->call)
                                                          : 0,
                                       .done = on_settled,
                                       .ctx = w };

    return w->in->method == SKEP__METHOD__METHOD_CLUSTER_UPDATE && !w->settled &&
           host_settle_keys(calls_of(w->in)->host, &o);
}

/* Finds the rights with which a call is answered. They may have changed since it came, or since the
 * first attempt of a repeated request. */
static int answer_rights(const struct control_work *w, struct access *who, struct err *e)
{
    const struct store *s = replica_store(calls_of(w->in)->replica);

    /* An admin's change may have revoked the admin's own credential. */
    if (access_row_find(w->in->method)->roles == ACCESS_ADMIN) {
        *who = (struct access){ .role = ACCESS_ADMIN, .name = "" };
        return 0;
    }
    int rc = calls_rights(calls_of(w->in), &w->in->caller, who, e);

    /* An empty answer shows no object, and its subject may be of no stack, as a certificate is. */
    if (w->method->answer == NULL)
        return rc;
    for (int kind = 1; rc == 0 && access_is_deployer(who) && kind < kind_count(); kind++) {
        const ProtobufCMessage *subject = store_get(s, (Skep__Kind)kind, w->subject.id.s);

        if (subject != NULL && !access_sees(who, s, subject))
            rc =
                err_set(e, ERR_PERMISSION,
                        "the change was made, but its object is no longer in a stack of user %.64s",
                        who->name);
    }
    return rc;
}

static void work_answer(struct control_work *w)
{
    struct incoming *in = w->in;

    if (waits_for_keys(w))
        return;
    struct core_env core = replica_env(calls_of(in)->replica);
    struct control_member members[RAFT_MEMBERS_MAX];
    struct access who;
    const struct access_call call = { .store = core.store, .who = &who, .arena = &in->arena };
    struct control_env env = { .core = &core,
                               .who = &who,
                               .arena = &in->arena,
                               .members = members,
                               .member_count = info_members(calls_of(in), members),
                               .leadership = replica_leadership(calls_of(in)->replica) };
    ProtobufCMessage *answer = NULL;
    struct err e = { 0 };
    int rc = answer_rights(w, &who, &e);

    if (rc == 0 && w->method->answer != NULL)
        rc = w->method->answer(&env, in->request, &w->subject, &answer, &e);
    if (answer != NULL && w->warning_count > 0) {
        ((Skep__ClusterUpdateResponse *)answer)->warnings = w->warnings;
        ((Skep__ClusterUpdateResponse *)answer)->n_warnings = w->warning_count;
    }
    if (rc < 0)
        incoming_fail(in, rc, &e);
    else
        incoming_reply(in, access_answer_view(&call, answer));
    free(w);
}

static void work_fail(struct control_work *w, int rc, const struct err *e)
{
    incoming_fail(w->in, rc, e);
    free(w);
}

static bool caller_has_gone(const struct incoming *in)
{
    return in->call != NULL && !rpc_call_awaited(in->call);
}

/* Answers the lists that wait. They can be long, so an overloaded leader makes one in each turn. */
static void answer_lists(struct calls *calls)
{
    for (struct control_work *w; (w = requests_of(calls)->lists) != NULL;) {
        DL_DELETE(requests_of(calls)->lists, w);
        if (caller_has_gone(w->in)) {
            work_fail(w, -ERR_CANCELED, NULL);
            continue;
        }
        work_answer(w);
        if (replica_overloaded(calls->replica))
            return;
    }
}

static void answer_read(struct control_work *w)
{
    struct calls *calls = calls_of(w->in);

    if (w->in->method == SKEP__METHOD__METHOD_OBJECT_LIST && replica_overloaded(calls->replica))
        DL_APPEND(requests_of(calls)->lists, w);
    else
        work_answer(w);
}

static void on_read_ready(void *ctx, int rc, uint64_t index)
{
    struct control_work *w = ctx;
    struct err e = { 0 };

    (void)index; /* the store has applied at least this entry */
    if (rc < 0) {
        calls_explain_no_leader(calls_of(w->in), &e);
        work_fail(w, rc, &e);
        return;
    }
    answer_read(w);
}

static void on_applied(void *ctx, int rc, const struct err *e)
{
    struct control_work *w = ctx;
    struct store_result result;
    struct err why = *e;

    write_queue_leave(&requests_of(calls_of(w->in))->turns, &w->turn);
    if (rc == 0) {
        /* A repeated request arrived before the first attempt was applied: the first one made the
         * object. */
        if (w->in->has_request_id &&
            store_find_result(replica_store(calls_of(w->in)->replica), w->in->request_id,
                              &result) &&
            id_valid(result.object_id))
            w->subject.id = id_from_str(result.object_id);
        work_answer(w);
        return;
    }
    if (rc == -ERR_UNAVAILABLE && why.message[0] == '\0')
        (void)err_set(&why, ERR_UNAVAILABLE,
                      "leadership was lost while the change was under way: it may or may not have "
                      "happened; look before you repeat it");
    work_fail(w, rc, &why);
}

static void change(struct control_work *w);

static void on_refusal_confirmed(void *ctx, int rc, uint64_t index)
{
    struct control_work *w = ctx;
    struct err e = { 0 };

    (void)index; /* the store has applied at least this entry */
    if (rc == 0) {
        w->confirmed = true;
        change(w);
        return;
    }
    calls_explain_no_leader(calls_of(w->in), &e);
    work_fail(w, rc, &e);
}

/* Refuses a change after confirming this leader's term. A refusal ("not found", "exists already")
 * is also a read: a leader that was replaced without noticing must not answer from old data. */
static void refuse(struct control_work *w, int rc, const struct err *e)
{
    if (w->confirmed)
        work_fail(w, rc, e);
    else
        raft_node_read(replica_raft(calls_of(w->in)->replica), on_refusal_confirmed, w);
}

/* Makes a new root CA for `ctl swarm ca --rotate`. managerd/requests/core is pure and cannot make
 * keys. */
static int make_root(struct incoming *in, struct control_env *env, struct err *e)
{
    const Skep__ClusterUpdateRequest *req = (const Skep__ClusterUpdateRequest *)in->request;
    const Skep__Cluster *cluster = store_cluster(env->core->store);

    if (!req->rotate_root_ca || cluster == NULL || cluster->root_ca == NULL)
        return 0;
    struct next_root next = { .old = cluster->root_ca,
                              .certificate_pem = req->root_certificate_pem,
                              .key_pem = req->root_key_pem,
                              .external = in->update != NULL,
                              .now_ns = env->core->wall_ns };

    env->next_root_ca = ARENA_NEW(&in->arena, Skep__RootCa);
    return next_root_make(&next, &in->arena, env->next_root_ca, e);
}

static void propose(struct control_work *w, struct store_tx *tx)
{
    struct replica *replica = calls_of(w->in)->replica;
    const uint8_t *request_id = w->in->has_request_id ? w->in->request_id : NULL;

    if ((calls_method(calls_of(w->in), w->in->method)->flags & CALL_ESSENTIAL) != 0 ||
        store_tx_removes(tx)) {
        replica_hurry(replica);
        replica_propose_essential(replica, tx, request_id, on_applied, w);
    } else {
        replica_propose(replica, tx, request_id, on_applied, w);
    }
}

static void change_in_turn(struct control_work *w)
{
    struct incoming *in = w->in;
    struct calls *calls = calls_of(in);
    struct core_env core = replica_env(calls->replica);
    struct access who;
    struct control_env env = {
        .core = &core, .who = &who, .arena = &in->arena, .client_lacks_https = in->level < LEVEL_5
    };
    struct store_tx *tx = store_tx_new();
    struct err e = { 0 };
    int rc = calls_check_rights(in, &who, &e);

    /* Another stack's object is "not found" to the caller, but the attempt is a refusal. */
    if (rc < 0 && rc != -ERR_UNAVAILABLE && w->confirmed)
        audit_refuse(in, access_row_find(in->method)->action);
    if (rc == 0 && in->method == SKEP__METHOD__METHOD_CLUSTER_UPDATE)
        rc = make_root(in, &env, &e);
    if (in->author[0] != '\0' || in->batch != 0)
        store_tx_author(tx, in->author, in->batch);
    if (in->backup_id != NULL)
        store_tx_backup(tx, in->backup_id);
    if (in->commit != NULL)
        store_tx_git_commit(tx, in->commit);
    if (rc == 0)
        rc = w->method->change(&env, in->update != NULL ? in->update : in->request, tx, &w->subject,
                               &e);
    if (rc == 0)
        rc = access_check_transaction(core.store, who.grants, tx, &e);
    if (rc == 0)
        rc = harm_check_batch(core.store, in->batch, tx, &e);
    if (rc == 0 && !in->confirmed)
        rc = harm_check(core.store, in->request, tx, &e);
    if (rc == 0)
        rc = replica_fit_level(calls->replica, tx, &e);
    if (rc < 0 || store_tx_action_count(tx) == 0)
        write_queue_leave(&requests_of(calls)->turns, &w->turn);
    else
        audit_attach(in, tx);
    if (rc < 0)
        refuse(w, rc, &e);
    else if (store_tx_action_count(tx) == 0) /* nothing to write: answer as a read */
        raft_node_read(replica_raft(calls->replica), on_read_ready, w);
    else
        propose(w, tx);
    store_tx_free(tx);
}

static void change(struct control_work *w)
{
    if (write_queue_enter_request(&requests_of(calls_of(w->in))->turns, &w->turn, w->method->method,
                                  w->in->request))
        change_in_turn(w);
}

/* Answers a repeated request with the result of the first attempt. A client that got no answer
 * repeats its call with the same request id, and nothing happens twice. Returns true when w was
 * answered. */
static bool answered_before(struct control_work *w)
{
    struct incoming *in = w->in;
    struct store_result result;
    struct err e = { 0 };

    if (!in->has_request_id ||
        !store_find_result(replica_store(calls_of(in)->replica), in->request_id, &result))
        return false;
    if (result.rc < 0) {
        (void)err_set(&e, (enum err_code) - result.rc, "%s", result.message);
        work_fail(w, result.rc, &e);
        return true;
    }
    if (id_valid(result.object_id))
        w->subject.id = id_from_str(result.object_id);
    work_answer(w);
    return true;
}

void control_take_turn(struct incoming *in, void (*run)(struct incoming *in))
{
    struct control_work *w = xcalloc(1, sizeof(*w));

    w->in = in;
    w->run = run;
    if (write_queue_enter(&requests_of(calls_of(in))->turns, &w->turn, in->method)) {
        free(w);
        run(in);
    }
}

void control_end_turn(const struct incoming *in)
{
    const struct queued_write turn = { .method = in->method };

    write_queue_leave(&requests_of(calls_of(in))->turns, &turn);
}

static void drop_late(struct calls *calls)
{
    struct err e = { 0 };

    (void)err_set(&e, ERR_TIMEOUT, "changes that came before do not get through; nothing was done");
    while (requests_of(calls)->turns.first != NULL) {
        struct control_work *w =
            CONTAINER_OF(requests_of(calls)->turns.first, struct control_work, turn);

        if (w->in->call == NULL || rpc_call_deadline_ms(w->in->call) > loop_now_ms(calls->loop))
            return;
        (void)write_queue_drop(&requests_of(calls)->turns);
        work_fail(w, -ERR_TIMEOUT, &e);
    }
}

void control_changes_run(struct calls *calls)
{
    struct queued_write *turn;

    answer_lists(calls);
    drop_late(calls);
    while ((turn = write_queue_next(&requests_of(calls)->turns)) != NULL) {
        struct control_work *w = CONTAINER_OF(turn, struct control_work, turn);
        const struct queued_write entered = *turn;

        if (w->run != NULL) {
            w->run(w->in);
            free(w);
            continue;
        }
        if (answered_before(w)) /* a repeated request whose first attempt was applied meanwhile */
            write_queue_leave(&requests_of(calls)->turns, &entered);
        else
            change_in_turn(w);
    }
}

void control_changes_drop(struct calls *calls)
{
    struct err e = { 0 };
    struct queued_write *turn;

    (void)err_set(&e, ERR_UNAVAILABLE, "this manager leaves the cluster; nothing was changed");
    while ((turn = write_queue_drop(&requests_of(calls)->turns)) != NULL)
        work_fail(CONTAINER_OF(turn, struct control_work, turn), -ERR_UNAVAILABLE, &e);
    for (struct control_work *w; (w = requests_of(calls)->lists) != NULL;) {
        DL_DELETE(requests_of(calls)->lists, w);
        work_fail(w, -ERR_UNAVAILABLE, &e);
    }
}

/* Tells whether this store is new enough to answer a read. The caller knows from a confirmed read
 * that nothing after at_least was acknowledged when it began. Only the leader answers about nodes,
 * because only it knows the managers' status. */
static bool has_enough(const struct calls *calls, uint64_t at_least, Skep__Kind kind)
{
    return at_least != 0 && store_version(replica_store(calls->replica)) >= at_least &&
           (replica_leading(calls->replica) || kind != SKEP__KIND__KIND_NODE);
}

bool control_answers_now(const struct incoming *in)
{
    if (in->method == SKEP__METHOD__METHOD_OBJECT_GET) {
        const Skep__ObjectGetRequest *r = (const Skep__ObjectGetRequest *)in->request;

        return r->stale || (!r->changes && has_enough(calls_of(in), r->at_least, r->kind));
    }
    if (in->method == SKEP__METHOD__METHOD_OBJECT_LIST) {
        const Skep__ObjectListRequest *r = (const Skep__ObjectListRequest *)in->request;

        return r->stale || has_enough(calls_of(in), r->at_least, r->kind);
    }
    return false;
}

void control_call(struct incoming *in)
{
    struct control_work *w = xcalloc(1, sizeof(*w));

    w->in = in;
    w->method = &calls_method(calls_of(in), in->method)->control;
    if (w->method->change != NULL && answered_before(w))
        return;
    if (w->method->change != NULL)
        change(w);
    else if (control_answers_now(in))
        answer_read(w);
    else
        raft_node_read(replica_raft(calls_of(in)->replica), on_read_ready, w);
}

/* ---- watches ---- */

enum { WATCHES_MAX = 1024 };

struct pending_watch {
    struct incoming *in;
    uint64_t until_ms;
    struct pending_watch *next;
};

/* Tells EVENTS (Docker's events) from WATCH (changes of objects); both wait for news in the same
 * way. */
static bool is_events(const struct incoming *in)
{
    return in->request->descriptor == &skep__events_request__descriptor;
}

/* Answers EVENTS when there is news or last_chance. Returns true when in was answered and freed. */
static bool events_try(struct incoming *in, const struct control_env *env, bool last_chance)
{
    Skep__EventsRequest *req = (Skep__EventsRequest *)in->request;
    Skep__EventsResponse answer;
    bool ready;

    control_events(env, req, &ready, &answer);
    if (ready || last_chance) {
        incoming_reply(in, &answer.base);
        return true;
    }
    req->since = answer.version;
    arena_deinit(&in->arena);
    return false;
}

/* Answers WATCH or EVENTS when there is news or last_chance. Returns true when in was answered and
 * freed. */
static bool watch_try(struct incoming *in, bool last_chance)
{
    struct core_env core = replica_env(calls_of(in)->replica);
    struct access who;
    struct control_env env = { .core = &core, .who = &who, .arena = &in->arena };
    Skep__WatchRequest *req = (Skep__WatchRequest *)in->request;
    Skep__WatchResponse answer;
    struct err e = { 0 };
    bool ready = false;
    int rc = calls_rights(calls_of(in), &in->caller, &who, &e);

    if (rc == 0 && is_events(in))
        return events_try(in, &env, last_chance);
    if (rc == 0)
        rc = control_watch(&env, req, &ready, &answer, &e);
    if (rc != 0) {
        incoming_fail(in, rc, &e);
        return true;
    }
    if (ready || last_chance) {
        incoming_reply(in, &answer.base);
        return true;
    }
    req->since = answer.version;
    arena_deinit(&in->arena);
    return false;
}

static int check_room_to_wait(struct incoming *in, struct err *e)
{
    const struct calls *calls = calls_of(in);
    const char *user = in->caller.user.name;
    size_t own = 0;

    if (requests_of(calls)->watch_count >= WATCHES_MAX)
        return err_set(e, ERR_BUSY, "more than %d watches; try again later", WATCHES_MAX);
    if (!rights_has_share(in))
        return 0;
    for (const struct pending_watch *w = requests_of(calls)->watches; w != NULL; w = w->next)
        own += strcmp(w->in->caller.user.name, user) == 0;
    if (share_has_room(own, requests_of(calls)->watch_count, WATCHES_MAX))
        return 0;
    return err_set(e, ERR_BUSY,
                   "user %.64s has %zu watches open, and the rest is kept for others; end some",
                   user, own);
}

void control_watch_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    uint32_t wait_ms = is_events(in) ? ((const Skep__EventsRequest *)in->request)->wait_ms
                                     : ((const Skep__WatchRequest *)in->request)->wait_ms;
    uint64_t now = loop_now_ms(calls->loop);
    struct err e = { 0 };

    if (watch_try(in, wait_ms == 0))
        return;
    if (check_room_to_wait(in, &e) < 0) {
        requests_of(calls)->watches_refused++;
        incoming_fail(in, -ERR_BUSY, &e);
        return;
    }
    struct pending_watch *w = xcalloc(1, sizeof(*w));
    uint64_t deadline = rpc_call_deadline_ms(in->call);

    w->in = in;
    w->until_ms = MIN(now + MIN(wait_ms, (uint32_t)CONTROL_WATCH_WAIT_MS_MAX), deadline);
    w->next = requests_of(calls)->watches;
    requests_of(calls)->watches = w;
    requests_of(calls)->watch_count++;
    requests_of(calls)->watch_due_ms = MIN(requests_of(calls)->watch_due_ms, w->until_ms);
}

void control_watches_run(struct calls *calls)
{
    uint64_t now = loop_now_ms(calls->loop), version = store_version(replica_store(calls->replica));
    struct pending_watch **at = &requests_of(calls)->watches;

    if (version == requests_of(calls)->watched_version && now < requests_of(calls)->watch_due_ms)
        return;
    requests_of(calls)->watched_version = version;
    requests_of(calls)->watch_due_ms = UINT64_MAX;
    while (*at != NULL) {
        struct pending_watch *w = *at;

        if (watch_try(w->in, now >= w->until_ms || caller_has_gone(w->in))) {
            *at = w->next;
            requests_of(calls)->watch_count--;
            free(w);
            continue;
        }
        requests_of(calls)->watch_due_ms = MIN(requests_of(calls)->watch_due_ms, w->until_ms);
        at = &w->next;
    }
}

void control_watches_drop(struct calls *calls)
{
    while (requests_of(calls)->watches != NULL) {
        struct pending_watch *w = requests_of(calls)->watches;
        Skep__WatchResponse watch = SKEP__WATCH_RESPONSE__INIT;
        Skep__EventsResponse events = SKEP__EVENTS_RESPONSE__INIT;

        requests_of(calls)->watches = w->next;
        requests_of(calls)->watch_count--;
        watch.resync = events.missed = true;
        watch.version = events.version = store_version(replica_store(calls->replica));
        incoming_reply(w->in, is_events(w->in) ? &events.base : &watch.base);
        free(w);
    }
}
