/* Implements `ctl backup export` and `ctl backup import`. Each asks the leader whether it may go
 * ahead, streams the archive through an exchange with the node's agent, and records the result. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "ctl/cli/cli.h"
#include "ctl/client/engine.h"
#include "ctl/client/objects.h"
#include "ctl/cmd/cmd.h"
#include "ctl/cmd/whole_file.h"
#include "ctl/ops/volume_archive.h"

enum { FRAME_HEAD_BYTES = 8 };

/* ---- the command before a backup ---- */

/* Copies a command's output to standard error, because standard output may carry the archive. The
 * engine sends it in frames, whose head ends with their size. */
static int show_output(struct ctl *c, struct exchange *x, struct err *e)
{
    uint8_t data[4096];
    size_t head_size = 0;
    uint32_t left = 0;
    ssize_t n;

    while ((n = exchange_read(x, data, sizeof(data), e)) > 0) {
        for (size_t i = 0; i < (size_t)n;) {
            if (head_size < FRAME_HEAD_BYTES) {
                left = left << 8 | data[i++];
                head_size++;
            } else {
                size_t size = MIN((size_t)left, (size_t)n - i);

                (void)fwrite(data + i, 1, size, c->err);
                i += size;
                left -= (uint32_t)size;
            }
            if (head_size == FRAME_HEAD_BYTES && left == 0)
                head_size = 0;
        }
    }
    return (int)n;
}

static int run_exec(struct ctl *c, const char *node_id, const char *exec_id, struct err *e)
{
    struct engine_request r = { .node = node_id,
                                .method = "POST",
                                .path = arena_printf(&c->arena, "/exec/%s/start", exec_id),
                                .body = json_pack("{sb}", "Detach", false) };
    struct exchange *x = NULL;
    json_t *state = NULL;
    int rc = engine_open(c->client, &r, true, &x, e);

    if (rc == 0)
        rc = show_output(c, x, e);
    exchange_free(x);
    r = (struct engine_request){ .node = node_id,
                                 .method = "GET",
                                 .path = arena_printf(&c->arena, "/exec/%s/json", exec_id) };
    if (rc == 0)
        rc = engine_json(c->client, &r, &state, e);
    const json_t *status = json_object_get(state, "ExitCode");

    if (rc == 0 && !json_is_integer(status))
        rc = err_set(e, ERR_IO, "its connection ended before it did");
    else if (rc == 0 && json_integer_value(status) != 0)
        rc = err_set(e, ERR_PRECONDITION, "it exited with status %d",
                     (int)json_integer_value(status));
    json_decref(state);
    return rc;
}

static int run_command(struct ctl *c, const Skep__VolumeBackupResponse *plan, struct err *e)
{
    const char *command = flags_string(c->flags, "exec");
    json_t *created = NULL;

    if (command[0] == '\0')
        return 0;
    if (plan->task_id[0] == '\0')
        return err_set(e, ERR_PRECONDITION,
                       "no running task uses the volume, so --exec has nowhere to run; leave it "
                       "out to back up the volume as it is");
    const struct engine_request r = {
        .container = plan->task_id,
        .method = "POST",
        .path = "/containers/{container}/exec",
        .body = json_pack("{sb,sb,ss,s[sss]}", "AttachStdout", true, "AttachStderr", true, "User",
                          flags_string(c->flags, "user"), "Cmd", "/bin/sh", "-c", command),
    };
    int rc = engine_json(c->client, &r, &created, e);
    const char *id = json_string_value(json_object_get(created, "Id"));

    if (rc == 0)
        rc = id != NULL ? run_exec(c, plan->volume->holder->node_id, id, e)
                        : err_set(e, ERR_PROTO, "the engine gave it no id");
    json_decref(created);
    return rc < 0 ? err_wrap(e, rc, "no backup was made, because the --exec command failed") : 0;
}

/* ---- backup ---- */

static int call_backup(struct ctl *c, const char *ref, bool check_only,
                       Skep__VolumeBackupResponse **ret, struct err *e)
{
    Skep__VolumeBackupRequest m = SKEP__VOLUME_BACKUP_REQUEST__INIT;
    ProtobufCMessage *answer = NULL;

    m.ref = (char *)ref;
    m.check_only = check_only;
    m.from = (char *)flags_string(c->flags, "from");
    int rc = context_send(ctl_context(c), METHOD(VOLUME_BACKUP), &m.base, &answer, e);

    if (rc < 0)
        return rc;
    *ret = (Skep__VolumeBackupResponse *)answer;
    const Skep__Volume *v = (*ret)->volume;

    if (v != NULL && v->holder != NULL && v->spec != NULL && v->spec->annotations != NULL)
        return 0;
    (void)err_set(e, ERR_PROTO, "the manager's answer lacks the volume");
    return -ERR_PROTO;
}

static int download(struct ctl *c, const Skep__VolumeBackupResponse *plan, struct whole_file *to,
                    struct err *e)
{
    const Skep__Volume *v = plan->volume;
    Skep__VolumeMark of_copy = SKEP__VOLUME_MARK__INIT;
    Skep__ExchangeArchive archive = SKEP__EXCHANGE_ARCHIVE__INIT;
    char *data = arena_alloc(&c->arena, VOLUME_ARCHIVE_CHUNK_BYTES);
    struct exchange *x = NULL;

    archive.volume = v->spec->annotations->name;
    archive.expected = v->mark;
    if (plan->copy != NULL) {
        archive.copy_id = plan->copy->id;
        of_copy.identity = plan->copy->identity;
        archive.expected = &of_copy;
    } else if (flags_given(c->flags, "from")) {
        return err_set(e, ERR_UNSUPPORTED,
                       "--from needs the name of a copy, and managers of version 0.4.0 or later");
    }
    int rc = volume_archive_open(ctl_context(c),
                                 (plan->copy != NULL ? plan->copy->host : v->holder)->node_id,
                                 &archive, &x, e);

    while (rc == 0) {
        ssize_t n = exchange_read(x, data, VOLUME_ARCHIVE_CHUNK_BYTES, e);

        rc = n > 0 ? whole_file_write(to, data, (size_t)n, e) : (int)n;
        if (n == 0)
            break;
    }
    exchange_free(x);
    return rc < 0 ? err_wrap(e, rc, "the %s failed", c->cmd->hidden ? "backup" : "export") : 0;
}

static int volume_backup(struct ctl *c)
{
    Skep__VolumeBackupResponse *plan = NULL, *recorded;
    struct whole_file file;
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = whole_file_open(&c->arena, flags_arg(c->flags, 1), &file, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    rc = call_backup(c, flags_arg(c->flags, 0), true, &plan, &e);
    if (rc == 0)
        rc = run_command(c, plan, &e);
    if (rc == 0)
        rc = download(c, plan, &file, &e);
    rc = whole_file_close(&file, rc, &e);
    if (rc < 0 || plan == NULL)
        return ctl_error(c, rc, &e);
    if (plan->copy == NULL && call_backup(c, plan->volume->id, false, &recorded, &e) < 0)
        (void)fprintf(c->err,
                      "Warning: the backup is complete, but its time was not recorded: %s\n",
                      e.message);
    return 0;
}

/* ---- restore ---- */

/* Chooses --node, else the only node that has a volume of this name, else the manager's own. */
static int choose_node(struct ctl *c, const char *name, Skep__Node **ret, struct err *e)
{
    const char *ref = flags_string(c->flags, "node");
    struct objects volumes = { 0 };
    size_t count = 0;

    if (ref[0] != '\0')
        return node_get(ctl_context(c), ref, ret, e);
    int rc = object_list(ctl_context(c), SKEP__KIND__KIND_VOLUME, NULL, &volumes, e);

    ref = "self";
    for (size_t i = 0; rc == 0 && i < volumes.count; i++) {
        const Skep__Volume *v = volumes.items[i]->volume;

        if (strcmp(v->spec->annotations->name, name) == 0) {
            ref = v->holder->node_id;
            count++;
        }
    }
    if (rc == 0 && count > 1)
        rc =
            err_set(e, ERR_INVALID, "several nodes have a volume %s; choose one with --node", name);
    return rc < 0 ? rc : node_get(ctl_context(c), ref, ret, e);
}

static int volume_restore(struct ctl *c)
{
    const char *path = flags_arg(c->flags, 1);
    CLEANUP_CLOSE int fd = strcmp(path, "-") == 0 ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)
                                                  : open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    Skep__VolumeRestoreRequest m = SKEP__VOLUME_RESTORE_REQUEST__INIT;
    Skep__Node *node = NULL;
    struct err e = { 0 };

    if (fd < 0)
        return ctl_fail(c, "cannot read %s: %s", path, strerror(errno));
    if (isatty(fd) == 1)
        return ctl_fail(c,
                        "refusing to read an archive from a terminal; name a file, or use a pipe");
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    m.name = (char *)flags_arg(c->flags, 0);
    m.replace = flags_bool(c->flags, "replace");
    int rc = choose_node(c, m.name, &node, &e);

    if (rc < 0 || node == NULL)
        return ctl_error(c, rc, &e);
    m.node_id = node->id;
    m.check_only = true;
    rc = context_send(ctl_context(c), METHOD(VOLUME_RESTORE), &m.base, NULL, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    rc = volume_archive_upload(ctl_context(c), fd, "", &m, &e);
    if (rc < 0)
        return ctl_error(
            c, err_wrap(&e, rc, "the %s failed", c->cmd->hidden ? "restore" : "import"), &e);
    m.check_only = false;
    rc = context_send(ctl_context(c), METHOD(VOLUME_RESTORE), &m.base, NULL, &e);
    if (rc < 0) {
        (void)ctl_error(c, rc, &e);
        return ctl_fail(
            c,
            "The data is restored as %s@%s, but no task was directed to it; see 'ctl volume ls'.",
            m.name, node_name(node));
    }
    (void)fprintf(c->out, "%s@%s\n", m.name, node_name(node));
    return 0;
}

/* clang-format off */
static const struct flag export_flags[] = {
    STR("exec", 0, "command", NULL, "Run this shell command in the volume's task first, such as a checkpoint", NULL),
    STR("from", 0, "copy", NULL, "Export the copy with this ID, or on this node, in place of the volume", "@node"),
    STR("user", 'u', "string", NULL, "User that runs the --exec command (format: <name|uid>[:<group|gid>])", NULL),
    END,
};

const struct cmd command_backup_export = {
    .name = "backup export", .run = volume_backup, ARGS(2, 2, "VOLUME FILE|-"), .complete = "volume",
    .summary = "Write a volume's data to a tar archive",
    .details = "The archive shows the volume at one moment, as after a power cut. The volume's node copies it while "
               "its tasks run, and pauses them only for the last difference, so it needs room for that copy. FILE "
               "appears only when it is complete. With - the archive goes to standard output; use `set -o pipefail` "
               "to notice a failure in a pipe.",
    .flags = export_flags,
};

const struct cmd command_volume_backup = {
    .name = "volume backup", .run = volume_backup, ARGS(2, 2, "VOLUME FILE|-"), .complete = "volume",
    .summary = "The former name of 'ctl backup export'", .hidden = true, .flags = export_flags,
};

static const struct flag import_flags[] = {
    STR("node", 0, "node", NULL, "Node to import on (default: the volume's node, or else this manager's)", "@node"),
    BOOL("replace", 0, "Give the imported data to the tasks of an existing volume; its present data is kept"),
    END,
};

const struct cmd command_backup_import = {
    .name = "backup import", .run = volume_restore, ARGS(2, 2, "VOLUME FILE|-"), .complete = "volume",
    .summary = "Create a volume from an archive of `ctl backup export`",
    .details = "The volume appears only when the whole archive has been verified, and tasks that mount it are then "
               "placed on its node. Existing data is never overwritten: with --replace, the other node keeps its "
               "volume until `ctl volume rm`.",
    .flags = import_flags,
};

const struct cmd command_volume_restore = {
    .name = "volume restore", .run = volume_restore, ARGS(2, 2, "VOLUME FILE|-"), .complete = "volume",
    .summary = "The former name of 'ctl backup import'", .hidden = true, .flags = import_flags,
};
/* clang-format on */
