/* Starts and stops the agent. parts.c lists its parts. */
#include "agentd/agent.h"

#include <stdlib.h>

#include "agentd/engine/docker/engine.h"
#include "agentd/entrance/entrance.h"
#include "agentd/https/routes.h"
#include "agentd/mirrors/mirrors.h"
#include "agentd/parts.h"
#include "agentd/session/core/plain.h"
#include "agentd/session/link/link.h"
#include "agentd/tasks/files/files.h"
#include "agentd/tasks/tasks.h"
#include "common/folder.h"
#include "common/linux/lock.h"
#include "common/log.h"

static int open_resources(struct agent *ag, struct err *e)
{
    int rc = folder_make(ag->o.state_dir, 0700, e);

    if (rc == 0)
        rc = files_open(ag->o.run_dir, ag->o.engine_socket, &ag->files_dir, e);
    /* A thread of the last agent may wait for a frozen mirror, which only an agent can thaw. */
    if (rc == 0 && lock_break_if_ended(ag->o.run_dir, "agentd"))
        log_warn("agentd.lock", "error=\"a thread of the last agent still waits for a disk\"");
    if (rc == 0)
        rc = lock_take(ag->o.run_dir, "agentd", &ag->lock_fd, e);
    if (rc < 0)
        return rc;
    ag->rpc = rpc_new(ag->loop, e);
    if (ag->rpc == NULL)
        return -ERR_IO;
    ag->engine = engine_new(ag->loop, ag->o.engine_socket, e);
    return ag->engine == NULL ? -ERR_INTERNAL : 0;
}

struct agent *agent_new(struct loop *l, const struct agent_options *o, struct err *e)
{
    struct agent *ag = xcalloc(1, sizeof(*ag));

    ag->loop = l;
    ag->o = *o;
    ag->lock_fd = -1;
    ag->parts = agent_parts;
    if (open_resources(ag, e) < 0 || parts_create(ag, e) < 0) {
        agent_free(ag);
        return NULL;
    }
    membership_start(ag->membership);
    return ag;
}

void agent_stop(struct agent *ag)
{
    membership_stop_loop(ag->membership);
}

enum { POLL_MS = 100, MIRRORS_CLOSE_MS = 15 * 1000 };

/* systemd would end the proxy at once, and cut the requests that it passes to other hosts. It would
 * also unmount the mirrors only after the network has gone, when they are frozen. */
static void stop_after_proxy(void *ctx, uint64_t now_ms)
{
    struct agent *ag = ctx;

    if (ag->mirrors_until_ms == 0)
        ag->mirrors_until_ms = now_ms + MIRRORS_CLOSE_MS;
    bool mirrors_done = mirrors_shut_down(ag->mirrors) || now_ms >= ag->mirrors_until_ms;

    if (!entrance_delays_shutdown(ag->entrance, ag->shutdown.began_ms) &&
        routes_shut_down(ag->routes) && mirrors_done)
        agent_stop(ag);
    else
        loop_timer_set(ag->loop, &ag->shutdown_timer, now_ms + POLL_MS, stop_after_proxy, ag);
}

static void shutdown_fired(void *ctx, uint64_t now_ms)
{
    struct agent *ag = ctx;
    const struct shutdown_facts facts = { .now_ms = now_ms,
                                          .has_leader = link_is_live(ag->link),
                                          .leader_knows = link_is_described(ag->link),
                                          .engine_down =
                                              description_get(ag->description)->engine_down };
    enum shutdown_step step = shutdown_next(&ag->shutdown, &ag->table, &facts);

    if (step == SHUTDOWN_STOP_TASKS) {
        ag->table.host_stops = true;
        tasks_feed_all(ag->tasks, TASK_EV_HOST_STOPS);
    }
    if (step == SHUTDOWN_GIVE_UP)
        log_warn("agentd.shutdown", "error=\"the tasks have not ended in time\"");
    if (step == SHUTDOWN_DONE || step == SHUTDOWN_GIVE_UP)
        stop_after_proxy(ag, now_ms);
    else
        loop_timer_set(ag->loop, &ag->shutdown_timer, now_ms + POLL_MS, shutdown_fired, ag);
}

void agent_shut_down(struct agent *ag)
{
    log_info("agentd.shutdown", "next=\"stopping this host's tasks\"");
    ag->shutdown = shutdown_begin(loop_now_ms(ag->loop));
    description_set_shutting_down(ag->description);
    routes_announce_shutdown(ag->routes);
    shutdown_fired(ag, loop_now_ms(ag->loop));
}

void agent_free(struct agent *ag)
{
    if (ag == NULL)
        return;
    loop_timer_cancel(ag->loop, &ag->shutdown_timer);
    parts_free(ag);
    task_table_deinit(&ag->table);
    engine_free(ag->engine);
    rpc_free(ag->rpc);
    free(ag->files_dir);
    mem_cleanup_close(&ag->lock_fd);
    free(ag);
}

void agent_describe(const struct agent *ag, char *ret, size_t size)
{
    const struct node_ids *ids = membership_ids(ag->membership);
    const char *degraded = description_degraded(ag->description);

    if (!ids->member)
        plain_format(ret, size, "waiting for an identity%s%s", degraded[0] == '\0' ? "" : "; ",
                     degraded);
    else if (link_is_removed(ag->link))
        plain_format(ret, size, "node %s was removed from the cluster, %zu tasks", ids->node.s,
                     ag->table.count);
    else
        plain_format(ret, size, "node %s, %s %s, %zu tasks%s%s", ids->node.s,
                     link_is_live(ag->link) ? "connected to" : "looking for a manager, last",
                     link_address(ag->link), ag->table.count, degraded[0] == '\0' ? "" : "; ",
                     degraded);
}
