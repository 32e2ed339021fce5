#include "ctl/show/heading.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "common/assert.h"
#include "common/os.h"
#include "ctl/client/client.h"
#include "ctl/client/silence.h"
#include "ctl/show/cluster_name.h"

static struct heading {
    FILE *out, *err; /* the command's own streams */
    FILE *watched_out, *held;
    char *held_text;
    size_t held_size;
    bool line_ended, has_news;
} h;

static ssize_t pass_on(void *stream, const char *data, size_t size)
{
    if (!h.line_ended)
        (void)fputc('\n', h.err);
    h.line_ended = true;
    if (stream == h.out && !h.has_news && fflush(h.held) == 0)
        (void)fputs(h.held_text, h.out);
    h.has_news |= stream == h.out;
    size = fwrite(data, 1, size, stream);
    return fflush(stream) == 0 ? (ssize_t)size : 0;
}

static FILE *watched(FILE *stream)
{
    FILE *f = os_stream(stream, pass_on, NULL);

    ASSERT(f != NULL);
    (void)setvbuf(f, NULL, _IOLBF, 0);
    return f;
}

bool heading_is_for_person(const struct ctl *c)
{
    return c->out_terminal != NULL && c->err_terminal != NULL && c->report.json == NULL;
}

bool streams_are_merged(const struct ctl *c)
{
    struct stat out, err;

    return c->err_terminal == NULL && fstat(fileno(c->out), &out) == 0 &&
           fstat(fileno(c->err), &err) == 0 && out.st_dev == err.st_dev && out.st_ino == err.st_ino;
}

bool remarks_are_welcome(const struct ctl *c)
{
    return c->err_terminal != NULL || streams_are_merged(c);
}

void heading_begin(struct ctl *c, const char *kind, const char *name, bool folds)
{
    if (!remarks_are_welcome(c))
        return;
    folds &= heading_is_for_person(c) && !client_is_dry(c->client);
    (void)fprintf(c->err, "%s %s on cluster %s%s", kind, name, cluster_name(c), folds ? "" : "\n");
    (void)fflush(c->err);
    if (!folds)
        return;
    h = (struct heading){ .out = c->out, .err = c->err, .watched_out = watched(c->out) };
    h.held = open_memstream(&h.held_text, &h.held_size);
    ASSERT(h.held != NULL);
    c->out = h.watched_out;
    silence.terminal = c->err = watched(c->err);
}

FILE *heading_routine(const struct ctl *c)
{
    return c->out == h.watched_out && !h.has_news ? h.held : c->out;
}

FILE *heading_note(const struct ctl *c)
{
    return heading_routine(c) == h.held ? h.held : c->err;
}

void heading_end(struct ctl *c, bool succeeded)
{
    if (c->out != h.watched_out)
        return;
    (void)fclose(c->out);
    (void)fclose(c->err);
    (void)fclose(h.held);
    c->out = h.out;
    silence.terminal = c->err = c->context.warnings = h.err;
    if (!h.line_ended)
        (void)fputs(succeeded ? ": nothing has changed\n" : "\n", c->err);
    else if (!h.has_news) /* the other lines may have told of a new image or a verdict */
        (void)fputs(succeeded ? "This command has changed no service\n" : h.held_text, c->err);
    free(h.held_text);
    h = (struct heading){ 0 };
}
