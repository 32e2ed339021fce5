/* Implements `swarm ca`: shows the root CA, or rotates it and follows the rotation until every node
 * is done. */
#include <string.h>

#include "common/buf.h"
#include "common/saved_file.h"
#include "common/tls/x509.h"
#include "ctl/client/objects.h"
#include "ctl/cmd/swarm/swarm.h"
#include "ctl/show/screen.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/cluster.h"
#include "ctl/watch/watch.h"

enum { CONFLICT_RETRIES = 5, LOOK_MS = 500 };

static int print_root(struct ctl *c)
{
    Skep__Cluster *cluster = NULL;
    const ProtobufCBinaryData *pem;
    struct err e = { 0 };
    int rc = cluster_get(ctl_context(c), &cluster, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (cluster->root_ca == NULL || cluster->root_ca->certificate_pem.len == 0)
        return ctl_fail(c, "the manager knows no root certificate");
    pem = &cluster->root_ca->certificate_pem;
    (void)fwrite(pem->data, 1, pem->len, c->out);
    if (pem->data[pem->len - 1] != '\n')
        (void)fputc('\n', c->out);
    return 0;
}

/* ---- rotation ---- */

/* A root of one's own; both empty without --ca-cert and --ca-key. */
struct own_root {
    struct buf certificate, key;
};

static void own_root_deinit(struct own_root *r)
{
    if (r->key.data != NULL)
        mem_wipe(r->key.data, r->key.size);
    buf_deinit(&r->key);
    buf_deinit(&r->certificate);
}

static int own_root_read(struct ctl *c, struct own_root *ret, struct err *e)
{
    bool certificate = flags_given(c->flags, "ca-cert"), key = flags_given(c->flags, "ca-key");

    buf_init(&ret->certificate, X509_PEM_BYTES_MAX);
    buf_init(&ret->key, X509_PEM_BYTES_MAX);
    bool external = flags_given(c->flags, "external-ca");

    if (external && !certificate)
        return err_set(e, ERR_INVALID,
                       "--external-ca needs --ca-cert with the root that it signs with");
    if (certificate != key && !external)
        return err_set(e, ERR_INVALID,
                       "--ca-cert and --ca-key go together: managers sign with it, unless "
                       "--external-ca is given");
    if (!certificate)
        return 0;
    int rc = saved_file_append(&ret->certificate, flags_string(c->flags, "ca-cert"), e);

    if (rc == 0 && key)
        rc = saved_file_append(&ret->key, flags_string(c->flags, "ca-key"), e);
    if (rc == 0 && (ret->certificate.size == 0 || (key && ret->key.size == 0)))
        rc = err_set(e, ERR_INVALID, "%s is empty",
                     flags_string(c->flags, key && ret->key.size == 0 ? "ca-key" : "ca-cert"));
    return rc;
}

static int start(struct ctl *c, const struct own_root *own, Skep__Cluster **cluster, struct err *e)
{
    for (int attempt = 0;; attempt++) {
        Skep__ClusterUpdateRequest body = SKEP__CLUSTER_UPDATE_REQUEST__INIT;
        int rc = cluster_get(ctl_context(c), cluster, e);

        if (rc < 0)
            return rc;
        if (flags_given(c->flags, "cert-expiry")) {
            body.spec = (*cluster)->spec;
            body.spec->certificate_expiry = flags_duration(c->flags, "cert-expiry");
        }
        if (flags_given(c->flags, "external-ca")) {
            body.spec = (*cluster)->spec;
            rc = swarm_apply_external_cas(c, body.spec, e);
        }
        if (rc == 0)
            rc = swarm_check_external_cas(body.spec, *cluster, e);
        if (rc < 0)
            return rc;
        body.spec_version = (*cluster)->meta != NULL ? (*cluster)->meta->spec_version : 0;
        body.rotate_root_ca = true;
        body.root_certificate_pem =
            (ProtobufCBinaryData){ own->certificate.size, own->certificate.data };
        body.root_key_pem = (ProtobufCBinaryData){ own->key.size, own->key.data };
        rc = cluster_update(ctl_context(c), &body, cluster, e);
        if (rc != -ERR_CONFLICT || attempt == CONFLICT_RETRIES)
            return rc;
    }
}

static void show_count(struct screen *s, const char *id, uint32_t count, uint32_t nodes)
{
    struct progress_line l = { .step = count, .steps = nodes };

    (void)snprintf(l.id, sizeof(l.id), "  %s", id);
    (void)snprintf(l.text, sizeof(l.text), "%u/%u nodes", count, nodes);
    screen_set(s, &l);
}

static void show(struct arena *a, struct screen *s, const Skep__InfoResponse *info)
{
    const Skep__RootRotation *r = info->root_rotation;
    const char *names = "";

    screen_say(s, "desired root digest", "%s", r != NULL ? r->digest : info->root_digest);
    show_count(s, "rotated TLS certificates", r != NULL ? r->certificates : info->nodes,
               info->nodes);
    /* As in docker, no node drops the old root before all nodes have the new root. */
    show_count(s, "rotated CA certificates",
               r == NULL             ? info->nodes
               : r->old_root_trusted ? 0
                                     : r->trusts,
               info->nodes);
    for (size_t i = 0; r != NULL && i < r->n_waiting; i++)
        names = arena_printf(a, "%s%s%s", names, i > 0 ? ", " : "", r->waiting[i]);
    screen_say(s, "  waiting for", "%s", names[0] != '\0' ? names : "nobody");
}

struct rotation {
    struct screen screen;
    const char *old_digest;
};

/* The rotation is done when the cluster has another root, and every node that is up knows it. */
static int look(struct watch *w, struct context *scratch, struct err *e)
{
    struct rotation *r = w->ctx;
    Skep__InfoResponse *info = NULL;
    int rc = manager_info(scratch, &info, e);

    /* A remote manager may refuse this host's certificate until that is renewed. */
    if (rc < 0)
        return rc == -ERR_CANCELED ? rc : -ERR_UNAVAILABLE;
    /* A manager that is a moment behind has not heard of the rotation yet. */
    if (info->root_rotation != NULL || strcmp(info->root_digest, r->old_digest) != 0) {
        w->done = info->root_rotation == NULL && info->root_digest[0] != '\0';
        show(scratch->arena, &r->screen, info);
    }
    return 0;
}

static int rotate(struct ctl *c)
{
    struct rotation r = { .screen = screen_of(c, flags_bool(c->flags, "quiet")) };
    struct watch w = { .look = look, .ctx = &r, .pause_ms = LOOK_MS, .catch_interrupt = true };
    Skep__Cluster *cluster = NULL;
    struct own_root own;
    struct err e = { 0 };
    int rc = own_root_read(c, &own, &e);
    bool connected = rc == 0 && ctl_client(c) != NULL;

    if (connected)
        rc = start(c, &own, &cluster, &e);
    own_root_deinit(&own);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (!connected)
        return CMD_EXIT_FAILED;
    if (flags_bool(c->flags, "detach"))
        return 0;
    r.old_digest = cluster->root_ca != NULL ? cluster->root_ca->digest : "";
    rc = watch_run(ctl_context(c), &w, &e, "all nodes to take the new root CA");
    if (rc < 0) {
        (void)fprintf(c->out, "Operation continuing in background.\n"
                              "Use `ctl info` to check progress.\n");
        return rc == -ERR_CANCELED ? 0 : ctl_error(c, rc, &e);
    }
    return flags_bool(c->flags, "quiet") ? 0 : print_root(c);
}

static int swarm_ca(struct ctl *c)
{
    static const char *const only_with_rotate[] = { "ca-cert", "ca-key", "cert-expiry",
                                                    "detach",  "quiet",  "external-ca" };

    for (size_t i = 0; i < ARRAY_LEN(only_with_rotate); i++) {
        if (flags_given(c->flags, only_with_rotate[i]) && !flags_bool(c->flags, "rotate"))
            return ctl_fail(c, "--%s needs --rotate", only_with_rotate[i]);
    }
    if (flags_bool(c->flags, "rotate"))
        return rotate(c);
    return ctl_client(c) != NULL ? print_root(c) : CMD_EXIT_FAILED;
}

/* clang-format off */
const struct cmd command_swarm_ca = {
    .name = "swarm ca", .run = swarm_ca,
    .summary = "Display and rotate the root CA",
    .details = "Prints the root certificate of the cluster in PEM. With --rotate a new one is made first: every node "
               "gets a certificate of it, then the old root is no longer trusted and its key is forgotten. Nodes and "
               "containers work on all the while. A node that is down holds the rotation up; it ends when the node is "
               "back or removed (ctl node rm). Join tokens are then new ones. Ctrl-C ends only the watching, and "
               "rotating again meanwhile goes on to a still newer root. Connections of certificates that are no "
               "longer trusted are cut. A root of one's own (--ca-cert, --ca-key) is one certificate of a CA with an "
               "ECDSA key on P-256, valid for another year at least. Managers keep the key and sign with it, as they "
               "do with that of a root they made. With --external-ca instead of --ca-key, that server signs and no "
               "manager has the key.",
    OPTIONS(STR("ca-cert", 0, "pem-file", NULL, "Root CA certificate to go on with, instead of a new one", "@file"),
            STR("ca-key", 0, "pem-file", NULL, "Its private key; not needed with --external-ca", "@file"),
            FLAG_CERT_EXPIRY,
            BOOL("detach", 'd', "Exit immediately instead of waiting for the root rotation to converge"),
            FLAG_EXTERNAL_CA,
            BOOL("quiet", 'q', "Suppress progress output"),
            BOOL("rotate", 0, "Replace the root CA, and with it every node's certificate and the join tokens")),
};
/* clang-format on */
