/* Measures tasks in made-up cgroups of version 2, as systemd names them. The files and the loop are
 * the test's own. test/cluster/test_usage.sh has the real ones. */
#include <sched.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agentd/tasks/usage.h"
#include "test/lib/unit.h"

#define ROOT "/sys/fs/cgroup"
#define GROUP ROOT "/docker-c1.scope"

FILE_NEEDS("root");

static struct arena a;
static struct task_table table;
static struct usage *u;
static uint64_t now_ms, due_ms;
static loop_timer_fn *due;

uint64_t loop_now_ms(const struct loop *l)
{
    (void)l;
    return now_ms;
}

void loop_timer_set(struct loop *l, struct loop_timer *t, uint64_t at_ms, loop_timer_fn *fn,
                    void *ctx)
{
    (void)l, (void)t, (void)ctx;
    due_ms = at_ms;
    due = fn;
}

void loop_timer_cancel(struct loop *l, struct loop_timer *t)
{
    (void)l, (void)t;
}

static void put(const char *path, const char *text)
{
    FILE *f = fopen(path, "we");

    ck_assert_msg(f != NULL && fputs(text, f) >= 0 && fclose(f) == 0, "%s", path);
}

static void set_kills(int of_task, int of_host)
{
    put(GROUP "/memory.events", arena_printf(&a, "oom 9\noom_kill %d\n", of_task));
    put(ROOT "/vmstat", arena_printf(&a, "pgfault 9\noom_kill %d\n", of_host));
}

static void setup(void)
{
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    ck_assert_int_eq(mount("test", ROOT, "tmpfs", 0, NULL), 0);
    ck_assert_int_eq(mkdir(GROUP, 0700), 0);
    put(ROOT "/cgroup.controllers", "");
    put(ROOT "/list", "0::/docker-c1.scope/inner\n");
    put(GROUP "/cgroup.freeze", "0\n");
    put(GROUP "/cpu.stat", "usage_usec 70\nuser_usec 1\n");
    put(GROUP "/memory.current", "1000\n");
    put(GROUP "/memory.stat", "anon 1\ninactive_file 300\nactive_file 2\n");
    set_kills(0, 0);
    ck_assert_int_eq(mount(ROOT "/vmstat", "/proc/vmstat", NULL, MS_BIND, NULL), 0);
    ck_assert_int_eq(mount(ROOT "/list", "/proc/self/cgroup", NULL, MS_BIND, NULL), 0);
    table = (struct task_table){ 0 };
    u = usage_new(NULL, &table);
}

static void teardown(void)
{
    usage_free(u);
    arena_deinit(&a);
}

FIXTURE(setup, teardown);

static struct task_entry *add_task(int64_t started_at_ns)
{
    struct task_entry *en = ARENA_NEW(&a, struct task_entry);

    (void)snprintf(en->id, sizeof(en->id), "%025zu", table.count);
    en->assignment = MESSAGE_NEW(&a, task_assignment);
    en->assignment->task = MESSAGE_NEW(&a, task);
    en->assignment->task->service_id = (char *)"abcdefghijklmnopqrstuvwxy";
    en->task.state = SKEP__TASK_STATE__TASK_RUNNING;
    en->task.container = (struct container_facts){
        .phase = CONTAINER_RUNNING, .id = "c1", .pid = getpid(), .started_at_ns = started_at_ns
    };
    LIST_ADD(&a, table.count, table.entries, en);
    return en;
}

static Skep__NodeHealth report_after(int slices)
{
    Skep__NodeHealth health = SKEP__NODE_HEALTH__INIT;

    for (int i = 0; i < slices; i++) {
        now_ms = due_ms;
        due(u, now_ms);
    }
    usage_report(u, &a, &health);
    return health;
}

TEST(an_adopted_task_counts_from_now_on_and_is_remembered_for_a_while)
{
    add_task(1);
    set_kills(4, 4);
    ck_assert_uint_eq(report_after(1).n_memory_kills, 0);
    ck_assert_uint_eq(report_after(0).services[0]->memory_bytes, 700);
    set_kills(5, 5);
    put(GROUP "/cpu.stat", "usage_usec 75\n");
    ck_assert_uint_eq(report_after(1).memory_kills[0]->count, 5);
    set_kills(6, 6);
    ck_assert_uint_eq(report_after(1).n_memory_kills, 1);
    table.count = 0;
    ck_assert_uint_eq(report_after(30).memory_kills[0]->age_ms, 60000);
    ck_assert_uint_eq(report_after(0).services[0]->cpu_us, 5);
    ck_assert_uint_eq(report_after(0).services[0]->memory_bytes, 0);
    ck_assert_uint_eq(report_after(150).n_memory_kills, 0);
    ck_assert_uint_eq(report_after(0).n_services, 0);
}

TEST(many_tasks_are_read_in_slices)
{
    for (int i = 0; i < 1000; i++)
        add_task(INT64_MAX);
    set_kills(1, 1000);
    ck_assert_uint_eq(report_after(1).services[0]->cpu_us, 700);
    ck_assert_uint_eq(report_after(0).services[0]->memory_bytes, 0);
    ck_assert_uint_eq(report_after(99).services[0]->memory_bytes, 700000);
    ck_assert_uint_eq(report_after(0).n_memory_kills, 64);
}

static const struct {
    int counted, of_host, exit_code;
    bool flag;
    uint32_t want;
} ends[] = {
    { 0, 1, 137, true, 1 },  /* the main process */
    { 1, 1, 137, true, 1 },  /* which the cgroup has already shown */
    { 1, 2, 137, true, 2 },  /* after a child */
    { 0, 1, 137, false, 1 }, /* without the engine's event */
    { 0, 1, 0, true, 1 },    /* a child, just before the end */
    { 0, 0, 137, false, 0 }, /* docker kill */
    { 0, 1, 1, false, 0 },   /* somebody else's */
};

TEST_LOOP(a_kill_at_the_end_counts_once, 0, ARRAY_LEN(ends))
{
    struct task_entry *en = add_task(INT64_MAX);

    set_kills(ends[_i].counted, ends[_i].of_host);
    (void)report_after(1);
    en->task.reason = REASON(EXITED);
    en->task.container.phase = CONTAINER_EXITED;
    en->task.container.exit_code = ends[_i].exit_code;
    en->task.container.oom_killed = ends[_i].flag;
    usage_note_end(u, en);
    Skep__NodeHealth h = report_after(1);

    ck_assert_uint_eq(h.n_memory_kills > 0 ? h.memory_kills[0]->count : 0, ends[_i].want);
}
