#include "common/utf8.h"

#include <stdio.h>
#include <string.h>

#include "common/mem.h"

static bool is_continuation(char byte)
{
    return ((unsigned char)byte & 0xc0) == 0x80;
}

/* Returns the size of a character with this first byte, or 0 if there is none. */
static size_t announced_size(char byte)
{
    unsigned char first = (unsigned char)byte;

    if (first < 0x80)
        return 1;
    if (first < 0xc2 || first > 0xf4)
        return 0;
    return first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
}

static size_t encoded_size(uint32_t code)
{
    return code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
}

size_t utf8_decode(const char *text, size_t size, uint32_t *ret_code)
{
    size_t count = size > 0 ? announced_size(text[0]) : 0;

    if (count == 0 || count > size)
        return 0;
    uint32_t code = (unsigned char)text[0] & (count == 1 ? 0x7fU : 0x7fU >> count);

    for (size_t i = 1; i < count; i++) {
        if (!is_continuation(text[i]))
            return 0;
        code = code << 6 | ((unsigned char)text[i] & 0x3fU);
    }
    if (count != encoded_size(code) || (code >= 0xd800 && code <= 0xdfff) || code > 0x10ffff)
        return 0;
    if (ret_code != NULL)
        *ret_code = code;
    return count;
}

size_t utf8_put(uint32_t code, char *ret)
{
    static const uint8_t first[] = { 0x00, 0xc0, 0xe0, 0xf0 };
    size_t count = encoded_size(code);

    for (size_t i = count - 1; i > 0; i--, code >>= 6)
        ret[i] = (char)(0x80 | (code & 0x3f));
    ret[0] = (char)(first[count - 1] | code);
    return count;
}

/* Skips ASCII without NUL, eight bytes at a time: most strings of an RPC are ids. */
static size_t skip_ascii(const char *text, size_t size)
{
    const uint64_t ones = UINT64_C(0x0101010101010101), tops = ones << 7;
    uint64_t word;
    size_t at = 0;

    for (; size - at >= sizeof(word); at += sizeof(word)) {
        memcpy(&word, text + at, sizeof(word));
        if (((word | (word - ones)) & tops) != 0)
            break;
    }
    return at;
}

bool utf8_is_valid(const char *text, size_t size)
{
    for (size_t at = skip_ascii(text, size), count; at < size; at += count) {
        count = announced_size(text[at]) == 1 ? 1 : utf8_decode(text + at, size - at, NULL);
        if (count == 0 || text[at] == '\0')
            return false;
    }
    return true;
}

bool utf8_is_control(uint32_t code)
{
    return code < 0x20 || (code >= 0x7f && code < 0xa0) || (code >= 0x2028 && code <= 0x202e) ||
           (code >= 0x2066 && code <= 0x2069);
}

size_t utf8_head(const char *text, size_t size_max)
{
    size_t size = strnlen(text, size_max);

    while (size > 0 && is_continuation(text[size]))
        size--;
    return size;
}

const char *utf8_tail(const char *text, size_t size_max)
{
    size_t size = strlen(text);

    if (size <= size_max)
        return text;
    for (text += size - size_max; is_continuation(*text);)
        text++;
    return text;
}

size_t utf8_unfinished(const char *text, size_t size)
{
    for (size_t count = 1; count <= size && count < UTF8_BYTES_MAX; count++) {
        if (!is_continuation(text[size - count]))
            return announced_size(text[size - count]) > count ? count : 0;
    }
    return 0;
}

void utf8_trim(char *text)
{
    size_t size = strlen(text);

    text[size - utf8_unfinished(text, size)] = '\0';
}

void utf8_clean(char *text)
{
    while (*text != '\0') {
        uint32_t code = 0;
        size_t count = utf8_decode(text, UTF8_BYTES_MAX, &code);

        if (count == 0)
            *text++ = '?';
        else if (utf8_is_control(code))
            memset(text, ' ', count);
        text += count;
    }
}

char *utf8_clean_head(struct arena *a, const char *text, size_t size_max)
{
    const size_t size = utf8_head(text, size_max);
    char *copy = memcpy(arena_alloc(a, size + 1), text, size);

    utf8_clean(copy);
    return copy;
}

size_t utf8_escape(const char *text, size_t size, const char *kept, char **to)
{
    uint32_t code = 0;
    size_t count = utf8_decode(text, size, &code);

    if (count == 0 || (utf8_is_control(code) && (code == 0 || strchr(kept, text[0]) == NULL))) {
        *to += snprintf(*to, UTF8_BYTES_MAX + 1, "\\x%02x", (unsigned char)text[0]);
        return 1;
    }
    *to = mem_put(*to, text, count);
    **to = '\0';
    return count;
}
