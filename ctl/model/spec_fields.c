/* Has one row for each field of the specs of networks, secrets, configs, nodes and the cluster. */
#include "ctl/model/convert.h"
#include "ctl/model/specs.h"

/* clang-format off */
const struct field annotation_fields[] = {
    FIELD("Name", "name"),
    FIELD("Labels", "labels", .flags = FIELD_ALWAYS),
    { 0 },
};

const struct field driver_fields[] = {
    FIELD("Name", "name"),
    FIELD("Options", "options"),
    { 0 },
};

/* ---- networks ---- */

static const struct field network_driver_fields[] = {
    FIELD("Driver", "name"),
    FIELD("Options", "options"),
    { 0 },
};
static const struct field subnet_fields[] = {
    FIELD("Subnet", "subnet"),
    FIELD("IPRange", "range"),
    FIELD("Gateway", "gateway"),
    FIELD("AuxiliaryAddresses", "reserved"),
    { 0 },
};
static const struct field ipam_fields[] = {
    FIELD("Config", "ipam", .fields = subnet_fields),
    /* The engine applies these to a host's network; json_check_network_spec() checks them for the
     * cluster's. */
    FIELD("Driver", NULL, .read = fields_skip),
    FIELD("Options", NULL, .read = fields_skip),
    { 0 },
};
static const struct field config_from_fields[] = { FIELD("Network", "config_from"), { 0 } };
const struct field network_spec_fields[] = {
    ANNOTATIONS,
    FIELD("DriverConfiguration", "driver", .fields = network_driver_fields, .flags = FIELD_INLINE),
    FIELD("Scope", "scope"),
    FIELD("EnableIPv4", NULL, .read = fields_skip), /* json_check_network_spec() checks it */
    FIELD("EnableIPv6", "ipv6"),
    FIELD("IPAM", NULL, .fields = ipam_fields),
    FIELD("Internal", "internal"),
    FIELD("Attachable", "attachable"),
    FIELD("Ingress", "ingress"),
    FIELD("ConfigFrom", NULL, .fields = config_from_fields),
    FIELD("ConfigOnly", "config_only"),
    FIELD("CheckDuplicate", NULL, .read = fields_skip), /* names are always unique */
    { 0 },
};

/* ---- secrets and configs ---- */

static const struct field templating_fields[] = {
    FIELD("Name", "template_driver"),
    REFUSED_FIELD("Options", "{}", "the template driver has no options"),
    { 0 },
};
const struct field secret_spec_fields[] = {
    ANNOTATIONS,
    FIELD("Data", "data", .write = write_nothing),
    REFUSED_FIELD("Driver", "*Driver", "there are no secret drivers"),
    FIELD("Templating", NULL, .fields = templating_fields),
    { 0 },
};
const struct field config_spec_fields[] = {
    ANNOTATIONS,
    FIELD("Data", "data", .flags = FIELD_ALWAYS),
    FIELD("Templating", NULL, .fields = templating_fields),
    { 0 },
};

/* ---- volumes ---- */

const struct field volume_spec_fields[] = { ANNOTATIONS, { 0 } };
const struct field mirror_spec_fields[] = {
    ANNOTATIONS,
    INTERNAL_FIELD("size_bytes", "the leader derives it from the services"),
    { 0 },
};

/* ---- nodes ---- */

const struct field node_spec_fields[] = {
    ANNOTATIONS,
    FIELD("Role", "desired_role", .words = words_roles),
    FIELD("Availability", "availability", .words = words_availabilities),
    FIELD("MaxTasks", "max_tasks", .flags = FIELD_EXTENSION),
    { 0 },
};

/* ---- the cluster ---- */

static const struct field orchestration_fields[] = {
    FIELD("TaskHistoryRetentionLimit", "task_history_limit", .flags = FIELD_ALWAYS, .type = "*i"),
    { 0 },
};
static const struct field raft_fields[] = {
    FIELD("SnapshotInterval", "snapshot_interval", .flags = FIELD_ALWAYS),
    FIELD("KeepOldSnapshots", "old_snapshots", .shown_for_zero = 1, .type = "*i"),
    FIELD("LogEntriesForSlowFollowers", "log_entries_for_slow_followers", .shown_for_zero = 500),
    /* These are fixed: json_check_cluster_spec() refuses other values. */
    FIELD("ElectionTick", NULL, .shown_for_zero = 10, .type = "i"),
    FIELD("HeartbeatTick", NULL, .shown_for_zero = 1, .type = "i"),
    { 0 },
};
static const struct field dispatcher_fields[] = {
    FIELD("HeartbeatPeriod", "heartbeat_period", .flags = FIELD_ALWAYS, .type = "d"),
    { 0 },
};
const struct field external_ca_fields[] = {
    FIELD("Protocol", "protocol", .flags = FIELD_ALWAYS),
    FIELD("URL", "url", .flags = FIELD_ALWAYS),
    FIELD("Options", "options"),
    FIELD("CACert", "ca_cert", .flags = FIELD_ALWAYS),
    { 0 },
};
static const struct field ca_fields[] = {
    FIELD("NodeCertExpiry", "certificate_expiry", .flags = FIELD_ALWAYS, .type = "d"),
    FIELD("ExternalCAs", "external_cas", .fields = external_ca_fields),
    /* These ask for a new root CA, and are not part of the stored spec. */
    FIELD("SigningCACert", NULL, .read = fields_skip),
    FIELD("SigningCAKey", NULL, .read = fields_skip),
    FIELD("ForceRotate", "force_rotate"),
    { 0 },
};
static const struct field task_defaults_fields[] = {
    FIELD("LogDriver", "log_driver", .fields = driver_fields),
    { 0 },
};
static const struct field encryption_fields[] = {
    FIELD("AutoLockManagers", "autolock", .flags = FIELD_ALWAYS),
    { 0 },
};
static const struct field floating_settings_fields[] = {
    INTERNAL_FIELD("addresses", "only `ctl cluster update` sets it"),
    INTERNAL_FIELD("hook", "only `ctl cluster update` sets it"),
    { 0 },
};

static const struct field https_settings_fields[] = {
    INTERNAL_FIELD("acme_directory", "only `ctl cluster update` sets it"),
    INTERNAL_FIELD("acme_dns_hook", "only `ctl cluster update` sets it"),
    INTERNAL_FIELD("trusted_proxies", "only `ctl cluster update` sets it"),
    INTERNAL_FIELD("proxy_protocol", "only `ctl cluster update` sets it"),
    { 0 },
};
#define SECTION(key, rows) FIELD(key, NULL, .fields = (rows), .flags = FIELD_ALWAYS, .type = "s")
const struct field cluster_spec_fields[] = {
    ANNOTATIONS,
    SECTION("Orchestration", orchestration_fields),
    SECTION("Raft", raft_fields),
    SECTION("Dispatcher", dispatcher_fields),
    SECTION("CAConfig", ca_fields),
    SECTION("TaskDefaults", task_defaults_fields),
    SECTION("EncryptionConfig", encryption_fields),
    INTERNAL_FIELD("address_pools", "Docker shows it beside the spec, as DefaultAddrPool"),
    INTERNAL_FIELD("subnet_size", "Docker shows it beside the spec, as SubnetSize"),
    INTERNAL_FIELD("data_path_port", "Docker shows it beside the spec, as DataPathPort"),
    INTERNAL_FIELD("feature_level_max", "only `ctl cluster update` sets it"),
    INTERNAL_FIELD("strategy", "only `ctl swarm` sets it"),
    INTERNAL_FIELD("encrypt_networks", "only `ctl swarm` sets it"),
    INTERNAL_FIELD("encryption_port", "only `ctl swarm` sets it"),
    INTERNAL_FIELD("log_limit", "only `ctl cluster update` sets it"),
    INTERNAL_FIELD("image_notice", "only `ctl cluster update` sets it"),
    INTERNAL_FIELD("healing", "only `ctl swarm` sets it"),
    INTERNAL_FIELD("no_fast_failover", "only `ctl swarm` sets it"),
    FIELD("", "floating", .fields = floating_settings_fields, .internal = "only `ctl cluster update` sets it"),
    INTERNAL_FIELD("volume_policy", "only `ctl swarm` sets it"),
    FIELD("", "https", .fields = https_settings_fields, .internal = "only `ctl cluster update` sets it"),
    { 0 },
};
/* clang-format on */
