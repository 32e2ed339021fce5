/* Tests which volumes lie on which mirror, with the orchestrator, the scheduler, the mover and the
 * keeper. The hosts keep folders on their own disks and on mirrors, as agents do. */
#include <string.h>

#include "common/message.h"
#include "common/model/compose_rules.h"
#include "common/model/level.h"
#include "common/model/mirror.h"
#include "common/model/task.h"
#include "managerd/model/control.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/volume_identity.h"
#include "managerd/plans/core/agents.h"
#include "managerd/store/levels.h"
#include "managerd/volumes/core/inventory.h"
#include "managerd/volumes/core/plan.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"
#include "test/sim/cluster_world.h"

#define MOUNT(n) " task.container.mounts[" #n "]."
#define VOLUME(n, name) MOUNT(n) "type=VOLUME" MOUNT(n) "target=/" #n MOUNT(n) "source=" name
#define DATA VOLUME(0, "data")
#define LABEL(n, key, value)                                                                       \
    " annotations.labels[" #n "].key=" key " annotations.labels[" #n "].value=" value
#define IN_SHOP LABEL(0, STACK_LABEL, "shop")
#define IN_PROJECT IN_SHOP LABEL(1, PROJECT_LABEL, "shop") LABEL(2, PROJECT_LABEL_SERVICE, "db")
#define ANONYMOUS "db.1-data-3f9a1c2e"
#define MIRROR " mirror.size_bytes=1073741824"
#define SHOP_MIRROR IN_SHOP MIRROR " mirror.name=shop"
#define ACTION(name) SKEP__VOLUME_STEP__ACTION__##name
#define AVAILABILITY(name) SKEP__NODE_AVAILABILITY__AVAILABILITY_##name

enum { HOSTS = 3, FOLDERS_MAX = 32 };

/* A volume, or one of its copies. */
struct folder {
    const char *name; /* NULL: unused */
    const char *disk; /* the id of a node or of a mirror */
    const char *copy; /* "" for the volume */
    const char *identity;
    uint64_t generation, writes;
};

static const char *const nodes[HOSTS] = { "n0", "n1", "n2" };
static struct world w;
static struct keeper *keeper;
static struct arena arena;
static struct folder folders[FOLDERS_MAX];
static uint64_t acknowledged, size_bytes; /* of the volume "data" */
static uint64_t returned_ms;              /* when a lost host came back */
static bool mute;                         /* the results of steps get lost */

static char *keep(const char *text)
{
    return arena_strdup(&arena, text);
}

static bool same(const char *a, const char *b)
{
    return a != NULL && strcmp(a, b) == 0;
}

static struct folder *find(const char *disk, const char *name, const char *copy)
{
    for (struct folder *f = folders; f < folders + FOLDERS_MAX; f++) {
        if (same(f->name, name) && same(f->disk, disk) && same(f->copy, copy))
            return f;
    }
    return NULL;
}

static struct folder *make(const char *disk, const char *name, const char *copy)
{
    struct folder *f = find(disk, name, copy);

    if (f != NULL)
        return f;
    for (f = folders; f->name != NULL; f++)
        ck_assert(f + 1 < folders + FOLDERS_MAX);
    *f = (struct folder){ keep(name), keep(disk), keep(copy), "", 0, 0 };
    return f;
}

static bool is_mounted(const char *disk, const char *node)
{
    const Skep__Node *host = mirrors_host(w.store, mirrors_get(w.store, disk));

    return host != NULL && same(host->id, node);
}

/* The host's own volume hides one on a mirror. */
static struct folder *in_engine(const char *node, const char *name)
{
    struct folder *found = find(node, name, "");

    for (struct folder *f = folders; found == NULL && f < folders + FOLDERS_MAX; f++) {
        if (same(f->name, name) && f->copy[0] == '\0' && is_mounted(f->disk, node))
            found = f;
    }
    return found;
}

static struct folder *carry_out(const char *node, const Skep__VolumeStep *step)
{
    const char *disk = step->copy_mirror_id[0] != '\0' ? step->copy_mirror_id : node;
    struct folder *volume =
        in_engine(step->grant != NULL ? step->grant->source_node_id : node, step->volume);
    struct folder *copy = find(disk, step->volume, step->copy_id);

    if (step->action == ACTION(MARK) && volume != NULL) {
        if (volume->identity[0] == '\0')
            volume->identity = keep(id_from_prng(&w.prng).s);
        volume->generation = step->expected->wanted_generation;
    } else if (step->action == ACTION(FETCH) && volume != NULL) {
        copy = make(disk, step->volume, step->copy_id);
        copy->identity = volume->identity;
        copy->generation = volume->generation;
        copy->writes = volume->writes;
    } else if (step->action == ACTION(ACTIVATE) && copy != NULL) {
        if (step->aside_id[0] != '\0' && volume != NULL)
            volume->copy = keep(step->aside_id);
        ck_assert_ptr_null(find(disk, step->volume, ""));
        copy->copy = "";
    } else if (step->action == ACTION(SET_ASIDE) && copy == NULL) {
        if (find(disk, step->volume, "") != NULL)
            find(disk, step->volume, "")->copy = keep(step->copy_id);
    } else if (step->action == ACTION(REMOVE_COPY) && copy != NULL) {
        copy->name = NULL;
    }
    return copy;
}

static Skep__FoundMark *mark_of(struct arena *a, const struct folder *f)
{
    Skep__FoundMark *mark = MESSAGE_NEW(a, found_mark);

    mark->identity = (char *)f->identity;
    mark->generation = f->generation;
    return mark;
}

static void run_steps(const char *node)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__VolumeStepReport report = SKEP__VOLUME_STEP_REPORT__INIT;
    Skep__VolumeStep **steps;
    size_t count = mover_steps(w.mover, node, &a, &steps);

    for (size_t i = 0; i < count; i++) {
        if (steps[i]->copy_mirror_id[0] != '\0' && !is_mounted(steps[i]->copy_mirror_id, node))
            continue;
        const struct folder *copy = carry_out(node, steps[i]);
        Skep__VolumeStepStatus *status = MESSAGE_NEW(&a, volume_step_status);

        status->id = steps[i]->id;
        status->state = SKEP__VOLUME_STEP_STATUS__STATE__DONE;
        status->mark = copy != NULL ? mark_of(&a, copy) : NULL;
        LIST_ADD(&a, report.n_statuses, report.statuses, status);
    }
    if (!mute)
        (void)mover_report(w.mover, node, &report);
}

/* Lists the node's own disk, and `mirror` unless that is NULL. */
static void send_list(const char *node, const char *mirror)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__VolumeInventoryRequest req = SKEP__VOLUME_INVENTORY_REQUEST__INIT;
    struct inventory in = { .node_id = node, .request = &req };
    const struct core_env env = world_env(&w);

    req.since = store_version(w.store);
    req.has_all_copies = req.has_all_anonymous = true;
    if (mirror != NULL)
        LIST_ADD(&a, req.n_mounted_mirrors, req.mounted_mirrors, (char *)mirror);
    for (const struct folder *f = folders; f < folders + FOLDERS_MAX; f++) {
        Skep__InventoryVolume *v = MESSAGE_NEW(&a, inventory_volume);
        Skep__InventoryCopy *c = MESSAGE_NEW(&a, inventory_copy);

        if (f->name == NULL || (!same(node, f->disk) && !same(mirror, f->disk)))
            continue;
        v->name = c->volume = (char *)f->name;
        v->mark = c->mark = mark_of(&a, f);
        v->mirror_id = c->mirror_id = (char *)(same(node, f->disk) ? "" : f->disk);
        v->size_bytes = size_bytes;
        c->id = (char *)f->copy;
        if (f->copy[0] == '\0')
            LIST_ADD(&a, req.n_volumes, req.volumes, v);
        else
            LIST_ADD(&a, req.n_copies, req.copies, c);
    }
    ck_assert_msg(inventory_record(&env, &in, w.tx, &w.e) == 0, "%s", w.e.message);
    if (store_tx_action_count(w.tx) > 0)
        ck_assert_msg(world_apply(&w, w.tx) == 0, "%s", w.e.message);
}

static const Skep__Mirror *the_mirror(void)
{
    const ProtobufCMessage *o = store_first(w.store, SKEP__KIND__KIND_MIRROR);

    while (o != NULL && ((const Skep__Mirror *)o)->removing && store_next(w.store, o) != NULL)
        o = store_next(w.store, o);
    return (const Skep__Mirror *)o;
}

/* Every task that runs must find all that was written before. */
static void write_data(const char *node)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(w.store, node, &it); t != NULL;
         t = store_iter_next(&it)) {
        const struct volume_uses uses = volume_uses_of_task(&a, w.store, t);

        if (!task_is_wanted(t) && w.now_ms - returned_ms < 1000)
            continue; /* it has ended with its host, which has yet to report that */
        for (size_t i = 0; t->status->state == SKEP__TASK_STATE__TASK_RUNNING && i < uses.count;
             i++) {
            const Skep__Volume *v = mirrors_volume_named(w.store, uses.items[i].name);

            if (v != NULL && (!is_mounted(v->mirror_id, node) || find(node, volume_name(v), "")))
                continue; /* an agent holds the task back */
            const char *name = uses.items[i].name, *disk = v != NULL ? v->mirror_id : node;
            const Skep__VolumeMark *mark = volume_expected_on(&a, w.store, name, node);

            if (mark != NULL && mark->identity[0] != '\0' && find(disk, name, "") == NULL)
                continue; /* an agent does not create a lost volume anew */
            struct folder *f = make(disk, name, "");

            if (same(f->name, "data"))
                ck_assert_uint_eq(f->writes++, acknowledged++);
        }
    }
}

static void tick(void)
{
    (void)ideal_agents_keep_mirrors(keeper, w.store);
    for (size_t i = 0; i < HOSTS; i++) {
        const Skep__Mirror *m = the_mirror();

        if (!w.agents[i].connected || store_node(w.store, nodes[i]) == NULL)
            continue;
        write_data(nodes[i]);
        run_steps(nodes[i]);
        send_list(nodes[i], m != NULL && is_mounted(m->id, nodes[i]) ? keep(m->id) : NULL);
    }
    world_wake_cores(&w);
    world_run_ms(&w, WORLD_TICK_MS);
}

static void run_s(int seconds)
{
    for (int i = 0; i < seconds * 1000 / WORLD_TICK_MS; i++)
        tick();
}

static void describe(const char *id, const char *assignments)
{
    Skep__Node *node = (Skep__Node *)message_clone_arena(&arena, &store_node(w.store, id)->base);

    spec_set_all(&node->description->base, &arena, assignments);
    store_tx_update(w.tx, &node->base, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
}

static void setup_at(uint32_t level)
{
    world_init(&w, 1);
    world_raise_level(&w, level);
    world_use_scheduler(&w);
    world_use_mover(&w);
    keeper = keeper_new();
    world_add_core(&w, &keeper_ops, keeper);
    memset(folders, 0, sizeof(folders));
    acknowledged = size_bytes = returned_ms = 0;
    mute = false;
    for (size_t i = 0; i < HOSTS; i++) {
        world_node_add(&w, nodes[i]);
        describe(nodes[i], "engine.version=28 mirrors.room_bytes=10000000000");
    }
}

static void setup(void)
{
    setup_at(LEVEL_NEWEST);
}

static void teardown(void)
{
    world_deinit(&w);
    keeper_free(keeper);
    arena_deinit(&arena);
}

static int try_deploy(const char *name, const char *assignments)
{
    Skep__ServiceSpec *spec = spec_service(&arena, name, assignments);

    return world_service(&w, name) != NULL ? world_service_update(&w, name, spec)
                                           : world_service_create(&w, spec);
}

static void deploy(const char *name, const char *assignments)
{
    ck_assert_msg(try_deploy(name, assignments) == 0, "%s", w.e.message);
}

static void contains(const char *text, const char *part)
{
    ck_assert_msg(strstr(text, part) != NULL, "\"%s\" lacks \"%s\"", text, part);
}

static void refused(const char *name, const char *assignments, const char *why)
{
    ck_assert_msg(try_deploy(name, assignments) < 0, "accepted: %s", assignments);
    contains(w.e.message, why);
}

static const Skep__Volume *volume(const char *name)
{
    const Skep__Volume *v = volume_first_named(w.store, name);

    ck_assert_ptr_nonnull(v);
    ck_assert_ptr_null(volume_next_named(w.store, v));
    return v;
}

static const Skep__Task *newest_task(const char *name)
{
    const Skep__Task *newest = NULL;
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(w.store, world_service(&w, name)->id, &it);
         t != NULL; t = store_iter_next(&it))
        newest = newest == NULL || t->attempt > newest->attempt ? t : newest;
    ck_assert_ptr_nonnull(newest);
    return newest;
}

/* Checks that the data is written to, in one place, and that nothing is left to do. */
static void expect_at_rest(bool mirrored)
{
    uint64_t before = acknowledged;

    run_s(1);
    const Skep__Volume *v = volume("data");

    ck_assert_msg(acknowledged > before, "no writes: %s", newest_task("db")->status->error);
    ck_assert_int_eq(v->mirror_id[0] != '\0', mirrored);
    ck_assert(v->operation == NULL && !v->missing && v->mirror_error[0] == '\0');
    for (size_t i = 0; i < v->n_copies; i++)
        ck_assert(!v->copies[i]->in_engine && !v->copies[i]->removing);
    for (const struct folder *f = folders; f < folders + FOLDERS_MAX; f++) {
        if (same(f->name, "data") && f->copy[0] == '\0')
            ck_assert_str_eq(f->disk, mirrored ? v->mirror_id : v->holder->node_id);
    }
}

static const char *active(void)
{
    return keep(the_mirror()->active_node_id);
}

FIXTURE(setup, teardown);

/* ---- new volumes ---- */

TEST(a_new_volume_waits_for_its_mirror_and_begins_there)
{
    deploy("db", MIRROR DATA);
    world_run_ms(&w, 3000);
    contains(newest_task("db")->status->error, "mirror db is being created");
    ck_assert_ptr_null(volume_first_named(w.store, "data"));
    run_s(3);
    expect_at_rest(true);
    ck_assert_ptr_null(volume("data")->last_move);
}

TEST(jobs_and_readers_follow_the_data)
{
    deploy("db", SHOP_MIRROR DATA);
    deploy("job", SHOP_MIRROR " replicated_job.total_completions=1" VOLUME(0, "work"));
    run_s(3);
    deploy("reader", "replicated.replicas=2" VOLUME(0, "work") MOUNT(0) "read_only=true");
    run_s(3);
    ck_assert_str_eq(volume("work")->mirror_id, the_mirror()->id);
    ck_assert_uint_eq(volume("work")->n_claims, 3);
    ck_assert_int_eq(world_service_remove(&w, "job"), 0);
    run_s(5);
    ck_assert_str_eq(volume("work")->mirror_id, the_mirror()->id);
}

TEST(a_project_starts_where_its_anonymous_volumes_can_be_mirrored)
{
    deploy("other", SHOP_MIRROR DATA " replicated.replicas=1");
    run_s(3);
    deploy("db", IN_PROJECT MIRROR " mirror.name=shop");
    run_s(3);
    ck_assert_str_eq(newest_task("db")->node_id, active());
}

/* Lets a task report an anonymous volume that it has made on the mirror. No host lists it yet. */
static void make_anonymous(void)
{
    deploy("db", IN_PROJECT MIRROR " mirror.name=shop");
    run_s(3);
    Skep__Task *t = (Skep__Task *)message_clone_arena(&arena, &newest_task("db")->base);

    make(the_mirror()->id, ANONYMOUS, "");
    spec_set_all(&t->status->base, &arena, "volumes[0].key=/data volumes[0].value=" ANONYMOUS);
    store_tx_update(w.tx, &t->base, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    world_run_ms(&w, 1000);
    ck_assert_uint_eq(volume(ANONYMOUS)->n_claims, 1);
}

TEST_LOOP(an_anonymous_volume_keeps_its_mirror_before_it_is_listed, 0, 2)
{
    make_anonymous();
    const char *id = keep(the_mirror()->id);

    if (_i == 1)
        ck_assert_int_eq(world_service_remove(&w, "db"), 0);
    world_run_ms(&w, 20000);
    ck_assert_ptr_nonnull(mirrors_named(w.store, "shop"));
    send_list(active(), id);
    run_s(10);
    ck_assert_str_eq(volume(ANONYMOUS)->mirror_id, mirrors_named(w.store, "shop")->id);
    ck_assert_ptr_null(volume(ANONYMOUS)->last_move);
}

/* ---- the mirror's life ---- */

TEST(a_mirror_only_grows_and_a_rollback_works)
{
    deploy("db", MIRROR DATA);
    run_s(3);
    deploy("db", DATA " mirror.size_bytes=2000000000");
    run_s(1);
    ck_assert_int_eq(world_service_update(&w, "db", NULL), 0);
    run_s(1);
    ck_assert_uint_eq(the_mirror()->spec->size_bytes, 2000000000);
    refused("db", DATA " mirror.size_bytes=90000000000", "cannot grow");
}

TEST_LOOP(the_data_outlasts_its_services, 0, 2)
{
    deploy("db", MIRROR DATA);
    run_s(3);
    ck_assert_int_eq(world_service_remove(&w, "db"), 0);
    run_s(20);
    ck_assert(!the_mirror()->removing);
    deploy("db", _i == 0 ? MIRROR DATA : DATA);
    run_s(20);
    expect_at_rest(_i == 0);
    ck_assert(_i == 0 || the_mirror() == NULL || the_mirror()->removing);
}

TEST(a_mirror_goes_with_its_last_volume_and_frees_its_name)
{
    deploy("db", MIRROR DATA);
    run_s(3);
    const char *first = keep(the_mirror()->id);

    ck_assert_int_eq(world_service_remove(&w, "db"), 0);
    run_s(2);
    find(first, "data", "")->name = NULL;
    Skep__VolumeRemoveRequest remove = SKEP__VOLUME_REMOVE_REQUEST__INIT;

    remove.ref = (char *)"data";
    ck_assert_int_eq(world_change(&w, control_volume_remove, &remove.base), 0);
    run_s(1);
    deploy("db", MIRROR);
    run_s(10);
    ck_assert_str_ne(mirrors_named(w.store, "db")->id, first);
    ck_assert(mirrors_get(w.store, first) == NULL || mirrors_get(w.store, first)->removing);
}

TEST_LOOP(a_mirror_goes_only_when_its_host_could_list_it, 0, 2)
{
    const bool has_data = _i == 1;

    deploy("db", MIRROR);
    run_s(3);
    const char *id = keep(the_mirror()->id), *host = active();

    if (has_data)
        make(id, "unrecorded", "");
    for (size_t i = 0; i < HOSTS; i++)
        world_node_connect(&w, nodes[i], false);
    ck_assert_int_eq(world_service_remove(&w, "db"), 0);
    run_s(60);
    world_node_connect(&w, host, true);
    world_run_ms(&w, 1000);
    ck_assert(!the_mirror()->removing);
    run_s(10);
    ck_assert_int_eq(the_mirror()->removing, !has_data);
}

TEST(a_lost_mirror_is_replaced_once_its_data_is_given_up)
{
    Skep__VolumeReleaseRequest release = SKEP__VOLUME_RELEASE_REQUEST__INIT;

    deploy("db", MIRROR DATA);
    run_s(3);
    const char *first = keep(the_mirror()->id), *a = active();
    const char *b = keep(mirror_standby_side(the_mirror())->node_id);

    world_node_connect(&w, b, false);
    world_node_connect(&w, a, false);
    world_node_remove(&w, b);
    world_node_remove(&w, a);
    run_s(60);
    ck_assert_str_eq(mirrors_named(w.store, "db")->id, first);
    contains(newest_task("db")->status->error, "ctl volume release");
    release.ref = (char *)"data";
    ck_assert_int_eq(world_change(&w, control_volume_release, &release.base), 0);
    acknowledged = 0;
    run_s(2);
    ck_assert_str_ne(mirrors_named(w.store, "db")->id, first);
}

/* ---- moving on and off ---- */

TEST(the_line_can_be_added_and_removed)
{
    deploy("db", DATA VOLUME(1, "wal") " volume_standby=1h");
    run_s(5);
    deploy("db", MIRROR DATA VOLUME(1, "wal") " volume_standby=1h");
    run_s(10);
    expect_at_rest(true);
    ck_assert_str_eq(volume("wal")->last_move->id, volume("data")->last_move->id);
    ck_assert_ptr_null(volume_standby(volume("data")));
    deploy("db", MIRROR DATA VOLUME(1, "wal") MOUNT(1) "volume_unmirrored=true");
    run_s(10);
    expect_at_rest(true);
    ck_assert_str_eq(volume("wal")->mirror_id, "");
    world_node_availability(&w, active(), AVAILABILITY(DRAIN));
    run_s(20);
    expect_at_rest(true);
    ck_assert_str_eq(volume("wal")->holder->node_id, active());
    deploy("db", DATA VOLUME(1, "wal"));
    run_s(20);
    expect_at_rest(false);
    ck_assert(the_mirror() == NULL || the_mirror()->removing);
}

TEST(a_first_task_waits_for_the_move)
{
    make("n1", "data", "");
    run_s(1);
    deploy("db", MIRROR DATA);
    run_s(10);
    expect_at_rest(true);
    ck_assert_uint_eq(newest_task("db")->attempt, 1);
}

TEST(data_whose_mirror_is_out_of_reach_is_used_where_it_is)
{
    deploy("other", SHOP_MIRROR);
    run_s(3);
    const char *a = active(), *b = keep(mirror_standby_side(the_mirror())->node_id);

    for (size_t i = 0; i < HOSTS; i++) {
        if (same(nodes[i], a) || same(nodes[i], b))
            world_node_connect(&w, nodes[i], false);
        else
            make(nodes[i], "data", "");
    }
    run_s(1);
    deploy("db", SHOP_MIRROR DATA);
    run_s(5);
    contains(volume("data")->mirror_error, "which is down");
    ck_assert_uint_gt(acknowledged, 0);
}

TEST(data_that_has_outgrown_the_mirror_stays_in_use)
{
    deploy("db", DATA);
    run_s(3);
    deploy("db", MIRROR DATA);
    size_bytes = 2000000000;
    run_s(5);
    contains(volume("data")->mirror_error, "larger size");
    ck_assert_uint_eq(newest_task("db")->attempt, 1);
    deploy("db", DATA " mirror.size_bytes=4000000000");
    run_s(15);
    expect_at_rest(true);
}

/* The cases are: onto the mirror on one node, onto it from another node, and off it; in each phase;
 * and before or after the step whose result gets lost. */
TEST_LOOP(a_failover_during_a_move_loses_nothing, 0, 3 * 4 * 2)
{
    const int way = _i % 3, phase = _i / 3 % 4;
    int ticks = 0;

    deploy("other", SHOP_MIRROR VOLUME(0, "other"));
    run_s(3);
    const char *former = active();

    for (size_t i = 0; i < HOSTS; i++) {
        if (way != 2 && same(nodes[i], former) == (way == 1))
            world_node_availability(&w, nodes[i], AVAILABILITY(PAUSE));
    }
    deploy("db", way == 2 ? SHOP_MIRROR DATA : IN_SHOP DATA);
    run_s(3);
    for (size_t i = 0; i < HOSTS; i++)
        world_node_availability(&w, nodes[i], AVAILABILITY(ACTIVE));
    deploy("db", way == 2 ? IN_SHOP DATA : SHOP_MIRROR DATA);
    while (volume("data")->operation == NULL || (int)volume("data")->operation->phase < phase) {
        ck_assert_int_lt(ticks++, 100);
        tick();
    }
    mute = true;
    if (_i >= 12)
        run_steps(former);
    mute = false;
    world_node_connect(&w, former, false);
    run_s(120);
    ck_assert_str_ne(active(), former);
    if (way != 0 || phase == VOLUME_PHASE(ACTIVATING))
        ck_assert_int_eq(newest_task("db")->status->state, SKEP__TASK_STATE__TASK_RUNNING);
    world_node_connect(&w, former, true);
    returned_ms = w.now_ms;
    run_s(60);
    expect_at_rest(way != 2);
}

/* ---- the inventory ---- */

TEST(only_the_host_that_has_mounted_the_mirror_is_believed)
{
    deploy("db", MIRROR DATA);
    run_s(20);
    const char *former = active(), *id = keep(the_mirror()->id);

    send_list(former, NULL);
    ck_assert(!volume("data")->missing);
    world_node_connect(&w, former, false);
    run_s(10);
    uint64_t version = store_version(w.store);

    send_list(former, id);
    ck_assert_uint_eq(store_version(w.store), version);
    expect_at_rest(true);
    find(id, "data", "")->name = NULL;
    send_list(active(), id);
    ck_assert(volume_is_missing(volume("data")));
}

TEST_LOOP(a_namesake_on_a_host_of_the_mirror_is_set_aside, 0, 2)
{
    deploy("db", MIRROR DATA);
    run_s(3);
    make(_i == 0 ? active() : mirror_standby_side(the_mirror())->node_id, "data", "");
    run_s(3);
    expect_at_rest(true);
    ck_assert_uint_eq(volume("data")->n_copies, 1);
    ck_assert_int_eq(volume("data")->copies[0]->role, VOLUME_ROLE(SUPERSEDED));
}

/* The managers are from before the move onto the mirror, and the data was replaced since. */
TEST(other_data_on_a_mirror_is_recorded_and_keeps_it)
{
    deploy("db", MIRROR DATA);
    run_s(20);
    Skep__Volume *v = (Skep__Volume *)message_clone_arena(&arena, &volume("data")->base);

    v->mirror_id = (char *)"";
    v->mark->identity = keep(id_from_prng(&w.prng).s);
    store_tx_update(w.tx, &v->base, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    send_list(active(), keep(the_mirror()->id));
    ck_assert_int_eq(world_service_remove(&w, "db"), 0);
    world_run_ms(&w, 20000);
    ck_assert_ptr_nonnull(mirrors_named(w.store, "db"));
    ck_assert_int_eq(volume("data")->loss, SKEP__VOLUME_LOSS__LOSS_OTHER);
}

/* The agent puts an archive onto the host's own disk unless the volume exists. */
TEST(an_archive_can_replace_a_volume_that_the_mirror_has_lost)
{
    Skep__VolumeRestoreRequest restore = SKEP__VOLUME_RESTORE_REQUEST__INIT;

    deploy("db", MIRROR DATA);
    run_s(20);
    find(the_mirror()->id, "data", "")->name = NULL;
    send_list(active(), keep(the_mirror()->id));
    ck_assert(volume_is_missing(volume("data")));
    make(active(), "data", "")->writes = acknowledged;
    run_s(1);
    restore.name = (char *)"data";
    restore.node_id = (char *)active();
    ck_assert_msg(world_change(&w, control_volume_restore, &restore.base) == 0, "%s", w.e.message);
    run_s(15);
    expect_at_rest(true);
}

/* ---- refusals ---- */

TEST(a_mirror_needs_level_6)
{
    teardown();
    setup_at(LEVEL_5);
    describe("n1", "mirrors.lack=nomodule");
    describe("n2", "mirrors.lack=nomodule");
    /* The replica refuses the request's result, and no other advice comes before that. */
    deploy("db", MIRROR DATA);
    store_tx_update(w.tx, &world_service(&w, "db")->base, 0, 0);
    ck_assert_int_eq(store_tx_fit(w.tx, LEVEL_5, &w.e), -ERR_PRECONDITION);
    contains(w.e.message, "a mirror");
}

TEST(what_cannot_work_is_refused)
{
    refused("db", DATA " mirror.size_bytes=20", "with a unit");
    refused("db", DATA MIRROR " mirror.name=../x", "mirror.name");
    refused("db", DATA MIRROR " global=", "global service");
    refused("db", DATA MIRROR " replicated.replicas=2", "all replicas would write");
    refused("db", MIRROR VOLUME(0, "d{{.Node.ID}}"), "depends on the node");
    refused(
        "db",
        MIRROR VOLUME(0, "d{{.Task.Slot}}") " replicated.replicas=2 task.placement.max_replicas=1",
        "limit of replicas");
    refused("db",
            MIRROR DATA " task.placement.constraints[0].key=node.hostname "
                        "task.placement.constraints[0].value=n0",
            "constraints of service db");
    describe("n1", "mirrors.lack=nomodule");
    describe("n2", "mirrors.lack=nomodule");
    refused("db", MIRROR DATA, "nomodule");
    ck_assert_uint_eq(store_count(w.store, SKEP__KIND__KIND_SERVICE), 0);
}

TEST(data_and_names_of_others_are_respected)
{
    size_bytes = 2000000000;
    deploy("db", DATA);
    run_s(3);
    refused("db", MIRROR DATA, "does not fit");
    refused("new", DATA " mirror.size_bytes=4000000000", "also used by service db");
    deploy("shop", MIRROR VOLUME(0, "own"));
    run_s(1);
    refused("web", SHOP_MIRROR, "belongs to another stack");
    deploy("one", IN_SHOP MIRROR VOLUME(0, "both"));
    deploy("two", IN_SHOP VOLUME(0, "both"));
    refused("two", IN_SHOP MIRROR VOLUME(0, "both"), "give both the same mirror");
    refused("web", VOLUME(0, "own"), "also used by service shop");
}

/* ---- managers that are restored from before the mirror ---- */

static Skep__MirrorReport reports[HOSTS]; /* of the disks that the hosts had at that moment */

static void restore(struct store_snapshot *backup)
{
    struct store *lost = w.store;

    for (size_t i = 0; i < HOSTS; i++) {
        Skep__MirrorAssignment **list;
        size_t count = keeper_assignments(lost, nodes[i], &arena, &list);

        skep__mirror_report__init(&reports[i]);
        for (size_t k = 0; k < count; k++) {
            Skep__MirrorStatus *s = MESSAGE_NEW(&arena, mirror_status);

            s->stored = (Skep__MirrorAssignment *)message_clone_arena(&arena, &list[k]->base);
            s->id = s->stored->id;
            s->disk_id = s->stored->own->disk_id;
            s->epoch = s->stored->epoch;
            s->disk = SKEP__MIRROR_STATUS__DISK__WHOLE;
            LIST_ADD(&arena, reports[i].n_statuses, reports[i].statuses, s);
        }
    }
    w.store = store_from_snapshot(backup);
    world_change_leader(&w);
    store_free(lost);
    store_snapshot_free(backup);
    Skep__Cluster cluster = *store_cluster(w.store);
    Skep__TaskDelta delta = SKEP__TASK_DELTA__INIT;
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;

    cluster.generation = 2;
    store_tx_update(w.tx, &cluster.base, 0, 0);
    status.state = SKEP__TASK_STATE__TASK_FAILED;
    delta.status = &status;
    for (const ProtobufCMessage *o = store_first(w.store, SKEP__KIND__KIND_TASK); o != NULL;
         o = store_next(w.store, o)) {
        delta.task_id = (char *)object_id(o);
        store_tx_task(w.tx, &delta);
    }
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
}

/* Lets time pass without a list of volumes. The host `silent` does not report. */
static void report_disks(const char *silent)
{
    for (size_t i = 0; i < HOSTS; i++) {
        if (!same(silent, nodes[i]))
            (void)keeper_report(keeper, nodes[i], &reports[i]);
    }
    world_wake_cores(&w);
    world_run_ms(&w, 20000);
}

/* The backup has no service, the same without a mirror, or the same with an earlier mirror. In the
 * first case, it is deployed again before or after the hosts report. */
TEST_LOOP(restored_managers_adopt_a_newer_mirror, 0, 4)
{
    if (_i >= 2) {
        deploy("db", _i == 2 ? IN_SHOP DATA : SHOP_MIRROR VOLUME(0, "old"));
        run_s(5);
    }
    struct store_snapshot *backup = store_snapshot_take(w.store);

    if (_i == 3) {
        ck_assert_int_eq(world_service_remove(&w, "db"), 0);
        run_s(3);
        memset(folders, 0, sizeof(folders));
        Skep__VolumeRemoveRequest remove = SKEP__VOLUME_REMOVE_REQUEST__INIT;

        remove.ref = (char *)"old";
        ck_assert_int_eq(world_change(&w, control_volume_remove, &remove.base), 0);
        run_s(15);
        ck_assert_ptr_null(the_mirror());
    }
    deploy("db", SHOP_MIRROR DATA);
    run_s(10);
    world_node_availability(&w, active(), AVAILABILITY(DRAIN));
    run_s(10);
    const char *id = keep(the_mirror()->id);

    restore(backup);
    if (_i == 1) {
        deploy("db", SHOP_MIRROR DATA);
        world_run_ms(&w, 1000);
    }
    report_disks(NULL);
    ck_assert_ptr_nonnull(mirrors_named(w.store, "shop"));
    ck_assert_str_eq(mirrors_named(w.store, "shop")->id, id);
    deploy("db", SHOP_MIRROR DATA);
    run_s(30);
    expect_at_rest(true);
    ck_assert_str_eq(volume("data")->mirror_id, id);
    ck_assert_str_eq(the_mirror()->stack, "shop");
    ck_assert_uint_eq(the_mirror()->spec->annotations->n_labels, 0);
}

TEST(tasks_wait_for_an_adopted_mirror_until_an_operator_gives_a_host_up)
{
    Skep__VolumeFailoverRequest request = SKEP__VOLUME_FAILOVER_REQUEST__INIT;
    struct store_snapshot *backup = store_snapshot_take(w.store);

    deploy("db", SHOP_MIRROR DATA);
    run_s(5);
    const char *gone = active();

    request.ref = (char *)"shop";
    request.from = keep(mirror_standby_side(the_mirror())->hostname);
    restore(backup);
    world_node_connect(&w, gone, false);
    report_disks(gone);
    deploy("db", IN_SHOP DATA);
    world_run_ms(&w, 5000);
    contains(newest_task("db")->status->error, "mirror shop may have the data of volume data");
    ck_assert_msg(world_change(&w, control_volume_failover, &request.base) == 0, "%s", w.e.message);
    run_s(30);
    expect_at_rest(false);
}

TEST(a_new_mirror_that_is_in_use_keeps_its_name_and_says_what_it_hides)
{
    struct store_snapshot *backup = store_snapshot_take(w.store);

    deploy("db", SHOP_MIRROR DATA);
    run_s(5);
    restore(backup);
    deploy("db", SHOP_MIRROR VOLUME(0, "other"));
    run_s(5);
    report_disks(NULL);
    ck_assert_uint_eq(store_count(w.store, SKEP__KIND__KIND_MIRROR), 1);
    ck_assert(mirrors_has_label(the_mirror(), MIRRORS_SHADOWS));
}
