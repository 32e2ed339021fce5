/* Implements `backup run`, `check`, `drill` and `restore`, which have the leader begin a run. */
#include <string.h>
#include <unistd.h>

#include "common/model/level.h"
#include "common/model/restore_run.h"
#include "ctl/cmd/backup/backup.h"
#include "ctl/ops/service.h"
#include "ctl/ops/when.h"

static int start_run(struct ctl *c, Skep__Method method, const ProtobufCMessage *body)
{
    ProtobufCMessage *answer = NULL;
    struct err e = { 0 };
    int rc = context_send(ctl_context(c), method, body, &answer, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    const Skep__BackupRun *run = (const Skep__BackupRun *)answer;

    if (cmd_lists(c->cmd, "dry-run") && flags_bool(c->flags, "dry-run"))
        return backup_print_plan(c, run);
    if (!flags_bool(c->flags, "detach"))
        return backup_follow(c, run);
    if (run->misfit)
        backup_print_notes(c, c->err, run);
    (void)fprintf(c->out, "%s\n", run->id);
    return 0;
}

/* Cancels one run only, so that whoever means a backup does not also end a restore. */
static int cancel_run(struct ctl *c)
{
    const char *prefix = flags_arg_count(c->flags) > 0 ? flags_arg(c->flags, 0) : "";
    Skep__BackupRunRequest body = SKEP__BACKUP_RUN_REQUEST__INIT;
    struct strings found = { 0 };
    struct objects runs = { 0 };
    struct err e = { 0 };
    int rc = object_list(ctl_context(c), SKEP__KIND__KIND_BACKUP_RUN, NULL, &runs, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    for (size_t i = 0; i < runs.count; i++) {
        const Skep__BackupRun *run = runs.items[i]->backup_run;

        if (run->ended_at != 0 || strncmp(run->id, prefix, strlen(prefix)) != 0)
            continue;
        body.cancel_id = run->id;
        strings_add(
            &c->arena, &found,
            arena_printf(&c->arena, "%s %s", backup_run_name(run), id_short(&c->arena, run->id)));
    }
    if (found.count == 0)
        return ctl_fail(c, "no backup, check or restore%s is under way",
                        prefix[0] != '\0' ? " with this ID" : "");
    if (found.count > 1 || flags_arg_count(c->flags) > 1)
        return ctl_fail(c, "give the ID of one run after --cancel: %s",
                        strings_join(&c->arena, &found, ", "));
    rc = context_send(ctl_context(c), METHOD(BACKUP_RUN), &body.base, NULL, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fprintf(c->out, "The %s is cancelled.\n", found.items[0]);
    Skep__Object *now = NULL;

    if (object_get(ctl_context(c), SKEP__KIND__KIND_BACKUP_RUN, body.cancel_id, &now, &e) == 0 &&
        now->backup_run->drill == NULL && restore_replaces_data(now->backup_run))
        (void)fprintf(c->err, "Warning: it has begun to replace data, so it completes that. If one "
                              "of its nodes stays down for 30 seconds, it fails instead, and you "
                              "must repeat it.\n");
    return 0;
}

static int backup_run(struct ctl *c)
{
    Skep__BackupRunRequest body = SKEP__BACKUP_RUN_REQUEST__INIT;

    if (!backup_begin(c))
        return CMD_EXIT_FAILED;
    if (flags_bool(c->flags, "cancel"))
        return cancel_run(c);
    for (int i = 0; i < flags_arg_count(c->flags); i++)
        LIST_ADD(&c->arena, body.n_names, body.names, backup_name(c, flags_arg(c->flags, i)));
    return start_run(c, METHOD(BACKUP_RUN), &body.base);
}

static int backup_check(struct ctl *c)
{
    Skep__BackupRunRequest body = SKEP__BACKUP_RUN_REQUEST__INIT;

    body.type = SKEP__BACKUP_RUN__TYPE__CHECK;
    return backup_begin(c) ? start_run(c, METHOD(BACKUP_RUN), &body.base) : CMD_EXIT_FAILED;
}

/* A date stands for the end of the day, minute or second that it names. Otherwise the date of a
 * backup would select the one before it. */
static const char *end_of_date(struct arena *a, const char *text)
{
    static const char end[] = "0000-00-00T23:59:59.999999999";
    size_t size = strlen("0000-00-00");

    if (strlen(text) < size || text[4] != '-')
        return text;
    char *date = arena_strdup(a, text);

    if (date[size] == ' ')
        date[size] = 'T';
    size += strspn(date + size, "T:0123456789");
    if (size >= strlen(end) || strchr("T:.", end[size]) == NULL || date[size] == '.')
        return date;
    return arena_printf(a, "%.*s%s%s", (int)size, date, end + size, date + size);
}

int backup_read_at(struct ctl *c, Skep__BackupRestoreRequest *body, struct err *e)
{
    const char *text = flags_string(c->flags, "at");

    if (text[strspn(text, "0123456789abcdefghijklmnopqrstuvwxyz")] == '\0') {
        body->run_id = arena_strdup(&c->arena, text);
        return 0;
    }
    if (strspn(text, "0123456789") != 4 || text[4] != '-' ||
        parse_when(end_of_date(&c->arena, text), c->now_ns, &body->at, e) < 0 || body->at <= 0)
        return err_set(e, ERR_INVALID,
                       "invalid --at \"%.60s\": give a date such as 2026-03-01 or "
                       "2026-03-01T14:30, or an ID from 'ctl backup ls'",
                       text);
    return 0;
}

static int backup_drill(struct ctl *c)
{
    Skep__BackupRestoreRequest choice = SKEP__BACKUP_RESTORE_REQUEST__INIT;
    Skep__BackupRunRequest body = SKEP__BACKUP_RUN_REQUEST__INIT;
    struct err e = { 0 };

    if (!backup_begin(c))
        return CMD_EXIT_FAILED;
    if (backup_read_at(c, &choice, &e) < 0 ||
        cluster_need_level(ctl_context(c), LEVEL_8, "a drill", &e) < 0)
        return ctl_error(c, -(int)e.code, &e);
    body.type = SKEP__BACKUP_RUN__TYPE__DRILL;
    body.at = choice.at;
    body.run_id = choice.run_id;
    LIST_ADD(&c->arena, body.n_names, body.names, backup_name(c, flags_arg(c->flags, 0)));
    return start_run(c, METHOD(BACKUP_RUN), &body.base);
}

static int read_hosts(struct ctl *c, Skep__BackupRestoreRequest *body, struct err *e)
{
    for (size_t i = 0; i < flags_list_count(c->flags, "map"); i++) {
        const char *text = flags_list_at(c->flags, "map", i);
        char *node = arena_strdup(&c->arena, text);
        const char *former = strsep(&node, "=");

        if (former[0] == '\0' || node == NULL || node[0] == '\0')
            return err_set(e, ERR_INVALID, "invalid --map \"%.80s\": write FORMER_HOST=NODE", text);
        if (kv_get(body->n_hosts, body->hosts, former) != NULL)
            return err_set(e, ERR_INVALID, "--map names the former host %.80s twice", former);
        kv_set(&c->arena, &body->n_hosts, &body->hosts, former, node);
    }
    return 0;
}

/* Asks a person at a terminal before data is replaced by some that may not fit. A script only gets
 * the warnings. Returns 0 to go on, or else the exit status. */
static int confirm_restore(struct ctl *c, Skep__BackupRestoreRequest body)
{
    ProtobufCMessage *answer = NULL;
    struct err e = { 0 };

    c->consent.ask = NULL; /* the notes name the harm, so one question does for both */
    if (body.dry_run || c->consent.given || c->out_terminal == NULL || isatty(STDIN_FILENO) != 1 ||
        (body.volume[0] == '\0' && body.stack[0] == '\0'))
        return 0;
    body.dry_run = true;
    int rc = context_send(ctl_context(c), METHOD(BACKUP_RESTORE), &body.base, &answer, &e);
    const Skep__BackupRun *plan = (const Skep__BackupRun *)answer;

    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (!plan->misfit)
        return 0;
    backup_print_notes(c, c->out, plan);
    c->consent.given = user_confirms(c, "Restore this data all the same?");
    return c->consent.given ? 0 : ctl_fail(c, "nothing was restored");
}

static int backup_restore(struct ctl *c)
{
    Skep__BackupRestoreRequest body = SKEP__BACKUP_RESTORE_REQUEST__INIT;
    struct err e = { 0 };

    if (!backup_begin(c))
        return CMD_EXIT_FAILED;
    if (backup_read_at(c, &body, &e) < 0 || read_hosts(c, &body, &e) < 0 ||
        backup_read_full_access(c, &body.access, &e) < 0)
        return ctl_error(c, -ERR_INVALID, &e);
    body.volume = backup_name(c, flags_string(c->flags, "volume"));
    body.stack = arena_strdup(&c->arena, flags_string(c->flags, "stack"));
    body.rehearsal = flags_bool(c->flags, "rehearsal");
    body.dry_run = flags_bool(c->flags, "dry-run");
    body.as_volume = arena_strdup(&c->arena, flags_string(c->flags, "as"));
    bool of_volume = body.volume[0] != '\0';

    if (body.as_volume[0] != '\0' && !of_volume && body.stack[0] == '\0')
        return ctl_fail(c, "--as needs --volume or --stack, which names the data in the backup");
    if (of_volume + (body.stack[0] != '\0') + (body.access != NULL && !of_volume) != 1)
        return ctl_fail(c, "give one of --volume, --stack, or --repository for the whole cluster");
    if (body.rehearsal && body.access == NULL)
        return ctl_fail(c,
                        "--rehearsal needs --repository; --dry-run shows what a restore would do");
    /* An older leader would ignore these options, and replace the data of production. */
    if ((body.as_volume[0] != '\0' || (of_volume && body.access != NULL)) &&
        cluster_need_level(ctl_context(c), of_volume ? LEVEL_6 : LEVEL_7, "this restore", &e) < 0)
        return ctl_error(c, -(int)e.code, &e);
    int status = confirm_restore(c, body);

    return status != 0 ? status : start_run(c, METHOD(BACKUP_RESTORE), &body.base);
}

/* clang-format off */
#define FLAG_RUN_DETACH BOOL("detach", 'd', "Print the ID of the run, and exit without waiting")
#define RUN_WAITS "The command waits, also through a change of leader, and exits with 1 if a step has failed. Ctrl-C " \
                  "leaves the run going."

const struct cmd command_backup_run = {
    .name = "backup run", .run = backup_run, ARGS(0, CMD_ARGS_ANY, "[VOLUME|STACK...]"), .complete = "stack",
    .summary = "Back up everything now, or the named volumes and stacks",
    .details = RUN_WAITS,
    OPTIONS(BOOL("cancel", 0, "Cancel the backup, check, drill or restore that is under way; of several, name one by its ID"),
            FLAG_RUN_DETACH),
};

const struct cmd command_backup_check = {
    .name = "backup check", .run = backup_check,
    .summary = "Check the repository, and restore a sample to compare it",
    .details = "A check also runs by itself every week. " RUN_WAITS,
    OPTIONS(FLAG_RUN_DETACH),
};

const struct cmd command_backup_drill = {
    .name = "backup drill", .run = backup_drill, ARGS(1, 1, "PROJECT"), .complete = "stack",
    .summary = "Show that a project or stack starts on its backup",
    .details = "An isolated copy starts on the backup, must become healthy and pass its checks, and is removed. The command "
               "waits, also through a change of leader, and exits with 1 unless the drill has passed. Ctrl-C leaves it going.",
    OPTIONS(FLAG_BACKUP_AT, FLAG_RUN_DETACH),
};

const struct cmd command_backup_restore = {
    .name = "backup restore", .run = backup_restore, .own_dry_run = true,
    .summary = "Restore a volume, a stack or the whole cluster",
    .details = "The data is fetched first. Then the services that use it stop, their present data is set aside, and they "
               "start again. The whole cluster is restored onto a new cluster without services, which takes the "
               "repository over. " RUN_WAITS,
    .examples = EXAMPLE("Restore a volume of an earlier day beside the present one", "ctl backup restore --volume shop_data --at 2026-03-01 --as shop_march"),
    OPTIONS(STR("as", 0, "name", NULL, "Put the data of --volume into this volume (NAME or NAME@NODE), or that of --stack into this deployed stack, and leave the original alone", NULL),
            FLAG_BACKUP_AT,
            FLAG_RUN_DETACH,
            FLAG_DRY_RUN,
            FLAG_BACKUP_ENV,
            LIST("map", 0, "old=new", "Put what a former host had on this node", NULL),
            FLAG_BACKUP_PASSWORD,
            BOOL("rehearsal", 0, "Let the restored cluster write no backup, order no certificate and send no message"),
            FLAG_BACKUP_REPOSITORY("Restore the whole cluster, or only --volume, from this repository"),
            STR("stack", 0, NULL, NULL, "Restore this stack or Compose project", "@stack"),
            STR("volume", 0, NULL, NULL, "Restore this volume (NAME or NAME@NODE), or the folder with this path", "@volume"),
            FLAG_YES),
};
/* clang-format on */
