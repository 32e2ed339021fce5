#include "managerd/access/core/fields.h"

#include <string.h>

#include "common/message.h"
#include "managerd/access/core/scope.h"

/* specs.c, mounts.c, references.c and changes.c restrict the values of some of these. */
static const struct {
    const char *message;
    const char *fields;
} allowed[] = {
    { "KeyValue", "key value" },
    { "Annotations", "name labels" },
    { "Driver", "name options" },
    { "ServiceSpec", "annotations task replicated global replicated_job global_job update rollback "
                     "endpoint schedule rebalance depends_on form fixed_restart_delay never_pulls "
                     "volume_policy volume_standby volume_failover_after https backup mirror" },
    { "MirrorWish", "name size_bytes" },
    { "TaskSpec", "container resources restart placement log_driver networks force_update "
                  "stop_after_disconnect network_of restart_count volume_generation" },
    { "ContainerSpec",
      "image labels command args hostname domainname env dir user groups tty open_stdin stdin_once "
      "read_only init stop_signal stop_grace_period healthcheck ready_check on_unhealthy mounts "
      "secrets configs hosts dns_nameservers dns_search dns_options sysctls cap_add cap_drop "
      "registry_auth ulimits oom_score_adj no_new_privileges seccomp apparmor shm_size cpu_shares "
      "cpuset_cpus" },
    { "Mount", "type source target read_only bind_create bind_nonrecursive "
               "bind_read_only_force_recursive volume_nocopy volume_labels volume_driver "
               "volume_subpath volume_policy volume_standby tmpfs_size_bytes tmpfs_mode "
               "tmpfs_options tmpfs_kernel_options volume_unmirrored volume_sync volume_shared" },
    { "SecretReference", "secret_id secret_name file" },
    { "ConfigReference", "config_id config_name file" },
    { "FileTarget", "name uid gid mode" },
    { "HealthConfig", "test interval timeout retries start_period start_interval" },
    { "ReadyCheck", "command http tcp_port interval timeout retries" },
    { "ResourceRequirements", "limits reservations swap_bytes swappiness" },
    { "Resources", "nano_cpus memory_bytes pids" },
    { "OptionalInt", "value" },
    { "RestartPolicy", "condition delay max_attempts window may_exit" },
    { "Placement",
      "constraints soft_constraints preferences strategy affinities platforms max_replicas" },
    { "Constraint", "key not_equal value spaced expression weight" },
    { "SpreadPreference", "descriptor" },
    { "Platform", "architecture os" },
    { "NetworkAttachmentConfig", "target aliases ipv4_address" },
    { "ReplicatedMode", "replicas" },
    { "ReplicatedJobMode", "max_concurrent total_completions" },
    { "UpdateConfig", "parallelism delay failure_action monitor max_failure_ratio_ppm order "
                      "progress_deadline canary" },
    { "EndpointSpec", "mode ports" },
    { "PortConfig", "name protocol target_port published_port publish_mode host_ip source" },
    { "Schedule", "expression time_zone overlap missed deadline history" },
    { "Dependency", "service condition optional" },
    { "HttpsSpec",
      "routes redirects certificate basic_auth allow sticky strip_prefix headers task_tls "
      "hide_password wait compress http2 error_page maintenance_page" },
    { "BackupSpec", "before dump schedule volumes check drill" },
    { "NetworkSpec", "annotations driver ipv6 internal attachable ipam scope" },
    { "IpamConfig", "subnet range gateway reserved" },
    { "SecretSpec", "annotations data template_driver" },
    { "ConfigSpec", "annotations data template_driver" },
};

static const char *allowed_fields(const ProtobufCMessage *m)
{
    for (size_t i = 0; i < ARRAY_LEN(allowed); i++) {
        if (strcmp(allowed[i].message, m->descriptor->short_name) == 0)
            return allowed[i].fields;
    }
    return "";
}

/* Returns the path of the first field that is set but not allowed, or NULL. */
static const char *find_unlisted(struct arena *a, const ProtobufCMessage *m)
{
    const char *names = allowed_fields(m);

    if (m->n_unknown_fields > 0)
        return arena_printf(a, "(unknown field %u)", m->unknown_fields[0].tag);
    for (unsigned i = 0; i < m->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &m->descriptor->fields[i];
        size_t count = message_field_count(m, f);

        if (count > 0 && !scope_word_is_in(f->name, names))
            return f->name;
        for (size_t k = 0; f->type == PROTOBUF_C_TYPE_MESSAGE && k < count; k++) {
            ProtobufCMessage **child = message_field_at((ProtobufCMessage *)m, f, k);
            const char *path = find_unlisted(a, *child);

            if (path != NULL && f->label == PROTOBUF_C_LABEL_REPEATED)
                return arena_printf(a, "%s[%zu].%s", f->name, k, path);
            if (path != NULL)
                return arena_printf(a, "%s.%s", f->name, path);
        }
    }
    return NULL;
}

int access_check_fields(const ProtobufCMessage *spec, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const char *path = find_unlisted(&a, spec);

    return path == NULL ? 0 : scope_refuse(path, "this field", e);
}
