/* Applies store events to the index: maps objects to records in networks, and derives an endpoint's
 * state from its task's states. */
#include <string.h>
#include <utlist.h>

#include "common/message.h"
#include "common/model/compose_rules.h"
#include "common/model/service.h"
#include "common/model/task_lease.h"
#include "managerd/model/spec.h"
#include "managerd/model/volume_moves.h"
#include "managerd/model/way_back.h"
#include "managerd/tasks/core/dispatcher/internal.h"

enum { VXLAN_PORT_DEFAULT = 4789 };

/* Networks of one record, without repetition. */
struct net_list {
    struct net *nets[INDEX_RECORD_NETS];
    size_t count;
};

static void list_add(struct net_list *l, struct net *n)
{
    for (size_t i = 0; i < l->count; i++) {
        if (l->nets[i] == n)
            return;
    }
    if (l->count < ARRAY_LEN(l->nets))
        l->nets[l->count++] = n;
}

static bool attachments_equal(Skep__NetworkAttachment *const *a, size_t a_count,
                              Skep__NetworkAttachment *const *b, size_t b_count)
{
    if (a_count != b_count)
        return false;
    for (size_t i = 0; i < a_count; i++) {
        if (!message_equal(&a[i]->base, &b[i]->base))
            return false;
    }
    return true;
}

/* ---- peers ---- */

static const char *node_hostname(const Skep__Node *node)
{
    return node->description != NULL ? node->description->hostname : "";
}

const char *peer_instance(const Skep__Node *node)
{
    return node->description != NULL && node->description->network != NULL
               ? node->description->network->encryption_instance
               : "";
}

static bool peer_changed(const Skep__Node *a, const Skep__Node *b)
{
    return a == NULL || b == NULL || strcmp(node_data_path(a), node_data_path(b)) != 0 ||
           strcmp(node_hostname(a), node_hostname(b)) != 0 ||
           strcmp(peer_instance(a), peer_instance(b)) != 0 ||
           !attachments_equal(a->networks, a->n_networks, b->networks, b->n_networks);
}

static void peer_sync(struct dispatcher *d, struct place *p, bool changed)
{
    const Skep__Node *node = (const Skep__Node *)p->record.object;
    struct net_list l;
    bool needed = p->up;

    l.count = 0;
    for (const struct endpoint *ep = p->endpoints; p->unheard && !needed && ep != NULL;
         ep = ep->next)
        needed = ep->state != ENDPOINT_NONE;
    if (needed && node_data_path(node)[0] != '\0') {
        for (size_t i = 0; i < p->net_count; i++)
            list_add(&l, p->nets[i].net);
        for (size_t i = 0; i < node->n_networks; i++)
            list_add(&l, index_net_get(&d->index, node->networks[i]->network_id));
    }
    index_record_sync(&d->index, &p->record, l.nets, l.count, changed);
}

/* ---- endpoints ---- */

static bool is_assigned(const Skep__Task *t)
{
    return t != NULL && t->node_id[0] != '\0' && t->n_networks > 0 && task_is_on_node(t);
}

static struct endpoint *endpoint_of(const struct dispatcher *d, const Skep__Task *t)
{
    struct endpoint *ep = (struct endpoint *)index_record(&d->index, RECORD_KIND(ENDPOINT), t->id);

    return ep != NULL && ep->place != NULL && !ep->removed ? ep : NULL;
}

static bool has_standby(const Skep__Service *s)
{
    return s != NULL && s->update_status != NULL &&
           (s->update_status->awaits_verdict || s->update_status->rejected_version != 0);
}

static enum serving serving_of(const struct store *s, const struct place *p, const Skep__Task *t)
{
    if (!p->up || p->missed || !task_is_wanted(t) || !task_serves(t))
        return SERVING_NOT;
    return p->unfit || way_back_stands_by(s, store_service(s, t->service_id), t) ? SERVING_UNFIT
                                                                                 : SERVING_FIT;
}

/* Derives an endpoint's state from its task. A job's running task has the desired state COMPLETE,
 * which is no reason to drain it. A task on a silent or unfit node, or one that is not healthy,
 * gets new connections only as a last resort, and established ones continue. */
static enum endpoint_state state_of(const struct dispatcher *d, const struct endpoint *ep,
                                    const Skep__Task *t)
{
    const struct record *service = index_record(&d->index, RECORD_KIND(SERVICE), t->service_id);
    bool kept = unheard_keeps(d->index.store, ep);

    if (!is_assigned(t) || (!ep->place->up && !kept) ||
        (t->desired_state >= SKEP__TASK_STATE__TASK_SHUTDOWN &&
         volume_fences_task(d->index.store, t)))
        return ENDPOINT_NONE;
    if (t->status->state < SKEP__TASK_STATE__TASK_RUNNING && !t->status->last_resort)
        return ENDPOINT_STARTING;
    if (t->desired_state >= SKEP__TASK_STATE__TASK_SHUTDOWN || (ep->place->missed && !kept) ||
        (!task_serves(t) && !t->status->last_resort))
        return ENDPOINT_DRAINING;
    bool has_better = service != NULL && (service->serving[SERVING_FIT] > 0 ||
                                          (service->serving[SERVING_UNFIT] > 0 && !task_serves(t)));

    return ep->serving == SERVING_FIT || !has_better ? ENDPOINT_UP : ENDPOINT_DRAINING;
}

static void endpoint_sync(struct dispatcher *d, struct endpoint *ep, bool changed)
{
    size_t count = ep->state != ENDPOINT_NONE ? ep->net_count : 0;

    index_record_sync(&d->index, &ep->record, ep->nets, count, changed);
    if (ep->place->unheard)
        peer_sync(d, ep->place, false);
}

static void network_set(struct dispatcher *d, struct net *n, const Skep__Network *after);

/* Marks the task's networks as present on the endpoint's node. */
static void endpoint_place(struct dispatcher *d, struct endpoint *ep, const Skep__Task *t)
{
    struct net_list l;
    struct net **old = ep->nets;
    size_t old_count = ep->net_count;
    bool moved = false;

    l.count = 0;
    for (size_t i = 0; t != NULL && i < t->n_networks; i++)
        list_add(&l, index_net_get(&d->index, t->networks[i]->network_id));
    for (size_t i = 0; i < l.count; i++)
        moved = index_presence_add(ep->place, l.nets[i]) || moved;
    ep->nets = NULL;
    ep->net_count = l.count;
    if (l.count > 0)
        ep->nets = xmemdup(l.nets, l.count * sizeof(struct net *));
    if (t != NULL)
        endpoint_sync(d, ep, false); /* out of networks before they may go */
    for (size_t i = 0; i < old_count; i++)
        moved = index_presence_drop(ep->place, old[i]) || moved;
    if (moved) {
        peer_sync(d, ep->place, false);
        networks_wake_node(d, ep->place->record.id);
    }
    for (size_t i = 0; i < old_count; i++) {
        if (old[i]->ending && old[i]->place_count == 0)
            network_set(d, old[i], NULL);
        else
            index_net_put(&d->index, old[i]);
    }
    free(old);
}

static struct endpoint *endpoint_new(struct dispatcher *d, const Skep__Task *t)
{
    struct endpoint *ep = (struct endpoint *)index_record(&d->index, RECORD_KIND(ENDPOINT), t->id);

    if (ep == NULL) {
        ep = xcalloc(1, sizeof(*ep));
        index_record_add(&d->index, &ep->record, RECORD_KIND(ENDPOINT), t->id);
    }
    ep->place = index_place_get(&d->index, t->node_id);
    ep->serving = SERVING_NOT;
    DL_APPEND(ep->place->endpoints, ep);
    if (ep->name == NULL)
        endpoint_names(d->index.store, ep, t);
    return ep;
}

void endpoint_end(struct dispatcher *d, struct endpoint *ep)
{
    struct place *p = ep->place;

    ep->state = ENDPOINT_NONE;
    ep->removed = false;
    endpoint_sync(d, ep, false);
    endpoint_place(d, ep, NULL);
    drain_cancel(d, ep);
    DL_DELETE(p->endpoints, ep);
    ep->place = NULL;
    index_set_object(&ep->record, NULL);
    index_record_put(&d->index, &ep->record);
    index_record_put(&d->index, &p->record);
}

/* The task left the store. While others may still send it requests its node is not told. */
static void endpoint_removed(struct dispatcher *d, struct endpoint *ep)
{
    bool was_up = ep->state == ENDPOINT_UP && !ep->place->unheard;

    if (was_up) {
        ep->state = ENDPOINT_DRAINING;
        endpoint_sync(d, ep, true);
        drain_begin(d, ep);
    }
    ep->removed = true;
    if (ep->hold == NULL)
        endpoint_end(d, ep);
}

static void endpoint_move(struct dispatcher *d, struct endpoint *ep, enum endpoint_state state,
                          bool changed)
{
    enum endpoint_state old = ep->state;

    ep->state = state;
    endpoint_sync(d, ep, changed || old != state);
    if (state == ENDPOINT_DRAINING && old == ENDPOINT_UP && ep->place->up && !ep->place->missed)
        drain_begin(d, ep);
    else if (state == ENDPOINT_NONE || state == ENDPOINT_UP)
        drain_cancel(d, ep);
}

/* Notes where an endpoint serves. When its service gains the first of a kind or loses the last,
 * the tasks that are a last resort leave or enter the balancers. */
static void set_serving(struct dispatcher *d, struct endpoint *ep, enum serving serving)
{
    const char *service_id = ((const Skep__Task *)ep->record.object)->service_id;
    struct record *service = index_record(&d->index, RECORD_KIND(SERVICE), service_id);
    enum serving old = ep->serving;
    struct store_iter it;

    ep->serving = serving;
    if (service == NULL || old == serving)
        return;
    bool last = old < SERVING_NOT && --service->serving[old] == 0;
    bool first = serving < SERVING_NOT && service->serving[serving]++ == 0;

    if (!first && !last)
        return;
    for (const Skep__Task *t = store_service_tasks(d->index.store, service_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        struct endpoint *other = endpoint_of(d, t);

        if (other != NULL && other != ep && other->serving != SERVING_FIT)
            endpoint_move(d, other, state_of(d, other, (const Skep__Task *)other->record.object),
                          false);
    }
}

static void endpoint_update(struct dispatcher *d, struct endpoint *ep, bool changed)
{
    const Skep__Task *t = (const Skep__Task *)ep->record.object;
    const enum serving serving = serving_of(d->index.store, ep->place, t);

    changed |= (serving == SERVING_UNFIT) != (ep->serving == SERVING_UNFIT); /* the mark `spare` */
    set_serving(d, ep, serving);
    endpoint_move(d, ep, state_of(d, ep, t), changed);
}

static void on_task(struct dispatcher *d, const Skep__Task *before, const Skep__Task *after)
{
    const char *id = after != NULL ? after->id : before->id;
    struct endpoint *ep = (struct endpoint *)index_record(&d->index, RECORD_KIND(ENDPOINT), id);

    if (ep != NULL && ep->place == NULL)
        ep = NULL; /* what is left of it are entries that say so */
    if (ep == NULL && !is_assigned(after))
        return;
    if (ep != NULL && !is_assigned(after))
        set_serving(d, ep, SERVING_NOT);
    if (ep != NULL && after == NULL && !task_is_attached(before)) {
        endpoint_removed(d, ep);
        return;
    }
    if (ep != NULL && !is_assigned(after)) {
        endpoint_end(d, ep);
        return;
    }
    bool fresh = ep == NULL;
    if (fresh)
        ep = endpoint_new(d, after);
    const Skep__Task *old = (const Skep__Task *)ep->record.object;
    bool same_nets = old != NULL && attachments_equal(old->networks, old->n_networks,
                                                      after->networks, after->n_networks);

    bool same_status = old != NULL && old->status->last_resort == after->status->last_resort &&
                       task_same_closed_ports(old, after);
    index_set_object(&ep->record, &after->base);
    if (!same_nets)
        endpoint_place(d, ep, after);
    endpoint_update(d, ep, !same_nets || !same_status || ep->place->unfit || ep->place->unheard);
}

/* ---- nodes ---- */

static void place_update(struct dispatcher *d, struct place *p, bool changed)
{
    const Skep__Node *node = (const Skep__Node *)p->record.object;
    const struct place was = *p;
    struct endpoint *ep, *next;

    p->up = !node_is_down(node);
    p->missed = node_is_disconnected(node) && !node_is_shutting_down(node) && !outage_holds(node);
    p->unheard =
        (!p->up || p->missed) &&
        unheard_may_serve(d->index.store, node, session_find(d, p->record.id), was.unheard);
    p->unfit = node_unfit_for_tasks(node);
    if (p->unheard)
        known_add(&d->unheard, p->record.id);
    else
        (void)known_remove(&d->unheard, p->record.id);
    bool marked = p->unheard != was.unheard || p->unfit != was.unfit;

    if (changed || marked || p->up != was.up)
        peer_sync(d, p, changed || p->up != was.up);
    if (!marked && p->up == was.up && p->missed == was.missed)
        return;
    DL_FOREACH_SAFE(p->endpoints, ep, next)
    {
        ep->expired &= !p->up;
        if (!ep->removed)
            endpoint_update(d, ep, marked);
        else if (!p->up || marked)
            endpoint_end(d, ep);
    }
}

static void on_node(struct dispatcher *d, const Skep__Node *before, const Skep__Node *after)
{
    struct place *p = index_place_get(&d->index, after != NULL ? after->id : before->id);
    bool changed = peer_changed((const Skep__Node *)p->record.object, after);
    struct known_id *k, *next;

    index_set_object(&p->record, after != NULL ? &after->base : NULL);
    place_update(d, p, changed);
    index_record_put(&d->index, &p->record);
    HASH_ITER(hh, d->unheard, k, next)
    {
        p = index_place(&d->index, k->id);
        if (unheard_harms((const Skep__Node *)p->record.object, after))
            place_update(d, p, false);
    }
}

void events_expire(struct dispatcher *d, int64_t wall_ns)
{
    for (const struct known_id *k = d->unheard; k != NULL; k = k->hh.next) {
        const struct place *p = index_place(&d->index, k->id);
        int64_t down_ms =
            (wall_ns - ((const Skep__Node *)p->record.object)->status->since) / 1000000;

        for (struct endpoint *ep = p->endpoints; !p->up && ep != NULL; ep = ep->next) {
            uint64_t ms = ep->revision != NULL ? task_lease_terms(ep->revision->spec).kill_ms : 0;

            if (ms != 0 && down_ms >= (int64_t)ms && ep->state != ENDPOINT_NONE) {
                ep->expired = true;
                endpoint_update(d, ep, false);
            }
        }
    }
}

/* A failover also fences the tasks that were stopping already. */
static void on_volume(struct dispatcher *d, const Skep__Volume *before, const Skep__Volume *after)
{
    if (before == NULL || after == NULL ||
        (strcmp(before->holder->node_id, after->holder->node_id) == 0 &&
         !known_has(d->unheard, before->holder->node_id)))
        return;
    struct place *p = index_place_get(&d->index, before->holder->node_id);

    for (struct endpoint *ep = p->endpoints; ep != NULL; ep = ep->next) {
        if (!ep->removed)
            endpoint_update(d, ep, false);
    }
    index_record_put(&d->index, &p->record);
}

/* ---- services ---- */

bool service_is_dnsrr(const Skep__Service *s)
{
    const Skep__EndpointSpec *spec =
        s->endpoint != NULL && s->endpoint->spec != NULL ? s->endpoint->spec : s->spec->endpoint;

    return spec != NULL && spec->mode == SKEP__ENDPOINT_MODE__ENDPOINT_DNSRR;
}

static bool service_changed(const Skep__Service *a, const Skep__Service *b)
{
    if (a == NULL || b == NULL || a->spec->task->n_networks != b->spec->task->n_networks ||
        strcmp(a->spec->annotations->name, b->spec->annotations->name) != 0 ||
        service_is_dnsrr(a) != service_is_dnsrr(b) ||
        (compose_keeps_replicas(b->spec) &&
         service_has_one_replica(a->spec) != service_has_one_replica(b->spec)) ||
        (a->endpoint == NULL) != (b->endpoint == NULL))
        return true;
    if (a->endpoint != NULL && !message_equal(&a->endpoint->base, &b->endpoint->base))
        return true;
    for (size_t i = 0; i < a->spec->task->n_networks; i++) {
        if (!message_equal(&a->spec->task->networks[i]->base, &b->spec->task->networks[i]->base))
            return true;
    }
    return false;
}

static void update_endpoints(struct dispatcher *d, const Skep__Service *service)
{
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(d->index.store, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        struct endpoint *ep = endpoint_of(d, t);

        if (ep != NULL)
            endpoint_update(d, ep,
                            service->spec->https != NULL && endpoint_set_routes(ep, service));
    }
}

static void on_service(struct dispatcher *d, const Skep__Service *before,
                       const Skep__Service *after)
{
    const char *id = after != NULL ? after->id : before->id;
    struct record *r = index_record(&d->index, RECORD_KIND(SERVICE), id);
    struct net_list l;

    l.count = 0;
    if (r == NULL) {
        r = xcalloc(1, sizeof(*r));
        index_record_add(&d->index, r, RECORD_KIND(SERVICE), id);
    }
    if (after != NULL && service_is_dnsrr(after)) {
        for (size_t i = 0; i < after->spec->task->n_networks; i++)
            list_add(&l, index_net_get(&d->index, after->spec->task->networks[i]->target));
    } else if (after != NULL && after->endpoint != NULL) {
        for (size_t i = 0; i < after->endpoint->n_virtual_ips; i++)
            list_add(&l, index_net_get(&d->index, after->endpoint->virtual_ips[i]->network_id));
    }
    bool changed = service_changed((const Skep__Service *)r->object, after);
    shared_names_note(&d->index, r, after);
    index_set_object(r, after != NULL ? &after->base : NULL);
    index_record_sync(&d->index, r, l.nets, l.count, changed);
    index_record_put(&d->index, r);
    if (before != NULL && after != NULL &&
        (has_standby(before) || has_standby(after) ||
         (after->spec->https != NULL && before->meta->spec_version != after->meta->spec_version)))
        update_endpoints(d, after);
}

/* ---- networks ---- */

static void network_set(struct dispatcher *d, struct net *n, const Skep__Network *after)
{
    n->ready = after != NULL && network_is_overlay(after->spec) && after->vni != 0;
    if (index_set_ingress(&d->index, n, n->ready && after->spec->ingress))
        d->wake_all = true;
    struct record *head = index_record(&d->index, RECORD_KIND(NETWORK), n->id);
    if (head == NULL) {
        head = xcalloc(1, sizeof(*head));
        index_record_add(&d->index, head, RECORD_KIND(NETWORK), n->id);
    }
    index_set_object(head, after != NULL ? &after->base : NULL);
    index_record_sync(&d->index, head, &n, n->ready ? 1 : 0, true);
    n->head = after != NULL ? head : NULL;
    index_wake(&d->index, n);
    index_record_put(&d->index, head);
    index_net_put(&d->index, n);
}

/* A network may be removed while its last tasks are being stopped: they keep it until they have
 * ended, since all that they send goes by it. Not over a change of leaders. */
static void on_network(struct dispatcher *d, const Skep__Network *before,
                       const Skep__Network *after)
{
    struct net *n = index_net_get(&d->index, after != NULL ? after->id : before->id);

    n->ending = after == NULL && n->ready && !n->ingress && n->place_count > 0;
    if (!n->ending)
        network_set(d, n, after);
}

/* ---- all of it ---- */

static void on_cluster(struct dispatcher *d, const Skep__Cluster *cluster)
{
    uint32_t port = cluster != NULL && cluster->spec != NULL ? cluster->spec->data_path_port : 0;
    struct net *n, *next;

    port = port != 0 ? port : VXLAN_PORT_DEFAULT;
    if (port == d->index.data_path_port)
        return;
    d->index.data_path_port = port;
    HASH_ITER(hh, d->index.nets, n, next)
    {
        if (n->head != NULL)
            index_record_sync(&d->index, n->head, &n, n->ready ? 1 : 0, true);
    }
}

static void apply_object(struct dispatcher *d, Skep__Kind kind, const ProtobufCMessage *before,
                         const ProtobufCMessage *after)
{
    if (kind == SKEP__KIND__KIND_NETWORK)
        on_network(d, (const Skep__Network *)before, (const Skep__Network *)after);
    else if (kind == SKEP__KIND__KIND_NODE)
        on_node(d, (const Skep__Node *)before, (const Skep__Node *)after);
    else if (kind == SKEP__KIND__KIND_SERVICE)
        on_service(d, (const Skep__Service *)before, (const Skep__Service *)after);
    else if (kind == SKEP__KIND__KIND_TASK)
        on_task(d, (const Skep__Task *)before, (const Skep__Task *)after);
    else if (kind == SKEP__KIND__KIND_VOLUME)
        on_volume(d, (const Skep__Volume *)before, (const Skep__Volume *)after);
    else if (kind == SKEP__KIND__KIND_CLUSTER)
        on_cluster(d, (const Skep__Cluster *)after);
}

void events_apply(struct dispatcher *d, const struct store_event *ev)
{
    const ProtobufCMessage *o = ev->after != NULL ? ev->after : ev->before;

    apply_object(d, ev->kind, ev->before, ev->after);
    if (ev->kind == SKEP__KIND__KIND_TASK)
        waiting_judge(d, ((const Skep__Task *)o)->service_id);
}

void events_start(struct dispatcher *d, const struct store *s)
{
    static const Skep__Kind kinds[] = { SKEP__KIND__KIND_NETWORK, SKEP__KIND__KIND_NODE,
                                        SKEP__KIND__KIND_SERVICE };

    d->index.store = s;
    on_cluster(d, store_cluster(s));
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        const ProtobufCMessage *o = store_first(s, kinds[i]);

        for (; o != NULL; o = store_next(s, o))
            apply_object(d, kinds[i], NULL, o);
    }
}
