/* The orchestrators' stories: test/data/orchestrator/, one file per story and per source file's
 * rules. REWRITE=1 writes what happened into the files, for review as a diff. */
#include <dirent.h>
#include <stdlib.h>
#include <string.h>

#include "common/model/level.h"
#include "managerd/tasks/core/orchestrator/orchestrator.h"
#include "managerd/tasks/core/orchestrator/rules/rules.h"
#include "test/lib/core_rig.h"
#include "test/lib/orchestrator_script.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"
#include "test/sim/cluster_internal.h"

#define FOLDER "test/data/orchestrator"
enum { FILES_MAX = 256, FILE_BYTES_MAX = 1 << 20 };

static char *files[FILES_MAX];
static int file_count;

static int compare(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void find_files(void)
{
    DIR *dir = opendir(FOLDER);
    const struct dirent *entry;

    while (dir != NULL && (entry = readdir(dir)) != NULL && file_count < FILES_MAX) {
        size_t size = strlen(entry->d_name);

        if (size > 4 && strcmp(entry->d_name + size - 4, ".txt") == 0)
            files[file_count++] = xasprintf("%s/%s", FOLDER, entry->d_name);
    }
    if (dir != NULL)
        closedir(dir);
    qsort(files, (size_t)file_count, sizeof(files[0]), compare);
}

FILE_FIXTURE(find_files, NULL);

/* The first line that differs, for the message. */
static int first_difference(const char *a, const char *b, char line[256])
{
    int number = 1;
    const char *start = b;

    for (; *a == *b && *a != '\0'; a++, b++) {
        if (*b == '\n') {
            number++;
            start = b + 1;
        }
    }
    (void)snprintf(line, 256, "%.*s", (int)strcspn(start, "\n"), start);
    return number;
}

static void rewrite(const char *path, const struct buf *out)
{
    CLEANUP_FILE FILE *f = fopen(path, "w");

    ck_assert_ptr_nonnull(f);
    ck_assert_uint_eq(fwrite(out->data, 1, out->size, f), out->size);
}

TEST_LOOP(stories_go_as_written, 0, file_count)
{
    CLEANUP_BUF struct buf file = BUF_INIT(FILE_BYTES_MAX), out = BUF_INIT(FILE_BYTES_MAX);
    struct err e = { 0 };
    char line[256];

    ck_assert_msg(orchestrator_script_run(files[_i], &file, &out, &e) == 0, "%s", e.message);
    if (getenv("REWRITE") != NULL)
        rewrite(files[_i], &out);
    else if (strcmp(buf_str(&file), buf_str(&out)) != 0) {
        int number = first_difference(buf_str(&file), buf_str(&out), line);

        ck_abort_msg("%s:%d: happened: %s", files[_i], number, line);
    }
}

/* Thousands of nodes may come back one by one: a big service is not looked at for each. */
TEST(changed_nodes_are_gathered)
{
    enum { NODES = 200, CHANGES = 20 };
    struct orchestrator *o = orchestrator_new();
    struct core_rig r;
    char id[16];

    core_rig_init(&r, &orchestrator_ops, o);
    core_rig_start(&r);
    for (int i = 0; i < NODES; i++) {
        (void)snprintf(id, sizeof(id), "n%d", i);
        core_rig_add(&r, fixture_node(&r.f, id, id));
    }
    Skep__Service *everywhere = fixture_service(&r.f, "s", "s", 1);
    Skep__GlobalMode global = SKEP__GLOBAL_MODE__INIT;
    everywhere->spec->mode_case = SKEP__SERVICE_SPEC__MODE_GLOBAL;
    everywhere->spec->global = &global;
    core_rig_add(&r, everywhere);
    (void)core_rig_run(&r);
    ck_assert_uint_eq(store_service_task_count(r.f.s, "s"), NODES);
    r.now_ms += 1000;
    uint64_t before = o->pass_count, wake_ms = 0;
    for (int i = 0; i < CHANGES; i++) {
        (void)snprintf(id, sizeof(id), "n%d", i);
        Skep__Node *n = fixture_edit(&r.f, SKEP__KIND__KIND_NODE, id);
        n->spec->availability = SKEP__NODE_AVAILABILITY__AVAILABILITY_PAUSE;
        core_rig_update(&r, n);
        wake_ms = core_rig_run(&r);
    }
    ck_assert_uint_eq(o->pass_count, before + 1);
    ck_assert_uint_gt(wake_ms, r.now_ms);
    r.now_ms = wake_ms;
    ck_assert_uint_eq(core_rig_run(&r), CORE_NEVER);
    ck_assert_uint_eq(o->pass_count, before + 2);
    orchestrator_free(o);
    core_rig_deinit(&r);
}

/* Neither is it for each of its tasks that end one by one. */
TEST(ended_tasks_are_gathered)
{
    enum { TASKS = 1000, ENDS = 20 };
    struct orchestrator *o = orchestrator_new();
    struct core_rig r;

    core_rig_init(&r, &orchestrator_ops, o);
    core_rig_start(&r);
    core_rig_add(&r, fixture_service(&r.f, "s", "s", TASKS));
    (void)core_rig_run(&r);
    r.now_ms += 1000;
    uint64_t before = o->pass_count, wake_ms = 0;
    const ProtobufCMessage *t = store_first(r.f.s, SKEP__KIND__KIND_TASK);
    char ids[ENDS][ID_CHARS + 1];
    for (int i = 0; i < ENDS; i++, t = store_next(r.f.s, t))
        (void)snprintf(ids[i], sizeof(ids[i]), "%s", object_id(t));
    for (int i = 0; i < ENDS; i++) {
        core_rig_delta(&r, ids[i], 0, SKEP__TASK_STATE__TASK_FAILED);
        wake_ms = core_rig_run(&r);
    }
    ck_assert_uint_le(o->pass_count, before + 3); /* the first, with its result */
    ck_assert_uint_gt(wake_ms, r.now_ms);
    r.now_ms = wake_ms;
    (void)core_rig_run(&r);
    ck_assert_uint_ge(store_service_task_count(r.f.s, "s"), TASKS + ENDS); /* all replaced */
    orchestrator_free(o);
    core_rig_deinit(&r);
}

/* A plan's speed depends on this: its agents answer every change at once. */
TEST(a_batch_of_changes_takes_one_pass)
{
    struct orchestrator *o = orchestrator_new();
    struct core_rig r;

    core_rig_init(&r, &orchestrator_ops, o);
    r.batch_ms = 100;
    core_rig_add(&r, fixture_service(&r.f, "s", "s", 1));
    ck_assert_uint_eq(core_rig_run(&r), r.now_ms + r.batch_ms);
    struct id task = id_from_str(object_id(store_first(r.f.s, SKEP__KIND__KIND_TASK)));

    core_rig_delta(&r, task.s, 0, SKEP__TASK_STATE__TASK_FAILED);
    r.now_ms = core_rig_run(&r);
    ck_assert_uint_eq(o->pass_count, 1);
    (void)core_rig_run(&r);
    ck_assert_uint_eq(o->pass_count, 2);
    ck_assert_uint_eq(store_service_task_count(r.f.s, "s"), 2);
    orchestrator_free(o);
    core_rig_deinit(&r);
}

/* Runs until there is nothing to do now. */
static uint64_t settle(struct core_rig *r)
{
    uint64_t wake_ms;

    do
        wake_ms = core_rig_run(r);
    while (wake_ms <= r->now_ms);
    return wake_ms;
}

static void end_task(struct core_rig *r, uint64_t slot)
{
    struct store_iter it;
    const Skep__Task *t = store_slot_tasks(r->f.s, "s", slot, &it);
    char id[ID_CHARS + 1];

    (void)snprintf(id, sizeof(id), "%s", t->id);
    core_rig_delta(r, id, 0, SKEP__TASK_STATE__TASK_SHUTDOWN);
}

/* Removing a service of very many tasks leaves the leader time for all else. */
TEST(removed_tasks_are_swept_in_pieces)
{
    enum { TASKS = ORCHESTRATOR_SWEEP_TASKS + 10 };
    struct orchestrator *o = orchestrator_new();
    struct core_rig r;
    struct store_iter it;

    core_rig_init(&r, &orchestrator_ops, o);
    core_rig_start(&r);
    core_rig_add(&r, fixture_service(&r.f, "s", "s", TASKS));
    (void)settle(&r);
    for (uint64_t slot = 1; slot <= TASKS; slot++)
        core_rig_delta(&r, store_slot_tasks(r.f.s, "s", slot, &it)->id, 0,
                       SKEP__TASK_STATE__TASK_RUNNING);
    core_rig_remove(&r, SKEP__KIND__KIND_SERVICE, "s");
    (void)settle(&r);
    ck_assert_uint_eq(store_desired_count(r.f.s, SKEP__TASK_STATE__TASK_REMOVE), TASKS);

    r.now_ms += 1000;
    end_task(&r, TASKS);
    ck_assert_uint_eq(core_rig_decide(&r), r.now_ms);
    ck_assert_uint_eq(store_tx_action_count(r.f.tx), 0); /* it is in the next piece */
    (void)core_rig_decide(&r);
    ck_assert_uint_eq(store_tx_action_count(r.f.tx), 1);
    store_tx_clear(r.f.tx); /* and was refused */
    orchestrator_ops.on_result(o, -ERR_BUSY);
    r.now_ms = settle(&r);
    (void)settle(&r);
    ck_assert_uint_eq(store_service_task_count(r.f.s, "s"), TASKS - 1);

    for (uint64_t slot = 1; slot < TASKS; slot++)
        end_task(&r, slot);
    for (uint64_t wake_ms; (wake_ms = settle(&r)) != CORE_NEVER;)
        r.now_ms = wake_ms;
    ck_assert_uint_eq(store_service_task_count(r.f.s, "s"), 0);
    orchestrator_free(o);
    core_rig_deinit(&r);
}

/* A big service that was scaled up is left alone while its tasks start, unless the store has
 * refused them (_i == 1). */
TEST_LOOP(a_wave_of_new_tasks_is_revisited_late, 0, 2)
{
    enum { TASKS = 1000 };
    struct orchestrator *o = orchestrator_new();
    struct core_rig r;

    core_rig_init(&r, &orchestrator_ops, o);
    core_rig_start(&r);
    core_rig_add(&r, fixture_service(&r.f, "s", "s", TASKS));
    (void)core_rig_run(&r);
    core_rig_update(&r, fixture_service(&r.f, "s", "s", 2 * TASKS));
    uint64_t wake_ms = core_rig_decide(&r), passes = o->pass_count;

    ck_assert_uint_gt(wake_ms, r.now_ms + 50);
    if (_i == 1)
        store_tx_remove(r.f.tx, SKEP__KIND__KIND_TASK, "none", 0);
    ck_assert_int_eq(core_rig_land(&r), _i == 1 ? -ERR_NOT_FOUND : 0);
    (void)core_rig_run(&r);
    ck_assert_uint_eq(o->pass_count, passes + (uint64_t)_i);
    ck_assert_uint_eq(store_service_task_count(r.f.s, "s"), 2 * TASKS);
    orchestrator_free(o);
    core_rig_deinit(&r);
}

TEST(there_are_stories)
{
    ck_assert_int_gt(file_count, 0); /* run from the top of the tree */
}

/* A story cannot tell this: the update has to arrive between an agent's report and the next pass.
 */
TEST(of_two_outdated_tasks_the_one_that_serves_stays)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__ServiceSpec *spec = spec_service(&a, "web", "update.order=ORDER_START_FIRST");
    struct store_iter it;
    struct id second = { 0 };
    struct world w;

    world_init(&w, 1);
    world_raise_level(&w, LEVEL_NEWEST);
    world_node_add(&w, "a");
    ck_assert_int_eq(world_service_create(&w, spec), 0);
    world_run_ms(&w, 2000);
    spec_set(&spec->base, &a, "task.container.image=unready:2");
    ck_assert_int_eq(world_service_update(&w, "web", spec), 0);
    world_run_ms(&w, 2000);
    for (const Skep__Task *t = store_node_tasks(w.store, "a", &it); t != NULL;
         t = store_iter_next(&it)) {
        world_task_ready(&w, t->id, t->attempt == 2);
        if (t->attempt == 2)
            second = id_from_str(t->id);
    }
    world_agents_tick(&w);
    spec_set(&spec->base, &a, "task.container.image=unready:3");
    ck_assert_int_eq(world_service_update(&w, "web", spec), 0);
    world_run_ms(&w, 2000);
    ck_assert_int_eq(store_task(w.store, second.s)->desired_state, SKEP__TASK_STATE__TASK_RUNNING);
    world_deinit(&w);
}
