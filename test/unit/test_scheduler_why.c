/* Checks what the scheduler tells `service why`: the nodes of each filter, and the nearest fix. */
#include <check.h>
#include <stdlib.h>

#include "managerd/scheduler/why.h"
#include "test/lib/scheduler_rig.h"

#define GIB ((int64_t)1 << 30)

static Skep__Service *web;
static Skep__Node *nodes[3];

static void setup(void)
{
    scheduler_rig_setup();
    web = service("web");
    for (size_t i = 0; i < ARRAY_LEN(nodes); i++) {
        const char *name = arena_printf(&rig.f.arena, "n%zu", i + 1);

        nodes[i] = fixture_node(&rig.f, name, name);
    }
}

static void constrain(const char *key, const char *value)
{
    Skep__Placement *p = web->spec->task->placement;
    Skep__Constraint *c = ARENA_NEW(&rig.f.arena, Skep__Constraint);

    if (p->n_constraints == 0)
        p->constraints = arena_array(&rig.f.arena, 2, sizeof(Skep__Constraint *));
    skep__constraint__init(c);
    c->key = fixture_str(&rig.f, key);
    c->value = fixture_str(&rig.f, value);
    p->constraints[p->n_constraints++] = c;
}

static void label(Skep__Node *n, const char *key, const char *value)
{
    n->spec->annotations->labels = pair(key, value);
    n->spec->annotations->n_labels = 1;
}

/* Runs the scheduler on `tasks` tasks, and returns a line for each filter. */
static const char *ask(int tasks, const char *node_id)
{
    Skep__PlacementExplainRequest req = SKEP__PLACEMENT_EXPLAIN_REQUEST__INIT;
    Skep__PlacementExplainResponse r;
    struct err e = { 0 };
    const char *text = "";

    for (size_t i = 0; i < ARRAY_LEN(nodes); i++)
        core_rig_add(&rig, nodes[i]);
    core_rig_add(&rig, web);
    add_tasks("web", 1, tasks);
    core_rig_run(&rig);
    req.service_id = fixture_str(&rig.f, "web");
    req.node_id = fixture_str(&rig.f, node_id);
    ck_assert_int_eq(scheduler_why(scheduler, &req, &rig.f.arena, &r, &e), 0);
    for (size_t i = 0; i < r.n_losses; i++)
        text = arena_printf(&rig.f.arena, "%s%u: %s\n", text, r.losses[i]->node_count,
                            r.losses[i]->fix);
    return text;
}

START_TEST(the_least_shortage_is_named)
{
    web->spec->task->resources->reservations->memory_bytes = 16 * GIB + GIB / 2;
    nodes[0]->description->resources->memory_bytes = GIB;
    const char *text = ask(1, "");

    ck_assert_str_eq(text, "3: 2 nodes are 512MiB of memory short\n");
}
END_TEST

START_TEST(reservations_count_and_excluded_nodes_do_not)
{
    web->spec->task->resources->reservations->memory_bytes = 10 * GIB;
    constrain("node.labels.zone", "b");
    label(nodes[1], "zone", "b");
    nodes[0]->description->resources->memory_bytes = 9 * GIB;
    const char *text = ask(2, "");

    ck_assert_str_eq(text, "1: n2 is 4GiB of memory short\n2: n1 lacks label zone=b\n");
}
END_TEST

START_TEST(a_label_that_no_node_has)
{
    constrain("node.hostname", "n2");
    constrain("node.labels.zone", "b");
    const char *text = ask(1, "");

    ck_assert_str_eq(text, "3: no node has label zone=b\n");
}
END_TEST

START_TEST(an_expression_that_no_node_meets)
{
    constrain("", "");
    web->spec->task->placement->constraints[0]->expression =
        fixture_str(&rig.f, "node.labels.zone in (a,b)");
    const char *text = ask(1, "");

    ck_assert_str_eq(text, "3: no node meets node.labels.zone in (a,b)\n");
}
END_TEST

START_TEST(a_drained_node_that_would_fit_comes_first)
{
    constrain("node.hostname", "n3");
    nodes[1]->status->state = SKEP__NODE_STATE__NODE_DOWN;
    nodes[2]->spec->availability = SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN;
    const char *text = ask(1, "");

    ck_assert_str_eq(text,
                     "2: n3 would fit, but is drained\n1: n1 does not meet node.hostname==n3\n");
}
END_TEST

START_TEST(a_task_with_a_given_node_asks_about_that_one)
{
    web->spec->task->placement->max_replicas = 1;
    const char *text = ask(4, "n2");

    ck_assert_str_eq(text, "1: n2 is at --replicas-max-per-node 1; raise it, or add a node\n");
}
END_TEST

START_TEST(a_node_at_its_limit_of_tasks_is_named)
{
    nodes[1]->spec->max_tasks = 1;
    const char *text = ask(4, "n2");

    ck_assert_str_eq(text,
                     "1: n2 is at the limit of tasks; raise it with node update --max-tasks\n");
}
END_TEST

START_TEST(unknown_services_and_versions_are_refused)
{
    Skep__PlacementExplainRequest req = SKEP__PLACEMENT_EXPLAIN_REQUEST__INIT;
    Skep__PlacementExplainResponse r;
    struct err e = { 0 };

    (void)ask(1, "");
    ck_assert_int_eq(scheduler_why(scheduler, &req, &rig.f.arena, &r, &e), -ERR_NOT_FOUND);
    req.service_id = fixture_str(&rig.f, "web");
    req.spec_version = 999999;
    ck_assert_int_eq(scheduler_why(scheduler, &req, &rig.f.arena, &r, &e), -ERR_NOT_FOUND);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("scheduler_why");
    TCase *t = tcase_create("why");

    tcase_add_checked_fixture(t, setup, scheduler_rig_teardown);
    tcase_add_test(t, the_least_shortage_is_named);
    tcase_add_test(t, reservations_count_and_excluded_nodes_do_not);
    tcase_add_test(t, a_label_that_no_node_has);
    tcase_add_test(t, an_expression_that_no_node_meets);
    tcase_add_test(t, a_drained_node_that_would_fit_comes_first);
    tcase_add_test(t, a_task_with_a_given_node_asks_about_that_one);
    tcase_add_test(t, a_node_at_its_limit_of_tasks_is_named);
    tcase_add_test(t, unknown_services_and_versions_are_refused);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);

    srunner_run_all(r, CK_ENV);
    int failed = srunner_ntests_failed(r);

    srunner_free(r);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
