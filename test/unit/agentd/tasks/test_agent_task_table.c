#include "agentd/tasks/core/task_table.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "test/lib/unit.h"

static struct task_table r;
static struct arena arena;
static struct task_table_change *changes;
static size_t count;
static char text[512];

static void setup(void)
{
    memset(&r, 0, sizeof(r));
    arena = (struct arena){ 0 };
}

static void teardown(void)
{
    task_table_deinit(&r);
    arena_deinit(&arena);
}

static char *id_of(char c)
{
    char *id = arena_alloc(&arena, ID_CHARS + 1);

    memset(id, c, ID_CHARS);
    return id;
}

static Skep__TaskAssignment *task(char c, Skep__TaskState reported)
{
    Skep__TaskAssignment *a = ARENA_NEW(&arena, Skep__TaskAssignment);

    skep__task_assignment__init(a);
    a->task = ARENA_NEW(&arena, Skep__Task);
    skep__task__init(a->task);
    a->task->id = id_of(c);
    a->task->status = ARENA_NEW(&arena, Skep__TaskStatus);
    skep__task_status__init(a->task->status);
    a->task->status->state = reported;
    a->task->status->container = ARENA_NEW(&arena, Skep__ContainerStatus);
    skep__container_status__init(a->task->status->container);
    return a;
}

/* tasks: one letter per task. Applies and describes the changes: "+a ~b -c". */
static const char *apply(const char *tasks, const char *removed, bool complete, bool more)
{
    Skep__AssignmentsResponse resp = SKEP__ASSIGNMENTS_RESPONSE__INIT;
    size_t at = 0;

    resp.complete = complete;
    resp.more = more;
    resp.tasks = arena_array(&arena, 64, sizeof(resp.tasks[0]));
    resp.removed_tasks = arena_array(&arena, 64, sizeof(resp.removed_tasks[0]));
    for (; *tasks != '\0'; tasks++)
        resp.tasks[resp.n_tasks++] = task(*tasks, SKEP__TASK_STATE__TASK_ASSIGNED);
    for (; *removed != '\0'; removed++)
        resp.removed_tasks[resp.n_removed_tasks++] = id_of(*removed);
    task_table_apply(&r, &resp, &arena, &changes, &count);
    text[0] = '\0';
    for (size_t i = 0; i < count; i++) {
        struct task_entry *en = changes[i].entry;

        if (changes[i].type == TASK_TABLE_ADDED)
            task_init(&en->task, en->assignment->task->status, CONTAINER_ABSENT, "");
        if (changes[i].type == TASK_TABLE_GONE)
            en->task.unassigned = true;
        at += (size_t)snprintf(text + at, sizeof(text) - at, "%c%c", "+~-"[changes[i].type],
                               en -> id[0]);
    }
    return text;
}

FIXTURE(setup, teardown);

/* proto/dispatcher.proto: a complete set forgets what is not in it, but only once all of it has
 * come; differences only add and remove what they name. */
TEST(applies_sets_and_differences)
{
    ck_assert_str_eq(apply("ba", "", true, false), "+a+b");
    ck_assert_str_eq(apply("c", "", false, false), "+c");
    ck_assert_str_eq(apply("b", "", false, false), "~b");
    ck_assert_str_eq(apply("", "cx", false, false), "-c");
    ck_assert_str_eq(apply("", "c", false, false), ""); /* is going already */
    ck_assert_str_eq(apply("a", "", true, true), "~a");
    ck_assert_str_eq(apply("d", "", false, true), "+d");
    ck_assert_str_eq(apply("e", "", false, false), "+e-b"); /* the set ended without b */
    ck_assert(r.complete);
}

/* The connection broke within a complete set: nothing may be forgotten for its sake. */
TEST(half_a_complete_set_forgets_nothing)
{
    (void)apply("abc", "", true, false);
    ck_assert_str_eq(apply("a", "", true, true), "~a");
    task_table_expect_complete(&r);
    ck_assert_str_eq(apply("d", "", false, false), "+d");
    ck_assert_str_eq(apply("abd", "", true, false), "~a~b~d-c");
}

TEST(bad_ids_are_ignored)
{
    Skep__AssignmentsResponse resp = SKEP__ASSIGNMENTS_RESPONSE__INIT;
    Skep__TaskAssignment *a = task('a', SKEP__TASK_STATE__TASK_ASSIGNED), none, *list[2];

    skep__task_assignment__init(&none);
    a->task->id = (char *)"../../etc";
    list[0] = a;
    list[1] = &none;
    resp.tasks = list;
    resp.n_tasks = 2;
    resp.complete = true;
    task_table_apply(&r, &resp, &arena, &changes, &count);
    ck_assert_uint_eq(count, 0);
    ck_assert_uint_eq(r.count, 0);
}

static struct task_entry *assign_slot(char c, uint64_t slot, uint32_t phase)
{
    Skep__AssignmentsResponse resp = SKEP__ASSIGNMENTS_RESPONSE__INIT;
    Skep__TaskAssignment *a = task(c, SKEP__TASK_STATE__TASK_ASSIGNED);

    a->task->slot = slot;
    resp.tasks = &a;
    resp.n_tasks = 1;
    task_table_apply(&r, &resp, &arena, &changes, &count);
    struct task_entry *en = task_table_find(&r, a->task->id);
    en->task.container.phase = phase;
    return en;
}

TEST(a_slot_has_one_container_at_a_time)
{
    (void)apply("", "", true, false);
    struct task_entry *old = assign_slot('a', 1, CONTAINER_RUNNING);
    struct task_entry *next = assign_slot('b', 1, CONTAINER_CREATED);

    ck_assert(!task_table_place_taken(&r, next)); /* nobody told the old one to stop: start-first */
    old->task.desired = SKEP__TASK_STATE__TASK_SHUTDOWN;
    ck_assert(task_table_place_taken(&r, next));
    ck_assert(!task_table_place_taken(&r, assign_slot('c', 2, CONTAINER_CREATED)));
    next = assign_slot('b', 2, CONTAINER_CREATED); /* told anew, with another slot */
    ck_assert(!task_table_place_taken(&r, next));
    next = assign_slot('b', 1, CONTAINER_CREATED);
    ck_assert(task_table_place_taken(&r, next));
    task_table_remove(&r, old);
    ck_assert(!task_table_place_taken(&r, next));
}

TEST(secrets_come_and_go)
{
    Skep__AssignmentsResponse resp = SKEP__ASSIGNMENTS_RESPONSE__INIT;
    Skep__Secret secret = SKEP__SECRET__INIT, *secrets[] = { &secret };
    Skep__SecretSpec spec = SKEP__SECRET_SPEC__INIT;
    Skep__Config config = SKEP__CONFIG__INIT, *configs[] = { &config };
    char *removed[] = { (char *)"s" };

    secret.id = (char *)"s";
    secret.spec = &spec;
    spec.data = (ProtobufCBinaryData){ 3, (uint8_t *)"abc" };
    config.id = (char *)"c";
    resp.complete = true;
    resp.secrets = secrets;
    resp.n_secrets = 1;
    resp.configs = configs;
    resp.n_configs = 1;
    task_table_apply(&r, &resp, &arena, &changes, &count);
    spec.data.data = (uint8_t *)"xyz"; /* its own copy */
    ck_assert_int_eq(memcmp(task_table_secret(&r, "s")->spec->data.data, "abc", 3), 0);
    ck_assert_ptr_nonnull(task_table_config(&r, "c"));
    skep__assignments_response__init(&resp);
    resp.removed_secrets = removed;
    resp.n_removed_secrets = 1;
    task_table_apply(&r, &resp, &arena, &changes, &count);
    ck_assert_ptr_null(task_table_secret(&r, "s"));
    skep__assignments_response__init(&resp);
    resp.complete = true;
    task_table_apply(&r, &resp, &arena, &changes, &count);
    ck_assert_ptr_null(task_table_config(&r, "c"));
}

static size_t report(Skep__TaskStatusRequest *req)
{
    skep__task_status_request__init(req);
    return task_table_report(&r, &arena, req);
}

/* Latest wins per task; what was not acknowledged is sent again; what changed in flight as well. */
TEST(reports_until_acknowledged)
{
    Skep__TaskStatusRequest req;
    struct task_entry *a;

    (void)apply("ab", "", true, false);
    a = task_table_find(&r, id_of('a'));
    ck_assert(!task_table_has_reports(&r)); /* nothing the managers do not know */
    task_entry_touch(a, 5);
    task_entry_touch(a, 6);
    ck_assert(task_table_has_reports(&r));
    ck_assert_uint_eq(report(&req), 1);
    ck_assert_str_eq(req.updates[0]->task_id, a->id);
    ck_assert_int_eq(req.updates[0]->status->timestamp, 6);
    ck_assert(!task_table_has_reports(&r));
    task_table_report_done(&r, false);
    ck_assert_uint_eq(report(&req), 1);
    task_entry_touch(a, 7);
    task_table_report_done(&r, true);
    ck_assert_uint_eq(report(&req), 1);
    ck_assert_int_eq(req.updates[0]->status->timestamp, 7);
    task_table_report_done(&r, true);
    ck_assert_uint_eq(report(&req), 0);
}

/* After a new session only statuses that differ from what the managers have are sent. */
TEST(complete_sets_show_what_managers_missed)
{
    Skep__TaskStatusRequest req;
    struct task_entry *b;

    (void)apply("ab", "", true, false);
    b = task_table_find(&r, id_of('b'));
    b->task.state = SKEP__TASK_STATE__TASK_RUNNING;
    task_entry_touch(b, 1);
    ck_assert_uint_eq(report(&req), 1);
    task_table_report_done(&r, true);
    (void)apply("ab", "", true, false); /* a new leader that knows b as ASSIGNED */
    ck_assert_uint_eq(report(&req), 1);
    ck_assert_str_eq(req.updates[0]->task_id, b->id);
}

TEST(unassigned_tasks_report_nothing)
{
    Skep__TaskStatusRequest req;

    (void)apply("a", "", true, false);
    task_entry_touch(task_table_find(&r, id_of('a')), 1);
    (void)apply("", "a", false, false);
    ck_assert_uint_eq(report(&req), 0);
}

TEST(reports_come_in_batches)
{
    static Skep__Task any_task = SKEP__TASK__INIT;
    Skep__TaskStatusRequest req;
    char id[ID_CHARS + 1];

    for (unsigned i = 0; i < TASK_TABLE_REPORT_MAX + 10; i++) {
        struct task_entry *en;

        (void)snprintf(id, sizeof(id), "t%024u", i);
        en = task_table_add(&r, id);
        task_init(&en->task, NULL, CONTAINER_ABSENT, "");
        en->assignment = xcalloc(1, sizeof(*en->assignment));
        skep__task_assignment__init(en->assignment);
        en->assignment->task = &any_task;
        task_entry_touch(en, 1);
    }
    ck_assert_uint_eq(report(&req), TASK_TABLE_REPORT_MAX);
    ck_assert(task_table_has_reports(&r));
    task_table_report_done(&r, true);
    ck_assert_uint_eq(report(&req), 10);
}

TEST(entries_are_limited)
{
    char id[ID_CHARS + 1];

    for (unsigned i = 0; i < TASK_TABLE_TASKS_MAX; i++) {
        (void)snprintf(id, sizeof(id), "t%024u", i);
        ck_assert_ptr_nonnull(task_table_add(&r, id));
    }
    ck_assert_ptr_null(task_table_add(&r, id_of('z')));
}
