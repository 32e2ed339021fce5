/* Tests which kept logs stay, and what a reader gets of them. */
#include <unistd.h>

#include "agentd/logs/reader.h"
#include "common/bytes.h"
#include "common/clock.h"
#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

static char *dir;
static struct log_shelf *shelf;
static int64_t start_ns, lost_ns;
static Skep__KeptLogSelector selector;
static Skep__LogSubscription wanted;
static struct piece served;

static void reopen(void)
{
    if (shelf != NULL)
        log_shelf_release(shelf);
    shelf = log_shelf_new(dir, UINT64_C(6) * 4096); /* six small files */
    shelf->cluster = 1;
}

static void setup(void)
{
    dir = tmpdir_new_in_memory();
    start_ns = clock_wall_ns() - TEXT_NS_PER_S;
    served = (struct piece){ 0 };
    skep__kept_log_selector__init(&selector);
    skep__log_subscription__init(&wanted);
    wanted.kept = &selector;
    wanted.tail = -1;
    reopen();
}

static void teardown(void)
{
    log_shelf_release(TAKE_PTR(shelf));
    tmpdir_remove(dir);
}

FIXTURE(setup, teardown);

/* Adds a file with a line for each letter, whose code is also its time. */
static void add(const char *service, uint64_t version, const char *letters)
{
    Skep__LogOrigin o = SKEP__LOG_ORIGIN__INIT;
    struct piece p = { .cluster = 1, .version = version, .origin = &o };
    uint8_t lines[200] = { 0 };

    o.task_id = (char *)"0000000000000000000000001";
    o.service_name = (char *)service;
    p.first_ns = start_ns + letters[0];
    for (; *letters != '\0'; letters++, p.size += PIECE_LINE_HEAD_BYTES + 2) {
        p.last_ns = start_ns + *letters;
        put_u64(lines + p.size, (uint64_t)p.last_ns);
        put_u32(lines + p.size + 8, 1);
        put_u32(lines + p.size + 12, 1);
        lines[p.size + PIECE_LINE_HEAD_BYTES] = (uint8_t)*letters;
    }
    ck_assert_int_eq(log_shelf_add(shelf, &p, lines, NULL), 0);
}

static void on_read(void *ctx)
{
    loop_stop(((struct kept_reader *)ctx)->owner);
}

/* An error adds "!" to the letters. */
static void expect_letters(const char *letters)
{
    struct kept_reader *r = xcalloc(1, sizeof(*r));
    char got[64] = "", *end = got;

    r->owner = loop_new(NULL);
    r->shelf = log_shelf_share(shelf);
    r->m = &wanted;
    if (served.last_ns != 0)
        LIST_ADD(&r->arena, r->live_count, r->live, &served);
    ck_assert(job_launch(r->owner, kept_reader_run, on_read, r, NULL) != NULL);
    ck_assert_int_eq(loop_run(r->owner, NULL), 0);
    for (const struct line *l = r->lines; l != NULL; l = l->next)
        *end++ = (char)l->data[0];
    *end = r->error.code != 0 ? '!' : '\0';
    lost_ns = r->note_count > 0 ? r->notes[0]->lost_until : 0;
    loop_free(r->owner);
    kept_reader_free(r);
    ck_assert_str_eq(got, letters);
}

TEST(a_crash_loop_pushes_out_only_itself)
{
    char *web = (char *)"web";

    add("db", 1, "a");
    add("web", 1, "b");
    for (char line[] = "c"; line[0] <= 'z'; line[0]++)
        add("web", 2, line);
    reopen();
    expect_letters("abwxyz");
    selector.service_names = &web;
    selector.n_service_names = 1;
    expect_letters("bwxyz");
    ck_assert_int_eq(lost_ns, start_ns + 'v');
}

TEST(too_many_files_cost_the_service_with_most)
{
    const struct piece all[] = { { .service = 1, .size = 1 << 20 },
                                 { .service = 2 },
                                 { .service = 2 } };

    ck_assert_uint_eq(piece_choose_victim(all, 3, true), 1);
    ck_assert_uint_eq(piece_choose_victim(all, 3, false), 0);
}

TEST(the_tail_counts_lines_that_pass)
{
    add("web", 1, "abc");
    add("web", 1, "def");
    add("web", 1, "ghi");
    wanted.until = start_ns + 'g';
    wanted.tail = 3;
    expect_letters("efg");
    wanted.contains = (char *)"B";
    expect_letters("b");
}

TEST(lines_from_the_engine_are_not_repeated)
{
    add("web", 1, "abcde");
    served = (struct piece){ .first_ns = start_ns + 'd', .last_ns = INT64_MAX };
    wanted.since = start_ns + 'b';
    expect_letters("bc");
}

TEST(erased_lines_are_not_kept_again)
{
    add("web", 1, "a");
    selector.erase = true;
    expect_letters("");
    selector.erase = false;
    reopen();
    add("web", 1, "b");
    start_ns = clock_wall_ns();
    add("web", 1, "c");
    expect_letters("c");
}

TEST(damage_is_reported_and_costs_one_file)
{
    CLEANUP_FREE char *path = xasprintf("%s/1", shelf->folder);

    add("web", 1, "abcdef");
    add("web", 1, "g");
    ck_assert_int_eq(truncate(path, 150), 0);
    ck_assert_int_eq(buf_replace_file(shelf->folder, "3", "garbage", NULL), 0);
    reopen();
    expect_letters("g");
    ck_assert_int_eq(lost_ns, start_ns + 'f');
    tmpdir_empty(dir);
    add("web", 1, "h");
    expect_letters("h");
    reopen();
    expect_letters("h");
    ck_assert_int_eq(lost_ns, start_ns + 'g');
}

TEST(old_logs_and_another_clusters_go)
{
    add("web", 1, "a");
    start_ns -= KEPT_AGE_NS_MAX;
    add("web", 1, "b");
    expect_letters("a");
    shelf->cluster = 2;
    expect_letters("");
    ck_assert_int_eq(rmdir(shelf->folder), 0);
}
