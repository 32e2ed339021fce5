/* Tests cron expressions and time zones. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "managerd/consensus/zone_file.h"
#include "managerd/model/cron/calendar.h"
#include "managerd/model/cron/cron.h"
#include "test/lib/unit.h"

enum { LINE_BYTES = 8192, STEP_S = 450 };

static struct zone zone;

static struct cron parsed(const char *text)
{
    struct cron c = { 0 };
    struct err e = { 0 };

    ck_assert_msg(cron_parse(text, &c, &e) == 0, "%s: %s", text, e.message);
    return c;
}

/* Compares one line of cron_times.py, asking from moments all over its span. */
static void compare_line(char *line)
{
    const char *name = strsep(&line, "|"), *expression = strsep(&line, "|");
    struct cron c = parsed(expression);
    int64_t from = strtoll(line, &line, 10), until = strtoll(line, &line, 10);
    int64_t expected = strtoll(line, &line, 10); /* 0 after the last */
    struct cron_time first = { 0 }, t = { 0 };
    int64_t previous = 0;

    ck_assert_int_eq(zone_file_load(name, &zone, NULL), 0);
    ck_assert(cron_after(&c, &zone, from, &first));
    for (int64_t now = from; now < until; now += STEP_S) {
        if (expected != 0 && expected <= now) {
            previous = expected;
            expected = strtoll(line, &line, 10);
        }
        if (!cron_after(&c, &zone, now, &t) ||
            (expected != 0 ? t.utc_s != expected : t.utc_s <= until))
            ck_abort_msg("%s in %s after %" PRId64 ": %" PRId64 ", not %" PRId64, expression, name,
                         now, t.utc_s, expected);
        if (expected == 0)
            break;
    }
    if (previous != 0)
        ck_assert_int_eq(cron_last(&c, &zone, first, until - 1).utc_s, previous);
}

TEST(times_agree_with_python)
{
    NEEDS("python3");
    /* NOLINTNEXTLINE(cert-env33-c): the command is a constant */
    FILE *python = popen("python3 test/integration/managerd/model/cron/cron_times.py", "r");
    char line[LINE_BYTES];
    size_t count = 0;

    ck_assert_ptr_nonnull(python);
    for (; fgets(line, sizeof(line), python) != NULL; count++)
        compare_line(line);
    ck_assert_int_eq(pclose(python), 0);
    ck_assert_uint_gt(count, 1000);
}

TEST(rare_dates_are_found)
{
    const int64_t from = calendar_first_day(2089, 1) * CALENDAR_DAY_S;
    struct cron leap_sunday = parsed("0 0 29 2 */7"), never = parsed("0 0 31 4,6 *");
    struct cron seconds = parsed(" 10/20\t* * * * * ");
    struct cron_time t = { 0 };

    ck_assert_int_eq(zone_file_load("UTC", &zone, NULL), 0);
    ck_assert(cron_after(&leap_sunday, &zone, from, &t));
    ck_assert_int_eq(t.utc_s, (calendar_first_day(2128, 2) + 28) * CALENDAR_DAY_S);
    ck_assert(!cron_after(&never, &zone, from, &t));
    ck_assert(cron_after(&seconds, &zone, from + 30, &t));
    ck_assert_int_eq(t.utc_s, from + 50);
}

static const char *const refused[][2] = {
    { "", "five fields and has 0" },
    { "0 3 * *", "five fields and has 4" },
    { "0 0 3 * * * 2030", "five fields and has 7" },
    { "@reboot", "use @hourly" },
    { "60 * * * * *", "the second \"60\"" },
    { "*/0 * * * *", "the minute \"*/0\"" },
    { "*/90 * * * *", "the minute \"*/90\"" },
    { "1, * * * *", "the minute \"1,\"" },
    { "99999999999999999999 * * * *", "the minute" },
    { "0 22-2 * * *", "the hour \"22-2\"" },
    { "0 0 0 * *", "the day of the month \"0\"" },
    { "0 0 L * *", "the day of the month \"L\"" },
    { "0 0 * 13 *", "the month \"13\"" },
    { "0 0 * * monday", "the day of the week \"monday\"" },
};

TEST_LOOP(errors_name_the_field, 0, ARRAY_LEN(refused))
{
    struct err e = { 0 };
    struct cron c;

    ck_assert_int_eq(cron_parse(refused[_i][0], &c, &e), -ERR_INVALID);
    ck_assert_msg(strstr(e.message, refused[_i][1]) != NULL, "%s", e.message);
}

TEST(only_zones_are_loaded)
{
    static const char *const names[] = { "Europe",        "Europe/Atlantis", "localtime",
                                         "right/UTC",     "Etc/../UTC",      "europe/berlin",
                                         "/Europe/Berlin" };
    CLEANUP_BUF struct buf file = BUF_INIT(1 << 16);

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        ck_assert_int_eq(zone_file_load(names[i], &zone, NULL), -ERR_INVALID);
    ck_assert_int_eq(buf_read_file(&file, "/usr/share/zoneinfo/Europe/Berlin", NULL), 0);
    for (size_t size = 0; size < file.size; size++)
        ck_assert_int_eq(zone_parse(file.data, size, &zone, NULL), -ERR_INVALID);
}
