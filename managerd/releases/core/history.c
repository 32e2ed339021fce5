/* Finds in a stack's history where a release begins, what joins it, and which services it has. */
#include <string.h>

#include "common/message.h"
#include "common/model/reason.h"
#include "common/model/requests.h"
#include "common/model/service.h"
#include "common/text_list.h"
#include "managerd/model/way_back.h"
#include "managerd/releases/core/look.h"
#include "managerd/store/levels.h"
#include "managerd/store/revisions.h"

static bool is_watched(const Skep__Release *r)
{
    return r != NULL && r->state == RELEASE(WATCHED);
}

static bool differs(const Skep__ServiceSpec *former, const Skep__ServiceSpec *now)
{
    return former == NULL || !way_back_same_version(former, now) ||
           !message_equal((const ProtobufCMessage *)former->task->placement,
                          (const ProtobufCMessage *)now->task->placement) ||
           !message_equal((const ProtobufCMessage *)former->https,
                          (const ProtobufCMessage *)now->https);
}

void release_list_members(struct release_look *l)
{
    const Skep__HistoryEntry *now = release_last_entry(l->history), *base = l->history->entries[0];
    const struct store *s = l->env->store;

    /* Many deployments without a pause push the base out of the history. */
    for (size_t i = 0; i < l->history->n_entries; i++) {
        if (l->history->entries[i]->number <= l->release->base_number)
            base = l->history->entries[i];
    }
    l->release->base_number = base->number;
    l->members = arena_array(l->arena, now->n_members + 1, sizeof(*l->members));
    l->member_count = 0;
    for (size_t i = 0; i < now->n_members; i++) {
        struct release_member m = { .service = store_service(s, now->members[i]->service_id) };

        if (m.service == NULL)
            continue;
        for (size_t k = 0; k < base->n_members; k++) {
            const Skep__HistoryMember *then = base->members[k];
            const Skep__Revision *r = strcmp(then->name, now->members[i]->name) == 0
                                          ? store_revision(s, then->service_id, then->spec_version)
                                          : NULL;

            m.former = r != NULL ? r->spec : m.former;
        }
        m.changed = differs(m.former, m.service->spec);
        m.runs_once =
            way_back_runs_once(s, m.service, l->release->since_version) ||
            (service_may_complete(m.service->spec) &&
             text_list_has(l->release->migrations, l->release->n_migrations, m.service->id));
        l->members[l->member_count++] = m;
    }
}

/* Tells whether a revision only removes services or rolls them back. Nothing may undo that. */
static bool is_retreat(const struct store *s, const Skep__HistoryEntry *entry)
{
    for (size_t i = 0; i < entry->n_members; i++) {
        const Skep__Service *service = store_service(s, entry->members[i]->service_id);

        if (entry->members[i]->changed && service != NULL &&
            update_reason(service->update_status) != REASON(ROLLBACK_REQUESTED))
            return entry->cause == SKEP__HISTORY_ENTRY__CAUSE__ROLLBACK;
    }
    return true;
}

/* Tells whether a revision only undoes a rotation. The history calls that an update if the service
 * shows no rollback, as a job does not. */
static bool undoes_rotation(const struct release_look *l, const Skep__HistoryEntry *before,
                            const Skep__HistoryEntry *entry)
{
    const struct store *s = l->env->store;
    bool any = false;

    for (size_t i = 0; i < entry->n_members && before->n_members == entry->n_members; i++) {
        const Skep__HistoryMember *was = before->members[i], *m = entry->members[i];
        const Skep__Revision *from = store_revision(s, was->service_id, was->spec_version),
                             *to = store_revision(s, m->service_id, m->spec_version);

        if (!m->changed)
            continue;
        if (from == NULL || to == NULL)
            return false;
        Skep__ServiceSpec *spec =
            (Skep__ServiceSpec *)message_clone_arena(l->arena, &from->spec->base);

        any = release_follow_undone(s, was->spec_version, spec);
        if (!any || !revisions_same_spec(spec, to->spec))
            return false;
    }
    return any;
}

/* A restart during a pause brings the failed version to the remaining replicas. */
static bool restarts_unfinished(const struct release_member *m)
{
    return m->service->replaced_spec != NULL &&
           way_back_same_version(m->former, m->service->spec) &&
           !service_specs_agree(m->former, m->service->spec);
}

/* Begins a release, unless the revision changes nothing that visitors could notice. */
static void begin(struct release_look *l, const Skep__HistoryEntry *base, int64_t started_at)
{
    Skep__Release *before = l->release, *r = MESSAGE_NEW(l->arena, release);
    bool changed = false, resumed = false;

    r->base_number = base->number;
    r->started_at = started_at;
    for (size_t i = 0; i < base->n_members; i++)
        r->since_version = MAX(r->since_version, base->members[i]->spec_version);
    l->release = r;
    l->watch->unrepaired = l->watch->broke_former = false;
    release_list_members(l);
    EACH_MEMBER (m, l) {
        changed |= m->changed || (service_rolled_back(m->service) &&
                                  m->service->meta->spec_version > r->since_version);
        resumed |= m->former != NULL && !m->runs_once &&
                   m->service->meta->spec_version > r->since_version &&
                   (revisions_same_spec(m->former, m->service->spec) || restarts_unfinished(m));
        if (m->runs_once && level_of_cluster(l->env->store) >= LEVEL_8)
            LIST_ADD(l->arena, r->n_migrations, r->migrations, m->service->id);
        if (release_member_ails(l, m))
            LIST_ADD(l->arena, r->n_ailing, r->ailing, m->service->id);
    }
    release_note_baselines(l, base);
    release_note_absent_hosts(l, true);
    if (resumed && before != NULL && before->state == RELEASE(FAILED)) {
        /* It is the same release again, so it is compared with the same past. */
        r->base_number = before->base_number;
        r->since_version = before->since_version;
        r->baselines = before->baselines;
        r->n_baselines = before->n_baselines;
        r->ailing = before->ailing;
        r->n_ailing = before->n_ailing;
        r->repairs = before->repairs;
    } else if (!changed) {
        l->release = before;
    }
}

/* The history calls it an ordinary rollback if its first service is a job, or is created again.
 * An operator's rollback has an author or a batch, and must never be undone. */
static bool is_own_rollback(const Skep__Release *r, const Skep__HistoryEntry *entry)
{
    return r != NULL && r->rollback == ROLLBACK(RETURNING) && entry->restores == r->base_number &&
           entry->batch == 0 && entry->author[0] == '\0' && entry->backup_id[0] == '\0';
}

/* A change joins only an ordinary watch. Otherwise it would inherit a wait for a host, or the lack
 * of a way back. */
static bool supersedes(const Skep__Release *r, const Skep__HistoryEntry *entry)
{
    return release_is_open(r) && entry->number > r->number &&
           (!is_watched(r) || r->rollback == ROLLBACK(UNDONE));
}

/* A deployment that finds the site failing may be its repair, whatever the baseline says. Only the
 * finished release can show that. */
static bool may_repair(const struct release_look *l)
{
    EACH_MEMBER (m, l) {
        if (service_gets_requests(m->service->spec, NULL) &&
            text_list_has(l->release->ailing, l->release->n_ailing, m->service->id))
            return true;
    }
    return l->watch->phase == PHASE_SUSPECTING || release_meets_outage(l);
}

/* A command makes many calls, so the revision that was seen last may have grown. */
void release_follow_history(struct release_look *l, uint64_t seen_number)
{
    const Skep__History *h = l->history;

    for (size_t i = 1; i < h->n_entries; i++) {
        const Skep__HistoryEntry *entry = h->entries[i];

        if ((entry->number <= seen_number && entry != release_last_entry(h)) || entry->scaling ||
            entry->cause == SKEP__HISTORY_ENTRY__CAUSE__AUTOMATIC_ROLLBACK ||
            undoes_rotation(l, h->entries[i - 1], entry))
            continue;
        if (is_own_rollback(l->release, entry))
            continue;
        if (supersedes(l->release, entry))
            release_abandon(l, "the project was changed meanwhile");
        if (is_retreat(l->env->store, entry)) {
            if (is_watched(l->release))
                release_abandon(l, "an operator rolled back or removed a service meanwhile");
            continue;
        }
        if (!release_is_open(l->release))
            begin(l, h->entries[i - 1], entry->created_at);
        if (!is_watched(l->release))
            continue;
        if (entry->number != l->release->number) {
            release_list_members(l);
            l->release->corrected |= may_repair(l);
            l->release->n_cleared = l->watch->tried_count = 0;
        }
        l->watch->step_ms = l->env->now_ms;
        l->release->number = entry->number;
        l->release->batch = entry->batch;
    }
}
