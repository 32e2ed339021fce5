/* Prints trees as YAML with libyaml's emitter. */
#include <string.h>

#include <yaml.h>

#include "ctl/composefile/value.h"

static int write_bytes(void *file, unsigned char *bytes, size_t size)
{
    return fwrite(bytes, 1, size, file) == size;
}

static yaml_char_t *chars(const char *text)
{
    return (yaml_char_t *)(uintptr_t)text; /* only read */
}

/* Tells whether text may be a number or a date in YAML 1.1 (0x1F, 1_000, 12:30:45, 2001-12-14) or
 * 1.2 (0o17). False positives only get harmless quotes. */
static bool like_number(const char *text)
{
    const char *first = text + (*text == '+' || *text == '-');

    first += *first == '.';
    return *first >= '0' && *first <= '9' &&
           text[strspn(text, "0123456789abcdefABCDEF+-._:xXoOtTzZ \t")] == '\0';
}

/* Tells whether some YAML parser would read the unquoted text as something other than a string. */
static bool is_ambiguous(const char *text)
{
    static const char *const words[] = { "",   "~",    "null",  "true",  "false", "yes",
                                         "no", "on",   "off",   "y",     "n",     "=",
                                         "<<", ".inf", "+.inf", "-.inf", ".nan" };

    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (strcasecmp(words[i], text) == 0)
            return true;
    return like_number(text);
}

static bool emit_text(yaml_emitter_t *out, const char *text, bool quotes)
{
    yaml_scalar_style_t style = strchr(text, '\n') != NULL ? YAML_LITERAL_SCALAR_STYLE
                                : quotes                   ? YAML_DOUBLE_QUOTED_SCALAR_STYLE
                                                           : YAML_PLAIN_SCALAR_STYLE;
    yaml_event_t ev;

    return yaml_scalar_event_initialize(&ev, NULL, NULL, chars(text), (int)strlen(text), 1, 1,
                                        style) &&
           yaml_emitter_emit(out, &ev);
}

/* Emits a tree recursively; value_parse() limits the depth. */
static bool emit(yaml_emitter_t *out, const struct value *n)
{
    bool is_map = n->kind == VALUE_MAP;
    yaml_event_t ev;
    bool ok;

    if (n->kind == VALUE_NULL)
        return emit_text(out, "null", false);
    if (n->kind == VALUE_TEXT)
        return emit_text(out, n->text, !n->plain && is_ambiguous(n->text));
    ok = is_map
             ? yaml_mapping_start_event_initialize(&ev, NULL, NULL, 1, YAML_BLOCK_MAPPING_STYLE)
             : yaml_sequence_start_event_initialize(&ev, NULL, NULL, 1, YAML_BLOCK_SEQUENCE_STYLE);
    ok = ok && yaml_emitter_emit(out, &ev);
    for (size_t i = 0; ok && i < n->count; i++) {
        const char *key = n->members[i].key;

        ok = (!is_map || emit_text(out, key, is_ambiguous(key))) && emit(out, n->members[i].value);
    }
    ok = ok && (is_map ? yaml_mapping_end_event_initialize(&ev)
                       : yaml_sequence_end_event_initialize(&ev));
    return ok && yaml_emitter_emit(out, &ev);
}

int value_print(const struct value *n, FILE *out, struct err *e)
{
    yaml_emitter_t emitter;
    yaml_event_t ev;
    bool ok;

    if (yaml_emitter_initialize(&emitter) == 0)
        return err_set(e, ERR_INTERNAL, "libyaml does not start");
    yaml_emitter_set_output(&emitter, write_bytes, out);
    yaml_emitter_set_unicode(&emitter, 1);
    yaml_emitter_set_width(&emitter, -1);
    ok = yaml_stream_start_event_initialize(&ev, YAML_UTF8_ENCODING) &&
         yaml_emitter_emit(&emitter, &ev) &&
         yaml_document_start_event_initialize(&ev, NULL, NULL, NULL, 1) &&
         yaml_emitter_emit(&emitter, &ev) && emit(&emitter, n) &&
         yaml_document_end_event_initialize(&ev, 1) && yaml_emitter_emit(&emitter, &ev) &&
         yaml_stream_end_event_initialize(&ev) && yaml_emitter_emit(&emitter, &ev);
    if (!ok)
        (void)err_set(e, ERR_IO, "cannot write YAML: %s",
                      emitter.problem != NULL ? emitter.problem : "no reason given");
    yaml_emitter_delete(&emitter);
    return ok ? 0 : -ERR_IO;
}
