/* Tests that a recovery brings back the hostnames, addresses and subnets that data may name. */
#include "managerd/model/container_spec.h"
#include "managerd/model/hostnames.h"
#include "managerd/tasks/core/allocator/allocator.h"
#include "test/lib/recovery_rig.h"

#define IN_BACK "task.networks[0].target=back "
#define VIP(host)                                                                                  \
    "endpoint.virtual_ips[0].network_id=back endpoint.virtual_ips[0].address=" host "/24 "
#define REPLICA(index, number, host)                                                               \
    "endpoint.replica_addresses[" #index "].slot=" #number " endpoint.replica_addresses[" #index   \
    "].network_id=back endpoint.replica_addresses[" #index "].address=" host "/24 "

static void allocate(void)
{
    void *orchestrator = rig.core;

    rig.ops = &allocator_ops;
    rig.core = allocator_new();
    core_rig_start(&rig);
    (void)core_rig_run(&rig);
    allocator_free(rig.core);
    rig.ops = &orchestrator_ops;
    rig.core = orchestrator;
}

static void name_replica(const char *service, uint64_t slot, const char *name)
{
    Skep__Service *s = fixture_edit(&old, KIND(SERVICE), service);

    ck_assert(hostnames_put(&old.arena, s, slot, container_spec_digest(s->spec), name));
    ck_assert_int_eq(fixture_update(&old, s), 0);
}

FIXTURE(setup, teardown);

/* The service of a stack is allocated first, and must not take the first address. */
TEST(replicas_come_back_as_themselves)
{
    edit(&old, KIND(CLUSTER), "former", "spec.address_pools[0]=10.0.0.0/9 spec.subnet_size=24");
    edit(now, KIND(CLUSTER), "present", "spec.address_pools[0]=10.0.0.0/9 spec.subnet_size=24");
    add(&old, MESSAGE_NEW(&old.arena, network),
        "id=back spec.annotations.name=back spec.driver.name=overlay ipam[0].subnet=10.0.7.0/24");
    add_service(&old, "a_proxy", IN_BACK);
    edit(&old, KIND(SERVICE), "a_proxy", VIP("10.0.7.30"));
    add_service(&old, "db", SPEC_OF_PROJECT IN_BACK "replicated.replicas=2");
    edit(&old, KIND(SERVICE), "db",
         VIP("10.0.7.2") REPLICA(0, 1, "10.0.7.2") REPLICA(1, 2, "10.0.7.9"));
    name_replica("db", 2, "0123456789ab");
    back_up(NULL);
    recover_fully(NULL);
    allocate();
    const Skep__Service *db = store_service(now->s, "db");

    ck_assert_pstr_eq(hostnames_find(db, 2, container_spec_digest(db->spec)), "0123456789ab");
    ck_assert_str_eq(db->endpoint->virtual_ips[0]->address, "10.0.7.2/24");
    ck_assert_uint_eq(db->endpoint->n_replica_addresses, 2);
    ck_assert_str_eq(db->endpoint->replica_addresses[0]->address, "10.0.7.2/24");
    ck_assert_str_eq(db->endpoint->replica_addresses[1]->address, "10.0.7.9/24");
}
