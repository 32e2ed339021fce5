/* Each spec is flattened into entries, one for each field or element of a list, and the entries are
 * compared. An entry keeps the real value for comparing, and a redacted text for showing. */
#include "ctl/ops/spec_diff.h"

#include <ctype.h>
#include <string.h>

#include "common/model/grants.h"
#include "common/model/image_name.h"
#include "common/message.h"
#include "common/text.h"
#include "ctl/model/specs.h"
#include "ctl/ops/redact.h"

enum { VALUE_WIDTH = 200, SUMMARY_WIDTH = 68, SUMMARY_VALUE_WIDTH = 40, DIGEST_WIDTH = 12 };

#define ORDER_ITEM "(order)"
#define DIGEST_PREFIX "@sha256:"
#define VERSION_PREFIX "version "

struct flat {
    struct arena *arena;
    const json_t *names;
    json_t *entries; /* unique key -> [field, item, text, value, version] */
};

enum { AT_FIELD, AT_ITEM, AT_TEXT, AT_VALUE, AT_VERSION };

static json_t *writable(const json_t *value)
{
    return (json_t *)(uintptr_t)value;
}

/* Turns "OpenStdin" into "open-stdin", and "HostIP" into "host-ip". */
static const char *dashed(struct arena *a, const char *key)
{
    char *name = arena_alloc(a, 2 * strlen(key) + 1), *to = name;

    for (size_t i = 0; key[i] != '\0'; i++) {
        if (i > 0 && isupper((unsigned char)key[i]) && islower((unsigned char)key[i - 1]))
            *to++ = '-';
        *to++ = (char)tolower((unsigned char)key[i]);
    }
    return name;
}

static const char *joined(struct arena *a, const char *left, const char *between, const char *right)
{
    if (left[0] == '\0' || right[0] == '\0')
        return left[0] == '\0' ? right : left;
    return arena_printf(a, "%s%s%s", left, between, right);
}

/* ---- values as text ---- */

static const char *scalar_text(const struct flat *f, const json_t *value)
{
    if (json_is_string(value)) {
        const char *name = json_string_value(json_object_get(f->names, json_string_value(value)));

        return name != NULL ? name : json_string_value(value);
    }
    if (json_is_integer(value))
        return arena_printf(f->arena, "%lld", (long long)json_integer_value(value));
    if (json_is_real(value))
        return arena_printf(f->arena, "%g", json_real_value(value));
    return json_is_true(value) ? "true" : json_is_false(value) ? "false" : "";
}

/* Writes a value in the style of --mount: "type=volume,source=data". Only nested objects can have
 * keys that users chose, so only their values are redacted. */
static const char *value_text(const struct flat *f, const json_t *value, int depth)
{
    const char *text = "", *key;
    json_t *member;

    if (!json_is_array(value) && !json_is_object(value))
        return scalar_text(f, value);
    for (size_t i = 0; i < json_array_size(value) && strlen(text) / 4 <= VALUE_WIDTH; i++)
        text = joined(f->arena, text, " ", value_text(f, json_array_get(value, i), depth));
    json_object_foreach(writable(value), key, member)
    {
        const char *inner = value_text(f, member, depth + 1);

        if (strlen(text) / 4 > VALUE_WIDTH)
            break;
        if (strcmp(key, "Mode") == 0 && json_is_integer(member))
            inner = arena_printf(f->arena, "%#llo", (unsigned long long)json_integer_value(member));
        if (!json_is_object(member)) {
            inner = depth > 0 ? redact_value(f->arena, key, inner) : inner;
            inner = arena_printf(f->arena, "%s=%s", dashed(f->arena, key), inner);
        }
        text = joined(f->arena, text, ",", inner);
    }
    return text;
}

static const char *field_text(const struct flat *f, const struct field *row, const json_t *value)
{
    char mem[TEXT_SHORT_MAX];
    int64_t number = json_integer_value(value);

    if (!json_is_integer(value))
        return value_text(f, value, 0);
    if (row->flag.kind == FLAG_DURATION || (row->type != NULL && strchr(row->type, 'd') != NULL))
        return arena_strdup(f->arena, text_format_duration(mem, number));
    if (row->flag.kind == FLAG_BYTES)
        return arena_strdup(f->arena, text_format_bytes(mem, number));
    if (row->flag.kind == FLAG_CPUS)
        return arena_strdup(f->arena, text_format_nano(mem, number));
    return scalar_text(f, value);
}

/* ---- flattening ---- */

/* Returns the number of the version that a reference to a secret or config holds, or 0. */
static json_int_t version_of(const struct flat *f, const json_t *reference)
{
    const char *id = json_string_value(json_object_get(reference, "SecretID"));

    if (id == NULL)
        id = json_string_value(json_object_get(reference, "ConfigID"));
    return id != NULL ? json_integer_value(json_object_get(f->names, id)) : 0;
}

static void add_entry(const struct flat *f, const struct spec_change *shown, const char *identity,
                      const json_t *value)
{
    struct arena *a = f->arena;
    const char *key = arena_printf(a, "%s\n%s", shown->field, identity);

    if (json_object_get(f->entries, key) != NULL) /* a list may repeat an element */
        key = arena_printf(a, "%s\n%zu", key, json_object_size(f->entries));
    (void)json_object_set_new_nocheck(f->entries, key,
                                      json_pack("[sssOI]", shown->field,
                                                redact_printable(a, shown->item, VALUE_WIDTH),
                                                redact_printable(a, shown->after, VALUE_WIDTH),
                                                writable(value), version_of(f, value)));
}

/* Returns the member that identifies an element of a list of objects, or NULL. */
static const char *identifying_key(const json_t *element)
{
    static const char *const keys[] = { "Target", "SecretName", "ConfigName", "Service" };

    for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
        if (json_is_string(json_object_get(element, keys[i])))
            return keys[i];
    }
    return NULL;
}

static void add_element(const struct flat *f, const char *field, const json_t *element)
{
    struct spec_change shown = { .field = field, .item = "" };
    const char *key = identifying_key(element), *text = json_string_value(element);

    if (key != NULL) {
        json_t *rest = json_copy(writable(element));

        shown.item = scalar_text(f, json_object_get(element, key));
        (void)json_object_del(rest, key);
        (void)json_object_del(rest, "SecretID"); /* the id of a version tells a reader nothing */
        (void)json_object_del(rest, "ConfigID");
        shown.after = value_text(f, rest, 0);
        json_decref(rest);
    } else if (text != NULL && strcmp(field, "env") == 0) {
        size_t size = strcspn(text, "=");

        shown.item = arena_printf(f->arena, "%.*s", (int)size, text);
        shown.after = redact_value(f->arena, shown.item, text + size + (text[size] != '\0'));
    } else {
        shown.after = value_text(f, element, 0);
    }
    add_entry(f, &shown, shown.item[0] != '\0' ? shown.item : shown.after, element);
}

/* The words of a command have no meaning one by one. */
static bool is_command(const struct field *row)
{
    return row->name != NULL && (strcmp(row->name, "command") == 0 ||
                                 strcmp(row->name, "args") == 0 || strcmp(row->name, "test") == 0);
}

static void add_value(const struct flat *f, const struct field *row, const char *field,
                      const json_t *value)
{
    struct spec_change shown = { .field = field, .item = "" };
    json_t *member;

    if (json_is_array(value) && !is_command(row)) {
        for (size_t i = 0; i < json_array_size(value); i++)
            add_element(f, field, json_array_get(value, i));
        shown.item = ORDER_ITEM;
        shown.after = "";
        add_entry(f, &shown, "\n", value);
    } else if (json_is_object(value)) {
        json_object_foreach(writable(value), shown.item, member)
        {
            shown.after = redact_value(f->arena, shown.item, value_text(f, member, 1));
            add_entry(f, &shown, shown.item, member);
        }
    } else {
        shown.after = field_text(f, row, value);
        if (is_command(row) || strstr(shown.after, "://") != NULL)
            shown.after = redact_value(f->arena, "", shown.after);
        add_entry(f, &shown, "", value);
    }
}

static const char *field_name(struct arena *a, const struct field *row, const char *group)
{
    if (strcmp(row->key, "MayExit") == 0) /* --restart sets other fields too */
        return "restart-may-exit";
    if (row->flag.name != NULL)
        return row->flag.name;
    return strcmp(row->key, "Labels") == 0 ? "label" : joined(a, group, "-", dashed(a, row->key));
}

static void add_row(const struct flat *f, const struct field *row, const ProtobufCMessage *m,
                    const char *group)
{
    const struct field only[] = { *row, { 0 } };
    json_t *o = fields_json(only, m);
    const json_t *value = json_object_get(o, row->key);

    if (value == NULL && row->type != NULL && strcmp(row->type, "*i") == 0) {
        (void)json_object_set_new(o, row->key, json_integer(0)); /* 0 replicas are a value */
    } else if (row->fields == mode_fields && json_object_size(value) > 0) {
        bool scheduled = m->descriptor == &skep__service_spec__descriptor &&
                         ((const Skep__ServiceSpec *)m)->schedule != NULL;
        const char *mode =
            scheduled ? "cron" : json_object_iter_key(json_object_iter(writable(value)));

        (void)json_object_set_new(o, row->key, json_string(dashed(f->arena, mode)));
    }
    value = json_object_get(o, row->key);
    if (value != NULL)
        add_value(f, row, field_name(f->arena, row, group), value);
    json_decref(o);
}

static const ProtobufCMessage *inner_message(const ProtobufCMessage *m,
                                             const ProtobufCFieldDescriptor *d)
{
    if ((d->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0 &&
        *(uint32_t *)field_member(m, d->quantifier_offset) != d->id)
        return NULL;
    return *(ProtobufCMessage **)field_member(m, d->offset);
}

/* group is the prefix for the names of fields that have no option. */
static void add_rows(const struct flat *f, const struct field *rows, const ProtobufCMessage *m,
                     const char *group)
{
    for (const struct field *row = rows; m != NULL && row->key != NULL; row++) {
        const ProtobufCFieldDescriptor *d = field_descriptor(row, m->descriptor);
        bool is_group = row->fields != NULL && row->write == NULL &&
                        (d == NULL || d->label != PROTOBUF_C_LABEL_REPEATED);
        bool unnamed = (row->flags & FIELD_INLINE) != 0 || row->fields == task_spec_fields ||
                       row->fields == container_fields || row->fields == mode_fields;

        if (row->key[0] == '\0' || row->refused != NULL) /* not in the JSON, like credentials */
            continue;
        if (!is_group)
            add_row(f, row, m, group);
        if (is_group || row->fields == mode_fields)
            add_rows(f, row->fields, d != NULL ? inner_message(m, d) : m,
                     unnamed ? "" : dashed(f->arena, row->key));
    }
}

/* ---- comparing ---- */

static const char *part_of(struct arena *a, const json_t *entry, size_t at)
{
    return entry != NULL ? arena_strdup(a, json_string_value(json_array_get(entry, at))) : NULL;
}

/* Describes the change of a reference to a secret or config by the numbers of its versions. */
static void name_versions(struct arena *a, const json_t *before, const json_t *after,
                          struct spec_change *c)
{
    long long from = json_integer_value(json_array_get(before, AT_VERSION));
    long long to = json_integer_value(json_array_get(after, AT_VERSION));
    bool known = from != 0 && to != 0 && from != to;

    if (strcmp(c->before, c->after) == 0) {
        c->before = known ? arena_printf(a, VERSION_PREFIX "%lld", from) : "another version";
        c->after = known ? arena_printf(a, VERSION_PREFIX "%lld", to) : "another version";
    } else if (known) {
        c->before = arena_printf(a, "%s,version=%lld", c->before, from);
        c->after = arena_printf(a, "%s,version=%lld", c->after, to);
    }
}

/* changed has the names of the fields that are listed so far. */
static void compare_entries(struct arena *a, const json_t *before, const json_t *after,
                            json_t *changed, struct spec_diff *diff)
{
    const json_t *either = after != NULL ? after : before;

    if (json_equal(json_array_get(before, AT_VALUE), json_array_get(after, AT_VALUE)))
        return;
    struct spec_change change = { part_of(a, either, AT_FIELD), part_of(a, either, AT_ITEM),
                                  part_of(a, before, AT_TEXT), part_of(a, after, AT_TEXT) };

    if (change.item != NULL && strcmp(change.item, ORDER_ITEM) == 0 &&
        (json_object_get(changed, change.field) != NULL ||
         json_array_size(json_array_get(before, AT_VALUE)) !=
             json_array_size(json_array_get(after, AT_VALUE))))
        return;
    if (change.before != NULL && change.after != NULL &&
        json_object_get(json_array_get(after, AT_VALUE), "File") != NULL)
        name_versions(a, before, after, &change);
    (void)json_object_set_new(changed, change.field, json_true());
    diff->changes[diff->count++] = change;
}

/* Lists the entries that only `before` has, of one field or, with NULL, of all. */
static void list_removed(struct arena *a, json_t *removed, const char *field, json_t *changed,
                         struct spec_diff *diff)
{
    const char *name;
    json_t *entries;

    json_object_foreach(removed, name, entries)
    {
        if (field != NULL && strcmp(name, field) != 0)
            continue;
        for (size_t i = 0; i < json_array_size(entries); i++)
            compare_entries(a, json_array_get(entries, i), NULL, changed, diff);
        (void)json_array_clear(entries);
    }
}

static struct spec_diff compare(struct arena *a, json_t *before, json_t *after)
{
    size_t most = json_object_size(before) + json_object_size(after) + 1;
    struct spec_diff diff = { .changes = arena_array(a, most, sizeof(struct spec_change)) };
    json_t *removed = json_object(), *changed = json_object(), *entry;
    const char *key;

    json_object_foreach(before, key, entry)
    {
        const char *field = json_string_value(json_array_get(entry, AT_FIELD));

        if (json_object_get(after, key) != NULL)
            continue;
        if (json_object_get(removed, field) == NULL)
            (void)json_object_set_new(removed, field, json_array());
        (void)json_array_append(json_object_get(removed, field), entry);
    }
    json_object_foreach(after, key, entry)
    {
        list_removed(a, removed, json_string_value(json_array_get(entry, AT_FIELD)), changed,
                     &diff);
        compare_entries(a, json_object_get(before, key), entry, changed, &diff);
    }
    list_removed(a, removed, NULL, changed, &diff);
    json_decref(removed);
    json_decref(changed);
    return diff;
}

static struct spec_diff diff_messages(struct arena *a, const struct field *rows,
                                      const ProtobufCMessage *before, const ProtobufCMessage *after,
                                      const json_t *names)
{
    CLEANUP_ARENA struct arena scratch = { 0 };

    if (message_equal(before, after))
        return (struct spec_diff){ 0 };
    struct flat x = { &scratch, names, json_object() }, y = { &scratch, names, json_object() };

    add_rows(&x, rows, before, "");
    add_rows(&y, rows, after, "");
    struct spec_diff diff = compare(a, x.entries, y.entries);

    json_decref(x.entries);
    json_decref(y.entries);
    return diff;
}

struct spec_diff spec_diff(struct arena *a, const Skep__ServiceSpec *before,
                           const Skep__ServiceSpec *after, const json_t *names)
{
    return diff_messages(a, service_spec_fields, (const ProtobufCMessage *)before,
                         (const ProtobufCMessage *)after, names);
}

struct spec_diff spec_diff_node(struct arena *a, const Skep__NodeSpec *before,
                                const Skep__NodeSpec *after)
{
    return diff_messages(a, node_spec_fields, (const ProtobufCMessage *)before,
                         (const ProtobufCMessage *)after, NULL);
}

/* ---- showing ---- */

static const char *or_quotes(const char *text)
{
    return text[0] != '\0' ? text : "\"\"";
}

/* Returns "secret db: version 1 -> 2", or NULL for any other change. */
static const char *version_change(struct arena *a, const struct spec_change *c)
{
    const size_t size = strlen(VERSION_PREFIX);

    if ((strcmp(c->field, "secret") != 0 && strcmp(c->field, "config") != 0) || c->before == NULL ||
        c->after == NULL || strncmp(c->after, VERSION_PREFIX, size) != 0)
        return NULL;
    return arena_printf(a, "%s %s: %s -> %s", c->field, c->item, c->before, c->after + size);
}

/* Returns an image as the user named it, with the start of its digest if it has one. */
static const char *short_image(struct arena *a, const char *image)
{
    if (image == NULL)
        return NULL;
    const char *name = image + (image_name_is_cluster(image) ? strlen(IMAGE_NAME_PREFIX) : 0);
    const char *digest = strstr(name, DIGEST_PREFIX);

    if (digest == NULL)
        return name;
    return arena_printf(a, "%.*s", (int)(digest - name) + (int)strlen(DIGEST_PREFIX) + DIGEST_WIDTH,
                        name);
}

static struct spec_change with_short_images(struct arena *a, const struct spec_change *c)
{
    if (strcmp(c->field, "image") != 0)
        return *c;
    return (struct spec_change){ c->field, c->item, short_image(a, c->before),
                                 short_image(a, c->after) };
}

const char *spec_change_line(struct arena *a, const struct spec_change *change)
{
    const struct spec_change shown = with_short_images(a, change), *c = &shown;
    const char *name = joined(a, c->field, " ", c->item), *version = version_change(a, c);

    if (version != NULL)
        return arena_printf(a, "~ %s", version);
    if (c->before == NULL)
        return arena_printf(a, "+ %s", c->after != NULL ? joined(a, name, ": ", c->after) : name);
    if (c->after == NULL)
        return arena_printf(a, "- %s", joined(a, name, ": ", c->before));
    if (strcmp(c->before, c->after) == 0)
        return arena_printf(a, "~ %s", joined(a, name, ": ", c->after));
    return arena_printf(a, "~ %s: %s -> %s", name, or_quotes(c->before), or_quotes(c->after));
}

static const char *summary_part(struct arena *a, const struct spec_change *change)
{
    const struct spec_change shown = with_short_images(a, change), *c = &shown;
    const char *detail = c->item[0] != '\0' || c->after == NULL ? c->item : c->after;
    const char *digest = strstr(detail, DIGEST_PREFIX), *version = version_change(a, c);

    if (version != NULL)
        return version;
    if (digest != NULL && detail == c->after && c->before != NULL &&
        strncmp(c->before, detail, (size_t)(digest - detail) + 1) == 0)
        return joined(a, c->field, " ", detail); /* only the digest differs */
    if (digest != NULL)
        detail = arena_printf(a, "%.*s", (int)(digest - detail), detail);
    if (strcmp(c->field, "force") == 0)
        return "forced update";
    if (text_width(detail) > SUMMARY_VALUE_WIDTH)
        detail = "";
    return joined(a, joined(a, c->field, " ", detail), " ", c->after == NULL ? "removed" : "");
}

bool spec_change_is_bookkeeping(const struct spec_change *c)
{
    if (strcmp(c->item, GRANTS_SHARE_LABEL) == 0) /* it gives rights, so a plan must show it */
        return false;
    return strncmp(c->item, "com.docker.", strlen("com.docker.")) == 0 ||
           strncmp(c->item, "io.skep.", strlen("io.skep.")) == 0;
}

const char *spec_diff_summary(struct arena *a, const struct spec_diff *diff)
{
    const char *line = "";
    size_t more = 0, others = 0;

    for (size_t i = 0; i < diff->count; i++)
        others += !spec_change_is_bookkeeping(&diff->changes[i]);
    for (size_t i = 0; i < diff->count; i++) {
        if (others > 0 && spec_change_is_bookkeeping(&diff->changes[i]))
            continue;
        const char *longer =
            more > 0 ? "" : joined(a, line, ", ", summary_part(a, &diff->changes[i]));

        if (more > 0 || (line[0] != '\0' && text_width(longer) > SUMMARY_WIDTH))
            more++;
        else
            line = longer;
    }
    if (more > 0)
        return arena_printf(a, "%s and %zu more", line, more);
    return line[0] != '\0' ? line : "no change";
}

json_t *spec_diff_json(const struct spec_diff *diff)
{
    json_t *list = json_array();

    for (size_t i = 0; i < diff->count; i++) {
        const struct spec_change *c = &diff->changes[i];

        (void)json_array_append_new(list, json_pack("{ssssss?ss?}", "Field", c->field, "Item",
                                                    c->item, "Old", c->before, "New", c->after));
    }
    return list;
}
