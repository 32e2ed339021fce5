#include "common/restic/snapshots.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "common/json_member.h"
#include "common/restic/restic.h"
#include "common/text.h"

static const char *const types[] = {
    [SKEP__BACKUP_ITEM__TYPE__STATE] = "state",   [SKEP__BACKUP_ITEM__TYPE__VOLUME] = "volume",
    [SKEP__BACKUP_ITEM__TYPE__FOLDER] = "folder", [SKEP__BACKUP_ITEM__TYPE__DUMP] = "dump",
    [SKEP__BACKUP_ITEM__TYPE__IMAGE] = "image",
};

const char *restic_type_name(const Skep__BackupItem *item)
{
    return (size_t)item->type < ARRAY_LEN(types) ? types[item->type] : "";
}

const char *restic_input_path(struct arena *a, const char *item_path)
{
    char *path = arena_strdup(a, item_path);

    for (char *slash; (slash = strrchr(path, '/')) != NULL && slash != path;)
        *slash = '-';
    return path;
}

static size_t count_args(const char *const *args)
{
    size_t count = 0;

    while (args[count] != NULL)
        count++;
    return count;
}

const char *const *restic_join_args(struct arena *a, const char *const *first,
                                    const char *const *second)
{
    size_t count = count_args(first);
    const char **all = arena_array(a, count + count_args(second) + 1, sizeof(*all));

    memcpy(all, first, count * sizeof(*all));
    memcpy(all + count, second, count_args(second) * sizeof(*all));
    return all;
}

bool restic_is_id(const char *text)
{
    size_t size = strspn(text, "0123456789abcdef");

    return text[size] == '\0' && size >= 8 && size <= 64;
}

/* restic splits tags at commas, trims them, and stores them as UTF-8. */
static const char *write_tag(struct arena *a, const char *name, const char *value)
{
    char *encoded = arena_array(a, strlen(value) + 1, 3);

    for (char *end = encoded; *value != '\0'; value++) {
        uint8_t c = (uint8_t)*value;

        end += snprintf(end, 4, c > ' ' && c <= '~' && c != ',' && c != '%' ? "%c" : "%%%02X", c);
    }
    return arena_printf(a, "--tag=%s=%s", name, encoded);
}

static const char *write_number(struct arena *a, uint64_t number)
{
    return number != 0 ? arena_printf(a, "%" PRIu64, number) : "";
}

const char *restic_time_option(struct arena *a, int64_t at_ns)
{
    char at[TEXT_TIME_MAX];

    (void)text_format_time(at, at_ns);
    return arena_printf(a, "--time=%.10s %.8s", at, at + 11);
}

const char *const *restic_backup_args(struct arena *a, const Skep__BackupSnapshot *s,
                                      struct restic_upload upload)
{
    const Skep__BackupItem *item = s->item;
    const char *const tags[][2] = {
        { "type", restic_type_name(item) },
        { "path", item->path },
        { "name", item->name },
        { "stack", item->stack },
        { "service", item->service },
        { "slot", write_number(a, item->slot) },
        { "node", item->hostname },
        { "run", s->run_id },
        { "at", write_number(a, (uint64_t)s->taken_at) },
        { "size", write_number(a, s->size_bytes) },
        { "description", s->description },
        { "ids", s->id_range },
        { "cluster", s->cluster_id },
        { "sequence", write_number(a, s->sequence) },
    };
    /* A repeated upload is dated later, so that restic's "latest" is not the one that was spoiled.
     */
    int64_t at_ns = s->taken_at + (s->sequence != 0 ? upload.number * TEXT_NS_PER_S : 0);
    const char *const *args = RESTIC_ARGS("backup", "--json", "--quiet", "--host", RESTIC_HOST,
                                          restic_time_option(a, at_ns));

    for (size_t i = 0; i < ARRAY_LEN(tags); i++) {
        if (tags[i][1][0] != '\0')
            args = restic_join_args(a, args, RESTIC_ARGS(write_tag(a, tags[i][0], tags[i][1])));
    }
    if (s->sequence != 0 && !upload.draft)
        args = restic_join_args(a, args, RESTIC_ARGS("--tag=" RESTIC_TAG_COMPLETE));
    if (upload.from_input)
        return restic_join_args(
            a, args, RESTIC_ARGS("--stdin", "--stdin-filename", restic_input_path(a, item->path)));
    return restic_join_args(a, args, RESTIC_ARGS(item->path));
}

static uint64_t member_size(const json_t *object, const char *key)
{
    json_int_t size = json_integer_value(json_object_get(object, key));

    return size > 0 ? (uint64_t)size : 0;
}

int restic_read_summary(const char *output, struct restic_summary *ret, struct err *e)
{
    const char *line = strstr(output, "{\"message_type\":\"summary\"");
    json_auto_t *summary = line != NULL ? json_loads(line, JSON_DISABLE_EOF_CHECK, NULL) : NULL;
    const char *id = json_member_text(summary, "snapshot_id");

    if (!restic_is_id(id))
        return err_set(e, ERR_PROTO, "restic has named no new snapshot");
    (void)snprintf(ret->snapshot_id, sizeof(ret->snapshot_id), "%.64s", id);
    ret->size_bytes = member_size(summary, "total_bytes_processed");
    ret->added_bytes = member_size(summary, "data_added");
    ret->unmodified_count = member_size(summary, "files_unmodified");
    return 0;
}

int restic_check_config(const char *output, const Skep__BackupAccess *access, struct err *e)
{
    json_auto_t *config = json_loads(output, 0, NULL);

    if (config == NULL || strcmp(json_member_text(config, "id"), access->repository_id) != 0)
        return err_set(e, ERR_PRECONDITION,
                       "this host finds another repository at %.70s; a folder must be shared by "
                       "all hosts, and a new repository needs `ctl backup configure --repository`",
                       access->repository);
    return 0;
}

const char *restic_find_tag(const json_t *entry, const char *name)
{
    const json_t *tags = json_object_get(entry, "tags");
    size_t size = strlen(name);

    for (size_t i = 0; i < json_array_size(tags); i++) {
        const char *tag = json_string_value(json_array_get(tags, i));

        if (tag != NULL && strncmp(tag, name, size) == 0 && (tag[size] == '=' || tag[size] == '\0'))
            return tag[size] == '=' ? tag + size + 1 : "";
    }
    return NULL;
}

static char *read_tag(struct arena *a, const json_t *entry, const char *name)
{
    const char *tag = restic_find_tag(entry, name);
    const char *from = tag != NULL ? tag : "";
    char *value = arena_alloc(a, strlen(from) + 1);

    for (char *to = value; *from != '\0'; to++) {
        if (from[0] == '%' && isxdigit((uint8_t)from[1]) && isxdigit((uint8_t)from[2])) {
            const char digits[] = { from[1], from[2], '\0' };

            *to = (char)strtoul(digits, NULL, 16);
            from += 3;
        } else {
            *to = *from++;
        }
    }
    return value;
}

static uint64_t read_number(const json_t *entry, const char *name)
{
    const char *tag = restic_find_tag(entry, name);
    uint64_t number = 0;

    return tag != NULL && text_parse_u64(tag, &number, NULL) == 0 && number <= INT64_MAX ? number
                                                                                         : 0;
}

Skep__BackupSnapshot *restic_read_snapshot(struct arena *a, const json_t *entry)
{
    Skep__BackupSnapshot *s = MESSAGE_NEW(a, backup_snapshot);
    const char *type_name = read_tag(a, entry, "type");
    size_t type = 0;

    while (type < ARRAY_LEN(types) && strcmp(types[type], type_name) != 0)
        type++;
    s->id = arena_strdup(a, json_member_text(entry, "id"));
    s->item = MESSAGE_NEW(a, backup_item);
    s->item->path = read_tag(a, entry, "path");
    if (type == ARRAY_LEN(types) || !restic_is_id(s->id) ||
        strncmp(s->item->path, "/skep/", 6) != 0 ||
        strcmp(json_member_text(entry, "hostname"), RESTIC_HOST) != 0)
        return NULL;
    s->item->type = (Skep__BackupItem__Type)type;
    s->item->name = read_tag(a, entry, "name");
    s->item->stack = read_tag(a, entry, "stack");
    s->item->service = read_tag(a, entry, "service");
    s->item->slot = read_number(entry, "slot");
    s->item->hostname = read_tag(a, entry, "node");
    s->run_id = read_tag(a, entry, "run");
    s->taken_at = (int64_t)read_number(entry, "at");
    s->size_bytes = read_number(entry, "size");
    if (s->size_bytes == 0)
        s->size_bytes = member_size(json_object_get(entry, "summary"), "total_bytes_processed");
    s->description = read_tag(a, entry, "description");
    s->id_range = read_tag(a, entry, "ids");
    s->cluster_id = read_tag(a, entry, "cluster");
    s->sequence = read_number(entry, "sequence");
    return s;
}
