#include "ctl/show/terminal.h"

#include <stdbool.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/types.h>

#include "common/assert.h"
#include "common/message.h"
#include "common/os.h"
#include "common/utf8.h"
#include "ctl/client/silence.h"

/* ---- characters ---- */

/* Returns the length of the colour sequence at s (ESC [ … m, ECMA-48's SGR), or 0. */
static size_t colour_size(const char *s)
{
    size_t size = 2;

    if (s[0] != '\x1b' || s[1] != '[')
        return 0;
    size += strspn(s + size, "0123456789;:");
    return s[size] == 'm' ? size + 1 : 0;
}

/* Prints the character at s, escaped if necessary, and returns its length. s has `left` bytes,
 * followed by a NUL. */
static size_t put_character(FILE *to, const char *s, size_t left)
{
    const unsigned char *u = (const unsigned char *)s;
    uint32_t code = u[0]; /* some terminals take a malformed byte for a character */
    size_t size = MAX(utf8_decode(s, left, &code), (size_t)1);

    if (u[0] < 0x20 || u[0] == 0x7f) {
        if (s[0] == '\n' || s[0] == '\t' || (s[0] == '\r' && left > 1 && s[1] == '\n'))
            (void)fputc(s[0], to);
        else
            (void)fprintf(to, "^%c", s[0] ^ 0x40);
        return 1;
    }
    if (utf8_is_control(code)) {
        (void)fputc('<', to);
        for (size_t i = 0; i < size; i++)
            (void)fprintf(to, "%02x", u[i]);
        (void)fputc('>', to);
    } else {
        (void)fwrite(s, 1, size, to);
    }
    return size;
}

void terminal_put_log(FILE *terminal, const void *line, size_t size)
{
    CLEANUP_FREE char *text = xmalloc(size + 1);
    bool coloured = false;

    if (size > 0)
        memcpy(text, line, size);
    text[size] = '\0';
    if (size > 0 && text[size - 1] == '\r')
        size--; /* drops the CR that a container's terminal adds */
    for (size_t at = 0; at < size;) {
        size_t colour = colour_size(text + at);

        coloured = coloured || colour > 0;
        if (colour > 0)
            (void)fwrite(text + at, 1, colour, terminal);
        at += colour > 0 ? colour : put_character(terminal, text + at, size - at);
    }
    if (coloured)
        (void)fputs("\x1b[0m", terminal); /* resets the colours for later output */
}

/* ---- the stream ---- */

struct shown {
    FILE *terminal;
    char held[UTF8_BYTES_MAX]; /* the start of an incomplete character or CRLF */
    size_t held_size;
};

static ssize_t stream_write(void *cookie, const char *bytes, size_t count)
{
    struct shown *s = cookie;
    size_t size = s->held_size + count;
    CLEANUP_FREE char *text = xmalloc(size + 1);

    memcpy(text, s->held, s->held_size);
    memcpy(text + s->held_size, bytes, count);
    text[size] = '\0';
    s->held_size = size > 0 && text[size - 1] == '\r' ? 1 : utf8_unfinished(text, size);
    size -= s->held_size;
    memcpy(s->held, text + size, s->held_size);
    text[size] = '\0';
    silence.writes++;
    for (size_t at = 0; at < size;)
        at += put_character(s->terminal, text + at, size - at);
    return fflush(s->terminal) == 0 && ferror(s->terminal) == 0 ? (ssize_t)count : 0;
}

static int stream_close(void *cookie)
{
    free(cookie);
    return 0;
}

FILE *terminal_stream(FILE *terminal)
{
    struct shown *s = xcalloc(1, sizeof(*s));
    FILE *f = os_stream(s, stream_write, stream_close);

    ASSERT(f != NULL); /* fails for want of memory only */
    s->terminal = terminal;
    (void)setvbuf(f, NULL, _IOLBF, 0);
    return f;
}

/* ---- lines ---- */

const char *terminal_line(struct arena *a, const char *s)
{
    size_t size = strlen(s), at = strcspn(s, "\n\r\t"), used = 0;

    if (at == size)
        return s;
    char *line = arena_alloc(a, 2 * size + 1);
    for (; *s != '\0'; s++) {
        if (*s == '\n' || *s == '\r' || *s == '\t') {
            line[used++] = '\\';
            line[used++] = *s == '\n' ? 'n' : *s == '\r' ? 'r' : 't';
        } else {
            line[used++] = *s;
        }
    }
    return line;
}

/* Applies terminal_line() to all strings of m. The message types in proto/ bound the recursion. */
static void make_lines(struct arena *a, ProtobufCMessage *m)
{
    for (unsigned i = 0; i < m->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &m->descriptor->fields[i];
        size_t count = f->type == PROTOBUF_C_TYPE_STRING || f->type == PROTOBUF_C_TYPE_MESSAGE
                           ? message_field_count(m, f)
                           : 0;

        for (size_t n = 0; n < count; n++) {
            void *at = message_field_at(m, f, n);

            if (f->type == PROTOBUF_C_TYPE_MESSAGE)
                make_lines(a, *(ProtobufCMessage **)at);
            else
                *(const char **)at = terminal_line(a, *(const char **)at);
        }
    }
}

ProtobufCMessage *terminal_lines(struct arena *a, const ProtobufCMessage *m)
{
    ProtobufCMessage *copy = message_clone_arena(a, m);

    make_lines(a, copy);
    return copy;
}

bool output_is_discarded(FILE *out)
{
    struct stat own, null;

    return fstat(fileno(out), &own) == 0 && S_ISCHR(own.st_mode) && stat("/dev/null", &null) == 0 &&
           own.st_rdev == null.st_rdev;
}
