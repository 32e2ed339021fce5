/* Implements `backup configure`. */
#include "common/model/backup_defaults.h"
#include "common/model/level.h"
#include "common/random.h"
#include "common/restic/launch.h"
#include "common/text.h"
#include "ctl/cmd/backup/backup.h"
#include "ctl/ops/problems.h"
#include "ctl/ops/service.h"
#include "ctl/show/terminal.h"

enum { PASSWORD_RANDOM_BYTES = 20 };

static void print_setting(FILE *out, const char *label, const char *value, const char *otherwise)
{
    if (value[0] != '\0' || otherwise != NULL)
        (void)fprintf(out, "%-13s%s\n", label, value[0] != '\0' ? value : otherwise);
}

static void print_settings(struct arena *a, FILE *out, const Skep__BackupRepository *stored)
{
    const Skep__BackupRepository *r =
        (const Skep__BackupRepository *)terminal_lines(a, &stored->base);
    int64_t last_ns = 0;

    for (size_t i = 0; i < r->n_records; i++)
        last_ns = MAX(last_ns, r->records[i]->succeeded_at);
    if (r->access != NULL)
        print_setting(out, "Repository:", r->access->repository, NULL);
    print_setting(out, "Schedule:", r->schedule, BACKUP_SCHEDULE_DEFAULT);
    print_setting(out, "Time zone:", r->time_zone, "UTC");
    print_setting(out, "Keep:", r->keep, BACKUP_KEEP_DEFAULT);
    print_setting(out, "Last backup:", time_or_never(a, last_ns), NULL);
    print_setting(out, "Error:", r->error, NULL);
    print_setting(out, "Last check:", time_or_never(a, r->checked_at), NULL);
    print_setting(out, "Check error:", r->check_error, NULL);
    if (r->rehearsal)
        print_setting(out, "Rehearsal:", "this cluster adds and removes no backups", NULL);
}

/* Prints the password before it is sent: the call may create the repository and lose its answer. */
static int generate_password(struct ctl *c, Skep__BackupAccess *access, struct err *e)
{
    uint8_t bytes[PASSWORD_RANDOM_BYTES];

    random_bytes(bytes, sizeof(bytes));
    access->password = arena_alloc(&c->arena, 2 * sizeof(bytes) + 1);
    text_format_hex(access->password, bytes, sizeof(bytes));
    (void)fprintf(c->err, "Keep this password outside the cluster. No command shows it again, and "
                          "no backup can be read without it.\n");
    (void)fflush(c->err);
    if (fprintf(c->out, "%s\n", access->password) < 0 || fflush(c->out) != 0)
        return err_set(e, ERR_IO, "cannot print the password, so nothing was configured");
    return 0;
}

/* Only the leader has tried the folder. */
static void warn_of_folder(struct ctl *c, const Skep__BackupAccess *access)
{
    struct objects nodes = { 0 };
    struct err e = { 0 };

    if (access != NULL && restic_is_folder(access->repository) &&
        object_list(ctl_context(c), SKEP__KIND__KIND_NODE, NULL, &nodes, &e) == 0 &&
        nodes.count > 1)
        (void)fprintf(c->err,
                      "Warning: all %zu nodes must mount this same folder. 'ctl status' will name "
                      "those that lack it.\n",
                      nodes.count);
}

static int send_settings(struct ctl *c, Skep__BackupConfigureRequest *body, bool first)
{
    ProtobufCMessage *answer = NULL;
    struct err e = { 0 };

    if (first && (body->access == NULL || body->access->repository[0] == '\0'))
        return ctl_fail(c, "the cluster has no backup repository; name one with --repository");
    bool generated = first && body->access->password[0] == '\0';

    if (generated && generate_password(c, body->access, &e) < 0)
        return ctl_error(c, -ERR_IO, &e);
    int rc = context_send(ctl_context(c), METHOD(BACKUP_CONFIGURE), &body->base, &answer, &e);

    if (rc < 0 && generated)
        (void)fprintf(c->err, "If this attempt has created the repository, the next one needs this "
                              "password in --password-file.\n");
    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (body->remove)
        (void)fprintf(c->out, "The cluster makes no more backups. The repository is unchanged.\n");
    else /* A generated password is the only output, so that it can be sent to a file. */
        print_settings(&c->arena, generated ? c->err : c->out, (Skep__BackupRepository *)answer);
    warn_of_folder(c, body->access);
    return 0;
}

static int backup_configure(struct ctl *c)
{
    Skep__BackupConfigureRequest body = SKEP__BACKUP_CONFIGURE_REQUEST__INIT;
    struct objects present = { 0 };
    struct err e = { 0 };

    if (!backup_begin(c))
        return CMD_EXIT_FAILED;
    int rc = backup_read_access(c, &body.access, &e);

    if (rc == 0)
        rc = cluster_need_level(ctl_context(c), LEVEL_5, "a backup repository", &e);
    if (rc == 0)
        rc = object_list(ctl_context(c), SKEP__KIND__KIND_BACKUP_REPOSITORY, NULL, &present, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    body.schedule = arena_strdup(&c->arena, flags_string(c->flags, "schedule"));
    body.time_zone = arena_strdup(&c->arena, flags_string(c->flags, "time-zone"));
    body.keep = arena_strdup(&c->arena, flags_string(c->flags, "keep"));
    body.take_over = flags_bool(c->flags, "take-over");
    if (body.take_over && (rc = cluster_need_level(ctl_context(c), LEVEL_6, "--take-over", &e)) < 0)
        return ctl_error(c, rc, &e);
    bool changes = protobuf_c_message_get_packed_size(&body.base) > 0;

    body.remove = flags_bool(c->flags, "remove");
    if (body.remove && changes)
        return ctl_fail(c, "--remove cannot be combined with other options");
    if (changes || (body.remove && present.count > 0))
        return send_settings(c, &body, present.count == 0);
    if (present.count == 0)
        (void)fprintf(c->out, PROBLEMS_NO_BACKUPS_TEXT "\n");
    else
        print_settings(&c->arena, c->out, present.items[0]->backup_repository);
    return 0;
}

/* clang-format off */
const struct cmd command_backup_configure = {
    .name = "backup configure", .run = backup_configure,
    .summary = "Set up the nightly backups, or show their settings",
    .details = "The cluster's state, built images, volumes and tied folders go to a restic repository, which is created if "
               "necessary. Without --password-file, the first call generates a password and prints it once. Later calls "
               "change only the settings that they name.",
    OPTIONS(FLAG_BACKUP_ENV,
            STR("keep", 0, NULL, NULL, "Backups to keep, or \"all\" (default \"" BACKUP_KEEP_DEFAULT "\")", NULL),
            FLAG_BACKUP_PASSWORD,
            BOOL("remove", 0, "Stop making backups and forget the repository, whose content stays"),
            FLAG_BACKUP_REPOSITORY("Address as restic takes it, such as s3:https://HOST/BUCKET or sftp:USER@HOST:PATH"),
            STR("schedule", 0, "cron", NULL, "When backups run, or \"off\" (default \"" BACKUP_SCHEDULE_DEFAULT "\")", NULL),
            BOOL("take-over", 0, "Take the repository from the cluster that owns it, whose backups then fail"),
            STR("time-zone", 0, "zone", NULL, "Time zone of all backup schedules (default \"UTC\")", NULL)),
};
/* clang-format on */
