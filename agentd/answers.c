/* Acts on the managers' answers to the session's calls: hands each to the part of the agent that it
 * concerns. */
#include "agentd/internal.h"

#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/log.h"

static void save_managers(struct agent *ag, Skep__ManagerAddress **m, size_t count)
{
    char *addresses[IDENTITY_MANAGERS_MAX];
    struct identity *id = ag->membership.identity;
    struct err e = { 0 };
    size_t n = 0;
    bool same;

    for (size_t i = 0; i < count && n < IDENTITY_MANAGERS_MAX; i++)
        if (m[i]->address[0] != '\0' && strlen(m[i]->address) <= IDENTITY_ADDRESS_CHARS_MAX)
            addresses[n++] = m[i]->address;
    if (n == 0 || id == NULL)
        return;
    same = n == id->manager_count;
    for (size_t i = 0; i < n && same; i++)
        same = strcmp(addresses[i], id->managers[i]) == 0;
    if (same)
        return;
    log_info("managers", "count=%zu first=%s", n, addresses[0]);
    if (identity_save_managers(ag->o.state_dir, addresses, n, &e) < 0)
        log_warn("managers", "error=\"%s\" next=keep_in_memory", e.message);
    for (size_t i = 0; i < id->manager_count; i++)
        free(id->managers[i]);
    for (size_t i = 0; i < n; i++)
        id->managers[i] = xstrdup(addresses[i]);
    id->manager_count = n;
    link_set_managers(ag, id);
}

static void save_generation(struct agent *ag, uint64_t generation)
{
    struct identity *id = ag->membership.identity;
    struct err e = { 0 };

    if (id == NULL || id->generation >= generation)
        return;
    if (identity_save_generation(ag->o.state_dir, generation, &e) < 0)
        log_warn("session.generation", "error=\"%s\" next=keep_in_memory", e.message);
    id->generation = generation;
}

static void take_open(struct agent *ag, const Skep__SessionResponse *m, struct session_event *ev)
{
    const char *address = ag->link.session.tries[ev->try].address;

    ev->session_id = m->session_id;
    ev->heartbeat_ms = m->heartbeat_ms;
    ev->return_ms = m->return_ms;
    ev->generation = m->generation;
    if (ev->generation < ag->link.session.generation) {
        log_warn("session.generation",
                 "manager=%s generation=%llu seen=%llu next=try_another "
                 "remedy=\"this manager was left behind by --force-new-cluster: "
                 "let it leave and join again\"",
                 address, (unsigned long long)ev->generation,
                 (unsigned long long)ag->link.session.generation);
        return;
    }
    save_generation(ag, ev->generation);
    log_info("session.open", "manager=%s session=%s heartbeat_ms=%u", address, m->session_id,
             m->heartbeat_ms);
    save_managers(ag, m->managers, m->n_managers);
}

static void take_beat(struct agent *ag, const Skep__HeartbeatResponse *m, struct session_event *ev)
{
    ev->heartbeat_ms = m->heartbeat_ms;
    ev->return_ms = m->return_ms;
    if (m->renew_certificate && ag->link.renew_at_ms != UINT64_MAX)
        ag->link.renew_at_ms = MAX((uint64_t)1, MIN(ag->link.renew_at_ms, ev->now_ms));
    link_check_renewal(ag, ev->now_ms);
    save_managers(ag, m->managers, m->n_managers);
}

static void take_report(struct agent *ag, const Skep__TaskStatusResponse *m,
                        struct session_event *ev)
{
    task_table_report_done(&ag->table, true);
    for (size_t i = 0; i < m->n_unknown_tasks; i++) {
        struct task_entry *en = task_table_find(&ag->table, m->unknown_tasks[i]);

        if (en != NULL && !en->task.unassigned) {
            log_info("task.unknown", "task=%s next=remove", en->id);
            agent_feed_type(ag, en, TASK_EV_UNASSIGNED);
        }
    }
    ev->more = task_table_has_reports(&ag->table);
}

void answers_take(struct agent *ag, const ProtobufCMessage *m, struct session_event *ev)
{
    switch (ev->call) {
    case SESSION_CALL_OPEN:
        take_open(ag, (const Skep__SessionResponse *)m, ev);
        break;
    case SESSION_CALL_BEAT:
        take_beat(ag, (const Skep__HeartbeatResponse *)m, ev);
        break;
    case SESSION_CALL_ASSIGNMENTS:
        ev->token = ((const Skep__AssignmentsResponse *)m)->token;
        ev->beat = ((const Skep__AssignmentsResponse *)m)->beat;
        ev->gather_ms = ((const Skep__AssignmentsResponse *)m)->gather_ms;
        agent_apply(ag, (const Skep__AssignmentsResponse *)m);
        break;
    case SESSION_CALL_REPORT:
        take_report(ag, (const Skep__TaskStatusResponse *)m, ev);
        break;
    case SESSION_CALL_LOGS:
        ev->token = ((const Skep__LogSubscriptionsResponse *)m)->token;
        relay_apply(ag, (const Skep__LogSubscriptionsResponse *)m);
        exchange_apply(ag, (const Skep__LogSubscriptionsResponse *)m);
        break;
    case SESSION_CALL_NETWORKS:
        ev->token = ((const Skep__NetworksResponse *)m)->token;
        networks_apply(ag, (const Skep__NetworksResponse *)m);
        break;
    case SESSION_CALL_COUNT:
    default:
        UNREACHABLE();
    }
}

void answers_take_removal(struct agent *ag)
{
    Skep__AssignmentsResponse no_tasks = SKEP__ASSIGNMENTS_RESPONSE__INIT;
    Skep__NetworksResponse no_networks = SKEP__NETWORKS_RESPONSE__INIT;

    log_warn("node.removed",
             "node=%s error=\"this node was removed from the cluster\" next=stop_tasks "
             "remedy=\"run 'ctl swarm leave --force' here, then join again\"",
             ag->node_id.s);
    no_tasks.complete = no_networks.complete = true;
    agent_apply(ag, &no_tasks);
    if (ag->networks.net != NULL)
        net_apply(ag->networks.net, &no_networks);
}
