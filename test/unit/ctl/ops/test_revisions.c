/* Tests the histories of services and stacks (managerd/store/revisions.c), and rollbacks to their
 * revisions (managerd/requests/core/rollback.c). The stories history_*.txt show them with tasks. */
#include <stdlib.h>
#include <string.h>

#include "common/model/commit.h"
#include "common/model/level.h"
#include "common/message.h"
#include "ctl/ops/history.h"
#include "managerd/store/revisions.h"
#include "test/lib/history_script.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"
#include "test/sim/cluster_files.h"
#include "test/sim/cluster_history.h"

static struct world w;
static struct arena arena;

static void setup(void)
{
    world_init(&w, 1);
    world_raise_level(&w, LEVEL_NEWEST);
}

static void teardown(void)
{
    world_deinit(&w);
    arena_deinit(&arena);
}

/* Creates or updates a service of the stack "app", as part of a batch. */
static void deploy(uint64_t batch, const char *name, const char *settings)
{
    Skep__ServiceSpec *spec = spec_service(&arena, name, settings);

    cluster_history_join(spec, &arena);
    store_tx_author(w.tx, "ann@m1", batch);
    int rc = world_service(&w, name) != NULL ? world_service_update(&w, name, spec)
                                             : world_service_create(&w, spec);

    ck_assert_msg(rc == 0, "%s", w.e.message);
}

static const char *text_of(const char *ref)
{
    return history_script_text(w.store, ref, &arena);
}

static const Skep__ContainerSpec *container_of_service(const char *name)
{
    return world_service(&w, name)->spec->task->container;
}

static size_t snapshot_bytes(struct store *into)
{
    enum { CHUNK = 4 << 20 };
    CLEANUP_FREE uint8_t *chunk = xmalloc(CHUNK);
    struct store_snapshot *snapshot = store_snapshot_take(w.store);
    struct store_loader *loader = store_loader_new();
    size_t total = 0, size;

    while ((size = store_snapshot_next(snapshot, chunk, CHUNK)) > 0) {
        total += size;
        ck_assert_int_eq(store_loader_feed(loader, chunk, size, &w.e), 0);
    }
    store_snapshot_free(snapshot);
    if (into != NULL)
        ck_assert_int_eq(store_loader_finish(loader, store_version(w.store), into, &w.e), 0);
    store_loader_free(loader);
    return total;
}

FIXTURE(setup, teardown);

TEST(a_batch_is_one_revision_of_the_stack)
{
    deploy(1, "web", "");
    deploy(1, "db", "");
    /* New credentials replace the tasks, but make no revision. */
    deploy(2, "db", "form=x task.container.registry_auth=e30=");
    deploy(2, "web", "");
    deploy(3, "web", "task.container.image=nginx:2");
    deploy(3, "cache", "");
    store_tx_author(w.tx, "ann@m1", 3);
    ck_assert_int_eq(world_service_remove(&w, "db"), 0);
    deploy(0, "cache", "replicated.replicas=2");
    deploy(0, "cache", "replicated.replicas=3");
    ck_assert_str_eq(text_of("stack/app"),
                     "1 create: db nginx:1 superseded, web nginx:1 applied\n"
                     "2 update: cache nginx:1 applied, web nginx:2 in_progress\n"
                     "3 scaling update: cache nginx:1 applied, web nginx:2\n"
                     "4 scaling update: cache nginx:1 applied, web nginx:2\n");
    ck_assert_str_eq(revisions_of_stack(w.store, "app")->entries[1]->author, "ann@m1");
}

TEST(a_one_off_command_is_no_part_of_the_stack)
{
    deploy(1, "web", "");
    deploy(2, "web-run",
           "annotations.labels[1].key=com.docker.compose.oneoff annotations.labels[1].value=True");
    ck_assert_str_eq(text_of("stack/app"), "1 create: web nginx:1 applied\n");
}

TEST(a_rollback_may_change_the_mode_or_replace_every_service)
{
    deploy(1, "web", "");
    deploy(2, "db", "");
    ck_assert_int_eq(world_service_remove(&w, "web"), 0);
    deploy(3, "web", "global=");
    ck_assert_int_eq(world_stack_roll_back_to(&w, "app", 1), 0);
    ck_assert_int_eq(world_service(&w, "web")->spec->mode_case,
                     SKEP__SERVICE_SPEC__MODE_REPLICATED);
    ck_assert_int_eq(world_stack_roll_back_to(&w, "app", 3), 0);
    ck_assert_ptr_null(world_service(&w, "web"));
    ck_assert_ptr_nonnull(strstr(text_of("stack/app"), "5 rollback to 1: web nginx:1 applied\n"
                                                       "6 rollback to 3: db nginx:1 applied\n"));
}

TEST(a_forced_update_is_not_rolled_back_with_the_stack)
{
    deploy(1, "db", "");
    deploy(2, "db", "task.force_update=1");
    uint64_t version = world_service(&w, "db")->meta->version;

    ck_assert_int_eq(world_stack_roll_back_to(&w, "app", 1), 0);
    ck_assert_uint_eq(world_service(&w, "db")->meta->version, version);
}

/* Deploys a service with an image and the credentials for it. */
static void deploy_image(uint64_t batch, const char *name, const char *image, const char *auth)
{
    deploy(batch, name,
           arena_printf(&arena, "task.container.image=%s task.container.registry_auth=%s", image,
                        auth));
}

static void roll_web_back_to(uint64_t number, bool with_stack)
{
    ck_assert_int_eq(with_stack ? world_stack_roll_back_to(&w, "app", number)
                                : world_service_roll_back_to(&w, "web", number),
                     0);
}

TEST_LOOP(a_rollback_keeps_the_newest_credentials, 0, 2)
{
    deploy_image(1, "web", "a.example/web:1", "expired");
    deploy_image(2, "web", "a.example/web:2", "fresh");
    roll_web_back_to(1, _i);
    ck_assert_str_eq(container_of_service("web")->image, "a.example/web:1");
    ck_assert_str_eq(container_of_service("web")->registry_auth, "fresh");
}

TEST_LOOP(a_rollback_takes_no_credentials_of_another_registry, 0, 2)
{
    deploy_image(1, "web", "c.example/web:1", "only");
    deploy_image(2, "web", "a.example/web:2", "expired");
    deploy_image(3, "web", "a.example/web:3", "fresh");
    deploy_image(4, "web", "b.example/web:4", "other");
    roll_web_back_to(2, _i);
    ck_assert_str_eq(container_of_service("web")->registry_auth, "fresh");
    roll_web_back_to(1, _i);
    ck_assert_str_eq(container_of_service("web")->registry_auth, "only");
}

TEST(a_service_that_is_created_again_gets_the_newest_credentials_of_its_stack)
{
    deploy_image(1, "web", "a.example/web:1", "expired");
    deploy_image(1, "cron", "a.example/cron:1", "expired");
    deploy(1, "public", "task.container.image=a.example/public:1");
    deploy(1, "agent",
           "global= task.container.image=a.example/agent:1 task.container.registry_auth=expired");
    ck_assert_int_eq(world_service_remove(&w, "web"), 0);
    ck_assert_int_eq(world_service_remove(&w, "public"), 0);
    ck_assert_int_eq(world_service_remove(&w, "agent"), 0);
    deploy_image(2, "agent", "a.example/agent:2", "own");
    deploy_image(2, "db", "a.example/db:1", "fresh");
    deploy_image(2, "cache", "b.example/cache:1", "other");
    roll_web_back_to(1, true);
    ck_assert_str_eq(container_of_service("web")->registry_auth, "fresh");
    ck_assert_str_eq(container_of_service("agent")->registry_auth, "own");
    ck_assert_str_eq(container_of_service("public")->registry_auth, "");
}

static void create_secret(const char *name)
{
    Skep__SecretCreateRequest request = SKEP__SECRET_CREATE_REQUEST__INIT;
    Skep__SecretSpec spec = SKEP__SECRET_SPEC__INIT;

    spec_set(&spec.base, &arena, arena_printf(&arena, "annotations.name=%s", name));
    spec.data = (ProtobufCBinaryData){ 1, (uint8_t *)arena_strdup(&arena, "x") };
    request.spec = &spec;
    ck_assert_int_eq(world_change(&w, control_secret_create, &request.base), 0);
}

TEST_LOOP(a_revision_whose_secret_is_gone_is_refused, 0, 2)
{
    Skep__SecretRemoveRequest remove = SKEP__SECRET_REMOVE_REQUEST__INIT;

    create_secret("key");
    deploy(1, "api", "");
    deploy(1, "web", "task.container.secrets[0].secret_name=key");
    deploy(2, "api", "task.container.image=nginx:2");
    deploy(2, "web", "");
    deploy(3, "web", "task.container.image=nginx:3");
    world_node_add(&w, "a");
    world_run_ms(&w, 30000);
    remove.ref = (char *)"key";
    ck_assert_int_eq(world_change(&w, control_secret_remove, &remove.base), 0);
    create_secret("key");
    ck_assert_int_eq(_i == 0 ? world_stack_roll_back_to(&w, "app", 1)
                             : world_service_roll_back_to(&w, "web", 1),
                     -ERR_PRECONDITION);
    ck_assert_str_eq(
        w.e.message,
        "cannot roll back to revision 1: service web used a version of secret key that "
        "has been removed or destroyed; choose another revision, or deploy the old "
        "settings with the current secret");
    ck_assert_str_eq(container_of_service("api")->image, "nginx:2");
}

/* The rival adds a service, so no expected version of a service notices it. */
TEST(a_rollback_loses_against_a_change_in_flight)
{
    Skep__StackRollbackRequest request = SKEP__STACK_ROLLBACK_REQUEST__INIT;
    struct core_env core = world_env(&w);
    const struct control_env env = { .core = &core, .arena = &arena };
    struct control_subject subject = { 0 };
    struct store_tx *tx = store_tx_new();

    deploy(1, "web", "");
    deploy(2, "web", "task.container.image=nginx:2");
    request.stack = (char *)"app";
    request.number = 1;
    request.expect_changed = revisions_of_stack(w.store, "app")->changed;
    ck_assert_int_eq(control_stack_rollback(&env, &request.base, tx, &subject, &w.e), 0);
    deploy(3, "db", "");
    ck_assert_int_eq(world_apply(&w, tx), -ERR_CONFLICT);
    store_tx_free(tx);
    ck_assert_int_eq(world_change(&w, control_stack_rollback, &request.base), -ERR_CONFLICT);
    ck_assert_ptr_nonnull(strstr(w.e.message, "stack app was changed meanwhile"));
    ck_assert_str_eq(container_of_service("web")->image, "nginx:2");
}

TEST(the_default_rollback_skips_what_failed)
{
    world_node_add(&w, "a");
    deploy(1, "web", "");
    ck_assert_ptr_null(history_last_good(revisions_assemble(w.store, "app", &arena)));
    world_run_ms(&w, 5000);
    deploy(2, "web", "task.container.image=fail:2");
    world_run_ms(&w, 20000);
    deploy(3, "db", "");
    deploy(4, "web", "task.container.image=nginx:4");
    ck_assert_uint_eq(history_last_good(revisions_assemble(w.store, "app", &arena))->number, 1);
}

TEST(a_removed_service_is_forgotten_with_its_last_revision)
{
    deploy(1, "web", "");
    deploy(1, "old", "");
    ck_assert_int_eq(world_service_remove(&w, "old"), 0);
    for (int i = 3; i <= REVISIONS_KEPT + 1; i++) {
        ck_assert_ptr_nonnull(strstr(text_of("stack/app"), "1 create: old nginx:1"));
        deploy(0, "web", arena_printf(&arena, "task.container.image=nginx:%d", i));
    }
    ck_assert_uint_eq(store_count(w.store, SKEP__KIND__KIND_HISTORY), 3);
    ck_assert_uint_eq(store_count(w.store, SKEP__KIND__KIND_REVISION), REVISIONS_KEPT);
}

/* Managers of 0.6.0 drop it, and all managers must store the same. */
TEST_LOOP(a_service_keeps_its_last_completed_revision_from_level_8, LEVEL_7, LEVEL_8 + 1)
{
    world_deinit(&w);
    world_init(&w, 1);
    world_raise_level(&w, (uint32_t)_i);
    for (int i = 1; i <= REVISIONS_KEPT + 3; i++)
        deploy(0, "web", arena_printf(&arena, "task.container.image=nginx:%d", i));
    const Skep__History *h = revisions_of_service(w.store, world_service(&w, "web")->id);

    ck_assert_uint_eq(h->n_entries, _i == LEVEL_8 ? REVISIONS_KEPT + 1 : REVISIONS_KEPT);
    ck_assert_uint_eq(h->entries[0]->number, _i == LEVEL_8 ? 1 : 4);
    ck_assert_uint_eq(revisions_of_stack(w.store, "app")->n_entries, REVISIONS_KEPT);
}

static void update_all(int services, int from, int to)
{
    for (int round = from; round < to; round++) {
        for (int i = 0; i < services; i++)
            deploy((uint64_t)round, arena_printf(&arena, "s%d", i),
                   arena_printf(&arena, "task.container.image=nginx:%d", round + 10000));
        arena_reset(&arena);
    }
}

TEST(updates_leave_the_store_flat)
{
    enum { SERVICES = 4, NUMBERS_GROW_BYTES = 600 };

    update_all(SERVICES, 1, 50);
    size_t bytes = snapshot_bytes(w.store); /* a loaded store must count as the first one did */

    update_all(SERVICES, 50, 1001);
    ck_assert_uint_eq(store_count(w.store, SKEP__KIND__KIND_HISTORY), 2 * (size_t)SERVICES + 1);
    /* Each service also keeps the last spec that worked, which is its first. */
    ck_assert_uint_eq(store_count(w.store, SKEP__KIND__KIND_REVISION),
                      (size_t)SERVICES * (REVISIONS_KEPT + 1));
    ck_assert_uint_le(snapshot_bytes(NULL), bytes + NUMBERS_GROW_BYTES);
    ck_assert_uint_eq(revisions_of_stack(w.store, "app")->entries[0]->number, 991);
    for (int i = 0; i < SERVICES; i++)
        ck_assert_int_eq(world_service_remove(&w, arena_printf(&arena, "s%d", i)), 0);
    ck_assert_uint_eq(store_count(w.store, SKEP__KIND__KIND_HISTORY), 0);
    ck_assert_uint_eq(store_count(w.store, SKEP__KIND__KIND_REVISION), 0);
}

TEST(the_default_rollback_skips_scalings)
{
    deploy(1, "web", "");
    deploy(2, "web", "replicated.replicas=2");
    const Skep__History *h = revisions_assemble(w.store, "app", &arena);

    ck_assert(!history_skips_scaling(h, history_last_good(h))); /* there is nothing else to undo */
    deploy(3, "web", "replicated.replicas=3");
    deploy(3, "db", "");
    deploy(4, "db", "replicated.replicas=2");
    h = revisions_assemble(w.store, "app", &arena);
    ck_assert_uint_eq(history_last_good(h)->number, 2);
    ck_assert(history_skips_scaling(h, history_last_good(h)));
}

/* Makes a change, and returns its only warning or "". */
static const char *warning_of(control_change_fn *fn, const ProtobufCMessage *request)
{
    struct core_env core = world_env(&w);
    const struct control_env env = { .core = &core, .arena = &arena };
    struct control_subject subject = { 0 };
    struct store_tx *tx = store_tx_new();

    ck_assert_msg(fn(&env, request, tx, &subject, &w.e) == 0, "%s", w.e.message);
    ck_assert_int_eq(world_apply(&w, tx), 0);
    store_tx_free(tx);
    ck_assert_uint_le(subject.warning_count, 1);
    return subject.warning_count > 0 ? subject.warnings[0] : "";
}

/* Tries both options with a stack, with a service's revision and with its previous spec. */
TEST_LOOP(a_rollback_keeps_replicas_or_secrets, 0, 6)
{
    Skep__StackRollbackRequest stack = SKEP__STACK_ROLLBACK_REQUEST__INIT;
    Skep__ServiceUpdateRequest service = SKEP__SERVICE_UPDATE_REQUEST__INIT;
    bool secrets = _i % 2 == 0;

    ck_assert_int_eq(world_secret_put(&w, "key", "old", "app"), 0);
    deploy(1, "web", "task.container.secrets[0].secret_name=key");
    ck_assert_int_eq(world_secret_put(&w, "key", "new", "app"), 0);
    deploy(2, "web",
           "task.container.secrets[0].secret_name=key task.container.image=nginx:2 "
           "replicated.replicas=3");
    stack.stack = (char *)"app";
    stack.number = 1;
    service.id = (char *)"web";
    service.rollback = true;
    service.to_revision = _i < 4;
    stack.keep_secrets = service.keep_secrets = secrets;
    stack.keep_replicas = service.keep_replicas = !secrets;
    const char *warning = _i < 2 ? warning_of(control_stack_rollback, &stack.base)
                                 : warning_of(control_service_update, &service.base);
    const Skep__ContainerSpec *c = container_of_service("web");

    ck_assert_str_eq(c->image, "nginx:1");
    ck_assert_uint_eq(world_service(&w, "web")->spec->replicated->replicas, secrets ? 1 : 3);
    ck_assert_str_eq(
        object_name(store_get(w.store, SKEP__KIND__KIND_SECRET, c->secrets[0]->secret_id)),
        secrets ? "key" : "key@1");
    ck_assert_int_eq(strstr(warning, "web returns to key@1") == NULL, secrets);
}

#define HASH "0123456789abcdef0123456789abcdef01234567"
#define IMAGE "task.container.image=nginx:"

TEST(only_a_whole_hash_is_a_commit)
{
    ck_assert(commit_is_valid(HASH) && commit_is_valid(HASH "0123456789abcdef01234567-dirty"));
    ck_assert(!commit_is_valid("") && !commit_is_valid(HASH "0") && !commit_is_valid(HASH "\n"));
}

TEST(a_commit_belongs_only_to_the_revision_that_it_made)
{
    store_tx_git_commit(w.tx, HASH);
    deploy(1, "web", "");
    store_tx_git_commit(w.tx, HASH "-dirty");
    deploy(2, "web", "");
    deploy(3, "web", IMAGE "2");
    ck_assert_int_eq(world_stack_roll_back_to(&w, "app", 1), 0);
    const Skep__History *both[] = { revisions_of_stack(w.store, "app"),
                                    revisions_of_service(w.store, world_service(&w, "web")->id) };

    for (size_t i = 0; i < ARRAY_LEN(both); i++) {
        ck_assert_uint_eq(both[i]->n_entries, 3);
        ck_assert_str_eq(both[i]->entries[0]->commit, HASH);
        ck_assert_str_eq(both[i]->entries[2]->commit, "");
    }
}

TEST(the_words_for_a_change_quote_no_command)
{
    const Skep__ServiceSpec *after = spec_service(
        &arena, "web",
        IMAGE "2 task.container.args[0]=hunter2 task.container.command[0]=hunter2 "
              "task.container.healthcheck.test[0]=CMD task.container.healthcheck.test[1]=hunter2");
    const char *words =
        history_words(&(struct context){ .arena = &arena }, spec_service(&arena, "web", ""), after);

    ck_assert_msg(strstr(words, "nginx:2") != NULL && strstr(words, "hunter2") == NULL, "%s",
                  words);
}
