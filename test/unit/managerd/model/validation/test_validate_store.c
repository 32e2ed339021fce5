#include <stdlib.h>
#include <string.h>

#include "managerd/model/validation/validate.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define ID(c) #c "000000000000000000000000"

#define OF_PROJECT(name)                                                                           \
    "annotations.labels[0].key=com.docker.compose.project annotations.labels[0].value=" name " "   \
    "annotations.labels[1].key=com.docker.compose.service annotations.labels[1].value=x "
#define PORT(n) "endpoint.ports[0].target_port=1 endpoint.ports[0].published_port=" #n

/* A store with network "front" (and the ingress network), secret "key", config "conf", and service
 * "other" that publishes 80 through ingress, was given 30000, has host port 90, and may go back to
 * a spec with 95. Service "moved" has given up 96, and would not go back by itself. In project
 * "shop", "giver" changes from 70 to 71, and "any" has 72 but now asks for any port. */
static struct store *world_new(struct arena *a)
{
    struct store *s = store_new();
    struct store_tx *tx = store_tx_new();
    Skep__Network front = SKEP__NETWORK__INIT, ingress = SKEP__NETWORK__INIT;
    Skep__Secret secret = SKEP__SECRET__INIT;
    Skep__Config config = SKEP__CONFIG__INIT;
    Skep__Service other = SKEP__SERVICE__INIT, moved = SKEP__SERVICE__INIT;
    Skep__Service giver = SKEP__SERVICE__INIT, any = SKEP__SERVICE__INIT;
    struct err e = { 0 };

    spec_set_all(&front.base, a, "id=" ID(1) " spec.annotations.name=front");
    spec_set_all(&ingress.base, a, "id=" ID(2) " spec.annotations.name=ingress spec.ingress=true");
    spec_set_all(&secret.base, a, "id=" ID(3) " spec.annotations.name=key");
    spec_set_all(&config.base, a, "id=" ID(4) " spec.annotations.name=conf");
    spec_set_all(&other.base, a,
                 "id=" ID(5) " endpoint.ports[0].published_port=80 "
                             "endpoint.ports[1].published_port=30000 update_status.state=UPDATING");
    other.previous_spec = spec_service(a, "other", "endpoint.ports[0].published_port=95");
    other.spec = spec_service(a, "other",
                              "endpoint.ports[0].published_port=80 "
                              "endpoint.ports[1].published_port=90 "
                              "endpoint.ports[1].publish_mode=PUBLISH_HOST "
                              "update.failure_action=FAILURE_ROLLBACK");
    spec_set_all(&moved.base, a, "id=" ID(6) " update_status.state=UPDATING");
    moved.previous_spec = spec_service(a, "moved", "endpoint.ports[0].published_port=96");
    moved.spec = spec_service(a, "moved", "");
    spec_set_all(&giver.base, a,
                 "id=" ID(7) " endpoint.ports[0].published_port=70 update_status.state=UPDATING");
    giver.previous_spec = spec_service(a, "giver", OF_PROJECT("shop") PORT(70));
    giver.spec = spec_service(
        a, "giver", OF_PROJECT("shop") PORT(71) " update.failure_action=FAILURE_ROLLBACK");
    spec_set_all(&any.base, a, "id=" ID(8) " endpoint.ports[0].published_port=72");
    any.spec = spec_service(a, "any", OF_PROJECT("shop") PORT(0));
    store_tx_create(tx, &giver.base);
    store_tx_create(tx, &any.base);
    store_tx_create(tx, &front.base);
    store_tx_create(tx, &ingress.base);
    store_tx_create(tx, &secret.base);
    store_tx_create(tx, &config.base);
    store_tx_create(tx, &other.base);
    store_tx_create(tx, &moved.base);
    int rc = store_apply(s, 1, store_tx_message(tx), NULL, &e);
    ck_assert_msg(rc == 0, "%s", e.message);
    store_tx_free(tx);
    return s;
}

static const struct world_case {
    const char *why;
    const char *set;
    const char *service_id;
    const char *want; /* NULL: valid; else part of the message */
} world_cases[] = {
    { "nothing", "", "", NULL },
    { "network by name", "task.networks[0].target=front", "", NULL },
    { "network by id", "task.networks[0].target=" ID(1), "", NULL },
    { "no such network", "task.networks[0].target=back", "", "network back not found" },
    { "ingress network", "task.networks[0].target=ingress", "",
      "cannot be explicitly attached to the ingress network \"ingress\"" },
    { "one network by name and by id",
      "task.networks[0].target=front task.networks[1].target=" ID(1), "", "given twice" },
    { "secret by name", "task.container.secrets[0].secret_name=key", "", NULL },
    { "no such secret", "task.container.secrets[0].secret_name=lock", "",
      "secret not found: lock" },
    { "secret whose id has another name",
      "task.container.secrets[0].secret_id=" ID(3) " task.container.secrets[0].secret_name=lock",
      "", "secret not found: lock" },
    { "secret that was made anew",
      "task.container.secrets[0].secret_id=" ID(9) " task.container.secrets[0].secret_name=key", "",
      "another made with its name" },
    { "config by id",
      "task.container.configs[0].config_id=" ID(4) " task.container.configs[0].config_name=conf",
      "", NULL },
    { "no such config", "task.container.configs[0].config_name=x", "", "config not found: x" },
    { "taken ingress port", "endpoint.ports[0].target_port=1 endpoint.ports[0].published_port=80",
      "", "port '80' is already in use by service 'other' (" ID(5) ") as an ingress port" },
    { "its own port", "endpoint.ports[0].target_port=1 endpoint.ports[0].published_port=80", ID(5),
      NULL },
    { "port that was chosen for another",
      "endpoint.ports[0].target_port=1 endpoint.ports[0].published_port=30000", "",
      "port '30000' is already in use" },
    { "port that an update may go back to",
      "endpoint.ports[0].target_port=1 endpoint.ports[0].published_port=95", "",
      "port '95' is already in use" },
    { "port that another gave up",
      "endpoint.ports[0].target_port=1 endpoint.ports[0].published_port=96", "", NULL },
    { "port that a service of the project gives up", OF_PROJECT("shop") PORT(70), "", NULL },
    { "port that a service of the project asks for", OF_PROJECT("shop") PORT(71), "",
      "port '71' is already in use" },
    { "port that a service of the project may keep", OF_PROJECT("shop") PORT(72), "",
      "port '72' is already in use" },
    { "port that another project gives up", OF_PROJECT("blog") PORT(70), "",
      "port '70' is already in use" },
    { "another protocol",
      "endpoint.ports[0].target_port=1 endpoint.ports[0].published_port=80 "
      "endpoint.ports[0].protocol=PROTOCOL_UDP",
      "", NULL },
    { "ingress where another has a host port",
      "endpoint.ports[0].target_port=1 endpoint.ports[0].published_port=90", "",
      "port '90' is already in use by service 'other' (" ID(5) ") as a host-published port" },
    { "host where another has a host port",
      "endpoint.ports[0].target_port=1 endpoint.ports[0].published_port=90 "
      "endpoint.ports[0].publish_mode=PUBLISH_HOST",
      "", NULL },
    { "a port to be chosen", "endpoint.ports[0].target_port=1", "", NULL },
};

TEST_LOOP(references_and_ports_are_checked, 0, ARRAY_LEN(world_cases))
{
    const struct world_case *c = &world_cases[_i];
    CLEANUP_ARENA struct arena a = { 0 };
    struct store *s = world_new(&a);
    Skep__ServiceSpec *spec = NULL;
    struct err e = { 0 };

    ck_assert_msg(control_validate_service(spec_service(&a, "web", c->set), &a, &spec, &e) == 0,
                  "%s: %s", c->why, e.message);
    int rc = control_validate_service_in(spec, s, c->service_id, &e);
    ck_assert_msg(rc == (c->want == NULL ? 0 : -ERR_INVALID), "%s: %d %s", c->why, rc, e.message);
    if (c->want != NULL)
        ck_assert_msg(strstr(e.message, c->want) != NULL, "%s: %s", c->why, e.message);
    if (rc == 0 && spec->task->n_networks > 0)
        ck_assert_str_eq(spec->task->networks[0]->target, ID(1));
    if (rc == 0 && spec->task->container->n_secrets > 0)
        ck_assert_str_eq(spec->task->container->secrets[0]->secret_id, ID(3));
    if (rc == 0 && spec->task->container->n_configs > 0)
        ck_assert_str_eq(spec->task->container->configs[0]->config_name, "conf");
    store_free(s);
}

static const struct {
    uint32_t ports, node_level;
    const char *host_ip, *want;
} range_cases[] = {
    { 1024, 3, "", "" },
    { 1025, 3, "", "upgrade or remove node old" },
    { 1025, 4, "", "need feature level 4; the cluster has 1" },
    { 16385, 4, "", "at most 16384" },
    { 10001, 4, "192.168.100.100", "10001 ports make the service too large" },
};

TEST_LOOP(long_ranges_need_new_nodes_and_room, 0, ARRAY_LEN(range_cases))
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct store *s = world_new(&a);
    struct store_tx *tx = store_tx_new();
    Skep__Node node = SKEP__NODE__INIT;
    Skep__ServiceSpec *in = spec_service(&a, "rtp", "endpoint.mode=ENDPOINT_VIP"), *spec = NULL;
    struct err e = { 0 };

    spec_set_all(&node.base, &a,
                 "id=" ID(7) " spec.annotations.name=n status.state=NODE_READY "
                             "description.hostname=old description.network.mtu=1500");
    node.description->feature_level = range_cases[_i].node_level;
    store_tx_create(tx, &node.base);
    ck_assert_int_eq(store_apply(s, 2, store_tx_message(tx), NULL, &e), 0);
    in->endpoint->n_ports = range_cases[_i].ports;
    in->endpoint->ports = arena_array(&a, in->endpoint->n_ports, sizeof(Skep__PortConfig *));
    for (uint32_t i = 0; i < in->endpoint->n_ports; i++) {
        Skep__PortConfig p = SKEP__PORT_CONFIG__INIT;

        p.published_port = p.target_port = 40000 + i;
        p.host_ip = (char *)range_cases[_i].host_ip;
        in->endpoint->ports[i] = arena_dup(&a, &p, sizeof(p));
    }
    int rc = control_validate_service(in, &a, &spec, &e);

    if (rc == 0)
        rc = control_validate_service_in(spec, s, "", &e);
    ck_assert_msg((rc == 0) == (range_cases[_i].want[0] == '\0') &&
                      strstr(e.message, range_cases[_i].want) != NULL,
                  "%s", e.message);
    store_tx_free(tx);
    store_free(s);
}
