/* Tests the records of replicas' hostnames, and the digest that tells for which spec one holds. */
#include "managerd/model/hostnames.h"

#include <inttypes.h>

#include "managerd/model/container_spec.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define BASE                                                                                       \
    SPEC_OF_PROJECT                                                                                \
    "replicated.replicas=1 task.container.env[0]=A=1 task.networks[0].target=back "                \
    "task.container.mounts[0].source=/srv/data task.container.mounts[0].target=/data "             \
    "task.container.secrets[0].secret_id=v1 task.container.secrets[0].file.name=key "              \
    "endpoint.ports[0].published_port=8080 endpoint.ports[0].target_port=80 "

static struct arena arena;
static Skep__Service service;

static void setup(void)
{
    skep__service__init(&service);
}

static void teardown(void)
{
    arena_deinit(&arena);
}

static const Skep__ServiceSpec *spec_with(const char *change)
{
    return spec_service(&arena, "db", arena_printf(&arena, BASE "%s", change));
}

static const char *found(uint64_t slot, uint64_t digest)
{
    const char *name = hostnames_find(&service, slot, digest);

    return name != NULL ? name : "none";
}

static void put(uint64_t slot, uint64_t digest, const char *name)
{
    ck_assert(hostnames_put(&arena, &service, slot, digest, name));
}

FIXTURE(setup, teardown);

/* Stores and backups hold such digests. With another value, an upgrade would rename replicas. */
TEST(the_digest_never_changes)
{
    ck_assert_str_eq(arena_printf(&arena, "%016" PRIx64, container_spec_digest(spec_with(""))),
                     "0b816c9f912521f1");
}

static const struct {
    const char *change;
    bool same_container, same_hostname;
} changes[] = {
    { "replicated.replicas=3", true, true },
    { "task.placement.constraints[0].key=node.role", true, true },
    { "task.force_update=1 task.restart_count=1", true, true },
    { "task.container.registry_auth=login", true, true },
    { "task.container.secrets[0].secret_id=v2", true, true },
    { "task.container.mounts[0].type=VOLUME task.container.mounts[0].source=data", false, true },
    { "task.container.mounts[0].target=/other", false, false },
    { "task.force_update=1", false, false },
    { "task.container.image=nginx:2", false, false },
    { "task.container.env[0]=A=2", false, false },
    { "task.networks[0].target=front", false, false },
    { "endpoint.ports[0].published_port=8081", false, false },
};

TEST_LOOP(a_hostname_lasts_until_compose_would_create_a_container, 0, ARRAY_LEN(changes))
{
    const Skep__ServiceSpec *was = spec_with(""), *now = spec_with(changes[_i].change);

    ck_assert_int_eq(container_spec_equal(was, now), changes[_i].same_container);
    ck_assert_int_eq(container_spec_digest(was) == container_spec_digest(now),
                     changes[_i].same_hostname);
}

TEST(only_a_name_that_the_engine_would_choose_is_kept)
{
    ck_assert(hostnames_are_kept(spec_with(""), 1));
    ck_assert(hostnames_are_kept(spec_with(""), REPLICAS_KEPT_MAX));
    ck_assert(!hostnames_are_kept(spec_with(""), REPLICAS_KEPT_MAX + 1));
    ck_assert(!hostnames_are_kept(spec_with(""), 0));
    ck_assert(!hostnames_are_kept(spec_with("task.container.hostname=db"), 1));
    ck_assert(!hostnames_are_kept(spec_with("task.container.uts_mode=host"), 1));
    ck_assert(!hostnames_are_kept(spec_with("task.network_of=vpn"), 1));
    ck_assert(!hostnames_are_kept(spec_with("annotations.labels[0].key=of-a-stack"), 1));
}

TEST(a_node_cannot_choose_a_name)
{
    Skep__Task t = SKEP__TASK__INIT;

    ck_assert_ptr_null(hostnames_of_task(&arena, &t));
    spec_set(&t.base, &arena, "status.container.container_id=payments.example");
    ck_assert_ptr_null(hostnames_of_task(&arena, &t));
    spec_set(&t.base, &arena, "status.container.container_id=0123456789abcdef");
    ck_assert_str_eq(hostnames_of_task(&arena, &t), "0123456789ab");
    spec_set(&t.base, &arena, "hostname=inherited");
    ck_assert_str_eq(hostnames_of_task(&arena, &t), "inherited");
}

TEST(a_slot_keeps_its_three_newest_names)
{
    put(2, 1, "neighbour");
    put(1, 1, "a");
    put(1, 2, "b");
    put(1, 3, "c");
    put(1, 3, "restored");
    ck_assert_str_eq(found(1, 1), "a");
    put(1, 4, "d");
    ck_assert_str_eq(found(1, 1), "none");
    ck_assert_str_eq(found(1, 2), "b");
    ck_assert_str_eq(found(1, 3), "restored");
    ck_assert_str_eq(found(2, 1), "neighbour");
    ck_assert_uint_eq(service.n_hostnames, 4);
}

TEST(a_bad_name_is_refused)
{
    ck_assert(!hostnames_put(&arena, &service, 1, 1, ""));
    ck_assert(!hostnames_put(&arena, &service, 1, 1, "two words"));
    ck_assert(!hostnames_put(&arena, &service, 1, 1, arena_printf(&arena, "%064d", 0)));
    ck_assert_uint_eq(service.n_hostnames, 0);
}
