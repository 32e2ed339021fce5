#include "ctl/ui/text.h"

#include <string.h>

#include "common/mem.h"

/* Returns the size of the UTF-8 character at text, or 0 if it is invalid. */
static size_t character_size(const char *text, size_t left)
{
    unsigned char first = (unsigned char)text[0];
    size_t size = first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    json_t *checked = size <= left ? json_stringn(text, size) : NULL;

    if (checked == NULL)
        return 0;
    json_decref(checked);
    return size;
}

json_t *ui_text(const char *text)
{
    char copy[UI_TEXT_BYTES_MAX];

    if (text == NULL)
        text = "";
    size_t size = strnlen(text, sizeof(copy));
    json_t *whole = json_stringn(text, size);

    if (whole != NULL)
        return whole;
    memcpy(copy, text, size);
    for (size_t at = 0; at < size;) {
        size_t valid = character_size(copy + at, size - at);

        if (valid == 0)
            copy[at] = '?';
        at += MAX(valid, (size_t)1);
    }
    return json_stringn(copy, size);
}
