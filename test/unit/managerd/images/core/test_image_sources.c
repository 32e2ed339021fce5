/* The managers' part in images of the cluster: their records, what a prune keeps, and which node
 * may get an image from which. */
#include "managerd/images/core/sources.h"

#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "common/model/compose_rules.h"
#include "common/model/image_name.h"
#include "common/model/task_features.h"
#include "managerd/model/control.h"
#include "managerd/model/image_use.h"
#include "managerd/model/protected.h"
#include "managerd/store/levels.h"
#include "managerd/tasks/core/dispatcher/images.h"
#include "test/lib/fixture.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define HEX(c) c c c c c c c c c c c c c c c c
#define V1 "skep.internal/app:1@sha256:" HEX("1111")
#define V2 "skep.internal/app:1@sha256:" HEX("2222")
#define V3 "skep.internal/app:1@sha256:" HEX("3333")
#define NGINX "nginx:1@sha256:" HEX("abcd")

enum { NODES = 8 };
enum {
    WANTED = SKEP__IMAGE_SOURCE_REQUEST__STATE__WANTED,
    PULLING = SKEP__IMAGE_SOURCE_REQUEST__STATE__PULLING,
    PRESENT = SKEP__IMAGE_SOURCE_REQUEST__STATE__PRESENT,
    FAILED = SKEP__IMAGE_SOURCE_REQUEST__STATE__FAILED,
};

static struct fixture f;
static struct core_env core;
static struct image_sources sources;
static Skep__ImageSourceRequest request;

static char *node_id(int n)
{
    return arena_printf(&f.arena, "%025d", n);
}

static void setup(void)
{
    fixture_init(&f, 1);
    core = (struct core_env){ .store = f.s, .now_ms = 1000, .prng = &f.prng };
    skep__image_source_request__init(&request);
    for (int i = 0; i < NODES; i++) {
        Skep__Node *n = fixture_node(&f, node_id(i), arena_printf(&f.arena, "n%d", i));

        n->status->state = SKEP__NODE_STATE__NODE_READY;
        n->status->address = arena_printf(&f.arena, "10.0.0.%d", i);
        n->description->feature_level = LEVEL_4;
        ck_assert_int_eq(fixture_add(&f, n), 0);
    }
}

static void teardown(void)
{
    image_sources_deinit(&sources);
    fixture_deinit(&f);
}

static int change(control_change_fn *fn, const ProtobufCMessage *m)
{
    const struct control_env env = { .core = &core, .arena = &f.arena };
    struct control_subject subject = { 0 };
    int rc = fn(&env, m, f.tx, &subject, &f.e);

    return rc < 0 || store_tx_action_count(f.tx) == 0 ? rc : fixture_apply(&f, NULL, NULL);
}

static int put_for(const char *stack, const char *reference, int keeper)
{
    Skep__ImagePutRequest req = SKEP__IMAGE_PUT_REQUEST__INIT;
    Skep__Platform platform = SKEP__PLATFORM__INIT;
    Skep__Image image = SKEP__IMAGE__INIT;
    char *id = node_id(keeper);

    image.name = fixture_str(&f, "app:1");
    image.reference = fixture_str(&f, reference);
    image.stack = fixture_str(&f, stack);
    image.projects = &id; /* a client's list must not count */
    image.n_projects = 1;
    image.platform = &platform;
    image.keepers = &id;
    image.n_keepers = 1;
    req.image = &image;
    return change(control_image_put, &req.base);
}

static int put(const char *reference, int keeper)
{
    return put_for("", reference, keeper);
}

/* Returns the projects whose version it is, or "gone". */
static const char *projects_of(const char *reference)
{
    for (const Skep__Image *m = image_first(f.s); m != NULL; m = image_next(f.s, m)) {
        if (strcmp(m->reference, reference) != 0)
            continue;
        const char *names = "";

        for (size_t i = 0; i < m->n_projects; i++)
            names = arena_printf(&f.arena, "%s%s%s", names, i > 0 ? " " : "", m->projects[i]);
        return names;
    }
    return "gone";
}

static size_t prune(bool all)
{
    Skep__ImagePruneRequest req = SKEP__IMAGE_PRUNE_REQUEST__INIT;

    req.all = all;
    ck_assert_int_eq(change(control_image_prune, &req.base), 0);
    return store_count(f.s, SKEP__KIND__KIND_IMAGE);
}

/* Adds the service "s1" with a task on each node from `first` on. */
static void deploy(const char *image, int first)
{
    Skep__Service *s = fixture_service(&f, "s1", "web", NODES);

    s->spec->task->container->image = fixture_str(&f, image);
    ck_assert_int_eq(fixture_add(&f, s), 0);
    for (int i = first; i < NODES; i++) {
        Skep__Task *t = fixture_task(&f, arena_printf(&f.arena, "t%d", i), "s1", (uint64_t)i + 1);

        t->node_id = node_id(i);
        ck_assert_int_eq(fixture_add(&f, t), 0);
    }
    request.image = fixture_str(&f, image);
}

/* Returns the source's name, "wait", "none" or the error's text. */
static const char *ask(int node, int state)
{
    const struct image_sources_call c = { .env = &core,
                                          .node_id = node_id(node),
                                          .arena = &f.arena };
    Skep__ImageSourceResponse answer;

    request.state = (Skep__ImageSourceRequest__State)state;
    int rc = image_sources_ask(&sources, &c, &request, &answer, NULL);

    if (rc < 0)
        return err_str(rc);
    if (answer.grant != NULL)
        ck_assert_str_eq(answer.grant->target_node_id, node_id(node));
    return answer.grant != NULL ? answer.source_name : answer.wait ? "wait" : "none";
}

static bool is_needed(int node, const char *reference)
{
    Skep__ImagesNeededRequest req = SKEP__IMAGES_NEEDED_REQUEST__INIT;
    Skep__ImagesNeededResponse answer;
    char tag[IMAGE_LOCAL_BYTES_MAX];

    image_name_local(reference, tag);
    char *names = arena_printf(&f.arena, "sha256:0123456789abcdef %s", tag);

    req.images = &names;
    req.n_images = 1;
    ck_assert_int_eq(dispatcher_images_needed(f.s, node_id(node), &req, &f.arena, &answer), 0);
    return answer.needed[0];
}

FIXTURE(setup, teardown);

TEST(the_last_version_is_current)
{
    ck_assert_int_eq(put(V1, 0), 0);
    ck_assert_int_eq(put(V2, 0), 0);
    ck_assert_str_eq(image_current(f.s, "app:1")->reference, V2);
    ck_assert_int_eq(put(V1, 0), 0);
    ck_assert_str_eq(image_current(f.s, "app:1")->reference, V1);
    ck_assert_int_eq(put(V3, 0), 0);
    ck_assert_uint_eq(store_count(f.s, SKEP__KIND__KIND_IMAGE), 2); /* V2 was dropped */
    ck_assert(is_needed(0, V3));
    ck_assert(!is_needed(1, V3));
    ck_assert(is_needed(0, V1));
    ck_assert(!is_needed(0, V2));
    ck_assert_uint_eq(prune(false), 1);
    ck_assert_uint_eq(prune(true), 0);
    ck_assert_int_eq(put(NGINX, 0), -ERR_INVALID);
    ck_assert_int_eq(put("skep.internal/other:1@sha256:" HEX("1111"), 0), -ERR_INVALID);
}

TEST(a_projects_build_stays_until_it_builds_again)
{
    ck_assert_int_eq(put_for("shop", V1, 0), 0);
    ck_assert_int_eq(put_for("try", V1, 0), 0);
    ck_assert_str_eq(projects_of(V1), "try shop");
    ck_assert_int_eq(put_for("try", V2, 0), 0);
    ck_assert_int_eq(put_for("try", V3, 0), 0);
    ck_assert_uint_eq(prune(false), 2);
    ck_assert_str_eq(projects_of(V1), "shop");
    ck_assert_str_eq(projects_of(V3), "try");
    ck_assert(is_needed(0, V1));
    ck_assert_int_eq(put_for("shop", V2, 0), 0);
    ck_assert_str_eq(projects_of(V1), "gone");
    ck_assert_uint_eq(prune(true), 0);
}

TEST(a_push_becomes_the_version_of_every_project)
{
    ck_assert_int_eq(put_for("shop", V1, 0), 0);
    ck_assert_int_eq(put_for("try", V2, 0), 0);
    ck_assert_int_eq(put(V3, 0), 0);
    ck_assert_int_eq(put_for("try", V2, 0), 0);
    ck_assert_str_eq(projects_of(V3), "shop");
    ck_assert_str_eq(projects_of(V2), "try");
}

TEST(the_latest_build_of_an_older_release_stays_with_its_project)
{
    ck_assert_int_eq(put_for("shop", V1, 0), 0);
    Skep__Image *m = fixture_edit(&f, SKEP__KIND__KIND_IMAGE, image_first(f.s)->id);

    m->n_projects = 0;
    ck_assert_int_eq(fixture_update(&f, m), 0);
    ck_assert_int_eq(put_for("try", V2, 0), 0);
    ck_assert_str_eq(projects_of(V1), "shop");
}

TEST(projects_without_services_are_forgotten_beyond_a_limit)
{
    for (int i = 0; i < 100; i++)
        ck_assert_int_eq(put_for(arena_printf(&f.arena, "review%d", i), V1, 0), 0);
    ck_assert_uint_eq(image_first(f.s)->n_projects, 5);
    ck_assert_str_eq(image_first(f.s)->projects[0], "review99");
}

static const char *version(int n)
{
    return arena_printf(&f.arena, "skep.internal/app:1@sha256:%064d", n);
}

TEST(only_the_newest_builds_of_projects_without_services_stay)
{
    Skep__Service *web = fixture_service(&f, "web", "shop_web", 1);
    Skep__Project *bank = MESSAGE_NEW(&f.arena, project);
    Skep__Cluster *cluster = fixture_cluster(&f, "c");

    cluster->feature_level = LEVEL_8;
    ck_assert_int_eq(fixture_add(&f, cluster), 0);
    web->spec = spec_service(&f.arena, "shop_web",
                             "replicated.replicas=1 annotations.labels[0].key=" STACK_LABEL
                             " annotations.labels[0].value=shop");
    ck_assert_int_eq(fixture_add(&f, web), 0);
    bank->id = fixture_str(&f, protected_id("bank").s);
    bank->name = fixture_str(&f, "bank");
    ck_assert_int_eq(fixture_add(&f, bank), 0);
    ck_assert_int_eq(put_for("shop", V1, 0), 0);
    ck_assert_int_eq(put_for("bank", V2, 0), 0);
    for (int i = 0; i < 30; i++)
        ck_assert_int_eq(put_for(arena_printf(&f.arena, "pr%d", i), version(i), 0), 0);
    ck_assert_uint_eq(store_count(f.s, SKEP__KIND__KIND_IMAGE), 2 + 5);
    ck_assert_str_eq(projects_of(V1), "shop");
    ck_assert_str_eq(projects_of(V2), "bank");
    for (int i = 25; i < 30; i++)
        ck_assert_str_eq(projects_of(version(i)), arena_printf(&f.arena, "pr%d", i));
    ck_assert_int_eq(put(V3, 0), 0);
    ck_assert_str_eq(projects_of(V3), "pr29 pr28 pr27 pr26 pr25 bank shop");
}

/* In the second case its former node was removed. */
TEST_LOOP(a_host_that_joins_again_still_offers_and_keeps_its_images, 0, 2)
{
    Skep__Node *former = fixture_edit(&f, SKEP__KIND__KIND_NODE, node_id(0));
    Skep__Node *again = fixture_edit(&f, SKEP__KIND__KIND_NODE, node_id(0));

    ck_assert_int_eq(put(V1, 0), 0);
    former->status->state = SKEP__NODE_STATE__NODE_DOWN;
    former->description->host_id = again->description->host_id = fixture_str(&f, "engine");
    again->id = node_id(NODES);
    ck_assert_int_eq(_i == 0 ? fixture_update(&f, former)
                             : fixture_remove(&f, SKEP__KIND__KIND_NODE, former->id),
                     0);
    ck_assert_int_eq(fixture_add(&f, again), 0);
    ck_assert(is_needed(NODES, V1));
    ck_assert(!is_needed(1, V1));
    deploy(V1, NODES - 1);
    ck_assert_str_eq(ask(NODES - 1, WANTED), "n0");
}

TEST(a_kept_revision_keeps_its_image)
{
    ck_assert_int_eq(put(V1, 0), 0);
    deploy(V1, NODES - 1);
    Skep__Service *s = fixture_edit(&f, SKEP__KIND__KIND_SERVICE, "s1");

    s->spec->task->container->image = fixture_str(&f, V3);
    ck_assert_int_eq(fixture_update(&f, s), 0);
    ck_assert_int_eq(put(V2, 0), 0);
    ck_assert_int_eq(put(V3, 0), 0);
    ck_assert_uint_eq(prune(true), 2);
    ck_assert(is_needed(1, V1));
    ck_assert_int_eq(fixture_remove(&f, SKEP__KIND__KIND_TASK, "t7"), 0);
    ck_assert(!is_needed(1, V1));
    ck_assert_uint_eq(prune(true), 1);
    ck_assert_uint_eq(task_features_find(s->spec->task).agent_level, LEVEL_4);
}

TEST(a_node_gets_only_the_images_of_its_tasks)
{
    ck_assert_int_eq(put(V1, 0), 0);
    deploy(V1, 2);
    ck_assert_str_eq(ask(1, WANTED), "permission denied");
    ck_assert_str_eq(ask(1, PRESENT), "permission denied");
    ck_assert_str_eq(ask(2, WANTED), "n0");
    ck_assert_int_eq(fixture_task_delta(&f, "t3", 0, "", SKEP__TASK_STATE__TASK_FAILED), 0);
    ck_assert_str_eq(ask(3, WANTED), "permission denied");
    request.image = fixture_str(&f, "skep.internal/app:1");
    ck_assert_str_eq(ask(2, WANTED), "invalid argument");
}

TEST(a_busy_or_failed_source_gives_way)
{
    char *failed = node_id(0);

    ck_assert_int_eq(put(V1, 0), 0);
    deploy(V1, 1);
    for (int i = 1; i <= IMAGE_SOURCES_TARGETS_MAX; i++)
        ck_assert_str_eq(ask(i, WANTED), "n0");
    ck_assert_str_eq(ask(7, WANTED), "wait");
    request.failed_nodes = &failed;
    request.n_failed_nodes = 1;
    ck_assert_str_eq(ask(7, WANTED), "none");
    ck_assert_str_eq(ask(1, PRESENT), "none");
    ck_assert_str_eq(ask(7, WANTED), "n1");
}

TEST(a_keeper_that_has_missed_the_image_is_tried_when_no_other_node_has_it)
{
    ck_assert_int_eq(put(V1, 0), 0);
    deploy(V1, 0);
    ck_assert_str_eq(ask(0, WANTED), "none");
    ck_assert_str_eq(ask(1, WANTED), "n0");
}

TEST(one_node_pulls_for_all)
{
    deploy(NGINX, 0);
    ck_assert_str_eq(ask(0, WANTED), "none");
    ck_assert_str_eq(ask(1, WANTED), "wait");
    core.now_ms += IMAGE_SOURCES_PULL_MS - 1;
    ck_assert_str_eq(ask(0, PULLING), "none");
    core.now_ms += IMAGE_SOURCES_PULL_MS - 1;
    ck_assert_str_eq(ask(1, WANTED), "wait");
    ck_assert_str_eq(ask(0, PRESENT), "none");
    ck_assert_str_eq(ask(1, WANTED), "n0");
}

TEST_LOOP(nobody_waits_after_a_failed_or_stalled_pull, 0, 2)
{
    deploy(NGINX, 0);
    ck_assert_str_eq(ask(0, WANTED), "none");
    if (_i == 0)
        ck_assert_str_eq(ask(0, FAILED), "none");
    else
        core.now_ms += IMAGE_SOURCES_PULL_MS;
    ck_assert_str_eq(ask(1, WANTED), "none");
    ck_assert_str_eq(ask(2, WANTED), "none");
}

TEST_LOOP(a_node_whose_task_ran_is_a_source_if_it_can_be, 0, 4)
{
    Skep__Node *n = fixture_edit(&f, SKEP__KIND__KIND_NODE, node_id(0));
    Skep__Platform other = SKEP__PLATFORM__INIT;

    other.architecture = fixture_str(&f, "s390x");
    deploy(NGINX, 0);
    ck_assert_int_eq(fixture_task_delta(&f, "t0", 0, "", SKEP__TASK_STATE__TASK_RUNNING), 0);
    if (_i == 1)
        n->description->feature_level = LEVEL_3;
    if (_i == 2)
        n->description->platform = &other;
    if (_i == 3)
        n->status->state = SKEP__NODE_STATE__NODE_DOWN;
    ck_assert_int_eq(fixture_update(&f, n), 0);
    ck_assert_str_eq(ask(1, WANTED), _i == 0 ? "n0" : "none");
}
