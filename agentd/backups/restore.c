/* Brings volumes and images back from their snapshots, and verifies snapshots. A fetched volume is
 * an ordinary copy (agentd/volumes/copy), whose identity is the copy's id. */
#include "agentd/backups/restore_internal.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "common/random.h"
#include "common/text_match.h"

#define ACTION(name) SKEP__BACKUP_STEP__ACTION__##name

/* A check needs no mirror's room. */
static const char *mirror_of(const struct backup_job *job)
{
    return job->spec->step->action != ACTION(VERIFY) ? job->spec->mirror_id : "";
}

/* Makes an empty copy. */
static int new_copy(struct backup_job *job, const char *id, struct volumes_result *ret,
                    struct err *e)
{
    /* other_id lets the copy be made although the volume has data. */
    const struct volumes_request q = {
        .action = VOLUMES_NEW_COPY, .copy_id = id, .other_id = id, .mirror_id = mirror_of(job)
    };

    return backup_volumes(job, q, ret, e);
}

static int remove_copy(struct backup_job *job, const char *id, struct err *e)
{
    const struct volumes_request q = { .action = VOLUMES_REMOVE_COPY,
                                       .copy_id = id,
                                       .mirror_id = mirror_of(job) };

    return backup_volumes(job, q, NULL, e);
}

/* ---- volumes ---- */

/* A host's folder has no range, because the engine maps no owners in a bind mount. */
static int check_id_range(const struct backup_job *job, const char *id_range, struct err *e)
{
    if (strcmp(id_range, job->spec->step->snapshot->id_range) == 0 ||
        text_begins(job->spec->step->snapshot->stored_path, "/skep/folders/"))
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "tasks could not use the files here; give this engine the userns-remap setting "
                   "of the one that was backed up");
}

static int fetch_volume(struct backup_job *job, struct err *e)
{
    const char *id = job->spec->step->copy_id, *downloaded = NULL;
    struct volumes_result copy = { 0 };
    struct mark mark = { .identity = id_from_str(id), .generation = 1 };
    int rc = new_copy(job, id, &copy, e);
    const char *data = copy.path;

    (void)snprintf(mark.volume, sizeof(mark.volume), "%s", job->item->name);
    if (rc == 0)
        rc = check_id_range(job, copy.id_range, e);
    if (rc == 0)
        rc = backup_download(job, arena_printf(&job->arena, "%s.scratch", data), &downloaded, e);
    if (rc == 0)
        rc = backup_keep_download(downloaded, data, e);
    /* The mark comes last, because only a copy that has it can be activated. */
    if (rc == 0)
        rc = mark_write(data, data, &mark, e);
    if (rc < 0)
        (void)remove_copy(job, id, NULL); /* a DISCARD follows, and reports a failure */
    return rc;
}

/* Keeps the labels and the quota. The engine gets the description when the present data is already
 * set aside, which is too late for a refusal. */
static char *usable_description(const char *text)
{
    json_t *given = json_loads(text, 0, NULL), *labels = json_object(), *value;
    json_t *size = json_object_get(json_object_get(given, "DriverOpts"), "size");
    const char *key;

    json_object_foreach(json_object_get(given, "Labels"), key, value)
    {
        if (json_is_string(value))
            (void)json_object_set(labels, key, value);
    }
    json_t *usable = json_pack("{s:o,s:{s:s*}}", "Labels", labels, "DriverOpts", "size",
                               json_string_value(size));
    char *description = json_dumps(usable, JSON_COMPACT);

    json_decref(usable);
    json_decref(given);
    return description;
}

static int activate_volume(struct backup_job *job, struct err *e)
{
    const Skep__BackupStep *step = job->spec->step;
    CLEANUP_FREE char *description = usable_description(step->snapshot->description);
    Skep__VolumeMark fetched = SKEP__VOLUME_MARK__INIT;
    const struct volumes_request q = { .action = VOLUMES_ACTIVATE,
                                       .volume = job->item->name,
                                       .copy_id = step->copy_id,
                                       .mirror_id = mirror_of(job),
                                       .other_id = step->aside,
                                       .description = description,
                                       .expected = &fetched };
    struct volumes_result result;

    fetched.identity = step->copy_id;
    int rc = backup_volumes(job, q, &result, e);

    if (rc == 0 && result.has_aside)
        job->status.aside = arena_strdup(&job->arena, step->aside);
    return rc;
}

/* ---- downloads that are not kept ---- */

static int load_image(struct backup_job *job, const char *path, struct err *e)
{
    const struct sharing_archive archive = { .sharing = job->o->sharing,
                                             .engine_socket = job->o->engine_socket,
                                             .reference = job->item->name,
                                             .path = path,
                                             .canceled = &job->canceled };

    return sharing_load(&archive, e);
}

/* Verifies a snapshot, or loads the image in it. */
static int download_temporarily(struct backup_job *job, struct err *e)
{
    const char *id = arena_printf(&job->arena, VOLUMES_TEMPORARY "%" PRIx64, random_u64());
    const char *downloaded = NULL;
    struct volumes_result copy = { 0 };
    bool verifies = job->spec->step->action == ACTION(VERIFY);
    int rc = new_copy(job, id, &copy, e);

    if (rc == 0)
        rc = backup_download(job, arena_printf(&job->arena, "%s.scratch", copy.path), &downloaded,
                             e);
    if (rc == 0 && !verifies)
        rc = load_image(job, downloaded, e);
    (void)remove_copy(job, id, NULL); /* or the agent's next start removes it */
    return rc == -ERR_NO_SPACE && verifies ? backup_read_through(job, e) : rc;
}

int backup_restore(struct backup_job *job, struct err *e)
{
    const Skep__BackupStep *step = job->spec->step;

    if (step->action == ACTION(VERIFY) || job->item->type == BACKUP_ITEM(IMAGE))
        return download_temporarily(job, e);
    if (!id_valid(step->copy_id))
        return err_set(e, ERR_INVALID, "the job has no valid id for the fetched data");
    int rc = step->action != ACTION(DISCARD)
                 ? backup_check_calls(job, ENGINE_CALLS_ALL, "a restore", e)
                 : 0;

    if (rc < 0)
        return rc;
    if (job->item->type == BACKUP_ITEM(FOLDER))
        return backup_restore_folder(job, e);
    if (job->item->type != BACKUP_ITEM(VOLUME))
        return err_set(e, ERR_INVALID, "only volumes, folders and images can be restored");
    if (step->action == ACTION(DISCARD))
        return remove_copy(job, step->copy_id, e);
    return step->action == ACTION(FETCH) ? fetch_volume(job, e) : activate_volume(job, e);
}
