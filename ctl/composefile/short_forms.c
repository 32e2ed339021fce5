/* Expands the short forms of compose files: "8080:80", "data:/var/lib/data:ro", a secret's name
 * alone. */
#include <string.h>

#include "common/text.h"
#include "ctl/json/json.h"
#include "ctl/composefile/schema.h"

static void set(struct compose *c, struct value *to, const struct member *like, const char *key,
                const char *value)
{
    struct member m = { .key = key, .value = value_text(c->arena, value), .at = like->at };

    value_set(c->arena, to, &m);
}

/* Sets key to an unquoted value: a number or a boolean. */
static void set_plain(struct compose *c, struct value *to, const struct member *like,
                      const char *key, const char *value)
{
    struct member m = { .key = key, .value = value_plain(c->arena, value), .at = like->at };

    value_set(c->arena, to, &m);
}

static void add_record(struct compose *c, struct value *to, const struct member *like,
                       const struct value *record)
{
    struct member m = { .key = like->key, .value = record, .at = like->at };

    value_add(c->arena, to, &m);
}

/* ---- ports ---- */

static const char *number(struct compose *c, uint32_t n)
{
    return arena_printf(c->arena, "%u", n);
}

int short_port(struct compose *c, const struct member *m, struct value *to, struct err *e)
{
    struct ports ports = { 0 };
    int rc;

    if (m->value->kind == VALUE_MAP) {
        add_record(c, to, m, m->value);
        return 0;
    }
    rc = parse_ports(c->arena, m->value->text, &ports, e);
    c->port_count += ports.count;
    if (c->port_count > COMPOSE_PORTS_MAX)
        return err_set(e, ERR_TOO_BIG, "more than %d ports", COMPOSE_PORTS_MAX);
    for (size_t i = 0; i < ports.count; i++) {
        const Skep__PortConfig *p = ports.items[i];
        struct value *record = value_new(c->arena, VALUE_MAP);

        set_plain(c, record, m, "target", number(c, p->target_port));
        if (p->published_port != 0)
            set_plain(c, record, m, "published", number(c, p->published_port));
        set(c, record, m, "protocol", text_protocol(p->protocol));
        set(c, record, m, "mode", text_publish_mode(p->publish_mode));
        if (p->host_ip[0] != '\0')
            set(c, record, m, "host_ip", p->host_ip);
        add_record(c, to, m, record);
    }
    return rc;
}

/* ---- volumes ---- */

static void set_below(struct compose *c, struct value *record, const struct member *m,
                      const char *key, const struct member *option)
{
    struct member below = { .key = key, .at = m->at };
    const struct value *there = value_get(record, key);
    struct value *options =
        there != NULL ? value_copy(c->arena, there) : value_new(c->arena, VALUE_MAP);

    value_set(c->arena, options, option);
    below.value = options;
    value_set(c->arena, record, &below);
}

static bool is_word(const char *word, const char *const words[])
{
    while (*words != NULL && strcmp(*words, word) != 0)
        words++;
    return *words != NULL;
}

/* "ro,nocopy,rshared" */
static void set_mount_options(struct compose *c, struct value *record, const struct member *m,
                              char *options)
{
    static const char *const propagations[] = { "rprivate", "private", "rshared", "shared",
                                                "rslave",   "slave",   NULL };
    static const char *const nothing[] = { "rw", "z",      "Z",         "consistent",
                                           "",   "cached", "delegated", NULL };

    for (char *word = strsep(&options, ","); word != NULL; word = strsep(&options, ",")) {
        struct member option = { .value = value_text(c->arena, word), .at = m->at };

        if (strcmp(word, "ro") == 0) {
            set_plain(c, record, m, "read_only", "true");
        } else if (strcmp(word, "nocopy") == 0) {
            option.key = "nocopy";
            option.value = value_plain(c->arena, "true");
            set_below(c, record, m, "volume", &option);
        } else if (is_word(word, propagations)) {
            option.key = "propagation";
            set_below(c, record, m, "bind", &option);
        } else if (!is_word(word, nothing)) {
            compose_note(c, &c->warnings,
                         arena_printf(c->arena, "%s:%u: volume option \"%.40s\" has no effect",
                                      m->at.file, m->at.line, word));
        }
    }
}

/* [SOURCE:]TARGET[:OPTIONS]; a source that looks like a path is one. */
static int read_volume(struct compose *c, const struct member *m, struct value *record,
                       struct err *e)
{
    char *rest = arena_strdup(c->arena, m->value->text);
    const char *source = strsep(&rest, ":");
    const char *target = rest != NULL ? strsep(&rest, ":") : source;
    bool bind = target != source && source[0] != '\0' && strchr("./~", source[0]) != NULL;

    if (target[0] == '\0' || (target != source && source[0] == '\0'))
        return err_set(e, ERR_INVALID, "invalid volume \"%.80s\"; write SOURCE:TARGET",
                       m->value->text);
    if (rest != NULL && strlen(rest) > MOUNT_OPTIONS_BYTES_MAX)
        return err_set(e, ERR_INVALID, "the volume's options are longer than %d bytes",
                       MOUNT_OPTIONS_BYTES_MAX);
    set(c, record, m, "type", bind ? "bind" : "volume");
    if (target != source)
        set(c, record, m, "source", source);
    set(c, record, m, "target", target);
    set_mount_options(c, record, m, rest);
    return 0;
}

int short_volume(struct compose *c, const struct member *m, struct value *to, struct err *e)
{
    bool is_map = m->value->kind == VALUE_MAP;
    struct value *record = is_map ? value_copy(c->arena, m->value) : value_new(c->arena, VALUE_MAP);
    int rc = is_map ? 0 : read_volume(c, m, record, e);

    if (rc < 0)
        return rc;
    if (value_get(record, "type") == NULL)
        set(c, record, m, "type", "volume");
    if (strcmp(value_get_text(record, "type"), "bind") == 0 && !c->verbatim &&
        value_get(record, "source") != NULL)
        set(c, record, m, "source", compose_path(c, value_get_text(record, "source")));
    add_record(c, to, m, record);
    return 0;
}

/* ---- the rest ---- */

int short_file(struct compose *c, const struct member *m, struct value *to, struct err *e)
{
    struct value *record;

    if (m->value->kind == VALUE_MAP) {
        add_record(c, to, m, m->value);
        return 0;
    }
    if (m->value->kind != VALUE_TEXT)
        return err_set(e, ERR_INVALID, "must be a list of names or mappings");
    record = value_new(c->arena, VALUE_MAP);
    set(c, record, m, "source", m->value->text);
    add_record(c, to, m, record);
    return 0;
}

int short_network(struct compose *c, const struct member *m, struct value *to, struct err *e)
{
    if (m->value->kind == VALUE_TEXT)
        return err_set(e, ERR_INVALID, "must be a mapping, or nothing");
    add_record(c, to, m, m->value);
    return 0;
}

int short_ulimit(struct compose *c, const struct member *m, struct value *to, struct err *e)
{
    struct value *record = value_new(c->arena, VALUE_MAP);

    if (m->value->kind == VALUE_MAP) {
        if (value_get(m->value, "soft") == NULL || value_get(m->value, "hard") == NULL)
            return err_set(e, ERR_INVALID, "needs both soft and hard");
        add_record(c, to, m, m->value);
        return 0;
    }
    if (m->value->kind != VALUE_TEXT)
        return err_set(e, ERR_INVALID, "must be a number, or soft and hard");
    const char *limit = compose_number(c->arena, m->value)->text;

    set_plain(c, record, m, "soft", limit);
    set_plain(c, record, m, "hard", limit);
    add_record(c, to, m, record);
    return 0;
}

/* Top-level objects. What else is said of an external one has no effect.
 * `external: {name: x}` is an old way to say `external: true` and `name: x`. */
int short_external(struct compose *c, const struct member *m, struct value *to, struct err *e)
{
    struct value *record = m->value->kind == VALUE_MAP ? value_copy(c->arena, m->value)
                                                       : value_new(c->arena, VALUE_MAP);
    const struct value *external = value_get(record, "external");
    bool is_external = external != NULL;
    int rc = 0;

    if (m->value->kind == VALUE_TEXT)
        return err_set(e, ERR_INVALID, "must be a mapping, or nothing");
    if (external != NULL && external->kind == VALUE_TEXT)
        rc = text_parse_bool(compose_bool(external->text), &is_external, e);
    if (rc < 0)
        return err_wrap(e, rc, "external");
    if (external != NULL && external->kind == VALUE_MAP && value_get(external, "name") != NULL)
        set(c, record, m, "name", value_get_text(external, "name"));
    if (external != NULL)
        set_plain(c, record, m, "external", is_external ? "true" : "false");
    add_record(c, to, m, record);
    return 0;
}

/* Nodes make a volume that they lack: there the driver would matter. */
int short_external_volume(struct compose *c, const struct member *m, struct value *to,
                          struct err *e)
{
    int rc = short_external(c, m, to, e);
    const struct value *record = rc == 0 ? to->members[to->count - 1].value : NULL;
    bool is_external = record != NULL && strcmp(value_get_text(record, "external"), "true") == 0;

    for (size_t i = 0; is_external && i < record->count; i++) {
        const char *key = record->members[i].key;

        if (strcmp(key, "name") != 0 && strcmp(key, "external") != 0)
            return err_set(e, ERR_INVALID,
                           "external and %s exclude each other: what is external exists already",
                           key);
    }
    return rc;
}
