#include "managerd/store/levels.h"

#include <stdio.h>
#include <string.h>

#include "common/assert.h"
#include "common/message.h"

/* ---- the table ---- */

/* clang-format off */
#define FIELD(MESSAGE, NAME) .message = &skep__##MESSAGE##__descriptor, .name = (NAME)
#define VALUE(ENUM, NAME) .values = &skep__##ENUM##__descriptor, .name = (NAME)
static const struct level_rule rules[] = {
    /* store_apply() takes the cluster's level from the transaction, never from an update. */
    { FIELD(cluster, "feature_level"), .level = LEVEL_2, .below = LEVEL_OMIT },
    { FIELD(transaction, "feature_level"), .level = LEVEL_2, .below = LEVEL_REFUSE, .text = "raising the feature level" },
    { FIELD(snapshot_record, "feature_level"), .level = LEVEL_2, .below = LEVEL_REFUSE, .text = "a snapshot with a feature level" },
    /* Old leaders can ignore these fields: they never raise the level. */
    { FIELD(cluster_spec, "feature_level_max"), .level = LEVEL_2, .below = LEVEL_KEEP },
    { FIELD(cluster_spec, "old_snapshots"), .level = LEVEL_2, .below = LEVEL_KEEP },
    { FIELD(node_description, "feature_level"), .level = LEVEL_2, .below = LEVEL_KEEP },
    /* Only tasks with fields of the same level depend on it. */
    { FIELD(node_description, "host_access"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(host_access, "allowed"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(host_access, "devices"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(host_access, "require_digest"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(host_access, "registries"), .level = LEVEL_4, .below = LEVEL_KEEP },
    /* Old leaders go by `degraded`, which says the same. */
    { FIELD(node_description, "disk_full"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(node_description, "disk_unknown"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(secret, "version"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "new data for a secret" },
    { FIELD(config, "version"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "new data for a config" },
    /* The members of these two fields. */
    { FIELD(file_version, "number"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(file_version, "last_number"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(file_version, "replaces_id"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(file_version, "rollout"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(file_version, "failure"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(file_rollout, "previous_id"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(file_rollout, "since_version"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(file_rollout, "started_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(file_rollout, "stack"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(file_rollout, "failure"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(cluster_spec, "external_cas"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--external-ca" },
    { FIELD(external_ca, "protocol"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(external_ca, "url"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(external_ca, "options"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(external_ca, "ca_cert"), .level = LEVEL_4, .below = LEVEL_KEEP },
    /* Managers only show the names; agents choose among them. */
    { FIELD(named_count, "names"), .level = LEVEL_2, .below = LEVEL_KEEP },
    { FIELD(container_spec, "oom_score_adj"), .level = LEVEL_2, .below = LEVEL_REFUSE, .text = "--oom-score-adj" },
    /* The scheduler keeps tasks with these fields off older agents (common/model/task_features.h). */
    { FIELD(container_spec, "no_new_privileges"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "NoNewPrivileges" },
    { FIELD(container_spec, "seccomp"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a seccomp mode" },
    { FIELD(container_spec, "seccomp_profile"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a seccomp profile" },
    { FIELD(container_spec, "apparmor"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "an AppArmor mode" },
    { FIELD(container_spec, "selinux_disable"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "an SELinux context" },
    { FIELD(container_spec, "selinux_user"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "an SELinux context" },
    { FIELD(container_spec, "selinux_role"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "an SELinux context" },
    { FIELD(container_spec, "selinux_type"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "an SELinux context" },
    { FIELD(container_spec, "selinux_level"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "an SELinux context" },
    { FIELD(container_spec, "devices"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--device" },
    { FIELD(container_spec, "device_cgroup_rules"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--device-cgroup-rule" },
    { FIELD(container_spec, "device_requests"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--gpus" },
    { FIELD(container_spec, "privileged"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--privileged" },
    { FIELD(container_spec, "pid_mode"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--pid" },
    { FIELD(container_spec, "ipc_mode"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--ipc" },
    { FIELD(container_spec, "uts_mode"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--uts" },
    { FIELD(container_spec, "userns_mode"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--userns" },
    { FIELD(container_spec, "cgroupns_mode"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--cgroupns" },
    { FIELD(container_spec, "cgroup_parent"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--cgroup-parent" },
    { FIELD(container_spec, "runtime"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--runtime" },
    { FIELD(container_spec, "unmask_system_paths"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "systempaths=unconfined" },
    { FIELD(container_spec, "apparmor_profile"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "an AppArmor profile" },
    { FIELD(device_request, "driver"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--gpus" },
    { FIELD(device_request, "count"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--gpus" },
    { FIELD(device_request, "device_ids"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--gpus" },
    { FIELD(device_request, "capabilities"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--gpus" },
    { FIELD(device_request, "options"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--gpus" },
    { FIELD(container_spec, "shm_size"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--shm-size" },
    { FIELD(container_spec, "stdin_once"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "StdinOnce" },
    { FIELD(cluster, "registry_logins"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a registry login" },
    { FIELD(cluster, "limited_tokens"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a limited join token" },
    { FIELD(node, "join_digest"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(limited_token, "id"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(limited_token, "hash"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(limited_token, "role"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(limited_token, "labels"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(limited_token, "description"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(limited_token, "created_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(limited_token, "expires_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(limited_token, "max_uses"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(limited_token, "uses"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(limited_token, "used_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(limited_token, "revoked_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(registry_login, "registry"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(registry_login, "username"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(registry_login, "auth"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(registry_login, "helper"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(registry_login, "renew_every"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(registry_login, "created_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(registry_login, "updated_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(registry_login, "attempted_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(registry_login, "error"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(service, "run_state"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "stopping a service" },
    { FIELD(service, "start_count"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "starting a service" },
    { FIELD(task, "start_count"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { VALUE(run_state, "RUN_ACTIVE"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(run_state, "RUN_STOPPED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(run_state, "RUN_PREPARED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(service_spec, "rebalance"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--rebalance" },
    { FIELD(service, "rebalance"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "rebalancing" },
    { VALUE(rebalance_mode, "REBALANCE_MANUAL"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(rebalance_mode, "REBALANCE_AUTO"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(rebalance_status, "state"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(rebalance_status, "number"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(rebalance_status, "started_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(rebalance_status, "automatic"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(rebalance_status, "by_load"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(rebalance_status, "move_limit"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(rebalance_status, "moved_count"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(rebalance_status, "moved"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(rebalance_status, "moving"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(rebalance_status, "message"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(rebalance_status, "since_version"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(rebalance_status, "spec_version"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(rebalance_status, "replicas_done"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(rebalance_status, "failure"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(rebalance_status__state, "RUNNING"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(rebalance_status__state, "COMPLETED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(rebalance_status__state, "FAILED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(rebalance_status__state, "CANCELLED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(rebalance_move, "slot"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(rebalance_move, "task_id"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(rebalance_move, "from_hostname"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(task_move, "rebalancing"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(rebalance_move, "to_hostname"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(rebalance_move, "reason"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(rebalance_move__reason, "REPLICAS"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(rebalance_move__reason, "SOFT_RULES"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(rebalance_move__reason, "PREFERENCE"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(rebalance_move__reason, "PACKING"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(rebalance_move__reason, "LOAD"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(service_spec, "schedule"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--schedule" },
    { FIELD(service, "schedule_status"), .level = LEVEL_4, .below = LEVEL_OMIT },
    /* These are stored only inside the two fields above. */
    { FIELD(schedule, "expression"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule, "time_zone"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule, "overlap"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule, "missed"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule, "deadline"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule, "history"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule_status, "planned"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule_status, "next_local"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule_status, "next_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule_status, "handled_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule_status, "error"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule_status, "run_count"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule_status, "runs"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule_run, "number"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule_run, "state"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule_run, "scheduled_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule_run, "scheduled_until"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule_run, "trigger_id"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule_run, "started_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule_run, "ended_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule_run, "task_id"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule_run, "exit_code"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(schedule_run, "error"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(schedule__overlap, "SKIP"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(schedule__overlap, "QUEUE"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(schedule__overlap, "REPLACE"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(schedule__overlap, "ALLOW"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(schedule__missed, "RUN_LAST"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(schedule__missed, "DROP"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(schedule_run__state, "WAITING"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(schedule_run__state, "RUNNING"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(schedule_run__state, "SUCCEEDED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(schedule_run__state, "FAILED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(schedule_run__state, "TIMED_OUT"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(schedule_run__state, "REPLACED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(schedule_run__state, "STOPPED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(schedule_run__state, "SKIPPED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(schedule_run__state, "MISSED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(container_spec, "domainname"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--domainname" },
    { FIELD(container_spec, "cpu_shares"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--cpu-shares" },
    { FIELD(container_spec, "cpuset_cpus"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--cpuset-cpus" },
    { FIELD(container_spec, "oom_kill_disable"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--oom-kill-disable" },
    { FIELD(container_spec, "storage_options"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--storage-opt" },
    { FIELD(container_spec, "runtime_annotations"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--annotation" },
    { FIELD(mount, "volume_subpath"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a volume subpath" },
    { FIELD(mount, "bind_read_only_nonrecursive"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "bind-recursive=writable" },
    { FIELD(mount, "bind_read_only_force_recursive"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "bind-recursive=readonly" },
    { FIELD(mount, "tmpfs_kernel_options"), .level = LEVEL_5, .below = LEVEL_REFUSE, .text = "the owner or relative size of a tmpfs" },
    { FIELD(mount, "tmpfs_options"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a tmpfs option" },
    { FIELD(resource_requirements, "swap_bytes"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--memory-swap" },
    { FIELD(resource_requirements, "swappiness"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--memory-swappiness" },
    { FIELD(optional_int, "value"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a swap setting" },
    /* The rules above refuse the fields that hold these values. */
    { VALUE(container_spec__seccomp, "SECCOMP_UNSET"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(container_spec__seccomp, "SECCOMP_DEFAULT"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(container_spec__seccomp, "SECCOMP_UNCONFINED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(container_spec__seccomp, "SECCOMP_CUSTOM"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(container_spec__app_armor, "APPARMOR_UNSET"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(container_spec__app_armor, "APPARMOR_DEFAULT"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(container_spec__app_armor, "APPARMOR_DISABLED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(service_spec, "depends_on"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--depends-on" },
    { FIELD(dependency, "service"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--depends-on" },
    { FIELD(dependency, "condition"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--depends-on" },
    { FIELD(dependency, "optional"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--depends-on" },
    { VALUE(dependency__condition, "STARTED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(dependency__condition, "HEALTHY"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(dependency__condition, "COMPLETED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(update_config, "progress_deadline"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a progress deadline" },
    { FIELD(update_config, "canary"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--update-canary" },
    { FIELD(update_status, "canary_pending"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(update_status, "awaits_promotion"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(service_spec, "fixed_restart_delay"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(node, "drain_deadline"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(task, "move"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(task_move, "from_task_id"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(task_move, "drain"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(task_move, "failures"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(task, "unready_at"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(task, "failures"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(restart_policy, "may_exit"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--restart no or on-failure" },
    { FIELD(task_spec, "network_of"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--network-of" },
    { FIELD(task, "awaits_dependencies"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(task, "network_owner"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(network_owner, "task_id"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(network_owner, "container_id"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(network_owner, "local_restarts"), .level = LEVEL_4, .below = LEVEL_OMIT },
    /* managerd/control/user.c checks the level itself. */
    { FIELD(cluster, "users"), .level = LEVEL_2, .below = LEVEL_OMIT },
    { FIELD(user, "name"), .level = LEVEL_2, .below = LEVEL_OMIT },
    { FIELD(user, "read_only"), .level = LEVEL_2, .below = LEVEL_OMIT },
    { FIELD(user, "created_at"), .level = LEVEL_2, .below = LEVEL_OMIT },
    { FIELD(user, "expires_at"), .level = LEVEL_2, .below = LEVEL_OMIT },
    { FIELD(user, "refused_until"), .level = LEVEL_2, .below = LEVEL_OMIT },
    { FIELD(network_attachment_config, "ipv4_address"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a fixed address (ipv4_address)" },
    { FIELD(cluster, "former_addresses"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(former_address, "network"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(former_address, "service"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(former_address, "address"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(constraint, "expression"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a constraint other than KEY==VALUE or KEY!=VALUE" },
    { FIELD(constraint, "weight"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--soft-constraint" },
    { FIELD(placement, "soft_constraints"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--soft-constraint" },
    { FIELD(node_spec, "max_tasks"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--max-tasks" },
    /* This field only affects how a constraint is shown. */
    { FIELD(constraint, "spaced"), .level = LEVEL_2, .below = LEVEL_OMIT },
    /* These fields are never stored: reads fill them in. */
    { FIELD(manager_status, "version"), .level = LEVEL_2, .below = LEVEL_KEEP },
    { FIELD(manager_status, "feature_level"), .level = LEVEL_2, .below = LEVEL_KEEP },
    { FIELD(task, "container_name"), .level = LEVEL_3, .below = LEVEL_REFUSE, .text = "a container in an attachable network" },
    /* These fields only affect what the Engine API shows. */
    { FIELD(service_spec, "form"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(service, "replaced_spec"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(cluster_spec, "log_entries_for_slow_followers"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(cluster_spec, "force_rotate"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { VALUE(task_cause, "CAUSE_EVICTED"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(container_spec, "ready_check"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a readiness check" },
    { FIELD(ready_check, "command"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a readiness check" },
    { FIELD(ready_check, "http"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a readiness check" },
    { FIELD(ready_check, "tcp_port"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a readiness check" },
    { FIELD(ready_check, "interval"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a readiness check" },
    { FIELD(ready_check, "timeout"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a readiness check" },
    { FIELD(ready_check, "retries"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a readiness check" },
    { FIELD(task_status, "unready"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(task_status, "ready_failure"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(task_status, "evicted"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(task_status, "local_restarts"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(cluster_spec, "strategy"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--strategy" },
    { FIELD(placement, "strategy"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--strategy" },
    { FIELD(placement, "affinities"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--affinity" },
    { VALUE(strategy, "STRATEGY_UNSET"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(strategy, "STRATEGY_SPREAD"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(strategy, "STRATEGY_BINPACK"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(strategy, "STRATEGY_RANDOM"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(cluster_spec, "no_fast_failover"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--fast-failover=false" },
    { FIELD(service_spec, "volume_policy"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--volume-policy" },
    { FIELD(service_spec, "volume_standby"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--volume-standby" },
    { FIELD(mount, "volume_policy"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a volume policy" },
    { FIELD(mount, "volume_standby"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a standby copy" },
    { FIELD(cluster_spec, "volume_policy"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--volume-policy" },
    { FIELD(task_spec, "stop_after_disconnect"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "--stop-after-disconnect" },
    { FIELD(service, "waits_by_default"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(task, "left_volume"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(task_delta, "left_volume"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(node, "machines"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(machine, "boot_id"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(machine, "fingerprint"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(machine, "hostname"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(machine, "address"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(machine, "settled"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(node_description, "host_id"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(object, "volume"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "managing volumes" },
    { VALUE(kind, "KIND_VOLUME"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "managing volumes" },
    /* The rules above refuse the fields that hold these fields and values. */
    { VALUE(volume_policy, "VOLUME_POLICY_UNSET"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(volume_policy, "VOLUME_POLICY_WAIT"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(volume_policy, "VOLUME_POLICY_FRESH"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(volume_policy, "VOLUME_POLICY_FAILOVER"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume, "id"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume, "meta"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume, "spec"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume, "holder"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume, "claims"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume, "size_bytes"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume, "backed_up_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume, "copies"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume, "operation"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume, "seen_on"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume, "missing"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume, "released"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume, "remote"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(left_volume, "name"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(left_volume, "hostname"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_spec, "annotations"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_host, "node_id"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_host, "hostname"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_host, "host_id"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_claim, "service"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_claim, "slot"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_copy, "id"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_copy, "role"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_copy, "host"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_copy, "taken_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_copy, "size_bytes"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(volume_copy__role, "INCOMING"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(volume_copy__role, "STANDBY"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(volume_copy__role, "MOVED_AWAY"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(volume_copy__role, "SUPERSEDED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_operation, "holds_tasks"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_operation, "id"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_operation, "type"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_operation, "phase"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_operation, "source"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_operation, "target"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_operation, "copy_id"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_operation, "automatic"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_operation, "started_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_operation, "ended_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_operation, "taken_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_operation, "error"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_operation, "failures"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(volume_operation__type, "MOVE"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(volume_operation__type, "FAILOVER"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(volume_operation__type, "REFRESH"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(volume_operation__phase, "COPYING"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(volume_operation__phase, "STOPPING"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(volume_operation__phase, "SYNCING"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(volume_operation__phase, "ACTIVATING"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(volume_operation__phase, "ENDED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_copy, "in_engine"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume_copy, "removing"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume, "last_move"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume, "standby_error"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(volume, "drain_error"), .level = LEVEL_4, .below = LEVEL_KEEP },
    /* The store derives histories from LEVEL_4 on; no transaction contains one. */
    { FIELD(transaction, "origin"), .level = LEVEL_4, .below = LEVEL_OMIT },
    { FIELD(object, "history"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a history" },
    { VALUE(kind, "KIND_HISTORY"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "a history" },
    { FIELD(origin, "author"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(origin, "batch"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(origin, "restores"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(origin, "stack"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(origin, "expect_changed"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(history, "id"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(history, "meta"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(history, "stack"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(history, "entries"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(history, "changed"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(history_entry, "number"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(history_entry, "created_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(history_entry, "author"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(history_entry, "batch"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(history_entry, "cause"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(history_entry, "restores"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(history_entry, "members"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(history_member, "name"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(history_member, "service_id"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(history_member, "spec_version"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(history_member, "number"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(history_member, "changed"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(history_member, "outcome"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(history_member, "message"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(history_entry__cause, "UPDATE"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(history_entry__cause, "CREATE"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(history_entry__cause, "ROLLBACK"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(history_entry__cause, "AUTOMATIC_ROLLBACK"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(history_entry__cause, "UPGRADE"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(outcome, "OUTCOME_APPLIED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(outcome, "OUTCOME_IN_PROGRESS"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(outcome, "OUTCOME_COMPLETED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(outcome, "OUTCOME_PAUSED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(outcome, "OUTCOME_ROLLED_BACK"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { VALUE(outcome, "OUTCOME_SUPERSEDED"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(object, "image"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "building or pushing an image" },
    { VALUE(kind, "KIND_IMAGE"), .level = LEVEL_4, .below = LEVEL_REFUSE, .text = "building or pushing an image" },
    /* The rules above refuse the object that has these fields. */
    { FIELD(image, "id"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(image, "meta"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(image, "name"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(image, "reference"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(image, "platform"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(image, "size_bytes"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(image, "keepers"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(image, "tagged_at"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(image, "pushed"), .level = LEVEL_4, .below = LEVEL_KEEP },
    /* Managers only show these fields. */
    { FIELD(node_network, "closed_ports"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(closed_ports, "service_id"), .level = LEVEL_4, .below = LEVEL_KEEP },
    { FIELD(closed_ports, "reason"), .level = LEVEL_4, .below = LEVEL_KEEP },

    { FIELD(node_description, "shutting_down"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(container_spec, "on_unhealthy"), .level = LEVEL_5, .below = LEVEL_REFUSE, .text = "--on-unhealthy" },
    { VALUE(unhealthy_action, "UNHEALTHY_DEFAULT"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(unhealthy_action, "UNHEALTHY_RESTART"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(unhealthy_action, "UNHEALTHY_REPORT"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(task_status, "unhealthy"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(task_status, "last_resort"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(task_status, "login_refused"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(task_status, "reason"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(task_status, "awaited"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(update_status, "reason"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(update_status, "awaited"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(node_status, "reason"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(awaited, "service"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(awaited, "task_id"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(file_version, "failed_number"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(service, "deployed_version"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(service, "rolled_back_version"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(file_rollout, "failing_ids"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(history_entry, "scaling"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(task_status, "volumes"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(container_status, "inherited_at"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(task_spec, "restart_count"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(task_spec, "volume_generation"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(task, "volumes"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(task, "former_container_id"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(task, "former_node_id"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(task, "keeps_volumes"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(volume, "anonymous"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(service, "volumes"), .level = LEVEL_5, .below = LEVEL_REFUSE, .text = "taking over anonymous volumes" },
    { FIELD(replica_volume, "slot"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(replica_volume, "node_id"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(replica_volume, "generation"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(replica_volume, "target"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(replica_volume, "name"), .level = LEVEL_5, .below = LEVEL_KEEP },

    { FIELD(service_spec, "volume_failover_after"), .level = LEVEL_5, .below = LEVEL_REFUSE, .text = "--volume-failover-after" },
    { FIELD(volume, "mark"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(volume, "loss"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(volume, "reset_at"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(volume, "returned"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(volume_copy, "identity"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(volume_copy, "generation"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(volume_copy, "absent"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(volume_mark, "identity"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(volume_mark, "generation"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(volume_mark, "wanted_generation"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(volume_mark, "filled"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(volume_mark, "has_copy"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(volume_operation, "forced"), .level = LEVEL_5, .below = LEVEL_REFUSE, .text = "failover --from" },
    { FIELD(volume_operation, "aside_id"), .level = LEVEL_5, .below = LEVEL_REFUSE, .text = "failover --from" },
    { FIELD(volume_operation, "cancelled"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(service_spec, "https"), .level = LEVEL_5, .below = LEVEL_REFUSE, .text = "--https" },
    { FIELD(cluster_spec, "https"), .level = LEVEL_5, .below = LEVEL_REFUSE, .text = "a setting of HTTPS" },
    { FIELD(cluster, "acme_account"), .level = LEVEL_5, .below = LEVEL_REFUSE, .text = "an ACME account" },
    { FIELD(object, "certificate"), .level = LEVEL_5, .below = LEVEL_REFUSE, .text = "a certificate" },
    { VALUE(kind, "KIND_CERTIFICATE"), .level = LEVEL_5, .below = LEVEL_REFUSE, .text = "a certificate" },
    { FIELD(node_description, "no_proxy"), .level = LEVEL_5, .below = LEVEL_OMIT },
    { FIELD(https_spec, "routes"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(https_spec, "redirects"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(https_spec, "certificate"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(https_spec, "basic_auth"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(https_spec, "allow"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(https_settings, "acme_directory"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(https_settings, "acme_dns_hook"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(https_settings, "trusted_proxies"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(https_settings, "proxy_protocol"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(acme_account, "key_pem"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(acme_account, "thumbprint"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(certificate, "id"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(certificate, "meta"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(certificate, "name"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(certificate, "key_pem"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(certificate, "chain_pem"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(certificate, "not_before"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(certificate, "not_after"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(certificate, "directory"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(certificate, "attempt_at"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(certificate, "failures"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(certificate, "failing_since"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(certificate, "reason"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(certificate, "error"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(certificate, "attempt_settings"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(object, "receiver"), .level = LEVEL_5, .below = LEVEL_REFUSE, .text = "a receiver of messages" },
    { VALUE(kind, "KIND_RECEIVER"), .level = LEVEL_5, .below = LEVEL_REFUSE, .text = "a receiver of messages" },
    { FIELD(receiver, "id"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(receiver, "meta"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(receiver, "name"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(receiver, "url"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(receiver, "type"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(receiver, "after"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(receiver, "mail_from"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(receiver, "mail_to"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(receiver, "notices"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(receiver, "dropped"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(receiver, "error"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(notice, "problem"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(notice, "announced"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(problem, "code"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(problem, "severity"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(problem, "kind"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(problem, "id"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(problem, "name"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(problem, "summary"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(problem, "detail"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(problem, "started_at"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(problem, "ended_at"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(problem__severity, "NOTICE"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(problem__severity, "WARNING"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(problem__severity, "CRITICAL"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(service_spec, "backup"), .level = LEVEL_5, .below = LEVEL_REFUSE, .text = "a setting of backups" },
    { FIELD(object, "backup_repository"), .level = LEVEL_5, .below = LEVEL_REFUSE, .text = "a backup repository" },
    { VALUE(kind, "KIND_BACKUP_REPOSITORY"), .level = LEVEL_5, .below = LEVEL_REFUSE, .text = "a backup repository" },
    { FIELD(object, "backup_run"), .level = LEVEL_5, .below = LEVEL_REFUSE, .text = "a backup repository" },
    { VALUE(kind, "KIND_BACKUP_RUN"), .level = LEVEL_5, .below = LEVEL_REFUSE, .text = "a backup repository" },
    { FIELD(backup_spec, "before"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_spec, "dump"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_spec, "schedule"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_spec, "volumes"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_access, "repository"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_access, "password"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_access, "env"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_access, "repository_id"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_access, "key_id"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_item, "type"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_item, "path"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_item, "name"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_item, "stack"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_item, "service"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_item, "slot"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_item, "hostname"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_item__type, "STATE"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_item__type, "VOLUME"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_item__type, "FOLDER"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_item__type, "DUMP"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_item__type, "IMAGE"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_snapshot, "id"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_snapshot, "item"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_snapshot, "run_id"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_snapshot, "taken_at"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_snapshot, "size_bytes"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_snapshot, "description"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_snapshot, "id_range"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_record, "item"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_record, "first_seen_at"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_record, "tried_at"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_record, "succeeded_at"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_record, "checked_at"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_record, "snapshot_id"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_record, "size_bytes"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_record, "error"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_repository, "id"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_repository, "meta"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_repository, "access"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_repository, "node_password"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_repository, "node_key_id"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_repository, "schedule"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_repository, "time_zone"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_repository, "keep"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_repository, "rehearsal"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_repository, "configured_at"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_repository, "records"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_repository, "error"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_repository, "checked_at"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_repository, "check_error"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_step, "action"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_step, "state"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_step, "group"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_step, "snapshot"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_step, "node_id"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_step, "volume_id"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_step, "service_ids"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_step, "copy_id"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_step, "aside"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_step, "attempts"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_step, "started_at"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_step, "added_bytes"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_step, "error"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_step__action, "PREPARE"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_step__action, "UPLOAD"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_step__action, "COMPLETE"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_step__action, "PRUNE"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_step__action, "CHECK"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_step__action, "VERIFY"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_step__action, "FETCH"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_step__action, "STOP"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_step__action, "ACTIVATE"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_step__action, "START"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_step__action, "DISCARD"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_step__state, "WAITING"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_step__state, "RUNNING"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_step__state, "DONE"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_step__state, "FAILED"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_step__state, "SKIPPED"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_run, "id"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_run, "meta"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_run, "type"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_run, "steps"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_run, "scheduled"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_run, "cancelled"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_run, "started_at"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_run, "ended_at"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_run, "error"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_run, "notes"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { FIELD(backup_run, "interrupted_hosts"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_run__type, "BACKUP"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_run__type, "CHECK"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_run__type, "RESTORE"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(backup_run__type, "RECOVERY"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(volume_loss, "LOSS_NONE"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(volume_loss, "LOSS_REMOVED"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(volume_loss, "LOSS_UNREADABLE"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(volume_loss, "LOSS_OTHER"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(volume_loss, "LOSS_OLDER"), .level = LEVEL_5, .below = LEVEL_KEEP },
    { VALUE(volume_loss, "LOSS_EMPTY"), .level = LEVEL_5, .below = LEVEL_KEEP },
};
#undef FIELD
#undef VALUE
/* clang-format on */

const struct level_rule *level_rules(size_t *ret_count)
{
    *ret_count = sizeof(rules) / sizeof(rules[0]);
    return rules;
}

/* ---- whose level ---- */

uint32_t level_of_cluster(const struct store *s)
{
    const Skep__Cluster *cluster = store_cluster(s);

    return cluster != NULL && cluster->feature_level != 0 ? cluster->feature_level : LEVEL_1;
}

uint32_t level_of_node(const Skep__Node *node)
{
    const Skep__NodeDescription *d = node->description;

    return d != NULL && d->feature_level != 0 ? d->feature_level : LEVEL_1;
}

/* ---- messages against the table ---- */

/* State of a walk that fits a message to a level or, at level 0, only finds the level it needs. */
struct fitting {
    uint32_t level, needed;
    struct err *e;
};

/* Finds the rule for a field or an enum value. type: a message's or an enum's descriptor. name
 * NULL: any rule of the type. */
static const struct level_rule *find_rule(const void *type, const char *name)
{
    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
        const struct level_rule *r = &rules[i];

        if ((r->message == type || r->values == type) &&
            (name == NULL || strcmp(r->name, name) == 0))
            return r;
    }
    return NULL;
}

/* Applies one rule: refuses the value, or sets *ret_omit if it has to be cleared. */
static int judge(struct fitting *f, const struct level_rule *r, bool *ret_omit)
{
    *ret_omit = false;
    if (r == NULL || r->below == LEVEL_KEEP)
        return 0;
    f->needed = MAX(f->needed, r->level);
    if (f->level == 0 || r->level <= f->level)
        return 0;
    *ret_omit = r->below == LEVEL_OMIT;
    return *ret_omit
               ? 0
               : err_set(f->e, ERR_PRECONDITION, "%s needs feature level %u; the cluster has %u",
                         r->text, r->level, f->level);
}

static int fit_message(struct fitting *f, ProtobufCMessage *m);

static int fit_values(struct fitting *f, ProtobufCMessage *m, const ProtobufCFieldDescriptor *field)
{
    size_t count = message_field_count(m, field);

    for (size_t i = 0; i < count; i++) {
        int32_t *value = message_field_at(m, field, i);
        const ProtobufCEnumValue *known =
            protobuf_c_enum_descriptor_get_value(field->descriptor, *value);
        bool omit;
        int rc = known == NULL ? 0 : judge(f, find_rule(field->descriptor, known->name), &omit);

        if (rc < 0)
            return rc;
        if (known != NULL && omit)
            *value = 0;
    }
    return 0;
}

static int fit_messages(struct fitting *f, ProtobufCMessage *m,
                        const ProtobufCFieldDescriptor *field)
{
    size_t count = message_field_count(m, field);
    int rc = 0;

    for (size_t i = 0; i < count && rc == 0; i++)
        rc = fit_message(f, *(ProtobufCMessage **)message_field_at(m, field, i));
    return rc;
}

/* Fits m and its submessages. The recursion is bounded by the nesting in proto/. */
static int fit_message(struct fitting *f, ProtobufCMessage *m)
{
    const ProtobufCMessageDescriptor *d = m->descriptor;
    bool any = find_rule(d, NULL) != NULL, omit;
    int rc = 0;

    for (unsigned i = 0; i < d->n_fields && rc == 0; i++) {
        const ProtobufCFieldDescriptor *field = &d->fields[i];

        if (any && message_field_count(m, field) > 0) {
            rc = judge(f, find_rule(d, field->name), &omit);
            if (rc == 0 && omit)
                message_field_clear(m, field);
        }
        if (rc == 0 && field->type == PROTOBUF_C_TYPE_MESSAGE)
            rc = fit_messages(f, m, field);
        else if (rc == 0 && field->type == PROTOBUF_C_TYPE_ENUM &&
                 find_rule(field->descriptor, NULL) != NULL)
            rc = fit_values(f, m, field);
    }
    return rc;
}

int level_fit(ProtobufCMessage *m, uint32_t level, struct err *e)
{
    struct fitting f = { .level = level, .e = e };

    ASSERT(level >= LEVEL_1);
    return level >= LEVEL_NEWEST ? 0 : fit_message(&f, m);
}

uint32_t level_needed(const ProtobufCMessage *m)
{
    struct fitting f = { .needed = LEVEL_1 };
    int rc = fit_message(&f, (ProtobufCMessage *)(uintptr_t)m); /* changes nothing at level 0 */

    ASSERT(rc == 0);
    return f.needed;
}

/* ---- raising ---- */

bool level_raise(const struct store *s, const struct level_member *members, size_t count,
                 struct store_tx *tx)
{
    const Skep__Cluster *cluster = store_cluster(s);
    uint32_t level = store_known_level(s); /* members may no longer include this leader */

    if (cluster == NULL)
        return false;
    if (cluster->spec->feature_level_max != 0)
        level = MIN(level, cluster->spec->feature_level_max);
    for (size_t i = 0; i < count; i++)
        level = members[i].silent ? LEVEL_1 : MIN(level, members[i].level);
    if (level <= level_of_cluster(s))
        return false;
    store_tx_raise(tx, level);
    return true;
}

/* Returns the member that blocks this level: the first that is too old, else a silent one. */
static const struct level_member *in_the_way(const struct level_member *members, size_t count,
                                             uint32_t level)
{
    const struct level_member *silent = NULL;

    for (size_t i = 0; i < count; i++) {
        if (members[i].silent)
            silent = &members[i];
        else if (members[i].level < level)
            return &members[i];
    }
    return silent;
}

void level_explain(const struct store *s, const struct level_member *members, size_t count,
                   char *ret_text, size_t size)
{
    const Skep__Cluster *cluster = store_cluster(s);
    uint32_t next = level_of_cluster(s) + 1;
    uint32_t max = cluster != NULL ? cluster->spec->feature_level_max : 0;
    const struct level_member *who = in_the_way(members, count, next);

    ret_text[0] = '\0';
    if (next > LEVEL_NEWEST)
        return;
    if (who != NULL && !who->silent)
        (void)snprintf(ret_text, size, "manager %s runs version %s, which is too old; upgrade it",
                       who->name, who->version);
    else if (who != NULL)
        (void)snprintf(ret_text, size, "manager %s is not heard; start it, or demote its node",
                       who->name);
    else if (max != 0 && max < next)
        (void)snprintf(ret_text, size,
                       "held back; 'ctl swarm update --feature-level auto' ends it");
    else
        (void)snprintf(ret_text, size, "it rises by itself in a moment");
}
