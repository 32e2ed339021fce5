/* `node what-if` from the leader's plan to the printed report: what the story what_if.txt does not
 * show. */
#include "common/message.h"
#include "ctl/ops/what_if.h"
#include "ctl/show/what_if.h"
#include "test/lib/disks_rig.h"
#include "test/lib/store_objects.h"
#include "test/sim/cluster_plan.h"

#define STANDBY " volume_standby=600s"
#define IMAGE                                                                                      \
    "skep.internal/app:latest@sha256:"                                                             \
    "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static struct arena arena;
static struct objects listed;        /* the nodes, as ctl gets them */
static Skep__LostEntrance *entrance; /* replaces those of the plan */

static void teardown_all(void)
{
    teardown();
    arena_deinit(&arena);
    listed = (struct objects){ 0 };
    entrance = NULL;
}

/* One letter for each of n0, n1…: Leader, Reachable, Unreachable, Joining, or Worker. */
static void list_nodes(const char *roles)
{
    listed = (struct objects){ .count = strlen(roles) };
    listed.items = arena_array(&arena, listed.count, sizeof(Skep__Object *));
    for (size_t i = 0; i < listed.count; i++) {
        Skep__Node *n = arena_dup(&arena, store_node(w->store, nodes[i]), sizeof(*n));
        Skep__ManagerStatus *m = ARENA_NEW(&arena, Skep__ManagerStatus);
        Skep__Object *o = ARENA_NEW(&arena, Skep__Object);

        skep__manager_status__init(m);
        m->leader = roles[i] == 'L';
        m->reachability = roles[i] == 'U'   ? SKEP__REACHABILITY__REACHABILITY_UNREACHABLE
                          : roles[i] == 'J' ? SKEP__REACHABILITY__REACHABILITY_UNKNOWN
                                            : SKEP__REACHABILITY__REACHABILITY_REACHABLE;
        n->manager = roles[i] != 'W' ? m : NULL;
        skep__object__init(o);
        o->object_case = SKEP__OBJECT__OBJECT_NODE;
        o->node = n;
        listed.items[i] = o;
    }
    objects_index(&arena, &listed);
}

/* Returns the printed report. `second` may be NULL. */
static const char *what_if(const char *roles, const char *first, const char *second)
{
    struct world_plan plan = { .lost_nodes = { (char *)first, (char *)second },
                               .lost_count = second != NULL ? 2 : 1 };
    CLEANUP_FREE char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);

    ck_assert_ptr_nonnull(out);
    ck_assert_msg(world_plan_run(w, &plan, 1, &w->e) == 0, "%s", w->e.message);
    list_nodes(roles);
    if (entrance != NULL) {
        plan.answer.loss->entrances = &entrance;
        plan.answer.loss->n_entrances = 1;
    }
    const struct what_if asked = { .loss = { plan.lost_nodes, plan.lost_count, plan.answer.loss },
                                   .view.nodes = listed,
                                   .volumes =
                                       store_objects(&arena, w->store, SKEP__KIND__KIND_VOLUME),
                                   .plan = &plan.answer };
    json_t *report = what_if_report(&arena, &asked);

    what_if_print(out, report);
    ck_assert_int_eq(fclose(out), 0);
    json_decref(report);
    world_plan_deinit(&plan);
    return arena_strdup(&arena, text);
}

FIXTURE(setup, teardown_all);

TEST(the_majority_is_counted)
{
    ck_assert_str_eq(
        what_if("LRRW", "n3", NULL),
        "The managers would keep their majority: 3 of 3 would remain, and it takes 2.\n"
        "\nNo task would be affected.\nNo volume or image would be out of reach.\n");
    contains(what_if("LRRW", "n0", NULL), "2 of 3 would remain, and it takes 2.\nThey would elect");
    contains(what_if("LRRW", "n0", "n1"), "LOSE their majority: 1 of 3");
    contains(what_if("LRUW", "n1", NULL), "LOSE their majority: 1 of 3");
    contains(what_if("LRRR", "n1", "n2"), "LOSE their majority: 2 of 4");
    contains(what_if("LJWW", "n1", NULL), "keep their majority: 1 of 1");
    lose("n3");
    contains(what_if("LRRW", "n3", NULL), "Node n3 is down already.");
    contains(what_if("LRRW", "n3", NULL), "besides those that 'ctl status' already misses");
}

TEST(visitors_need_a_majority_and_a_holder_that_answers)
{
    entrance = MESSAGE_NEW(&arena, lost_entrance);
    entrance->address = (char *)"192.0.2.9";
    entrance->next_hostname = (char *)"n2";
    entrance->fate = SKEP__LOST_ENTRANCE__FATE__MOVES;
    contains(what_if("LRRW", "n0", NULL), "would move to n2, and its open connections would end.");
    contains(what_if("LRRW", "n0", "n1"), "192.0.2.9 would FAIL, because it cannot move to n2");
    entrance->fate = SKEP__LOST_ENTRANCE__FATE__STAYS;
    contains(what_if("LRRW", "n3", NULL), "would stay on n2.\n");
    contains(what_if("LRUW", "n3", NULL), "would stay on n2. But n2 is unreachable now");
    entrance->fate = SKEP__LOST_ENTRANCE__FATE__STRANDED;
    entrance->by_hook = true;
    contains(what_if("LRRW", "n0", NULL), "The hook fails to move the floating address");
    entrance->fate = SKEP__LOST_ENTRANCE__FATE__DNS_FOLLOWS;
    contains(what_if("LRRW", "n0", "n1"), "would lead there until there is a majority");
}

TEST(a_standby_copy_has_an_age)
{
    create("db", DATA "data" STANDBY);
    run_ms(150 * 1000);
    const char *copy = standby_node(), *text = what_if("LWWW", "n0", NULL);

    contains(text, "1 task would wait:\n  db.1 on n0: volume data is on n0");
    contains(text, arena_printf(
                       &arena, "used by db: its standby copy on %s was taken 2 minutes ago", copy));
    contains(what_if("LWWW", "n0", copy), "would be out of reach too");
    contains(what_if("LWWW", copy, NULL), "No volume or image");
    world_node_availability(w, copy, DRAIN);
    text = what_if("LWWW", "n0", NULL);
    contains(
        text,
        arena_printf(&arena, "--availability active %s' and then run 'ctl volume failover", copy));
    ck_assert_ptr_null(strstr(text, "would use it"));
}

/* The second run has a lease, which delays the failover beyond the plan's usual patience. */
TEST_LOOP(a_failover_is_foreseen, 0, 2)
{
    create("db", _i == 0 ? DATA "data" STANDBY FAILOVER
                         : DATA "data" STANDBY FAILOVER " task.stop_after_disconnect=300s");
    run_ms(20 * 1000);
    const char *copy = standby_node(), *text = what_if("LWWW", "n0", NULL);

    contains(text, arena_printf(&arena, "1 task would move:\n  db.1 from n0 to %s\n", copy));
    contains(text, arena_printf(&arena, "it would fail over to its standby copy on %s", copy));
}

TEST(a_task_with_a_lease_moves_in_the_end)
{
    create("writer", "task.stop_after_disconnect=300s");
    contains(what_if("LWWW", "n0", NULL), "1 task would move:\n  writer.1 from n0 to n");
}

TEST(a_move_relies_on_the_registry)
{
    create("web", "replicated.replicas=1");
    contains(what_if("LWWW", "n0", NULL), "The report assumes that the registries still supply");
}

TEST(a_volume_that_is_no_longer_mounted_has_no_user)
{
    create("db", DATA "old");
    ck_assert_int_eq(world_service_update(w, "db", spec_service(&arena, "db", "")), 0);
    run_ms(20 * 1000);
    contains(what_if("LWWW", "n0", NULL), "not used by a service");
}

TEST(an_image_without_another_copy_is_named)
{
    Skep__Image image = SKEP__IMAGE__INIT;
    char *keepers[] = { (char *)"n1" };

    image.id = (char *)"image";
    image.name = (char *)"app:latest";
    image.reference = (char *)IMAGE;
    image.keepers = keepers;
    image.n_keepers = 1;
    store_tx_create(w->tx, &image.base);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
    contains(what_if("LWWW", "n1", NULL), "app:latest, not used by a service: no other node");
    contains(what_if("LWWW", "n2", NULL), "No volume or image");

    create("app", "task.container.image=" IMAGE);
    contains(what_if("LWWW", "n1", NULL), "No volume or image"); /* n0 has run it */
    contains(what_if("LWWW", "n0", NULL), "1 task would move");
    const char *text = what_if("LWWW", "n0", "n1");

    contains(text, "1 task would wait:\n  app.1 on n0: no remaining node has the image app:latest");
    contains(text, "app:latest, used by app");
}

static bool takes_too_many_steps(void *ctx, bool playing)
{
    static unsigned steps;

    (void)ctx;
    return playing && ++steps > 20000;
}

TEST(a_stalled_move_does_not_keep_a_plan_going)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct world_plan p = { .must_stop = takes_too_many_steps };
    Skep__ServiceSpec *next = spec_service(&a, "db", "task.container.image=db:2" DATA "data");

    create("db", DATA "data");
    world_node_availability(w, "n0", DRAIN);
    run_until(SKEP__VOLUME_OPERATION__PHASE__COPYING);
    world_node_silence(w, "n0");
    world_node_disconnect(w, "n0");
    w->plan = &p;
    ck_assert_int_eq(world_service_update(w, "db", next), 0);
    w->plan = NULL;
    ck_assert_int_eq(world_plan_run(w, &p, 1, &w->e), 0);
    ck_assert_str_eq(p.answer.incomplete, "");
    world_plan_deinit(&p);
}
