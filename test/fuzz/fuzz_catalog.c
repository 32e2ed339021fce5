/* A repository's list of snapshots. The byte 0xff ends each of them. It is its tags with commas
 * between them, or '!' and a packed manifest. Nothing crashes, and the retention removes nothing
 * twice, and no last snapshot of any data. */
#include <string.h>

#include "common/assert.h"
#include "common/base64.h"
#include "common/text_list.h"
#include "managerd/backups/core/identity.h"
#include "managerd/backups/restic/internal.h"

enum { INPUT_BYTES_MAX = 1 << 13, LINE_END = 0xff };

static json_t *entry_of(struct arena *a, const uint8_t *line, size_t size, size_t number)
{
    char *rest = size > 0 && line[0] == '!'
                     ? arena_printf(a, "type=manifest,m=%s",
                                    base64_encode(a, line + 1, size - 1, BASE64_STANDARD))
                     : arena_printf(a, "%.*s", (int)size, (const char *)line);
    json_t *tags = json_array();

    while (rest != NULL)
        (void)json_array_append_new(tags, json_string(strsep(&rest, ",")));
    return json_pack("{ss ss so}", "id", arena_printf(a, "%08zx", number), "hostname", RESTIC_HOST,
                     "tags", tags);
}

static void check_retention(struct arena *a, const struct catalog *c)
{
    Skep__BackupJob job = SKEP__BACKUP_JOB__INIT;

    job.keep = (char *)"daily=1,yearly=2";
    if (c->snapshot_count > 0)
        LIST_ADD(a, job.n_paths, job.paths, c->snapshots[0]->item->path);
    const struct removal r = retention_apply(a, c, &job);
    const bool *is_last = backup_find_last(a, c);

    for (size_t i = 0; i < r.id_count; i++)
        ASSERT(!text_list_has(r.ids, i, r.ids[i]));
    for (size_t i = 0; i < c->snapshot_count; i++)
        ASSERT(!is_last[i] || !text_list_has(r.ids, r.id_count, c->snapshots[i]->id));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP_ARENA struct arena a = { 0 };
    json_auto_t *entries = json_array();
    Skep__BackupClaim heir = SKEP__BACKUP_CLAIM__INIT;

    if (size > INPUT_BYTES_MAX)
        return 0;
    for (size_t at = 0, end = 0; at < size; at = ++end) {
        while (end < size && data[end] != LINE_END)
            end++;
        (void)json_array_append_new(entries,
                                    entry_of(&a, data + at, end - at, json_array_size(entries)));
    }
    struct catalog *c = catalog_read(&a, stored_list_from_json(&a, entries), INT64_MAX / 4);

    check_retention(&a, c);
    (void)catalog_clock_note(&a, c);
    heir.cluster_id = (char *)"heir";
    catalog_view(&a, c, catalog_inherit(&a, c, &heir));
    ASSERT(catalog_owner(c) == NULL || catalog_check_owner(c, c->claim, NULL) == 0);
    check_retention(&a, c);
    return 0;
}
