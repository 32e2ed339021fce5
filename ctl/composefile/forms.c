/* Expands the short forms of both dialects, such as "8080:80", "data:/data:ro" or a secret's name
 * alone, and makes paths absolute. Pure. */
#include "ctl/composefile/project_internal.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/text.h"
#include "ctl/model/words.h"

static void set_default(struct compose *c, struct value *to, const char *key, const char *text,
                        const struct member *like)
{
    if (value_get(to, key) == NULL)
        value_put_text(c->arena, to, key, text, like);
}

/* Returns m's mapping; for a text, a mapping that has it under key. */
static struct value *long_form(struct compose *c, const struct member *m, const char *key)
{
    struct value *record = value_open(c->arena, m->value);

    if (m->value->kind == VALUE_TEXT)
        value_put_text(c->arena, record, key, m->value->text, m);
    return record;
}

static int add(struct compose *c, struct value *to, const struct member *m,
               const struct value *record)
{
    value_add(c->arena, to, &(struct member){ .key = m->key, .value = record, .at = m->at });
    return 0;
}

/* ---- paths ---- */

bool path_is_within(const char *path, const char *dir)
{
    const char *rest = text_after(path, dir);

    return rest != NULL && (rest[0] == '\0' || rest[0] == '/' || strcmp(dir, "/") == 0);
}

bool path_is_windows(const char *path)
{
    return text_after(path, "\\\\") != NULL || (isalpha((unsigned char)path[0]) && path[1] == ':' &&
                                                (path[2] == '\\' || path[2] == '/'));
}

const char *project_path(const struct compose *c, const char *path)
{
    if (path[0] == '\0' || c->dir[0] == '\0' || path_is_windows(path) ||
        (c->verbatim && path[0] == '$'))
        return path;
    return compose_path(c, path);
}

static const char *context_path(const struct compose *c, const char *path)
{
    bool remote = strstr(path, "://") != NULL || text_after(path, "service:") != NULL ||
                  text_after(path, "github.com/") != NULL || text_after(path, "git@") != NULL;

    return remote ? path : project_path(c, path);
}

int expand_path(struct compose *c, const struct member *m, const struct value **ret, struct err *e)
{
    if (m->value->kind != VALUE_TEXT)
        return err_set(e, ERR_INVALID, "must be a path");
    *ret = value_text(c->arena, project_path(c, m->value->text));
    return 0;
}

int expand_context(struct compose *c, const struct member *m, const struct value **ret,
                   struct err *e)
{
    if (m->value->kind != VALUE_TEXT)
        return err_set(e, ERR_INVALID, "must be a path or a URL");
    *ret = value_text(c->arena, context_path(c, m->value->text));
    return 0;
}

/* Makes a list of a single text. */
int expand_list(struct compose *c, const struct member *m, const struct value **ret, struct err *e)
{
    struct value *list = value_new(c->arena, VALUE_LIST);

    if (m->value->kind == VALUE_MAP)
        return err_set(e, ERR_INVALID, "must be a text or a list");
    value_append(c->arena, list, m->value, m);
    *ret = m->value->kind == VALUE_TEXT ? list : m->value;
    return 0;
}

int expand_paths(struct compose *c, const struct member *m, const struct value **ret, struct err *e)
{
    int rc = expand_list(c, m, ret, e);
    struct value *list = value_copy(c->arena, *ret);

    for (size_t i = 0; rc == 0 && i < list->count; i++)
        rc = expand_path(c, &list->members[i], &list->members[i].value, e);
    *ret = list;
    return rc;
}

/* Returns "NAME=value" for an item of a list or mapping; "NAME" if it has no value. */
static char *pair_of(struct compose *c, const struct member *m)
{
    if (m->key != NULL && m->value->kind != VALUE_NULL)
        return arena_printf(c->arena, "%s=%s", m->key, m->value->text);
    return arena_strdup(c->arena, m->key != NULL ? m->key : m->value->text);
}

/* Reads NAME=PATH pairs. Only the name `bare`, which may be NULL, needs no path. */
static int expand_named_paths(struct compose *c, const struct member *m, const char *bare,
                              const struct value **ret, struct err *e)
{
    struct value *list = value_new(c->arena, VALUE_LIST);

    if (m->value->kind == VALUE_TEXT)
        return err_set(e, ERR_INVALID, "must be a mapping or a list of NAME=PATH");
    for (size_t i = 0; i < m->value->count; i++) {
        char *path = pair_of(c, &m->value->members[i]);
        const char *text = strsep(&path, "=");

        if (path != NULL)
            text = arena_printf(c->arena, "%s=%s", text, context_path(c, path));
        else if (bare == NULL || strcmp(text, bare) != 0)
            return err_set(e, ERR_INVALID, "\"%.60s\" has no path; write NAME=PATH", text);
        value_append(c->arena, list, value_text(c->arena, text), &m->value->members[i]);
    }
    *ret = list;
    return 0;
}

int expand_contexts(struct compose *c, const struct member *m, const struct value **ret,
                    struct err *e)
{
    return expand_named_paths(c, m, NULL, ret, e);
}

int expand_ssh(struct compose *c, const struct member *m, const struct value **ret, struct err *e)
{
    return expand_named_paths(c, m, "default", ret, e);
}

int complete_path(struct compose *c, const struct member *m, struct value *to, struct err *e)
{
    struct value *record = value_open(c->arena, m->value);
    struct value *paths = value_new(c->arena, VALUE_LIST);

    if (m->value->kind == VALUE_TEXT) {
        value_append(c->arena, paths, m->value, m);
        value_put(c->arena, record, "path", paths, m);
    }
    if (value_at(record, "path")->count == 0)
        return err_set(e, ERR_INVALID, "needs a path");
    return add(c, to, m, record);
}

int complete_env_file(struct compose *c, const struct member *m, struct value *to, struct err *e)
{
    struct value *record = long_form(c, m, "path");
    const char *format = value_get_text(record, "format");

    if (value_is(record, "path", ""))
        return err_set(e, ERR_INVALID, "needs a path");
    if (format[0] != '\0' && strcmp(format, "raw") != 0)
        return err_set(e, ERR_INVALID, "unknown format \"%.40s\"; write raw or omit it", format);
    value_put_text(c->arena, record, "path", project_path(c, value_get_text(record, "path")), m);
    return add(c, to, m, record);
}

/* ---- one text for a mapping ---- */

int expand_build(struct compose *c, const struct member *m, const struct value **ret, struct err *e)
{
    (void)e;
    *ret = m->value->kind == VALUE_TEXT ? long_form(c, m, "context") : m->value;
    return 0;
}

int expand_extends(struct compose *c, const struct member *m, const struct value **ret,
                   struct err *e)
{
    *ret = long_form(c, m, "service");
    return value_is(*ret, "service", "") ? err_set(e, ERR_INVALID, "needs a service") : 0;
}

int expand_gpus(struct compose *c, const struct member *m, const struct value **ret, struct err *e)
{
    struct value *list = value_new(c->arena, VALUE_LIST);

    if (m->value->kind == VALUE_TEXT && strcmp(m->value->text, "all") != 0)
        return err_set(e, ERR_INVALID, "must be \"all\" or a list");
    value_append(c->arena, list, long_form(c, m, "count"), m);
    *ret = m->value->kind == VALUE_TEXT ? list : m->value;
    return 0;
}

int complete_file(struct compose *c, const struct member *m, struct value *to, struct err *e)
{
    if (m->value->kind == VALUE_NULL)
        return err_set(e, ERR_INVALID, "must be a list of names or mappings");
    return add(c, to, m, long_form(c, m, "source"));
}

int complete_mapping(struct compose *c, const struct member *m, struct value *to, struct err *e)
{
    if (m->value->kind == VALUE_TEXT)
        return err_set(e, ERR_INVALID, "must be a mapping, or nothing");
    return add(c, to, m, m->value);
}

int complete_dependency(struct compose *c, const struct member *m, struct value *to, struct err *e)
{
    struct value *record = value_open(c->arena, m->value);

    if (m->value->kind == VALUE_TEXT)
        return err_set(e, ERR_INVALID, "must be a mapping with a condition");
    if (m->value->kind == VALUE_NULL) {
        value_put_text(c->arena, record, "condition", "service_started", m);
        value_put_plain(c->arena, record, "required", "true", m);
    }
    return add(c, to, m, record);
}

int complete_soft_and_hard(struct compose *c, const struct member *m, struct value *to,
                           struct err *e)
{
    struct value *record = value_open(c->arena, m->value);

    if (m->value->kind == VALUE_NULL)
        return err_set(e, ERR_INVALID, "must be a number, or soft and hard");
    if (m->value->kind == VALUE_TEXT) {
        value_put(c->arena, record, "soft", compose_number(c->arena, m->value, false), m);
        value_put(c->arena, record, "hard", compose_number(c->arena, m->value, false), m);
    }
    if (value_get(record, "soft") == NULL || value_get(record, "hard") == NULL)
        return err_set(e, ERR_INVALID, "needs both soft and hard");
    return add(c, to, m, record);
}

/* A project's model keeps a single number as it is. */
int complete_ulimit(struct compose *c, const struct member *m, struct value *to, struct err *e)
{
    const struct value *limit = m->value;
    int rc = limit->kind == VALUE_MAP ? 0 : expand_integer(c, m, &limit, e);

    if (rc < 0)
        return rc;
    if (limit->kind == VALUE_MAP || strcmp(limit->text, "0") == 0)
        return complete_soft_and_hard(c, m, to, e);
    return add(c, to, m, limit);
}

/* Reads SOURCE[:TARGET[:PERMISSIONS]]. */
int complete_device(struct compose *c, const struct member *m, struct value *to, struct err *e)
{
    struct value *record = value_open(c->arena, m->value);
    char *rest = arena_strdup(c->arena, m->value->text);
    const char *source = strsep(&rest, ":"), *target = strsep(&rest, ":");

    if (m->value->kind == VALUE_TEXT) {
        value_put_text(c->arena, record, "source", source, m);
        value_put_text(c->arena, record, "target",
                       target != NULL && target[0] != '\0' ? target : source, m);
        value_put_text(c->arena, record, "permissions", rest != NULL ? rest : "rwm", m);
    }
    if (value_is(record, "source", "") || (rest != NULL && strchr(rest, ':') != NULL))
        return err_set(e, ERR_INVALID, "write SOURCE[:TARGET[:PERMISSIONS]]");
    return add(c, to, m, record);
}

/* ---- names and addresses ---- */

/* Omits empty servers, which come from variables that are not set. */
int expand_dns(struct compose *c, const struct member *m, const struct value **ret, struct err *e)
{
    struct value *to = value_new(c->arena, VALUE_LIST);
    const struct value *list = NULL;
    int rc = expand_list(c, m, &list, e);

    for (size_t i = 0; rc == 0 && i < list->count; i++) {
        if (list->members[i].value->text[0] != '\0' || list->members[i].value->count > 0)
            value_add(c->arena, to, &list->members[i]);
    }
    *ret = to;
    return rc;
}

/* Adds NAME=ADDRESS for each of the comma-separated addresses. */
static int add_hosts(struct compose *c, const struct member *m, char *text, struct value *to,
                     struct err *e)
{
    const char *name = strsep(&text, strchr(text, '=') != NULL ? "=" : ":");

    if (text == NULL || name[0] == '\0')
        return err_set(e, ERR_INVALID, "invalid host \"%.60s\"; write NAME=ADDRESS", name);
    for (char *address = strsep(&text, ","); address != NULL; address = strsep(&text, ",")) {
        size_t size = strlen(address);

        if (to->count == VALUE_MEMBERS_MAX)
            return err_set(e, ERR_INVALID, "more than %d addresses", VALUE_MEMBERS_MAX);
        if (size > 2 && address[0] == '[' && address[size - 1] == ']')
            address = arena_printf(c->arena, "%.*s", (int)size - 2, address + 1);
        value_append(c->arena, to,
                     value_text(c->arena, arena_printf(c->arena, "%.256s=%s", name, address)), m);
    }
    return 0;
}

int expand_hosts(struct compose *c, const struct member *m, const struct value **ret, struct err *e)
{
    struct value *to = value_new(c->arena, VALUE_LIST);
    int rc = 0;

    if (m->value->kind == VALUE_TEXT)
        return err_set(e, ERR_INVALID, "must be a mapping or a list of NAME=ADDRESS");
    for (size_t i = 0; rc == 0 && i < m->value->count; i++) {
        const struct member *host = &m->value->members[i];

        if (host->key == NULL || host->value->kind != VALUE_LIST) {
            rc = add_hosts(c, host, pair_of(c, host), to, e);
            continue;
        }
        for (size_t k = 0; rc == 0 && k < host->value->count; k++) {
            const struct member one = { .key = host->key, .value = host->value->members[k].value };

            rc = add_hosts(c, host, pair_of(c, &one), to, e);
        }
    }
    *ret = to;
    return rc;
}

/* ---- ports ---- */

struct port_range {
    uint64_t first, count;
};

static bool parse_range(struct compose *c, const char *text, struct port_range *ret)
{
    char *last = arena_strdup(c->arena, text);
    const char *first = strsep(&last, "-");
    uint64_t from = 0, to = 0;

    if (text_parse_u64(first, &from, NULL) < 0 ||
        text_parse_u64(last != NULL ? last : first, &to, NULL) < 0 || to < from || to > UINT16_MAX)
        return false;
    *ret = (struct port_range){ from, to - from + 1 };
    return true;
}

/* Removes the part after the last colon from *text and returns it; "" if nothing is left. */
static char *cut_last(struct compose *c, char **text)
{
    char *colon = *text != NULL ? strrchr(*text, ':') : NULL;
    char *part = colon != NULL ? colon + 1 : *text;

    if (colon != NULL)
        *colon = '\0';
    else
        *text = NULL;
    return part != NULL ? part : arena_strdup(c->arena, "");
}

/* Lists the numbers of a range as texts, in the alphabetical order that Compose gives them. */
static const struct value *range_texts(struct compose *c, struct port_range r,
                                       const struct member *m)
{
    struct value *list = value_new(c->arena, VALUE_LIST);

    for (uint64_t i = 0; i < r.count; i++)
        value_append(c->arena, list,
                     value_plain(c->arena, arena_printf(c->arena, "%u", (unsigned)(r.first + i))),
                     m);
    value_sort(list);
    return list;
}

/* Reads [[ADDRESS:]PUBLISHED:]TARGET[/PROTOCOL], where both ports may be ranges. */
static int add_ports(struct compose *c, const struct member *m, struct value *to, struct err *e)
{
    char *address = arena_strdup(c->arena, m->value->text);
    char *protocol = cut_last(c, &address);
    const char *target = strsep(&protocol, "/"), *published = cut_last(c, &address);
    struct port_range inner = { 0 }, outer = { 0 };

    if (address != NULL && address[0] == '[' && address[strlen(address) - 1] == ']')
        address = arena_printf(c->arena, "%.*s", (int)strlen(address) - 2, address + 1);
    for (char *p = protocol; p != NULL && *p != '\0'; p++)
        *p = (char)tolower((unsigned char)*p);
    if (!parse_range(c, target, &inner) ||
        (published[0] != '\0' && !parse_range(c, published, &outer)) ||
        (protocol != NULL && strlen(protocol) > strlen("sctp")) ||
        (outer.count > 0 && inner.count > 1 && inner.count != outer.count))
        return err_set(e, ERR_INVALID,
                       "invalid port \"%.60s\"; write [[ADDRESS:]PUBLISHED:]TARGET[/PROTOCOL]",
                       m->value->text);
    if (address != NULL && address[0] != '\0' && !parse_is_ip(address))
        return err_set(e, ERR_INVALID, "invalid IP address \"%.60s\"", address);
    c->port_count += inner.count;
    if (c->port_count > COMPOSE_PORTS_MAX)
        return err_set(e, ERR_TOO_BIG, "more than %d ports", COMPOSE_PORTS_MAX);
    const struct value *targets = range_texts(c, inner, m);

    for (size_t i = 0; i < targets->count; i++) {
        struct value *record = value_new(c->arena, VALUE_MAP);
        const struct value *number = targets->members[i].value;
        uint64_t port = outer.first + strtoul(number->text, NULL, 10) - inner.first;

        value_put_text(c->arena, record, "mode", "ingress", m);
        value_put_text(c->arena, record, "host_ip", address != NULL ? address : "", m);
        value_put(c->arena, record, "target", number, m);
        value_put_text(c->arena, record, "published",
                       outer.count == inner.count ? arena_printf(c->arena, "%u", (unsigned)port)
                                                  : published,
                       m);
        value_put_text(c->arena, record, "protocol",
                       protocol != NULL && protocol[0] != '\0' ? protocol : "tcp", m);
        value_append(c->arena, to, record, m);
    }
    return 0;
}

/* A stack reads a port as --publish does, which takes other texts and keeps a range's order. */
static int add_stack_ports(struct compose *c, const struct member *m, struct value *to,
                           struct err *e)
{
    struct arena *a = c->arena;
    struct ports ports = { 0 };
    int rc = parse_ports(a, m->value->text, &ports, e);

    c->port_count += ports.count;
    if (c->port_count > COMPOSE_PORTS_MAX)
        return err_set(e, ERR_TOO_BIG, "more than %d ports", COMPOSE_PORTS_MAX);
    for (size_t i = 0; i < ports.count; i++) {
        const Skep__PortConfig *p = ports.items[i];
        struct value *record = value_new(a, VALUE_MAP);

        value_put_plain(a, record, "target", arena_printf(a, "%u", p->target_port), m);
        if (p->published_port != 0)
            value_put_plain(a, record, "published", arena_printf(a, "%u", p->published_port), m);
        value_put_text(a, record, "protocol", text_protocol(p->protocol), m);
        value_put_text(a, record, "mode", text_publish_mode(p->publish_mode), m);
        if (p->host_ip[0] != '\0')
            value_put_text(a, record, "host_ip", p->host_ip, m);
        value_append(a, to, record, m);
    }
    return rc;
}

int complete_port(struct compose *c, const struct member *m, struct value *to, struct err *e)
{
    if (m->value->kind != VALUE_MAP)
        return c->dialect->is_project ? add_ports(c, m, to, e) : add_stack_ports(c, m, to, e);
    if (!c->dialect->is_project)
        return add(c, to, m, m->value);
    struct value *record = value_open(c->arena, m->value);

    if (value_get(record, "target") == NULL)
        return err_set(e, ERR_INVALID, "needs a target");
    set_default(c, record, "mode", "ingress", m);
    set_default(c, record, "protocol", "tcp", m);
    return add(c, to, m, record);
}

/* ---- mounts ---- */

static bool is_in(const char *word, const char *const *words)
{
    while (*words != NULL && strcmp(*words, word) != 0)
        words++;
    return *words != NULL;
}

static void set_mount_option(struct compose *c, struct value *record, const char *word,
                             const struct member *m)
{
    static const char *const propagations[] = { "rprivate", "private", "rshared", "shared",
                                                "rslave",   "slave",   NULL };
    static const char *const for_macos[] = { "", "consistent", "cached", "delegated", NULL };
    bool is_selinux = strcasecmp(word, "z") == 0;

    if (!c->dialect->is_project && (is_selinux || strcmp(word, "rw") == 0))
        return;
    if (strcmp(word, "ro") == 0)
        value_put_plain(c->arena, record, "read_only", "true", m);
    else if (strcmp(word, "rw") == 0)
        value_remove(record, "read_only");
    else if (strcmp(word, "nocopy") == 0)
        value_put_plain(c->arena, value_open_key(c->arena, record, "volume", m), "nocopy", "true",
                        m);
    else if (is_selinux)
        value_put_text(c->arena, value_open_key(c->arena, record, "bind", m), "selinux", word, m);
    else if (is_in(word, propagations))
        value_put_text(c->arena, value_open_key(c->arena, record, "bind", m), "propagation", word,
                       m);
    else if (!is_in(word, for_macos))
        compose_warn(c, m, "volume option \"%.40s\" has no effect", word);
}

/* Reads [SOURCE:]TARGET[:OPTIONS]. A source that looks like a path is one. */
static int read_mount(struct compose *c, const struct member *m, struct value *record,
                      struct err *e)
{
    bool is_project = c->dialect->is_project;
    char *source = arena_strdup(c->arena, m->value->text);
    /* DEVIATION: Compose takes any one-letter volume for a drive, as in "v:/data". */
    bool drive = is_project && path_is_windows(source) && strstr(source + 2, ":/") != NULL;
    char *rest = source + (drive ? 2 : 0);

    (void)strsep(&rest, ":");
    const char *target = rest != NULL ? strsep(&rest, ":") : source;
    bool bind = target != source && (drive || strspn(source, "./~") > 0);
    bool too_long = rest != NULL && strlen(rest) > MOUNT_OPTIONS_BYTES_MAX;
    bool extra_colon = rest != NULL && strchr(rest, ':') != NULL;

    if (source[0] == '\0' || target[0] == '\0' || (is_project && (too_long || extra_colon)))
        return err_set(e, ERR_INVALID, "invalid volume \"%.80s\"; write SOURCE:TARGET%s",
                       m->value->text, is_project ? "[:OPTIONS]" : "");
    if (too_long)
        return err_set(e, ERR_INVALID, "the volume's options are longer than %d bytes",
                       MOUNT_OPTIONS_BYTES_MAX);
    value_put_text(c->arena, record, "type", bind ? "bind" : "volume", m);
    if (target != source)
        value_put_text(c->arena, record, "source", source, m);
    value_put_text(c->arena, record, "target", target, m);
    if (is_project)
        (void)value_open_key(c->arena, record, bind ? "bind" : "volume", m);
    while (rest != NULL)
        set_mount_option(c, record, strsep(&rest, ","), m);
    return 0;
}

int complete_volume(struct compose *c, const struct member *m, struct value *to, struct err *e)
{
    struct value *record = value_open(c->arena, m->value);
    int rc = m->value->kind == VALUE_MAP ? 0 : read_mount(c, m, record, e);
    const char *target = value_get_text(record, "target");

    if (rc < 0)
        return rc;
    if (!c->dialect->is_project) {
        set_default(c, record, "type", "volume", m);
        if (value_is(record, "type", "bind") && !c->verbatim && value_get(record, "source") != NULL)
            value_put_text(c->arena, record, "source",
                           compose_path(c, value_get_text(record, "source")), m);
        return add(c, to, m, record);
    }
    if (value_is(record, "type", "") || target[0] == '\0')
        return err_set(e, ERR_INVALID, "needs a type and a target");
    if (value_is(record, "type", "bind") && value_is(record, "source", ""))
        return err_set(e, ERR_INVALID, "a bind mount needs a source");
    if (target[0] == '/')
        value_put_text(c->arena, record, "target", parse_absolute_path(c->arena, "/", target), m);
    if (value_is(record, "type", "bind"))
        value_put_text(c->arena, record, "source",
                       project_path(c, value_get_text(record, "source")), m);
    return add(c, to, m, record);
}

/* ---- objects of the top level ---- */

/* What else is said of an external object has no effect. `external: {name: x}` is an old way to say
 * `external: true` and `name: x`. */
int complete_external(struct compose *c, const struct member *m, struct value *to, struct err *e)
{
    struct value *record = value_open(c->arena, m->value);
    const struct value *external = value_at(record, "external");
    bool is_external = true;

    if (m->value->kind == VALUE_TEXT)
        return err_set(e, ERR_INVALID, "must be a mapping, or nothing");
    if (external->kind == VALUE_TEXT &&
        text_parse_bool(compose_bool(external->text), &is_external, e) < 0)
        return err_wrap(e, -ERR_INVALID, "external");
    if (value_get(external, "name") != NULL)
        value_put_text(c->arena, record, "name", value_get_text(external, "name"), m);
    if (external->kind != VALUE_NULL)
        value_put_plain(c->arena, record, "external", is_external ? "true" : "false", m);
    return add(c, to, m, record);
}

/* Nodes make a volume that they lack: there the driver would matter. */
int complete_external_volume(struct compose *c, const struct member *m, struct value *to,
                             struct err *e)
{
    int rc = complete_external(c, m, to, e);

    if (rc < 0)
        return rc;
    const struct value *record = to->members[to->count - 1].value;

    for (size_t i = 0; value_is(record, "external", "true") && i < record->count; i++) {
        const char *key = record->members[i].key;

        if (strcmp(key, "name") != 0 && strcmp(key, "external") != 0 && strcmp(key, "x-skep") != 0)
            return err_set(e, ERR_INVALID,
                           "external and %s exclude each other: what is external exists already",
                           key);
    }
    return 0;
}
