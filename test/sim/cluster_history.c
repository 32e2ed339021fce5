#include "test/sim/cluster_history.h"

#include <inttypes.h>
#include <string.h>

#include "common/assert.h"
#include "common/hash.h"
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

void cluster_history_event(struct history_model *m, const struct store_event *ev)
{
    m->due |= ev->kind == SKEP__KIND__KIND_SERVICE || ev->kind == SKEP__KIND__KIND_REVISION;
}

/* The digest of several specs is the sum of theirs. */
static uint64_t digest_of(const Skep__ServiceSpec *spec)
{
    CLEANUP_FREE uint8_t *packed = xmalloc(skep__service_spec__get_packed_size(spec) + 1);

    return hash_bytes(packed, skep__service_spec__pack(spec, packed), 0);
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
                  uint64_t now, struct err *e)
{
    if (now == 0 || h == NULL) {
        t->number = 0;
        return now == 0 && h == NULL ? 0
                                     : err_set(e, ERR_INTERNAL, "H1: a history is lost or left");
    }
    const Skep__HistoryEntry *last = h->entries[h->n_entries - 1];
    bool joined = h->stack[0] != '\0' && last->number == t->number &&
                  last->cause == SKEP__HISTORY_ENTRY__CAUSE__AUTOMATIC_ROLLBACK;

    if (t->number == 0 || (t->digests[t->number % REVISIONS_KEPT] != now && !joined))
        t->number++;
    t->digests[t->number % REVISIONS_KEPT] = now;
    if (h->n_entries != MIN(t->number, (uint64_t)REVISIONS_KEPT))
        return err_set(e, ERR_INTERNAL, "H1: history %s has %zu of %" PRIu64 " revisions", h->id,
                       h->n_entries, t->number);
    for (size_t i = 0; i < h->n_entries; i++) {
        uint64_t number = t->number - (h->n_entries - 1 - i);

        if (h->entries[i]->number != number ||
            digest_of_entry(s, h->entries[i]) != t->digests[number % REVISIONS_KEPT])
            return err_set(e, ERR_INTERNAL, "H1: revision %" PRIu64 " of %s is not what it was",
                           number, h->id);
    }
    return 0;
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
    m->services[unused].track.number = 0;
    return &m->services[unused].track;
}

int cluster_history_check(struct history_model *m, const struct store *s, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    uint64_t of_stack = 0;
    int rc = 0;

    if (!m->due || level_of_cluster(s) < LEVEL_4)
        return 0;
    m->due = false;
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_SERVICE); o != NULL && rc == 0;
         o = store_next(s, o)) {
        const Skep__Service *service = (const Skep__Service *)o;
        uint64_t digest = digest_of(service->spec);

        of_stack += revisions_stack_name(service->spec) != NULL ? digest : 0;
        rc =
            follow(track_of(m, s, service->id), s, revisions_of_service(s, service->id), digest, e);
    }
    if (rc == 0 && of_stack == 0 &&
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
    uint64_t before = t->digests[t->number % REVISIONS_KEPT];
    uint64_t wanted = t->digests[number % REVISIONS_KEPT];
    int rc = whole ? world_stack_roll_back_to(w, STACK, number)
                   : world_service_roll_back_to(w, object_id(service), number);

    /* A network of the revision may be gone, or its port taken. */
    if (t->digests[t->number % REVISIONS_KEPT] == (rc == 0 ? wanted : before))
        return 0;
    return err_set(e, ERR_INTERNAL, "H1: the rollback to revision %" PRIu64 " is half done",
                   number);
}
