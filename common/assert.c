#include "common/assert.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

_Noreturn void assert_fail(const char *expression, const char *file, int line)
{
    (void)dprintf(STDERR_FILENO, "assertion failed: %s at %s:%d\n", expression, file, line);
    abort();
}
