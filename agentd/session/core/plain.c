#include "agentd/session/core/plain.h"

#include <stdarg.h>

#include "common/utf8.h"

void plain_format(char *ret, size_t size, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(ret, size, format, args);
    va_end(args);
    utf8_trim(ret);
}

const char *plain_quotable(char ret[PLAIN_QUOTABLE_MAX], const char *text)
{
    plain_format(ret, PLAIN_QUOTABLE_MAX, "%s", text);
    for (char *at = ret; *at != '\0'; at++)
        if (*at == '"')
            *at = '\'';
    return ret;
}
