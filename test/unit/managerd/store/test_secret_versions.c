/* Tests what the stories in test/data/orchestrator/versions_*.txt cannot show: lists, sizes,
 * feature levels, and transactions that overtake each other. */
#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "managerd/model/write_queue.h"
#include "managerd/store/levels.h"
#include "managerd/store/secret_versions.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"
#include "test/sim/cluster_files.h"

#define SECRET SKEP__KIND__KIND_SECRET
#define CONFIG SKEP__KIND__KIND_CONFIG

static struct world w;
static struct arena a;
static struct core_env core;
static struct control_env env;
static struct store_tx *late; /* computed early, and applied after something else */

static void start(uint32_t level)
{
    world_init(&w, 1);
    world_raise_level(&w, level);
    core = world_env(&w);
    env = (struct control_env){ .core = &core, .arena = &a };
    late = store_tx_new();
    ck_assert_int_eq(world_secret_put(&w, "key", "one", ""), 0);
}

static void setup(void)
{
    start(LEVEL_NEWEST);
}

static void setup_old(void)
{
    start(LEVEL_3);
}

static void teardown(void)
{
    store_tx_free(late);
    world_deinit(&w);
    arena_deinit(&a);
    a = (struct arena){ 0 };
}

static Skep__ServiceSpec *user(const char *name, const char *secret)
{
    return spec_service(&a, name,
                        arena_printf(&a, "task.container.secrets[0].secret_name=%s", secret));
}

static int compute(control_change_fn *fn, const ProtobufCMessage *request)
{
    struct control_subject subject = { .warning_count = 0 };

    return fn(&env, request, late, &subject, &w.e);
}

static int compute_put(Skep__Kind kind, const char *ref, const char *data)
{
    Skep__FileVersionPutRequest r = SKEP__FILE_VERSION_PUT_REQUEST__INIT;

    r.kind = kind;
    r.ref = arena_strdup(&a, ref);
    r.data = (ProtobufCBinaryData){ strlen(data), (uint8_t *)arena_strdup(&a, data) };
    r.keep_template_driver = true;
    return compute(control_file_version_put, &r.base);
}

static const char *listed(const char *filter)
{
    Skep__ObjectListRequest r = SKEP__OBJECT_LIST_REQUEST__INIT;
    ProtobufCMessage *m = NULL;
    const char *names = "";

    r.kind = SECRET;
    spec_set_all(&r.base, &a, filter);
    ck_assert_int_eq(control_object_list(&env, &r.base, NULL, &m, &w.e), 0);
    const Skep__ObjectListResponse *list = (const Skep__ObjectListResponse *)m;

    for (size_t i = 0; i < list->n_objects; i++) {
        ck_assert_uint_eq(list->objects[i]->secret->spec->data.len, 0);
        names =
            arena_printf(&a, "%s[%s]", names, list->objects[i]->secret->spec->annotations->name);
    }
    return names;
}

FIXTURE(setup, teardown);

TEST(lists_show_an_older_version_only_by_its_number)
{
    ck_assert_int_eq(world_service_create(&w, user("web", "key@1")), 0);
    ck_assert_int_eq(world_secret_put(&w, "key", "two", ""), 0);
    ck_assert_str_eq(listed(""), "[key]");
    ck_assert_str_eq(listed("filter.names[0]=key"), "[key]");
    ck_assert_str_eq(listed("filter.names[0]=key@1"), "[key@1]");
    ck_assert_str_eq(listed("filter.names[0]=key@2"), "[key@2]");
    ck_assert_str_eq(world_service(&w, "web")->spec->task->container->secrets[0]->file->name,
                     "key");
}

TEST(bad_input_changes_nothing)
{
    static const struct {
        Skep__Kind kind;
        const char *ref, *data, *error;
    } cases[] = {
        { SECRET, "key", "", "larger than 0" },
        { SECRET, "key@1", "two", "give the name without a number" },
        { SECRET, "key@", "two", "key@ does not exist" },
        { SECRET, "key@01", "two", "key@01 does not exist" },
        { SECRET, "key@99999999999999999999999", "two", "does not exist" },
        { SECRET, "@1", "two", "not found" },
        { CONFIG, "key", "two", "not found" },
        { SKEP__KIND__KIND_SERVICE, "key", "two", "only secrets and configs" },
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        w.e = (struct err){ 0 };
        ck_assert_int_lt(compute_put(cases[i].kind, cases[i].ref, cases[i].data), 0);
        ck_assert_msg(strstr(w.e.message, cases[i].error) != NULL, "%s", w.e.message);
        ck_assert_uint_eq(store_tx_action_count(late), 0);
    }
}

TEST(the_later_of_two_new_versions_is_refused)
{
    ck_assert_int_eq(compute_put(SECRET, "key", "two"), 0);
    ck_assert_int_eq(world_secret_put(&w, "key", "three", ""), 0);
    ck_assert_int_eq(world_apply(&w, late), -ERR_CONFLICT);
    ck_assert_uint_eq(store_count(w.store, SECRET), 1);
}

TEST(a_refused_service_update_undoes_the_new_version)
{
    ck_assert_int_eq(world_service_create(&w, user("web", "key")), 0);
    ck_assert_int_eq(compute_put(SECRET, "key", "two"), 0);
    ck_assert_int_eq(world_service_update(&w, "web", user("web", "key")), 0);
    ck_assert_int_eq(world_apply(&w, late), -ERR_CONFLICT);
    ck_assert_uint_eq(store_count(w.store, SECRET), 1);
    ck_assert_uint_eq(file_version(file_current(w.store, SECRET, "key"))->number, 1);
}

TEST(a_service_cannot_pin_a_version_that_went_meanwhile)
{
    Skep__ServiceCreateRequest r = SKEP__SERVICE_CREATE_REQUEST__INIT;

    r.spec = user("web", "key@1");
    ck_assert_int_eq(compute(control_service_create, &r.base), 0);
    ck_assert_int_eq(world_secret_put(&w, "key", "two", ""), 0);
    ck_assert_int_eq(world_apply(&w, late), -ERR_CONFLICT);
    ck_assert_ptr_null(world_service(&w, "web"));
}

TEST(a_new_version_takes_its_turn_alone)
{
    struct write_queue t = { 0 };
    struct queued_write first, second, create;

    ck_assert(write_queue_enter(&t, &first, SKEP__METHOD__METHOD_FILE_VERSION_PUT));
    ck_assert(!write_queue_enter(&t, &second, SKEP__METHOD__METHOD_FILE_VERSION_PUT));
    ck_assert(!write_queue_enter(&t, &create, SKEP__METHOD__METHOD_SERVICE_CREATE));
    write_queue_leave(&t, &first);
    ck_assert_ptr_eq(write_queue_next(&t), &second);
    ck_assert_ptr_null(write_queue_next(&t));
}

TEST(many_updates_keep_only_the_versions_of_the_history)
{
    ck_assert_int_eq(world_service_create(&w, user("web", "key")), 0);
    for (int i = 0; i < 40; i++) {
        ck_assert_int_eq(world_secret_put(&w, "key", arena_printf(&a, "%d", i), ""), 0);
        world_run_ms(&w, 200);
        ck_assert_int_eq(world_service_run(&w, "web", true), 0); /* ends the rollout */
    }
    /* Ended tasks keep a few revisions beyond the ten of the history. */
    ck_assert_uint_eq(store_count(w.store, SECRET),
                      store_count(w.store, SKEP__KIND__KIND_REVISION));
    ck_assert_uint_le(store_count(w.store, SECRET), 15);
    ck_assert_uint_eq(file_version(file_current(w.store, SECRET, "key"))->number, 41);
}

TEST(a_config_keeps_its_labels_and_driver)
{
    Skep__ConfigCreateRequest r = SKEP__CONFIG_CREATE_REQUEST__INIT;
    uint8_t data[] = "one";

    spec_set_all(&r.base, &a,
                 "spec.annotations.name=key spec.annotations.labels[0].key=team "
                 "spec.template_driver=golang");
    r.spec->data = (ProtobufCBinaryData){ 3, data };
    ck_assert_int_eq(world_change(&w, control_config_create, &r.base), 0);
    ck_assert_int_eq(world_service_create(&w, user("web", "key")), 0);
    ck_assert_int_eq(compute_put(CONFIG, "key", "{{"), -ERR_INVALID);
    ck_assert_int_eq(compute_put(CONFIG, "key", "two"), 0);
    ck_assert_uint_eq(store_tx_action_count(late), 1); /* web uses the secret of that name */
    ck_assert_int_eq(world_apply(&w, late), 0);
    const Skep__Config *c = (const Skep__Config *)file_find(w.store, CONFIG, "key@2");

    ck_assert_mem_eq(c->spec->data.data, "two", 3);
    ck_assert_str_eq(c->spec->template_driver, "golang");
    ck_assert_str_eq(c->spec->annotations->labels[0]->key, "team");
}

TEST(an_update_that_exceeds_a_raft_entry_is_refused)
{
    enum { VALUE_BYTES = 100 << 10 };
    char *variable = arena_printf(&a, "A=%0*d", VALUE_BYTES, 0);

    for (int i = 0; i < 20; i++) {
        Skep__ServiceSpec *spec = user(arena_printf(&a, "s%d", i), "key");

        spec->task->container->env = &variable;
        spec->task->container->n_env = 1;
        ck_assert_msg(world_service_create(&w, spec) == 0, "%s", w.e.message);
    }
    ck_assert_int_eq(world_secret_put(&w, "key", "two", ""), -ERR_TOO_BIG);
    ck_assert_uint_eq(store_count(w.store, SECRET), 1);
}

FIXTURE(setup_old, teardown);

TEST(versions_wait_for_the_feature_level)
{
    ck_assert_int_eq(world_service_create(&w, user("web", "key@1")), -ERR_PRECONDITION);
    ck_assert_int_eq(compute_put(SECRET, "key", "two"), 0);
    ck_assert_int_eq(store_tx_fit(late, LEVEL_3, &w.e), -ERR_PRECONDITION);
}
