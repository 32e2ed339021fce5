/* Runs operators' calls to init, join and leave a swarm: begins and ends their tasks, watches the
 * time of each step, and does what several of them need. */
#include "managerd/host/swarm.h"

#include <string.h>

#include "common/log.h"
#include "common/tls/x509.h"
#include "managerd/consensus/address.h"
#include "managerd/host/local/state.h"

/* ---- tasks ---- */

void swarm_end(struct host *host)
{
    struct swarm_task *t = host->swarm;

    host->swarm = NULL;
    leaving_cancel(host);
    loop_timer_cancel(host->loop, &t->timer);
    rpc_client_free(t->probe);
    tls_context_free(t->probe_tls);
    enrol_cancel(t->enrol);
    buf_deinit(&t->root_pem);
    if (t->root_key.data != NULL)
        explicit_bzero(t->root_key.data, t->root_key.size);
    buf_deinit(&t->root_key);
    free(t);
}

static void log_not_undone(const struct err *e)
{
    log_error("swarm.undo", "error=\"%s\" remedy=\"run ctl swarm leave --force\"", e->message);
}

void swarm_fail(struct host *host, int rc, const struct err *e)
{
    struct err left = { 0 };

    if (swarm_enrolling(host) && identity_stamp(host->state_dir) == 0 &&
        state_remove_addresses(host->state_dir, &left) < 0)
        log_not_undone(&left);
    incoming_fail(host->swarm->in, rc, e);
    swarm_end(host);
}

static void on_timeout(void *ctx, uint64_t now_ms);

void swarm_set_timeout(struct host *host, uint64_t in_ms)
{
    loop_timer_set(host->loop, &host->swarm->timer, loop_now_ms(host->loop) + in_ms, on_timeout,
                   host);
}

bool swarm_is_at(const struct host *host, enum swarm_step step)
{
    return host->swarm != NULL && host->swarm->step == step;
}

struct swarm_task *swarm_begin(struct host *host, struct incoming *in, enum swarm_step step)
{
    struct err e = { 0 };

    if (host->swarm != NULL) {
        (void)err_set(&e, ERR_BUSY, "this host is already joining, starting or leaving a swarm");
        incoming_fail(in, -ERR_BUSY, &e);
        return NULL;
    }
    struct swarm_task *t = xcalloc(1, sizeof(*t));

    t->in = in;
    t->step = step;
    buf_init(&t->root_pem, X509_PEM_BYTES_MAX);
    buf_init(&t->root_key, X509_PEM_BYTES_MAX);
    host->swarm = t;
    swarm_set_timeout(host, SWARM_STEP_MS_MAX);
    return t;
}

bool swarm_refuse_member(struct host *host, struct incoming *in)
{
    struct err e = { 0 };
    int rc = 0;

    if (host->identity != NULL)
        rc = err_set(&e, ERR_PRECONDITION,
                     "This node is already part of a swarm. Use \"ctl swarm leave\" to leave this "
                     "swarm and join another one.");
    else
        rc = host_check_identity(host, &e);
    if (rc < 0)
        incoming_fail(in, rc, &e);
    return rc < 0;
}

/* ---- addresses ---- */

int swarm_set_addresses(struct host *host, const char *listen, const char *advertise,
                        const char *toward, struct err *e)
{
    char ip[MANAGER_ADDRESS_MAX];
    unsigned port = ADDRESS_PORT;
    int rc = 0;

    if (address_is_any(advertise))
        return err_set(
            e, ERR_INVALID,
            "advertise-addr: 0.0.0.0 cannot be reached by others; give this host's address");
    if (listen[0] != '\0')
        rc = address_complete(listen, port, host->listen, e);
    if (rc == 0 && host->listen[0] != '\0')
        rc = address_split(host->listen, ip, &port, e);
    if (rc < 0)
        return err_wrap(e, rc, "listen-addr");
    if (advertise[0] != '\0') {
        rc = address_complete(advertise, port, host->advertise, e);
        if (rc < 0)
            return err_wrap(e, rc, "advertise-addr");
    }
    return address_settle(host->listen, host->advertise, toward, e);
}

int swarm_set_free_addresses(struct host *host, const char *listen, const char *advertise,
                             const char *toward, struct err *e)
{
    int rc = swarm_set_addresses(host, listen, advertise, toward, e);

    if (rc < 0)
        return rc;
    rc = address_check_listen(host->listen, e);
    return rc < 0 ? err_wrap(e, rc, "listen-addr") : 0;
}

/* ---- identity ---- */

int swarm_load_identity(struct host *host, struct err *e)
{
    struct identity *id = NULL;
    int rc = identity_load(host->state_dir, &id, e);

    if (rc == 0)
        host_set_identity(host, id);
    return rc;
}

static void on_sealed(void *ctx, int rc, char *const *missing, size_t count);

bool swarm_waits_for_keys(struct host *host)
{
    const struct autolock_settle o = { .done = on_sealed, .ctx = host };

    return !host->swarm->sealed && host_settle_keys(host, &o);
}

void swarm_undo(struct host *host)
{
    struct err e = { 0 };

    host_deactivate(host);
    if ((raft_node_exists(host->raft_dir) && raft_node_wipe(host->raft_dir, &e) < 0) ||
        identity_remove(host->state_dir, &e) < 0)
        log_not_undone(&e);
    state_end_init(host->state_dir);
    host_set_identity(host, NULL);
    host_reset_addresses(host);
}

int swarm_save_data_path(struct host *host, const char *given, struct err *e)
{
    char ip[MANAGER_ADDRESS_MAX] = "";
    int rc = given[0] != '\0' ? address_data_path(given, ip, e) : 0;

    if (rc == 0 && ip[0] != '\0' && !address_is_own(ip))
        log_warn("swarm.data_path",
                 "address=%s reason=\"no interface of this host has it\" next=\"taken as the "
                 "public address of a NAT\"",
                 ip);
    return rc < 0 ? err_wrap(e, rc, "data-path-addr")
                  : identity_save_data_path(host->state_dir, ip, e);
}

static void on_sealed(void *ctx, int rc, char *const *missing, size_t count)
{
    struct host *host = ctx;

    (void)missing;
    if (rc < 0 || host->swarm == NULL)
        return; /* the task has ended, or ends with this host's part in the cluster */
    if (count > 0)
        log_warn("swarm.keys", "error=\"this disk is not sealed yet\" next=\"tried again\"");
    host->swarm->sealed = true;
    if (host->swarm->step == SWARM_INIT_COMMIT)
        swarm_init_stored(host);
    else
        swarm_on_active(host);
}

/* ---- the end ---- */

static void on_timeout(void *ctx, uint64_t now_ms)
{
    struct host *host = ctx;
    struct err e = { 0 };

    (void)now_ms; /* the timer was for this */
    switch (host->swarm->step) {
    case SWARM_INIT_ELECTION:
    case SWARM_INIT_COMMIT:
        (void)err_set(&e, ERR_TIMEOUT,
                      "the new swarm did not start within %d s; see managerd's log",
                      SWARM_STEP_MS_MAX / 1000);
        break;
    case SWARM_JOIN_ENROL:
        if (enrol_waits_for(host->swarm->enrol)[0] != '\0')
            (void)err_set(&e, ERR_TIMEOUT, "not joined within %d s: %s", SWARM_STEP_MS_MAX / 1000,
                          enrol_waits_for(host->swarm->enrol));
        else
            (void)err_set(&e, ERR_TIMEOUT, "no manager answered within %d s",
                          SWARM_STEP_MS_MAX / 1000);
        break;
    case SWARM_JOIN_ACTIVE:
        (void)err_set(&e, ERR_TIMEOUT,
                      "Timeout was reached before node joined. The attempt to join the swarm will "
                      "continue in the background. Use \"ctl info\" to see the state. The "
                      "firewalls must let managers reach each other, as at %.60s.",
                      enrol_issuer(host->swarm->enrol));
        break;
    case SWARM_JOIN_PROBE:
        return; /* the call has its own deadline */
    case SWARM_LEAVE_TASKS:
        leaving_cancel(host);
        swarm_leave_raft(host);
        return;
    case SWARM_LEAVE_REMOVED:
        swarm_leave_raft(host);
        return;
    default:
        break;
    }
    swarm_fail(host, -ERR_TIMEOUT, &e);
}

void swarm_free(struct host *host)
{
    if (host->swarm == NULL)
        return;
    struct err e = { 0 };

    (void)err_set(&e, ERR_CANCELED, "managerd is shutting down");
    swarm_fail(host, -ERR_CANCELED, &e);
}
