#include "common/model/route_options.h"

#include <ctype.h>
#include <string.h>

#include "common/text_match.h"

enum { NAME_CHARS_MAX = 100 };

#define ALNUM "abcdefghijklmnopqrstuvwxyz0123456789"

/* These describe one connection or the end of a message, so the proxy alone must set them. */
static bool is_reserved(const char *name)
{
    static const char *const names[] = {
        "connection",          "content-length",   "keep-alive", "proxy-authenticate",
        "proxy-authorization", "proxy-connection", "te",         "trailer",
        "transfer-encoding",   "upgrade",
    };

    return TEXT_IS_IN(name, names);
}

static char *trimmed(struct arena *a, const char *text, size_t length)
{
    for (; length > 0 && strchr(" \t", text[0]) != NULL; length--)
        text++;
    while (length > 0 && strchr(" \t", text[length - 1]) != NULL)
        length--;
    return arena_printf(a, "%.*s", (int)length, text);
}

int route_header_parse(struct arena *a, const char *text, struct route_header *ret_header,
                       struct err *e)
{
    const char *colon = strchr(text, ':');

    if (colon == NULL)
        return err_set(e, ERR_INVALID,
                       "give a header as \"NAME: VALUE\", or as \"NAME:\" to remove it from "
                       "responses");
    char *name = trimmed(a, text, (size_t)(colon - text));
    const char *value = trimmed(a, colon + 1, strlen(colon + 1));

    for (char *c = name; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    if (strspn(name, ALNUM) == 0 || name[strspn(name, ALNUM "-_.")] != '\0' ||
        strlen(name) > NAME_CHARS_MAX)
        return err_set(e, ERR_INVALID,
                       "a header's name begins with a letter or digit, and has at most %d of "
                       "these or of - _ .",
                       NAME_CHARS_MAX);
    if (is_reserved(name))
        return err_set(e, ERR_INVALID, "only the proxy can set or remove %s; leave it out", name);
    for (const char *c = value; *c != '\0'; c++) {
        if ((unsigned char)*c < ' ' || (unsigned char)*c > '~')
            return err_set(e, ERR_INVALID, "write a header's value as one line of printable ASCII");
    }
    *ret_header = (struct route_header){ .name = name, .value = value };
    return 0;
}

int route_headers_read(struct arena *a, const Skep__HttpsSpec *https,
                       struct route_header **ret_headers, struct err *e)
{
    size_t bytes = 0;

    for (size_t i = 0; i < https->n_headers; i++)
        bytes += strlen(https->headers[i]);
    if (https->n_headers > ROUTE_HEADERS_MAX || bytes > ROUTE_HEADERS_BYTES_MAX)
        return err_set(e, ERR_INVALID,
                       "a service has at most %d headers with %d bytes in all; let the "
                       "application send the others",
                       ROUTE_HEADERS_MAX, ROUTE_HEADERS_BYTES_MAX);
    struct route_header *headers = arena_array(a, https->n_headers + 1, sizeof(*headers));

    for (size_t i = 0; i < https->n_headers; i++) {
        if (route_header_parse(a, https->headers[i], &headers[i], e) < 0)
            return err_wrap(e, -ERR_INVALID, "header %zu", i + 1);
        if (https->sticky && strcmp(headers[i].name, "set-cookie") == 0)
            return err_set(e, ERR_INVALID,
                           "set-cookie would replace the cookie of --https-sticky; leave one of "
                           "them out");
        for (size_t k = 0; k < i; k++) {
            if (strcmp(headers[k].name, headers[i].name) == 0)
                return err_set(e, ERR_INVALID,
                               "%s is given twice; give it once, with commas between its values",
                               headers[i].name);
        }
    }
    *ret_headers = headers;
    return 0;
}

const char *route_option_of_level_6(const Skep__HttpsSpec *https)
{
    if (https == NULL)
        return NULL;
    if (https->sticky)
        return "--https-sticky";
    if (https->strip_prefix)
        return "--https-strip-prefix";
    if (https->task_tls)
        return "--https-task-tls";
    if (https->hide_password)
        return "--https-hide-password";
    return https->n_headers > 0 ? "--https-header" : NULL;
}
