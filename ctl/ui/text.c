#include "ctl/ui/text.h"

#include "common/text.h"
#include "common/utf8.h"

json_t *ui_time(int64_t ns)
{
    return json_integer(ns / TEXT_NS_PER_MS);
}

json_t *ui_text(const char *text)
{
    char shown[UI_TEXT_BYTES_MAX + 1] = "", *to = shown;

    while (text != NULL && *text != '\0' && to - shown <= UI_TEXT_BYTES_MAX - UTF8_BYTES_MAX)
        text += utf8_escape(text, UTF8_BYTES_MAX, "\t\n\r", &to);
    return json_string(shown);
}
