/* Turns log messages into what the page shows: valid text of bounded size. Pure. */
#ifndef SKEP_CTL_UI_LOG_BATCH_H
#define SKEP_CTL_UI_LOG_BATCH_H

#include <jansson.h>

#include "common/arena.h"
#include "proto/control.pb-c.h"

/* A batch has as many lines as the page keeps, so skipping older ones leaves no hole there. */
enum { LOG_LINE_BYTES_MAX = 2000, LOG_BATCH_LINES_MAX = 2000, LOG_BATCH_WARNINGS_MAX = 20 };

/* Returns a line without color codes, with other control characters and bad UTF-8 written as \xNN.
 * A line that is too long ends with the number of bytes that were left out. */
const char *log_line_text(struct arena *a, const uint8_t *data, size_t size);
/* Returns {lines: [{time, task, node, origin, stderr, text}], skipped, warnings, done} with the
 * last lines of the answer. Only a kept log's lines have an origin. The caller owns it. */
json_t *log_batch_json(const Skep__LogsReadResponse *answer);

#endif
