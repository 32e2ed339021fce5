#include "ctl/ui/log_batch.h"

#include <stdio.h>
#include <string.h>

#include "common/text.h"
#include "ctl/ops/redact.h"

enum { CHARACTER_BYTES_MAX = 4, ESCAPE_CHARS = 4, WARNING_CHARS = 300, COLOR_BYTES_MAX = 64 };

/* Returns the size of the sequence "ESC [ numbers m" at the start of data, or 0. */
static size_t color_code_size(const uint8_t *data, size_t size)
{
    size_t i = 2;

    if (size < 3 || data[0] != 0x1b || data[1] != '[')
        return 0;
    size = MIN(size, (size_t)COLOR_BYTES_MAX);
    while (i < size && data[i] >= '0' && data[i] <= ';')
        i++;
    return i < size && data[i] == 'm' ? i + 1 : 0;
}

/* Returns the size of the character at the start of data, or 0 if it must be escaped. */
static size_t printable_size(const uint8_t *data, size_t size)
{
    uint8_t c[CHARACTER_BYTES_MAX + 1] = { 0 };

    memcpy(c, data, MIN(size, (size_t)CHARACTER_BYTES_MAX));
    if ((c[0] < 0x20 && c[0] != '\t') || c[0] == 0x7f || (c[0] == 0xc2 && c[1] < 0xa0))
        return 0;
    /* U+202A to U+202E and U+2066 to U+2069 would change the direction of the text. */
    if (c[0] == 0xe2 && ((c[1] == 0x80 && c[2] >= 0xaa && c[2] <= 0xae) ||
                         (c[1] == 0x81 && c[2] >= 0xa6 && c[2] <= 0xa9)))
        return 0;
    return text_character((const char *)c);
}

const char *log_line_text(struct arena *a, const uint8_t *data, size_t size)
{
    char text[LOG_LINE_BYTES_MAX + ESCAPE_CHARS + 1];
    size_t from = 0, to = 0;

    if (size > 0 && data[size - 1] == '\r') /* a container with a terminal ends its lines so */
        size--;
    while (from < size && to < LOG_LINE_BYTES_MAX) {
        size_t color = color_code_size(data + from, size - from);
        size_t character = printable_size(data + from, size - from);

        if (color > 0) {
            from += color;
        } else if (character > 0) {
            memcpy(text + to, data + from, character);
            from += character;
            to += character;
        } else {
            (void)snprintf(text + to, ESCAPE_CHARS + 1, "\\x%02x", data[from++]);
            to += ESCAPE_CHARS;
        }
    }
    text[to] = '\0';
    return from < size ? arena_printf(a, "%s ... (%zu more bytes)", text, size - from)
                       : arena_strdup(a, text);
}

json_t *log_batch_json(const Skep__LogsReadResponse *answer)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    size_t first = answer->n_messages - MIN(answer->n_messages, (size_t)LOG_BATCH_LINES_MAX);
    uint64_t skipped = first + answer->dropped;
    json_t *lines = json_array(), *warnings = json_array();

    for (size_t i = first; i < answer->n_messages; i++) {
        const Skep__LogMessage *m = answer->messages[i];

        (void)json_array_append_new(
            lines, json_pack("{sfsssbss}", "time", (double)m->timestamp / (double)TEXT_NS_PER_MS,
                             "task", m->task_id, "stderr", m->is_stderr, "text",
                             log_line_text(&arena, m->data.data, m->data.len)));
    }
    for (size_t i = 0; i < answer->n_warnings && i < LOG_BATCH_WARNINGS_MAX; i++)
        (void)json_array_append_new(
            warnings, json_string(redact_printable(&arena, answer->warnings[i], WARNING_CHARS)));
    return json_pack("{sosIso}", "lines", lines, "skipped", (json_int_t)skipped, "warnings",
                     warnings);
}
