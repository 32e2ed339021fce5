#include "agentd/session/core/session.h"

#include <string.h>

#include "agentd/session/core/plain.h"
#include "common/assert.h"
#include "common/err.h"
#include "common/mem.h"

#define NEVER UINT64_MAX

enum { HEARTBEAT_MS_MIN = 100, HEARTBEAT_MS_MAX = 600 * 1000, AGAIN_MS_MAX = 1000 };
enum {
    WITNESS_MS_MAX = 500, /* between the questions to a witness, in a small cluster */
    PROMPT_MS = 250,      /* a timer or an answer that takes longer was delayed by load */
    TIMEOUT_DOUBLINGS_MAX = 3,
    REFUSAL_DOUBLINGS_MAX = 2,
};

static uint64_t after_jitter(const struct session_event *ev, uint32_t wait_ms_max)
{
    return ev->now_ms + prng_range(ev->prng, wait_ms_max - wait_ms_max / 4, wait_ms_max);
}

static size_t try_count(const struct session *s)
{
    size_t count = 0;

    for (size_t i = 0; i < SESSION_TRIES_MAX; i++)
        count += s->tries[i].address[0] != '\0';
    return count;
}

static uint32_t backoff_ms_max(const struct session *s)
{
    return MAX((uint32_t)SESSION_BACKOFF_MS_MAX, 2 * s->return_ms);
}

static bool session_invariants(const struct session *s)
{
    return s->remotes.count <= REMOTES_MAX && s->backoff_ms <= backoff_ms_max(s) &&
           (s->phase != SESSION_LIVE || s->id[0] != '\0') &&
           (s->phase != SESSION_OPENING || try_count(s) > 0) &&
           (s->phase == SESSION_OPENING || s->phase == SESSION_LIVE || try_count(s) == 0);
}

/* ---- tries ---- */

static bool is_tried(const struct session *s, const char *address)
{
    for (size_t i = 0; i < SESSION_TRIES_MAX; i++) {
        if (strcmp(s->tries[i].address, address) == 0)
            return true;
    }
    return false;
}

/* Returns the time at which the heartbeat in flight becomes overdue. The wait grows with the
 * heartbeat period, which grows with the number of agents: if all of them turned to other managers
 * because their leader is busy, their handshakes would overload every manager. */
static uint64_t late_at_ms(const struct session *s)
{
    return s->quiet_ms +
           MAX((uint32_t)SESSION_LATE_MS, MIN(s->heartbeat_ms, (uint32_t)SESSION_CALL_MS));
}

/* Returns how long the heartbeat in flight has been overdue; 0 if it is not. */
static uint64_t overdue_ms(const struct session *s, uint64_t now_ms)
{
    return s->phase == SESSION_LIVE && s->in_flight[SESSION_CALL_BEAT] && now_ms >= late_at_ms(s)
               ? now_ms - late_at_ms(s) + 1
               : 0;
}

/* Returns whether a manager has just failed to answer, so that redirects to it are out of date.
 * When the session's own manager is still named after a while, perhaps only the connection to it is
 * broken. */
static bool is_silent(const struct session *s, const char *address, uint64_t now_ms)
{
    if (s->phase == SESSION_LIVE && strcmp(s->address, address) == 0)
        return overdue_ms(s, now_ms) < SESSION_LATE_MS;
    return strcmp(s->silent, address) == 0 && now_ms - s->silent_ms < SESSION_LATE_MS;
}

static void note_silent(struct session *s, const char *address, uint64_t now_ms)
{
    plain_format(s->silent, sizeof(s->silent), "%s", address);
    s->silent_ms = now_ms;
}

static void begin_try(struct session *s, size_t i, const char *address, struct session_effects *fx)
{
    struct session_try *t = &s->tries[i];

    *t = (struct session_try){ .asking = true, .probing = s->phase == SESSION_LIVE };
    plain_format(t->address, sizeof(t->address), "%s", address);
    if (s->phase != SESSION_LIVE)
        plain_format(s->address, sizeof(s->address), "%s", address);
    remotes_note_asked(&s->remotes, t->address);
    fx->tries[i] = SESSION_CONNECT;
}

static void close_try(struct session *s, size_t i, struct session_effects *fx)
{
    if (s->tries[i].address[0] == '\0')
        return;
    s->tries[i] = (struct session_try){ .asking = false };
    fx->tries[i] = SESSION_CLOSE;
}

static void close_tries(struct session *s, struct session_effects *fx)
{
    for (size_t i = 0; i < SESSION_TRIES_MAX; i++)
        close_try(s, i, fx);
}

struct choice {
    const struct session *s;
    uint64_t now_ms;
};

static bool skip_failed(const void *ctx, const char *address)
{
    const struct choice *c = ctx;

    return is_tried(c->s, address) || is_silent(c->s, address, c->now_ms) ||
           strcmp(c->s->lost, address) == 0 ||
           (c->s->backoff_ms > 0 && strcmp(c->s->address, address) == 0);
}

static bool skip_tried(const void *ctx, const char *address)
{
    const struct choice *c = ctx;

    return is_tried(c->s, address) ||
           (c->s->phase == SESSION_LIVE && is_silent(c->s, address, c->now_ms));
}

/* Picks a manager by weight, avoiding the one that just failed when there is another. */
static const char *choose(const struct session *s, const struct session_event *ev)
{
    const struct choice c = { s, ev->now_ms };
    const char *address = remotes_pick(&s->remotes, ev->prng, skip_failed, &c);

    return address != NULL ? address : remotes_pick(&s->remotes, ev->prng, skip_tried, &c);
}

/* Returns whether a witness makes it needless to ask other followers. */
static bool has_witness(const struct session *s, uint64_t now_ms)
{
    for (size_t i = 0; i < SESSION_TRIES_MAX; i++) {
        const struct session_try *t = &s->tries[i];

        if (t->witness && now_ms < t->again_ms + MAX((uint32_t)SESSION_LATE_MS, s->return_ms / 2))
            return true;
    }
    return false;
}

/* Returns the manager to try next, or NULL. */
static const char *next_address(const struct session *s, const struct session_event *ev)
{
    const struct choice c = { s, ev->now_ms };

    if (s->redirect[0] != '\0')
        return s->redirect;
    if (!has_witness(s, ev->now_ms))
        return choose(s, ev);
    return s->phase == SESSION_LIVE && !skip_tried(&c, s->address) ? s->address : NULL;
}

/* Asks the managers that gave no session again, and from time to time tries another manager. */
static void ask_around(struct session *s, const struct session_event *ev,
                       struct session_effects *fx)
{
    size_t place = SESSION_TRIES_MAX;

    for (size_t i = 0; i < SESSION_TRIES_MAX; i++) {
        struct session_try *t = &s->tries[i];

        if (t->address[0] == '\0') {
            place = MIN(place, i);
        } else if (!t->asking && ev->now_ms >= t->again_ms) {
            t->asking = true;
            t->probing = s->phase == SESSION_LIVE && t->probe_result == SESSION_PROBE_NONE;
            t->probe_result = SESSION_PROBE_NONE;
            t->again_ms = ev->now_ms;
            fx->tries[i] = SESSION_ASK;
        }
    }
    if (place == SESSION_TRIES_MAX || ev->now_ms < s->next_try_ms)
        return;
    const char *address = next_address(s, ev);

    s->next_try_ms = ev->now_ms + (s->return_ms > 0 ? SESSION_CALL_MS : SESSION_LATE_MS);
    if (address != NULL)
        begin_try(s, place, address, fx);
    s->redirect[0] = '\0';
}

/* ---- phases ---- */

static void clear_calls(struct session *s)
{
    for (size_t i = 0; i < SESSION_CALL_COUNT; i++) {
        s->in_flight[i] = false;
        s->due_ms[i] = NEVER;
        s->refusals[i] = 0;
    }
    s->quiet_ms = 0;
}

/* Drops the live session: forgets its id, its tokens and its calls. */
static void lose(struct session *s, struct session_effects *fx)
{
    fx->drop = true;
    s->id[0] = '\0';
    s->assignments_token = s->logs_token = s->networks_token = 0;
    clear_calls(s);
}

static void wait_for(struct session *s, uint64_t until_ms)
{
    s->phase = s->remotes.count == 0 && s->redirect[0] == '\0' ? SESSION_IDLE : SESSION_WAIT;
    s->wait_until_ms = until_ms;
}

/* DEVIATION: SwarmKit waits up to 8 s. A wait, a dead manager and another wait have to fit into the
 * time that a new leader gives nodes to come back. */
static void back_off(struct session *s, const struct session_event *ev)
{
    if (s->removed) {
        wait_for(s, ev->now_ms + SESSION_REMOVED_MS);
        return;
    }
    s->backoff_ms =
        MIN(MAX(SESSION_BACKOFF_MS_FIRST + 2 * s->backoff_ms, s->return_ms / 4), backoff_ms_max(s));
    wait_for(s, ev->now_ms + prng_below(ev->prng, s->backoff_ms + 1));
}

/* Waits for this agent's turn at the next leader, which takes at least from_ms to be elected. */
static void await_turn(struct session *s, const struct session_event *ev, uint32_t from_ms)
{
    wait_for(s, ev->now_ms + prng_range(ev->prng, MIN(from_ms, s->return_ms), s->return_ms));
}

static bool only_witnesses(const struct session *s)
{
    for (size_t i = 0; i < SESSION_TRIES_MAX; i++) {
        if (s->tries[i].address[0] != '\0' && !s->tries[i].witness)
            return false;
    }
    return true;
}

static void end_try(struct session *s, size_t i, const struct session_event *ev,
                    struct session_effects *fx)
{
    bool leader_gone = s->lost[0] != '\0' && !s->lost_tried;

    s->lost_tried = true;
    s->redirects = 0;
    remotes_observe(&s->remotes, s->tries[i].address, -REMOTES_WEIGHT_STEP);
    close_try(s, i, fx);
    /* Witnesses alone would send the agent straight back to the leader that has just failed. */
    if (s->phase == SESSION_OPENING && only_witnesses(s))
        close_tries(s, fx);
    if (s->phase != SESSION_OPENING || try_count(s) > 0)
        return;
    if (leader_gone)
        await_turn(s, ev, SESSION_RETRY_MS);
    else
        back_off(s, ev);
}

/* Returns the leader's address from a redirect; "" when it is missing, too long or just went
 * silent. */
static const char *named_leader(const struct session *s, const struct session_event *ev)
{
    const char *to = ev->leader_address == NULL ? "" : ev->leader_address;

    return strlen(to) >= sizeof(s->redirect) || is_silent(s, to, ev->now_ms) ? "" : to;
}

/* Plans to ask a manager that knows no leader again, since an election takes a moment. Does so only
 * in the first round: former managers that are still up never learn of a leader, and must not be
 * asked first. */
static void ask_again_later(struct session *s, size_t i, const struct session_event *ev,
                            struct session_effects *fx)
{
    struct session_try *t = &s->tries[i];

    if (s->backoff_ms > 0 || t->again_count == SESSION_AGAIN_MAX) {
        end_try(s, i, ev, fx);
        return;
    }
    t->again_ms = after_jitter(
        ev, MIN((uint32_t)SESSION_AGAIN_MS_FIRST << t->again_count, (uint32_t)AGAIN_MS_MAX));
    t->again_count++;
}

/* Returns whether try i was redirected to a manager whose answer is awaited already. */
static bool names_awaited(const struct session *s, size_t i, const char *to)
{
    if (to == NULL || to[0] == '\0' || strcmp(s->tries[i].address, to) == 0)
        return false;
    for (size_t k = 0; k < SESSION_TRIES_MAX; k++) {
        if (strcmp(s->tries[k].address, to) == 0 && !s->tries[k].witness)
            return true;
    }
    return s->phase == SESSION_LIVE && strcmp(s->address, to) == 0;
}

/* Makes try i the only witness, and plans its next question. */
static void keep_witness(struct session *s, size_t i, const struct session_event *ev,
                         struct session_effects *fx)
{
    struct session_try *t = &s->tries[i];
    uint32_t wait_ms = MAX((uint32_t)SESSION_AGAIN_MS_FIRST, s->return_ms / 16) << t->again_count;

    for (size_t k = 0; k < SESSION_TRIES_MAX; k++) {
        if (k != i && s->tries[k].witness)
            close_try(s, k, fx);
    }
    t->witness = true;
    t->again_ms = after_jitter(
        ev, MIN(wait_ms, MAX((uint32_t)WITNESS_MS_MAX << s->timeouts, s->return_ms / 4)));
    t->again_count = MIN(t->again_count + 1, (uint32_t)SESSION_AGAIN_MAX);
}

static void try_redirected(struct session *s, size_t i, const struct session_event *ev,
                           struct session_effects *fx)
{
    const char *to = named_leader(s, ev);

    if (names_awaited(s, i, ev->leader_address)) {
        keep_witness(s, i, ev, fx);
        return;
    }
    if (s->tries[i].witness) { /* an election has begun, and its result is wanted soon */
        s->tries[i].witness = false;
        s->tries[i].again_count = 0;
    }
    if (to[0] == '\0')
        ask_again_later(s, i, ev, fx);
    else if (is_tried(s, to) && strcmp(s->tries[i].address, to) != 0)
        close_try(s, i, fx);
    else if (++s->redirects > SESSION_REDIRECTS_MAX)
        end_try(s, i, ev, fx);
    else
        begin_try(s, i, to, fx);
}

/* Drops the session because its manager no longer leads, and turns to the leader that it named. */
static void redirect(struct session *s, const struct session_event *ev, struct session_effects *fx)
{
    const char *to = named_leader(s, ev);

    plain_format(s->redirect, sizeof(s->redirect), "%s", to);
    if (to[0] == '\0')
        remotes_observe(&s->remotes, s->address, -REMOTES_WEIGHT_STEP);
    lose(s, fx);
    close_tries(s, fx);
    if (s->return_ms > 0)
        await_turn(s, ev, to[0] == '\0' ? SESSION_RETRY_MS : 0);
    else if (to[0] == '\0')
        back_off(s, ev);
    else
        wait_for(s, ev->now_ms);
}

/* Asks the session's manager again before waiting for a turn: if only this connection broke, its
 * leader is still there and counts the time. A dead process refuses at no cost. */
static void try_lost(struct session *s, const struct session_event *ev)
{
    plain_format(s->lost, sizeof(s->lost), "%s", s->address);
    plain_format(s->redirect, sizeof(s->redirect), "%s", s->address);
    s->lost_tried = false;
    wait_for(s, ev->now_ms + prng_below(ev->prng, SESSION_RETRY_MS));
}

static void fail_session(struct session *s, const struct session_event *ev,
                         struct session_effects *fx)
{
    /* Skips try_lost() for a manager that left a heartbeat unanswered: a silent host refuses no
     * connection, so asking it again would cost a whole deadline. */
    bool silent = s->quiet_ms != 0 && ev->now_ms >= s->quiet_ms + SESSION_LATE_MS;

    if (!silent) /* a witness of an earlier delay must not spare the agent its turn */
        close_tries(s, fx);
    lose(s, fx);
    if (ev->rc == -ERR_STALE) { /* the manager is alive and wants a new registration */
        plain_format(s->redirect, sizeof(s->redirect), "%s", s->address);
        close_tries(s, fx);
    } else {
        remotes_observe(&s->remotes, s->address, -REMOTES_WEIGHT_STEP);
        note_silent(s, s->address, ev->now_ms);
    }
    if (try_count(s) > 0)
        s->phase = SESSION_OPENING;
    else if (s->return_ms > 0 && ev->rc == -ERR_UNAVAILABLE && !silent)
        try_lost(s, ev);
    else
        back_off(s, ev);
}

/* ---- ends of calls ---- */

static void set_heartbeat(struct session *s, const struct session_event *ev, uint64_t from_ms)
{
    s->return_ms = MIN(ev->return_ms, (uint32_t)SESSION_RETURN_MS_MAX);
    if (ev->heartbeat_ms != 0)
        s->heartbeat_ms =
            MAX((uint32_t)HEARTBEAT_MS_MIN, MIN(ev->heartbeat_ms, (uint32_t)HEARTBEAT_MS_MAX));
    /* sooner if the description changed while the last beat was under way */
    s->due_ms[SESSION_CALL_BEAT] = MIN(s->due_ms[SESSION_CALL_BEAT], from_ms + s->heartbeat_ms);
}

/* Makes the successful try's connection the session's, and schedules the first calls. */
static void opened(struct session *s, const struct session_event *ev, struct session_effects *fx)
{
    if (s->phase == SESSION_LIVE)
        lose(s, fx); /* the old session's manager no longer leads */
    plain_format(s->address, sizeof(s->address), "%s", s->tries[ev->try].address);
    close_tries(s, fx);
    fx->tries[ev->try] = SESSION_ADOPT;
    clear_calls(s);
    plain_format(s->id, sizeof(s->id), "%s", ev->session_id);
    s->generation = ev->generation;
    s->phase = SESSION_LIVE;
    s->removed = false;
    s->backoff_ms = 0;
    s->timeouts = 0;
    s->redirects = 0;
    s->redirect[0] = s->silent[0] = s->lost[0] = '\0';
    s->heartbeat_ms = 5000;
    remotes_observe(&s->remotes, s->address, REMOTES_WEIGHT_STEP);
    remotes_end_round(&s->remotes);
    set_heartbeat(s, ev, ev->now_ms);
    s->due_ms[SESSION_CALL_ASSIGNMENTS] = ev->now_ms;
    s->due_ms[SESSION_CALL_LOGS] = ev->now_ms;
    if (s->networks)
        s->due_ms[SESSION_CALL_NETWORKS] = ev->now_ms;
    s->due_ms[SESSION_CALL_REPORT] = ev->now_ms + SESSION_COALESCE_MS;
}

/* Takes an answer as proof that the leader was only slow. The witness stays connected for a while,
 * because the next answer is likely to be late too. */
static void note_answer(struct session *s, const struct session_event *ev,
                        struct session_effects *fx)
{
    for (size_t i = 0; i < SESSION_TRIES_MAX; i++) {
        if (!s->tries[i].witness || ev->now_ms >= s->tries[i].again_ms + SESSION_PATIENCE_MS)
            close_try(s, i, fx);
    }
    s->quiet_ms = s->in_flight[SESSION_CALL_BEAT] ? ev->now_ms : 0;
    s->excused = false;
    s->next_try_ms = 0;
    s->timeouts = s->redirects = 0;
    remotes_end_round(&s->remotes);
}

static void retry_call(struct session *s, const struct session_event *ev)
{
    uint32_t doublings = MIN(s->refusals[ev->call], (uint32_t)REFUSAL_DOUBLINGS_MAX);
    uint32_t wait_ms = (uint32_t)SESSION_RETRY_MS << doublings;

    if (ev->call == SESSION_CALL_BEAT)
        wait_ms = MIN(wait_ms, s->heartbeat_ms);
    s->refusals[ev->call] = doublings + 1;
    s->due_ms[ev->call] = after_jitter(ev, wait_ms);
}

static void call_succeeded(struct session *s, const struct session_event *ev,
                           struct session_effects *fx)
{
    s->refusals[ev->call] = 0;
    if (ev->call != SESSION_CALL_REPORT) /* an empty report succeeds without a call */
        note_answer(s, ev, fx);
    switch (ev->call) {
    case SESSION_CALL_BEAT:
        /* The leader may have counted the period from long before a delayed answer was read. */
        set_heartbeat(s, ev, ev->now_ms > s->beat_ms + PROMPT_MS ? s->beat_ms : ev->now_ms);
        break;
    case SESSION_CALL_ASSIGNMENTS:
        s->assignments_token = ev->token;
        s->due_ms[ev->call] = ev->now_ms + MIN(ev->gather_ms, (uint32_t)SESSION_COALESCE_MS);
        if (s->due_ms[SESSION_CALL_REPORT] != NEVER)
            s->due_ms[SESSION_CALL_REPORT] =
                MAX(s->due_ms[SESSION_CALL_REPORT], s->due_ms[ev->call]);
        if (ev->beat)
            s->due_ms[SESSION_CALL_BEAT] = ev->now_ms;
        break;
    case SESSION_CALL_LOGS:
        s->logs_token = ev->token;
        s->due_ms[ev->call] = ev->now_ms;
        break;
    case SESSION_CALL_NETWORKS: /* asking again says that what came is in the kernel */
        s->networks_token = ev->token;
        s->due_ms[ev->call] = ev->now_ms + (ev->applying ? SESSION_APPLY_MS : 0);
        break;
    case SESSION_CALL_REPORT:
        if (ev->more && s->due_ms[ev->call] == NEVER)
            s->due_ms[ev->call] = ev->now_ms + SESSION_COALESCE_MS;
        break;
    case SESSION_CALL_OPEN: /* handled by open_done() */
    case SESSION_CALL_COUNT:
    default:
        UNREACHABLE();
    }
}

/* True when the error says that the session is over, not just this call. */
static bool ends_session(enum session_call call, int rc)
{
    switch (-rc) {
    case ERR_STALE:
    case ERR_UNAUTHENTICATED:
    case ERR_PERMISSION:
        return true;
    case ERR_UNAVAILABLE:
    case ERR_TIMEOUT:
        /* a beat that got through says more than a log query that did not */
        return call != SESSION_CALL_LOGS;
    case ERR_BUSY:
    case ERR_RATE:
    case ERR_CANCELED: /* the connection was replaced */
        return false;
    default:
        return call == SESSION_CALL_BEAT;
    }
}

/* Returns whether a new session has an id and does not come from managers of an older
 * generation. */
static bool acceptable(const struct session *s, const struct session_event *ev)
{
    return ev->session_id[0] != '\0' && ev->generation >= s->generation;
}

/* Returns whether a manager's word on a removal counts. After a forced new cluster, the former
 * managers may go on as a cluster of their own, which has no say over this node. */
static bool may_remove(const struct session *s, const char *address)
{
    return s->generation <= 1 || remotes_is_named(&s->remotes, address);
}

static void note_removed(struct session *s, const struct session_event *ev,
                         struct session_effects *fx)
{
    fx->removed = !s->removed;
    s->removed = true;
    s->redirect[0] = s->lost[0] = '\0';
    s->redirects = 0;
    lose(s, fx);
    close_tries(s, fx);
    back_off(s, ev);
}

/* Plans the registration with a leader that has answered a probe. */
static void probe_answered(struct session *s, const struct session_event *ev)
{
    struct session_try *t = &s->tries[ev->try];
    bool accepted = ev->rc == 0 && s->phase == SESSION_LIVE;

    t->witness = false;
    t->probe_result = accepted ? SESSION_PROBE_ACCEPTED : SESSION_PROBE_STALE;
    t->again_ms = ev->now_ms + (accepted ? SESSION_OVERTAKEN_MS : 0);
}

static void open_done(struct session *s, const struct session_event *ev, struct session_effects *fx)
{
    struct session_try *t = &s->tries[ev->try];

    ASSERT(ev->try < SESSION_TRIES_MAX);
    if (!t->asking)
        return; /* the answer to a try that was given up */
    t->asking = false;
    if (t->probing && (ev->rc == 0 || ev->rc == -ERR_STALE)) {
        probe_answered(s, ev);
        return;
    }
    if (ev->rc == 0 && acceptable(s, ev)) {
        opened(s, ev, fx);
        return;
    }
    if (ev->removed && may_remove(s, t->address)) {
        note_removed(s, ev, fx);
        return;
    }
    if (ev->rc == -ERR_NOT_LEADER) {
        try_redirected(s, ev->try, ev, fx);
        return;
    }
    if (ev->rc == -ERR_TIMEOUT && s->timeouts < TIMEOUT_DOUBLINGS_MAX)
        s->timeouts++;
    note_silent(s, t->address, ev->now_ms);
    end_try(s, ev->try, ev, fx);
}

static void call_done(struct session *s, const struct session_event *ev, struct session_effects *fx)
{
    ASSERT(ev->call < SESSION_CALL_COUNT);
    if (!s->in_flight[ev->call])
        return; /* of a connection that was dropped */
    s->in_flight[ev->call] = false;
    if (ev->rc == 0)
        call_succeeded(s, ev, fx);
    else if (ev->removed)
        note_removed(s, ev, fx);
    else if (ev->rc == -ERR_NOT_LEADER)
        redirect(s, ev, fx);
    else if (ends_session(ev->call, ev->rc))
        fail_session(s, ev, fx);
    else
        retry_call(s, ev);
}

static void on_managers(struct session *s, const struct session_event *ev)
{
    remotes_set(&s->remotes, ev->addresses, ev->address_count, ev->former, ev->former_count);
    s->generation = MAX(s->generation, ev->generation);
    if (s->phase == SESSION_IDLE && s->remotes.count > 0)
        wait_for(s, ev->now_ms);
}

static void want(struct session *s, enum session_call call, uint64_t at_ms)
{
    bool backs_off = s->refusals[call] > 0 && !s->in_flight[call];

    if (s->phase == SESSION_LIVE && !backs_off)
        s->due_ms[call] = MIN(s->due_ms[call], at_ms);
}

static void on_event(struct session *s, const struct session_event *ev, struct session_effects *fx)
{
    switch (ev->type) {
    case SESSION_EV_MANAGERS:
        on_managers(s, ev);
        break;
    case SESSION_EV_STOP:
        lose(s, fx);
        close_tries(s, fx);
        s->phase = SESSION_IDLE;
        s->remotes.count = 0;
        s->redirect[0] = s->silent[0] = s->lost[0] = '\0';
        s->backoff_ms = s->timeouts = s->redirects = s->return_ms = 0;
        s->generation = 0;
        s->removed = false;
        break;
    case SESSION_EV_DONE:
        if (ev->call == SESSION_CALL_OPEN)
            open_done(s, ev, fx);
        else
            call_done(s, ev, fx);
        break;
    case SESSION_EV_REPORTS:
        want(s, SESSION_CALL_REPORT,
             MAX(ev->now_ms + SESSION_REPORT_MS, s->report_ms + SESSION_COALESCE_MS));
        break;
    case SESSION_EV_DESCRIBE:
        want(s, SESSION_CALL_BEAT, ev->now_ms);
        break;
    case SESSION_EV_APPLIED:
        if (s->due_ms[SESSION_CALL_NETWORKS] != NEVER)
            want(s, SESSION_CALL_NETWORKS, ev->now_ms);
        break;
    case SESSION_EV_TIMER:
        break;
    }
}

static void start_call(struct session *s, enum session_call call, uint64_t now_ms,
                       struct session_effects *fx)
{
    fx->start[call] = s->in_flight[call] = true;
    s->due_ms[call] = NEVER;
    if (call == SESSION_CALL_REPORT)
        s->report_ms = now_ms;
    if (call == SESSION_CALL_BEAT) {
        s->beat_ms = s->quiet_ms = now_ms;
        s->next_try_ms = 0;
    }
}

/* Returns the time at which ask_around() next has work. */
static uint64_t next_try(const struct session *s)
{
    uint64_t at_ms = NEVER;

    for (size_t i = 0; i < SESSION_TRIES_MAX; i++) {
        const struct session_try *t = &s->tries[i];

        if (!t->asking)
            at_ms = MIN(at_ms, t->address[0] != '\0' ? t->again_ms : s->next_try_ms);
    }
    return at_ms;
}

/* Sends another heartbeat when a period has passed without an answer: the leader may have read the
 * last one long ago. Returns when the next one is due. */
static uint64_t keep_beating(struct session *s, uint64_t now_ms, struct session_effects *fx)
{
    uint32_t period_ms = MAX(s->heartbeat_ms, (uint32_t)SESSION_LATE_MS);

    if (now_ms >= s->beat_ms + period_ms) {
        fx->start[SESSION_CALL_BEAT] = true;
        s->beat_ms = now_ms;
    }
    return s->beat_ms + period_ms;
}

/* Restarts the wait for an answer if this agent has not run in time: the answer may be unread, or
 * the heartbeat unsent. Does so only once, so that a starved agent still leaves a dead leader. */
static void excuse_leader(struct session *s, uint64_t now_ms)
{
    if (s->quiet_ms == 0 || s->excused || now_ms <= s->wake_ms + PROMPT_MS ||
        s->wake_ms > late_at_ms(s))
        return;
    s->excused = true;
    s->quiet_ms = now_ms;
}

/* Returns whether the leader answers over a try's connection, but not over the session's. */
static bool is_connection_broken(const struct session *s, uint64_t now_ms)
{
    for (size_t i = 0; i < SESSION_TRIES_MAX; i++) {
        if (s->tries[i].probe_result == SESSION_PROBE_ACCEPTED && now_ms >= s->tries[i].again_ms)
            return overdue_ms(s, now_ms) > 0;
    }
    return false;
}

/* Starts what is due and says when to be woken. */
static void run_due(struct session *s, const struct session_event *ev, struct session_effects *fx)
{
    uint64_t at_ms = NEVER;

    if (is_connection_broken(s, ev->now_ms)) {
        lose(s, fx);
        s->phase = SESSION_OPENING;
    }
    if (s->phase == SESSION_WAIT && ev->now_ms >= s->wait_until_ms) {
        s->phase = SESSION_OPENING;
        s->next_try_ms = ev->now_ms;
    }
    if (s->phase == SESSION_WAIT)
        at_ms = s->wait_until_ms;
    for (size_t i = 0; s->phase == SESSION_LIVE && i < SESSION_CALL_COUNT; i++) {
        if (s->in_flight[i])
            continue; /* its end looks at due_ms again */
        if (s->due_ms[i] <= ev->now_ms)
            start_call(s, (enum session_call)i, ev->now_ms, fx);
        else
            at_ms = MIN(at_ms, s->due_ms[i]);
    }
    if (s->in_flight[SESSION_CALL_BEAT]) {
        uint64_t beat_at_ms = keep_beating(s, ev->now_ms, fx);

        at_ms = MIN(at_ms, beat_at_ms);
    }
    if (s->phase == SESSION_OPENING || overdue_ms(s, ev->now_ms) > 0) {
        ask_around(s, ev, fx);
        at_ms = MIN(at_ms, next_try(s));
    } else if (s->phase == SESSION_LIVE && s->in_flight[SESSION_CALL_BEAT]) {
        at_ms = MIN(at_ms, late_at_ms(s));
    }
    fx->timer_at_ms = s->wake_ms = at_ms == NEVER ? 0 : at_ms;
}

void session_step(struct session *s, const struct session_event *ev, struct session_effects *ret_fx)
{
    struct session_effects fx = { .drop = false };

    ASSERT(session_invariants(s));
    excuse_leader(s, ev->now_ms);
    on_event(s, ev, &fx);
    run_due(s, ev, &fx);
    ASSERT(session_invariants(s));
    *ret_fx = fx;
}

uint32_t session_deadline_ms(const struct session *s, enum session_call call)
{
    if (call == SESSION_CALL_OPEN)
        return (uint32_t)SESSION_CALL_MS << s->timeouts;
    if (call == SESSION_CALL_BEAT || call == SESSION_CALL_REPORT)
        return SESSION_PATIENCE_MS;
    return SESSION_WAIT_MS + SESSION_PATIENCE_MS;
}

bool session_has_leader(const struct session *s, uint64_t now_ms)
{
    return s->phase == SESSION_LIVE &&
           (s->quiet_ms == 0 || now_ms < s->quiet_ms + SESSION_ALONE_MS);
}
