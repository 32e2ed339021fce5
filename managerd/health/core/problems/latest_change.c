#include "managerd/health/core/problems/latest_change.h"

#include <inttypes.h>
#include <string.h>

#include "common/model/commit.h"
#include "common/model/revision_failure.h"
#include "managerd/model/protected.h"
#include "managerd/store/revisions.h"

enum { NAMES_MAX = 3 };

struct change {
    const Skep__HistoryEntry *from, *to;
    const char *names;
    size_t count;
    bool rolls_back;
};

static bool is_rollback(const Skep__HistoryEntry *entry)
{
    return entry->cause == SKEP__HISTORY_ENTRY__CAUSE__ROLLBACK ||
           entry->cause == SKEP__HISTORY_ENTRY__CAUSE__AUTOMATIC_ROLLBACK;
}

/* A stack's history lists the rollback of one service as an update. */
static bool came_by_rollback(const struct scan *s, const Skep__HistoryMember *m)
{
    const Skep__History *h = revisions_of_service(s->store, m->service_id);

    for (size_t i = 0; h != NULL && i < h->n_entries; i++) {
        if (h->entries[i]->number == m->number)
            return is_rollback(h->entries[i]);
    }
    return true; /* it is no longer known */
}

/* A restart is no difference, because no rollback undoes it. */
static bool differs(const struct scan *s, const Skep__HistoryMember *a,
                    const Skep__HistoryMember *b)
{
    const Skep__Revision *from = store_revision(s->store, a->service_id, a->spec_version);
    const Skep__Revision *to = store_revision(s->store, b->service_id, b->spec_version);

    return from == NULL || to == NULL || !revisions_same_unforced(from->spec, to->spec, true);
}

static struct change compare(const struct scan *s, const Skep__HistoryEntry *from,
                             const Skep__HistoryEntry *to)
{
    struct change c = { from, to, "", 0, is_rollback(to) };

    for (size_t i = 0, k = 0; !to->scaling && (i < from->n_members || k < to->n_members);) {
        int order = i == from->n_members ? 1
                    : k == to->n_members ? -1
                                         : strcmp(from->members[i]->name, to->members[k]->name);
        const Skep__HistoryMember *m = order < 0 ? from->members[i] : to->members[k];

        if (order != 0 || (m->changed && differs(s, from->members[i], m))) {
            c.rolls_back |= order == 0 && came_by_rollback(s, m);
            if (c.count++ < NAMES_MAX)
                c.names =
                    arena_printf(s->arena, "%s%s%s", c.names, c.count > 1 ? ", " : "", m->name);
        }
        i += order <= 0;
        k += order >= 0;
    }
    return c;
}

/* The judge has found the revision bad, or has declined to return to it. */
static bool is_ruled_out(const Skep__Project *p, uint64_t number)
{
    const Skep__Release *r = p != NULL ? p->release : NULL;

    return r != NULL && number >= r->base_number && number <= r->number &&
           (r->state == SKEP__RELEASE__STATE__FAILED ||
            (number == r->base_number ? r->repairs : r->state == SKEP__RELEASE__STATE__TAKEN_BACK));
}

const char *latest_change(const struct scan *s, const char *stack, bool advises, int64_t began_ns)
{
    struct arena *a = s->arena;
    const Skep__History *h = stack != NULL ? revisions_assemble(s->store, stack, a) : NULL;
    struct change c = { 0 };
    char age[TEXT_SHORT_MAX];
    bool scaled = false;

    for (size_t i = h != NULL ? h->n_entries - 1 : 0; i > 0 && c.count == 0; i--) {
        c = compare(s, h->entries[i - 1], h->entries[i]);
        scaled |= c.to->scaling;
    }
    if (c.count == 0)
        return "";
    const char *advice = arena_printf(a, "see 'ctl stack history %s'", stack);

    /* A gap in the numbers stands for scalings that are no longer kept. */
    scaled |= c.from->number + 1 != c.to->number;
    if (advises && c.to->created_at <= began_ns && !c.rolls_back &&
        !revision_holds_failure(h, c.from) &&
        !is_ruled_out(protected_project(s->store, stack), c.from->number))
        advice = arena_printf(
            a,
            "'ctl stack rollback %s--to %" PRIu64
            " %s' undoes it, but starts old code on newer data, and may run migrations again",
            scaled ? "--keep-replicas " : "", c.from->number, stack);
    (void)text_format_age(age, s->now_ns - c.to->created_at);
    age[0] |= 'a' - 'A'; /* it begins with a digit or a capital */
    return arena_printf(
        a, "The latest change is revision %" PRIu64 " (%s ago%s%.64s%s%s), %s %s%s; %s. ",
        c.to->number, age, c.to->author[0] != '\0' ? ", by " : "", c.to->author,
        c.to->commit[0] != '\0' ? ", commit " : "", commit_short(a, c.to->commit),
        is_rollback(c.to) ? "which rolled back" : "which changed", c.names,
        c.count > NAMES_MAX ? " and others" : "", advice);
}
