#include "managerd/store/revisions.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/arena.h"
#include "common/message.h"
#include "common/model/service.h"
#include "common/utf8.h"
#include "managerd/store/levels.h"

#define STACK_LABEL "com.docker.stack.namespace"
#define ONE_OFF_LABEL "com.docker.compose.oneoff"

enum { MESSAGE_BYTES_MAX = 400, ASSEMBLED_BYTES_MAX = 3 << 20 /* it has to fit an answer */ };

/* ---- reading ---- */

/* Derives the id with FNV-1a. The id is stored, so it cannot use common/hash.h, which may change.
 */
struct id revisions_stack_id(const char *stack)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);
    struct id id = { 0 };

    for (const char *c = stack; *c != '\0'; c++)
        hash = (hash ^ (uint8_t)*c) * UINT64_C(0x100000001b3);
    (void)snprintf(id.s, sizeof(id.s), "s%016" PRIx64, hash);
    return id;
}

static const Skep__History *find(const struct store *s, const char *id, const char *stack)
{
    const Skep__History *h = (const Skep__History *)store_get(s, SKEP__KIND__KIND_HISTORY, id);

    return h != NULL && h->n_entries > 0 && strcmp(h->stack, stack) == 0 ? h : NULL;
}

const Skep__History *revisions_of_service(const struct store *s, const char *service_id)
{
    const Skep__History *h = find(s, service_id, "");

    return h != NULL && h->entries[h->n_entries - 1]->n_members == 1 ? h : NULL;
}

const Skep__History *revisions_of_stack(const struct store *s, const char *stack)
{
    struct id id = revisions_stack_id(stack);

    return find(s, id.s, stack);
}

/* Returns the part of a stack's history that follows the object with this id, or NULL. */
static const Skep__History *next_part(const struct store *s, const Skep__History *stack,
                                      const char *after_id)
{
    const ProtobufCMessage *o = store_after(s, SKEP__KIND__KIND_HISTORY, after_id);
    size_t size = strlen(stack->id);

    return o != NULL && strncmp(object_id(o), stack->id, size) == 0 && object_id(o)[size] == '.'
               ? (const Skep__History *)o
               : NULL;
}

/* Returns the part's service as it was in a revision of the stack, or NULL if it was not there. */
static Skep__HistoryMember *member_in(const Skep__History *part, uint64_t number, struct arena *a)
{
    const Skep__HistoryEntry *since = NULL;

    for (size_t i = 0; i < part->n_entries && part->entries[i]->number <= number; i++)
        since = part->entries[i];
    if (since == NULL || since->n_members == 0)
        return NULL;
    if (since->number == number)
        return since->members[0];
    Skep__HistoryMember *m = arena_dup(a, since->members[0], sizeof(*m));

    m->changed = false;
    m->outcome = SKEP__OUTCOME__OUTCOME_APPLIED;
    m->message = (char *)protobuf_c_empty_string;
    return m;
}

static int by_name(const void *a, const void *b)
{
    return strcmp((*(Skep__HistoryMember *const *)a)->name,
                  (*(Skep__HistoryMember *const *)b)->name);
}

static void drop_oldest(Skep__History *h)
{
    h->entries++;
    h->n_entries--;
}

const Skep__History *revisions_assemble(const struct store *s, const char *stack, struct arena *a)
{
    const Skep__History *stored = revisions_of_stack(s, stack), *part;
    size_t count = 0;

    if (stored == NULL)
        return NULL;
    Skep__History *h = (Skep__History *)message_clone_arena(a, &stored->base);

    for (part = next_part(s, h, h->id); part != NULL; part = next_part(s, h, part->id))
        count++;
    for (size_t i = 0; i < h->n_entries; i++) {
        Skep__HistoryEntry *entry = h->entries[i];

        entry->members = arena_array(a, count + 1, sizeof(*entry->members));
        for (part = next_part(s, h, h->id); part != NULL; part = next_part(s, h, part->id)) {
            entry->members[entry->n_members] = member_in(part, entry->number, a);
            entry->n_members += entry->members[entry->n_members] != NULL;
        }
        qsort(entry->members, entry->n_members, sizeof(*entry->members), by_name);
    }
    while (h->n_entries > 1 && message_measure(&h->base).packed > ASSEMBLED_BYTES_MAX)
        drop_oldest(h);
    return h;
}

bool revisions_has_completed(const Skep__HistoryEntry *entry)
{
    return entry->n_members > 0 &&
           (entry->members[0]->outcome == SKEP__OUTCOME__OUTCOME_COMPLETED ||
            entry->members[0]->outcome == SKEP__OUTCOME__OUTCOME_APPLIED);
}

/* A rollback without data serves a later revision's data, so it does not stand for `number`. */
const Skep__HistoryEntry *revisions_backup_of(const Skep__History *h, uint64_t number)
{
    const Skep__HistoryEntry *found = NULL;
    bool serves = false;

    for (size_t i = 0; h != NULL && number != 0 && i < h->n_entries; i++) {
        const Skep__HistoryEntry *e = h->entries[i];
        bool has_backup = e->backup_id[0] != '\0';

        if (serves && has_backup && e->restores == 0)
            found = e;
        serves =
            e->number == number || (has_backup && e->restores == number) || (serves && e->scaling);
    }
    return found;
}

bool revisions_batch_has_backup(const Skep__History *h, uint64_t batch)
{
    for (size_t i = 0; batch != 0 && i < h->n_entries; i++) {
        if (h->entries[i]->batch == batch && h->entries[i]->backup_id[0] != '\0')
            return true;
    }
    return false;
}

const char *revisions_stack_name(const Skep__ServiceSpec *spec)
{
    const char *name = NULL;

    for (size_t i = 0; spec->annotations != NULL && i < spec->annotations->n_labels; i++) {
        const Skep__KeyValue *label = spec->annotations->labels[i];

        if (strcmp(label->key, ONE_OFF_LABEL) == 0 && strcmp(label->value, "True") == 0)
            return NULL;
        if (strcmp(label->key, STACK_LABEL) == 0 && label->value[0] != '\0')
            name = label->value;
    }
    return name;
}

bool revisions_same_unforced(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b)
{
    Skep__ServiceSpec spec = *b;
    Skep__TaskSpec task = *b->task;

    task.force_update = a->task->force_update;
    spec.task = &task;
    return revisions_same_spec(a, &spec);
}

bool revisions_same_spec(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b)
{
    Skep__ServiceSpec as_a = *b;
    Skep__TaskSpec task;
    Skep__ContainerSpec container;

    as_a.form = a->form;
    as_a.never_pulls = a->never_pulls;
    if (a->task != NULL && a->task->container != NULL && b->task != NULL &&
        b->task->container != NULL) {
        task = *b->task;
        container = *task.container;
        container.registry_auth = a->task->container->registry_auth;
        task.container = &container;
        as_a.task = &task;
    }
    return message_equal(&a->base, &as_a.base);
}

int revisions_check(const struct store *s, const Skep__Origin *origin, struct err *e)
{
    if (origin == NULL || origin->stack[0] == '\0')
        return 0;
    const Skep__History *h = revisions_of_stack(s, origin->stack);

    if (h != NULL && h->changed == origin->expect_changed)
        return 0;
    return err_set(e, ERR_CONFLICT,
                   "stack %.64s was changed meanwhile, so nothing was rolled back; look at "
                   "'ctl stack history %.64s' and try again",
                   origin->stack, origin->stack);
}

/* ---- editing a history ---- */

/* The change of one service that is being recorded. */
struct recording {
    const struct revisions_writer *w;
    struct arena arena;
    Skep__HistoryEntry *added;        /* the service's new revision, or NULL */
    const Skep__HistoryMember *ended; /* a revision with a new outcome, or NULL */
    uint64_t ended_since; /* the revisions from this number up to it share the outcome */
};

static Skep__HistoryEntry *last_of(const Skep__History *h)
{
    return h->n_entries > 0 ? h->entries[h->n_entries - 1] : NULL;
}

/* Returns a copy of `stored` that may be edited, or an empty history if that is NULL. */
static Skep__History *draft(struct recording *r, const Skep__History *stored, const char *id)
{
    if (stored != NULL)
        return (Skep__History *)message_clone_arena(&r->arena, &stored->base);
    Skep__History *h = MESSAGE_NEW(&r->arena, history);

    h->id = arena_strdup(&r->arena, id);
    return h;
}

/* Appends a copy of `like`. */
static Skep__HistoryEntry *push(struct recording *r, Skep__History *h,
                                const Skep__HistoryEntry *like)
{
    Skep__HistoryEntry **entries = arena_array(&r->arena, h->n_entries + 1, sizeof(*entries));

    for (size_t i = 0; i < h->n_entries; i++)
        entries[i] = h->entries[i];
    entries[h->n_entries] = arena_dup(&r->arena, like, sizeof(*like));
    h->entries = entries;
    return entries[h->n_entries++];
}

/* Appends a copy of `like` under the next number. */
static Skep__HistoryEntry *append(struct recording *r, Skep__History *h,
                                  const Skep__HistoryEntry *like)
{
    uint64_t number = h->n_entries > 0 ? last_of(h)->number + 1 : 1;
    Skep__HistoryEntry *entry = push(r, h, like);

    entry->number = number;
    return entry;
}

/* Keeps the last entries and the last releases. `keeps_proven` adds the last one that completed
 * before the latest release, which may still fail. Returns whether it has dropped any. */
static bool trim(Skep__History *h, bool keeps_proven)
{
    size_t first = h->n_entries, releases = 0;

    for (size_t i = h->n_entries; i-- > 0;) {
        Skep__HistoryEntry *entry = h->entries[i];
        const bool is_proven = keeps_proven && releases > 0 && revisions_has_completed(entry);

        keeps_proven &= !is_proven;
        releases += !entry->scaling;
        if (is_proven || h->n_entries - i <= REVISIONS_KEPT ||
            (!entry->scaling && releases <= REVISIONS_KEPT))
            h->entries[--first] = entry;
    }
    h->entries += first;
    h->n_entries -= first;
    return first > 0;
}

/* Removes the object if it has no entries. */
static void save(const struct recording *r, const Skep__History *h)
{
    r->w->put(r->w->ctx, h->id, h->n_entries > 0 ? h : NULL);
}

/* ---- a service's history ---- */

static void set_outcome(struct recording *r, Skep__HistoryMember *m, Skep__Outcome outcome,
                        const char *message)
{
    size_t size = utf8_head(message, MESSAGE_BYTES_MAX);

    m->outcome = outcome;
    m->message = arena_printf(&r->arena, "%.*s", (int)size, message);
}

/* Takes the outcome of the current revision from the service's update status. */
static void follow_status(struct recording *r, Skep__HistoryMember *m, const Skep__Service *service)
{
    const Skep__UpdateStatus *status = service->update_status;

    if (status == NULL || status->state == SKEP__UPDATE_STATUS__STATE__NONE)
        return;
    if (service_is_updating(service))
        set_outcome(r, m, SKEP__OUTCOME__OUTCOME_IN_PROGRESS, "");
    else if (status->state == SKEP__UPDATE_STATUS__STATE__COMPLETED ||
             status->state == SKEP__UPDATE_STATUS__STATE__ROLLBACK_COMPLETED)
        set_outcome(r, m, SKEP__OUTCOME__OUTCOME_COMPLETED, "");
    else
        set_outcome(r, m, SKEP__OUTCOME__OUTCOME_PAUSED, status->message);
}

/* Notes that the last revision has a new outcome. If it is a scaling, the outcome also belongs to
 * the update that was open at that time. */
static void share_outcome(struct recording *r, const Skep__History *h)
{
    r->ended = last_of(h)->members[0];
    r->ended_since = r->ended->number;
    for (size_t i = h->n_entries - 1;
         i > 0 && h->entries[i]->scaling && h->entries[i - 1]->n_members > 0; i--) {
        Skep__HistoryMember *m = h->entries[i - 1]->members[0];

        if (m->outcome != SKEP__OUTCOME__OUTCOME_IN_PROGRESS &&
            m->outcome != SKEP__OUTCOME__OUTCOME_PAUSED)
            break;
        m->outcome = r->ended->outcome;
        m->message = r->ended->message;
        r->ended_since = m->number;
    }
}

static bool is_scaling(const struct store *s, const Skep__Service *before,
                       const Skep__Service *after)
{
    if (before == NULL || after == NULL || level_of_cluster(s) < LEVEL_5 ||
        before->spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED ||
        after->spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED)
        return false;
    Skep__ServiceSpec unscaled = *after->spec;

    unscaled.replicated = before->spec->replicated;
    return revisions_same_spec(before->spec, &unscaled);
}

/* Returns the number of the newest revision that has this spec, or 0. */
static uint64_t number_with(const struct store *s, const Skep__History *h,
                            const Skep__ServiceSpec *spec)
{
    for (size_t i = h->n_entries; i-- > 0;) {
        const Skep__HistoryEntry *entry = h->entries[i];
        const Skep__Revision *revision =
            entry->n_members > 0 ? store_revision(s, h->id, entry->members[0]->spec_version) : NULL;

        if (revision != NULL && revisions_same_spec(revision->spec, spec))
            return entry->number;
    }
    return 0;
}

static Skep__HistoryEntry *add_revision(struct recording *r, Skep__History *h,
                                        const Skep__Revision *revision,
                                        Skep__HistoryEntry__Cause cause)
{
    const Skep__Origin *origin = r->w->origin;
    Skep__HistoryEntry like = SKEP__HISTORY_ENTRY__INIT;
    Skep__HistoryMember *m = ARENA_NEW(&r->arena, Skep__HistoryMember);

    like.cause = cause;
    like.created_at = revision->meta->created_at;
    if (cause != SKEP__HISTORY_ENTRY__CAUSE__UPGRADE) {
        like.author = origin->author;
        like.batch = origin->batch;
        like.commit = origin->commit;
    }
    if (cause == SKEP__HISTORY_ENTRY__CAUSE__ROLLBACK ||
        cause == SKEP__HISTORY_ENTRY__CAUSE__AUTOMATIC_ROLLBACK)
        like.restores = origin->restores != 0 && origin->stack[0] == '\0'
                            ? origin->restores
                            : number_with(r->w->store, h, revision->spec);
    like.members = arena_dup(&r->arena, &m, sizeof(m));
    like.n_members = 1;
    Skep__HistoryEntry *entry = append(r, h, &like);

    skep__history_member__init(m);
    if (revision->spec->annotations != NULL)
        m->name = revision->spec->annotations->name;
    m->service_id = revision->service_id;
    m->spec_version = revision->spec_version;
    m->number = entry->number;
    m->changed = true;
    h->changed = store_version(r->w->store);
    return entry;
}

static Skep__HistoryEntry__Cause cause_of(const struct recording *r, const Skep__Service *before,
                                          const Skep__Service *after)
{
    const Skep__UpdateStatus *status = after->update_status;

    if (before == NULL)
        return SKEP__HISTORY_ENTRY__CAUSE__CREATE;
    if (r->w->origin->restores == 0 && is_scaling(r->w->store, before, after) &&
        message_equal((const ProtobufCMessage *)before->update_status,
                      (const ProtobufCMessage *)status))
        return SKEP__HISTORY_ENTRY__CAUSE__UPDATE; /* the status is that of an earlier change */
    if (service_rolled_back(after))
        return SKEP__HISTORY_ENTRY__CAUSE__AUTOMATIC_ROLLBACK;
    if (r->w->origin->restores != 0 ||
        (status != NULL && status->state == SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED))
        return SKEP__HISTORY_ENTRY__CAUSE__ROLLBACK;
    return SKEP__HISTORY_ENTRY__CAUSE__UPDATE;
}

/* Gives its final outcome to a revision that is replaced. after is NULL if the service is gone. */
static void end_revision(struct recording *r, const Skep__History *h, const Skep__Service *after)
{
    Skep__HistoryMember *m = last_of(h)->members[0];

    if (after != NULL && service_rolled_back(after))
        set_outcome(r, m, SKEP__OUTCOME__OUTCOME_ROLLED_BACK, after->update_status->message);
    else if (m->outcome == SKEP__OUTCOME__OUTCOME_IN_PROGRESS)
        set_outcome(r, m, SKEP__OUTCOME__OUTCOME_SUPERSEDED, "");
    else
        return;
    share_outcome(r, h);
}

/* A failed release that is sent again gets a new revision, so that it is judged again. */
static bool resumes_release(const Skep__Service *before)
{
    return service_is_paused(before) && before->update_status->reason == REASON(RELEASE_FAILED);
}

static void record_service(struct recording *r, const Skep__Service *before,
                           const Skep__Service *after)
{
    const struct store *s = r->w->store;
    const char *id = after != NULL ? after->id : before->id;
    const Skep__History *stored = revisions_of_service(s, id);
    Skep__History *h = draft(r, stored, id);
    Skep__HistoryMember *m = stored != NULL ? last_of(h)->members[0] : NULL;

    if (after != NULL && m != NULL && before != NULL &&
        (before->meta->spec_version == after->meta->spec_version ||
         (revisions_same_spec(before->spec, after->spec) && !resumes_release(before)))) {
        follow_status(r, m, after);
        if (!message_equal(&m->base, &last_of(stored)->members[0]->base))
            share_outcome(r, h);
        m->spec_version = after->meta->spec_version; /* it has the newest credentials */
        if (!message_equal(&m->base, &last_of(stored)->members[0]->base))
            save(r, h);
        return;
    }
    bool scaling = m != NULL && is_scaling(s, before, after) &&
                   !revisions_same_spec(before->spec, after->spec);

    if (m != NULL && !scaling)
        end_revision(r, h, after);
    const Skep__Revision *revision =
        after != NULL ? store_revision(s, id, after->meta->spec_version) : NULL;

    if (revision == NULL) {
        r->w->put(r->w->ctx, id, NULL);
        return;
    }
    r->added = add_revision(r, h, revision, cause_of(r, before, after));
    follow_status(r, r->added->members[0], after);
    r->added->scaling = scaling;
    if (scaling)
        share_outcome(r, h);
    (void)trim(h, level_of_cluster(s) >= LEVEL_8);
    save(r, h);
}

/* ---- a stack's history ---- */

/* Tells whether a change continues the stack's last revision. A deployment consists of many calls,
 * and the services of a failed deployment roll back one by one. */
static bool continues(const struct recording *r, const Skep__History *h,
                      const Skep__HistoryEntry *change)
{
    const Skep__HistoryEntry *last = last_of(h);

    if (last == NULL)
        return false;
    if (h->changed == store_version(r->w->store) ||
        (change->batch != 0 && change->batch == last->batch))
        return true;
    return change->cause == SKEP__HISTORY_ENTRY__CAUSE__AUTOMATIC_ROLLBACK &&
           last->cause == change->cause;
}

/* Returns the stack's revision that receives the change. */
static Skep__HistoryEntry *open_revision(struct recording *r, Skep__History *h)
{
    const Skep__Origin *origin = r->w->origin;
    const Skep__HistoryEntry *last = last_of(h);
    Skep__HistoryEntry like = SKEP__HISTORY_ENTRY__INIT;

    like.created_at = r->w->wall_ns;
    like.author = origin->author;
    like.batch = origin->batch;
    like.commit = origin->commit;
    if (!revisions_batch_has_backup(h, origin->batch)) /* it fits only what served before it */
        like.backup_id = origin->backup_id;
    if (r->added != NULL && (r->added->cause == SKEP__HISTORY_ENTRY__CAUSE__UPGRADE ||
                             r->added->cause == SKEP__HISTORY_ENTRY__CAUSE__AUTOMATIC_ROLLBACK)) {
        like = *r->added;
        like.restores = like.n_members = 0;
    } else if (last == NULL) {
        like.cause = SKEP__HISTORY_ENTRY__CAUSE__CREATE;
    } else if (strcmp(origin->stack, h->stack) == 0) {
        like.cause = SKEP__HISTORY_ENTRY__CAUSE__ROLLBACK;
        like.restores = origin->restores;
    }
    like.scaling = last != NULL && r->added != NULL && r->added->scaling;
    if (!continues(r, h, &like))
        return append(r, h, &like);
    last_of(h)->scaling &= like.scaling;
    return last_of(h);
}

/* Tells whether an entry of a part is in effect in one of the stack's revisions. */
static bool is_needed(const Skep__History *h, const Skep__History *part, size_t index)
{
    uint64_t end = index + 1 < part->n_entries ? part->entries[index + 1]->number : UINT64_MAX;

    for (size_t i = 0; i < h->n_entries; i++) {
        if (h->entries[i]->number >= part->entries[index]->number && h->entries[i]->number < end)
            return true;
    }
    return false;
}

/* Drops from all parts what the stack's remaining revisions do not need. */
static void trim_parts(struct recording *r, const Skep__History *h)
{
    char id[STORE_REVISION_ID_CHARS + 1];

    for (const Skep__History *part = next_part(r->w->store, h, h->id); part != NULL;
         part = next_part(r->w->store, h, id)) {
        Skep__History rest = *part;

        (void)snprintf(id, sizeof(id), "%s", part->id);
        rest.id = id;
        rest.entries = arena_array(&r->arena, part->n_entries + 1, sizeof(*rest.entries));
        rest.n_entries = 0;
        for (size_t i = 0; i < part->n_entries; i++) {
            if (is_needed(h, part, i) && (rest.n_entries > 0 || part->entries[i]->n_members > 0))
                rest.entries[rest.n_entries++] = part->entries[i];
        }
        if (rest.n_entries < part->n_entries)
            save(r, &rest);
    }
}

static bool has_services(const struct store *s, const Skep__History *h)
{
    for (const Skep__History *part = next_part(s, h, h->id); part != NULL;
         part = next_part(s, h, part->id)) {
        if (part->n_entries > 0 && last_of(part)->n_members > 0)
            return true;
    }
    return false;
}

/* Records in a part that its service has left the stack, or has a new revision. */
static void note_change(struct recording *r, Skep__History *part, uint64_t number, bool leaves)
{
    Skep__HistoryEntry like = SKEP__HISTORY_ENTRY__INIT;

    if (part->n_entries > 0 && last_of(part)->number == number)
        part->n_entries--;
    like.number = number;
    if (!leaves && r->added != NULL) {
        like.members = r->added->members;
        like.n_members = 1;
    }
    (void)push(r, part, &like);
}

static void copy_outcome(const struct recording *r, Skep__History *part)
{
    const Skep__HistoryMember *from = r->ended;

    for (size_t i = 0; i < part->n_entries; i++) {
        Skep__HistoryMember *m =
            part->entries[i]->n_members > 0 ? part->entries[i]->members[0] : NULL;

        if (m != NULL && m->number >= r->ended_since && m->number <= from->number) {
            m->outcome = from->outcome;
            m->message = from->message;
        }
    }
}

/* leaves: the service no longer belongs to this stack. */
static void record_stack(struct recording *r, const char *stack, const char *service_id,
                         bool leaves)
{
    const struct store *s = r->w->store;
    struct id id = revisions_stack_id(stack);
    bool changes = leaves || r->added != NULL;

    if (r->w->skips_stacks || (!changes && r->ended == NULL))
        return;
    const char *part_id = arena_printf(&r->arena, "%s.%s", id.s, service_id);
    Skep__History *part = draft(r, find(s, part_id, ""), part_id);

    if (r->ended != NULL)
        copy_outcome(r, part);
    if (!changes) {
        save(r, part);
        return;
    }
    Skep__History *h = draft(r, revisions_of_stack(s, stack), id.s);

    h->stack = (char *)stack;
    Skep__HistoryEntry *entry = open_revision(r, h);

    if (entry->cause == SKEP__HISTORY_ENTRY__CAUSE__UPGRADE && r->added != NULL)
        entry->created_at = MAX(entry->created_at, r->added->created_at);
    h->changed = store_version(s);
    note_change(r, part, entry->number, leaves);
    save(r, part);
    if (leaves && !has_services(s, h))
        h->n_entries = 0;
    if (h->n_entries == 0 || trim(h, false))
        trim_parts(r, h);
    save(r, h);
}

void revisions_record(const struct revisions_writer *w, const Skep__Service *before,
                      const Skep__Service *after)
{
    struct recording r = { .w = w };
    const char *from = before != NULL ? revisions_stack_name(before->spec) : NULL;
    const char *to = after != NULL ? revisions_stack_name(after->spec) : NULL;

    if (before == NULL && after == NULL)
        return;
    record_service(&r, before, after);
    if (from != NULL && (to == NULL || strcmp(from, to) != 0))
        record_stack(&r, from, before->id, true);
    if (to != NULL)
        record_stack(&r, to, after->id, false);
    arena_deinit(&r.arena);
}

static void start_service(const struct revisions_writer *w, const Skep__Service *service)
{
    const Skep__Revision *now = store_revision(w->store, service->id, service->meta->spec_version);
    const Skep__Revision *previous =
        store_revision(w->store, service->id, service->previous_spec_version);
    const char *stack = revisions_stack_name(service->spec);
    struct recording r = { .w = w };

    if (now == NULL)
        return;
    Skep__History *h = draft(&r, NULL, service->id);

    if (previous != NULL && !revisions_same_spec(previous->spec, now->spec))
        (void)add_revision(&r, h, previous, SKEP__HISTORY_ENTRY__CAUSE__UPGRADE);
    r.added = add_revision(&r, h, now, SKEP__HISTORY_ENTRY__CAUSE__UPGRADE);
    follow_status(&r, r.added->members[0], service);
    save(&r, h);
    if (stack != NULL)
        record_stack(&r, stack, service->id, false);
    arena_deinit(&r.arena);
}

void revisions_start(const struct revisions_writer *w)
{
    for (const ProtobufCMessage *o = store_first(w->store, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(w->store, o))
        start_service(w, (const Skep__Service *)o);
}
