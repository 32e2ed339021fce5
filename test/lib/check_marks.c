/* The check library writes the place of every assertion that holds to a file, so that a parent can
 * say where a forked test died. Without a fork nobody can, and the writes take most of the time of
 * tests with many assertions. Unit tests get this function with the linker's --wrap. */
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

void __real__mark_point(const char *file, int line);
void __wrap__mark_point(const char *file, int line);

static bool forks;

/* Runs before main, because tests may change the environment. */
__attribute__((constructor)) static void read_fork_mode(void)
{
    const char *mode = getenv("CK_FORK");

    forks = mode == NULL || strcmp(mode, "no") != 0;
}

void __wrap__mark_point(const char *file, int line)
{
    if (forks)
        __real__mark_point(file, line);
}
