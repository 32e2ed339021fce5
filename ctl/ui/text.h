/* Turns text and times from the cluster into JSON. Pure. */
#ifndef SKEP_CTL_UI_TEXT_H
#define SKEP_CTL_UI_TEXT_H

#include <jansson.h>
#include <stdint.h>

enum { UI_TEXT_BYTES_MAX = 2048 };

/* Never fails: cuts text to UI_TEXT_BYTES_MAX, and escapes malformed bytes, direction marks and
 * control characters other than tabs and line ends. NULL gives "". */
json_t *ui_text(const char *text);
/* Returns milliseconds, in which the page counts. */
json_t *ui_time(int64_t ns);

#endif
