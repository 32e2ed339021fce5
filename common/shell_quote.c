#include "common/shell_quote.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#define PLAIN_IN_SHELL "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.:/@="

static bool is_printable(char c)
{
    return c >= ' ' && c <= '~';
}

/* A terminal acts on pasted control characters even inside quotes, and some other characters are
 * invisible. So a word that is not printable ASCII takes the form $'...', with octal escapes. */
const char *shell_quote(struct arena *a, const char *word)
{
    size_t size = strlen(word);
    bool escapes = false;

    if (size > 0 && strspn(word, PLAIN_IN_SHELL) == size && word[0] != '=')
        return word;
    for (size_t i = 0; i < size; i++)
        escapes |= !is_printable(word[i]);
    char *inside = arena_alloc(a, 4 * size + 1), *end = inside;

    for (size_t i = 0; i < size; i++) {
        char c = word[i];

        if (escapes && (!is_printable(c) || strchr("'\\!", c) != NULL))
            end += snprintf(end, sizeof("\\000"), "\\%03o", (unsigned)(unsigned char)c);
        else if (c == '\'')
            end += snprintf(end, sizeof("'\\''"), "'\\''");
        else
            *end++ = c;
    }
    *end = '\0';
    return arena_printf(a, "%s'%s'", escapes ? "$" : "", inside);
}
