/* Checks that moves and drains say beforehand when a mirror will have one current copy. The plans
 * are the leader's real ones. */
#include <string.h>

#include "common/message.h"
#include "managerd/model/control.h"
#include "managerd/plans/core/dry_run.h"
#include "proto/volume_moves.pb-c.h"
#include "test/lib/data_situations.h"
#include "test/lib/unit.h"

#define MIRRORED "mirror.name=shop mirror.size_bytes=1GiB"
#define PAUSED "spec.availability=AVAILABILITY_PAUSE"
#define AT_ONCE                                                                                    \
    "Mirror shop will have only one current copy for about 1 minute, while n3 takes the place of " \
    "n2."
#define RUN(...) run((const char *const[]){ __VA_ARGS__, NULL })

static struct fixture f;
static struct fake manager;
static struct result r;
static Skep__PlanResponse plan;

static void setup(void)
{
    fixture_init(&f, 1);
    manager = (struct fake){ .plan = &plan };
    r = (struct result){ 0 };
}

static void teardown(void)
{
    result_free(&r);
    fake_deinit(&manager);
    fixture_deinit(&f);
}

FIXTURE(setup, teardown);

static void run(const char *const args[])
{
    result_free(&r);
    manager.mutations = 0;
    r = fake_run(&manager, args);
}

/* control_node_update() accepts only real ids. */
static int drain(const struct control_env *env, const ProtobufCMessage *request,
                 struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__Node *old =
        store_node(env->core->store, ((const Skep__NodeUpdateRequest *)request)->id);
    Skep__Node *node = (Skep__Node *)message_clone_arena(env->arena, &old->base);

    (void)subject, (void)e;
    node->spec->availability = SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN;
    store_tx_update(tx, &node->base, old->meta->version, 0);
    return 0;
}

static void make_plan(const char *target, const char *drained)
{
    Skep__VolumeMoveRequest move = SKEP__VOLUME_MOVE_REQUEST__INIT;
    Skep__NodeUpdateRequest update = SKEP__NODE_UPDATE_REQUEST__INIT;
    const struct control_method method = { .change = target != NULL ? control_volume_move : drain };
    const struct dry_run_change change = { &method, target != NULL ? &move.base : &update.base,
                                           "" };
    struct store_snapshot *snapshot = store_snapshot_take(f.s);
    const struct dry_run dry = { .sandbox = { .snapshot = snapshot, .wall_ns = f.wall_ns },
                                 .changes = &change,
                                 .change_count = 1 };

    move.ref = (char *)"shop_data";
    move.node = fixture_str(&f, target != NULL ? target : "");
    update.id = fixture_str(&f, drained != NULL ? drained : "");
    ck_assert_int_eq(dry_run(&dry, &f.arena, &plan, &f.e), 0);
    store_snapshot_free(snapshot);
    ck_assert_str_eq(plan.results[0]->error, "");
    data_situation_serve(&f, &manager);
}

static const struct {
    const char *target, *drained;
    struct data_situation situation;
    const char *said; /* NULL: nothing */
    size_t moves;
} cases[] = {
    { "n3", NULL, { .spec = MIRRORED, .mirror = "" }, AT_ONCE, 1 },
    { "n3", NULL, { .spec = MIRRORED, .mirror = "size_bytes=20GiB" }, "about 7 minutes,", 1 },
    { "n2", NULL, { .spec = MIRRORED, .mirror = "" }, NULL, 1 },
    { "n3", NULL, { .name = "no mirror" }, NULL, 1 },
    { NULL,
      "n2",
      { .spec = MIRRORED, .mirror = "" },
      AT_ONCE " That begins when n2 has been drained for 10 minutes;",
      0 },
    { NULL,
      "n2",
      { .spec = MIRRORED, .mirror = "size_bytes=60GiB" },
      "drained for 20 minutes;",
      0 },
    { NULL, "n1", { .spec = MIRRORED, .mirror = "" }, "place of n1. That begins when n1", 1 },
    { NULL, "n1", { .n2 = PAUSED, .spec = MIRRORED, .mirror = "" }, AT_ONCE, 1 },
    { NULL,
      "n2",
      { .n3 = "description.mirrors.lack=drbd", .spec = MIRRORED, .mirror = "" },
      NULL,
      0 },
    { NULL, "n3", { .spec = MIRRORED, .mirror = "" }, NULL, 0 },
};

TEST_LOOP(a_plan_names_the_mirrors_that_get_a_new_side, 0, ARRAY_LEN(cases))
{
    data_situation_store(&f, &cases[_i].situation);
    make_plan(cases[_i].target, cases[_i].drained);
    ck_assert_uint_eq(plan.n_volume_moves, cases[_i].moves);
    ck_assert_uint_eq(plan.n_mirror_warnings, cases[_i].said != NULL);
    if (cases[_i].said != NULL)
        ck_assert_msg(strstr(plan.mirror_warnings[0], cases[_i].said) != NULL, "%s",
                      plan.mirror_warnings[0]);
}

TEST(a_move_says_it_in_its_dry_run_and_at_a_terminal)
{
    data_situation_store(&f, &cases[0].situation);
    make_plan("n3", NULL);
    RUN("volume", "move", "--dry-run", "shop_data", "n3");
    ck_assert_msg(r.status == 0 && manager.mutations == 0, "%s", r.err);
    ck_assert_ptr_nonnull(strstr(r.out, "Move volume shop_data from n1 to n3\n"));
    ck_assert_ptr_nonnull(strstr(r.out, AT_ONCE "\n"));
    RUN("volume", "move", "shop_data", "n3");
    ck_assert(strstr(r.err, "copy") == NULL && manager.mutations == 1);
    manager.terminal = true;
    RUN("volume", "move", "shop_data", "n3");
    ck_assert(strstr(r.err, AT_ONCE "\n") == r.err && manager.mutations == 1);
}

TEST(a_drain_says_it_at_a_terminal_and_in_json)
{
    data_situation_store(&f, &cases[0].situation);
    make_plan(NULL, "n2");
    RUN("node", "update", "--availability=drain", "--dry-run", "n2");
    ck_assert(r.status == 0 && strstr(r.out, "copy") == NULL && r.err[0] == '\0');
    RUN("node", "update", "--availability=drain", "--dry-run", "--format=json", "n2");
    ck_assert_ptr_nonnull(strstr(r.out, "\"MirrorWarnings\":[\"" AT_ONCE));
    RUN("node", "update", "--availability=drain", "n2");
    ck_assert(strcmp(r.out, "n2\n") == 0 && r.err[0] == '\0');
    manager.terminal = true;
    RUN("node", "update", "--availability=drain", "--dry-run", "n2");
    ck_assert(strstr(r.out, AT_ONCE) != NULL && r.err[0] == '\0');
    RUN("node", "update", "--availability=drain", "n2");
    ck_assert(strcmp(r.out, "n2\n") == 0 && strstr(r.err, AT_ONCE) == r.err);
    ck_assert_int_eq(manager.mutations, 1);
}

TEST(a_pause_waits_for_no_plan)
{
    data_situation_store(&f, &cases[0].situation);
    make_plan(NULL, "n2");
    manager.terminal = true;
    RUN("node", "update", "--availability=pause", "n2");
    ck_assert(r.err[0] == '\0' && manager.mutations == 1);
}

TEST(a_move_and_a_drain_go_on_without_a_plan)
{
    data_situation_store(&f, &cases[0].situation);
    make_plan(NULL, "n2");
    plan.n_results = 0;
    manager.terminal = true;
    RUN("node", "update", "--availability=drain", "n2");
    ck_assert(r.status == 0 && r.err[0] == '\0' && manager.mutations == 1);
    RUN("volume", "move", "shop_data", "n3");
    ck_assert_int_eq(manager.mutations, 1);
}
