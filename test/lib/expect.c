#include "test/lib/expect.h"

#include <stdarg.h>
#include <stdatomic.h>

static atomic_bool any_held;

void expect_held(void)
{
    atomic_store_explicit(&any_held, true, memory_order_relaxed);
}

bool expect_any_held(void)
{
    return atomic_exchange(&any_held, false);
}

void expect_failed(const char *file, int line, const char *condition, const char *format, ...)
{
    va_list args;

    (void)fprintf(stderr, "%s:%d: %s: ", file, line, condition);
    va_start(args, format);
    (void)vfprintf(stderr, format, args);
    va_end(args);
    (void)fputc('\n', stderr);
    abort();
}
