/* Stores a manifest as a snapshot. Its tags "m=…" hold the BackupManifest in Base64, so that one
 * listing reads all manifests, without the repository's index. Its file says the same in JSON, for
 * whoever has only restic. No I/O. */
#include <string.h>

#include "common/base64.h"
#include "common/message.h"
#include "common/text.h"
#include "common/utf8.h"
#include "managerd/backups/restic/internal.h"

#define PIECE_TAG "m="

enum { PIECE_CHARS = 96, MANIFEST_CHARS_MAX = 2 << 20 };

Skep__BackupManifest *manifest_from_tags(struct arena *a, const json_t *entry)
{
    CLEANUP_BUF struct buf text = BUF_INIT(MANIFEST_CHARS_MAX);
    const json_t *tags = json_object_get(entry, "tags");
    const char *type = restic_find_tag(entry, "type");
    ProtobufCAllocator allocator = message_arena_allocator(a);
    size_t size = 0;

    if (type == NULL || strcmp(type, "manifest") != 0)
        return NULL;
    for (size_t i = 0; i < json_array_size(tags); i++) {
        const char *tag = json_string_value(json_array_get(tags, i));

        if (tag != NULL && strncmp(tag, PIECE_TAG, strlen(PIECE_TAG)) == 0 &&
            buf_printf(&text, "%s", tag + strlen(PIECE_TAG)) < 0)
            return NULL;
    }
    const char *packed = base64_decode(a, buf_str(&text), &size);
    Skep__BackupManifest *m =
        packed != NULL ? skep__backup_manifest__unpack(&allocator, size, (const uint8_t *)packed)
                       : NULL;

    /* The limits keep later sums from overflowing. */
    if (m == NULL || m->claim == NULL || m->run_id[0] == '\0' || m->taken_at < 0 ||
        m->sequence == 0 || m->sequence > INT64_MAX / 2 || m->claim->epoch > INT64_MAX / 2)
        return NULL;
    for (size_t i = 0; i < m->n_gaps; i++) {
        if (m->gaps[i]->item == NULL)
            return NULL;
    }
    return m;
}

/* Leaves out what the manifest has once, and what only a snapshot's own tags need. */
static const char *encode(struct arena *a, const Skep__BackupManifest *whole)
{
    Skep__BackupManifest *m = (Skep__BackupManifest *)message_clone_arena(a, &whole->base);

    for (size_t i = 0; i < m->n_snapshots; i++) {
        Skep__BackupSnapshot *s = m->snapshots[i];

        s->run_id = s->cluster_id = s->description = s->id_range = (char *)protobuf_c_empty_string;
        s->taken_at = 0;
        s->sequence = 0;
    }
    uint8_t *packed = arena_alloc(a, skep__backup_manifest__get_packed_size(m));

    return base64_encode(a, packed, skep__backup_manifest__pack(m, packed), BASE64_STANDARD);
}

const char *const *manifest_arguments(struct arena *a, const Skep__BackupManifest *m)
{
    const char *text = encode(a, m);
    size_t size = strlen(text), count = 0;
    const char **pieces = arena_array(a, size / PIECE_CHARS + 2, sizeof(char *));
    /* With the tag `complete`, it goes along in a `restic copy --tag complete`. */
    const char *const *args = RESTIC_ARGS(
        "backup", "--json", "--quiet", "--force", "--host", RESTIC_HOST,
        restic_time_option(a, m->taken_at), "--stdin", "--stdin-filename",
        /* restic's "latest" is to be the manifest of a backup. */
        m->n_snapshots > 0 ? restic_input_path(a, RESTIC_MANIFEST_PATH) : "/skep-owner",
        arena_printf(a, "--tag=type=manifest,%s,run=%s", RESTIC_TAG_COMPLETE, m->run_id));

    for (size_t at = 0; at < size; at += PIECE_CHARS)
        pieces[count++] = arena_printf(a, "--tag=" PIECE_TAG "%.*s", PIECE_CHARS, text + at);
    return restic_join_args(a, args, pieces);
}

/* ---- the file ---- */

static json_t *text_of(struct arena *a, const char *text)
{
    char *clean = arena_strdup(a, text);

    utf8_clean(clean);
    return json_string(clean);
}

static json_t *item_json(struct arena *a, const Skep__BackupItem *item)
{
    const char *path = item->type == SKEP__BACKUP_ITEM__TYPE__STATE
                           ? restic_input_path(a, item->path)
                           : item->path;

    return json_pack("{so so so so so sI so so}", "type", text_of(a, restic_type_name(item)),
                     "name", text_of(a, item->name), "path", text_of(a, path), "stack",
                     text_of(a, item->stack), "service", text_of(a, item->service), "slot",
                     (json_int_t)item->slot, "target", text_of(a, item->target), "node",
                     text_of(a, item->hostname));
}

static json_t *revision_json(struct arena *a, const Skep__BackupRevision *r)
{
    json_t *secrets = json_array();

    for (size_t i = 0; i < r->n_secrets; i++)
        (void)json_array_append_new(
            secrets,
            json_pack("{so so}", "name", text_of(a, r->secrets[i]->key), "id",
                      text_of(a, arena_printf(a, "%.*s", (int)strcspn(r->secrets[i]->value, " "),
                                              r->secrets[i]->value))));
    return json_pack("{so so so}", "service", text_of(a, r->service), "image", text_of(a, r->image),
                     "secrets", secrets);
}

bool manifest_to_text(struct arena *a, const Skep__BackupManifest *m, struct buf *to)
{
    json_t *items = json_array(), *gaps = json_array(), *revisions = json_array();
    char time[TEXT_TIME_MAX];

    for (size_t i = 0; i < m->n_snapshots; i++) {
        const Skep__BackupSnapshot *s = m->snapshots[i];

        (void)json_array_append_new(
            items, json_pack("{so so so sI so}", "item", item_json(a, s->item), "hostname",
                             text_of(a, s->replica_hostname), "identity", text_of(a, s->identity),
                             "size", (json_int_t)s->size_bytes, "snapshot", text_of(a, s->id)));
    }
    for (size_t i = 0; i < m->n_gaps; i++)
        (void)json_array_append_new(
            gaps, json_pack("{so so sb}", "item", item_json(a, m->gaps[i]->item), "reason",
                            text_of(a, m->gaps[i]->reason), "intended", m->gaps[i]->intended));
    for (size_t i = 0; i < m->n_revisions; i++)
        (void)json_array_append_new(revisions, revision_json(a, m->revisions[i]));
    json_auto_t *all =
        json_pack("{so so sI ss so so so}", "id", text_of(a, m->run_id), "cluster",
                  text_of(a, m->claim->cluster_id), "sequence", (json_int_t)m->sequence, "time",
                  text_format_time(time, m->taken_at), "items", items, "left_out", gaps,
                  "revisions", revisions);
    CLEANUP_FREE char *text = json_dumps(all, JSON_INDENT(2));

    return text != NULL && buf_printf(to, "%s\n", text) >= 0;
}
