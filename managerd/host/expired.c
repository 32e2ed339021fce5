#include "managerd/host/expired.h"

#include <string.h>

#include "common/clock.h"
#include "common/log.h"
#include "managerd/host/core/ca/expired.h"
#include "managerd/host/internal.h"
#include "managerd/host/local/bootstrap.h"
#include "managerd/host/swarm.h"
#include "proto/ca.pb-c.h"

#define MINUTE_NS (60LL * 1000000000)
#define DURATION_NS_MAX (MINUTE_NS * 60 * 24 * 7)
/* With the hour by which certificates are backdated, four fifths of this life are over at once. */
#define PROVISIONAL_NS (15 * MINUTE_NS)

/* Anybody may ask, and each answer takes the loop some milliseconds. */
enum { REQUESTS_PER_SECOND_MAX = 20 };

struct recovery {
    struct loop_timer end;
    struct store *disk; /* all of the log, for as long as no leader commits it; may be NULL */
    uint64_t second;
    uint32_t requests; /* in that second */
};

void recovery_close(struct host *host)
{
    struct recovery *r = TAKE_PTR(host->recovery);

    if (r == NULL)
        return;
    loop_timer_cancel(host->loop, &r->end);
    if (r->disk != NULL)
        store_free(r->disk);
    free(r);
}

static bool has_leader(const struct host *host)
{
    return replica_leader_address(host->replica)[0] != '\0' &&
           store_cluster(replica_store(host->replica)) != NULL;
}

/* ---- the operator's call ---- */

static void on_end(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    log_info("recovery.closed", "next=\"expired certificates are refused\"");
    recovery_close(ctx);
}

static int check_request(const struct host *host, int64_t duration_ns, struct err *e)
{
    if (duration_ns < 0 || duration_ns > DURATION_NS_MAX)
        return err_set(e, ERR_INVALID, "--duration must be between 0s and 168h");
    if (host->identity == NULL || host->identity->tls.role != TLS_ROLE_MANAGER ||
        !raft_node_exists(host->raft_dir))
        return err_set(e, ERR_PRECONDITION,
                       "this node is not a swarm manager; run 'ctl swarm renew' on one");
    if (host->swarm != NULL)
        return err_set(e, ERR_BUSY, "this host is joining, starting or leaving a swarm");
    if (host->membership.phase == MEMBERSHIP_LOCKED)
        return err_set(e, ERR_PRECONDITION,
                       "this manager's data is locked; run 'ctl swarm unlock' first");
    return 0;
}

/* The certificates of a recovery are not recorded in the store, so they must expire within minutes.
 * `ctl swarm renew` is therefore refused with an external CA, which Skep cannot make issue
 * certificates for only 15 minutes. */
static int check_key(const struct store *s, struct err *e)
{
    const Skep__Cluster *c = store_cluster(s);

    if (c == NULL || c->root_ca == NULL ||
        (c->next_root_ca != NULL ? c->next_root_ca : c->root_ca)->key_pem.len > 0)
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "only the external CA has the root CA's key: nodes with expired certificates "
                   "must leave and join again; if all managers have expired, first run 'ctl swarm "
                   "init --force-new-cluster' on one");
}

static int renew_own(struct host *host, const struct store *disk, const struct bootstrap *o,
                     struct err *e)
{
    const Skep__Node *node = store_node(disk, o->node.s);

    if (node == NULL || node->role != SKEP__NODE_ROLE__ROLE_MANAGER)
        return err_set(e, ERR_PRECONDITION,
                       "this node was demoted or removed; run 'ctl swarm renew' on a manager");
    int rc = bootstrap_renew_from(disk, o, e);

    return rc < 0 ? rc : swarm_load_identity(host, e);
}

/* Reads the store from the disk, for which Raft has to stop, and starts with a valid certificate.
 */
static int restart(struct host *host, struct store *disk, struct err *e)
{
    struct bootstrap o = { .state_dir = host->state_dir,
                           .advertise = host->advertise,
                           .now_ns = clock_wall_ns(),
                           .life_ns = PROVISIONAL_NS };

    host_deactivate(host);
    int rc = bootstrap_load_store(&o, host->has_unlock_key ? host->unlock_key : NULL, disk, e);

    if (rc == -ERR_PRECONDITION)
        return err_set(e, ERR_PRECONDITION,
                       "this manager's data is locked; run 'ctl swarm unlock' first");
    if (rc == 0)
        rc = check_key(disk, e);
    if (rc == 0 && o.now_ns >= host->identity->tls.not_after_ns)
        rc = renew_own(host, disk, &o, e);
    return rc < 0 ? rc : host_activate(host, RAFT_NODE_EXISTING, e);
}

static int open_for(struct host *host, int64_t duration_ns, struct err *e)
{
    struct recovery *r = xcalloc(1, sizeof(*r));

    host->recovery = r;
    if (!has_leader(host)) {
        r->disk = store_new();
        int rc = restart(host, r->disk, e);

        if (rc < 0) {
            recovery_close(host);
            host->identity_stamp = 0; /* the next tick starts as before, if it can */
            return rc;
        }
    }
    log_warn("recovery.open", "seconds=%lld next=\"nodes with expired certificates get new ones\"",
             (long long)(duration_ns / 1000000000));
    loop_timer_set(host->loop, &r->end, loop_now_ms(host->loop) + (uint64_t)duration_ns / 1000000,
                   on_end, host);
    return 0;
}

void host_renew_call(struct host *host, struct incoming *in)
{
    int64_t duration_ns = ((const Skep__SwarmRenewRequest *)in->request)->duration;
    struct err e = { 0 };
    int rc = check_request(host, duration_ns, &e);

    if (rc == 0 && duration_ns > 0)
        rc = check_key(replica_store(host->replica), &e);
    if (rc == 0)
        recovery_close(host);
    if (rc == 0 && duration_ns > 0)
        rc = open_for(host, duration_ns, &e);
    if (rc < 0)
        incoming_fail(in, rc, &e);
    else
        incoming_reply(in, NULL);
}

/* ---- nodes' calls ---- */

static int admit(struct host *host, struct err *e)
{
    struct recovery *r = host->recovery;
    uint64_t second = loop_now_ms(host->loop) / 1000;

    if (r == NULL)
        return err_set(e, ERR_PERMISSION, "the manager at %s does not accept expired certificates",
                       host->advertise);
    r->requests = second == r->second ? r->requests + 1 : 1;
    r->second = second;
    if (r->requests > REQUESTS_PER_SECOND_MAX)
        return err_set(e, ERR_RATE, "too many nodes ask at once; try again");
    if (r->disk != NULL && has_leader(host) &&
        store_version(replica_store(host->replica)) >= store_version(r->disk))
        store_free(TAKE_PTR(r->disk));
    return 0;
}

static char *text_of(struct incoming *in, ProtobufCBinaryData bytes)
{
    return arena_printf(&in->arena, "%.*s", (int)MIN(bytes.len, (size_t)X509_PEM_BYTES_MAX),
                        bytes.len > 0 ? (const char *)bytes.data : "");
}

static int issue(struct host *host, struct incoming *in, const struct store *s,
                 const struct ca_issuer *issuer, struct buf *ret_pem, struct err *e)
{
    const Skep__CertificateRecoverRequest *req =
        (const Skep__CertificateRecoverRequest *)in->request;
    const char *csr = text_of(in, req->csr_pem);
    struct ca_expired x = { .now_ns = clock_wall_ns(),
                            .leader = s == replica_store(host->replica) && has_leader(host) };
    struct x509_issue o = { .csr_pem = csr, .csr_size = strlen(csr), .now_ns = x.now_ns };
    int rc = x509_check_holder(text_of(in, req->certificate_pem), issuer->trust_pem, csr,
                               &x.certificate, e);

    o.identity = x.certificate;
    o.identity.not_after_ns = x.now_ns + PROVISIONAL_NS;
    if (rc == 0)
        rc = ca_check_expired(s, &x, &o.identity.role, e);
    if (rc < 0)
        return rc;
    struct x509_ca *ca = x509_ca_new(issuer->chain_pem, issuer->key_pem, e);

    rc = ca == NULL ? -ERR_INTERNAL : x509_ca_issue(ca, &o, ret_pem, e);
    x509_ca_free(ca);
    if (rc == 0)
        log_info("recovery.issue", "node=%s role=%s from=%s", o.identity.node.s,
                 tls_role_str(o.identity.role), in->caller.address);
    return rc;
}

static int answer_recover(struct host *host, struct incoming *in, struct err *e)
{
    const struct store *s =
        host->recovery->disk != NULL ? host->recovery->disk : replica_store(host->replica);
    const Skep__Cluster *cluster = store_cluster(s);
    Skep__CertificateRenewResponse answer = SKEP__CERTIFICATE_RENEW_RESPONSE__INIT;
    CLEANUP_BUF struct buf pem = BUF_INIT(X509_PEM_BYTES_MAX);
    struct ca_issuer issuer;

    if (cluster == NULL || cluster->root_ca == NULL)
        return err_set(e, ERR_UNAVAILABLE, "this manager does not have the cluster's data yet");
    ca_issuer_init(&issuer, cluster->root_ca, cluster->next_root_ca);
    int rc = issue(host, in, s, &issuer, &pem, e);

    answer.certificate_pem = (ProtobufCBinaryData){ pem.size, pem.data };
    answer.root_ca_pem =
        (ProtobufCBinaryData){ strlen(issuer.trust_pem), (uint8_t *)issuer.trust_pem };
    if (rc == 0)
        incoming_reply(in, &answer.base);
    ca_issuer_deinit(&issuer);
    return rc;
}

void host_recover_call(struct host *host, struct incoming *in)
{
    struct err e = { 0 };
    int rc = admit(host, &e);

    if (rc == 0)
        rc = answer_recover(host, in, &e);
    if (rc == 0)
        return;
    if (refusal_may_log(&host->renewal_logged_ms, loop_now_ms(host->loop)))
        log_warn("recovery.refused", "from=%s error=\"%s\"", in->caller.address,
                 err_message(&e, rc));
    incoming_fail(in, rc, &e);
}
