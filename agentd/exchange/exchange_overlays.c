/* Tells `ctl api` on this host about the overlay networks, which the engine does not know. On a
 * worker there is no manager to ask for them. */
#include <string.h>

#include "agentd/exchange/internal.h"
#include "agentd/networks/core/tables.h"

struct listing {
    struct arena arena;
    Skep__NetworksResponse m;
    size_t capacity;
};

static Skep__NetworkRecord *add_record(struct listing *l)
{
    Skep__NetworkRecord *r = ARENA_NEW(&l->arena, Skep__NetworkRecord);

    if (l->m.n_records == l->capacity) {
        l->capacity = 2 * l->capacity + 16;
        l->m.records = xrealloc_array(l->m.records, l->capacity, sizeof(*l->m.records));
    }
    skep__network_record__init(r);
    l->m.records[l->m.n_records++] = r;
    return r;
}

/* Adds a network, and this node's endpoints in it. An endpoint appears once for each network. */
static void add_network(struct listing *l, const struct tables *t, const Skep__NetworkHead *h,
                        const char *node_id)
{
    const Skep__NetworkEndpoint *const *endpoints = NULL;
    size_t count = tables_network_endpoints(t, h->id, &endpoints);
    Skep__NetworkRecord *r = add_record(l);

    r->record_case = SKEP__NETWORK_RECORD__RECORD_NETWORK;
    r->network = ARENA_NEW(&l->arena, Skep__NetworkHead);
    *r->network = *h;
    r->network->n_keys = 0; /* the encryption keys stay in the agent */
    for (size_t i = 0; i < count; i++) {
        if (strcmp(endpoints[i]->node_id, node_id) != 0)
            continue;
        r = add_record(l);
        r->record_case = SKEP__NETWORK_RECORD__RECORD_ENDPOINT;
        r->endpoint = ARENA_NEW(&l->arena, Skep__NetworkEndpoint);
        *r->endpoint = *endpoints[i];
        r->endpoint->n_ports = 0; /* there may be thousands */
    }
}

int exchange_overlays(const struct exchange *x, struct buf *to, struct err *e)
{
    const struct tables *t = x->net != NULL ? net_tables(x->net) : NULL;
    struct listing l = { .m = SKEP__NETWORKS_RESPONSE__INIT };

    for (const Skep__NetworkHead *h = t != NULL ? tables_network_after(t, "") : NULL; h != NULL;
         h = tables_network_after(t, h->id))
        add_network(&l, t, h, membership_ids(x->ag->membership)->node.s);
    uint8_t *at = buf_reserve(to, protobuf_c_message_get_packed_size(&l.m.base) + 1);

    if (at != NULL)
        buf_commit(to, protobuf_c_message_pack(&l.m.base, at));
    free(l.m.records);
    arena_deinit(&l.arena);
    return at != NULL ? 0 : err_set(e, ERR_TOO_BIG, "this host has too many endpoints to list");
}
