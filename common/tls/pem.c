#include "common/tls/pem.h"

#include <ctype.h>
#include <string.h>

#include "common/saved_text.h"

#define DASHES "-----"
#define BEGIN DASHES "BEGIN "

enum { LINE_DIGITS = 64 };

static bool ends_with(const char *text, const char *end)
{
    return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

/* The headers of an encrypted key keep their lines, so that it is recognized as one. */
static struct pem_block *make_block(struct arena *a, const char *label, const char *body,
                                    size_t size)
{
    struct pem_block *b = ARENA_NEW(a, struct pem_block);
    char *digits = arena_alloc(a, size + 1), *lines = arena_alloc(a, 2 * size + 2), *to = lines;
    size_t count = 0;

    for (size_t i = 0; i < size; i++) {
        if (isspace((unsigned char)body[i]))
            continue;
        if (count % LINE_DIGITS == 0)
            *to++ = '\n';
        *to++ = digits[count++] = body[i];
    }
    *to = '\n';
    if (memchr(body, ':', size) != NULL)
        lines = arena_printf(a, "%.*s", (int)size, body);
    b->is_key = ends_with(label, "PRIVATE KEY");
    b->digits = digits;
    b->text =
        arena_printf(a, BEGIN "%s" DASHES "%s" DASHES "END %s" DASHES "\n", label, lines, label);
    return b;
}

int pem_read(struct arena *a, const void *data, size_t size, struct pem_block **ret_first,
             struct err *e)
{
    struct pem_block *first = NULL, **link = &first;
    char *at = NULL;

    if (size == 0 || saved_text_clean(a, data, size, &at, NULL) < 0)
        return err_set(e, ERR_INVALID, "it is not in the PEM format");
    while ((at = strstr(at, BEGIN)) != NULL) {
        at += strlen(BEGIN);
        char *body = strstr(at, DASHES);
        const char *label = arena_printf(a, "%.*s", body != NULL ? (int)(body - at) : 0, at);
        const char *last_line = arena_printf(a, DASHES "END %s" DASHES, label);
        char *end = body != NULL ? strstr(body + strlen(DASHES), DASHES) : NULL;

        if (end == NULL || strncmp(end, last_line, strlen(last_line)) != 0)
            return err_set(e, ERR_INVALID, "a PEM block cannot be read: it lacks its END line");
        body += strlen(DASHES);
        if (ends_with(label, "PRIVATE KEY") || ends_with(label, "CERTIFICATE")) {
            *link = make_block(a, label, body, (size_t)(end - body));
            link = &(*link)->next;
        }
        at = end + strlen(last_line);
    }
    *ret_first = first;
    return 0;
}
