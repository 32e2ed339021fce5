#include "common/log.h"

#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "common/assert.h"
#include "common/err.h"

static struct {
    pthread_mutex_t lock;
    enum log_level level;
    uint64_t written, dropped;
    char ring[LOG_RING_LINES][LOG_LINE_BYTES_MAX];
} logger = { .lock = PTHREAD_MUTEX_INITIALIZER, .level = LOG_INFO };

static const char *const level_names[] = { "error", "warn", "info", "debug" };

void log_set_level(enum log_level level)
{
    logger.level = level;
}

int log_level_parse(const char *text, enum log_level *ret_level)
{
    for (size_t i = 0; i < ARRAY_LEN(level_names); i++) {
        if (strcmp(text, level_names[i]) == 0) {
            *ret_level = (enum log_level)i;
            return 0;
        }
    }
    return -ERR_INVALID;
}

/* ---- foreign text: forges neither a line nor a field ---- */

struct line {
    char *text;
    size_t size, size_max; /* without the terminating NUL */
    bool quoted;           /* between two '"' of the format */
};

static void put(struct line *l, char c)
{
    if (l->size < l->size_max)
        l->text[l->size++] = (unsigned char)c < ' ' || c == 127 ? '?' : c;
    l->text[l->size] = '\0';
}

static void put_escaped(struct line *l, const char *value)
{
    for (; *value != '\0'; value++) {
        if (*value == '"' || *value == '\\')
            put(l, '\\');
        put(l, *value);
    }
}

/* Appends a string value. Quotes it after '=' if it would end its field, and escapes it between
 * quotes. */
static void put_text(struct line *l, const char *value)
{
    bool is_field = l->size > 0 && l->text[l->size - 1] == '=';

    if (l->quoted) {
        put_escaped(l, value);
    } else if (is_field && strpbrk(value, " \"=") != NULL) {
        put(l, '"');
        put_escaped(l, value);
        put(l, '"');
    } else {
        while (*value != '\0')
            put(l, *value++);
    }
}

/* Skips the argument of a conversion such as "%.3s", "%" PRIu64 or "%zu". */
static void skip_argument(const char *conversion, va_list *args)
{
    char kind = conversion[strlen(conversion) - 1];

    if (strchr(conversion, '*') != NULL)
        (void)va_arg(*args, int);
    if (kind == 's' || kind == 'p')
        (void)va_arg(*args, void *);
    else if (strchr("aefgAEFG", kind) != NULL)
        (void)va_arg(*args, double);
    else if (strpbrk(conversion, "lzjt") != NULL)
        (void)va_arg(*args, long long);
    else if (kind != 'm')
        (void)va_arg(*args, int);
}
static_assert(sizeof(long) == sizeof(long long) && sizeof(size_t) == sizeof(long long),
              "one type for all long numbers");

/* Formats the conversion at the start of format, and returns a pointer past it. */
static const char *put_value(struct line *l, const char *format, va_list *args)
{
    char conversion[16] = "", value[LOG_LINE_BYTES_MAX];
    size_t size = 1 + strcspn(format + 1, "%diouxXcspmaefgAEFG") + 1;
    va_list one;

    ASSERT(size < sizeof(conversion));
    memcpy(conversion, format, size);
    va_copy(one, *args);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral" /* the whole format was checked */
    (void)vsnprintf(value, sizeof(value), conversion, one);
#pragma GCC diagnostic pop
    va_end(one);
    if (conversion[size - 1] != '%')
        skip_argument(conversion, args);
    put_text(l, value);
    return format + size;
}

static void put_format(struct line *l, const char *format, va_list *args)
{
    while (*format != '\0') {
        if (*format == '%') {
            format = put_value(l, format, args);
            continue;
        }
        l->quoted ^= *format == '"';
        put(l, *format++);
    }
}

static bool stderr_writable(void)
{
    struct pollfd p = { .fd = STDERR_FILENO, .events = POLLOUT };

    /* macOS answers POLLNVAL for a device. */
    return poll(&p, 1, 0) == 1 && (p.revents & (POLLOUT | POLLNVAL)) != 0;
}

/* systemd names the journal's stream in JOURNAL_STREAM. Child processes inherit the variable even
 * if their output goes elsewhere. */
static bool stderr_is_journal(void)
{
    const char *journal = getenv("JOURNAL_STREAM");
    char stream[48];
    struct stat st;

    if (journal == NULL || fstat(STDERR_FILENO, &st) < 0)
        return false;
    (void)snprintf(stream, sizeof(stream), "%ju:%ju", (uintmax_t)st.st_dev, (uintmax_t)st.st_ino);
    return strcmp(stream, journal) == 0;
}

/* The journal takes a line's syslog priority from a prefix, which it removes. */
static bool write_line(enum log_level level, char *line, size_t size)
{
    static char priorities[][4] = { "<3>", "<4>", "<6>", "<7>" };
    size_t prefix_size = stderr_is_journal() ? strlen(priorities[level]) : 0;
    const struct iovec parts[] = { { priorities[level], prefix_size }, { line, size } };

    return writev(STDERR_FILENO, parts, ARRAY_LEN(parts)) == (ssize_t)(prefix_size + size);
}

void log_write(enum log_level level, const char *event, const char *format, ...)
{
    va_list args;

    (void)pthread_mutex_lock(&logger.lock);
    char *line = logger.ring[logger.written++ % LOG_RING_LINES];
    struct line l = { .text = line, .size_max = LOG_LINE_BYTES_MAX - 2 };

    put_text(&l, level_names[level]);
    put(&l, ' ');
    put_text(&l, event);
    put(&l, ' ');
    va_start(args, format);
    put_format(&l, format, &args);
    va_end(args);
    size_t size = l.size;
    line[size++] = '\n';
    line[size] = '\0';
    if (level <= logger.level) {
        if (!stderr_writable() || !write_line(level, line, size))
            logger.dropped++;
    }
    (void)pthread_mutex_unlock(&logger.lock);
}

void log_dump_ring(int fd)
{
    uint64_t first = logger.written > LOG_RING_LINES ? logger.written - LOG_RING_LINES : 0;

    for (uint64_t i = first; i < logger.written; i++) {
        const char *line = logger.ring[i % LOG_RING_LINES];

        if (write(fd, line, strnlen(line, LOG_LINE_BYTES_MAX)) < 0)
            return;
    }
}

uint64_t log_dropped_count(void)
{
    (void)pthread_mutex_lock(&logger.lock);
    uint64_t count = logger.dropped;
    (void)pthread_mutex_unlock(&logger.lock);
    return count;
}
