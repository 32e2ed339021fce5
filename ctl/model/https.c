#include "ctl/model/https.h"

#include <string.h>

#include "common/ip.h"
#include "common/message.h"
#include "common/model/route.h"
#include "common/model/route_options.h"
#include "common/text.h"
#include "common/alike.h"
#include "ctl/model/edit.h"
#include "ctl/model/specs.h"

#define SEPARATORS ", \t\n"

/* ---- values ---- */

int parse_route(struct arena *a, const char *text, const char **ret, struct err *e)
{
    struct route route;
    int rc = route_parse(a, text, &route, e);

    if (rc == 0)
        *ret = arena_printf(a, "%s%s:%u", route.name, route.path, route.port);
    return rc;
}

int parse_redirect(struct arena *a, const char *text, const char **ret, struct err *e)
{
    struct route route;
    int rc = route_parse_redirect(a, text, &route, e);

    if (rc == 0)
        *ret = arena_printf(a, "%s=%s", route.name, route.redirect);
    return rc;
}

int parse_allowed(struct arena *a, const char *text, const char **ret, struct err *e)
{
    struct ip_net net;

    if (ip_net_parse_host(text, &net, NULL) < 0)
        return err_set(e, ERR_INVALID, "give an address or a subnet, such as 192.0.2.0/24");
    *ret = arena_strdup(a, text);
    return 0;
}

int parse_response_header(struct arena *a, const char *text, const char **ret, struct err *e)
{
    struct route_header header;
    int rc = route_header_parse(a, text, &header, e);

    if (rc == 0)
        *ret = arena_printf(a, "%s:%s%s", header.name, header.value[0] != '\0' ? " " : "",
                            header.value);
    return rc;
}

bool https_is_access_rule(const char *flag)
{
    return strcmp(flag, "https-allow") == 0 || strcmp(flag, "https-basic-auth") == 0;
}

/* An empty message would still need feature level 5. */
static void drop_if_empty(Skep__ServiceSpec *spec)
{
    if (spec->https != NULL && protobuf_c_message_get_packed_size(&spec->https->base) == 0)
        spec->https = NULL;
}

/* ---- labels ---- */

bool https_is_label(const char *key)
{
    static const char prefix[] = "io.skep.https";

    return strncmp(key, prefix, strlen(prefix)) == 0;
}

static const char *label_key(struct arena *a, const struct field *f)
{
    return arena_printf(a, "io.skep.%s", f->flag.name);
}

static const char *label_value(const Skep__Annotations *n, const char *key)
{
    return n != NULL ? kv_get(n->n_labels, n->labels, key) : NULL;
}

/* A misspelled label could leave a route without its protection. */
static int check_label_key(struct arena *a, const char *key, struct err *e)
{
    struct alike alike = { .typed = key, .size = strlen(key) };

    if (!https_is_label(key))
        return 0;
    for (const struct field *f = https_fields; f->key != NULL; f++) {
        if (strcmp(key, label_key(a, f)) == 0)
            return 0;
        alike_try(&alike, label_key(a, f));
    }
    if (alike.best != NULL)
        return err_set(e, ERR_INVALID, "unknown label %.60s; did you mean %s?", key, alike.best);
    return err_set(e, ERR_INVALID,
                   "unknown label %.60s; after io.skep. write an option of 'ctl service create', "
                   "such as https-allow",
                   key);
}

static int set_from_label(struct arena *a, const struct field *f, const char *value,
                          ProtobufCMessage *m, struct err *e)
{
    const ProtobufCFieldDescriptor *d = field_descriptor(f, m->descriptor);
    char *rest = arena_strdup(a, value);
    struct strings list = { 0 };
    /* A header's value can have commas and spaces. */
    const char *separators = f->parse == parse_response_header ? "\r\n" : SEPARATORS;

    if (f->flag.kind == FLAG_BOOL) {
        bool on = false;

        if (value[0] != '\0' && text_parse_bool(value, &on, NULL) < 0)
            return err_set(e, ERR_INVALID,
                           "invalid value \"%.80s\" of the label %s: use true or false", value,
                           label_key(a, f));
        *(protobuf_c_boolean *)field_member(m, d->offset) = on;
        if (field_is_switch(f) && value[0] != '\0')
            *(int *)field_member(m, d->offset) = f->words[on].value;
        return 0;
    }
    if (f->flag.kind != FLAG_LIST) {
        *(char **)field_member(m, d->offset) = rest;
        return 0;
    }
    while (rest != NULL) {
        const char *item = strsep(&rest, separators);
        const char *stored = NULL;

        if (item[strspn(item, " \t")] == '\0')
            continue;
        if (f->parse(a, item, &stored, e) < 0)
            return err_wrap(e, -ERR_INVALID, "invalid value \"%.80s\" of the label %s", item,
                            label_key(a, f));
        strings_add(a, &list, stored);
    }
    *(size_t *)field_member(m, d->quantifier_offset) = list.count;
    *(char ***)field_member(m, d->offset) = list.items;
    return 0;
}

int https_follow_labels(struct arena *a, const Skep__Annotations *before, Skep__ServiceSpec *spec,
                        struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < spec->annotations->n_labels; i++)
        rc = check_label_key(a, spec->annotations->labels[i]->key, e);
    if (spec->https == NULL)
        spec->https = MESSAGE_NEW(a, https_spec);
    for (const struct field *f = https_fields; rc == 0 && f->key != NULL; f++) {
        const char *key = label_key(a, f);
        const char *value = label_value(spec->annotations, key);

        if (value != NULL && value[strspn(value, SEPARATORS)] == '\0' &&
            https_is_access_rule(f->flag.name))
            return err_set(e, ERR_INVALID, "the label %s " HTTPS_EMPTY_RULE, key);
        if (value == NULL && label_value(before, key) != NULL)
            value = "";
        if (value != NULL)
            rc = set_from_label(a, f, value, &spec->https->base, e);
    }
    drop_if_empty(spec);
    return rc;
}

void https_remove(Skep__ServiceSpec *spec)
{
    Skep__Annotations *n = spec->annotations;

    REMOVE_IF(n->n_labels, n->labels, https_is_label(item->key));
    spec->https = NULL;
}

/* ---- options ---- */

int apply_annotations(struct edit *c, const struct field *f, ProtobufCMessage *m, struct err *e)
{
    Skep__ServiceSpec *spec = (Skep__ServiceSpec *)m;
    const Skep__Annotations *before =
        (const Skep__Annotations *)message_clone_arena(c->arena, &spec->annotations->base);
    int rc = edit_plain(c, f, m, e);

    return rc < 0 ? rc : https_follow_labels(c->arena, before, spec, e);
}

int apply_https(struct edit *c, const struct field *f, ProtobufCMessage *m, struct err *e)
{
    Skep__ServiceSpec *spec = (Skep__ServiceSpec *)m;

    if (flags_given(c->flags, "https-basic-auth") &&
        flags_string(c->flags, "https-basic-auth")[0] == '\0')
        return err_set(e, ERR_INVALID, "--https-basic-auth " HTTPS_EMPTY_RULE "%s",
                       c->update ? " with --no-https-basic-auth" : "");
    for (const struct field *row = f->fields; row->key != NULL; row++) {
        const struct field only[] = { *row, { 0 } };
        const char *key = label_key(c->arena, row);

        if (edit_any_given(c, only) && label_value(spec->annotations, key) != NULL)
            return err_set(e, ERR_INVALID, "the label %s sets --%s; change or remove that label",
                           key, row->flag.name);
    }
    int rc = edit_plain(c, f, m, e);

    drop_if_empty(spec);
    return rc;
}

int apply_no_basic_auth(struct edit *c, const struct field *f, ProtobufCMessage *m, struct err *e)
{
    static const char label[] = "io.skep.https-basic-auth";
    Skep__ServiceSpec *spec = (Skep__ServiceSpec *)m;

    if (!flags_bool(c->flags, f->flag.name) || spec->https == NULL)
        return 0;
    if (flags_given(c->flags, "https-basic-auth"))
        return err_set(e, ERR_INVALID, "--%s conflicts with --https-basic-auth", f->flag.name);
    if (label_value(spec->annotations, label) != NULL)
        return err_set(e, ERR_INVALID, "the label %s sets the password; remove that label", label);
    spec->https->basic_auth = arena_strdup(c->arena, "");
    drop_if_empty(spec);
    return 0;
}

/* Returns what identifies an entry of f's list, such as the name and path of a route. */
static const char *entry_key(struct arena *a, const struct field *f, const char *text)
{
    const char stop[] = { f->until, '\0' };

    if (f->parse == parse_response_header) /* a removal names it without a value */
        text = arena_printf(a, "%.*s:", (int)strcspn(text, stop), text);
    (void)f->parse(a, text, &text, NULL); /* a removal may leave out the port */
    size_t length = strcspn(text, stop);

    if (length > 0 && text[length - 1] == '/')
        length--;
    return arena_printf(a, "%.*s", (int)length, text);
}

/* Unlike other lists, these refuse to remove what they lack: a typo would leave access open. */
int apply_https_list(struct edit *c, const struct field *f, ProtobufCMessage *m, struct err *e)
{
    const ProtobufCFieldDescriptor *d = field_descriptor(f, m->descriptor);
    size_t *count = field_member(m, d->quantifier_offset);
    char **items = *(char ***)field_member(m, d->offset);
    struct strings removed = edit_removals(c, f);
    struct field additions_only = *f;

    for (size_t i = 0; i < removed.count; i++) {
        CLEANUP_ARENA struct arena scratch = { 0 };
        const char *key = entry_key(&scratch, f, removed.items[i]);
        size_t before = *count;

        REMOVE_IF(*count, items, strcmp(entry_key(&scratch, f, item), key) == 0);
        if (*count == before)
            return err_set(e, ERR_INVALID,
                           "--%s: the service does not have %.100s; 'ctl service inspect "
                           "--pretty' shows what it has",
                           f->remove, key);
    }
    additions_only.remove = NULL;
    return edit_plain(c, &additions_only, m, e);
}
