/* Implements `backup accept` and `backup rm`, which decide about data that the cluster no longer
 * has. */
#include <unistd.h>

#include "common/model/level.h"
#include "ctl/cmd/backup/backup.h"
#include "ctl/ops/service.h"
#include "ctl/show/consent.h"

static int send_request(struct ctl *c, Skep__BackupRemoveRequest body,
                        const Skep__BackupListResponse **ret)
{
    ProtobufCMessage *answer = NULL;
    struct err e = { 0 };
    int rc = cluster_need_level(ctl_context(c), LEVEL_6, c->cmd->name, &e);

    body.name = backup_name(c, flags_arg(c->flags, 0));
    if (rc == 0)
        rc = context_send(ctl_context(c), METHOD(BACKUP_REMOVE), &body.base, &answer, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    *ret = (const Skep__BackupListResponse *)answer;
    return 0;
}

static int backup_accept(struct ctl *c)
{
    Skep__BackupRemoveRequest body = SKEP__BACKUP_REMOVE_REQUEST__INIT;
    const Skep__BackupListResponse *answer = NULL;

    body.keep = true;
    if (!backup_begin(c) || send_request(c, body, &answer) != 0)
        return CMD_EXIT_FAILED;
    (void)fprintf(c->out, "The present data is accepted. The last backup of the former data stays "
                          "until 'ctl backup rm'.\n");
    if (c->out_terminal != NULL)
        (void)fprintf(c->out, "If the data was replaced again since its latest backup, the next "
                              "one will warn of that.\n");
    return 0;
}

/* No plan can tell what the repository holds, so the harm comes from the refusal. */
static int ask(struct consent *consent, const struct client_request *r, struct err *e)
{
    int rc =
        consent_ask(CONTAINER_OF(consent, struct ctl, consent), (char *[]){ e->message }, 1, e);

    (void)r;
    consent->given = rc == 0;
    return rc;
}

static int backup_rm(struct ctl *c)
{
    Skep__BackupRemoveRequest body = SKEP__BACKUP_REMOVE_REQUEST__INIT;
    const Skep__BackupListResponse *list = NULL;

    if (!backup_begin(c))
        return CMD_EXIT_FAILED;
    c->consent.ask = ask;
    body.run_id = arena_strdup(&c->arena, flags_string(c->flags, "at"));
    body.dry_run = !flags_bool(c->flags, "force") && !c->consent.given;
    int status = send_request(c, body, &list);

    if (status != 0 || list == NULL)
        return status;
    status = backup_print_snapshots(c, list);
    if (status == 0 && body.dry_run) {
        struct err e = { .message = "These snapshots go for good, even if they are protected." };

        /* An answer from a pipe is no yes for a protected project. */
        if (c->err_terminal != NULL && isatty(STDIN_FILENO)
                ? ask(&c->consent, NULL, &e) < 0
                : !user_confirms(c, "Remove these snapshots for good?"))
            return ctl_fail(c, "nothing was removed; --force removes them without asking, and "
                               "--yes also protected ones");
        body.dry_run = false;
        status = send_request(c, body, &list);
    }
    if (status == 0)
        (void)fprintf(c->err, "The snapshots are removed. The next prune frees their space.\n");
    return status;
}

/* clang-format off */
const struct cmd command_backup_accept = {
    .name = "backup accept", .run = backup_accept, ARGS(1, 1, "VOLUME|FOLDER|STACK"), .complete = "volume",
    .summary = "Confirm that data was replaced or emptied on purpose",
    .details = "This ends the problem in 'ctl status'. The last backup of the former data stays. A dump has the name of its service.",
};

const struct cmd command_backup_rm = {
    .name = "backup rm", .alias = "backup remove", .run = backup_rm, ARGS(1, 1, "VOLUME|FOLDER|STACK|ID"), .complete = "volume",
    .summary = "Remove the backups of data that the cluster no longer has, or one backup",
    .details = "The last backup of any data stays until this command removes it. With a name, it removes all snapshots of the "
               "former data of that name, and none of the present data. It lists them and asks first, unless it has --yes.",
    OPTIONS(STR("at", 0, "id", NULL, "Of several former ones, remove only the data that this backup has", NULL),
            BOOL("force", 'f', "Do not prompt for confirmation"),
            FLAG_FORMAT(""), FLAG_YES),
};
/* clang-format on */
