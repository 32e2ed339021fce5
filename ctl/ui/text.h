/* Turns text from the cluster into JSON strings. Pure. */
#ifndef SKEP_CTL_UI_TEXT_H
#define SKEP_CTL_UI_TEXT_H

#include <jansson.h>

enum { UI_TEXT_BYTES_MAX = 2048 };

/* Never fails: cuts text to UI_TEXT_BYTES_MAX, and escapes malformed bytes, direction marks and
 * control characters other than tabs and line ends. NULL gives "". */
json_t *ui_text(const char *text);

#endif
