/* When a tag is asked about and with which login, and what a service's row says meanwhile. */
#include <string.h>

#include "common/model/compose_rules.h"

#include "common/text.h"
#include "managerd/images/core/outdated.h"
#include "managerd/store/levels.h"
#include "test/lib/fixture.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define HEX(c) c c c c c c c c c c c c c c c c
#define OLD "sha256:" HEX("0a0a")
#define NEW "sha256:" HEX("0b0b")
#define CLUSTER "clusterclusterclusterclus"
#define HOUR (3600 * TEXT_NS_PER_S)

static struct fixture f;
static struct core_env core;
static struct control_env env;
static struct tag_question q;
static int services;

static void setup(void)
{
    fixture_init(&f, 7);
    ck_assert_int_eq(fixture_add(&f, fixture_cluster(&f, CLUSTER)), 0);
    store_tx_raise(f.tx, LEVEL_8);
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
    core = (struct core_env){ .store = f.s, .wall_ns = f.wall_ns + HOUR };
    env = (struct control_env){ .core = &core, .arena = &f.arena };
}

static void teardown(void)
{
    fixture_deinit(&f);
}

FIXTURE(setup, teardown);

static Skep__Service *draft(const char *image)
{
    const char *id = arena_printf(&f.arena, "s%024d", ++services);
    Skep__Service *s = fixture_service(&f, id, id, 1);

    s->spec->task->container->image = fixture_str(&f, image);
    return s;
}

static const Skep__Service *add(const Skep__Service *s)
{
    ck_assert_msg(fixture_add(&f, s) == 0, "%s", f.e.message);
    return store_service(f.s, s->id);
}

static void switch_notice_on(void)
{
    Skep__Cluster *cluster = fixture_edit(&f, SKEP__KIND__KIND_CLUSTER, CLUSTER);

    cluster->spec->image_notice = IMAGE_NOTICE_ON;
    ck_assert_int_eq(fixture_update(&f, cluster), 0);
}

static void answer(int64_t since_ns, const char *error, int64_t pause_ns)
{
    ck_assert(outdated_next(&env, since_ns, &q));
    q.check->digest = (char *)OLD;
    q.check->error = (char *)error;
    q.check->checked_at = core.wall_ns;
    q.check->paused_until = core.wall_ns + pause_ns;
    ck_assert(outdated_store(&env, q.check, f.tx));
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
}

TEST(notice_asks_once_a_week_for_all_spellings_of_a_tag)
{
    add(draft("postgres:17@" OLD));
    add(draft("index.docker.io/library/postgres:17@" OLD));
    ck_assert(!outdated_next(&env, 0, &q));
    switch_notice_on();
    answer(0, "", 0);
    ck_assert_str_eq(q.check->tag, "docker.io/library/postgres:17");
    core.wall_ns += HOUR * 24 * 6;
    ck_assert(!outdated_next(&env, 0, &q));
    core.wall_ns += HOUR * 24;
    answer(0, "It failed.", 0);
    core.wall_ns += HOUR * 5;
    ck_assert(!outdated_next(&env, 0, &q));
    core.wall_ns += HOUR * 2;
    ck_assert(outdated_next(&env, 0, &q));
}

TEST(pause_holds_back_the_registrys_other_tags)
{
    add(draft("r.example/a:1@" OLD));
    const Skep__Service *other = add(draft("r.example/b:1@" OLD));

    add(draft("r.example.org/c:1@" OLD));
    answer(core.wall_ns, "It limits requests.", HOUR);
    answer(core.wall_ns, "", 0);
    ck_assert_str_eq(q.check->tag, "r.example.org/c:1");
    ck_assert(!outdated_next(&env, core.wall_ns, &q));
    const Skep__ImageStatus *row = outdated_status(&env, other, core.wall_ns);

    ck_assert(row->state == IMAGE_STATE(UNKNOWN) && !row->pending);
    ck_assert_str_eq(row->note, "It limits requests.");
    core.wall_ns += HOUR;
    ck_assert(outdated_status(&env, other, core.wall_ns)->pending);
}

TEST(digest_that_the_answer_lacks_is_asked_about)
{
    add(draft("app:1@" OLD));
    answer(1, "", 0);
    ck_assert_int_eq(outdated_status(&env, add(draft("app:1@" NEW)), 1)->state,
                     IMAGE_STATE(UNKNOWN));
    ck_assert(outdated_next(&env, 1, &q) && q.digest_count == 2);
}

static void deploy(const char *id, const char *image, Skep__UpdateStatus__State state)
{
    Skep__Service *s = fixture_edit(&f, SKEP__KIND__KIND_SERVICE, id);

    s->spec->task->container->image = fixture_str(&f, image);
    s->update_status = MESSAGE_NEW(&f.arena, update_status);
    s->update_status->state = state;
    ck_assert_msg(fixture_update(&f, s) == 0, "%s", f.e.message);
}

/* In the second case the tag has moved on since the rollback. */
TEST_LOOP(image_that_was_rolled_back_gets_a_warning, 0, 2)
{
    const char *id = arena_strdup(&f.arena, add(draft("app:1@" OLD))->id);
    Skep__Node *node = fixture_node(&f, "nodenodenodenodenodenoden", "n1");

    spec_set_all(&node->base, &f.arena, "description.platform.architecture=amd64");
    ck_assert_int_eq(fixture_add(&f, node), 0);
    deploy(id, _i == 0 ? "app:1@" NEW : "app:1@sha256:" HEX("0c0c"),
           SKEP__UPDATE_STATUS__STATE__UPDATING);
    deploy(id, "app:1@" OLD, SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED);
    ck_assert(outdated_next(&env, 1, &q));
    spec_set_all(&q.check->base, &f.arena,
                 "digest=" NEW " architectures[0]=amd64 changes[0].digest=" OLD
                 " changes[0].architectures[0]=amd64");
    ck_assert(outdated_store(&env, q.check, f.tx));
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
    const Skep__ImageStatus *row = outdated_status(&env, store_service(f.s, id), 0);

    ck_assert_int_eq(row->state, IMAGE_STATE(OUTDATED));
    ck_assert_str_eq(row->note, _i == 0 ? "The tag has the image of the service's revision 2, "
                                          "which was rolled back or paused."
                                        : "");
}

TEST(pinned_and_unresolved_images_cost_no_request)
{
    Skep__Service *in_file = draft("app:1@" OLD);
    Skep__KeyValue *label = MESSAGE_NEW(&f.arena, key_value);

    label->key = (char *)STACK_LABEL_IMAGE;
    label->value = (char *)"app:1@" OLD;
    LIST_ADD(&f.arena, in_file->spec->annotations->n_labels, in_file->spec->annotations->labels,
             label);
    ck_assert_int_eq(outdated_status(&env, add(in_file), 1)->state, IMAGE_STATE(PINNED));
    ck_assert_int_eq(outdated_status(&env, add(draft("r:5000/app@" OLD)), 1)->state,
                     IMAGE_STATE(PINNED));
    ck_assert_int_eq(outdated_status(&env, add(draft("app:1")), 1)->state, IMAGE_STATE(UNKNOWN));
    ck_assert(!outdated_next(&env, 1, &q));
}

TEST_LOOP(login_serves_only_its_registry, 0, 3)
{
    static const char *const images[] = { "app:1@" OLD, "r.example/app:1@" OLD, "Host/app:1@" OLD };
    Skep__Cluster *cluster = fixture_edit(&f, SKEP__KIND__KIND_CLUSTER, CLUSTER);
    Skep__RegistryLogin *login = MESSAGE_NEW(&f.arena, registry_login);

    login->registry = (char *)"docker.io";
    login->auth = (char *)"secret";
    LIST_ADD(&f.arena, cluster->n_registry_logins, cluster->registry_logins, login);
    ck_assert_int_eq(fixture_update(&f, cluster), 0);
    add(draft(images[_i]));
    ck_assert(outdated_next(&env, 1, &q));
    ck_assert_str_eq(q.auth, _i == 0 ? "secret" : "");
}

TEST_LOOP(token_server_that_gets_the_login, 0, 4)
{
    static const char *const cases[][2] = {
        { "app:1@" OLD, "https://auth.docker.io/" },
        { "registry.gitlab.com/a/b:1@" OLD, "https://gitlab.com/" },
        { "git.example:5050/a/b:1@" OLD, "https://git.example/" },
        { "registry.gitlab.com.example/a:1@" OLD, "https://registry.gitlab.com.example/" },
    };

    add(draft(cases[_i][0]));
    ck_assert(outdated_next(&env, 1, &q));
    ck_assert_str_eq(q.login_origin, cases[_i][1]);
}

TEST(paused_tag_without_a_service_is_not_kept)
{
    Skep__Service *s =
        fixture_edit(&f, SKEP__KIND__KIND_SERVICE, add(draft("a.example/a:1@" OLD))->id);

    answer(1, "It limits requests.", HOUR);
    s->spec->task->container->image = (char *)"b.example/a:1@" OLD;
    ck_assert_int_eq(fixture_update(&f, s), 0);
    answer(1, "", 0);
    ck_assert_uint_eq(store_cluster(f.s)->n_tag_checks, 1);
}

TEST(command_names_the_digest_if_a_pushed_image_has_the_name)
{
    const Skep__Service *s = add(draft("app:1@" OLD));
    Skep__TagChange *change = MESSAGE_NEW(&f.arena, tag_change);
    Skep__Node *n = fixture_node(&f, "node000000000000000000000", "h");
    Skep__Image *pushed = MESSAGE_NEW(&f.arena, image);

    n->description->platform = MESSAGE_NEW(&f.arena, platform);
    n->description->platform->architecture = (char *)"x86_64";
    ck_assert_int_eq(fixture_add(&f, n), 0);
    ck_assert(outdated_next(&env, 1, &q));
    q.check->digest = (char *)NEW;
    change->digest = (char *)OLD;
    LIST_ADD(&f.arena, change->n_architectures, change->architectures, (char *)"amd64");
    LIST_ADD(&f.arena, q.check->n_architectures, q.check->architectures, (char *)"amd64");
    LIST_ADD(&f.arena, q.check->n_changes, q.check->changes, change);
    ck_assert(outdated_store(&env, q.check, f.tx));
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
    ck_assert_ptr_nonnull(strstr(outdated_status(&env, s, 0)->command, "--image app:1 s"));
    pushed->id = (char *)"image00000000000000000000";
    pushed->name = (char *)"app:1";
    pushed->reference = (char *)"skep.internal/app:1@" OLD;
    ck_assert_int_eq(fixture_add(&f, pushed), 0);
    ck_assert_ptr_nonnull(strstr(outdated_status(&env, s, 0)->command, "--image app:1@" NEW " s"));
}

TEST_LOOP(only_a_managers_engine_can_waive_tls, 0, 2)
{
    Skep__Node *n = fixture_node(&f, "node000000000000000000000", "h");
    Skep__EngineDescription *engine = n->description->engine =
        MESSAGE_NEW(&f.arena, engine_description);

    n->role = _i == 0 ? SKEP__NODE_ROLE__ROLE_WORKER : SKEP__NODE_ROLE__ROLE_MANAGER;
    LIST_ADD(&f.arena, engine->n_insecure_registries, engine->insecure_registries,
             (char *)"r.example");
    ck_assert_int_eq(fixture_add(&f, n), 0);
    add(draft("r.example/app:1@" OLD));
    ck_assert(outdated_next(&env, 1, &q));
    ck_assert_int_eq(q.insecure, _i);
}
