/* ctl/show/progress.c: what is shown of a service. test_ctl_waits.c has the waits. */
#include "ctl/show/progress.h"

#include <string.h>

#include "ctl/show/screen.h"
#include "test/lib/situations.h"
#include "test/lib/unit.h"

#define TASK(number, now)                                                                          \
    {                                                                                              \
        .slot = (number), SKEP__TASK_STATE__TASK_##now, SKEP__TASK_STATE__TASK_RUNNING             \
    }

static void show(struct progress *p, const struct situation *s)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct situation_objects *o = situation_build(&a, s);
    struct verdict v = situation_verdict(&a, o);

    progress_update(p, o->service->spec, &v);
}

/* Why a task waits replaces its bar, cut to 75 characters. */
TEST(errors_are_shown)
{
    struct situation s = { .replicas = 1, .tasks = { TASK(1, PENDING) } };
    struct progress p = { 0 };
    char big[200];

    s.tasks[0].error = "no suitable node (insufficient resources on 3 nodes)";
    show(&p, &s);
    ck_assert_str_eq(p.lines[1].text, s.tasks[0].error);
    ck_assert_uint_eq(p.lines[1].steps, 0);
    memset(big, 'x', sizeof(big) - 1);
    big[sizeof(big) - 1] = '\0';
    big[3] = '\n';
    s.tasks[0].error = big;
    show(&p, &s);
    ck_assert_uint_eq(strlen(p.lines[1].text), 74 + 3); /* 74 characters and an ellipsis */
    ck_assert_int_eq(p.lines[1].text[3], ' ');
}

/* Slots keep their place on the screen in the order in which they came. */
TEST(places_are_stable)
{
    struct situation s = { .replicas = 2, .tasks = { TASK(7, RUNNING) } };
    struct progress p = { 0 };

    show(&p, &s);
    ck_assert_str_eq(p.lines[1].id, "1/2");
    ck_assert_str_eq(p.lines[1].text, "running  ");
    s.tasks[1] = (struct situation_task)TASK(2, PENDING);
    show(&p, &s);
    ck_assert_str_eq(p.lines[1].text, "running  ");
    ck_assert_str_eq(p.lines[2].text, "pending  ");
}

/* A line that wraps could not be drawn again in its place. */
TEST(lines_fit_the_terminal)
{
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    struct screen s = { .out = out, .terminal = out, .columns = 20 };

    screen_say(&s, "verify", "Waiting 5 seconds to verify that tasks are stable...");
    s.terminal = NULL;
    screen_say(&s, "verify", "Waiting 4 seconds to verify that tasks are stable...");
    (void)fclose(out);
    ck_assert_str_eq(text, "verify: Waiting 5 se\n"
                           "verify: Waiting 4 seconds to verify that tasks are stable...\n");
    free(text);
}

/* Nor could one that has left it at the top: there are no more than that, and "verify" has its
 * place. */
TEST(lines_stay_on_the_terminal)
{
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    struct screen s = { .out = out, .terminal = out, .rows = 4 };

    screen_set(&s, &(struct progress_line){ .id = "overall progress", .text = "0 out of 2" });
    screen_set(&s, &(struct progress_line){ .id = "1/2", .text = "new" });
    screen_set(&s, &(struct progress_line){ .id = "2/2", .text = "new" });
    screen_say(&s, "verify", "Waiting 5 seconds");
    (void)fclose(out);
    ck_assert_str_eq(text, "overall progress: 0 out of 2\n1/2: new\nverify: Waiting 5 seconds\n");
    free(text);
}

TEST(many_tasks_have_only_a_sum)
{
    struct progress p = { 0 };

    show(&p, &(struct situation){ .replicas = PROGRESS_BARS_MAX + 1 });
    ck_assert_uint_eq(p.line_count, 1);
}

TEST(rollback_is_named)
{
    struct progress p = { .rollback = true };

    show(&p, &(struct situation){ .replicas = 1, .tasks = { TASK(1, NEW) } });
    ck_assert_str_eq(p.lines[0].text, "rolling back update: 0 out of 1 tasks");
    ck_assert_uint_eq(p.lines[1].step, TASK_STEP_RUNNING); /* the bar runs backwards */
}

TEST(bars)
{
    char bar[32];

    progress_bar(bar, sizeof(bar), 0, 9, 9);
    ck_assert_str_eq(bar, "[>         ]");
    progress_bar(bar, sizeof(bar), 4, 9, 9);
    ck_assert_str_eq(bar, "[====>     ]");
    progress_bar(bar, sizeof(bar), 12, 9, 9);
    ck_assert_str_eq(bar, "[=========>]");
}
