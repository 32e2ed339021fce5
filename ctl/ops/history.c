#include "ctl/ops/history.h"

#include <inttypes.h>
#include <string.h>

#include "common/model/commit.h"
#include "common/model/level.h"
#include "common/message.h"
#include "common/model/revision_failure.h"
#include "common/text.h"
#include "ctl/model/kinds.h"
#include "ctl/ops/service.h"
#include "ctl/ops/version_numbers.h"

enum { READ_ATTEMPTS = 5, SUMMARY_CHARS = 100 };

/* ---- reading ---- */

static const char *word_of(const Skep__History *h)
{
    return h->stack[0] != '\0' ? "stack" : "service";
}

static const char *name_of(const Skep__History *h)
{
    return h->stack[0] != '\0' ? h->stack : history_latest(h)->members[0]->name;
}

/* An older leader does not know the kind, and its error would not help. */
static int explain_refusal(struct context *c, int rc, struct err *e)
{
    Skep__Cluster *cluster = NULL;
    struct err ignored = { 0 };

    if ((rc != -ERR_INVALID && rc != -ERR_PROTO) || cluster_get(c, &cluster, &ignored) < 0 ||
        cluster->feature_level >= LEVEL_4)
        return rc;
    return err_set(e, ERR_PRECONDITION,
                   "the history needs feature level %d; 'ctl info' says why the cluster does not "
                   "have it yet",
                   LEVEL_4);
}

int history_get(struct context *c, enum history_of of, const char *ref, const Skep__History **ret,
                struct err *e)
{
    const char *path =
        arena_printf(c->arena, "%s/%s", of == HISTORY_OF_STACK ? "stack" : "service", ref);
    Skep__Object *o = NULL;
    int rc = object_get(c, SKEP__KIND__KIND_HISTORY, path, &o, e);

    if (rc < 0)
        return explain_refusal(c, rc, e);
    bool complete = o->object_case == SKEP__OBJECT__OBJECT_HISTORY && o->history->n_entries > 0;

    for (size_t i = 0; complete && i < o->history->n_entries; i++)
        complete = o->history->entries[i]->n_members > 0;
    if (!complete)
        return err_set(e, ERR_PROTO, "managerd answered with an incomplete history");
    *ret = o->history;
    return 0;
}

const Skep__HistoryEntry *history_latest(const Skep__History *h)
{
    return h->entries[h->n_entries - 1];
}

int history_find(const Skep__History *h, const char *text, const Skep__HistoryEntry **ret,
                 struct err *e)
{
    uint64_t number = 0, first = h->entries[0]->number, last = history_latest(h)->number;

    if (text_parse_u64(text, &number, NULL) < 0 || number == 0)
        return err_set(e, ERR_INVALID,
                       "invalid revision \"%.40s\": use a number from 'ctl %s history %s'", text,
                       word_of(h), name_of(h));
    for (size_t i = 0; i < h->n_entries; i++) {
        if (h->entries[i]->number == number) {
            *ret = h->entries[i];
            return 0;
        }
    }
    return err_set(e, ERR_NOT_FOUND,
                   "revision %" PRIu64 " of %s %s %s; 'ctl %s history %s' lists revisions %" PRIu64
                   " to %" PRIu64,
                   number, word_of(h), name_of(h),
                   number < last ? "is no longer kept" : "does not exist", word_of(h), name_of(h),
                   first, last);
}

/* Returns the member whose outcome stands for the whole revision. */
static const Skep__HistoryMember *worst_member(const Skep__HistoryEntry *entry)
{
    static const Skep__Outcome worst_first[] = {
        SKEP__OUTCOME__OUTCOME_ROLLED_BACK, SKEP__OUTCOME__OUTCOME_PAUSED,
        SKEP__OUTCOME__OUTCOME_IN_PROGRESS, SKEP__OUTCOME__OUTCOME_SUPERSEDED,
        SKEP__OUTCOME__OUTCOME_COMPLETED,
    };

    for (size_t k = 0; k < ARRAY_LEN(worst_first); k++) {
        for (size_t i = 0; i < entry->n_members; i++) {
            if (entry->members[i]->outcome == worst_first[k])
                return entry->members[i];
        }
    }
    return entry->members[0];
}

static size_t last_release(const Skep__History *h)
{
    size_t i = h->n_entries - 1;

    while (i > 0 && h->entries[i]->scaling)
        i--;
    return i;
}

static bool is_candidate(const Skep__History *h, size_t index)
{
    size_t release = last_release(h);

    return (release == 0 || index < release) && !revision_holds_failure(h, h->entries[index]);
}

bool history_skips_scaling(const Skep__History *h, const Skep__HistoryEntry *to)
{
    return history_latest(h)->scaling && to->number < h->entries[last_release(h)]->number;
}

const Skep__HistoryEntry *history_last_good(const Skep__History *h)
{
    for (size_t i = h->n_entries - 1; i-- > 0;) {
        if (is_candidate(h, i))
            return h->entries[i];
    }
    return NULL;
}

int history_stack_target(const Skep__History *h, const Skep__HistoryEntry **ret, struct err *e)
{
    *ret = history_last_good(h);
    if (*ret != NULL)
        return 0;
    if (h->n_entries == 1)
        return err_set(e, ERR_PRECONDITION,
                       "stack %s has no earlier revision; 'ctl stack rm %s' removes it", h->stack,
                       h->stack);
    return err_set(e, ERR_PRECONDITION,
                   "all earlier revisions of stack %s have failed; choose one from 'ctl stack "
                   "history %s' with --to",
                   h->stack, h->stack);
}

const char *history_rival(struct context *c, const char *service_id)
{
    const Skep__History *h = NULL;
    struct err ignored = { 0 }; /* older managers keep no history */

    if (history_get(c, HISTORY_OF_SERVICE, service_id, &h, &ignored) < 0 || h == NULL)
        return NULL;
    const Skep__HistoryEntry *last = h->entries[h->n_entries - 1];

    return last->batch != c->batch && last->author[0] != '\0' ? last->author : NULL;
}

/* ---- comparing ---- */

int history_spec(struct context *c, const Skep__HistoryMember *m, const Skep__ServiceSpec **ret,
                 struct err *e)
{
    const char *id = arena_printf(c->arena, "%s.%" PRIu64, m->service_id, m->spec_version);
    Skep__Object *o = NULL;
    int rc = object_get(c, SKEP__KIND__KIND_REVISION, id, &o, e);

    if (rc < 0 && rc != -ERR_NOT_FOUND && rc != -ERR_INVALID)
        return rc;
    /* The id of a revision that is gone may be the prefix of others. */
    if (rc < 0 || o->object_case != SKEP__OBJECT__OBJECT_REVISION ||
        strcmp(o->revision->id, id) != 0 || o->revision->spec == NULL)
        return err_set(e, ERR_STALE, "service %s changed while its history was read; try again",
                       m->name);
    *ret = o->revision->spec;
    return 0;
}

/* Adds the names of the spec's networks. One that is gone keeps its id. */
static void add_network_names(struct context *c, const Skep__ServiceSpec *spec, json_t *names)
{
    for (size_t i = 0; spec->task != NULL && i < spec->task->n_networks; i++) {
        const char *id = spec->task->networks[i]->target;
        struct object_parts parts;
        struct err ignored = { 0 };
        Skep__Object *o = NULL;

        if (json_object_get(names, id) == NULL &&
            object_get(c, SKEP__KIND__KIND_NETWORK, id, &o, &ignored) == 0 &&
            object_parts(o, &parts) && parts.annotations != NULL)
            (void)json_object_set_new(names, id, json_string(parts.annotations->name));
    }
}

static struct spec_diff compare_specs(struct context *c, const Skep__ServiceSpec *before,
                                      const Skep__ServiceSpec *after, json_t *names)
{
    add_network_names(c, before, names);
    add_network_names(c, after, names);
    version_numbers_add(c, before, after, false, names);
    return spec_diff(c->arena, before, after, names);
}

const char *history_words(struct context *c, const Skep__ServiceSpec *before,
                          const Skep__ServiceSpec *after)
{
    json_t *names = json_object();
    const struct spec_diff diff = compare_specs(c, before, after, names);
    struct strings parts = { 0 };

    for (size_t i = 0; i < diff.count; i++) {
        struct spec_change one = diff.changes[i];

        /* These words reach the logs of CI, and a command may hold a password in any form. */
        if (one.after != NULL &&
            strstr("args entrypoint health-cmd ready-cmd backup-before backup-dump backup-check",
                   one.field) != NULL)
            one.after = "";
        if (!spec_change_is_bookkeeping(&one) || diff.count == 1)
            strings_add_once(c->arena, &parts,
                             spec_diff_summary(c->arena, &(struct spec_diff){ 1, &one }));
    }
    json_decref(names);
    return strings_join(c->arena, &parts, ", ");
}

static int compare_members(struct context *c, Skep__HistoryMember *const pair[2], json_t *names,
                           struct spec_diff *ret, struct err *e)
{
    const Skep__ServiceSpec *specs[2] = { NULL, NULL };

    if (pair[0]->spec_version == pair[1]->spec_version &&
        strcmp(pair[0]->service_id, pair[1]->service_id) == 0)
        return 0;
    for (size_t i = 0; i < 2; i++) {
        int rc = history_spec(c, pair[i], &specs[i], e);

        if (specs[i] == NULL)
            return rc;
    }
    *ret = compare_specs(c, specs[0], specs[1], names);
    return 0;
}

int history_compare(struct context *c, const Skep__HistoryEntry *from, const Skep__HistoryEntry *to,
                    struct history_changes *ret, struct err *e)
{
    struct history_changes all = { .items = arena_array(c->arena, from->n_members + to->n_members,
                                                        sizeof(*all.items)) };
    json_t *names = json_object();
    int rc = 0;

    for (size_t i = 0, k = 0; rc == 0 && (i < from->n_members || k < to->n_members);) {
        int order = i == from->n_members ? 1
                    : k == to->n_members ? -1
                                         : strcmp(from->members[i]->name, to->members[k]->name);
        struct history_change change = { .action = order < 0   ? "removed"
                                                   : order > 0 ? "added"
                                                               : "changed" };

        change.service = order < 0 ? from->members[i]->name : to->members[k]->name;
        if (order == 0)
            rc = compare_members(c, (Skep__HistoryMember *[]){ from->members[i], to->members[k] },
                                 names, &change.diff, e);
        if (order != 0 || change.diff.count > 0)
            all.items[all.count++] = change;
        i += order <= 0;
        k += order >= 0;
    }
    json_decref(names);
    if (rc == 0)
        *ret = all;
    return rc;
}

/* A stack's rollback does not undo a restart, so force_update is left out. */
static int is_alike(struct context *c, const Skep__HistoryEntry *const entries[2], bool unscaled,
                    bool *ret, struct err *e)
{
    const Skep__HistoryEntry *a = entries[0], *b = entries[1];

    *ret = a->n_members == b->n_members;
    for (size_t i = 0; *ret && i < a->n_members; i++) {
        const Skep__HistoryMember *pair[2] = { a->members[i], b->members[i] };
        Skep__ServiceSpec specs[2];
        Skep__TaskSpec tasks[2];

        *ret = strcmp(pair[0]->name, pair[1]->name) == 0;
        if (!*ret || (pair[0]->spec_version == pair[1]->spec_version &&
                      strcmp(pair[0]->service_id, pair[1]->service_id) == 0))
            continue;
        for (size_t k = 0; k < 2; k++) {
            const Skep__ServiceSpec *spec = NULL;
            int rc = history_spec(c, pair[k], &spec, e);

            if (spec == NULL)
                return rc;
            specs[k] = *spec;
            tasks[k] = spec->task != NULL ? *spec->task : (Skep__TaskSpec)SKEP__TASK_SPEC__INIT;
            tasks[k].force_update = 0;
            specs[k].task = &tasks[k];
        }
        specs[1].form = specs[0].form;
        if (unscaled && specs[0].mode_case == specs[1].mode_case &&
            specs[0].mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED)
            specs[1].replicated = specs[0].replicated;
        *ret = message_equal(&specs[0].base, &specs[1].base);
    }
    return 0;
}

int history_stack_alternative(struct context *c, const Skep__History *h,
                              const Skep__HistoryEntry **ret, struct err *e)
{
    int rc = history_stack_target(h, ret, e);

    for (size_t i = h->n_entries - 1; rc == 0 && i-- > 0;) {
        bool passed_over = !is_candidate(h, i);

        if (!passed_over)
            rc = is_alike(c, (const Skep__HistoryEntry *[]){ h->entries[i], history_latest(h) },
                          false, &passed_over, e);
        *ret = h->entries[i];
        if (rc == 0 && !passed_over)
            return 0;
    }
    return rc < 0 ? rc
                  : err_set(e, ERR_PRECONDITION,
                            "stack %s has no earlier revision that worked and differs from the "
                            "current one",
                            h->stack);
}

bool history_alternative_keeps_replicas(struct context *c, const Skep__History *h,
                                        const Skep__HistoryEntry *to)
{
    const Skep__HistoryEntry *pair[2] = { NULL, history_latest(h) };
    struct err ignored = { 0 }; /* without an alternative, `to` is the user's own choice */
    bool alike = false;

    return history_skips_scaling(h, to) &&
           history_stack_alternative(c, h, &pair[0], &ignored) == 0 && pair[0] == to &&
           is_alike(c, pair, true, &alike, &ignored) == 0 && !alike;
}

/* ---- rows ---- */

/* Returns a service's name without the prefix of its stack. */
static const char *short_name(const Skep__History *h, const char *name)
{
    size_t size = strlen(h->stack);

    return size > 0 && strncmp(name, h->stack, size) == 0 && name[size] == '_' ? name + size + 1
                                                                               : name;
}

static const char *summarize(struct arena *a, const Skep__History *h,
                             const struct history_changes *changes)
{
    const char *line = changes->count == 0 ? "no change" : "";

    for (size_t i = 0; i < changes->count; i++) {
        const struct history_change *change = &changes->items[i];
        const char *part =
            change->diff.count > 0 ? spec_diff_summary(a, &change->diff) : change->action;

        if (h->stack[0] != '\0')
            part = arena_printf(a, "%s: %s", short_name(h, change->service), part);
        if (i > 0 && strlen(line) + strlen(part) > SUMMARY_CHARS)
            return arena_printf(a, "%s; %zu more service%s", line, changes->count - i,
                                changes->count - i > 1 ? "s" : "");
        line = arena_printf(a, "%s%s%s", line, i > 0 ? "; " : "", part);
    }
    return line;
}

/* Describes the oldest revision, which has none to be compared with. */
static int describe_first(struct context *c, const Skep__History *h, const char **ret,
                          struct err *e)
{
    const Skep__HistoryEntry *entry = h->entries[0];
    const Skep__ServiceSpec *spec = NULL;
    const char *lead = entry->cause == SKEP__HISTORY_ENTRY__CAUSE__CREATE    ? "created"
                       : entry->cause == SKEP__HISTORY_ENTRY__CAUSE__UPGRADE ? "before the upgrade"
                                                                             : "oldest kept";

    if (h->stack[0] != '\0') {
        *ret = arena_printf(c->arena, "%s: %zu service%s", lead, entry->n_members,
                            entry->n_members > 1 ? "s" : "");
        return 0;
    }
    int rc = history_spec(c, entry->members[0], &spec, e);

    if (spec == NULL)
        return rc;
    const char *image =
        spec->task != NULL && spec->task->container != NULL ? spec->task->container->image : "";

    *ret = arena_printf(c->arena, "%s: image %.*s", lead, (int)strcspn(image, "@"), image);
    return 0;
}

static int describe(struct context *c, const Skep__History *h, size_t index, const char **ret,
                    struct err *e)
{
    const Skep__HistoryEntry *entry = h->entries[index];
    bool automatic = entry->cause == SKEP__HISTORY_ENTRY__CAUSE__AUTOMATIC_ROLLBACK;
    struct history_changes changes = { 0 };

    if (index == 0)
        return describe_first(c, h, ret, e);
    int rc = history_compare(c, h->entries[index - 1], entry, &changes, e);

    if (rc < 0)
        return rc;
    *ret = summarize(c->arena, h, &changes);
    if (automatic || entry->cause == SKEP__HISTORY_ENTRY__CAUSE__ROLLBACK)
        *ret = arena_printf(
            c->arena, "%srollback%s: %s", automatic ? "automatic " : "",
            entry->restores != 0 ? arena_printf(c->arena, " to %" PRIu64, entry->restores) : "",
            *ret);
    return 0;
}

static const char *outcome_text(Skep__Outcome outcome)
{
    static const char *const texts[] = {
        [SKEP__OUTCOME__OUTCOME_APPLIED] = "applied",
        [SKEP__OUTCOME__OUTCOME_IN_PROGRESS] = "in progress",
        [SKEP__OUTCOME__OUTCOME_COMPLETED] = "completed",
        [SKEP__OUTCOME__OUTCOME_PAUSED] = "paused",
        [SKEP__OUTCOME__OUTCOME_ROLLED_BACK] = "rolled back",
        [SKEP__OUTCOME__OUTCOME_SUPERSEDED] = "superseded",
    };

    return (size_t)outcome < ARRAY_LEN(texts) ? texts[outcome] : "unknown";
}

static json_t *row_of(struct context *c, const Skep__History *h, const Skep__HistoryEntry *entry,
                      const char *change)
{
    const Skep__HistoryMember *worst = worst_member(entry);
    char age[TEXT_SHORT_MAX], at[TEXT_TIME_MAX];
    const char *message = h->stack[0] != '\0' && worst->message[0] != '\0'
                              ? arena_printf(c->arena, "%s: %s", worst->name, worst->message)
                              : worst->message;

    return json_pack(
        "{sssssssssssssssbssssss}", "Revision", arena_printf(c->arena, "%" PRIu64, entry->number),
        "CreatedAt",
        arena_printf(c->arena, "%s ago", text_format_age(age, c->now_ns - entry->created_at)),
        "Time", text_format_time(at, entry->created_at), "Author", entry->author, "Change", change,
        "Outcome", outcome_text(worst->outcome), "Message", message, "Current",
        entry == history_latest(h), "Commit", entry->commit, "ShortCommit",
        commit_short(c->arena, entry->commit), "Backup", entry->backup_id);
}

int history_rows(struct context *c, enum history_of of, const char *ref, json_t **ret,
                 struct err *e)
{
    json_t *rows = json_array();
    int rc = -ERR_STALE;

    for (int attempt = 0; attempt < READ_ATTEMPTS && rc == -ERR_STALE; attempt++) {
        const Skep__History *h = NULL;

        (void)json_array_clear(rows);
        rc = history_get(c, of, ref, &h, e);
        for (size_t i = 0; rc == 0 && h != NULL && i < h->n_entries; i++) {
            const char *change = "";

            rc = describe(c, h, i, &change, e);
            if (rc == 0)
                (void)json_array_append_new(rows, row_of(c, h, h->entries[i], change));
        }
    }
    if (rc < 0)
        json_decref(rows);
    else
        *ret = rows;
    return rc;
}

/* ---- rolling back ---- */

static int send_for_service(struct context *c, const Skep__History *h, uint64_t number,
                            struct keep keep, struct err *e)
{
    Skep__ServiceUpdateRequest body = SKEP__SERVICE_UPDATE_REQUEST__INIT;

    body.id = h->id;
    body.spec_version = history_latest(h)->members[0]->spec_version;
    body.rollback = true;
    body.to_revision = number;
    body.only_changes = true;
    body.keep_replicas = keep.replicas;
    body.keep_secrets = keep.secrets;
    return service_send_update(c, &body, NULL, e);
}

static int send_for_stack(struct context *c, const Skep__History *h, uint64_t number,
                          struct keep keep, struct err *e)
{
    Skep__StackRollbackRequest body = SKEP__STACK_ROLLBACK_REQUEST__INIT;
    ProtobufCMessage *m = NULL;

    body.stack = h->stack;
    body.number = number;
    body.expect_changed = h->changed;
    body.keep_replicas = keep.replicas;
    body.keep_secrets = keep.secrets;
    int rc = keep_check(c, keep, e);

    if (rc == 0)
        rc = context_send(c, METHOD(STACK_ROLLBACK), &body.base, &m, e);
    const Skep__StackRollbackResponse *answer = (const Skep__StackRollbackResponse *)m;

    for (size_t i = 0; rc == 0 && i < answer->n_warnings; i++)
        (void)fprintf(c->warnings, "%s\n", answer->warnings[i]);
    return rc;
}

int history_send_rollback(struct context *c, const Skep__History *h, const Skep__HistoryEntry *to,
                          struct keep keep, struct err *e)
{
    int rc = h->stack[0] != '\0' ? send_for_stack(c, h, to->number, keep, e)
                                 : send_for_service(c, h, to->number, keep, e);

    if (rc != -ERR_CONFLICT)
        return rc;
    return err_set(e, ERR_CONFLICT,
                   "%s %s was changed meanwhile, so nothing was rolled back; look at "
                   "'ctl %s history %s' and try again",
                   word_of(h), name_of(h), word_of(h), name_of(h));
}
