#include "managerd/access/core/audit/attempts.h"

#include <string.h>

#include "common/message.h"
#include "common/text.h"

#define FLOOD_NS (60 * TEXT_NS_PER_S)

void attempts_clear(struct attempts *t)
{
    while (t->count > 0)
        free(t->records[--t->count]);
}

static bool is_repeat(const Skep__AuditRecord *old, const Skep__AuditRecord *r)
{
    Skep__AuditRecord then = *r;

    then.at = old->at;
    then.repeats = old->repeats;
    return message_equal(&old->base, &then.base);
}

/* Returns the place of the record that r replaces, or t->count. */
static size_t find_replaced(const struct attempts *t, const Skep__AuditRecord *r)
{
    size_t own = 0;

    for (size_t i = t->count; i-- > 0;) {
        const Skep__AuditRecord *old = t->records[i];

        if (old->result != r->result || strcmp(old->user, r->user) != 0)
            continue;
        own++;
        if (own == ATTEMPTS_PER_USER_MAX || is_repeat(old, r))
            return i;
    }
    return t->count == ATTEMPTS_MAX ? 0 : t->count;
}

bool attempts_add(struct attempts *t, const Skep__AuditRecord *r)
{
    Skep__AuditRecord *copy = (Skep__AuditRecord *)message_clone(&r->base);
    size_t place = find_replaced(t, r);
    bool is_news = true;

    if (place < t->count) {
        Skep__AuditRecord *old = t->records[place];

        is_news = r->at > FLOOD_NS && old->at < r->at - FLOOD_NS;
        if (is_repeat(old, r))
            copy->repeats = old->repeats + (old->repeats < UINT32_MAX);
        free(old);
        t->count--;
        memmove(&t->records[place], &t->records[place + 1],
                (t->count - place) * sizeof(Skep__AuditRecord *));
    }
    t->records[t->count++] = copy;
    return is_news;
}

static void offer(Skep__AuditListResponse *list, const Skep__AuditListRequest *request,
                  Skep__AuditRecord *r)
{
    if (r->at >= request->since &&
        (request->user[0] == '\0' || strcmp(request->user, r->user) == 0) &&
        (request->stack[0] == '\0' || strcmp(request->stack, r->stack) == 0))
        list->records[list->n_records++] = r;
}

/* Returns how many of the newest records fit one answer. All do, unless thousands have grants. */
static size_t count_fitting(const Skep__AuditListResponse *list)
{
    enum { ANSWER_BYTES_MAX = (4 << 20) - 4096, FRAME_BYTES = 3 };
    size_t bytes = 0, count = 0;

    for (; count < list->n_records; count++) {
        bytes += FRAME_BYTES +
                 skep__audit_record__get_packed_size(list->records[list->n_records - 1 - count]);
        if (bytes > ANSWER_BYTES_MAX)
            break;
    }
    return count;
}

Skep__AuditListResponse *attempts_list_with_stored(const struct attempts *t, const struct store *s,
                                                   const Skep__AuditListRequest *request,
                                                   struct arena *a)
{
    const ProtobufCMessage *first = store_first(s, SKEP__KIND__KIND_AUDIT_PAGE);
    Skep__AuditListResponse *list = MESSAGE_NEW(a, audit_list_response);
    size_t total = t->count;
    size_t next = 0;

    for (const ProtobufCMessage *o = first; o != NULL; o = store_next(s, o))
        total += ((const Skep__AuditPage *)o)->n_records;
    list->records = arena_array(a, total + 1, sizeof(Skep__AuditRecord *));
    /* Stored records keep the order of their commits, whatever the managers' clocks said. */
    for (const ProtobufCMessage *o = first; o != NULL; o = store_next(s, o)) {
        const Skep__AuditPage *page = (const Skep__AuditPage *)o;

        for (size_t i = 0; i < page->n_records; i++) {
            while (next < t->count && t->records[next]->at < page->records[i]->at)
                offer(list, request, t->records[next++]);
            offer(list, request, page->records[i]);
        }
    }
    while (next < t->count)
        offer(list, request, t->records[next++]);
    size_t kept = count_fitting(list);

    if (request->limit != 0)
        kept = MIN(kept, (size_t)request->limit);
    list->records += list->n_records - kept;
    list->n_records = kept;
    return list;
}
