/* Tests what agents are told of the hostnames and addresses of a Compose project's replicas. */
#include "test/lib/dispatcher_rig.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define REPLICA(index, number, host)                                                               \
    "endpoint.replica_addresses[" #index "].slot=" #number " endpoint.replica_addresses[" #index   \
    "].network_id=a endpoint.replica_addresses[" #index "].address=" host " "

static struct dispatcher_rig r;
static struct net_agent *agent;

static void edit_service(const char *spec, const char *fields)
{
    Skep__Service *s = fixture_edit(&r.core.f, SKEP__KIND__KIND_SERVICE, "web");

    spec_set_all(&s->spec->base, &r.core.f.arena, spec);
    spec_set_all(&s->base, &r.core.f.arena, fields);
    core_rig_update(&r.core, s);
    dispatcher_rig_settle(&r);
}

static void setup(void)
{
    dispatcher_rig_init(&r);
    dispatcher_rig_node(&r, "n1", 1);
    dispatcher_rig_network(&r, "a", 4097);
    dispatcher_rig_service(&r, "web", "a", false);
    dispatcher_rig_task(&r, "web1", "web", "n1", "a");
    agent = dispatcher_rig_agent(&r, "n1");
    edit_service(SPEC_OF_PROJECT "replicated.replicas=2",
                 REPLICA(0, 1, "10.0.9.7/24") REPLICA(1, 2, "10.0.9.8/24"));
}

static void teardown(void)
{
    dispatcher_rig_deinit(&r);
}

static const char *single_address(void)
{
    const Skep__NetworkService *s =
        net_mirror_find(&agent->mirror, SKEP__NETWORK_RECORD_KIND__RECORD_SERVICE, "web")->service;

    return s->n_single_ips == 1 ? s->single_ips[0]->address : "none";
}

FIXTURE(setup, teardown);

/* The allocator removes the second address only afterwards. */
TEST(a_service_that_is_scaled_down_stands_for_its_first_replica)
{
    ck_assert_str_eq(single_address(), "none");
    edit_service("replicated.replicas=1", "");
    ck_assert_str_eq(single_address(), "10.0.9.7/24");
    edit_service("replicated.replicas=2", "");
    ck_assert_str_eq(single_address(), "none");
}

TEST(a_service_stands_for_its_fixed_address)
{
    edit_service("replicated.replicas=1 task.networks[0].ipv4_address=10.0.9.99",
                 "endpoint.replica_addresses[0].network_id=b");
    ck_assert_str_eq(single_address(), "10.0.9.99");
}

TEST(a_task_is_known_by_its_hostname_and_by_its_container)
{
    Skep__Task *t = fixture_task(&r.core.f, "web2", "web", 2);

    spec_set_all(&t->base, &r.core.f.arena,
                 "node_id=n1 hostname=inherited status.state=TASK_RUNNING "
                 "status.container.container_id=0123456789abcdef networks[0].network_id=a "
                 "networks[0].addresses[0]=10.0.9.20/24 networks[0].replica_address=10.0.9.8/24");
    core_rig_add(&r.core, t);
    dispatcher_rig_settle(&r);
    const Skep__NetworkEndpoint *ep =
        net_mirror_find(&agent->mirror, SKEP__NETWORK_RECORD_KIND__RECORD_ENDPOINT, "web2")
            ->endpoint;

    ck_assert_str_eq(ep->hostname, "inherited");
    ck_assert_str_eq(ep->networks[0]->aliases[0], "0123456789ab");
    ck_assert_str_eq(ep->networks[0]->replica_address, "10.0.9.8/24");
}
