/* Converts a Compose network into the options of `ctl network create`, and compares it with the
 * existing network. */
#include <string.h>
#include <strings.h>

#include "common/ip.h"
#include "common/model/encryption.h"
#include "ctl/composefile/options.h"
#include "ctl/composefile/stack.h"
#include "ctl/spec/network_spec.h"

static int make_spec(struct ctl *c, void *ctx, struct err *e)
{
    return network_spec(c, ctx, e);
}

int stack_network_spec(const struct stack *s, const struct defined *network,
                       Skep__NetworkSpec **ret, struct err *e)
{
    struct arena *a = &s->ctl->arena;
    const struct key *keys = schema_find(keys_of_stack()->root, "networks")->keys;
    const char *where = network->from != NULL ? arena_printf(a, "networks.%s", network->from->key)
                                              : "networks.default";
    struct member nothing = { .at = { "the default network", 0 } };
    struct origin label = { .flag = "label",
                            .text = arena_printf(a, "%s=%s", STACK_LABEL, s->name),
                            .where = where,
                            .from = network->from != NULL ? network->from : &nothing };
    Skep__NetworkSpec *spec = ARENA_NEW(a, Skep__NetworkSpec);
    struct strings name = { 0 };
    struct options o;
    int rc = 0;

    strings_add(a, &name, network->name);
    options_init(&o, s->ctl, "network create");
    options_put_args(&o, &name);
    if (network->from != NULL)
        rc = options_put_record(&o, keys, network->from->value, where, e);
    if (rc == 0)
        rc = options_put(&o, &label, e);
    if (rc == 0)
        rc = options_make(&o, make_spec, spec, &label, e);
    options_deinit(&o);
    if (rc == 0)
        *ret = spec;
    return rc;
}

/* ---- a network that is there ---- */

static const char *encryption_of(const Skep__NetworkSpec *s)
{
    const char *value =
        s->driver != NULL ? kv_get(s->driver->n_options, s->driver->options, "encrypted") : NULL;

    return value != NULL ? value : "false";
}

static bool is_encrypted(const Skep__NetworkSpec *s)
{
    return strcasecmp(encryption_of(s), "false") != 0 && strcmp(encryption_of(s), "0") != 0;
}

static bool has_subnet(const Skep__Network *n, const char *text)
{
    struct ip_net wanted, net;

    for (size_t i = 0; i < n->n_ipam && ip_net_parse(text, &wanted, NULL) == 0; i++)
        if (ip_net_parse(n->ipam[i]->subnet, &net, NULL) == 0 && wanted.prefix == net.prefix &&
            ip_net_has(&net, &wanted.address))
            return true;
    return false;
}

const char *stack_network_differs(struct arena *a, const Skep__Network *there,
                                  const Skep__NetworkSpec *spec)
{
    const Skep__NetworkSpec *is = there->spec;
    bool subnet = false;
    const char *text = "";

    for (size_t i = 0; i < spec->n_ipam; i++)
        subnet |= !has_subnet(there, spec->ipam[i]->subnet);
    const struct {
        const char *word;
        bool differs;
    } checks[] = {
        { "driver", is->driver == NULL || strcmp(is->driver->name, spec->driver->name) != 0 },
        { "internal", is->internal != spec->internal },
        { "encrypted", is_encrypted(is) != is_encrypted(spec) &&
                           strcmp(encryption_of(is), ENCRYPTED_BY_CLUSTER) != 0 },
        { "attachable", is->attachable != spec->attachable },
        { "enable_ipv6", is->ipv6 != spec->ipv6 },
        { "subnet", subnet },
    };
    for (size_t i = 0; i < ARRAY_LEN(checks); i++)
        if (checks[i].differs)
            text = arena_printf(a, "%s%s%s", text, text[0] != '\0' ? ", " : "", checks[i].word);
    return text;
}
