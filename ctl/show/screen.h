/* Prints progress lines: redrawn in place on a terminal, one line per change in a log. */
#ifndef SKEP_CTL_SHOW_SCREEN_H
#define SKEP_CTL_SHOW_SCREEN_H

#include "ctl/show/progress.h"
#include "ctl/cli/cli.h"

enum { SCREEN_LINES_MAX = 32 };

struct screen {
    FILE *out;
    FILE *terminal; /* the raw terminal behind out, or NULL: see struct ctl */
    bool quiet;
    size_t columns;
    size_t rows; /* 0 = unknown */
    struct progress_line lines[SCREEN_LINES_MAX];
    size_t count;
};

/* quiet: nothing is printed. */
struct screen screen_of(const struct ctl *c, bool quiet);
/* Puts l on its line, which its id tells; one that has not changed is not printed again. */
void screen_set(struct screen *s, const struct progress_line *l);
/* Works like screen_set() for a line without a bar. */
void screen_say(struct screen *s, const char *id, const char *format, ...) PRINTF(3, 4);

#endif
