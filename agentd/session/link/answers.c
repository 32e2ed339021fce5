/* Acts on the managers' answers to the session's calls, or passes them up to the owner. */
#include "agentd/session/link/internal.h"

#include "common/assert.h"
#include "common/log.h"

static void save_managers(struct link *l, Skep__ManagerAddress **managers, size_t count)
{
    if (membership_save_managers(l->ag->membership, managers, count))
        link_set_managers(l);
}

static void take_open(struct link *l, const Skep__SessionResponse *m, struct session_event *ev)
{
    const char *address = l->session.tries[ev->try].address;

    ev->session_id = m->session_id;
    ev->heartbeat_ms = m->heartbeat_ms;
    ev->return_ms = m->return_ms;
    ev->generation = m->generation;
    if (ev->generation < l->session.generation) {
        log_warn("session.generation",
                 "manager=%s generation=%llu seen=%llu next=try_another "
                 "remedy=\"this manager was left behind by --force-new-cluster: "
                 "let it leave and join again\"",
                 address, (unsigned long long)ev->generation,
                 (unsigned long long)l->session.generation);
        return;
    }
    link_boot_told(l);
    membership_save_generation(l->ag->membership, ev->generation);
    log_info("session.open", "manager=%s session=%s heartbeat_ms=%u", address, m->session_id,
             m->heartbeat_ms);
    save_managers(l, m->managers, m->n_managers);
}

static void take_beat(struct link *l, const Skep__HeartbeatResponse *m, struct session_event *ev)
{
    PARTS_EACH(l->ag, on_heartbeat, m);
    ev->heartbeat_ms = m->heartbeat_ms;
    ev->return_ms = m->return_ms;
    if (m->renew_certificate && l->renew_at_ms != UINT64_MAX)
        l->renew_at_ms = MAX((uint64_t)1, MIN(l->renew_at_ms, ev->now_ms));
    renewal_check(l, ev->now_ms);
    save_managers(l, m->managers, m->n_managers);
}

static void take_report(struct link *l, const Skep__TaskStatusResponse *m, struct session_event *ev)
{
    task_table_report_done(&l->ag->table, true);
    for (size_t i = 0; i < m->n_unknown_tasks; i++)
        PARTS_EACH(l->ag, on_unknown_task, m->unknown_tasks[i]);
    ev->more = task_table_has_reports(&l->ag->table);
}

void answers_take(struct link *l, const ProtobufCMessage *m, struct session_event *ev)
{
    switch (ev->call) {
    case SESSION_CALL_OPEN:
        take_open(l, (const Skep__SessionResponse *)m, ev);
        break;
    case SESSION_CALL_BEAT:
        take_beat(l, (const Skep__HeartbeatResponse *)m, ev);
        break;
    case SESSION_CALL_ASSIGNMENTS:
        ev->token = ((const Skep__AssignmentsResponse *)m)->token;
        ev->beat = ((const Skep__AssignmentsResponse *)m)->beat;
        ev->gather_ms = ((const Skep__AssignmentsResponse *)m)->gather_ms;
        PARTS_EACH(l->ag, on_assignments, (const Skep__AssignmentsResponse *)m);
        break;
    case SESSION_CALL_REPORT:
        take_report(l, (const Skep__TaskStatusResponse *)m, ev);
        break;
    case SESSION_CALL_LOGS:
        ev->token = ((const Skep__LogSubscriptionsResponse *)m)->token;
        PARTS_EACH(l->ag, on_subscriptions, (const Skep__LogSubscriptionsResponse *)m);
        break;
    case SESSION_CALL_NETWORKS:
        ev->token = ((const Skep__NetworksResponse *)m)->token;
        PARTS_EACH(l->ag, on_networks, (const Skep__NetworksResponse *)m);
        PARTS_EACH(l->ag, after_networks, (const Skep__NetworksResponse *)m, &ev->applying);
        break;
    case SESSION_CALL_COUNT:
    default:
        UNREACHABLE();
    }
}
