#include "ctl/ui/log_batch.h"

#include <inttypes.h>

#include "common/text.h"
#include "common/utf8.h"
#include "ctl/client/log_reader.h"
#include "ctl/ops/redact.h"
#include "ctl/ui/text.h"

enum { WARNING_CHARS = 300, COLOR_BYTES_MAX = 64 };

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

const char *log_line_text(struct arena *a, const uint8_t *data, size_t size)
{
    char text[LOG_LINE_BYTES_MAX + UTF8_BYTES_MAX], *to = text;
    size_t from = 0;

    if (size > 0 && data[size - 1] == '\r') /* a container with a terminal ends its lines so */
        size--;
    while (from < size && to - text < LOG_LINE_BYTES_MAX) {
        size_t color = color_code_size(data + from, size - from);

        from += color > 0 ? color : utf8_escape((const char *)data + from, size - from, "\t", &to);
    }
    *to = '\0';
    return from < size ? arena_printf(a, "%s ... (%zu more bytes)", text, size - from)
                       : arena_strdup(a, text);
}

static json_t *origin_json(struct arena *a, const Skep__LogOrigin *o)
{
    if (o == NULL)
        return NULL;
    const char *name = o->short_name[0] != '\0' ? o->short_name : o->service_name;

    return ui_text(o->slot != 0 ? arena_printf(a, "%s.%" PRIu64, name, o->slot) : name);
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
            lines,
            json_pack("{sfssssso*sbss}", "time", (double)m->timestamp / (double)TEXT_NS_PER_MS,
                      "task", m->task_id, "node", m->node_id, "origin",
                      origin_json(&arena, m->origin), "stderr", m->is_stderr, "text",
                      log_line_text(&arena, m->data.data, m->data.len)));
    }
    for (size_t i = 0; i < answer->n_warnings && i < LOG_BATCH_WARNINGS_MAX; i++) {
        if (log_gap(answer, i).is_loss)
            (void)json_array_append_new(warnings, json_string(redact_printable(
                                                      &arena, answer->warnings[i], WARNING_CHARS)));
    }
    for (size_t i = 0; i < answer->n_notes && i < LOG_BATCH_WARNINGS_MAX; i++)
        (void)json_array_append_new(warnings, ui_text(answer->notes[i]));
    return json_pack("{sosIsosb}", "lines", lines, "skipped", (json_int_t)skipped, "warnings",
                     warnings, "done", answer->done);
}
