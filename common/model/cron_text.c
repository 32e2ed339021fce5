#include "common/model/cron_text.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "common/mem.h"

#define BLANKS " \t"

enum { NUMBER_MAX = 1000, NAME_CHARS = 3 };

static const struct field {
    const char *title;
    int min, max;
    const char *names; /* of the values from min on */
    const char *values;
} fields[CRON_FIELDS] = {
    { "second", 0, 59, "", "0 to 59" },
    { "minute", 0, 59, "", "0 to 59" },
    { "hour", 0, 23, "", "0 to 23" },
    { "day of the month", 1, 31, "", "1 to 31" },
    { "month", 1, 12, "janfebmaraprmayjunjulaugsepoctnovdec", "1 to 12 or jan to dec" },
    { "day of the week", 0, 7, "sunmontuewedthufrisat", "0 to 7 or sun to sat" },
};

bool cron_is_interval(const struct cron *c)
{
    return c->values[CRON_HOUR] == (UINT64_C(1) << 24) - 1;
}

static bool take_number(const char **at, int *ret)
{
    const char *start = *at;

    for (*ret = 0; isdigit((unsigned char)**at) && *ret < NUMBER_MAX; ++*at)
        *ret = *ret * 10 + (**at - '0');
    return *at > start;
}

static bool take_value(const char **at, const struct field *f, int *ret)
{
    for (size_t i = 0; f->names[i] != '\0'; i += NAME_CHARS) {
        if (strncasecmp(*at, f->names + i, NAME_CHARS) == 0) {
            *at += NAME_CHARS;
            *ret = f->min + (int)(i / NAME_CHARS);
            return true;
        }
    }
    return take_number(at, ret) && *ret >= f->min && *ret <= f->max;
}

/* Takes a star, a value or a range, and its step. */
static bool take_range(const char **at, const struct field *f, uint64_t *values)
{
    int first = f->min, last = f->max, step = 1;

    if (**at == '*') {
        ++*at;
    } else if (!take_value(at, f, &first)) {
        return false;
    } else if (**at == '-') {
        ++*at;
        if (!take_value(at, f, &last))
            return false;
        if (f == &fields[CRON_WEEKDAY] && last == 0 && first > 0)
            last = 7; /* as in "sat-sun" */
    } else if (**at != '/') {
        last = first;
    }
    if (**at == '/') {
        ++*at;
        if (!take_number(at, &step))
            return false;
    }
    if (first > last || step < 1 || step > f->max - f->min + 1)
        return false;
    for (int value = first; value <= last; value += step)
        *values |= UINT64_C(1) << value;
    return true;
}

static int parse_field(const char *text, const struct field *f, uint64_t *values, struct err *e)
{
    size_t size = strcspn(text, BLANKS);

    for (const char *at = text; take_range(&at, f, values); at++) {
        if (at == text + size)
            return 0;
        if (*at != ',')
            break;
    }
    return err_set(e, ERR_INVALID,
                   "the %s \"%.*s\" is not valid: use %s, *, a list (1,3), a rising range (1-5) or "
                   "a step within these values (*/2)",
                   f->title, (int)MIN(size, (size_t)40), text, f->values);
}

static const char *expand_name(const char *text)
{
    static const char *const names[][2] = {
        { "@hourly", "0 * * * *" },   { "@daily", "0 0 * * *" },   { "@midnight", "0 0 * * *" },
        { "@weekly", "0 0 * * 0" },   { "@monthly", "0 0 1 * *" }, { "@yearly", "0 0 1 1 *" },
        { "@annually", "0 0 1 1 *" },
    };

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (strcmp(text, names[i][0]) == 0)
            return names[i][1];
    }
    return NULL;
}

int cron_parse(const char *text, struct cron *ret, struct err *e)
{
    const char *words[CRON_FIELDS + 1] = { "0" }; /* the seconds, unless they are given */
    struct cron c = { 0 };
    size_t count = 0;

    if (strlen(text) > CRON_CHARS_MAX)
        return err_set(e, ERR_INVALID, "it is longer than %d characters; use ranges and steps",
                       CRON_CHARS_MAX);
    const char *at = text[0] == '@' ? expand_name(text) : text;

    if (at == NULL)
        return err_set(e, ERR_INVALID,
                       "use @hourly, @daily, @weekly, @monthly, @yearly, or five fields such as "
                       "\"*/10 * * * *\"");
    for (at += strspn(at, BLANKS); *at != '\0'; at += strspn(at, BLANKS)) {
        if (++count <= CRON_FIELDS)
            words[count] = at;
        at += strcspn(at, BLANKS);
    }
    if (count != CRON_FIELDS - 1 && count != CRON_FIELDS)
        return err_set(e, ERR_INVALID,
                       "it needs five fields and has %zu: write minute, hour, day of the month, "
                       "month and day of the week in quotes, such as \"0 3 * * *\"",
                       count);
    const char **word = words + (count == CRON_FIELDS);

    for (size_t i = 0; i < CRON_FIELDS; i++) {
        int rc = parse_field(word[i], &fields[i], &c.values[i], e);

        if (rc < 0)
            return rc;
    }
    c.values[CRON_WEEKDAY] |= c.values[CRON_WEEKDAY] >> 7; /* 7 is Sunday too */
    c.either_day = word[CRON_DAY][0] != '*' && word[CRON_WEEKDAY][0] != '*';
    c.repeats = cron_is_interval(&c);
    *ret = c;
    return 0;
}
