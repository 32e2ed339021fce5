#include "managerd/host/core/ca/ca.h"

#include <string.h>
#include <uthash.h>

#include "common/model/token.h"
#include "common/tls/x509.h"
#include "managerd/host/core/ca/limited.h"
#include "managerd/host/core/ca/rotation.h"
#include "managerd/store/each.h"

enum { SILENT_COUNT_MS = 1000 };

/* Tokens of a bucket are counted in thousandths, so that slow refills are exact. */
struct bucket {
    uint64_t milli;
    uint64_t filled_ms;
};

struct source {
    char address[64];
    struct bucket bucket;
    UT_hash_handle hh;
};

struct ca_policy {
    struct bucket total, rotation;
    struct source *sources; /* oldest first */
    struct ca_counters counters;
    unsigned silent; /* upper bound of silent nodes: the last count, plus joins since */
    uint64_t counted_ms;
};

struct ca_policy *ca_policy_new(void)
{
    return xcalloc(1, sizeof(struct ca_policy));
}

void ca_policy_free(struct ca_policy *p)
{
    struct source *s, *next;

    if (p == NULL)
        return;
    HASH_ITER(hh, p->sources, s, next)
    {
        HASH_DEL(p->sources, s);
        free(s);
    }
    free(p);
}

static bool bucket_take(struct bucket *b, uint64_t burst, uint64_t per_second, uint64_t now_ms)
{
    if (b->filled_ms == 0)
        b->milli = burst * 1000;
    else
        b->milli = MIN(burst * 1000, b->milli + (now_ms - b->filled_ms) * per_second);
    b->filled_ms = MAX(now_ms, (uint64_t)1);
    if (b->milli < 1000)
        return false;
    b->milli -= 1000;
    return true;
}

/* The port says nothing about the source. */
static struct source *source_of(struct ca_policy *p, const char *address)
{
    char host[sizeof(((struct source *)0)->address)];
    struct source *s;

    (void)snprintf(host, sizeof(host), "%s", address);
    char *colon = strrchr(host, ':');
    if (colon != NULL)
        *colon = '\0';
    HASH_FIND_STR(p->sources, host, s);
    if (s != NULL)
        return s;
    if (HASH_COUNT(p->sources) >= CA_SOURCES_MAX) {
        s = p->sources;
        HASH_DEL(p->sources, s);
        free(s);
    }
    s = xcalloc(1, sizeof(*s));
    memcpy(s->address, host, sizeof(host));
    HASH_ADD_STR(p->sources, address, s);
    return s;
}

static int check_rate(struct ca_policy *p, const struct core_env *env, const char *source,
                      struct err *e)
{
    struct source *s = source_of(p, source);

    if (!bucket_take(&s->bucket, CA_ENROL_PER_SOURCE, CA_ENROL_PER_SOURCE_PER_SECOND,
                     env->now_ms) ||
        !bucket_take(&p->total, CA_ENROL_TOTAL, CA_ENROL_TOTAL_PER_SECOND, env->now_ms)) {
        p->counters.rate++;
        return err_set(e, ERR_RATE, "too many attempts to join; try again in a few seconds");
    }
    return 0;
}

static int check_token(struct ca_policy *p, const struct core_env *env,
                       const Skep__EnrolRequest *req, Skep__NodeRole *ret_role, struct err *e)
{
    const Skep__Cluster *cluster = store_cluster(env->store);
    /* Both are always compared: the time taken tells nothing. */
    bool worker = token_matches(req->token, cluster->join_token_worker);
    bool manager = token_matches(req->token, cluster->join_token_manager);
    struct ca_limited_use use;

    if (worker || manager) {
        *ret_role = manager ? SKEP__NODE_ROLE__ROLE_MANAGER : SKEP__NODE_ROLE__ROLE_WORKER;
        return 0;
    }
    int rc = ca_limited_check(env, req, &use, e);

    if (rc < 0) {
        p->counters.token++;
        return rc;
    }
    *ret_role = use.token->role;
    return 0;
}

static int check_csr(ProtobufCBinaryData csr, struct err *e)
{
    int rc =
        csr.len == 0 ? err_set(e, ERR_INVALID, "missing") : x509_check_csr(csr.data, csr.len, e);

    return rc < 0 ? err_wrap(e, rc, "csr_pem") : 0;
}

/* A host whose clock is behind would not take its certificate, and ask again as another node. */
static int check_clock(const struct core_env *env, int64_t now_ns, struct err *e)
{
    int64_t behind_ns = env->wall_ns - now_ns;

    if (now_ns == 0 || behind_ns <= X509_BACKDATE_NS + TLS_CLOCK_SKEW_NS)
        return 0;
    return err_set(e, ERR_INVALID,
                   "this host's clock is %lld minutes behind the managers': set it, then join",
                   (long long)(behind_ns / 60000000000));
}

int ca_check_enrol(struct ca_policy *p, const struct core_env *env, const char *source,
                   const Skep__EnrolRequest *req, Skep__NodeRole *ret_role, struct err *e)
{
    const Skep__Cluster *cluster = store_cluster(env->store);
    int rc = check_rate(p, env, source, e);

    if (rc == 0 && cluster == NULL)
        rc = err_set(e, ERR_UNAVAILABLE, "the cluster is still being created; try again");
    if (rc == 0)
        rc = check_token(p, env, req, ret_role, e);
    if (rc == 0)
        rc = check_clock(env, req->now, e);
    if (rc == 0)
        rc = check_csr(req->csr_pem, e);
    return rc;
}

/* ---- places ---- */

bool ca_is_silent(const Skep__Node *n)
{
    return n->manager == NULL && (n->description == NULL || n->description->resources == NULL);
}

bool ca_may_join_as(const struct store *s, const char *node_id, Skep__NodeRole role)
{
    const Skep__Cluster *cluster = store_cluster(s);
    const Skep__Node *n = store_node(s, node_id);

    for (size_t i = 0; i < cluster->n_removed_nodes; i++) {
        if (strcmp(cluster->removed_nodes[i]->node_id, node_id) == 0)
            return false;
    }
    return n == NULL || (ca_is_silent(n) && n->role == role);
}

struct id ca_joiner_id(const struct core_env *env, const Skep__EnrolRequest *req,
                       Skep__NodeRole role)
{
    if (req->join_id.len < CA_JOIN_ID_BYTES_MIN)
        return id_from_prng(env->prng);
    struct sha256 *h = sha256_new();
    uint8_t availability = (uint8_t)req->availability, digest[SHA256_BYTES];
    struct prng derived;

    sha256_add(h, &availability, 1);
    sha256_add(h, req->token, strlen(req->token));
    sha256_add(h, req->join_id.data, req->join_id.len);
    sha256_finish(h, digest);
    static_assert(sizeof(derived) == sizeof(digest), "the digest is the generator's whole state");
    memcpy(&derived, digest, sizeof(derived));
    struct id id = id_from_prng(&derived);

    return ca_may_join_as(env->store, id.s, role) ? id : id_from_prng(env->prng);
}

/* Tells whether a silent node may be removed: it joined long ago, and no operator has given it a
 * role or labels. */
static bool may_go(const Skep__Node *n, int64_t wall_ns)
{
    return n->spec->desired_role == SKEP__NODE_ROLE__ROLE_WORKER &&
           n->role == n->spec->desired_role && n->spec->annotations->n_labels == 0 &&
           wall_ns - n->meta->created_at >= CA_SILENT_MINUTES * INT64_C(60000000000);
}

/* Tells whether no address can have too many silent nodes yet, which saves counting them for each
 * of thousands of joins. A count is valid for a second, because other leaders admit nodes too. */
static bool few_silent(struct ca_policy *p, const struct core_env *env)
{
    return p->counted_ms != 0 && env->now_ms < p->counted_ms + SILENT_COUNT_MS &&
           ++p->silent < CA_SILENT_PER_SOURCE;
}

int ca_check_places(struct ca_policy *p, const struct core_env *env, const char *host,
                    const Skep__Node **ret_gone, struct err *e)
{
    bool full = store_count(env->store, SKEP__KIND__KIND_NODE) >= CA_NODES_MAX;
    const Skep__Node *oldest = NULL, *oldest_here = NULL;
    unsigned silent = 0;

    *ret_gone = NULL;
    if (!full && few_silent(p, env))
        return 0;
    p->silent = 1; /* the node that is joining now */
    p->counted_ms = MAX(env->now_ms, (uint64_t)1);

    EACH_OBJECT (Skep__Node, n, env->store, SKEP__KIND__KIND_NODE) {
        if (!ca_is_silent(n))
            continue;
        p->silent++;
        bool here = n->status != NULL && strcmp(n->status->address, host) == 0;
        silent += here;
        if (!may_go(n, env->wall_ns))
            continue;
        if (oldest == NULL || n->meta->created_at < oldest->meta->created_at)
            oldest = n;
        if (here && (oldest_here == NULL || n->meta->created_at < oldest_here->meta->created_at))
            oldest_here = n;
    }
    *ret_gone = silent >= CA_SILENT_PER_SOURCE ? oldest_here : full ? oldest : NULL;
    p->counters.replaced += *ret_gone != NULL;
    if (*ret_gone != NULL || (silent < CA_SILENT_PER_SOURCE && !full))
        return 0;
    p->counters.places++;
    if (full)
        return err_set(
            e, ERR_TOO_BIG,
            "the cluster has %d nodes, the most there can be: remove those that are gone "
            "(ctl node rm)",
            CA_NODES_MAX);
    return err_set(e, ERR_RATE,
                   "%u nodes joined from %s and were never heard of: does agentd run there? Try "
                   "again in a few minutes; if somebody has the join token, replace it "
                   "(ctl swarm join-token --rotate worker, or ctl token revoke)",
                   silent, host);
}

bool ca_may_ask(struct ca_policy *p, const struct core_env *env, const char *node_id)
{
    return bucket_take(&source_of(p, node_id)->bucket, CA_PER_NODE, 1, env->now_ms);
}

int ca_check_renew(struct ca_policy *p, const struct core_env *env, const char *node_id,
                   const Skep__CertificateRenewRequest *req, Skep__NodeRole *ret_role,
                   struct err *e)
{
    const Skep__Node *node = store_node(env->store, node_id);

    if (node == NULL)
        return err_set(e, ERR_PERMISSION, "node %s was removed from this cluster", node_id);
    if (!ca_may_ask(p, env, node_id)) {
        p->counters.rate++;
        return err_set(e, ERR_RATE, "node %s renews too often; try again in a few seconds",
                       node_id);
    }
    *ret_role = node->role;
    return check_csr(req->csr_pem, e);
}

int64_t ca_issue_time(const Skep__Node *node, int64_t now_ns)
{
    int64_t next_ns = node != NULL ? node->certificate_issued_at + 1000000000 : 0;

    return next_ns > now_ns && next_ns - now_ns < X509_BACKDATE_NS ? next_ns : now_ns;
}

static bool plain(const char *name, size_t size_max)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:";
    size_t size = strlen(name);

    return size > 0 && size <= size_max && strspn(name, allowed) == size;
}

int ca_check_guest(const Skep__GuestCertificateRequest *req, const char **ret_unit, struct err *e)
{
    if (req->n_server_names > X509_GUEST_NAMES_MAX)
        return err_set(e, ERR_INVALID, "more than %d names of a server", X509_GUEST_NAMES_MAX);
    for (size_t i = 0; i < req->n_server_names; i++) {
        if (!plain(req->server_names[i], X509_GUEST_NAME_CHARS))
            return err_set(e, ERR_INVALID, "\"%.60s\" is no host name or address",
                           req->server_names[i]);
    }
    if (req->n_server_names == 0 && !plain(req->name, 64))
        return err_set(e, ERR_INVALID,
                       "\"%.60s\" is no name of a user: at most 64 letters, digits, '.', '-' and "
                       "'_'",
                       req->name);
    if (req->deployer != NULL && (req->read_only || req->n_server_names > 0))
        return err_set(e, ERR_INVALID, "deployer: a viewer or a server has no grants");
    if (req->lifetime != 0 && (req->lifetime < 1000000000 || req->lifetime > X509_ROOT_LIFE_NS))
        return err_set(e, ERR_INVALID, "--expires: a credential lasts between 1s and 20 years");
    *ret_unit = req->n_server_names > 0 ? X509_GUEST_SERVER
                : req->deployer != NULL ? X509_GUEST_DEPLOYER
                : req->read_only        ? X509_GUEST_READER
                                        : X509_GUEST_USER;
    return check_csr(req->csr_pem, e);
}

bool ca_renewal_due(struct ca_policy *p, const struct core_env *env,
                    const Skep__CertificateRoots *held)
{
    return !ca_roots_wanted(store_cluster(env->store), held) &&
           bucket_take(&p->rotation, CA_ROTATE_BURST, CA_ROTATE_PER_SECOND, env->now_ms);
}

int64_t ca_renew_at(int64_t not_before_ns, int64_t not_after_ns, struct prng *prng)
{
    uint64_t life = not_after_ns > not_before_ns ? (uint64_t)(not_after_ns - not_before_ns) : 0;

    return not_before_ns + (int64_t)prng_range(prng, life / 2, life / 10 * 8 + 1);
}

void ca_counters(const struct ca_policy *p, struct ca_counters *ret)
{
    *ret = p->counters;
}
