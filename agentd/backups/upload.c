/* Uploads a group of volumes and folders, a dump or an image. The last two go through a file: a
 * producer that fails then leaves no snapshot, a slow repository does not prolong a dump's
 * transaction, and restic 0.18.0 cannot give its standard input a path with folders. */
#include "agentd/backups/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/fd.h"
#include "common/message.h"
#include "common/model/image_name.h"

/* ---- dumps and images ---- */

static int export_image(struct backup_job *job, struct backup_spool *spool, struct err *e)
{
    const char *reference = job->item->name;
    struct engine_client_request call = { .method = "GET",
                                          .consume = backup_spool_write,
                                          .ctx = spool };
    char tag[IMAGE_LOCAL_BYTES_MAX];

    if (!image_name_is_cluster(reference) || image_name_hex(reference) == NULL ||
        strpbrk(reference, "?#% ") != NULL || strstr(reference, "..") != NULL)
        return err_set(e, ERR_INVALID, "%.150s is not an image of the cluster", reference);
    int rc = backup_fetch_image(job, e);

    /* The leader names no source to a node that only stands in for a removed keeper. */
    job->status.absent = rc == -ERR_NOT_FOUND || (rc < 0 && e->code == ERR_PERMISSION);
    image_name_local(reference, tag);
    call.path = arena_printf(&job->arena, "/images/%s/get", tag);
    return rc < 0 ? rc : backup_call_engine(job, call, e);
}

static int upload_file(struct backup_job *job, const char *scratch, struct err *e)
{
    const char *path = arena_printf(&job->arena, "%s/file", scratch);
    CLEANUP_CLOSE int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    struct backup_spool spool = { .fd = fd, .folder = scratch };
    int rc;

    if (fd < 0)
        return err_errno(e, errno, "cannot create %s", path);
    if (job->item->type == BACKUP_ITEM(IMAGE))
        rc = export_image(job, &spool, e);
    else if (job->item->type != BACKUP_ITEM(DUMP))
        rc = err_set(e, ERR_UNSUPPORTED, "this agent cannot back up such an item; upgrade it");
    else if (job->spec->n_commands == 0)
        rc = err_set(e, ERR_UNAVAILABLE, "the service has no running task for its dump");
    else
        rc = backup_run_command(job, job->spec->commands[0], &spool, e);
    job->status.snapshots[0]->size_bytes = spool.size_bytes;
    if (rc == 0)
        rc = backup_snapshot(job, &(struct volumes_view){ .fd = fd, .disk = scratch }, e);
    (void)unlink(path);
    return rc;
}

/* ---- volumes and folders ---- */

static bool has_run(const struct backup_job *first, const struct backup_job *job,
                    const Skep__KeyValue *command)
{
    for (const struct backup_job *earlier = first; earlier != job; earlier = earlier->next) {
        for (size_t i = 0; i < earlier->spec->n_commands; i++) {
            if (message_equal(&earlier->spec->commands[i]->base, &command->base))
                return true;
        }
    }
    return false;
}

static int run_commands(struct backup_job *first, struct err *e)
{
    int rc = 0;

    for (struct backup_job *job = first; job != NULL; job = job->next) {
        for (size_t i = 0; rc == 0 && i < job->spec->n_commands; i++) {
            if (!has_run(first, job, job->spec->commands[i]))
                rc = backup_run_command(job, job->spec->commands[i], NULL, e);
        }
    }
    return rc;
}

/* Checks the descriptor and not the name, which a container could point elsewhere afterwards. */
static int open_folder(struct backup_job *job, struct volumes_source *s)
{
    struct stat st;

    s->fd = open(s->name, O_PATH | O_CLOEXEC);
    job->status.absent = s->fd < 0 && errno == ENOENT;
    if (s->fd < 0 || fstat(s->fd, &st) < 0)
        return err_errno(&s->err, errno, "cannot open %.150s", s->name);
    if (!S_ISDIR(st.st_mode) && !S_ISREG(st.st_mode))
        return err_set(
            &s->err, ERR_UNSUPPORTED,
            "%.100s is neither a folder nor a file; leave it out with --backup-volume PATH=off",
            s->name);
    CLEANUP_FREE char *path = fd_path(s->fd);

    job->status.snapshots[0]->source = backup_folder_source(&job->arena, s->fd);
    return backup_check_path(job, path, &s->err);
}

static int read_source(struct volumes_source *source, const struct volumes_view *view,
                       struct err *e)
{
    struct backup_job *job = source->ctx;
    Skep__BackupSnapshot *s = job->status.snapshots[0];

    s->size_bytes = source->size_bytes;
    s->files = MESSAGE_NEW(&job->arena, backup_files);
    s->files->count = source->file_count;
    s->files->bytes = source->file_bytes;
    if (source->is_volume) {
        s->description = arena_strdup(&job->arena, source->description);
        s->id_range = arena_strdup(&job->arena, source->id_range);
    }
    int rc = backup_snapshot(job, view, e);

    source->snapshot_id = s->id;
    source->reused_count = job->reused_count;
    return rc;
}

static void upload_group(struct backup_job *first, size_t count, const char *scratch)
{
    struct volumes_capture q = { .sources = arena_array(&first->arena, count, sizeof(*q.sources)),
                                 .scratch = scratch,
                                 .ledgers = arena_printf(&first->arena, "%s/" LEDGERS_FOLDER,
                                                         first->o->state_dir),
                                 .cancel_fd = backup_cancel_fd(first),
                                 .arena = &first->arena,
                                 .read = read_source,
                                 .withdraw = backup_withdraw };

    for (struct backup_job *job = first; job != NULL; job = job->next) {
        struct volumes_source *s = &q.sources[q.count++];

        *s = (struct volumes_source){ .name = job->item->name,
                                      .is_volume = job->item->type == BACKUP_ITEM(VOLUME),
                                      .expected = job->spec->expected,
                                      .fd = -1,
                                      .key = job->item->path,
                                      .parent_id = job->spec->parent_id,
                                      .ctx = job };
        if (!s->is_volume)
            s->rc = open_folder(job, s);
    }
    volumes_capture(first->o->volumes, &q);
    for (size_t i = 0; i < q.count; i++) {
        backup_end(q.sources[i].ctx, q.sources[i].rc, &q.sources[i].err);
        mem_cleanup_close(&q.sources[i].fd);
    }
}

void backup_upload(struct backup_job *first)
{
    struct volumes_request q = { .action = VOLUMES_NEW_COPY,
                                 .copy_id = SCRATCH_ID,
                                 .other_id = SCRATCH_ID };
    bool is_group =
        first->item->type == BACKUP_ITEM(VOLUME) || first->item->type == BACKUP_ITEM(FOLDER);
    struct volumes_result scratch = { 0 };
    struct err e = { 0 };
    size_t count = 0;
    int rc = 0;

    for (struct backup_job *job = first; job != NULL; job = job->next) {
        job->status.snapshots = &job->spec->step->snapshot;
        job->status.n_snapshots = 1;
        count++;
    }
    backup_stop_former_command(first);
    /* A backup reads files, as `docker cp` does. Every node may have the cluster's images. */
    if (first->item->type != BACKUP_ITEM(IMAGE))
        rc = backup_check_calls(first, ENGINE_CALLS_EXEC, "a backup", &e);
    if (rc == 0 && is_group)
        rc = run_commands(first, &e);
    if (rc == 0)
        rc = backup_volumes(first, q, &scratch, &e);
    if (is_group && (rc == 0 || rc == -ERR_NO_SPACE)) {
        upload_group(first, count, scratch.path);
    } else {
        if (rc == 0)
            rc = upload_file(first, scratch.path, &e);
        for (struct backup_job *job = first; job != NULL; job = job->next)
            backup_end(job, rc, &e);
    }
    q.action = VOLUMES_REMOVE_COPY;
    (void)backup_volumes(first, q, NULL, &e);
}
