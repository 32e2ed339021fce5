/* Sends and stores what managerd/health/core/notify decides, and handles METHOD_RECEIVER_TEST. */
#include <stdlib.h>
#include <string.h>

#include "common/log.h"
#include "managerd/health/core/notify/forms.h"
#include "managerd/health/delivery.h"
#include "managerd/health/part.h"
#include "managerd/host/host.h"
#include "managerd/host/no_leader.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/receivers.h"
#include "managerd/store/levels.h"

enum { TICK_MS = 1000, STORE_RETRY_MS = 5000, EXIT_WAIT_S = 3 };
/* When its network returns, a manager may reach a receiver before it hears the leader. So it first
 * checks that the receiver's server answers, and then gives the leader this long. */
enum { REJOIN_MS = 10 * 1000 };
/* After a shorter cut, a connection may still deliver the request of an election that is over. */
enum { LATE_VOTE_MS = 30 * 1000 };

struct sender {
    struct outbox outbox;
    struct delivery *delivery;
    bool checks_first; /* see REJOIN_MS */
    bool is_check, has_checked;
};

/* What this manager has under way for one receiver. */
struct channel {
    struct channel *next;
    struct id id;
    struct sender as_leader;
    struct sender without_leader; /* it has only that problem, and is never stored */
    uint64_t leadership, version; /* when as_leader last saw the stored receiver */
    uint64_t led_term, led_ms;    /* when this manager last knew a leader */
    bool is_leaderless, was_cut_off;
    struct incoming *test_call;
    struct delivery *test;
};

static const Skep__Receiver *receiver_of(const struct calls *calls, const struct channel *ch)
{
    return (const Skep__Receiver *)store_get(replica_store(calls->replica),
                                             SKEP__KIND__KIND_RECEIVER, ch->id.s);
}

static struct channel *channel_of(struct calls *calls, const Skep__Receiver *r)
{
    for (struct channel *ch = health_of(calls)->channels; ch != NULL; ch = ch->next) {
        if (strcmp(ch->id.s, r->id) == 0)
            return ch;
    }
    struct channel *ch = xcalloc(1, sizeof(*ch));
    Skep__Receiver blank = *r;

    blank.n_notices = 0;
    blank.dropped = 0;
    outbox_init(&ch->without_leader.outbox, &blank);
    ch->without_leader.checks_first = true;
    ch->id = id_from_str(r->id);
    ch->next = health_of(calls)->channels;
    health_of(calls)->channels = ch;
    return ch;
}

/* A manager that leads again keeps what it could not store, unless another has written since. */
static struct outbox *leader_outbox(struct calls *calls, const Skep__Receiver *r)
{
    struct channel *ch = channel_of(calls, r);
    struct outbox *o = &ch->as_leader.outbox;

    if (ch->leadership != replica_leadership(calls->replica)) {
        if (ch->version != r->meta->version) {
            outbox_deinit(o);
            outbox_init(o, r);
        }
        o->observed_ms = 0;
    }
    ch->leadership = replica_leadership(calls->replica);
    ch->version = r->meta->version;
    return o;
}

static void end_test(struct channel *ch, const char *error)
{
    struct incoming *in = TAKE_PTR(ch->test_call);
    struct err e = { 0 };

    if (error[0] == '\0')
        incoming_reply(in, NULL);
    else
        incoming_fail(in, err_set(&e, ERR_PRECONDITION, "the test failed: %s", error), &e);
    delivery_free(TAKE_PTR(ch->test));
}

static void remove_channel(struct channel **link)
{
    struct channel *ch = *link;

    *link = ch->next;
    if (ch->test != NULL)
        end_test(ch, "the receiver was removed, or the leader stops");
    delivery_free(ch->as_leader.delivery);
    delivery_free(ch->without_leader.delivery);
    outbox_deinit(&ch->as_leader.outbox);
    outbox_deinit(&ch->without_leader.outbox);
    free(ch);
}

/* ---- observing ---- */

static bool is_unchecked(const void *facts, const Skep__Problem *p)
{
    return problem_is_unchecked(facts, p);
}

void notify_calls_observe(struct calls *calls, const struct problem_facts *facts)
{
    const struct observation seen = { health_of(calls)->problems.list, loop_now_ms(calls->loop),
                                      is_unchecked, facts };

    for (const Skep__Receiver *r = NULL; (r = receiver_next(facts->store, r)) != NULL;) {
        struct outbox *o = leader_outbox(calls, r);

        if (seen.now_ms >= o->observed_ms + TICK_MS) /* each `ctl status` causes a check */
            outbox_observe(o, &seen);
    }
}

/* Of the managers that hear each other, the one with the lowest ID reports a lost majority. */
static bool is_speaker(const struct calls *calls)
{
    struct raft_node *raft = replica_raft(calls->replica);
    const struct raft_config *config = raft_node_config(raft);

    for (size_t i = 0; i < config->member_count; i++) {
        uint64_t id = config->members[i].raft_id;

        if (id < raft_node_id(raft) && replica_hears(calls->replica, id))
            return false;
    }
    return !calls_refused(calls);
}

/* A manager that finds a leader which it has not just helped to elect was only cut off. */
static void retract_false_alarm(const struct calls *calls, struct channel *ch, bool is_leaderless)
{
    struct raft_status status;

    raft_node_status(replica_raft(calls->replica), &status);
    const bool has_elected =
        status.state == RAFT_LEADER ||
        (status.vote != 0 && loop_now_ms(calls->loop) - ch->led_ms >= LATE_VOTE_MS);

    if (ch->is_leaderless && !is_leaderless)
        ch->was_cut_off = status.term == ch->led_term || !has_elected;
    ch->is_leaderless = is_leaderless;
    if (!is_leaderless || ch->led_term == 0) {
        ch->led_term = status.term;
        ch->led_ms = loop_now_ms(calls->loop);
    }
    if (!is_leaderless && ch->was_cut_off) {
        outbox_retract(&ch->without_leader.outbox);
        ch->without_leader.has_checked = false;
    }
}

static void observe_leadership(struct calls *calls, struct arena *a)
{
    Skep__ProblemListResponse list = SKEP__PROBLEM_LIST_RESPONSE__INIT;
    const struct observation seen = { .list = &list, .now_ms = loop_now_ms(calls->loop) };
    Skep__Problem *no_leader = problem_calls_no_leader(calls, a);

    if (no_leader != NULL)
        no_leader->summary = arena_strdup(a, "has no leader, or a manager is cut off from it");
    list.now = replica_env(calls->replica).wall_ns;
    list.open = &no_leader;
    list.n_open = no_leader != NULL;
    for (struct channel *ch = health_of(calls)->channels; ch != NULL; ch = ch->next) {
        retract_false_alarm(calls, ch, no_leader != NULL);
        if (!ch->without_leader.outbox.is_heartbeat && (no_leader == NULL || is_speaker(calls)))
            outbox_observe(&ch->without_leader.outbox, &seen);
    }
}

/* ---- sending and storing ---- */

static void on_tick(void *ctx, uint64_t now_ms);

static void on_delivered(void *ctx)
{
    struct calls *calls = ctx;

    loop_timer_set(calls->loop, &health_of(calls)->notify_timer, 0, on_tick, calls);
}

static struct delivery *start(struct calls *calls, const Skep__Receiver *r, struct news news)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    const struct letter letter = { r, store_cluster(replica_store(calls->replica))->id, news };

    return delivery_start(calls->loop, r, form_write(&arena, &letter), on_delivered, calls);
}

static void run_sender(struct calls *calls, const Skep__Receiver *r, struct sender *s,
                       bool may_send)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    const char *error = s->delivery != NULL ? delivery_result(s->delivery) : NULL;
    struct news news;

    if (error != NULL && error[0] == '\0' && s->is_check) {
        s->has_checked = true;
        outbox_postpone(&s->outbox, loop_now_ms(calls->loop) + REJOIN_MS);
        delivery_free(TAKE_PTR(s->delivery));
    } else if (error != NULL) {
        if (error[0] != '\0')
            log_warn("notify.failed", "receiver=%s error=\"%s\"", r->name, error);
        else if (!s->outbox.is_heartbeat)
            log_info("notify.sent", "receiver=%s", r->name);
        outbox_on_result(&s->outbox, loop_now_ms(calls->loop), error);
        delivery_free(TAKE_PTR(s->delivery));
    }
    if (may_send && s->delivery == NULL && !backup_is_rehearsal(replica_store(calls->replica)) &&
        outbox_take(&s->outbox, loop_now_ms(calls->loop), &arena, &news)) {
        s->is_check = s->checks_first && !s->has_checked && news.problems[0]->ended_at == 0;
        s->has_checked = false;
        s->delivery = s->is_check ? delivery_start(calls->loop, r, NULL, on_delivered, calls)
                                  : start(calls, r, news);
    }
}

static void on_stored(void *ctx, int rc, const struct err *e)
{
    struct calls *calls = ctx;

    (void)e; /* the outbox still differs from the store, so it is proposed again */
    health_of(calls)->notify_store_ms = rc < 0 ? loop_now_ms(calls->loop) + STORE_RETRY_MS : 0;
    loop_timer_set(calls->loop, &health_of(calls)->notify_timer, 0, on_tick, calls);
}

static void store_outbox(struct calls *calls, const Skep__Receiver *r, const struct outbox *o)
{
    if (loop_now_ms(calls->loop) < health_of(calls)->notify_store_ms)
        return;
    CLEANUP_ARENA struct arena arena = { 0 };
    const Skep__Receiver *record =
        outbox_record(o, r, level_of_cluster(replica_store(calls->replica)), &arena);

    if (record == NULL)
        return;
    struct store_tx *tx = store_tx_new();

    store_tx_update(tx, &record->base, r->meta->version, 0);
    health_of(calls)->notify_store_ms = CORE_NEVER;
    replica_propose_essential(calls->replica, tx, NULL, on_stored, calls);
    store_tx_free(tx);
}

static void run_channel(struct calls *calls, const Skep__Receiver *r)
{
    struct channel *ch = channel_of(calls, r);
    const struct outbox *o = replica_leading(calls->replica) ? leader_outbox(calls, r) : NULL;
    const char *tested = ch->test != NULL ? delivery_result(ch->test) : NULL;

    if (tested != NULL) {
        if (tested[0] == '\0' && ch->as_leader.outbox.error[0] != '\0')
            ch->as_leader.outbox.retry_ms = 0;
        end_test(ch, tested);
    }
    run_sender(calls, r, &ch->without_leader, true);
    run_sender(calls, r, &ch->as_leader, o != NULL);
    if (o != NULL)
        store_outbox(calls, r, o);
}

static void on_tick(void *ctx, uint64_t now_ms)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    struct calls *calls = ctx;

    (void)now_ms;
    for (struct channel **link = &health_of(calls)->channels; *link != NULL;) {
        if (receiver_of(calls, *link) == NULL)
            remove_channel(link);
        else
            link = &(*link)->next;
    }
    if (replica_raft(calls->replica) == NULL || host_is_let_go(calls->host))
        return;
    observe_leadership(calls, &arena);
    for (const Skep__Receiver *r = NULL;
         (r = receiver_next(replica_store(calls->replica), r)) != NULL;)
        run_channel(calls, r);
}

void notify_calls_run(struct calls *calls)
{
    if (!loop_timer_armed(&health_of(calls)->notify_timer) &&
        store_count(replica_store(calls->replica), SKEP__KIND__KIND_RECEIVER) > 0)
        loop_timer_set(calls->loop, &health_of(calls)->notify_timer,
                       loop_now_ms(calls->loop) + TICK_MS, on_tick, calls);
}

void notify_calls_drop(struct calls *calls)
{
    loop_timer_cancel(calls->loop, &health_of(calls)->notify_timer);
    while (health_of(calls)->channels != NULL)
        remove_channel(&health_of(calls)->channels);
}

void notify_calls_free(struct calls *calls)
{
    notify_calls_drop(calls);
    delivery_await_cancelled(EXIT_WAIT_S);
}

void receiver_test_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    const char *name = ((const Skep__ReceiverTestRequest *)in->request)->name;
    struct err e = { 0 };
    const Skep__Receiver *r = receiver_find(replica_store(calls->replica), name, &e);

    if (r == NULL) {
        incoming_fail(in, -ERR_NOT_FOUND, &e);
        return;
    }
    if (backup_is_rehearsal(replica_store(calls->replica))) {
        incoming_fail(in,
                      err_set(&e, ERR_PRECONDITION,
                              "this cluster is a rehearsal, and sends no message; test the "
                              "receiver in the real cluster"),
                      &e);
        return;
    }
    struct channel *ch = channel_of(calls, r);

    if (ch->test != NULL) {
        incoming_fail(in, err_set(&e, ERR_PRECONDITION, "another test of %s still runs", name), &e);
        return;
    }
    ch->test_call = in;
    ch->test = start(calls, r, (struct news){ 0 });
    loop_timer_set(calls->loop, &health_of(calls)->notify_timer, 0, on_tick, calls);
}
