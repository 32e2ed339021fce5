#include "common/model/task_features.h"

#include <stdbool.h>

#include "common/model/folder_volume.h"
#include "common/model/host_access.h"
#include "common/model/image_name.h"
#include "common/model/level.h"

static void need_agent(struct task_features *f, bool used, uint32_t level, const char *reason)
{
    if (used && level > f->agent_level) {
        f->agent_level = level;
        f->agent_reason = reason;
    }
}

static void need_engine(struct task_features *f, unsigned release, unsigned api, const char *reason)
{
    need_agent(f, true, LEVEL_4, reason);
    if (api > f->engine_api) {
        f->engine_release = release;
        f->engine_api = api;
        f->engine_reason = reason;
    }
}

static void add_mount(struct task_features *f, const Skep__Mount *m)
{
    if (folder_volume_is_part(m))
        need_agent(f, true, LEVEL_6, "a file or subfolder of a project's stored folder");
    else if (m->volume_subpath[0] != '\0')
        need_engine(f, 26, 145, "a volume subpath");
    if (m->bind_read_only_force_recursive)
        need_engine(f, 25, 144, "bind-recursive=readonly");
    /* Engines before 25 leave submounts writable in any case. */
    need_agent(f, m->bind_read_only_nonrecursive, LEVEL_4, "bind-recursive=writable");
    need_agent(f, m->n_tmpfs_options > 0, LEVEL_4, "a tmpfs option");
    need_agent(f, m->n_tmpfs_kernel_options > 0, LEVEL_5, "the owner or relative size of a tmpfs");
    need_agent(f, m->volume_sync, LEVEL_7, "a volume with synchronous writes");
    need_agent(f, m->volume_shared, LEVEL_8, "a volume with shared files");
}

static void add_container(struct task_features *f, const Skep__ContainerSpec *c)
{
    need_agent(f, c->oom_score_adj != 0, LEVEL_2, "--oom-score-adj");
    need_agent(f, c->no_new_privileges, LEVEL_4, "NoNewPrivileges");
    need_agent(f, c->seccomp > SKEP__CONTAINER_SPEC__SECCOMP__SECCOMP_DEFAULT, LEVEL_4,
               "a seccomp mode");
    need_agent(f, c->apparmor > SKEP__CONTAINER_SPEC__APP_ARMOR__APPARMOR_DEFAULT, LEVEL_4,
               "an AppArmor mode");
    need_agent(f,
               c->selinux_disable || c->selinux_user[0] != '\0' || c->selinux_role[0] != '\0' ||
                   c->selinux_type[0] != '\0' || c->selinux_level[0] != '\0',
               LEVEL_4, "an SELinux context");
    need_agent(f, c->apparmor_profile[0] != '\0', LEVEL_4, "an AppArmor profile");
    need_agent(f, host_access_used(c), LEVEL_4, "a device or privilege of the host");
    for (size_t i = 0; i < c->n_devices; i++) {
        if (host_access_is_cdi(c->devices[i]))
            need_engine(f, 25, 144, "a CDI device");
    }
    need_agent(f, image_name_is_cluster(c->image), LEVEL_4, "an image of the cluster");
    need_agent(f, c->ready_check != NULL, LEVEL_4, "a readiness check");
    need_agent(f, c->on_unhealthy == SKEP__UNHEALTHY_ACTION__UNHEALTHY_REPORT, LEVEL_5,
               "--on-unhealthy");
    need_agent(f, c->stdin_once, LEVEL_4, "StdinOnce");
    need_agent(f, c->shm_size != 0, LEVEL_4, "--shm-size");
    need_agent(f, c->domainname[0] != '\0', LEVEL_4, "--domainname");
    need_agent(f, c->cpu_shares != 0, LEVEL_4, "--cpu-shares");
    need_agent(f, c->cpuset_cpus[0] != '\0', LEVEL_4, "--cpuset-cpus");
    need_agent(f, c->oom_kill_disable, LEVEL_4, "--oom-kill-disable");
    need_agent(f, c->n_storage_options > 0, LEVEL_4, "--storage-opt");
    if (c->n_runtime_annotations > 0)
        need_engine(f, 24, 143, "--annotation");
    for (size_t i = 0; i < c->n_mounts; i++)
        add_mount(f, c->mounts[i]);
}

struct task_features task_features_find(const Skep__TaskSpec *t)
{
    struct task_features f = { .agent_reason = "", .engine_reason = "" };

    if (t->container != NULL)
        add_container(&f, t->container);
    need_agent(&f, t->stop_after_disconnect != 0, LEVEL_4, "--stop-after-disconnect");
    need_agent(&f, t->network_of[0] != '\0', LEVEL_4, "--network-of");
    if (t->resources != NULL) {
        need_agent(&f, t->resources->swap_bytes != NULL, LEVEL_4, "--memory-swap");
        need_agent(&f, t->resources->swappiness != NULL, LEVEL_4, "--memory-swappiness");
    }
    return f;
}
