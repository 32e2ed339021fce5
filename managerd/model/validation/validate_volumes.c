/* Validates the volume policies, standby intervals and the mirror in a service's spec. */
#include <string.h>

#include "managerd/model/validation/checks.h"
#include "managerd/model/volume_use.h"
#include "managerd/model/mirrors.h"

#define STANDBY_NS_MIN INT64_C(1000000000)

static int check_standby(const char *at, int64_t ns, struct err *e)
{
    int rc = validate_duration(at, ns, e);

    if (rc == 0 && ns != 0 && ns < STANDBY_NS_MIN)
        return err_set(e, ERR_INVALID, "%s: the interval must be at least 1s", at);
    return rc;
}

static int check_mount(const Skep__ServiceSpec *spec, const Skep__Mount *m, struct err *e)
{
    bool has_policy = m->volume_policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_UNSET;
    Skep__VolumePolicy policy = has_policy ? m->volume_policy : spec->volume_policy;

    if (!volume_mount_may_bind(m) && (has_policy || m->volume_standby != 0))
        return err_set(
            e, ERR_INVALID,
            "task.container.mounts: %.100s: only a named volume on a node's own disk can "
            "have a volume policy or a standby copy",
            m->target);
    if (volume_mount_may_bind(m) && policy == SKEP__VOLUME_POLICY__VOLUME_POLICY_FAILOVER &&
        m->volume_standby == 0 && spec->volume_standby == 0 &&
        mirrors_name_of_mount(spec, m) == NULL)
        return err_set(e, ERR_INVALID,
                       "volume %.100s: the policy failover needs a standby copy; set its interval "
                       "with --volume-standby",
                       m->source);
    return check_standby("task.container.mounts: volume_standby", m->volume_standby, e);
}

static int check_mirror(const Skep__MirrorWish *wish, struct err *e)
{
    enum { NAME_CHARS_MAX = 100 };

    if (wish->name[0] != '\0' &&
        (!volume_name_valid(wish->name) || strlen(wish->name) > NAME_CHARS_MAX))
        return err_set(e, ERR_INVALID,
                       "mirror.name: use at most %d letters, digits, '-', '_' and '.', beginning "
                       "with a letter or digit",
                       NAME_CHARS_MAX);
    if (wish->size_bytes < MIRRORS_BYTES_MIN || wish->size_bytes > MIRRORS_BYTES_MAX)
        return err_set(
            e, ERR_INVALID,
            "mirror: the size must be between 64M and 16T; give it with a unit, as in 20G");
    return 0;
}

int validate_volumes(const Skep__ServiceSpec *spec, struct err *e)
{
    const Skep__ContainerSpec *c = spec->task->container;
    int rc = check_standby("volume_standby", spec->volume_standby, e);

    if (rc == 0)
        rc = validate_duration("volume_failover_after", spec->volume_failover_after, e);
    if (rc == 0 && spec->mirror != NULL)
        rc = check_mirror(spec->mirror, e);
    for (size_t i = 0; rc == 0 && i < c->n_mounts; i++)
        rc = check_mount(spec, c->mounts[i], e);
    return rc;
}
