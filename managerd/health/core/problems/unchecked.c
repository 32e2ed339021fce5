/* Tells a problem that has ended from one that the last check could not see. */
#include <string.h>

#include "common/model/node.h"
#include "common/model/task.h"
#include "managerd/health/core/problems/scan.h"
#include "managerd/https/core/traffic/traffic.h"
#include "managerd/model/backup_settings.h"

const Skep__NodeHealth *facts_heartbeat(const struct problem_facts *f, const char *node_id)
{
    for (size_t i = 0; i < f->health->n_nodes; i++) {
        if (strcmp(f->health->nodes[i]->node_id, node_id) == 0)
            return f->health->nodes[i];
    }
    return NULL;
}

static bool node_is_silent(const struct problem_facts *f, const char *node_id)
{
    const Skep__Node *node = store_node(f->store, node_id);

    return node != NULL && !node_is_retired(node) &&
           (!node_is_ready(node) || facts_heartbeat(f, node_id) == NULL);
}

static bool awaits_heartbeats(const struct problem_facts *f)
{
    for (const ProtobufCMessage *o = store_first(f->store, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(f->store, o)) {
        if (!node_is_down((const Skep__Node *)o) && node_is_silent(f, object_id(o)))
            return true;
    }
    return false;
}

static bool manager_is_silent(const struct problem_facts *f, const char *node_id)
{
    for (size_t i = 0; i < f->manager_count; i++) {
        if (strcmp(f->managers[i].node_id, node_id) == 0)
            return !f->managers[i].answered;
    }
    return false;
}

static bool lacks_are_unknown(const struct problem_facts *f, enum problem_code code,
                              const char *node_id)
{
    const Skep__NodeHealth *health = facts_heartbeat(f, node_id);

    for (size_t i = 0; i < f->manager_count; i++) {
        const struct problem_manager *m = &f->managers[i];

        if (strcmp(m->node_id, node_id) != 0)
            continue;
        if (code == PROBLEM_MANAGER_UNPREPARED)
            return m->lacks == NULL;
        if (m->lacks != NULL && m->lacks[0] != '\0')
            return true; /* the manager's problem hides that of its agent */
    }
    return code == PROBLEM_NODE_UNPREPARED &&
           (node_is_silent(f, node_id) || (health != NULL && health->lacks == NULL));
}

static bool has_unchecked_task(const struct problem_facts *f, const char *service_id)
{
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(f->store, service_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (!task_is_live(t) || t->node_id[0] == '\0')
            continue;
        const Skep__NodeHealth *health = facts_heartbeat(f, t->node_id);

        if (health == NULL || !health->tasks_checked || health->task_faults_omitted > 0)
            return true;
    }
    return false;
}

bool problem_is_unchecked(const struct problem_facts *facts, const Skep__Problem *p)
{
    enum problem_code code = scan_code_of(p);

    if (backups_hide_problem(facts->store, code, p->id))
        return true;
    if (code == PROBLEM_MANAGER_DISK_FULL || code == PROBLEM_MANAGER_IMPAIRED ||
        code == PROBLEM_MANAGER_UNREACHABLE)
        return manager_is_silent(facts, p->id);
    if (code == PROBLEM_MANAGER_UNPREPARED || code == PROBLEM_NODE_UNPREPARED)
        return lacks_are_unknown(facts, code, p->id);
    if ((code == PROBLEM_NODE_DISK_FILLING || code == PROBLEM_MIRROR_FULL_SOON) &&
        forecast_is_unknown(facts, p->id))
        return true;
    if (code == PROBLEM_PORT_CLOSED || code == PROBLEM_TASK_FROZEN)
        return has_unchecked_task(facts, p->id);
    if (code == PROBLEM_PATH_FAILING || code == PROBLEM_PROXY_FAILED)
        return awaits_heartbeats(facts);
    if (code == PROBLEM_REQUESTS_FAILING) /* a new leader has yet to see enough requests */
        return facts->traffic != NULL && facts->now_ms - facts->traffic->since_ms < WATCH_QUIET_MS;
    if (code == PROBLEM_CLUSTER_BACKUP_OLD)
        return backup_repository(facts->store) == NULL && facts->health->backup == NULL;
    if (code == PROBLEM_STANDBY_OLD || code == PROBLEM_VOLUME_UNAVAILABLE) {
        const Skep__Volume *v =
            (const Skep__Volume *)store_get(facts->store, SKEP__KIND__KIND_VOLUME, p->id);

        return v != NULL && node_is_silent(facts, v->holder->node_id);
    }
    return strcmp(p->kind, "node") == 0 && node_is_silent(facts, p->id);
}
