/* Starts and stops the manager process: makes the parts and calls them before each sleep of the
 * loop. Decides nothing. */
#include "managerd/manager.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/inbox.h"
#include "common/lock.h"
#include "common/log.h"
#include "common/random.h"
#include "common/worker.h"
#include "managerd/ca/ca.h"
#include "managerd/calls/calls.h"
#include "managerd/host/host.h"
#include "managerd/logs/broker.h"

enum {
    TICK_MS = 50,
    INBOX_RECORDS = 1024,
    JOBS_MAX = 256,
    REFUSAL_LINE_MS = 1000,
    /* Longest leadership transfer after SIGTERM; then the process exits, and the other managers see
     * its connections close. */
    HAND_OVER_MS_MAX = 3000,
    LOCAL_CALLS_MAX = 4096, /* two or three for each exchange (managerd/exchange) */
};

void manager_fatal(struct manager *m, const struct err *e)
{
    log_error("manager.fatal", "error=\"%s\" next=\"the process ends and is started again\"",
              e->message);
    m->fatal = *e;
    if (m->fatal.code == 0)
        m->fatal.code = ERR_INTERNAL;
    loop_stop(m->loop);
}

bool manager_may_log(struct manager *m, enum manager_refusal what)
{
    uint64_t now = loop_now_ms(m->loop), *said = &m->refusal_logged_ms[what];

    if (*said != 0 && now - *said < REFUSAL_LINE_MS)
        return false;
    *said = now;
    return true;
}

/* Runs the work that the loop iteration has deferred. Later steps see the results of earlier
 * ones. */
static void before_sleep(void *ctx, uint64_t now_ms)
{
    struct manager *m = ctx;

    (void)now_ms; /* each part reads the loop's time */
    control_changes_run(m);
    leader_run(m);
    if (m->leading)
        agent_calls_run(m);
    exchange_calls_run(m); /* may invite an agent, which log_calls_run() then answers */
    log_calls_run(m);
    control_watches_run(m);
}

/* Hands leadership over before the process ends, so that the followers need not wait for an
 * election timeout. */
void manager_shutdown(struct manager *m)
{
    if (!m->leading || m->stop_by_ms != 0 ||
        raft_config_voter_count(raft_node_config(m->raft)) < 2 ||
        raft_node_transfer(m->raft, RAFT_NONE) < 0) {
        loop_stop(m->loop);
        return;
    }
    m->stop_by_ms = loop_now_ms(m->loop) + MIN(m->options.election_ms, (uint32_t)HAND_OVER_MS_MAX);
    log_info("manager.shutdown", "next=\"handing leadership over\"");
}

static void on_tick(void *ctx, uint64_t now_ms)
{
    struct manager *m = ctx;

    if (m->stop_by_ms != 0 && (!m->leading || now_ms >= m->stop_by_ms))
        loop_stop(m->loop);
    loop_timer_set(m->loop, &m->tick_timer, now_ms + TICK_MS, on_tick, m);
}

static int make_directories(struct manager *m, struct err *e)
{
    const char *paths[] = { m->state_dir, m->run_dir };

    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        if (mkdir(paths[i], 0700) < 0 && errno != EEXIST)
            return err_errno(e, errno, "create %s", paths[i]);
    }
    return 0;
}

static int listen_local(struct manager *m, struct err *e)
{
    CLEANUP_FREE char *path = xasprintf("%s/control.sock", m->run_dir);
    CLEANUP_FREE char *url = xasprintf("ipc://%s", path);
    struct rpc_listen_options o = {
        .url = url, .slot_count = LOCAL_CALLS_MAX, .handler = calls_on_request, .ctx = m
    };

    (void)unlink(path); /* left by a killed process: this process holds the folder's lock */
    m->local = rpc_listen(m->rpc, &o, e);
    if (m->local == NULL)
        return -ERR_UNAVAILABLE;
    if (chmod(path, 0600) < 0)
        return err_errno(e, errno, "chmod %s", path);
    return 0;
}

static int start(struct manager *m, struct err *e)
{
    int rc = make_directories(m, e);

    if (rc == 0)
        rc = lock_take(m->run_dir, "managerd", &m->lock_fd, e);
    if (rc < 0)
        return rc;
    m->inbox = inbox_new(m->loop, INBOX_RECORDS, e);
    if (m->inbox == NULL)
        return -ERR_IO;
    m->worker = worker_new("worker", m->inbox, JOBS_MAX, e);
    if (m->worker == NULL)
        return -ERR_IO;
    m->rpc = rpc_new(m->loop, e);
    if (m->rpc == NULL)
        return -ERR_IO;
    rc = listen_local(m, e);
    if (rc < 0)
        return rc;
    rc = host_start(m, e);
    if (rc < 0)
        return rc;
    loop_set_before_sleep(m->loop, before_sleep, m);
    on_tick(m, loop_now_ms(m->loop));
    members_init(m);
    return 0;
}

static int check_address(const char *name, const char *text, struct err *e)
{
    char host[MANAGER_ADDRESS_MAX];
    unsigned port = 0;
    int rc = text[0] != '\0' ? address_split(text, host, &port, e) : 0;

    return rc < 0 ? err_wrap(e, rc, "--%s", name) : 0;
}

static int blame(const char *name, int rc, const char **ret_name)
{
    *ret_name = name;
    return rc;
}

int manager_options_check(const struct manager_options *o, const char **ret_name, struct err *e)
{
    int rc = check_address("listen", o->listen, e);

    if (rc < 0)
        return blame("listen", rc, ret_name);
    rc = check_address("advertise", o->advertise, e);
    if (rc < 0)
        return blame("advertise", rc, ret_name);
    if (o->init && o->join.count > 0)
        return blame(
            "init",
            err_set(e, ERR_INVALID, "--init makes a cluster, --join joins one: give one of them"),
            ret_name);
    if (o->join.count > 0 && o->join.token[0] == '\0' && identity_stamp(o->state_dir) == 0)
        return blame("join", err_set(e, ERR_INVALID, "--join needs --token or --token-file"),
                     ret_name);
    if (o->heartbeat_ms == 0)
        return blame("raft-heartbeat",
                     err_set(e, ERR_INVALID, "--raft-heartbeat must be at least 1ms"), ret_name);
    if (o->election_ms < 2 * o->heartbeat_ms)
        return blame("raft-election",
                     err_set(e, ERR_INVALID,
                             "--raft-election must be at least twice --raft-heartbeat (%ums)",
                             o->heartbeat_ms),
                     ret_name);
    return 0;
}

struct manager *manager_new(const struct manager_options *o, struct loop *l, struct err *e)
{
    struct manager *m = xcalloc(1, sizeof(*m));

    m->host = xcalloc(1, sizeof(*m->host));
    m->leader = xcalloc(1, sizeof(*m->leader));
    m->calls = xcalloc(1, sizeof(*m->calls));
    m->contacts = xcalloc(RAFT_MEMBERS_MAX, sizeof(*m->contacts));
    m->options = *o;
    m->lock_fd = -1;
    m->loop = l;
    m->state_dir = xstrdup(o->state_dir);
    m->run_dir = xstrdup(o->run_dir);
    m->raft_dir = xasprintf("%s/raft", o->state_dir);
    host_reset_addresses(m);
    prng_init(&m->prng, random_u64());
    m->store = store_new();
    m->logs = log_broker_new();
    exchange_calls_init(m);
    m->ca = ca_policy_new();
    leader_init(m);
    if (start(m, e) < 0) {
        manager_free(m);
        return NULL;
    }
    return m;
}

void manager_free(struct manager *m)
{
    if (m == NULL)
        return;
    loop_set_before_sleep(m->loop, NULL, NULL);
    loop_timer_cancel(m->loop, &m->tick_timer);
    loop_timer_cancel(m->loop, &m->leader->members_timer);
    loop_timer_cancel(m->loop, &m->calls->answers_timer);
    loop_timer_cancel(m->loop, &m->host->unattended_timer);
    swarm_free(m);
    host_stop(m);
    control_watches_drop(m);
    exchange_calls_drop(m);
    rpc_server_free(m->local);
    peers_free(m);
    leader_deinit(m);
    worker_free(m->worker);
    rpc_free(m->rpc);
    inbox_free(m->inbox);
    log_broker_free(m->logs);
    exchange_calls_deinit(m);
    ca_policy_free(m->ca);
    store_free(m->store);
    mem_cleanup_close(&m->lock_fd);
    free(m->state_dir);
    free(m->run_dir);
    free(m->raft_dir);
    free(m->host);
    free(m->leader);
    free(m->calls);
    free(m->contacts);
    free(m);
}
