/* Manages the cluster's networks that the engine itself provides on this host: creates each before
 * the first container that needs it, connects containers before they start, and removes it after
 * the last. Only networks with Skep's labels are ever used or removed. */
#include "agentd/tasks/executor/internal.h"

#include <stdlib.h>
#include <string.h>

#include "agentd/engine/docker/network.h"
#include "agentd/tasks/core/networks.h"
#include "agentd/session/core/plain.h"
#include "common/model/compose_rules.h"
#include "common/log.h"

/* ---- before a container is created ---- */

enum { TURN_WAIT_MS = 10 };

static void inspect(struct job *j);

static const struct container_network *current(const struct job *j)
{
    return &j->plan.networks[j->networks_done];
}

static void created(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;
    char text[TASK_ERROR_BYTES_MAX];

    if (!job_answered(j, r))
        return;
    if (r->status == 409 && !j->network_again) { /* an earlier request has succeeded after all */
        j->network_again = true;
        inspect(j);
        return;
    }
    if (r->status >= 400) {
        plain_format(text, sizeof(text), "network %s: %s", current(j)->name, r->err.message);
        job_end(j, TASK_RESULT_FATAL, text);
        return;
    }
    log_info("network.made", "network=%s name=%s", current(j)->id, current(j)->name);
    j->networks_done++;
    job_make_networks(j);
}

static void create(struct job *j, const char *body)
{
    struct err e = { 0 };

    job_sent(j, engine_network_create(j->ex->o.engine, body, job_reply(j, created), &e), &e);
}

static void config_inspected(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;
    const struct container_network *n = current(j);
    CLEANUP_FREE char *body = NULL;
    struct err e = { 0 };
    char text[TASK_ERROR_BYTES_MAX];

    if (!job_answered(j, r))
        return;
    if (r->status != 200 && r->status != 404) {
        job_end(j, TASK_RESULT_RETRY, r->err.message);
        return;
    }
    if (r->status == 200 && network_merge_config(r, n->create_body, &body, &e) == 0) {
        create(j, body);
        return;
    }
    plain_format(text, sizeof(text), "network %s: configuration %s on this node: %s", n->name,
                 n->config_from,
                 r->status == 404 ? "not found; create it with docker network create --config-only"
                                  : e.message);
    job_end(j, TASK_RESULT_FATAL, text);
}

static void inspected(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;
    const struct container_network *n = current(j);
    struct network_entry found;
    struct err e = { 0 };
    char text[TASK_ERROR_BYTES_MAX];

    if (!job_answered(j, r))
        return;
    if (r->status == 404 && n->config_from != NULL) {
        job_sent(j,
                 engine_network_inspect(j->ex->o.engine, n->config_from,
                                        job_reply(j, config_inspected), &e),
                 &e);
        return;
    }
    if (r->status == 404) {
        create(j, n->create_body);
        return;
    }
    if (r->status != 200 || network_parse_inspect(r, &found, &e) < 0) {
        job_end(j, TASK_RESULT_RETRY, r->status != 200 ? r->err.message : e.message);
        return;
    }
    if (strcmp(found.network_id, n->id) != 0 ||
        strcmp(found.cluster_id, j->ex->o.ids->cluster.s) != 0) {
        plain_format(text, sizeof(text),
                     "network %s: this node's engine has another network of that name", n->name);
        job_end(j, TASK_RESULT_FATAL, text);
        return;
    }
    j->networks_done++;
    job_make_networks(j);
}

static void inspect(struct job *j)
{
    struct err e = { 0 };

    job_sent(j,
             engine_network_inspect(j->ex->o.engine, current(j)->name, job_reply(j, inspected), &e),
             &e);
}

static bool is_turn_of_another(const struct job *j)
{
    for (size_t i = 0; i < j->ex->o.table->count; i++) {
        const struct job *other = j->ex->o.table->entries[i]->shell;

        if (other != NULL && other->network_turn &&
            strcmp(current(other)->name, current(j)->name) == 0)
            return true;
    }
    return false;
}

/* Lets one job at a time look for a network and create it. Engines before API 1.44 check the name
 * without a lock, so requests that arrive together each create a network. */
static void take_turn(void *ctx, uint64_t now_ms)
{
    struct job *j = ctx;

    if (is_turn_of_another(j)) {
        loop_timer_set(j->ex->o.loop, &j->check_timer, now_ms + TURN_WAIT_MS, take_turn, j);
        return;
    }
    j->network_turn = true;
    inspect(j);
}

void job_make_networks(struct job *j)
{
    j->network_turn = j->network_again = false;
    while (j->networks_done < j->plan.network_count && current(j)->create_body == NULL)
        j->networks_done++;
    if (j->networks_done == j->plan.network_count)
        job_create_volumes(j);
    else
        take_turn(j, loop_now_ms(j->ex->o.loop));
}

/* ---- before it is started ---- */

static void connect_next(struct job *j);

static void connected(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;
    char text[TASK_ERROR_BYTES_MAX];

    if (!job_answered(j, r))
        return;
    if (r->status >= 400 && !network_is_connected(r)) {
        plain_format(text, sizeof(text), "network %s: %s", current(j)->name, r->err.message);
        job_end(j, TASK_RESULT_FATAL, text);
        return;
    }
    j->networks_done++;
    connect_next(j);
}

static void connect_next(struct job *j)
{
    struct err e = { 0 };

    while (j->networks_done < j->plan.network_count && current(j)->connect_body == NULL)
        j->networks_done++;
    if (j->networks_done == j->plan.network_count) {
        job_check_mounts(j, job_start_container);
        return;
    }
    job_sent(j,
             engine_network_connect(j->ex->o.engine, current(j)->name, job_ref(j),
                                    current(j)->connect_body, job_reply(j, connected), &e),
             &e);
}

/* Connects a container to its second and further networks, then starts it; the first came with its
 * creation. A repeated start finds the others connected. */
void job_start(struct job *j)
{
    struct container_node node;
    struct err e = { 0 };

    if (!job_guard_ready(j))
        return;
    executor_node(j->ex, &node);
    /* The image's inherited volumes need the same checks as those of the spec. */
    const Skep__Task *t = j->entry->assignment != NULL ? j->entry->assignment->task : NULL;
    char *paths[ANONYMOUS_VOLUMES_MAX];
    node.image_volumes = paths;
    for (size_t i = 0; t != NULL && i < MIN(t->n_volumes, ARRAY_LEN(paths)); i++)
        paths[node.image_volume_count++] = t->volumes[i]->key;
    if (t == NULL || container_plan_start(j->entry->assignment, &node, &j->plan, &e) < 0)
        job_start_container(j); /* the plan was possible when it was created */
    else
        connect_next(j);
}

/* ---- after the last ---- */

static bool is_used(const struct executor *ex, const char *network_id)
{
    for (size_t i = 0; i < ex->o.table->count; i++) {
        const struct task_entry *en = ex->o.table->entries[i];

        if (en->assignment != NULL && networks_uses_engine(en->assignment, network_id))
            return true;
    }
    return false;
}

static void removed(void *ctx, const struct engine_response *r)
{
    (void)ctx;
    if (r->rc < 0 || (r->status >= 400 && r->status != 404))
        log_debug("network.remove", "error=\"%s\" next=later", r->err.message);
}

static void listed(void *ctx, const struct engine_response *r)
{
    struct executor *ex = ctx;
    const char *cluster = ex->sweep_cluster.s;
    struct network_entry *list;
    struct err e = { 0 };
    size_t count;

    ex->sweep_call = NULL;
    if (ex->sweep_again)
        executor_sweep_networks(ex); /* its answer is the newer one */
    if (r->rc < 0 || r->status != 200 || network_parse_list(r, &list, &count, NULL) < 0)
        return; /* the next removal or list of containers comes here again */
    for (size_t i = 0; i < count; i++) {
        /* the filter asked for these; believe the labels only */
        if (list[i].network_id[0] == '\0' || strcmp(list[i].cluster_id, cluster) != 0 ||
            is_used(ex, list[i].network_id))
            continue;
        log_info("network.unused", "network=%s next=remove", list[i].network_id);
        if (engine_network_remove(ex->o.engine, list[i].id, (struct docker_reply){ removed, ex },
                                  &e) == NULL)
            log_debug("network.remove", "error=\"%s\" next=later", e.message);
    }
    free(list);
}

void executor_sweep_networks(struct executor *ex)
{
    ex->sweep_again = ex->sweep_call != NULL; /* that one may have been answered already */
    if (ex->sweep_again || ex->o.ids->cluster.s[0] == '\0')
        return;
    ex->sweep_cluster = ex->o.ids->cluster;
    ex->sweep_call = engine_network_list(ex->o.engine, ex->o.ids->cluster.s,
                                         (struct docker_reply){ listed, ex }, NULL);
}
