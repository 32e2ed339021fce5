#include "ctl/parse/parse.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <string.h>

#include "common/model/labels.h"
#include "common/saved_text.h"
#include "common/text.h"
#include "common/text_list.h"

#define BLANKS " \t\r\n" /* what separates shell words */

int parse_check_memory(const struct arena *a, struct err *e)
{
    if (arena_size(a) <= PARSE_MEMORY_BYTES_MAX)
        return 0;
    return err_set(e, ERR_TOO_BIG,
                   "the input takes more than %d MB with all that it repeats; split it up",
                   PARSE_MEMORY_BYTES_MAX >> 20);
}

/* ---- lists ---- */

Skep__OptionalInt *optional_int_new(struct arena *a, int64_t value)
{
    Skep__OptionalInt *number = MESSAGE_NEW(a, optional_int);

    number->value = value;
    return number;
}

void strings_add(struct arena *a, struct strings *s, const char *text)
{
    LIST_ADD(a, s->count, s->items, arena_strdup(a, text));
}

void strings_sort(struct strings *s)
{
    if (s->count > 1)
        qsort(s->items, s->count, sizeof(*s->items), text_list_compare);
}

void strings_add_once(struct arena *a, struct strings *s, const char *text)
{
    if (!strings_has(s, text))
        strings_add(a, s, text);
}

struct strings strings_of_flag(struct arena *a, const struct flags *f, const char *name)
{
    struct strings values = { 0 };

    for (size_t i = 0; name != NULL && i < flags_list_count(f, name); i++)
        strings_add(a, &values, flags_list_at(f, name, i));
    return values;
}

bool strings_has(const struct strings *s, const char *text)
{
    return text_list_has(s->items, s->count, text);
}

char *strings_join(struct arena *a, const struct strings *s, const char *separator)
{
    size_t size = 1, gap = strlen(separator);

    for (size_t i = 0; i < s->count; i++)
        size += strlen(s->items[i]) + gap;
    char *text = arena_alloc(a, size), *to = text;
    for (size_t i = 0; i < s->count; i++) {
        to = mem_put(to, separator, i > 0 ? gap : 0);
        to = mem_put(to, s->items[i], strlen(s->items[i]));
    }
    return text;
}

/* ---- fields and words ---- */

char *parse_trimmed(struct arena *a, const char *start, size_t size)
{
    char *copy;

    while (size > 0 && isspace((unsigned char)*start)) {
        start++;
        size--;
    }
    while (size > 0 && isspace((unsigned char)start[size - 1]))
        size--;
    copy = arena_alloc(a, size + 1);
    memcpy(copy, start, size);
    return copy;
}

/* Copies one CSV field into out and returns its end; NULL when a quote stays open or stands in a
 * field that does not begin with one. */
static const char *csv_field(const char *p, char *out)
{
    if (*p != '"') {
        while (*p != '\0' && *p != ',' && *p != '"')
            *out++ = *p++;
        *out = '\0';
        return *p != '"' ? p : NULL;
    }
    for (p++; *p != '\0'; p++) {
        if (*p == '"' && p[1] == '"')
            p++;
        else if (*p == '"')
            break;
        *out++ = *p;
    }
    *out = '\0';
    return *p == '"' ? p + 1 : NULL;
}

int parse_csv(struct arena *a, const char *text, struct strings *ret, struct err *e)
{
    const char *p = text;
    char *field = arena_alloc(a, strlen(text) + 1);

    for (;;) {
        p = csv_field(p, field);
        if (p == NULL || (*p != ',' && *p != '\0'))
            return err_set(e, ERR_INVALID, "bare or open '\"' in \"%.80s\"", text);
        strings_add(a, ret, field);
        if (*p == '\0')
            return 0;
        p++;
    }
}

/* Copies one shell word into out and returns its end; NULL when a quote stays open. */
static const char *shell_word(const char *p, char *out)
{
    char quote = '\0';

    for (; *p != '\0' && (quote != '\0' || strchr(BLANKS, *p) == NULL); p++) {
        if (quote == '\0' && (*p == '"' || *p == '\'')) {
            quote = *p;
        } else if (quote != '\0' && *p == quote) {
            quote = '\0';
        } else if (*p == '\\' && quote != '\'' && p[1] != '\0') {
            p++;
            if (quote == '"' && strchr("\"\\$`", *p) == NULL)
                *out++ = '\\';
            *out++ = *p;
        } else {
            *out++ = *p;
        }
    }
    *out = '\0';
    return quote == '\0' ? p : NULL;
}

int parse_words(struct arena *a, const char *text, struct strings *ret, struct err *e)
{
    char *word = arena_alloc(a, strlen(text) + 1);
    const char *p = text;

    for (;;) {
        p += strspn(p, BLANKS);
        if (*p == '\0')
            return 0;
        if (*p == '#') { /* a comment */
            p += strcspn(p, "\n");
            continue;
        }
        p = shell_word(p, word);
        if (p == NULL)
            return err_set(e, ERR_INVALID, "unclosed quote in \"%.80s\"", text);
        strings_add(a, ret, word);
    }
}

/* ---- labels ---- */

static Skep__KeyValue *kv_new(struct arena *a, const char *key, const char *value)
{
    Skep__KeyValue *kv = MESSAGE_NEW(a, key_value);

    kv->key = arena_strdup(a, key);
    kv->value = arena_strdup(a, value);
    return kv;
}

void kv_set(struct arena *a, size_t *count, Skep__KeyValue ***list, const char *key,
            const char *value)
{
    size_t at = 0;

    for (size_t end = *count; at < end;) {
        size_t middle = at + (end - at) / 2;

        if (strcmp((*list)[middle]->key, key) < 0)
            at = middle + 1;
        else
            end = middle;
    }
    if (at < *count && strcmp((*list)[at]->key, key) == 0) {
        (*list)[at] = kv_new(a, key, value);
        return;
    }
    LIST_ADD(a, *count, *list, NULL);
    memmove(*list + at + 1, *list + at, (*count - 1 - at) * sizeof(**list));
    (*list)[at] = kv_new(a, key, value);
}

bool kv_remove(size_t *count, Skep__KeyValue **list, const char *key)
{
    for (size_t i = 0; i < *count; i++) {
        if (strcmp(list[i]->key, key) == 0) {
            memmove(list + i, list + i + 1, (*count - i - 1) * sizeof(*list));
            (*count)--;
            return true;
        }
    }
    return false;
}

const char *kv_get(size_t count, Skep__KeyValue *const *list, const char *key)
{
    return pairs_get(list, count, key, NULL);
}

const char *kv_text(struct arena *a, size_t count, Skep__KeyValue *const *list)
{
    const char *text = "";

    for (size_t i = 0; i < count; i++)
        text = arena_printf(a, "%s%s%s=%s", text, i > 0 ? "," : "", list[i]->key, list[i]->value);
    return text;
}

char *kv_pair(struct arena *a, const char *key, const char *value)
{
    char *text = arena_printf(a, "%s=%s", key, value);

    for (size_t i = 0; key[i] != '\0'; i++) {
        if (key[i] == '=')
            text[i] = PARSE_KEY_EQUALS;
    }
    return text;
}

int parse_label(struct arena *a, const char *text, size_t *count, Skep__KeyValue ***list,
                struct err *e)
{
    const char *equals = strchr(text, '=');
    size_t size = equals != NULL ? (size_t)(equals - text) : strlen(text);
    char *key;

    if (size == 0)
        return err_set(e, ERR_INVALID, "invalid label format: \"%.80s\"; write key=value", text);
    key = arena_strdup(a, text);
    key[size] = '\0';
    for (char *p = strchr(key, PARSE_KEY_EQUALS); p != NULL; p = strchr(p, PARSE_KEY_EQUALS))
        *p = '=';
    if (strpbrk(key, " \t") != NULL)
        return err_set(e, ERR_INVALID, "label '%.80s' contains whitespaces", key);
    kv_set(a, count, list, key, equals != NULL ? equals + 1 : "");
    return 0;
}

/* ---- environment ---- */

static bool same_name(const char *entry, const char *other)
{
    size_t size = strcspn(other, "=");

    return strcspn(entry, "=") == size && strncmp(entry, other, size) == 0;
}

/* "NAME=value" in the place of an earlier NAME, else at the end. */
static void env_set(struct arena *a, struct strings *env, const char *entry)
{
    size_t size = strcspn(entry, "=");

    for (size_t i = 0; i < env->count; i++) {
        if (strncmp(env->items[i], entry, size) == 0 && same_name(env->items[i], entry)) {
            env->items[i] = arena_strdup(a, entry);
            return;
        }
    }
    strings_add(a, env, entry);
}

void env_remove(struct strings *env, const char *name)
{
    size_t kept = 0;

    for (size_t i = 0; i < env->count; i++) {
        if (!same_name(env->items[i], name))
            env->items[kept++] = env->items[i];
    }
    env->count = kept;
}

int parse_env(struct arena *a, const char *text, parse_env_fn *get, struct strings *env,
              struct err *e)
{
    const char *value;

    if (text[0] == '\0' || text[0] == '=')
        return err_set(e, ERR_INVALID, "invalid environment variable: \"%.80s\"; write NAME=value",
                       text);
    if (strchr(text, '=') == NULL) {
        value = get(text);
        if (value != NULL)
            text = arena_printf(a, "%s=%s", text, value);
    }
    env_set(a, env, text);
    return 0;
}

static int env_file_line(struct arena *a, const char *line, parse_env_fn *get, struct strings *env,
                         struct err *e)
{
    size_t name_size = strcspn(line, "=");

    if (!text_printable(line) && strchr(line, '\t') == NULL)
        return err_set(e, ERR_INVALID, "not a line of UTF-8 text");
    if (strcspn(line, " \t") < name_size)
        return err_set(e, ERR_INVALID, "variable '%.60s' contains whitespaces%s", line,
                       saved_text_hint(line, name_size));
    if (line[name_size] == '\0' && get(line) == NULL)
        return 0;
    if (saved_text_hint(line, name_size)[0] != '\0')
        return err_set(e, ERR_INVALID, "invalid variable name%s", saved_text_hint(line, name_size));
    return parse_env(a, line, get, env, e);
}

int parse_env_file(struct arena *a, const char *text, parse_env_fn *get, struct strings *env,
                   struct err *e)
{
    const char *line_end = strchr(text, '\n') != NULL ? "\n" : "\r";
    char *rest = arena_strdup(a, text);
    size_t count = 0;

    if (strncmp(rest, "\xef\xbb\xbf", 3) == 0)
        rest += 3; /* a byte order mark */
    for (unsigned number = 1; rest != NULL; number++) {
        char *line = strsep(&rest, line_end);

        line += strspn(line, " \t");
        if (line[0] != '\0' && line[strlen(line) - 1] == '\r')
            line[strlen(line) - 1] = '\0';
        if (line[0] == '\0' || line[0] == '#')
            continue;
        if (++count > PARSE_WORDS_MAX)
            return err_set(e, ERR_TOO_BIG, "line %u: more than %d variables", number,
                           PARSE_WORDS_MAX);
        int rc = env_file_line(a, line, get, env, e);
        if (rc == 0)
            rc = parse_check_memory(a, e);
        if (rc < 0)
            return err_wrap(e, rc, "line %u", number);
    }
    return 0;
}

/* ---- images ---- */

/* The part before the first '/' names a registry when it looks like a host. */
static size_t registry_size(const char *image)
{
    size_t size = strcspn(image, "/");

    if (image[size] != '/')
        return 0;
    if (memchr(image, '.', size) != NULL || memchr(image, ':', size) != NULL ||
        (size == 9 && strncmp(image, "localhost", 9) == 0))
        return size;
    return 0;
}

const char *image_short(const char *image)
{
    static const char *const hubs[] = { "docker.io/", "index.docker.io/" };
    const char *rest = image;

    for (size_t i = 0; i < ARRAY_LEN(hubs) && rest == image; i++)
        if (strncmp(image, hubs[i], strlen(hubs[i])) == 0)
            rest = image + strlen(hubs[i]);
    if (registry_size(rest) > 0) /* the rest would be mistaken for a registry */
        return image;
    return strncmp(rest, "library/", 8) == 0 && strchr(rest + 8, '/') == NULL ? rest + 8 : rest;
}

/* Lower-case words joined by '.', '_', '__' or dashes. Returns behind it, NULL when it is none. */
static const char *path_component(const char *p)
{
    const char *start = p;

    for (;;) {
        size_t word = strspn(p, "abcdefghijklmnopqrstuvwxyz0123456789");
        size_t separators;

        if (word == 0)
            return NULL;
        p += word;
        separators = strspn(p, "._-");
        if (separators == 0)
            return p > start ? p : NULL;
        if (strspn(p, "-") != separators && separators != 1 && strncmp(p, "__", separators) != 0)
            return NULL;
        p += separators;
    }
}

static bool tag_valid(const char *tag, size_t size)
{
    if (size == 0 || size > 128 || tag[0] == '.' || tag[0] == '-')
        return false;
    for (size_t i = 0; i < size; i++) {
        if (!isalnum((unsigned char)tag[i]) && strchr("._-", tag[i]) == NULL)
            return false;
    }
    return true;
}

static bool digest_valid(const char *digest)
{
    return strncmp(digest, "sha256:", 7) == 0 && strlen(digest) == 7 + 64 &&
           strspn(digest + 7, "0123456789abcdef") == 64;
}

static bool registry_valid(const char *name, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if (!isalnum((unsigned char)name[i]) && strchr(".-:[]", name[i]) == NULL)
            return false;
    }
    return true;
}

int parse_image(struct arena *a, const char *text, const char **ret, struct err *e)
{
    const char *bad = "invalid reference format";
    size_t registry = registry_size(text);
    const char *p = text + (registry > 0 ? registry + 1 : 0);
    size_t tag = 0;

    if (text[0] == '\0')
        return err_set(e, ERR_INVALID, "%s: the image name is empty", bad);
    if (strlen(text) > PARSE_IMAGE_BYTES_MAX)
        return err_set(e, ERR_INVALID, "%s: longer than %d bytes", bad, PARSE_IMAGE_BYTES_MAX);
    if (!registry_valid(text, registry))
        return err_set(e, ERR_INVALID, "%s: \"%.80s\" has a bad registry name", bad, text);
    for (;;) {
        const char *end = path_component(p);

        if (end == NULL && strpbrk(p, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") != NULL)
            return err_set(e, ERR_INVALID, "%s: repository name (%.80s) must be lowercase", bad,
                           text);
        if (end == NULL)
            return err_set(e, ERR_INVALID, "%s: \"%.80s\"", bad, text);
        p = end;
        if (*p != '/')
            break;
        p++;
    }
    if (*p == ':') {
        tag = strcspn(p + 1, "@");
        if (!tag_valid(p + 1, tag))
            return err_set(e, ERR_INVALID, "%s: \"%.80s\" has a bad tag", bad, text);
        p += 1 + tag;
    }
    if (*p == '@' && !digest_valid(p + 1))
        return err_set(e, ERR_INVALID, "%s: \"%.80s\" has a bad digest; write @sha256:<64 digits>",
                       bad, text);
    if (*p != '\0' && *p != '@')
        return err_set(e, ERR_INVALID, "%s: \"%.80s\"", bad, text);
    *ret = arena_printf(a, "%s%s", image_short(text), tag > 0 || *p == '@' ? "" : ":latest");
    return 0;
}

const char *image_familiar(struct arena *a, const char *image)
{
    char *copy = arena_strdup(a, image_short(image));

    /* name:tag@digest is shown without the digest, name@digest with it */
    if (strchr(copy, '@') != NULL) {
        char *at = strchr(copy, '@');
        const char *slash = strrchr(copy, '/');
        const char *colon = strchr(slash != NULL ? slash : copy, ':');

        if (colon != NULL && colon < at)
            *at = '\0';
    }
    return copy;
}

const char *image_registry(struct arena *a, const char *image)
{
    size_t size = registry_size(image);
    char *name;

    if (size == 0)
        return "docker.io";
    name = arena_strdup(a, image);
    name[size] = '\0';
    return name;
}

/* ---- placement ---- */

int parse_preference(struct arena *a, const char *text, Skep__SpreadPreference **ret, struct err *e)
{
    const char *equals = strchr(text, '=');

    if (equals == NULL)
        return err_set(e, ERR_INVALID, "\"%.80s\": write spread=node.labels.NAME", text);
    if (strncmp(text, "spread=", 7) != 0)
        return err_set(e, ERR_INVALID,
                       "unsupported placement preference (only spread is supported): \"%.80s\"",
                       text);
    *ret = MESSAGE_NEW(a, spread_preference);
    (*ret)->descriptor = arena_strdup(a, equals + 1);
    return 0;
}

/* ---- the rest ---- */

bool parse_is_ip(const char *text)
{
    struct in6_addr address;

    return inet_pton(AF_INET, text, &address) == 1 || inet_pton(AF_INET6, text, &address) == 1;
}

int parse_host(struct arena *a, const char *text, const char **ret, struct err *e)
{
    const char *between = text + strcspn(text, ":=");
    const char *address;
    size_t size;

    if (*between == '\0' || between == text || between[1] == '\0')
        return err_set(e, ERR_INVALID, "bad format for add-host: \"%.80s\"; write NAME:IP", text);
    address = between + 1;
    size = strlen(address);
    if (address[0] == '[' && address[size - 1] == ']') /* IPv6 in brackets: [::1] */
        address = arena_printf(a, "%.*s", (int)size - 2, address + 1);
    if (!parse_is_ip(address) && strcmp(address, "host-gateway") != 0)
        return err_set(e, ERR_INVALID, "invalid IP address in add-host: \"%.80s\"", between + 1);
    *ret = arena_printf(a, "%s %.*s", address, (int)(between - text), text);
    return 0;
}

int parse_generic(struct arena *a, const char *text, Skep__NamedCount **ret, struct err *e)
{
    const char *equals = strchr(text, '=');
    Skep__NamedCount *g = MESSAGE_NEW(a, named_count);

    if (equals == NULL || equals == text || text_parse_i64(equals + 1, &g->value, NULL) < 0)
        return err_set(e, ERR_INVALID,
                       "invalid generic resource \"%.80s\"; write KIND=COUNT, as in gpu=2", text);
    g->kind = arena_printf(a, "%.*s", (int)(equals - text), text);
    *ret = g;
    return 0;
}

int parse_ulimit(struct arena *a, const char *text, const char **ret, struct err *e)
{
    static const char *const names[] = { "core",    "cpu",      "data",   "fsize",      "locks",
                                         "memlock", "msgqueue", "nice",   "nofile",     "nproc",
                                         "rss",     "rtprio",   "rttime", "sigpending", "stack" };
    const char *equals = strchr(text, '=');
    size_t size = equals != NULL ? (size_t)(equals - text) : 0;
    const char *colon;
    int64_t soft;
    int64_t hard;
    bool known = false;

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        known |= strlen(names[i]) == size && strncmp(names[i], text, size) == 0;
    if (equals == NULL)
        return err_set(e, ERR_INVALID, "invalid ulimit argument: %.80s; write nofile=1024:2048",
                       text);
    if (!known)
        return err_set(e, ERR_INVALID, "invalid ulimit type: %.*s", (int)MIN(size, 40), text);
    colon = strchr(equals, ':');
    if (text_parse_i64(parse_trimmed(a, equals + 1, strcspn(equals + 1, ":")), &soft, NULL) < 0 ||
        (colon != NULL && text_parse_i64(colon + 1, &hard, NULL) < 0))
        return err_set(e, ERR_INVALID, "invalid ulimit argument: %.80s; write nofile=1024:2048",
                       text);
    if (colon == NULL)
        hard = soft;
    if (soft < -1 || hard < -1 || (hard != -1 && (soft == -1 || soft > hard)))
        return err_set(e, ERR_INVALID,
                       "ulimit soft limit must be less than or equal to hard limit: %.80s", text);
    *ret = arena_printf(a, "%.*s=%lld:%lld", (int)size, text, (long long)soft, (long long)hard);
    return 0;
}

int parse_capability(struct arena *a, const char *text, const char **ret, struct err *e)
{
    char *upper = parse_trimmed(a, text, strlen(text));

    for (char *p = upper; *p != '\0'; p++) {
        if (!isalpha((unsigned char)*p) && *p != '_')
            return err_set(e, ERR_INVALID, "invalid capability \"%.60s\"; write NET_ADMIN or ALL",
                           text);
        *p = (char)toupper((unsigned char)*p);
    }
    if (upper[0] == '\0')
        return err_set(e, ERR_INVALID, "a capability is empty");
    if (strcmp(upper, "ALL") == 0 || strcmp(upper, "RESET") == 0 || strncmp(upper, "CAP_", 4) == 0)
        *ret = upper;
    else
        *ret = arena_printf(a, "CAP_%s", upper);
    return 0;
}

int parse_service_name(const char *text, struct err *e)
{
    size_t size = strlen(text);
    bool good =
        size > 0 && isalnum((unsigned char)text[0]) && isalnum((unsigned char)text[size - 1]);

    for (const char *p = text; *p != '\0'; p++)
        good &= isalnum((unsigned char)*p) || *p == '-' || *p == '_';
    if (!good)
        return err_set(e, ERR_INVALID,
                       "invalid service name \"%.80s\": use letters, digits, '-' and '_', with a "
                       "letter or digit at both ends",
                       text);
    if (size > 63)
        return err_set(e, ERR_INVALID, "service name \"%.80s\" is longer than 63 characters", text);
    return 0;
}
