/* Runs every row of test/lib/data_situations.c through the verdict on a volume's state and
 * protection, and through all that print it. */
#include "test/lib/data_situations.h"

#include <string.h>

#include "ctl/ops/mirror_view.h"
#include "ctl/ops/volume_view.h"
#include "managerd/health/core/problems/problems.h"
#include "managerd/model/volume_use.h"
#include "managerd/plans/core/dry_run.h"
#include "test/lib/unit.h"

static struct fixture f;
static struct fake manager;
static const struct data_situation *s;

static void setup(void)
{
    fixture_init(&f, 1);
    manager = (struct fake){ 0 };
}

static void teardown(void)
{
    fake_deinit(&manager);
    fixture_deinit(&f);
}

FIXTURE(setup, teardown);

/* Returns the situation's volume, or NULL. */
static const Skep__Volume *enter(int row)
{
    s = &data_situations[row];
    data_situation_store(&f, s);
    data_situation_serve(&f, &manager);
    ck_assert_uint_le(manager.object_count, FAKE_OBJECTS_MAX);
    return volume_first_named(f.s, "shop_data");
}

static void same(const char *found, const char *expected)
{
    expected = expected != NULL ? expected : "";
    ck_assert_msg(strcmp(found, expected) == 0, "%s: '%s' instead of '%s'", s->name, found,
                  expected);
}

TEST_LOOP(the_verdict, 0, data_situation_count)
{
    const Skep__Volume *v = enter(_i);
    struct volume_view view = { 0 };

    if (v == NULL)
        return;
    struct context c = { .client = fake_client(&manager), .arena = &f.arena };

    ck_assert_int_eq(object_list(&c, SKEP__KIND__KIND_NODE, NULL, &view.nodes, &f.e), 0);
    ck_assert_int_eq(object_list(&c, SKEP__KIND__KIND_SERVICE, NULL, &view.services, &f.e), 0);
    ck_assert_int_eq(mirror_view_list(&c, &view.mirrors, &f.e), 0);
    client_close(c.client);
    const struct data_facts d = volume_view_facts(&view, v, NULL);
    const struct volume_settings leader = volume_settings_of(f.s, v);

    same(data_state_str(data_state_of(&d)), data_state_str(s->state));
    ck_assert_msg(data_protection_of(&d) == s->protection, "%s", s->name);
    ck_assert_msg(d.mounted == leader.in_use && d.wants_mirror == (leader.mirror != NULL), "%s",
                  s->name);
}

TEST_LOOP(the_problems_of_status, 0, data_situation_count)
{
    Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    const struct problem_facts facts = { .store = f.s, .health = &health, .now_ns = FAKE_NOW_NS };
    struct problems p = { 0 };
    struct strings codes = { 0 };

    (void)enter(_i);
    problems_check(&p, &facts);
    for (size_t i = 0; i < p.list->n_open; i++) {
        const Skep__Problem *found = p.list->open[i];

        if (strcmp(found->kind, "volume") == 0 || strcmp(found->kind, "mirror") == 0)
            strings_add(&f.arena, &codes, found->code);
    }
    same(strings_join(&f.arena, &codes, " "), s->problems);
    problems_deinit(&p);
}

TEST_LOOP(the_leader_can_plan_a_loss, 0, data_situation_count)
{
    (void)enter(_i);
    char *lost = fixture_str(&f, store_node(f.s, "n1") != NULL ? "n1" : "n2");
    struct store_snapshot *snapshot = store_snapshot_take(f.s);
    const struct dry_run run = { .sandbox = { .snapshot = snapshot, .wall_ns = f.wall_ns },
                                 .lost_nodes = &lost,
                                 .lost_count = 1 };
    Skep__PlanResponse plan;

    ck_assert_msg(dry_run(&run, &f.arena, &plan, &f.e) == 0, "%s: %s", s->name, f.e.message);
    store_snapshot_free(snapshot);
}
