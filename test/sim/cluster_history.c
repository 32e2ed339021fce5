#include "test/sim/cluster_history.h"

#include <inttypes.h>
#include <string.h>

#include "common/assert.h"
#include "common/hash.h"
#include "common/model/reason.h"
#include "common/model/service.h"
#include "managerd/store/levels.h"
#include "test/lib/spec_text.h"

#define STACK "app"

int world_service_roll_back_to(struct world *w, const char *name, uint64_t number)
{
    Skep__ServiceUpdateRequest request = SKEP__SERVICE_UPDATE_REQUEST__INIT;

    request.id = (char *)name;
    request.rollback = request.only_changes = true;
    request.to_revision = number;
    return world_change(w, control_service_update, &request.base);
}

int world_stack_roll_back_to(struct world *w, const char *stack, uint64_t number)
{
    Skep__StackRollbackRequest request = SKEP__STACK_ROLLBACK_REQUEST__INIT;

    request.stack = (char *)stack;
    request.number = number;
    return world_change(w, control_stack_rollback, &request.base);
}

void cluster_history_join(Skep__ServiceSpec *spec, struct arena *a)
{
    spec_set_all(&spec->base, a,
                 "annotations.labels[0].key=com.docker.stack.namespace "
                 "annotations.labels[0].value=" STACK);
}

/* The digest of several specs is the sum of theirs. */
static uint64_t digest_of(const Skep__ServiceSpec *spec)
{
    CLEANUP_FREE uint8_t *packed = xmalloc(skep__service_spec__get_packed_size(spec) + 1);

    return hash_bytes(packed, skep__service_spec__pack(spec, packed), 0);
}

void cluster_history_event(struct history_model *m, const struct store_event *ev)
{
    const Skep__Service *from = (const Skep__Service *)ev->before,
                        *to = (const Skep__Service *)ev->after;

    /* A paused release that is sent again gets a revision (docs/reference/updates.md). */
    if (ev->kind == SKEP__KIND__KIND_SERVICE && from != NULL && to != NULL &&
        service_is_paused(from) && update_reason(from->update_status) == REASON(RELEASE_FAILED) &&
        from->meta->spec_version != to->meta->spec_version &&
        digest_of(from->spec) == digest_of(to->spec)) {
        m->stack.repeats = true;
        for (size_t i = 0; i < HISTORY_MODEL_SERVICES_MAX; i++)
            m->services[i].track.repeats |= strcmp(m->services[i].id.s, to->id) == 0;
    }
    m->due |= ev->kind == SKEP__KIND__KIND_SERVICE || ev->kind == SKEP__KIND__KIND_REVISION;
}

static void add_digest(struct history_digest *d, const Skep__Service *service)
{
    Skep__ReplicatedMode none = SKEP__REPLICATED_MODE__INIT;
    Skep__ServiceSpec spec = *service->spec;

    d->whole += digest_of(&spec);
    if (spec.mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED)
        spec.replicated = &none;
    d->unscaled += digest_of(&spec);
}

/* Returns NULL if the history must not have this revision. */
static const struct history_digest *kept(const struct history_track *t, uint64_t number)
{
    for (size_t i = 0; i < REVISIONS_KEPT; i++) {
        if (t->recent[i].number == number)
            return &t->recent[i];
        if (t->releases[i].number == number)
            return &t->releases[i];
    }
    return t->proven.number == number ? &t->proven : NULL;
}

static void note(struct history_track *t, struct history_digest now, bool joined, bool scales)
{
    const struct history_digest before = t->recent[t->number % REVISIONS_KEPT];
    struct history_digest *release =
        &t->releases[(t->release_count + REVISIONS_KEPT - 1) % REVISIONS_KEPT];

    if (before.whole == now.whole && !t->repeats)
        return;
    t->repeats = false;
    t->number += !joined;
    now.number = t->number;
    t->recent[t->number % REVISIONS_KEPT] = now;
    if (release->number == now.number)
        *release = now;
    else if (!scales || before.unscaled != now.unscaled || before.whole == now.whole)
        t->releases[t->release_count++ % REVISIONS_KEPT] = now;
}

/* A service also keeps the last revision that completed before its latest release
 * (docs/reference/updates.md). Only a later one takes its place. */
static void note_proven(struct history_track *t, const struct history_track *before,
                        const Skep__History *h)
{
    const uint64_t release =
        t->releases[(t->release_count + REVISIONS_KEPT - 1) % REVISIONS_KEPT].number;

    for (size_t i = 0; i < h->n_entries && h->entries[i]->number < release; i++) {
        const struct history_digest *d = kept(before, h->entries[i]->number);

        if (d != NULL && d->number > t->proven.number && revisions_has_completed(h->entries[i]))
            t->proven = *d;
    }
}

static uint64_t digest_of_entry(const struct store *s, const Skep__HistoryEntry *entry)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < entry->n_members; i++) {
        const Skep__Revision *r =
            store_revision(s, entry->members[i]->service_id, entry->members[i]->spec_version);

        sum += r != NULL ? digest_of(r->spec) : 1;
    }
    return sum;
}

/* now: the digest of what the history is about; 0 if that does not exist. */
static int follow(struct history_track *t, const struct store *s, const Skep__History *h,
                  struct history_digest now, struct err *e)
{
    if (now.whole == 0 || h == NULL) {
        *t = (struct history_track){ 0 };
        return now.whole == 0 && h == NULL
                   ? 0
                   : err_set(e, ERR_INTERNAL, "H1: a history is lost or left");
    }
    const Skep__HistoryEntry *last = h->entries[h->n_entries - 1];
    bool joined =
        h->stack[0] != '\0' && last->number == t->number &&
        (last->batch != 0 || last->cause == SKEP__HISTORY_ENTRY__CAUSE__AUTOMATIC_ROLLBACK);
    const struct history_track before = *t;
    size_t at = 0;

    note(t, now, joined, level_of_cluster(s) >= LEVEL_5);
    if (h->stack[0] == '\0' && level_of_cluster(s) >= LEVEL_8)
        note_proven(t, &before, h);
    for (uint64_t number = 1; number <= t->number; number++) {
        const struct history_digest *d = kept(t, number);

        if (d == NULL)
            continue;
        if (at == h->n_entries || h->entries[at]->number != number ||
            digest_of_entry(s, h->entries[at]) != d->whole)
            return err_set(e, ERR_INTERNAL, "H1: revision %" PRIu64 " of %s is not what it was",
                           number, h->id);
        at++;
    }
    return at == h->n_entries
               ? 0
               : err_set(e, ERR_INTERNAL, "H1: history %s has too many revisions", h->id);
}

static struct history_track *track_of(struct history_model *m, const struct store *s,
                                      const char *id)
{
    size_t unused = HISTORY_MODEL_SERVICES_MAX;

    for (size_t i = 0; i < HISTORY_MODEL_SERVICES_MAX; i++) {
        if (strcmp(m->services[i].id.s, id) == 0)
            return &m->services[i].track;
        if (store_service(s, m->services[i].id.s) == NULL)
            unused = i;
    }
    ASSERT(unused < HISTORY_MODEL_SERVICES_MAX);
    m->services[unused].id = id_from_str(id);
    m->services[unused].track = (struct history_track){ 0 };
    return &m->services[unused].track;
}

int cluster_history_check(struct history_model *m, const struct store *s, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct history_digest of_stack = { 0 };
    int rc = 0;

    if (!m->due || level_of_cluster(s) < LEVEL_4)
        return 0;
    m->due = false;
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_SERVICE); o != NULL && rc == 0;
         o = store_next(s, o)) {
        const Skep__Service *service = (const Skep__Service *)o;
        struct history_digest digest = { 0 };

        add_digest(&digest, service);
        if (revisions_stack_name(service->spec) != NULL)
            add_digest(&of_stack, service);
        rc =
            follow(track_of(m, s, service->id), s, revisions_of_service(s, service->id), digest, e);
    }
    if (rc == 0 && of_stack.whole == 0 &&
        store_count(s, SKEP__KIND__KIND_HISTORY) != store_count(s, SKEP__KIND__KIND_SERVICE))
        return err_set(e, ERR_INTERNAL, "H1: a history is lost or left");
    return rc < 0 ? rc : follow(&m->stack, s, revisions_assemble(s, STACK, &a), of_stack, e);
}

int cluster_history_roll_back(struct history_model *m, struct world *w, struct prng *dice,
                              struct err *e)
{
    const ProtobufCMessage *service = store_first(w->store, SKEP__KIND__KIND_SERVICE);
    bool whole = prng_below(dice, 2) == 0;

    if (service == NULL || m->stack.number == 0)
        return 0;
    const struct history_track *t = whole ? &m->stack : track_of(m, w->store, object_id(service));
    uint64_t number = t->number - prng_below(dice, MIN(t->number, (uint64_t)REVISIONS_KEPT));
    uint64_t before = t->recent[t->number % REVISIONS_KEPT].whole;
    uint64_t wanted = t->recent[number % REVISIONS_KEPT].whole;
    int rc = whole ? world_stack_roll_back_to(w, STACK, number)
                   : world_service_roll_back_to(w, object_id(service), number);

    /* A network of the revision may be gone, or its port taken. */
    if (t->recent[t->number % REVISIONS_KEPT].whole == (rc == 0 ? wanted : before))
        return 0;
    return err_set(e, ERR_INTERNAL, "H1: the rollback to revision %" PRIu64 " is half done",
                   number);
}
