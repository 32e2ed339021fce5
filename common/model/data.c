#include "common/model/data.h"

#include <string.h>

#include "common/model/bind_rules.h"
#include "common/model/compose_rules.h"
#include "common/model/deleted_data.h"
#include "common/model/mirror.h"
#include "common/model/node.h"
#include "common/text_list.h"
#include "proto/plan.pb-c.h"

bool volume_mount_is_local(const Skep__Mount *m)
{
    const Skep__Driver *d = m->volume_driver;

    if (d != NULL && d->name[0] != '\0' && strcmp(d->name, "local") != 0)
        return false;
    for (size_t i = 0; d != NULL && i < d->n_options; i++) {
        if (strcmp(d->options[i]->key, "type") == 0 || strcmp(d->options[i]->key, "device") == 0)
            return false;
    }
    return m->type == SKEP__MOUNT__TYPE__VOLUME;
}

bool volume_is_claimed_by(const Skep__Volume *v, const char *service)
{
    for (size_t i = 0; i < v->n_claims; i++) {
        if (strcmp(v->claims[i]->service, service) == 0)
            return true;
    }
    return false;
}

const Skep__VolumeOperation *volume_moving(const Skep__Volume *v)
{
    const Skep__VolumeOperation *op = v->operation;

    return op != NULL && op->type != SKEP__VOLUME_OPERATION__TYPE__REFRESH ? op : NULL;
}

bool volume_is_change_of_sides(const Skep__VolumeOperation *op)
{
    return op != NULL && op->target_mirror_id[0] != '\0' && op->copy_id[0] == '\0';
}

bool volume_is_missing(const Skep__Volume *v)
{
    return v->missing && v->holder != NULL && strcmp(v->seen_on, v->holder->node_id) == 0;
}

bool volume_copy_exists(const Skep__VolumeCopy *copy)
{
    return copy->host != NULL && !copy->removing && !copy->absent;
}

const Skep__VolumeCopy *volume_standby(const Skep__Volume *v)
{
    for (size_t i = 0; i < v->n_copies; i++) {
        if (v->copies[i]->role == SKEP__VOLUME_COPY__ROLE__STANDBY &&
            volume_copy_exists(v->copies[i]))
            return v->copies[i];
    }
    return NULL;
}

enum data_state data_state_of(const struct data_facts *d)
{
    const Skep__VolumeOperation *op = volume_moving(d->volume);

    if (op != NULL)
        return op->type == SKEP__VOLUME_OPERATION__TYPE__MOVE ? DATA_MOVING : DATA_FAILING_OVER;
    if (node_is_down(d->holder))
        return d->holder == NULL ? DATA_NODE_REMOVED : DATA_NODE_DOWN;
    if (volume_is_missing(d->volume) && !volume_is_deleted(d->volume))
        return d->volume->released ? DATA_REMOVING : DATA_MISSING;
    return d->claimed ? DATA_CLAIMED : d->volume->released ? DATA_RELEASED : DATA_UNUSED;
}

const char *data_state_str(enum data_state state)
{
    static const char *const words[] = { "moving",    "failing over", "node removed",
                                         "node down", "removing",     "missing",
                                         "claimed",   "released",     "unused" };

    return words[state];
}

bool data_has_standby(const struct data_facts *d)
{
    return !node_is_down(d->standby_host);
}

enum data_protection data_protection_of(const struct data_facts *d)
{
    if (d->wants_mirror && d->volume->mirror_id[0] == '\0')
        return PROTECTION_MIRROR_COMING;
    if (d->mirror == NULL)
        return data_has_standby(d) ? PROTECTION_STANDBY : PROTECTION_NONE;
    if (d->mounted && !d->wants_mirror)
        return PROTECTION_MIRROR_LEAVING;
    return mirror_safety_of(d->mirror, d->active, d->second) == MIRROR_SAFE
               ? PROTECTION_MIRROR
               : PROTECTION_MIRROR_UNSAFE;
}

/* ---- if hosts are lost ---- */

bool data_is_lost(const struct data_loss *loss, const char *node_id)
{
    return text_list_has(loss->node_ids, loss->node_count, node_id);
}

const Skep__MirrorSide *data_remaining_side(const struct data_facts *d,
                                            const struct data_loss *loss)
{
    const Skep__MirrorSide *first = mirror_active_side(d->mirror);
    const Skep__MirrorSide *second = mirror_standby_side(d->mirror);

    if (mirror_side_can_serve(first, d->active) && !data_is_lost(loss, first->node_id))
        return first;
    return mirror_side_can_serve(second, d->second) && !data_is_lost(loss, second->node_id) ? second
                                                                                            : NULL;
}

bool data_loses_copy(const struct data_facts *d, const struct data_loss *loss)
{
    const Skep__MirrorSide *former = d->mirror != NULL ? mirror_former_copy(d->mirror) : NULL;

    /* A former copy matters only when a failover may have to take it. */
    if (former != NULL && data_is_lost(loss, former->node_id) &&
        data_remaining_side(d, loss) == NULL)
        return !MIRROR_IS(d->mirror, REMOVING);
    for (size_t i = 0; d->mirror != NULL && i < d->mirror->n_sides; i++) {
        if (data_is_lost(loss, d->mirror->sides[i]->node_id))
            return !MIRROR_IS(d->mirror, REMOVING);
    }
    return (d->volume != NULL && data_is_lost(loss, d->volume->holder->node_id)) ||
           (d->standby_host != NULL && data_is_lost(loss, d->standby_host->id));
}

bool data_loses_last_copy(const struct data_facts *d, const struct data_loss *loss)
{
    const Skep__Volume *v = d->volume;

    if (v == NULL)
        return d->mirror->formatted && data_loses_copy(d, loss) &&
               (MIRROR_IS(d->mirror, IN_DOUBT) ||
                !mirror_side_can_serve(mirror_active_side(d->mirror), d->active));
    for (size_t i = 0; i < v->n_copies; i++) {
        if (volume_copy_exists(v->copies[i]) && data_is_lost(loss, v->copies[i]->host->node_id))
            return volume_is_missing(v) || node_is_down(d->holder);
    }
    return false;
}

bool data_row_is_of(const struct data_loss *loss, size_t row, const Skep__Volume *v)
{
    return strcmp(loss->planned->volumes[row]->name, v->spec->annotations->name) == 0 &&
           strcmp(loss->planned->volumes[row]->hostname, v->holder->hostname) == 0 &&
           data_is_lost(loss, v->holder->node_id);
}

static enum data_fate planned_fate(const struct data_facts *d, const struct data_loss *loss)
{
    for (size_t i = 0; loss->planned != NULL && i < loss->planned->n_volumes; i++) {
        const Skep__LostVolume *row = loss->planned->volumes[i];

        if (!data_row_is_of(loss, i, d->volume))
            continue;
        if (row->fate == SKEP__LOST_VOLUME__FATE__FAILS_OVER)
            return d->mirror != NULL ? IF_LOST_FOLLOWS : IF_LOST_LOSES_WRITES;
        if (row->fate == SKEP__LOST_VOLUME__FATE__STARTS_EMPTY)
            return IF_LOST_STARTS_EMPTY;
        return row->fate == SKEP__LOST_VOLUME__FATE__UNUSED ? IF_LOST_UNUSED : IF_LOST_WAITS;
    }
    return d->mounted ? IF_LOST_WAITS : IF_LOST_UNUSED;
}

enum data_fate data_fate_of(const struct data_facts *d, const struct data_loss *loss)
{
    if (d->mirror != NULL && data_is_lost(loss, d->mirror->active_node_id) &&
        mirror_safety_of(d->mirror, d->active, d->second) == MIRROR_NO_FAILOVER)
        return IF_LOST_WAITS;
    if (d->volume != NULL && data_is_lost(loss, d->volume->holder->node_id))
        return planned_fate(d, loss);
    if (d->mirror == NULL || !data_loses_copy(d, loss))
        return IF_LOST_STAYS;
    const Skep__MirrorSide *left = data_remaining_side(d, loss);

    if (left == NULL || MIRROR_IS(d->mirror, IN_DOUBT))
        return IF_LOST_WAITS;
    return left == mirror_active_side(d->mirror) ? IF_LOST_STAYS : IF_LOST_FOLLOWS;
}

/* A backup leaves out these trees, but data may lie in them. */
static const char *written_path(struct arena *a, const Skep__ServiceSpec *spec,
                                const Skep__Mount *m)
{
    const char *source = m->source[0] == '/' ? bind_path_normalize(a, m->source) : "";
    bool whole = strcmp(source, "/var") == 0 || strcmp(source, "/var/lib") == 0 ||
                 strcmp(source, "/etc") == 0 || strcmp(source, "/tmp") == 0 ||
                 bind_path_below(source, "/usr/lib") != NULL ||
                 bind_path_below(source, "/var/lib/skep") != NULL ||
                 bind_path_below(source, "/var/lib/docker/volumes") != NULL;

    return m->read_only ? NULL : whole ? source : bind_data_path(a, spec, m);
}

bool data_is_written_by(const Skep__ServiceSpec *spec)
{
    const Skep__ContainerSpec *c = spec->task != NULL ? spec->task->container : NULL;
    CLEANUP_ARENA struct arena a = { 0 };

    for (size_t i = 0; c != NULL && i < c->n_mounts; i++) {
        if ((c->mounts[i]->type == SKEP__MOUNT__TYPE__VOLUME && !c->mounts[i]->read_only) ||
            written_path(&a, spec, c->mounts[i]) != NULL)
            return true;
    }
    return false;
}

enum data_fate data_fate_of_folders(struct arena *a, const Skep__ServiceSpec *spec, bool runs_there,
                                    const struct data_loss *loss, const char **ret_paths)
{
    const Skep__ContainerSpec *c = spec->task != NULL ? spec->task->container : NULL;
    const char *tie = compose_label(spec, BINDS_LABEL_NODE);

    *ret_paths = "";
    for (size_t i = 0; c != NULL && i < c->n_mounts; i++) {
        const char *path = written_path(a, spec, c->mounts[i]);

        if (path != NULL)
            *ret_paths = **ret_paths != '\0' ? arena_printf(a, "%s, %s", *ret_paths, path) : path;
    }
    if (tie != NULL)
        return data_is_lost(loss, tie) ? IF_LOST_WAITS : IF_LOST_STAYS;
    /* Each host has its own folders for a global service. */
    return runs_there && **ret_paths != '\0' && spec->mode_case != SKEP__SERVICE_SPEC__MODE_GLOBAL
               ? IF_LOST_STARTS_EMPTY
               : IF_LOST_STAYS;
}
