/* Implements history and diff of services and stacks, and stack rollback. */
#include <inttypes.h>
#include <string.h>

#include "common/json_member.h"
#include "ctl/cmd/backup/backup.h"
#include "ctl/ops/history.h"
#include "ctl/ops/protection.h"
#include "ctl/show/output.h"
#include "ctl/show/progress.h"
#include "ctl/show/terminal.h"
#include "common/model/level.h"
#include "ctl/show/consent.h"
#include "ctl/ops/service.h"

/* ---- history ---- */

static const struct column columns[] = {
    { "Revision", "REVISION" },  { "CreatedAt", "CREATED" }, { "Time", "TIME" },
    { "Author", "AUTHOR" },      { "Outcome", "OUTCOME" },   { "Change", "CHANGE" },
    { "Message", "MESSAGE" },    { "Current", "CURRENT" },   { "Commit", "COMMIT" },
    { "ShortCommit", "COMMIT" }, { "Backup", "BACKUP" },     { NULL, NULL },
};

static const struct listing listing = {
    .columns = columns,
    .table = "{{.Revision}}\t{{.CreatedAt}}\t{{.Author}}\t{{.Outcome}}\t{{.Change}}",
    .raw = "revision: {{.Revision}}\ntime: {{.Time}}\nauthor: {{.Author}}\noutcome: {{.Outcome}}\n"
           "message: {{.Message}}\nchange: {{.Change}}\n",
};

/* Says why revisions are paused, since that outcome covers both failures and waiting canaries. The
 * notes go to standard error, because scripts read the table. */
static void explain_pauses(struct ctl *c, const json_t *rows)
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);

        if (strcmp(json_member_text(row, "Outcome"), "paused") == 0)
            (void)fprintf(c->err, "Note: revision %s: %s\n", json_member_text(row, "Revision"),
                          terminal_line(&c->arena, json_member_text(row, "Message")));
        if (c->out_terminal != NULL && json_member_text(row, "Backup")[0] != '\0')
            (void)fprintf(c->err, "Note: revision %s began on the data of backup %.12s\n",
                          json_member_text(row, "Revision"), json_member_text(row, "Backup"));
    }
}

static int show_history(struct ctl *c, enum history_of of)
{
    struct err e = { 0 };
    json_t *rows = NULL;

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = history_rows(ctl_context(c), of, flags_arg(c->flags, 0), &rows, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    struct listing shown = listing;

    /* Only people get the further column, because scripts count them. */
    for (size_t i = 0; c->out_terminal != NULL && i < json_array_size(rows); i++) {
        if (json_member_text(json_array_get(rows, i), "Commit")[0] != '\0')
            shown.table = "{{.Revision}}\t{{.CreatedAt}}\t{{.Author}}\t{{.ShortCommit}}\t{{."
                          "Outcome}}\t{{.Change}}";
    }
    int status = output_rows(c, &shown, json_incref(rows));

    if (!flags_given(c->flags, "format"))
        explain_pauses(c, rows);
    json_decref(rows);
    return status;
}

static int service_history(struct ctl *c)
{
    return show_history(c, HISTORY_OF_SERVICE);
}

static int stack_history(struct ctl *c)
{
    return show_history(c, HISTORY_OF_STACK);
}

/* ---- diff ---- */

struct comparison {
    const Skep__HistoryEntry *from, *to;
    struct history_changes changes;
};

static int print_json(struct ctl *c, const struct comparison *d)
{
    json_t *services = json_array();

    for (size_t i = 0; i < d->changes.count; i++) {
        const struct history_change *change = &d->changes.items[i];

        (void)json_array_append_new(services, json_pack("{ssssso}", "Name", change->service,
                                                        "Action", change->action, "Changes",
                                                        spec_diff_json(&change->diff)));
    }
    return output_object(c, json_pack("{sIsIso}", "From", (json_int_t)d->from->number, "To",
                                      (json_int_t)d->to->number, "Services", services));
}

static void print_text(struct ctl *c, enum history_of of, const struct comparison *d)
{
    (void)fprintf(c->out, "Revision %" PRIu64 " -> %" PRIu64 "%s\n", d->from->number, d->to->number,
                  d->changes.count == 0 ? ": no change" : "");
    for (size_t i = 0; i < d->changes.count; i++) {
        const struct history_change *change = &d->changes.items[i];

        if (of == HISTORY_OF_STACK)
            (void)fprintf(c->out, "Service %s: %s\n", change->service, change->action);
        for (size_t k = 0; k < change->diff.count; k++)
            (void)fprintf(c->out, "  %s\n", spec_change_line(&c->arena, &change->diff.changes[k]));
    }
}

static int show_diff(struct ctl *c, enum history_of of)
{
    int count = flags_arg_count(c->flags);
    const Skep__History *h = NULL;
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = history_get(ctl_context(c), of, flags_arg(c->flags, 0), &h, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    struct comparison d = { .from = h->entries[h->n_entries > 1 ? h->n_entries - 2 : 0],
                            .to = history_latest(h) };

    if (count > 1)
        rc = history_find(h, flags_arg(c->flags, 1), &d.from, &e);
    if (rc == 0 && count > 2)
        rc = history_find(h, flags_arg(c->flags, 2), &d.to, &e);
    if (rc == 0)
        rc = history_compare(ctl_context(c), d.from, d.to, &d.changes, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (flags_string(c->flags, "format")[0] != '\0')
        return print_json(c, &d);
    print_text(c, of, &d);
    return 0;
}

static int service_diff(struct ctl *c)
{
    return show_diff(c, HISTORY_OF_SERVICE);
}

static int stack_diff(struct ctl *c)
{
    return show_diff(c, HISTORY_OF_STACK);
}

/* ---- stack rollback ---- */

static const Skep__HistoryMember *member_named(const Skep__HistoryEntry *entry, const char *name)
{
    for (size_t i = 0; i < entry->n_members; i++) {
        if (strcmp(entry->members[i]->name, name) == 0)
            return entry->members[i];
    }
    return NULL;
}

static void tell_changes(struct ctl *c, const Skep__HistoryEntry *before,
                         const Skep__HistoryEntry *after)
{
    for (size_t i = 0; i < before->n_members; i++) {
        if (member_named(after, before->members[i]->name) == NULL)
            (void)fprintf(c->out, "Removing service %s\n", before->members[i]->name);
    }
    for (size_t i = 0; i < after->n_members; i++) {
        const Skep__HistoryMember *m = after->members[i], *old = member_named(before, m->name);

        if (m->changed)
            (void)fprintf(c->out, "%s service %s\n",
                          old != NULL && strcmp(old->service_id, m->service_id) == 0 ? "Updating"
                                                                                     : "Creating",
                          m->name);
    }
}

static int wait_for_changed(struct ctl *c, const Skep__HistoryEntry *entry)
{
    struct strings notices = { 0 };
    uint64_t changed_ms = client_now_ms(c->client);
    int status = 0;

    for (size_t i = 0; i < entry->n_members; i++) {
        const struct progress_options o = { .service_id = entry->members[i]->service_id,
                                            .notices = &notices,
                                            .ref = entry->members[i]->name,
                                            .quiet = flags_bool(c->flags, "quiet"),
                                            .rollback_asked = true,
                                            .awaits_rules = true,
                                            .changed_ms = changed_ms,
                                            .timeout_ns =
                                                flags_duration(c->flags, "wait-timeout") };

        if (!entry->members[i]->changed)
            continue;
        if (!o.quiet)
            (void)fprintf(c->out, "%s\n", o.ref);
        status |= progress_wait(c, &o);
    }
    progress_print_notices(c, &notices);
    return status;
}

static int roll_back_with_data(struct ctl *c, const char *stack, uint64_t revision)
{
    static const char *const others[] = { "detailed-exit-code", "format", "keep-secrets",
                                          "progress", "wait-timeout" };
    Skep__BackupRestoreRequest body = SKEP__BACKUP_RESTORE_REQUEST__INIT;
    ProtobufCMessage *m = NULL;
    struct err e = { 0 };

    if (!flags_given(c->flags, "to"))
        return ctl_fail(c, "--with-data needs --to; 'ctl stack history' lists the revisions");
    for (size_t i = 0; i < ARRAY_LEN(others); i++) {
        if (flags_given(c->flags, others[i]))
            return ctl_fail(c, "--with-data cannot be combined with --%s", others[i]);
    }
    body.stack = (char *)stack;
    body.revision = revision;
    body.dry_run = true;
    if (cluster_need_level(ctl_context(c), LEVEL_8, "a rollback with data", &e) < 0 ||
        context_send(ctl_context(c), METHOD(BACKUP_RESTORE), &body.base, &m, &e) < 0)
        return ctl_error(c, -(int)e.code, &e);
    const Skep__BackupRun *plan = (const Skep__BackupRun *)m;

    if (flags_bool(c->flags, "dry-run"))
        return backup_print_plan(c, plan);
    c->consent.given = c->consent.given || consent_ask(c, plan->notes, plan->n_notes, &e) == 0;
    body.dry_run = false;
    if (!c->consent.given ||
        context_send(ctl_context(c), METHOD(BACKUP_RESTORE), &body.base, &m, &e) < 0)
        return ctl_error(c, -(int)e.code, &e);
    return flags_bool(c->flags, "detach") ? 0 : backup_follow(c, (const Skep__BackupRun *)m);
}

static int stack_rollback(struct ctl *c)
{
    const char *stack = flags_arg(c->flags, 0);
    const Skep__History *before = NULL, *after = NULL;
    const Skep__HistoryEntry *to = NULL, *made = NULL, *other = NULL;
    struct keep keep = { flags_bool(c->flags, "keep-replicas"),
                         flags_bool(c->flags, "keep-secrets") };
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    struct context *context = ctl_context(c);
    int rc = history_get(context, HISTORY_OF_STACK, stack, &before, &e);

    if (rc == 0)
        rc = flags_given(c->flags, "to")
                 ? history_find(before, flags_string(c->flags, "to"), &to, &e)
                 : history_stack_target(before, &to, &e);
    if (rc == 0 && flags_bool(c->flags, "with-data"))
        return roll_back_with_data(c, stack, to->number);
    if (rc == 0 && !flags_given(c->flags, "to") && !flags_given(c->flags, "keep-replicas"))
        keep.replicas = history_skips_scaling(before, to);
    if (rc == 0)
        rc = history_send_rollback(context, before, to, keep, &e);
    if (rc == 0 && history_get(context, HISTORY_OF_STACK, stack, &after, &e) < 0)
        rc = err_wrap(&e, -e.code, "the rollback was accepted, but cannot be followed");
    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (c->err_terminal != NULL && !flags_given(c->flags, "to") &&
        history_stack_alternative(context, before, &other, &e) == 0 && other != to)
        (void)fprintf(c->err,
                      "Revision %" PRIu64 " has the present settings, as after a restart. "
                      "'ctl stack rollback --to %" PRIu64 " %s' returns to other ones.\n",
                      to->number, other->number, stack);
    for (size_t i = 0; i < after->n_entries; i++) {
        if (after->entries[i]->batch == context->batch)
            made = after->entries[i];
    }
    if (made == NULL) {
        const Skep__ProjectGetResponse *p = NULL;
        bool protects = protection_get(context, stack, &p, &e) == 0 && p->project != NULL;
        (void)fprintf(c->out, "Stack %s already matches revision %" PRIu64 "%s\n", stack,
                      to->number, protects ? ", apart from any migration that stays" : "");
        return 0;
    }
    (void)fprintf(c->out,
                  "Rolling back stack %s to revision %" PRIu64 ", as revision %" PRIu64 "\n", stack,
                  to->number, made->number);
    if (keep.replicas && !flags_given(c->flags, "keep-replicas"))
        (void)fprintf(c->err, "The stack was scaled after its last release, and keeps its "
                              "replicas; --to restores them.\n");
    tell_changes(c, history_latest(before), made);
    return flags_bool(c->flags, "detach") ? 0 : wait_for_changed(c, made);
}

/* clang-format off */
#define HISTORY                                                                                    \
    "Lists the last ten revisions, oldest first; the last one is in effect. The outcome is applied " \
    "(no rolling update was needed), in progress, completed, paused, rolled back or superseded. "  \
    "A terminal also shows the git commit that was deployed, with -dirty if the checkout had "     \
    "changes. --format also knows Time, Message, Current, Commit, ShortCommit and Backup."
#define DIFF                                                                                       \
    "Without a revision, shows what the latest change did. With one, compares it with the current " \
    "revision. With two, shows the changes from the first to the second."

static const struct flag history_flags[] = { FLAG_FORMAT(""), FLAG_STALE, END };

const struct cmd command_service_history = {
    .name = "service history", .run = service_history, ARGS(1, 1, "SERVICE"), .complete = "service",
    .summary = "List the revisions of a service",
    .details = HISTORY,
    .flags = history_flags,
};

static const struct flag diff_flags[] = {
    STR("format", 0, NULL, NULL, "Print \"json\", or use the given Go template", "json"),
    FLAG_STALE,
    END,
};

const struct cmd command_service_diff = {
    .name = "service diff", .run = service_diff, ARGS(1, 3, "SERVICE [REVISION [REVISION]]"), .complete = "service",
    .summary = "Show the changes between two revisions of a service",
    .details = DIFF,
    .flags = diff_flags,
};

const struct cmd command_stack_history = {
    .name = "stack history", .run = stack_history, ARGS(1, 1, "STACK"), .complete = "stack",
    .summary = "List the revisions of a stack",
    .details = HISTORY,
    .flags = history_flags,
};

const struct cmd command_stack_diff = {
    .name = "stack diff", .run = stack_diff, ARGS(1, 3, "STACK [REVISION [REVISION]]"), .complete = "stack",
    .summary = "Show the changes between two revisions of a stack",
    .details = DIFF,
    .flags = diff_flags,
};

const struct cmd command_stack_rollback = {
    .name = "stack rollback", .run = stack_rollback, ARGS(1, 1, "STACK"), .complete = "stack",
    .summary = "Return a stack to an earlier revision",
    .details = "Restores the specs of all services, with their images, secrets and configs. Services that were added "
               "since are removed, and removed ones are created again. If one service is refused, nothing changes. "
               "Only --with-data restores the data. A protected project normally keeps its migrations as they are.\n\n" WAITS,
    OPTIONS(FLAG_DETACH,
            FLAG_EXIT_CODE,
            FLAG_DRY_RUN,
            FLAG_DRY_RUN_FORMAT,
            FLAGS_KEEP,
            FLAG_PROGRESS,
            FLAG_QUIET,
            FLAG_TO("the latest earlier release that did not fail"),
            FLAG_WAIT,
            BOOL("with-data", 0, "Also restore the backup that was made when that revision last served, and give up later writes"),
            FLAG_YES),
};
/* clang-format on */
