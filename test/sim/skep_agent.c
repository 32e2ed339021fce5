/* An agent: the session, table and task machines of agentd/tasks/core, wired as agentd does it
 * (agent.c, link.c), with calls that are parcels and the engine of skep_engine.c. */
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/model/level.h"
#include "test/sim/skep.h"

enum { BROKEN_US_MAX = 15 * SIM_S };

static void step(struct skep_agent *a, struct session_event *ev);

static uint64_t now_ms(const struct skep_agent *a)
{
    return 1000 + a->s->now_us / 1000;
}

static void step_type(struct skep_agent *a, enum session_event_type type)
{
    struct session_event ev = { .type = type };

    step(a, &ev);
}

/* ---- timer ---- */

static void arm(struct skep_agent *a, uint64_t at_ms)
{
    struct skep_parcel like = { .what = SKEP_AGENT_TIMER, .who = a->index, .life = a->life };
    uint64_t delay = at_ms > now_ms(a) ? (at_ms - now_ms(a)) * 1000 : 0;

    if (at_ms == 0 || (a->timer_us != 0 && a->timer_us <= a->s->now_us + delay))
        return;
    a->timer_us = a->s->now_us + delay;
    like.number = a->timer_us;
    skep_post(a->s, delay, -1, skep_parcel_new(&like, NULL, 0));
}

uint64_t skep_agent_now_ms(const struct skep_agent *a)
{
    return now_ms(a);
}

void skep_agent_arm(struct skep_agent *a, uint64_t at_ms)
{
    arm(a, at_ms);
}

void skep_agent_timer(struct skep_agent *a, const struct skep_parcel *p)
{
    if (!a->up || p->life != a->life || p->number != a->timer_us)
        return;
    a->timer_us = 0;
    step_type(a, SESSION_EV_TIMER);
    skep_lease_timer(a);
    for (size_t i = a->table.count; i-- > 0;) {
        struct task_event ev = { .type = TASK_EV_TIMER, .now_ms = now_ms(a) };

        if (i < a->table.count)
            skep_agent_feed(a, a->table.entries[i], &ev);
    }
}

/* ---- tasks ---- */

void skep_agent_feed(struct skep_agent *a, struct task_entry *en, const struct task_event *event)
{
    struct task_event ev = *event;
    struct task_effects fx;

    Skep__TaskState before = en->task.state;
    bool was_leaving = task_entry_is_leaving(en);

    ev.now_ms = now_ms(a);
    skep_lease_track(a, en);
    const struct task_inputs in =
        task_table_inputs(&a->table, en, !session_has_leader(&a->session, now_ms(a)), false);

    task_step(&en->task, &in, &ev, &fx);
    if (in.leaderless && en->task.container.health == HEALTH_UNHEALTHY)
        skep_of(a->s)->sickness.disturbed = true;
    skep_lease_track(a, en);
    if (was_leaving && !task_entry_is_leaving(en))
        arm(a, now_ms(a));
    if (fx.report) {
        task_entry_touch(en, (int64_t)a->s->now_us * 1000);
        SIM_TRACE(a->s, "agent %u: task %.25s is %d", a->index, en->id, (int)en->task.state);
        step_type(a, SESSION_EV_REPORTS);
    }
    if (en->task.state < before)
        skep_engine_allow_restart(a, en);
    if (fx.cancel)
        en->shell = NULL;
    if (en->task.op == TASK_OP_NONE && en->task.retry_at_ms != 0)
        arm(a, en->task.retry_at_ms);
    if (fx.gone)
        task_table_remove(&a->table, en);
    else if (fx.op != TASK_OP_NONE)
        skep_engine_start(a, en, fx.op);
}

static void feed_type(struct skep_agent *a, struct task_entry *en, enum task_event_type type)
{
    struct task_event ev = { .type = type };

    skep_agent_feed(a, en, &ev);
}

static void added(struct skep_agent *a, struct task_entry *en)
{
    bool found = skep_engine_find(a, en->id) != NULL;

    task_init(&en->task, en->assignment->task->status, found ? CONTAINER_UNKNOWN : CONTAINER_ABSENT,
              found ? "found" : "");
    task_configure(&en->task, en->assignment);
}

/* Containers without a task are removed. */
static void reconcile(struct skep_agent *a)
{
    for (uint32_t i = 0; i < SKEP_CONTAINERS_MAX; i++) {
        struct skep_container *c = &a->containers[i];
        struct task_entry *en;

        if (c->phase == CONTAINER_ABSENT || task_table_find(&a->table, c->task_id) != NULL)
            continue;
        en = task_table_add(&a->table, c->task_id);
        ASSERT(en != NULL);
        task_init(&en->task, NULL, CONTAINER_UNKNOWN, "found");
        feed_type(a, en, TASK_EV_UNASSIGNED);
    }
}

static void take_assignments(struct skep_agent *a, const Skep__AssignmentsResponse *m)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    struct task_table_change *changes;
    bool was_complete = a->table.complete;
    size_t count;

    /* O5: no service of the simulator's operators has any. */
    if (m->n_secrets > 0 || m->n_configs > 0)
        sim_fail(a->s, "O5: agent %u is sent a secret that none of its tasks has", a->index);
    task_table_apply(&a->table, m, &arena, &changes, &count);
    skep_logins_check(a);
    for (size_t i = 0; i < count; i++) {
        if (changes[i].type == TASK_TABLE_ADDED)
            added(a, changes[i].entry);
    }
    for (size_t i = 0; i < count; i++) {
        struct task_entry *en = changes[i].entry;
        struct task_event ev = { .type = TASK_EV_DESIRED };

        if (changes[i].type == TASK_TABLE_GONE) {
            feed_type(a, en, TASK_EV_UNASSIGNED);
            continue;
        }
        ev.desired = en->assignment->task->desired_state;
        skep_agent_feed(a, en, &ev);
    }
    if (!m->more)
        arm(a, now_ms(a)); /* starts waited for the whole set */
    if (!was_complete && a->table.complete)
        reconcile(a);
}

/* ---- calls ---- */

void skep_agent_lose(struct skep_agent *a, const struct skep_parcel *p)
{
    struct skep_parcel *failure = skep_parcel_new(p, NULL, 0);

    failure->rc = -ERR_TIMEOUT;
    failure->leader = -1;
    failure->handshake = false;
    a->broken_until_us = a->s->now_us + BROKEN_US_MAX;
    skep_post(a->s, prng_below(&a->prng, BROKEN_US_MAX), -1, failure);
}

static void call_manager(struct skep_agent *a, int manager, enum session_call kind,
                         const ProtobufCMessage *m, bool connects)
{
    struct skep *w = skep_of(a->s);
    struct skep_parcel like = { .what = SKEP_AGENT_RESPONSE,
                                .who = a->index,
                                .life = a->life,
                                .number = ++a->number_last,
                                .kind = kind,
                                .rc = -ERR_TIMEOUT,
                                .leader = -1 };

    skep_post(a->s, (uint64_t)session_deadline_ms(&a->session, kind) * 1000, -1,
              skep_parcel_new(&like, NULL, 0));
    if (kind == SESSION_CALL_LOGS || kind == SESSION_CALL_NETWORKS || manager < 0)
        return;
    if (a->cut || skep_loses(w)) {
        skep_agent_lose(a, &like);
        return;
    }
    like.what = SKEP_AGENT_REQUEST;
    if (m->descriptor == &skep__heartbeat_request__descriptor)
        like.kind = SESSION_CALL_BEAT; /* a manager cannot tell a probe from other heartbeats */
    like.handshake = connects;
    like.node = (uint32_t)manager;
    skep_post(a->s, skep_delay(w), manager, skep_parcel_pack(&like, m));
}

static void call(struct skep_agent *a, enum session_call kind, const ProtobufCMessage *m)
{
    call_manager(a, a->manager, kind, m, false);
    if (kind == SESSION_CALL_BEAT)
        a->beats[a->beat_count++ % SKEP_BEATS_MAX] = a->number_last;
    else
        a->numbers[kind] = a->number_last;
}

static void send_open(struct skep_agent *a, size_t try, bool connects)
{
    Skep__SessionRequest m = SKEP__SESSION_REQUEST__INIT;
    Skep__NodeDescription description = SKEP__NODE_DESCRIPTION__INIT;
    Skep__Resources resources = SKEP__RESOURCES__INIT;
    Skep__HeartbeatRequest probe = SKEP__HEARTBEAT_REQUEST__INIT;
    char boot[32];

    (void)snprintf(boot, sizeof(boot), "boot-%u", a->index); /* fits */
    resources.nano_cpus = INT64_C(4000000000);
    resources.memory_bytes = INT64_C(8) << 30;
    Skep__NodeNetwork network = SKEP__NODE_NETWORK__INIT;
    char address[16];

    (void)snprintf(address, sizeof(address), "10.1.0.%u", a->index + 1); /* fits */
    network.data_path_address = address;
    description.network = &network;
    description.hostname = a->node_id;
    description.feature_level = LEVEL_NEWEST;
    description.resources = &resources;
    m.description = &description;
    m.boot_id = boot;
    m.generation = a->session.generation;
    probe.session_id = a->session.id;
    call_manager(a, a->tries[try].manager, SESSION_CALL_OPEN,
                 a->session.tries[try].probing ? &probe.base : &m.base, connects);
    a->tries[try].number = a->number_last;
}

static void send_report(struct skep_agent *a)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    Skep__TaskStatusRequest m = SKEP__TASK_STATUS_REQUEST__INIT;
    struct session_event ev = {
        .type = SESSION_EV_DONE, .call = SESSION_CALL_REPORT, .session_id = "", .leader_address = ""
    };

    m.session_id = a->session.id;
    if (task_table_report(&a->table, &arena, &m) > 0) {
        call(a, SESSION_CALL_REPORT, &m.base);
        return;
    }
    task_table_report_done(&a->table, false); /* nothing to say: ends without a call */
    step(a, &ev);
}

static void send(struct skep_agent *a, enum session_call kind)
{
    Skep__HeartbeatRequest beat = SKEP__HEARTBEAT_REQUEST__INIT;
    Skep__AssignmentsRequest assignments = SKEP__ASSIGNMENTS_REQUEST__INIT;

    switch (kind) {
    case SESSION_CALL_BEAT:
        beat.session_id = a->session.id;
        call(a, kind, &beat.base);
        break;
    case SESSION_CALL_ASSIGNMENTS:
        assignments.session_id = a->session.id;
        assignments.since = a->session.assignments_token;
        assignments.wait_ms = SESSION_WAIT_MS;
        assignments.knows_as_before = true;
        if (assignments.since == 0)
            task_table_expect_complete(&a->table);
        call(a, kind, &assignments.base);
        break;
    case SESSION_CALL_REPORT:
        send_report(a);
        break;
    case SESSION_CALL_LOGS:
    case SESSION_CALL_NETWORKS:
        call(a, kind, &beat.base);
        break;
    case SESSION_CALL_OPEN: /* send_open() */
    case SESSION_CALL_COUNT:
    default:
        UNREACHABLE();
    }
}

/* ---- answers ---- */

static void take_report(struct skep_agent *a, const Skep__TaskStatusResponse *m,
                        struct session_event *ev)
{
    task_table_report_done(&a->table, true);
    for (size_t i = 0; i < m->n_unknown_tasks; i++) {
        struct task_entry *en = task_table_find(&a->table, m->unknown_tasks[i]);

        if (en != NULL && !en->task.unassigned)
            feed_type(a, en, TASK_EV_UNASSIGNED);
    }
    ev->more = task_table_has_reports(&a->table);
}

static void take_removal(struct skep_agent *a)
{
    Skep__AssignmentsResponse no_tasks = SKEP__ASSIGNMENTS_RESPONSE__INIT;

    SIM_TRACE(a->s, "agent %u hears that its node was removed", a->index);
    no_tasks.complete = true;
    take_assignments(a, &no_tasks);
}

static const ProtobufCMessageDescriptor *const answer_types[] = {
    [SESSION_CALL_OPEN] = &skep__session_response__descriptor,
    [SESSION_CALL_BEAT] = &skep__heartbeat_response__descriptor,
    [SESSION_CALL_ASSIGNMENTS] = &skep__assignments_response__descriptor,
    [SESSION_CALL_REPORT] = &skep__task_status_response__descriptor,
};

static void take_answer(struct skep_agent *a, enum session_call kind, const ProtobufCMessage *m,
                        struct session_event *ev)
{
    if (kind == SESSION_CALL_OPEN) {
        ev->session_id = ((const Skep__SessionResponse *)m)->session_id;
        ev->heartbeat_ms = ((const Skep__SessionResponse *)m)->heartbeat_ms;
        ev->generation = ((const Skep__SessionResponse *)m)->generation;
    } else if (kind == SESSION_CALL_BEAT) {
        ev->heartbeat_ms = ((const Skep__HeartbeatResponse *)m)->heartbeat_ms;
    } else if (kind == SESSION_CALL_ASSIGNMENTS) {
        ev->token = ((const Skep__AssignmentsResponse *)m)->token;
        ev->beat = ((const Skep__AssignmentsResponse *)m)->beat;
        take_assignments(a, (const Skep__AssignmentsResponse *)m);
    } else {
        take_report(a, (const Skep__TaskStatusResponse *)m, ev);
    }
}

/* The number under which this answer is waited for; NULL when it is not. */
static uint64_t *waits_for(struct skep_agent *a, const struct skep_parcel *p,
                           struct session_event *ev)
{
    for (size_t i = 0; p->kind == SESSION_CALL_BEAT && i < SKEP_BEATS_MAX; i++) {
        if (a->beats[i] == p->number)
            return &a->beats[i];
    }
    for (size_t i = 0; i < SESSION_TRIES_MAX; i++) {
        if (a->tries[i].number == p->number) {
            ev->call = SESSION_CALL_OPEN;
            ev->try = i;
            return &a->tries[i].number;
        }
    }
    return a->numbers[p->kind] == p->number ? &a->numbers[p->kind] : NULL;
}

static void send_after_handshake(struct skep_agent *a, const struct skep_parcel *p)
{
    struct skep_parcel *request = skep_parcel_new(p, p->bytes, p->size);

    request->what = SKEP_AGENT_REQUEST;
    request->handshake = false;
    skep_post(a->s, skep_delay(skep_of(a->s)), (int)p->node, request);
}

void skep_agent_response(struct skep_agent *a, const struct skep_parcel *p)
{
    struct session_event ev = {
        .type = SESSION_EV_DONE, .call = p->kind, .rc = p->rc, .session_id = ""
    };
    char leader[16] = "";
    ProtobufCMessage *m = NULL;

    if (!a->up || p->life != a->life)
        return;
    uint64_t *number = waits_for(a, p, &ev);
    if (number == NULL)
        return;
    if (a->cut && p->rc != -ERR_TIMEOUT) {
        skep_agent_lose(a, p);
        return;
    }
    if (p->handshake) {
        send_after_handshake(a, p);
        return;
    }
    *number = 0;
    if (p->leader >= 0)
        (void)snprintf(leader, sizeof(leader), "m%d", p->leader); /* fits */
    ev.leader_address = leader;
    ev.removed = p->rc == -ERR_UNAUTHENTICATED; /* nobody is refused for another reason */
    if (p->rc == 0) {
        m = protobuf_c_message_unpack(answer_types[p->kind], NULL, p->size, p->bytes);
        ASSERT(m != NULL);
        take_answer(a, p->kind, m, &ev);
    } else if (p->kind == SESSION_CALL_REPORT) {
        task_table_report_done(&a->table, false);
        step_type(a, SESSION_EV_REPORTS);
    }
    step(a, &ev);
    if (m != NULL)
        protobuf_c_message_free_unpacked(m, NULL);
}

/* ---- driving the session ---- */

static void act_on_try(struct skep_agent *a, size_t i, enum session_act act)
{
    if (act == SESSION_ADOPT)
        a->manager = a->tries[i].manager;
    if (act == SESSION_CLOSE)
        a->tries[i].number = 0;
    if (act == SESSION_CONNECT)
        a->tries[i].manager = (int)strtol(a->session.tries[i].address + 1, NULL, 10);
    if (act == SESSION_CONNECT || act == SESSION_ASK)
        send_open(a, i, act == SESSION_CONNECT);
}

static void step(struct skep_agent *a, struct session_event *ev)
{
    struct session_effects fx;

    if (!a->up)
        return;
    ev->now_ms = now_ms(a);
    ev->prng = &a->prng;
    session_step(&a->session, ev, &fx);
    if (fx.drop) {
        skep_overload_session_ends(a, ev->rc);
        memset(a->numbers, 0, sizeof(a->numbers));
        memset(a->beats, 0, sizeof(a->beats));
        a->manager = -1;
        task_table_report_done(&a->table, false);
    }
    arm(a, fx.timer_at_ms);
    for (size_t i = 0; i < SESSION_TRIES_MAX; i++)
        act_on_try(a, i, fx.tries[i]);
    for (size_t i = 0; i < SESSION_CALL_COUNT; i++) {
        if (fx.start[i] && a->manager >= 0)
            send(a, (enum session_call)i);
    }
    if (fx.removed)
        take_removal(a);
}

/* ---- life ---- */

void skep_agent_start(struct skep_agent *a)
{
    char names[SIM_NODES_MAX][16];
    const char *addresses[SIM_NODES_MAX];
    struct session_event ev = { .type = SESSION_EV_MANAGERS, .addresses = addresses };

    ASSERT(!a->up);
    a->up = true;
    a->life++;
    a->manager = -1;
    a->timer_us = 0;
    memset(&a->session, 0, sizeof(a->session));
    memset(&a->table, 0, sizeof(a->table));
    memset(a->numbers, 0, sizeof(a->numbers));
    memset(a->tries, 0, sizeof(a->tries));
    for (uint32_t i = 0; i < a->s->node_count; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "m%u", i); /* fits */
        addresses[ev.address_count++] = names[i];
    }
    SIM_TRACE(a->s, "agent %u starts", a->index);
    step(a, &ev);
    skep_lease_start(a);
}

void skep_agent_stop(struct skep_agent *a, bool host)
{
    SIM_TRACE(a->s, "agent %u stops%s", a->index, host ? ", and its host" : "");
    a->up = false;
    a->life++;
    task_table_deinit(&a->table);
    memset(&a->table, 0, sizeof(a->table));
    skep_lease_stop(a, host);
    if (!host)
        return;
    a->host_life++;
    skep_engine_stop_all(a);
}

void skep_agent_fault(struct skep *w)
{
    struct skep_agent *a = &w->agents[prng_below(&w->agent_prng, w->agent_count)];

    if (!a->up) {
        skep_agent_start(a);
        return;
    }
    if (prng_chance_ppm(&w->agent_prng, w->agent_crash_ppm))
        skep_agent_stop(a, prng_below(&w->agent_prng, 3) == 0);
    if (prng_chance_ppm(&w->agent_prng, w->agent_cut_ppm)) {
        a->cut = true;
        SIM_TRACE(w->s, "agent %u cut off", a->index);
    } else if (prng_below(&w->agent_prng, 3) == 0) {
        a->cut = false;
    }
}
