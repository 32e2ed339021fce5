/* Writes the swarm object as Engine API JSON: its settings and its root CA. */
#include "common/text.h"
#include "common/tls/x509.h"
#include "ctl/parse/base64.h"
#include "ctl/json/json.h"

/* Values for the SwarmKit fields that are not settings in Skep. */
enum {
    OLD_SNAPSHOTS = 1,                    /* always kept beside the newest snapshot */
    LOG_ENTRIES_FOR_SLOW_FOLLOWERS = 500, /* unless a client has sent another number */
    ELECTION_TICKS = 10,
    HEARTBEAT_TICKS = 1,
};

json_t *json_tls_info(const Skep__RootCa *root)
{
    CLEANUP_ARENA struct arena a = { 0 };
    CLEANUP_BUF struct buf name = BUF_INIT(X509_PEM_BYTES_MAX);
    CLEANUP_BUF struct buf key = BUF_INIT(X509_PEM_BYTES_MAX);
    json_t *o = json_object();

    if (root == NULL || root->certificate_pem.len == 0)
        return o;
    const char *pem = arena_printf(&a, "%.*s", (int)root->certificate_pem.len,
                                   (const char *)root->certificate_pem.data);

    json_set_string(o, "TrustRoot", pem);
    if (x509_subject(pem, &name, &key, NULL) < 0)
        return o;
    json_set_string(o, "CertIssuerSubject",
                    base64_encode(&a, name.data, name.size, BASE64_STANDARD));
    json_set_string(o, "CertIssuerPublicKey",
                    base64_encode(&a, key.data, key.size, BASE64_STANDARD));
    return o;
}

static json_t *log_driver_json(const Skep__Driver *d)
{
    json_t *defaults = json_object();
    json_t *driver;

    if (d == NULL)
        return defaults;
    driver = json_object();
    json_set_string(driver, "Name", d->name);
    json_set_map(driver, "Options", d->n_options, d->options);
    (void)json_object_set_new(defaults, "LogDriver", driver);
    return defaults;
}

static json_t *cluster_spec_json(const Skep__ClusterSpec *s)
{
    const Skep__Annotations *a = s->annotations;
    json_t *o = json_object();
    json_int_t entries = s->log_entries_for_slow_followers != 0
                             ? (json_int_t)s->log_entries_for_slow_followers
                             : LOG_ENTRIES_FOR_SLOW_FOLLOWERS;

    (void)json_object_set_new(o, "Name", json_string(a != NULL ? a->name : "default"));
    (void)json_object_set_new(o, "Labels",
                              a != NULL ? json_map(a->n_labels, a->labels) : json_object());
    (void)json_object_set_new(
        o, "Orchestration",
        json_pack("{sI}", "TaskHistoryRetentionLimit", (json_int_t)s->task_history_limit));
    (void)json_object_set_new(o, "Raft",
                              json_pack("{sIsIsIsisi}", "SnapshotInterval",
                                        (json_int_t)s->snapshot_interval, "KeepOldSnapshots",
                                        (json_int_t)MAX(s->old_snapshots, OLD_SNAPSHOTS),
                                        "LogEntriesForSlowFollowers", entries, "ElectionTick",
                                        ELECTION_TICKS, "HeartbeatTick", HEARTBEAT_TICKS));
    (void)json_object_set_new(
        o, "Dispatcher", json_pack("{sI}", "HeartbeatPeriod", (json_int_t)s->heartbeat_period));
    (void)json_object_set_new(
        o, "CAConfig", json_pack("{sI}", "NodeCertExpiry", (json_int_t)s->certificate_expiry));
    json_set_integer(json_object_get(o, "CAConfig"), "ForceRotate", (int64_t)s->force_rotate);
    (void)json_object_set_new(o, "TaskDefaults", log_driver_json(s->log_driver));
    (void)json_object_set_new(o, "EncryptionConfig",
                              json_pack("{sb}", "AutoLockManagers", s->autolock));
    return o;
}

json_t *json_cluster(const Skep__Cluster *c)
{
    json_t *o = json_object_head(c->id, c->meta);
    json_t *pools = json_array();

    if (c->spec != NULL) {
        (void)json_object_set_new(o, "Spec", cluster_spec_json(c->spec));
        for (size_t i = 0; i < c->spec->n_address_pools; i++)
            (void)json_array_append_new(pools, json_string(c->spec->address_pools[i]));
    }
    (void)json_object_set_new(o, "TLSInfo", json_tls_info(c->root_ca));
    (void)json_object_set_new(o, "RootRotationInProgress", json_boolean(c->next_root_ca != NULL));
    (void)json_object_set_new(o, "DefaultAddrPool", pools);
    if (c->spec != NULL) {
        (void)json_object_set_new(o, "SubnetSize", json_integer(c->spec->subnet_size));
        (void)json_object_set_new(o, "DataPathPort", json_integer(c->spec->data_path_port));
    }
    return o;
}
