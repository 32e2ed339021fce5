#include "common/base64.h"

#include <string.h>

#define DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

char *base64_encode(struct arena *a, const void *data, size_t size, enum base64_alphabet alphabet)
{
    const char *digits = alphabet == BASE64_URL ? DIGITS "-_" : DIGITS "+/";
    const unsigned char *in = data;
    char *out = arena_alloc(a, size / 3 * 4 + 5);
    char *p = out;

    for (size_t i = 0; i < size; i += 3) {
        size_t left = size - i;
        unsigned v = (unsigned)in[i] << 16 | (left > 1 ? (unsigned)in[i + 1] << 8 : 0) |
                     (left > 2 ? (unsigned)in[i + 2] : 0);

        *p++ = digits[v >> 18];
        *p++ = digits[v >> 12 & 63];
        *p++ = left > 1 ? digits[v >> 6 & 63] : '=';
        *p++ = left > 2 ? digits[v & 63] : '=';
    }
    return out;
}

char *base64_decode(struct arena *a, const char *text, size_t *ret_size)
{
    static const char digits[] = DIGITS "-_";
    char *out = arena_alloc(a, strlen(text) + 1);
    char *p = out;
    unsigned bits = 0;
    int have = 0;

    for (; *text != '\0' && *text != '='; text++) {
        char c = *text == '+' ? '-' : *text == '/' ? '_' : *text;
        const char *at = strchr(digits, c);

        if (at == NULL)
            return NULL;
        bits = bits << 6 | (unsigned)(at - digits);
        have += 6;
        if (have >= 8) {
            have -= 8;
            *p++ = (char)(bits >> have & 0xff);
        }
    }
    if (ret_size != NULL)
        *ret_size = (size_t)(p - out);
    return out;
}

bool base64_has_only_digits(const char *text)
{
    return text[strspn(text, DIGITS "+/-_=")] == '\0';
}
