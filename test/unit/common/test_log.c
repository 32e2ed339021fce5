#include "common/log.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/err.h"
#include "test/lib/unit.h"

static int saved, ends[2];

/* stderr becomes a pipe that the test reads. */
static void setup(void)
{
    ck_assert_int_eq(pipe2(ends, O_CLOEXEC | O_NONBLOCK), 0);
    saved = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 3);
    ck_assert_int_eq(dup3(ends[1], STDERR_FILENO, 0), STDERR_FILENO);
    log_set_level(LOG_INFO);
}

static void teardown(void)
{
    ck_assert_int_eq(dup3(saved, STDERR_FILENO, 0), STDERR_FILENO);
    (void)close(saved);
    (void)close(ends[0]);
    (void)close(ends[1]);
}

static const char *written(void)
{
    static char text[1 << 17];
    ssize_t size = read(ends[0], text, sizeof(text) - 1);

    text[size > 0 ? size : 0] = '\0';
    return text;
}

FIXTURE(setup, teardown);

TEST(writes_one_line_per_event)
{
    log_info("task.state", "task=%s to=%s", "t1", "running");
    log_debug("hidden", "x=1");
    ck_assert_str_eq(written(), "info task.state task=t1 to=running\n");
    log_set_level(LOG_ERROR);
    log_warn("hidden", "x=1");
    ck_assert_str_eq(written(), "");
}

TEST(only_the_journal_gets_priorities)
{
    char stream[48];
    struct stat st;

    ck_assert_int_eq(fstat(STDERR_FILENO, &st), 0);
    (void)snprintf(stream, sizeof(stream), "%ju:%ju", (uintmax_t)st.st_dev, (uintmax_t)st.st_ino);
    ck_assert_int_eq(setenv("JOURNAL_STREAM", stream, 1), 0);
    log_error("a", "x=1");
    log_warn("b", "x=1");
    log_info("c", "x=1");
    ck_assert_str_eq(written(), "<3>error a x=1\n<4>warn b x=1\n<6>info c x=1\n");
    ck_assert_int_eq(setenv("JOURNAL_STREAM", "0:0", 1), 0);
    log_warn("b", "x=1");
    ck_assert_str_eq(written(), "warn b x=1\n");
}

/* Foreign text cannot forge a line. */
TEST(control_characters_are_replaced)
{
    log_error("node.join", "name=%s", "a\nerror forged\r\x1b[31m\x7f");
    ck_assert_str_eq(written(), "error node.join name=\"a?error forged??[31m?\"\n");
}

/* … nor a field; numbers and whole texts stay as they are. */
TEST(values_do_not_imitate_fields)
{
    log_error("a", "name=%s error=\"%s\" x=%s", "n role=manager", "no\" role=\"manager\\", "y");
    ck_assert_str_eq(written(), "error a name=\"n role=manager\" "
                                "error=\"no\\\" role=\\\"manager\\\\\" x=y\n");
    log_error("b", "a=%d b=%" PRIu64 " c=%.2s d=%zu e=%x f=%.*s g=%.1f h=%c 100%%%s", -1,
              UINT64_MAX, "xyz", (size_t)7, 255U, 1, "pq", 2.5, 'c', " next=x");
    ck_assert_str_eq(written(), "error b a=-1 b=18446744073709551615 c=xy d=7 e=ff f=p g=2.5 h=c "
                                "100% next=x\n");
}

TEST(long_lines_are_cut)
{
    char text[2 * LOG_LINE_BYTES_MAX];

    memset(text, 'x', sizeof(text) - 1);
    text[sizeof(text) - 1] = '\0';
    log_error("long", "x=%s", text);
    const char *line = written();
    ck_assert_uint_lt(strlen(line), LOG_LINE_BYTES_MAX);
    ck_assert(line[strlen(line) - 1] == '\n');
}

/* A reader that stalls costs lines, never time. */
TEST(full_pipe_drops_and_counts)
{
    uint64_t before = log_dropped_count();

    for (int i = 0; i < 20000; i++)
        log_info("flood", "number=%d padding=0123456789", i);
    ck_assert_uint_gt(log_dropped_count(), before);
}

TEST(ring_keeps_the_last_lines_of_all_levels)
{
    char first[32];

    for (int i = 0; i < 3 * LOG_RING_LINES; i++)
        log_debug("step", "number=%d", i);
    ck_assert_str_eq(written(), "");
    log_dump_ring(ends[1]);
    const char *text = written();
    (void)snprintf(first, sizeof(first), "debug step number=%d\n", 2 * LOG_RING_LINES);
    ck_assert_int_eq(strncmp(text, first, strlen(first)), 0);
}

TEST(levels_have_names)
{
    enum log_level level = LOG_ERROR;

    ck_assert_int_eq(log_level_parse("debug", &level), 0);
    ck_assert_int_eq(level, LOG_DEBUG);
    ck_assert_int_eq(log_level_parse("loud", &level), -ERR_INVALID);
    ck_assert_int_eq(level, LOG_DEBUG);
}
