/* What stands in the way of `cluster patch`, and the order of the hosts. */
#include <string.h>

#include "common/message.h"
#include "ctl/cmd/cluster/patch_rules.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define SEVERITY(name) SKEP__PROBLEM__SEVERITY__##name

static struct arena a;
static struct patch_state s;
static Skep__ProblemListResponse list;
static struct strings known;
static Skep__Node *nodes[4];
static Skep__Mirror *mirror;
static Skep__ServiceStatus *status;

static Skep__Object *add(struct objects *objects, Skep__Object__ObjectCase kind)
{
    Skep__Object *o = MESSAGE_NEW(&a, object);

    o->object_case = kind;
    LIST_ADD(&a, objects->count, objects->items, o);
    return o;
}

static void add_node(int i)
{
    Skep__Node *n = nodes[i] = MESSAGE_NEW(&a, node);

    add(&s.view.nodes, SKEP__OBJECT__OBJECT_NODE)->node = n;
    n->spec = MESSAGE_NEW(&a, node_spec);
    n->description = MESSAGE_NEW(&a, node_description);
    n->id = n->description->hostname = arena_printf(&a, "n%d", i);
    n->status = MESSAGE_NEW(&a, node_status);
    n->status->state = SKEP__NODE_STATE__NODE_READY;
    if (i == 3)
        return;
    n->manager = MESSAGE_NEW(&a, manager_status);
    n->manager->reachability = SKEP__REACHABILITY__REACHABILITY_REACHABLE;
    n->manager->leader = i == 1;
}

static void add_mirror(void)
{
    add(&s.view.mirrors, SKEP__OBJECT__OBJECT_MIRROR)->mirror = mirror = MESSAGE_NEW(&a, mirror);
    mirror->spec = MESSAGE_NEW(&a, mirror_spec);
    mirror->spec->annotations = MESSAGE_NEW(&a, annotations);
    mirror->id = mirror->spec->annotations->name = (char *)"shop";
    mirror->formatted = true;
    for (int i = 0; i < 2; i++) {
        Skep__MirrorSide *side = MESSAGE_NEW(&a, mirror_side);

        side->node_id = side->hostname = nodes[i]->id;
        side->state = SKEP__MIRROR_SIDE__STATE__CURRENT;
        side->whole = true;
        LIST_ADD(&a, mirror->n_sides, mirror->sides, side);
    }
    mirror->active_node_id = nodes[0]->id;
}

static void setup(void)
{
    Skep__Service *service = MESSAGE_NEW(&a, service);

    s = (struct patch_state){ .problems = &list, .node_id = "n3" };
    known = (struct strings){ 0 };
    skep__problem_list_response__init(&list);
    for (int i = 0; i < 4; i++)
        add_node(i);
    add_mirror();
    add(&s.view.services, SKEP__OBJECT__OBJECT_SERVICE)->service = service;
    service->spec = spec_service(&a, "web", "");
    status = MESSAGE_NEW(&a, service_status);
    service->id = status->service_id = (char *)"s1";
    status->state = (char *)"running";
    LIST_ADD(&a, s.view.services.status_count, s.view.services.statuses, status);
}

static void teardown(void)
{
    arena_deinit(&a);
}

FIXTURE(setup, teardown);

static Skep__Problem *add_problem(const char *code, Skep__Problem__Severity severity)
{
    Skep__Problem *p = MESSAGE_NEW(&a, problem);

    p->code = p->summary = (char *)code;
    p->kind = (char *)"cluster";
    p->severity = severity;
    LIST_ADD(&a, list.n_open, list.open, p);
    return p;
}

static const char *obstacles(enum patch_tolerance tolerance)
{
    const struct strings found = patch_obstacles(&a, &s, tolerance, &known);

    return strings_join(&a, &found, "; ");
}

TEST(an_old_warning_is_tolerated_until_it_becomes_critical)
{
    Skep__Problem *old = add_problem("old", SEVERITY(WARNING));

    ck_assert_str_eq(obstacles(PATCH_TOLERATES_MINOR), "");
    add_problem("notice", SEVERITY(NOTICE));
    add_problem("node-reboot-unsafe", SEVERITY(WARNING));
    ck_assert_str_eq(obstacles(PATCH_TOLERATES_NONE), "");
    add_problem("new", SEVERITY(WARNING));
    ck_assert_str_eq(obstacles(PATCH_TOLERATES_NONE), "the cluster new");
    old->severity = SEVERITY(CRITICAL);
    ck_assert_str_eq(obstacles(PATCH_TOLERATES_NONE), "the cluster old; the cluster new");
}

TEST(a_critical_problem_needs_force_and_may_then_become_milder)
{
    Skep__Problem *p = add_problem("requests-failing", SEVERITY(CRITICAL));

    ck_assert_str_eq(obstacles(PATCH_TOLERATES_MINOR), "the cluster requests-failing");
    ck_assert_str_eq(obstacles(PATCH_TOLERATES_GRAVE), "");
    p->severity = SEVERITY(WARNING);
    ck_assert_str_eq(obstacles(PATCH_TOLERATES_NONE), "");
}

TEST(a_starting_service_is_waited_for_unless_it_had_failed_before)
{
    status->state = (char *)"starting";
    ck_assert_str_eq(obstacles(PATCH_TOLERATES_MINOR), "service web has the state \"starting\"");
    status->state = (char *)"failed";
    ck_assert_str_eq(obstacles(PATCH_TOLERATES_MINOR), "");
    status->state = (char *)"starting";
    ck_assert_str_eq(obstacles(PATCH_TOLERATES_NONE), "");
}

TEST(a_degraded_service_must_keep_a_replica)
{
    status->state = (char *)"degraded";
    status->running = 1;
    ck_assert_str_eq(obstacles(PATCH_TOLERATES_MINOR), "");
    status->running = 0;
    ck_assert_str_eq(obstacles(PATCH_TOLERATES_NONE), "service web has the state \"degraded\"");
}

TEST_LOOP(force_risks_neither_the_majority_nor_a_last_copy, 0, 5)
{
    static const char *const wanted[] = { "manager n2 is unreachable", "node n3 is not ready",
                                          "mirror shop cannot spare a host", "cannot list",
                                          "node n2 is not ready" };

    if (_i == 0)
        nodes[2]->manager->reachability = SKEP__REACHABILITY__REACHABILITY_UNREACHABLE;
    else if (_i == 1)
        nodes[3]->status->state = SKEP__NODE_STATE__NODE_DISCONNECTED;
    else if (_i == 2)
        mirror->n_sides = 1;
    else if (_i == 3)
        list.frozen = true;
    else
        nodes[2]->status->state = SKEP__NODE_STATE__NODE_DISCONNECTED;
    strings_add(&a, &known, "shop");
    ck_assert_ptr_nonnull(strstr(obstacles(PATCH_TOLERATES_GRAVE), wanted[_i]));
}

TEST_LOOP(workers_go_first_and_the_active_side_last_unless_it_has_the_turn, 0, 2)
{
    s.node_id = _i == 0 ? "" : "n0";
    const Skep__Node **order = patch_order(&a, &s);

    ck_assert_str_eq(
        arena_printf(&a, "%s %s %s %s", order[0]->id, order[1]->id, order[2]->id, order[3]->id),
        _i == 0 ? "n3 n2 n1 n0" : "n0 n3 n2 n1");
}
