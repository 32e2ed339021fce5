/* Validates the specs of the cluster, secrets and configs. */
#include <string.h>

#include "common/ip.h"
#include "common/message.h"
#include "common/model/encryption.h"
#include "common/model/file_limits.h"
#include "common/model/file_tree.h"
#include "common/model/ports.h"
#include "common/template/task_template.h"
#include "common/text.h"
#include "managerd/model/control.h"
#include "managerd/model/validation/checks.h"
#include "managerd/model/validation/defaults.h"
#include "managerd/store/levels.h"

enum {
    POOLS_MAX = 64,
};
#define LOG_LIMIT_BYTES_MIN (1 << 20)
#define CERTIFICATE_EXPIRY_NS_MIN (INT64_C(3600) * 1000000000)

Skep__Annotations *validate_complete_annotations(Skep__Annotations *given, struct arena *a)
{
    if (given == NULL) {
        given = MESSAGE_NEW(a, annotations);
    }
    defaults_sort_map(given->labels, given->n_labels);
    return given;
}

/* ---- cluster ---- */

static void fill_cluster(Skep__ClusterSpec *spec, struct arena *a)
{
    const Skep__ClusterSpec *defaults = control_cluster_defaults(a);

    spec->annotations = validate_complete_annotations(spec->annotations, a);
    if (spec->annotations->name[0] == '\0')
        spec->annotations->name = defaults->annotations->name;
    if (spec->heartbeat_period == 0)
        spec->heartbeat_period = defaults->heartbeat_period;
    if (spec->certificate_expiry == 0)
        spec->certificate_expiry = defaults->certificate_expiry;
    if (spec->snapshot_interval == 0)
        spec->snapshot_interval = defaults->snapshot_interval;
    if (spec->n_address_pools == 0) {
        spec->n_address_pools = defaults->n_address_pools;
        spec->address_pools = defaults->address_pools;
    }
    if (spec->subnet_size == 0)
        spec->subnet_size = defaults->subnet_size;
    if (spec->data_path_port == 0)
        spec->data_path_port = defaults->data_path_port;
    if (spec->encryption_port == ENCRYPTION_PORT_DEFAULT) /* needs no feature level this way */
        spec->encryption_port = 0;
    if (spec->log_driver != NULL)
        defaults_sort_map(spec->log_driver->options, spec->log_driver->n_options);
}

static int check_encryption_port(uint32_t port, struct err *e)
{
    enum {
        LOW_LAST = PORTS_DYNAMIC_FIRST - ENCRYPTION_RANGE_PORTS,
        HIGH_LAST = UINT16_MAX + 1 - ENCRYPTION_RANGE_PORTS,
    };

    if (port == 0 || (port >= 1024 && port <= LOW_LAST) ||
        (port > PORTS_DYNAMIC_LAST && port <= HIGH_LAST))
        return 0;
    return err_set(e, ERR_INVALID,
                   "encryption_port: %u does not begin a usable range of %d ports; choose one from "
                   "1024 to %d, or from %d to %d",
                   port, ENCRYPTION_RANGE_PORTS, LOW_LAST, PORTS_DYNAMIC_LAST + 1, HIGH_LAST);
}

static int check_pool(const Skep__ClusterSpec *spec, size_t at, struct err *e)
{
    const char *text = spec->address_pools[at];
    struct ip_net pool, other;
    char base[IP_NET_CHARS + 1];

    if (ip_net_parse(text, &pool, NULL) < 0 || pool.address.family != IP_V4)
        return err_set(e, ERR_INVALID,
                       "address_pools: invalid base pool %.64s, must be an IPv4 subnet as "
                       "10.0.0.0/8",
                       text);
    struct ip_net clean = ip_net_base(&pool);
    if (!ip_equal(&clean.address, &pool.address))
        return err_set(e, ERR_INVALID, "address_pools: %.64s has host bits set; %s is meant?", text,
                       ip_net_format(&clean, base));
    if (pool.prefix > spec->subnet_size)
        return err_set(e, ERR_INVALID,
                       "subnet_size: a subnet of /%u does not fit into the pool %.64s",
                       spec->subnet_size, text);
    for (size_t i = 0; i < at; i++) {
        if (ip_net_parse(spec->address_pools[i], &other, NULL) == 0 &&
            ip_net_overlap(&pool, &other))
            return err_set(e, ERR_INVALID, "address_pools: %.64s and %.64s overlap",
                           spec->address_pools[i], text);
    }
    return 0;
}

static int check_pools(const Skep__ClusterSpec *spec, struct err *e)
{
    int rc = validate_count("address_pools", spec->n_address_pools, POOLS_MAX, e);

    if (rc == 0 && spec->subnet_size > 29)
        rc = err_set(e, ERR_INVALID, "subnet_size: invalid mask length %u, must be at most 29",
                     spec->subnet_size);
    for (size_t i = 0; rc == 0 && i < spec->n_address_pools; i++)
        rc = check_pool(spec, i, e);
    return rc;
}

int control_validate_cluster(const Skep__ClusterSpec *in, struct arena *a,
                             Skep__ClusterSpec **ret_spec, struct err *e)
{
    int rc = validate_enums(&in->base, e);

    if (rc == 0 && message_measure(&in->base).packed > VALIDATE_SPEC_BYTES_MAX)
        rc = err_set(e, ERR_INVALID, "spec: more than %d bytes", VALIDATE_SPEC_BYTES_MAX);
    if (rc < 0)
        return rc;
    Skep__ClusterSpec *spec = (Skep__ClusterSpec *)message_clone_arena(a, &in->base);

    fill_cluster(spec, a);
    if (strcmp(spec->annotations->name, "default") != 0)
        return err_set(e, ERR_INVALID,
                       "annotations: the cluster's name is \"default\", not \"%.64s\"",
                       spec->annotations->name);
    rc = validate_labels("annotations.labels", spec->annotations->labels,
                         spec->annotations->n_labels, e);
    if (rc == 0)
        rc = validate_duration("heartbeat_period", spec->heartbeat_period, e);
    if (rc == 0 && spec->heartbeat_period < 100 * TEXT_NS_PER_MS)
        rc = err_set(e, ERR_INVALID, "heartbeat_period: must be at least 100ms");
    if (rc == 0 && spec->certificate_expiry < CERTIFICATE_EXPIRY_NS_MIN)
        rc = err_set(e, ERR_INVALID,
                     "certificate_expiry: minimum certificate expiry time is 1h0m0s");
    if (rc == 0)
        rc = validate_duration("certificate_expiry", spec->certificate_expiry, e);
    if (rc == 0 && (spec->data_path_port < 1024 || spec->data_path_port > 49151))
        rc = err_set(e, ERR_INVALID,
                     "data_path_port: %u is not between 1024 and 49151 (0 means 4789)",
                     spec->data_path_port);
    if (rc == 0)
        rc = check_encryption_port(spec->encryption_port, e);
    if (rc == 0 && spec->log_limit != 0 && spec->log_limit != -1 &&
        spec->log_limit < LOG_LIMIT_BYTES_MIN)
        rc = err_set(e, ERR_INVALID, "log_limit: must be at least 1MB, or none");
    if (rc == 0 && spec->feature_level_max > LEVEL_NEWEST)
        rc = err_set(e, ERR_INVALID,
                     "feature_level_max: this version of managerd knows levels up to %d, not %u",
                     LEVEL_NEWEST, spec->feature_level_max);
    if (rc == 0 && (unsigned)spec->volume_policy > SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH)
        rc = err_set(e, ERR_INVALID,
                     "volume_policy: the cluster's default can be wait or fresh; set failover on a "
                     "service that has a standby copy");
    if (rc == 0)
        rc = validate_strategy("strategy", spec->strategy, e);
    if (rc == 0)
        rc = check_pools(spec, e);
    if (rc == 0)
        rc = validate_https_settings(spec, e);
    if (rc == 0)
        rc = validate_floating(spec, a, e);
    if (rc == 0)
        *ret_spec = spec;
    return rc;
}

/* ---- secrets and configs ---- */

/* what: "secret" or "config". */
static int check_data(const char *what, const Skep__Annotations *a, size_t size, size_t size_max,
                      struct err *e)
{
    if (size == 0 || size > size_max)
        return err_set(e, ERR_INVALID,
                       "%s %.64s: data must be larger than 0 and at most %zu bytes, not %zu", what,
                       a != NULL ? a->name : "", size_max, size);
    return 0;
}

static int check_tree(const char *what, const char *name, const ProtobufCBinaryData *data,
                      struct err *e)
{
    CLEANUP_ARENA struct arena scratch = { 0 };
    const Skep__FileTree *tree = NULL;
    int rc = file_tree_read(&scratch, data->data, data->len, &tree, e);

    if (rc < 0)
        return err_wrap(e, rc, "%s %s", what, name);
    for (size_t i = 0; i < tree->n_entries; i++) {
        if (tree->entries[i]->data.len > 0)
            explicit_bzero(tree->entries[i]->data.data, tree->entries[i]->data.len);
    }
    return 0;
}

/* Checks the template of a secret or config. Errors that depend on the task are left to its
 * node. */
static int check_template(const char *what, const char *name, const char *driver,
                          const ProtobufCBinaryData *data, struct err *e)
{
    struct err why = { 0 };

    if (driver[0] == '\0')
        return 0;
    if (strcmp(driver, FILE_TREE_DRIVER) == 0)
        return check_tree(what, name, data, e);
    if (strcmp(driver, "golang") != 0)
        return err_set(e, ERR_INVALID,
                       "%s %s: unknown template driver \"%.64s\"; the only one is golang", what,
                       name, driver);
    return template_check((const char *)data->data, data->len, &why) < 0
               ? err_set(e, ERR_INVALID, "%s %s: %s", what, name, why.message)
               : 0;
}

int validate_file_annotations(const Skep__Annotations *given, struct err *e)
{
    int rc = validate_file_object_name("annotations", given->name, e);

    return rc == 0 ? validate_labels("annotations.labels", given->labels, given->n_labels, e) : rc;
}

int control_validate_secret(const Skep__SecretSpec *in, struct arena *a,
                            Skep__SecretSpec **ret_spec, struct err *e)
{
    int rc = check_data("secret", in->annotations, in->data.len, SECRET_BYTES_MAX, e);

    if (rc < 0)
        return rc;
    Skep__SecretSpec *spec = (Skep__SecretSpec *)message_clone_arena(a, &in->base);

    spec->annotations = validate_complete_annotations(spec->annotations, a);
    rc = validate_file_annotations(spec->annotations, e);
    if (rc == 0)
        rc = check_template("secret", spec->annotations->name, spec->template_driver, &spec->data,
                            e);
    if (rc == 0)
        *ret_spec = spec;
    return rc;
}

int control_validate_config(const Skep__ConfigSpec *in, struct arena *a,
                            Skep__ConfigSpec **ret_spec, struct err *e)
{
    int rc = check_data("config", in->annotations, in->data.len, CONFIG_BYTES_MAX, e);

    if (rc < 0)
        return rc;
    Skep__ConfigSpec *spec = (Skep__ConfigSpec *)message_clone_arena(a, &in->base);

    spec->annotations = validate_complete_annotations(spec->annotations, a);
    rc = validate_file_annotations(spec->annotations, e);
    if (rc == 0)
        rc = check_template("config", spec->annotations->name, spec->template_driver, &spec->data,
                            e);
    if (rc == 0)
        *ret_spec = spec;
    return rc;
}

Skep__ClusterSpec *control_cluster_defaults(struct arena *a)
{
    Skep__ClusterSpec *spec = MESSAGE_NEW(a, cluster_spec);

    spec->annotations = MESSAGE_NEW(a, annotations);
    spec->annotations->name = (char *)"default";
    spec->task_history_limit = 5;
    spec->heartbeat_period = 5 * TEXT_NS_PER_S;
    spec->certificate_expiry = 2160 * 3600 * TEXT_NS_PER_S;
    spec->snapshot_interval = 10000;
    spec->n_address_pools = 1;
    spec->address_pools = arena_array(a, 1, sizeof(char *));
    spec->address_pools[0] = (char *)"10.0.0.0/8";
    spec->subnet_size = 20;
    spec->data_path_port = 4789;
    return spec;
}
