#include "agentd/volumes/tar/xattrs.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "common/mem.h"

struct attribute {
    const char *name;
    const void *value;
    size_t size;
    bool dropped;
};

static char *encode(const char *name)
{
    char *encoded = xcalloc(3 * strlen(name) + 1, 1), *at = encoded;

    for (const unsigned char *c = (const unsigned char *)name; *c != '\0'; c++) {
        if (*c <= ' ' || *c > '~' || *c == '%' || *c == '=')
            at += snprintf(at, sizeof("%00"), "%%%02X", *c);
        else
            *at++ = (char)*c;
    }
    return encoded;
}

/* Puts short names first, so that each attribute precedes its encoded twin. */
static int compare(const void *x, const void *y)
{
    const struct attribute *a = x, *b = y;
    int order = strcmp(a->name, b->name);

    if (strlen(a->name) != strlen(b->name))
        return strlen(a->name) < strlen(b->name) ? -1 : 1;
    if (order == 0 && a->size != b->size)
        return a->size < b->size ? -1 : 1;
    return order != 0 || a->size == 0 ? order : memcmp(a->value, b->value, a->size);
}

/* Each attribute drops one twin only, because a file may really have one with that name too. */
void xattrs_drop_encoded(struct archive_entry *entry)
{
    if (archive_entry_xattr_count(entry) == 0)
        return;
    struct archive_entry *former = archive_entry_clone(entry);
    size_t count = (size_t)archive_entry_xattr_reset(former);
    CLEANUP_FREE struct attribute *all = xcalloc(count, sizeof(*all));

    for (size_t i = 0; i < count; i++)
        (void)archive_entry_xattr_next(former, &all[i].name, &all[i].value, &all[i].size);
    qsort(all, count, sizeof(*all), compare);
    archive_entry_xattr_clear(entry);
    for (size_t i = 0; i < count; i++) {
        if (all[i].dropped)
            continue;
        CLEANUP_FREE char *encoded = encode(all[i].name);
        const struct attribute wanted = { encoded, all[i].value, all[i].size, false };
        struct attribute *twin =
            bsearch(&wanted, all + i + 1, count - i - 1, sizeof(*all), compare);

        if (twin != NULL)
            twin->dropped = true;
        archive_entry_xattr_add_entry(entry, all[i].name, all[i].value, all[i].size);
    }
    archive_entry_free(former);
}
