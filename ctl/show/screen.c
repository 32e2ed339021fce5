#include "ctl/show/screen.h"

#include <stdarg.h>
#include <string.h>

#include "common/text.h"
#include "ctl/cli/cli.h"
#include "ctl/client/silence.h"

enum { BAR_WIDTH = 50 };

/* Length without blanks at the end: they are only there for the bars to align. */
static size_t trimmed(const char *text)
{
    size_t size = strlen(text);

    while (size > 0 && text[size - 1] == ' ')
        size--;
    return size;
}

static void screen_print(const struct screen *s, const struct progress_line *l)
{
    char bar[BAR_WIDTH + 8] = "";
    size_t used = strlen(l->id) + 2 + text_width(l->text) + 4;
    size_t width = s->columns == 0 || s->columns > used + BAR_WIDTH + 4 ? BAR_WIDTH
                   : s->columns > used + 14                             ? s->columns - used - 4
                                                                        : 0;

    size_t size = trimmed(l->text);

    if (l->steps > 0 && s->terminal != NULL && width > 0)
        progress_bar(bar, sizeof(bar), l->step, l->steps, width);
    if (s->terminal != NULL &&
        s->columns > strlen(l->id) + 2) /* one that wraps could not be drawn again */
        size = MIN(size, text_prefix(l->text, s->columns - strlen(l->id) - 2));
    (void)fprintf(s->out, "%s: %.*s%s%s\n", l->id, bar[0] != '\0' ? PROGRESS_TEXT_MAX : (int)size,
                  l->text, bar[0] != '\0' ? " " : "", bar);
}

struct screen screen_of(const struct ctl *c, bool quiet)
{
    return (struct screen){ .out = c->out,
                            .terminal = c->out_terminal,
                            .quiet = quiet || c->report.json != NULL,
                            .columns = c->columns,
                            .rows = c->rows };
}

/* Where the line of this id is, or will be. */
static size_t place(const struct screen *s, const char *id)
{
    size_t at = 0;

    while (at < s->count && strcmp(s->lines[at].id, id) != 0)
        at++;
    return at;
}

static void put(struct screen *s, const struct progress_line *l)
{
    size_t at = place(s, l->id);

    if (s->quiet || at == SCREEN_LINES_MAX)
        return;
    if (at < s->count && strcmp(s->lines[at].text, l->text) == 0 && s->lines[at].step == l->step)
        return;
    /* The display begins anew below other output, which it would overwrite. */
    size_t covered = s->terminal != NULL && silence.displayed != silence.writes ? s->count : 0;

    for (size_t i = 0; i < covered; i++)
        screen_print(s, &s->lines[i]);
    if (s->terminal != NULL && at < s->count)
        (void)fprintf(s->terminal, "\x1b[%zuA\r\x1b[2K", s->count - at);
    s->lines[at] = *l;
    if (s->terminal != NULL || l->text[0] != '\0')
        screen_print(s, l);
    if (s->terminal != NULL && at < s->count && s->count - at > 1) {
        (void)fprintf(s->terminal, "\x1b[%zuB", s->count - at - 1);
        (void)fflush(s->terminal);
    }
    s->count = MAX(s->count, at + 1);
    silence.displayed = silence.writes;
}

/* A line that has left the terminal at its top could not be drawn again: what does not fit above
 * the line that screen_say() adds, and the cursor's, is not shown. */
void screen_set(struct screen *s, const struct progress_line *l)
{
    size_t at = place(s, l->id);

    if (s->terminal == NULL || s->rows == 0 || at < s->count || at == 0 || at + 3 <= s->rows)
        put(s, l);
}

void screen_say(struct screen *s, const char *id, const char *format, ...)
{
    struct progress_line l = { 0 };
    va_list args;

    (void)snprintf(l.id, sizeof(l.id), "%s", id);
    va_start(args, format);
    (void)vsnprintf(l.text, sizeof(l.text), format, args);
    va_end(args);
    put(s, &l);
}
