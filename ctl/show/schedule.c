#include "ctl/show/schedule.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>
#include <time.h>

#include "common/text.h"
#include "ctl/model/words.h"
#include "ctl/show/terminal.h"

static const char *zone_name(const Skep__Schedule *s)
{
    return s->time_zone[0] != '\0' ? s->time_zone : "UTC";
}

static const char *clock_text(struct ctl *c, int64_t time_s)
{
    time_t t = (time_t)time_s;
    char text[TEXT_TIME_MAX];
    struct tm tm;

    if (gmtime_r(&t, &tm) == NULL || strftime(text, sizeof(text), "%Y-%m-%d %H:%M:%S", &tm) == 0)
        return "?";
    return arena_strdup(&c->arena, text);
}

bool schedule_is_planned(const Skep__Service *s)
{
    const Skep__Schedule *schedule = s->spec->schedule;
    const Skep__ScheduleStatus *status = s->schedule_status;

    if (status == NULL)
        return false;
    size_t size = strlen(schedule->expression);

    return status->error[0] != '\0' ||
           (strncmp(status->planned, schedule->expression, size) == 0 &&
            status->planned[size] == ' ' &&
            strcmp(status->planned + size + 1, schedule->time_zone) == 0);
}

/* Returns NULL when no run is planned. */
static const char *time_left(struct ctl *c, const Skep__Service *s)
{
    const Skep__ScheduleStatus *status = s->schedule_status;
    char text[TEXT_SHORT_MAX];

    if (!schedule_is_planned(s) || status->next_at <= 0 ||
        s->run_state != SKEP__RUN_STATE__RUN_ACTIVE)
        return NULL;
    char *left = arena_strdup(&c->arena,
                              text_format_age(text, MAX(status->next_at - c->now_ns, (int64_t)0)));

    left[0] = (char)tolower((unsigned char)left[0]);
    return left;
}

static const char *why_no_run(const Skep__Service *s)
{
    if (s->run_state != SKEP__RUN_STATE__RUN_ACTIVE)
        return "stopped";
    return s->schedule_status != NULL && s->schedule_status->error[0] != '\0'
               ? s->schedule_status->error
               : "not planned yet";
}

const char *schedule_summary(struct ctl *c, const Skep__Service *s)
{
    const Skep__Schedule *schedule = s->spec->schedule;
    const char *left = time_left(c, s);

    return terminal_line(&c->arena,
                         arena_printf(&c->arena, "%s %s, %s%s", schedule->expression,
                                      zone_name(schedule), left != NULL ? "next run in " : "",
                                      left != NULL ? left : why_no_run(s)));
}

const char *schedule_result(struct ctl *c, const Skep__ScheduleRun *run)
{
    return arena_printf(&c->arena, "%s%s%s", text_run_state(run->state),
                        run->error[0] != '\0' ? ": " : "", terminal_line(&c->arena, run->error));
}

static void print_run(struct ctl *c, FILE *out, const Skep__ScheduleRun *run)
{
    int64_t at = run->scheduled_at != 0 ? run->scheduled_at
                 : run->started_at != 0 ? run->started_at
                                        : run->ended_at;
    const char *number = run->number != 0 ? arena_printf(&c->arena, "%" PRIu64, run->number) : "-";
    char text[TEXT_SHORT_MAX];

    (void)fprintf(out, "  %-6s %s UTC  ", number,
                  clock_text(c, (at != 0 ? at : c->now_ns) / TEXT_NS_PER_S));
    if (run->trigger_id[0] != '\0')
        (void)fprintf(out, "manual, ");
    if (run->started_at > 0 && run->ended_at >= run->started_at)
        (void)fprintf(out, "%s, ",
                      text_format_duration(text, (run->ended_at - run->started_at) /
                                                     TEXT_NS_PER_MS * TEXT_NS_PER_MS));
    (void)fprintf(out, "%s", schedule_result(c, run));
    if (run->scheduled_until > run->scheduled_at)
        (void)fprintf(out, " until %s UTC", clock_text(c, run->scheduled_until / TEXT_NS_PER_S));
    (void)fputc('\n', out);
}

void schedule_pretty(struct ctl *c, FILE *out, const Skep__Service *s)
{
    const Skep__Schedule *schedule = s->spec->schedule;
    const Skep__ScheduleStatus *status = s->schedule_status;
    const char *left = time_left(c, s);
    char text[TEXT_SHORT_MAX];

    (void)fprintf(out, "Service Mode:\tCron\n Schedule:\t%s\n Time zone:\t%s\n",
                  schedule->expression, zone_name(schedule));
    (void)fprintf(out, " On overlap:\t%s\n When missed:\t%s\n", text_overlap(schedule->overlap),
                  text_missed(schedule->missed));
    if (schedule->deadline > 0)
        (void)fprintf(out, " Deadline:\t%s\n", text_format_duration(text, schedule->deadline));
    if (left != NULL)
        (void)fprintf(out, " Next run:\t%s %s (in %s)\n", clock_text(c, status->next_local),
                      zone_name(schedule), left);
    else
        (void)fprintf(out, " Next run:\tnone (%s)\n", why_no_run(s));
    if (status == NULL || status->n_runs == 0)
        return;
    (void)fprintf(out, " Runs:\n");
    for (size_t i = status->n_runs; i-- > 0;)
        print_run(c, out, status->runs[i]);
}
