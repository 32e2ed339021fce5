#include "common/linux/needs.h"

#include <semaphore.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "test/lib/unit.h"

static struct loop *loop;
static struct needs needs;
static struct need_list list;
static struct arena arena;
static atomic_int checks;
static atomic_bool installed, hangs;
static sem_t go;
static uint64_t now;

static void setup(void)
{
    loop = loop_new(NULL);
    needs = (struct needs){ 0 }; /* a failed test may have left a check running */
    list.count = 0;
    checks = 0;
    now = 0;
    installed = false;
    ck_assert_int_eq(sem_init(&go, 0, 0), 0);
}

static void teardown(void)
{
    needs_deinit(&needs);
    arena_deinit(&arena);
    loop_free(loop);
}

FIXTURE(setup, teardown);

static int check(const char *name, struct err *e)
{
    checks++;
    if (strcmp(name, "hung") == 0) {
        hangs = true;
        (void)sem_wait(&go);
        hangs = false;
    }
    if (installed || strcmp(name, "present") == 0)
        return 0;
    return err_set(e, strcmp(name, "server") == 0 ? ERR_UNAVAILABLE : ERR_NOT_FOUND,
                   "%s is missing", name);
}

static void on_timer(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    loop_stop(ctx);
}

static void run_for(uint64_t ms)
{
    struct loop_timer timer = { 0 };

    loop_timer_set(loop, &timer, loop_now_ms(loop) + ms, on_timer, loop);
    ck_assert_int_eq(loop_run(loop, NULL), 0);
}

static const char *lacks(void)
{
    return needs_lacks(&needs, now, &arena);
}

static const char *checked(void)
{
    needs_check(&needs, loop, &list, now);
    while (needs.running != NULL)
        run_for(1);
    return lacks();
}

TEST(only_new_and_failed_needs_are_checked_again)
{
    need_add(&list, check, "present", "work");
    need_add(&list, check, "present", "rest");
    ck_assert_ptr_null(lacks());
    ck_assert_str_eq(checked(), "");
    need_add(&list, check, "saw", "cut");
    need_add(&list, check, "glue", "mend");
    ck_assert_str_eq(checked(), "It cannot cut: saw is missing. It cannot mend: glue is missing.");
    installed = true;
    list.count--;
    ck_assert_str_eq(checked(), "It cannot cut: saw is missing.");
    ck_assert_int_eq(checks, 3);
    now += NEEDS_RETRY_MS;
    ck_assert_str_eq(checked(), "");
    ck_assert_int_eq(checks, 4);
}

TEST(a_check_that_does_not_end_is_a_lack)
{
    need_add(&list, check, "hung", "read");
    needs_check(&needs, loop, &list, now);
    needs_check(&needs, loop, &list, now);
    ck_assert_ptr_null(lacks());
    const char *late = needs_lacks(&needs, now + NEEDS_CHECK_MS_MAX, &arena);

    ck_assert_ptr_nonnull(strstr(late, "It cannot read: a file system does not answer"));
    installed = true;
    ck_assert_int_eq(sem_post(&go), 0);
    ck_assert_str_eq(checked(), "");
    ck_assert_int_eq(checks, 1);
}

TEST(a_check_that_hangs_ends_with_its_need)
{
    need_add(&list, check, "hung", "read");
    needs_check(&needs, loop, &list, now);
    while (!hangs)
        run_for(1);
    now += NEEDS_CHECK_MS_MAX;
    list.count = 0;
    needs_check(&needs, loop, &list, now);
    const char *text = lacks();

    ck_assert_int_eq(sem_post(&go), 0);
    while (hangs)
        run_for(1);
    ck_assert_str_eq(text, "");
}

TEST(a_server_is_a_lack_only_after_a_long_outage)
{
    need_add(&list, check, "server", "tell");
    for (int outage = 0; outage < 2; outage++) {
        installed = false;
        for (int ms = 0; ms < NEEDS_OUTAGE_MS; ms += NEEDS_RETRY_MS, now += NEEDS_RETRY_MS)
            ck_assert_str_eq(checked(), "");
        ck_assert_str_eq(checked(), "It cannot tell: server is missing.");
        installed = true;
        now += NEEDS_RETRY_MS;
        ck_assert_str_eq(checked(), "");
        now += NEEDS_RECHECK_MS;
    }
}

TEST(the_list_and_its_text_are_bounded)
{
    for (int i = 0; i <= NEEDS_MAX; i++)
        need_add(&list, check, arena_printf(&arena, "tool %d", i), "work");
    ck_assert_uint_eq(strlen(checked()), NEEDS_TEXT_BYTES_MAX);
    ck_assert_int_eq(checks, NEEDS_MAX);
}

TEST(a_need_is_checked_again_when_its_file_goes)
{
    char path[] = "/tmp/skep-need-XXXXXX";

    ck_assert_int_eq(close(mkstemp(path)), 0);
    for (int look = 0; look < 4; look++) {
        if (look == 2)
            ck_assert_int_eq(unlink(path), 0);
        list.count = 0;
        need_add(&list, check, "present", "work");
        need_watch(&list, path);
        (void)checked();
        ck_assert_int_eq(checks, 1 + look / 2);
    }
}
