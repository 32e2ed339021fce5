/* Implements update and versions for both secrets and configs. */
#include <inttypes.h>
#include <string.h>

#include "common/message.h"
#include "common/model/legacy_text.h"
#include "common/text.h"
#include "common/text_list.h"
#include "ctl/cmd/cmd.h"
#include "ctl/cmd/secret/secret.h"
#include "ctl/ops/file_object.h"
#include "ctl/parse/parse.h"
#include "ctl/show/output.h"
#include "ctl/show/progress.h"
#include "ctl/show/rules_wait.h"
#include "ctl/watch/watch.h"

enum {
    LOOK_AGAIN_MS = 200,
    VERDICT_MS =
        5000, /* how long the leader gets to react to a failure that the command has seen */
};

/* ---- update ---- */

struct rotation {
    struct ctl *c;
    Skep__Kind kind;
    const char *word, *name;
    const Skep__FileVersionInfo *target;  /* as it was when the wait began */
    const Skep__FileVersionInfo *current; /* as it was when the wait ended */
    uint64_t started_ms;
};

static const Skep__FileVersionInfo *current_of(const Skep__FileVersionListResponse *list)
{
    for (size_t i = 0; i < list->n_versions; i++) {
        if (list->versions[i]->current)
            return list->versions[i];
    }
    return NULL;
}

static bool failed_before(const struct rotation *r, const Skep__FileVersionUser *user)
{
    const Skep__FileRollout *rollout = r->target->version->rollout;

    return rollout != NULL &&
           text_list_has(rollout->failing_ids, rollout->n_failing_ids, user->service_id);
}

/* Waits for the services that follow the target version, until one fails. Returns the exit
 * status. */
static int wait_for_services(const struct rotation *r, bool back)
{
    struct strings notices = { 0 };
    struct ctl *c = r->c;
    uint64_t changed_ms = back ? client_now_ms(c->client) : r->started_ms;
    int status = 0;

    for (size_t i = 0; status == 0 && i < r->target->n_users; i++) {
        const Skep__FileVersionUser *user = r->target->users[i];
        struct progress_options o = { .service_id = user->service_id,
                                      .notices = &notices,
                                      .ref = user->service_name,
                                      .quiet = flags_bool(c->flags, "quiet"),
                                      .rollback_asked = back,
                                      .changed_ms = changed_ms,
                                      .timeout_ns = flags_duration(c->flags, "wait-timeout") };

        if (user->pinned || user->job || failed_before(r, user))
            continue;
        if (!o.quiet)
            (void)fprintf(c->out, "%s\n", o.ref);
        status = progress_wait(c, &o);
        if (c->report.outcome == OUTCOME_INTERRUPTED)
            break;
    }
    progress_print_notices(c, &notices);
    return status;
}

/* The wait is done when the leader has ended the target's rollout. */
static int look(struct watch *w, struct context *scratch, struct err *e)
{
    struct rotation *r = w->ctx;
    const Skep__FileVersionListResponse *list = NULL;
    int rc = file_object_versions(scratch, r->kind, r->name, &list, e);

    if (rc < 0)
        return rc;
    const Skep__FileVersionInfo *current = current_of(list);

    if (current == NULL)
        return err_set(e, ERR_NOT_FOUND, "%s %s was removed meanwhile", r->word, r->name);
    w->done =
        current->version->rollout == NULL || strcmp(current->id, r->target->id) != 0 || w->overdue;
    if (w->done)
        r->current = (Skep__FileVersionInfo *)message_clone_arena(&r->c->arena, &current->base);
    return 0;
}

static int wait_for_rollout(struct rotation *r)
{
    struct ctl *c = r->c;
    struct watch w = { .look = look,
                       .ctx = r,
                       .pause_ms = LOOK_AGAIN_MS,
                       .deadline_ms = watch_deadline(r->started_ms,
                                                     flags_duration(c->flags, "wait-timeout")) };
    struct err e = { 0 };
    int status = wait_for_services(r, false);

    if (c->report.outcome == OUTCOME_INTERRUPTED)
        return status;
    if (status == 0 && c->report.outcome == OUTCOME_AWAITS_PROMOTION)
        return 0;
    if (status != 0)
        w.deadline_ms = client_now_ms(c->client) + watch_limit_ms(&w, ctl_context(c), VERDICT_MS);
    int rc = watch_run(ctl_context(c), &w, &e, "the rollout of %s %s", r->word, r->name);

    if (rc == WATCH_TIMED_OUT) /* the last look was not answered */
        rc = w.outage;
    if (rc < 0)
        return rc == -ERR_CANCELED ? status : ctl_error(c, rc, &e);
    const Skep__FileVersionInfo *current = r->current;
    const Skep__FileVersion *v = current->version;

    if (v->failure[0] != '\0' && strcmp(current->id, r->target->id) != 0) {
        c->report.outcome = OUTCOME_ROLLED_BACK; /* the pause that the wait saw has ended */
        (void)wait_for_services(r, true);
        (void)ctl_fail(c, "%s %s: %s; version %" PRIu64 " is the current one again", r->word,
                       r->name, v->failure, v->number);
        return status != 0 ? status : CMD_EXIT_FAILED;
    }
    if (v->failure[0] != '\0')
        return ctl_fail(c, "%s %s: %s, and the previous version was destroyed; store working data",
                        r->word, r->name, v->failure);
    if (status != 0 || v->rollout == NULL || strcmp(current->id, r->target->id) != 0)
        return status;
    c->report.outcome = OUTCOME_TIMED_OUT;
    return ctl_fail(c, "%s %s: the update goes on; see ctl %s versions %s", r->word, r->name,
                    r->word, r->name);
}

static void tell_outcome(const struct rotation *r, const Skep__FileVersionListResponse *list)
{
    FILE *out = r->c->out;

    (void)fprintf(out, "%s@%" PRIu64 "%s\n", r->name, r->target->version->number,
                  list->put_id[0] == '\0' ? " (unchanged)" : "");
    for (size_t i = 0; i < list->n_versions && !flags_bool(r->c->flags, "quiet"); i++) {
        const Skep__FileVersionInfo *v = list->versions[i];

        for (size_t k = 0; v != r->target && k < v->n_users; k++)
            (void)fprintf(out, "Service %s stays at version %" PRIu64 "%s\n",
                          v->users[k]->service_name, v->version->number,
                          v->users[k]->pinned ? ", to which it is pinned" : "");
    }
    for (size_t i = 0; i < r->target->n_users; i++) {
        const char *name = r->target->users[i]->service_name;

        if (failed_before(r, r->target->users[i]))
            (void)fprintf(r->c->err,
                          "Service %s was failing before, so its failure does not undo this "
                          "version; see 'ctl why %s'\n",
                          name, name);
    }
}

static int file_update(struct ctl *c)
{
    CLEANUP_BUF struct buf data = BUF_INIT(FILE_DATA_BYTES_MAX);
    struct file_object new = { .kind = command_kind(c)->kind, .id = flags_arg(c->flags, 0) };
    const Skep__FileVersionListResponse *list = NULL;
    struct err e = { 0 };
    int rc = file_read_data(&data, flags_arg(c->flags, 1), &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    new.data = (ProtobufCBinaryData){ data.size, data.data };
    if (flags_given(c->flags, "template-driver"))
        new.template_driver = arena_strdup(&c->arena, flags_string(c->flags, "template-driver"));
    rc = file_object_put(ctl_context(c), &new, "", &list, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    struct rotation r = { .c = c,
                          .kind = new.kind,
                          .word = file_object_word(new.kind),
                          .name = list->name,
                          .target = current_of(list),
                          .started_ms = client_now_ms(c->client) };

    if (r.target == NULL || (list->put_id[0] != '\0' && strcmp(list->put_id, r.target->id) != 0))
        return ctl_fail(c, "%s %s has changed again already; see ctl %s versions %s", r.word,
                        r.name, r.word, r.name);
    tell_outcome(&r, list);
    if (flags_bool(c->flags, "detach"))
        return 0;
    int status = r.target->version->rollout != NULL ? wait_for_rollout(&r) : 0;

    if (status != 0 || r.kind != SKEP__KIND__KIND_SECRET)
        return status;
    return rules_wait_among_all(c, rules_use_secret, r.name);
}

/* ---- versions ---- */

static const struct column columns[] = {
    { "Version", "VERSION" },   { "ID", "ID" },         { "State", "STATE" },
    { "CreatedAt", "CREATED" }, { "Users", "USED BY" }, { 0 },
};
static const struct listing listing = {
    .columns = columns,
    .table = "{{.Version}}\t{{.ID}}\t{{.State}}\t{{.CreatedAt}}\t{{.Users}}",
    .raw = "version: {{.Version}}\nid: {{.ID}}\nstate: {{.State}}\ncreated_at: {{.CreatedAt}}\n"
           "users: {{.Users}}\n",
};

/* The current version records the last failure. */
static const char *failure_of(const Skep__FileVersionListResponse *list,
                              const Skep__FileVersionInfo *info)
{
    const Skep__FileVersionInfo *current = current_of(list);

    if (current == NULL || current->version->failure[0] == '\0')
        return NULL;
    const char *rest = NULL;
    uint64_t number = legacy_failed_version(current->version->failure, &rest);

    if (current->version->failed_number != 0)
        number = current->version->failed_number;
    return number == info->version->number ? rest : NULL;
}

static const char *state_text(struct arena *a, const Skep__FileVersionListResponse *list,
                              const Skep__FileVersionInfo *info)
{
    const Skep__FileVersion *v = info->version;
    const char *failure = failure_of(list, info);

    if (!info->current)
        return failure != NULL ? arena_printf(a, "kept (%s)", failure) : "kept";
    if (v->rollout != NULL)
        return v->rollout->failure[0] != '\0' ? "rolling back" : "rolling out";
    for (size_t i = 0; failure == NULL && i < list->n_versions; i++) {
        if (failure_of(list, list->versions[i]) != NULL)
            return "current";
    }
    return v->failure[0] != '\0' ? arena_printf(a, "current (%s)", v->failure) : "current";
}

static json_t *version_row(struct ctl *c, const Skep__FileVersionListResponse *list,
                           const Skep__FileVersionInfo *info)
{
    struct arena *a = &c->arena;
    struct strings users = { 0 };
    char age[TEXT_SHORT_MAX];

    for (size_t i = 0; i < info->n_users; i++)
        strings_add(a, &users,
                    arena_printf(a, "%s%s", info->users[i]->service_name,
                                 info->users[i]->pinned ? " (pinned)" : ""));
    return json_pack("{ssssssssss}", "Version", arena_printf(a, "%" PRIu64, info->version->number),
                     "ID", info->id, "State", state_text(a, list, info), "CreatedAt",
                     text_format_ago(age, c->now_ns - info->created_at), "Users",
                     strings_join(a, &users, ", "));
}

static int file_versions(struct ctl *c)
{
    const Skep__FileVersionListResponse *list = NULL;
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = file_object_versions(ctl_context(c), command_kind(c)->kind, flags_arg(c->flags, 0),
                                  &list, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    json_t *rows = json_array();

    for (size_t i = 0; i < list->n_versions; i++)
        (void)json_array_append_new(rows, version_row(c, list, list->versions[i]));
    return output_rows(c, &listing, rows);
}

/* clang-format off */
#define FILE_UPDATES(what)                                                                         \
    "Services that use the " what " by name get the new version by their own rolling update, and keep " \
    "their image. Services that use NAME@NUMBER stay at that version. Equal content changes nothing. " \
    "The command waits until every task has the new version. If the update of a service fails, the " \
    "previous version comes back in all services, and the exit status is 1. Ctrl-C leaves the update " \
    "running in the background."
#define FILE_VERSIONS                                                                              \
    "A version is kept while a service, a task or a revision in a service's history uses it."

static const struct flag file_update_flags[] = {
    BOOL("detach", 'd', "Exit immediately instead of waiting for the services to converge"),
    FLAG_EXIT_CODE,
    FLAG_PROGRESS,
    FLAG_QUIET,
    STR("template-driver", 0, "driver", NULL, "Change the template driver; \"\" for none", "golang"),
    FLAG_WAIT,
    END,
};

const struct cmd command_secret_update = {
    .name = "secret update", .run = file_update, ARGS(2, 2, "SECRET FILE|-"), .complete = "secret",
    .summary = "Store a new version of a secret and update its services",
    .details = FILE_UPDATES("secret"),
    .flags = file_update_flags,
};

static const struct flag file_versions_flags[] = {
    FLAG_FORMAT(""),
    BOOL("quiet", 'q', "Only display IDs"),
    END,
};

const struct cmd command_secret_versions = {
    .name = "secret versions", .run = file_versions, ARGS(1, 1, "SECRET"), .complete = "secret",
    .summary = "List the versions of a secret",
    .details = FILE_VERSIONS,
    .flags = file_versions_flags,
};

const struct cmd command_config_update = {
    .name = "config update", .run = file_update, ARGS(2, 2, "CONFIG FILE|-"), .complete = "config",
    .summary = "Store a new version of a config and update its services",
    .details = FILE_UPDATES("config"),
    .flags = file_update_flags,
};

const struct cmd command_config_versions = {
    .name = "config versions", .run = file_versions, ARGS(1, 1, "CONFIG"), .complete = "config",
    .summary = "List the versions of a config",
    .details = FILE_VERSIONS,
    .flags = file_versions_flags,
};
/* clang-format on */
