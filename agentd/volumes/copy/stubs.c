/* Keeps the engine's stubs (agentd/volumes/place.h) in step with the volumes on mirrors, and frees
 * a mirror that this host must let go of. */
#include "agentd/volumes/copy/internal.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/mount.h>

#include "agentd/engine/docker/json.h"
#include "agentd/session/core/plain.h"
#include "common/log.h"
#include "common/random.h"

static struct id mirror_of(const struct volumes_job *job, const json_t *volume)
{
    return place_of_stub(job->v->o.mirrors, docker_json_str(volume, "Name"),
                         docker_json_str(docker_json_get(volume, "Options"), "device"));
}

/* Returns the engine's description of the volume with that name, or NULL. */
static const json_t *find_listed(const json_t *listed, const char *name)
{
    for (size_t i = 0; i < json_array_size(listed); i++) {
        if (strcmp(docker_json_str(json_array_get(listed, i), "Name"), name) == 0)
            return json_array_get(listed, i);
    }
    return NULL;
}

/* ---- surveys ---- */

/* A failure only delays a stub until the next survey, and a task makes its own. */
void stubs_follow(struct volumes_job *job, const struct volume_list *on_mirror)
{
    struct err e = { 0 };
    json_auto_t *answer = engine_local_volumes(job, &e);
    const json_t *listed = docker_json_get(answer, "Volumes");

    for (size_t i = 0; answer != NULL && i < on_mirror->count; i++) {
        const struct listed_volume *v = &on_mirror->items[i];

        if (find_listed(listed, v->name) != NULL)
            continue;
        CLEANUP_FREE char *description = place_description(v->folder);

        if (engine_stub_create(job, v->name, &job->mirror, description, &e) < 0)
            return;
    }
    for (size_t i = 0; i < json_array_size(listed); i++) {
        const char *name = docker_json_str(json_array_get(listed, i), "Name");
        const struct id mirror = mirror_of(job, json_array_get(listed, i));

        if (id_equal(&mirror, &job->mirror) &&
            place_has(job->v->o.mirrors, &mirror, name, NULL) == 0 &&
            engine_stub_remove(job, name, &mirror, &e) < 0)
            return;
    }
}

void stubs_leave_out(struct volumes_job *job, struct volume_list *list)
{
    struct mirrors *m = job->v->o.mirrors;
    struct err e = { 0 };
    size_t kept = 0;

    for (size_t i = 0; i < list->count; i++) {
        struct listed_volume *v = &list->items[i];
        const struct id mirror = place_of_stub(m, v->name, v->device != NULL ? v->device : "");

        if (!place_is_mirror(&mirror)) {
            list->items[kept++] = *v;
            continue;
        }
        if (mirrors_are_known(m) && !mirrors_is_usable(m, mirror.s))
            (void)engine_stub_remove(job, v->name, &mirror, &e); /* or the next survey does */
        listed_volume_deinit(v);
    }
    list->count = kept;
}

/* ---- removing a volume ---- */

int stubs_remove_volume(struct volumes_job *job, struct err *e)
{
    CLEANUP_VOLUME struct engine_volume volume = { 0 };
    int rc = check_volume_name(job->volume, NULL) == 0 ? engine_volume_get(job, &volume, e) : 0;

    if (rc < 0 || !volume.exists)
        return rc;
    if (!place_is_mirror(&volume.place)) {
        const struct id hidden = place_find(job->v->o.mirrors, job->volume);

        return place_is_mirror(&hidden) ? place_conflict(job->volume, e) : 0;
    }
    CLEANUP_FREE char *copies = place_copies(job->v->o.mirrors, &volume.place);
    CLEANUP_FREE char *bin = xasprintf("%s/" VOLUMES_TEMPORARY "%" PRIx64, copies, random_u64());
    CLEANUP_FREE char *folder = parent_of(volume.path);

    rc = engine_stub_remove(job, job->volume, &volume.place, e);
    if (rc < 0)
        return rc;
    /* The call must not go on to the engine, which by then might remove the stub alone. */
    if (rc == 0)
        return err_set(e, ERR_BUSY,
                       "the volume is in use, and was not removed from its mirror; on the host, "
                       "this lists the containers: docker ps -a -f volume=%s",
                       job->volume);
    /* An interrupted removal must not leave a part of the volume. */
    if (rename(folder, bin) < 0 && errno != ENOENT)
        return err_errno(e, errno, "cannot remove volume %s", job->volume);
    rc = folder_sync_parent(folder, e);
    job->result.removed = rc == 0;
    return rc < 0 ? rc : remove_tree(job, bin, e);
}

/* ---- letting go ---- */

static bool must_let_go(const struct volumes_job *job)
{
    return !mirrors_is_usable(job->v->o.mirrors, job->mirror.s);
}

static int kill_users(struct volumes_job *job, struct err *e)
{
    json_auto_t *users = engine_users(job, e);
    int rc = users != NULL ? 0 : -e->code;

    for (size_t i = 0; i < json_array_size(users) && must_let_go(job); i++) {
        const json_t *user = json_array_get(users, i);

        if (engine_is_running(user) && engine_kill(job, docker_json_str(user, "Id"), e) < 0)
            rc = -e->code;
    }
    return rc;
}

/* An engine that was restarted may have lost count of a stub's mounts. When it then removes the
 * stub's folder, the kernel also detaches the copies that other mount namespaces have of it. */
static int release_stub(struct volumes_job *job, const char *mountpoint, struct err *e)
{
    int rc = kill_users(job, e);

    if (rc < 0 || !must_let_go(job))
        return rc;
    while (umount2(mountpoint, MNT_DETACH | UMOUNT_NOFOLLOW) == 0)
        continue;
    rc = engine_remove_ended_tasks(job, e);
    return rc < 0 ? rc : engine_stub_remove(job, job->volume, &job->mirror, e);
}

int stubs_release(struct volumes_job *job, struct err *e)
{
    json_auto_t *answer = engine_local_volumes(job, e);
    const json_t *listed = docker_json_get(answer, "Volumes");
    char quoted[PLAIN_QUOTABLE_MAX];

    for (size_t i = 0; i < json_array_size(listed); i++) {
        const json_t *stub = json_array_get(listed, i);
        const struct id mirror = mirror_of(job, stub);
        struct volumes_job each = { .v = job->v,
                                    .volume = (char *)docker_json_str(stub, "Name"),
                                    .mirror = job->mirror,
                                    .cancel_fd = job->cancel_fd };

        if (id_equal(&mirror, &job->mirror) &&
            release_stub(&each, docker_json_str(stub, "Mountpoint"), e) < 0)
            log_warn("volume.step", "action=LET_GO volume=%s copy= error=\"%s\"", each.volume,
                     plain_quotable(quoted, e->message));
    }
    return answer != NULL ? 0 : -e->code;
}
