#include "managerd/health/core/problems/scan.h"

#include <string.h>

#include "common/hash.h"
#include "managerd/health/core/timeline/sources.h"

#define ROW(constant, name, kind, severity) { name, kind, SKEP__PROBLEM__SEVERITY__##severity },
static const struct {
    const char *name, *kind;
    Skep__Problem__Severity severity;
} codes[] = { PROBLEM_CODES(ROW) };

enum problem_code scan_code_of(const Skep__Problem *p)
{
    size_t code = 0;

    while (code < ARRAY_LEN(codes) && strcmp(codes[code].name, p->code) != 0)
        code++;
    return (enum problem_code)code;
}

void few_add(struct few *few, const char *name)
{
    if (few->count < ARRAY_LEN(few->names))
        few->names[few->count] = name;
    few->count++;
}

const char *few_text(struct arena *a, const struct few *few)
{
    size_t shown = MIN(few->count, ARRAY_LEN(few->names));
    const char *text = few->names[0];

    for (size_t i = 1; i < shown; i++)
        text = arena_printf(a, "%s%s%s", text, i + 1 < few->count ? ", " : " and ", few->names[i]);
    return shown < few->count ? arena_printf(a, "%s and %zu more", text, few->count - shown) : text;
}

void scan_subject(struct scan *s, const ProtobufCMessage *object)
{
    s->id = object_id(object);
    s->name = object_name(object)[0] != '\0' ? object_name(object) : s->id;
}

static uint64_t hash_of(const Skep__Problem *p)
{
    return hash_str(p->id, hash_str(p->code, 0));
}

static bool is_same(const void *value, const void *key)
{
    const Skep__Problem *a = value, *b = key;

    return strcmp(a->id, b->id) == 0 && strcmp(a->code, b->code) == 0;
}

Skep__Problem *scan_find(const struct scan *s, const Skep__Problem *like)
{
    return map_find(&s->findings, hash_of(like), is_same, like);
}

const Skep__Problem *scan_open(const struct scan *s, enum problem_code code, const char *id)
{
    const Skep__Problem like = { .code = (char *)codes[code].name, .id = (char *)id };
    const Skep__Problem *found = scan_find(s, &like);

    return found != NULL && found->ended_at == 0 ? found : NULL;
}

bool scan_is_open(const struct scan *s, enum problem_code code)
{
    return scan_open(s, code, s->id) != NULL;
}

Skep__Problem *scan_report(struct scan *s, enum problem_code code, const char *summary,
                           const char *explanation_format, ...)
{
    struct finding *f = ARENA_NEW(s->arena, struct finding);
    Skep__Problem *p = &f->problem;
    char explanation[PROBLEM_TEXT_BYTES_MAX];

    SCAN_FORMAT(explanation, explanation_format);
    f->code = code;
    skep__problem__init(p);
    p->code = (char *)codes[code].name;
    p->kind = (char *)codes[code].kind;
    p->severity = codes[code].severity;
    p->id = (char *)s->id;
    p->name = (char *)s->name;
    p->summary = (char *)summary;
    p->cause = (char *)"other";
    p->detail = p->explanation = problem_sentence(s->arena, explanation);
    if (scan_find(s, p) == NULL)
        map_add(&s->findings, hash_of(p), f);
    return p;
}

void scan_merge(struct scan *s, const char *separator, const Skep__Problem *p)
{
    Skep__Problem *first = scan_find(s, p);

    if (first == p)
        return;
    first->summary = arena_printf(s->arena, "%s, and %s", first->summary, p->summary);
    first->severity = MAX(first->severity, p->severity);
    first->cause = strcmp(first->cause, p->cause) == 0 ? p->cause : (char *)"other";
    if (strcmp(first->detail, p->detail) != 0 &&
        strlen(first->detail) + strlen(separator) + strlen(p->detail) < PROBLEM_TEXT_BYTES_MAX)
        first->detail = arena_printf(s->arena, "%s%s%s", first->detail, separator, p->detail);
}

void scan_unchecked(struct scan *s, const char *what, const struct few *names)
{
    if (names->count == 0)
        return;
    char **all = arena_array(s->arena, s->list.n_unchecked + 1, sizeof(char *));

    for (size_t i = 0; i < s->list.n_unchecked; i++)
        all[i] = s->list.unchecked[i];
    all[s->list.n_unchecked++] = arena_printf(s->arena, "%s: %s.", what, few_text(s->arena, names));
    s->list.unchecked = all;
}

const char *scan_node_name(const struct scan *s, const char *node_id)
{
    const Skep__Node *node = store_node(s->store, node_id);

    return node != NULL && object_name(&node->base)[0] != '\0' ? object_name(&node->base) : node_id;
}

const char *scan_bytes(const struct scan *s, uint64_t bytes)
{
    return text_format_bytes(arena_alloc(s->arena, TEXT_SHORT_MAX),
                             (int64_t)MIN(bytes, (uint64_t)INT64_MAX));
}

const char *scan_when(const struct scan *s, int64_t at_ns)
{
    char text[TEXT_SHORT_MAX];

    if (at_ns <= s->now_ns)
        return arena_strdup(s->arena, text_format_ago(text, s->now_ns - at_ns));
    const char *ago = text_format_ago(text, at_ns - s->now_ns);

    return arena_printf(s->arena, "in %.*s", (int)(strlen(ago) - strlen(" ago")), ago);
}
