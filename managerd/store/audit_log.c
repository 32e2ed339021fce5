#include "managerd/store/audit_log.h"

#include <stdlib.h>

#include "common/text.h"

#define PAGES SKEP__KIND__KIND_AUDIT_PAGE

/* Ids sort like their numbers. */
static struct id page_id(uint64_t number)
{
    uint8_t bytes[sizeof(number)];
    struct id id = { 0 };

    for (size_t i = sizeof(bytes); i-- > 0; number >>= 8)
        bytes[i] = (uint8_t)number;
    text_format_hex(id.s, bytes, sizeof(bytes));
    return id;
}

static const Skep__AuditPage *page_at(const struct store *s, uint64_t number)
{
    const struct id id = page_id(number);

    return (const Skep__AuditPage *)store_get(s, PAGES, id.s);
}

static uint64_t first_number(const struct store *s)
{
    const ProtobufCMessage *first = store_first(s, PAGES);

    return first != NULL ? strtoull(object_id(first), NULL, 16) : 1;
}

const char *audit_log_user(const struct store *s, uint64_t version)
{
    uint64_t low = first_number(s);
    uint64_t high = low + store_count(s, PAGES);

    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        const Skep__AuditPage *page = page_at(s, middle);

        if (page != NULL && page->meta->version < version)
            low = middle + 1;
        else
            high = middle;
    }
    const Skep__AuditPage *found = page_at(s, low);

    for (size_t i = 0; found != NULL && i < found->n_records; i++) {
        if (found->records[i]->version == version)
            return found->records[i]->user;
    }
    return NULL;
}

void audit_log_append(const struct store *s, const Skep__Transaction *t, struct audit_append *ret)
{
    size_t count = store_count(s, PAGES);
    uint64_t next = first_number(s) + count;
    const Skep__AuditPage *last = page_at(s, next - 1);

    *ret = (struct audit_append){ .page = SKEP__AUDIT_PAGE__INIT,
                                  .meta = SKEP__META__INIT,
                                  .record = *t->audit };
    if (last != NULL && last->n_records < AUDIT_PAGE_RECORDS) {
        ret->page = *last;
        ret->meta.created_at = last->meta->created_at;
        for (size_t i = 0; i < last->n_records; i++)
            ret->records[i] = last->records[i];
    } else {
        ret->id = page_id(next);
        ret->page.id = ret->id.s;
        ret->meta.created_at = t->wall_ns;
        if (count >= AUDIT_PAGES_MAX)
            ret->dropped_id = object_id(store_first(s, PAGES));
    }
    ret->meta.version = store_version(s);
    ret->meta.updated_at = t->wall_ns;
    ret->record.version = t->n_actions > 0 ? store_version(s) : 0;
    if (ret->record.at == 0)
        ret->record.at = t->wall_ns;
    ret->page.records = ret->records;
    ret->records[ret->page.n_records++] = &ret->record;
}
