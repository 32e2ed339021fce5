#include "managerd/model/floating.h"

#include <string.h>

#include "common/model/level.h"
#include "common/model/node.h"
#include "common/text_list.h"
#include "managerd/model/dns_names.h"
#include "managerd/model/visitors.h"
#include "managerd/store/each.h"
#include "managerd/store/levels.h"

static const Skep__FloatingReport *report_of(const Skep__Node *node)
{
    static const Skep__FloatingReport none = SKEP__FLOATING_REPORT__INIT;

    if (node == NULL || node->description == NULL || node->description->floating == NULL)
        return &none;
    return node->description->floating;
}

const Skep__FloatingSettings *floating_settings(const struct store *s)
{
    static const Skep__FloatingSettings none = SKEP__FLOATING_SETTINGS__INIT;
    const Skep__Cluster *cluster = store_cluster(s);

    if (cluster == NULL || cluster->spec == NULL || cluster->spec->floating == NULL)
        return &none;
    return cluster->spec->floating;
}

const Skep__FloatingAddress *floating_find(const struct store *s, const char *address)
{
    const Skep__Cluster *cluster = store_cluster(s);

    for (size_t i = 0; cluster != NULL && i < cluster->n_floating; i++) {
        if (strcmp(cluster->floating[i]->address, address) == 0)
            return cluster->floating[i];
    }
    return NULL;
}

const Skep__FloatingStatus *floating_status(const Skep__Node *node, const char *address)
{
    const Skep__FloatingReport *report = report_of(node);

    for (size_t i = 0; i < report->n_statuses; i++) {
        if (strcmp(report->statuses[i]->address, address) == 0)
            return report->statuses[i];
    }
    return NULL;
}

bool floating_is_on(const Skep__Node *node, const char *address)
{
    const Skep__FloatingStatus *status = floating_status(node, address);

    return status != NULL && status->held;
}

static bool names(const char *text, const struct ip *ip)
{
    struct ip_net net;

    return ip_net_parse_host(text, &net, NULL) == 0 && ip_equal(&net.address, ip);
}

bool floating_is_own(const Skep__Node *node, const struct ip *ip, bool further)
{
    const Skep__FloatingReport *report = report_of(node);
    const Skep__NodeDescription *d = node->description;
    bool owns = (node->status != NULL && names(node->status->address, ip)) ||
                (d != NULL && d->network != NULL && names(d->network->data_path_address, ip));

    for (size_t i = 0; further && i < report->n_own_addresses; i++)
        owns |= names(report->own_addresses[i], ip);
    return owns;
}

const Skep__Node *floating_owner(const struct store *s, const char *address)
{
    struct ip ip;

    if (ip_parse(address, &ip, NULL) < 0)
        return NULL;
    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        if (!node_is_down(node) && floating_is_own(node, &ip, true))
            return node;
    }
    return NULL;
}

bool floating_has_link(const struct store *s, const char *address)
{
    struct ip_net link;
    struct ip ip;

    if (ip_parse(address, &ip, NULL) < 0)
        return false;
    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        const Skep__FloatingReport *report = report_of(node);

        for (size_t i = 0; i < report->n_own_addresses; i++) {
            if (ip_net_parse(report->own_addresses[i], &link, NULL) == 0 && ip_net_has(&link, &ip))
                return true;
        }
    }
    return false;
}

bool floating_is_on_trial(const struct store *s, const Skep__FloatingAddress *f)
{
    bool has_records = false;
    struct ip ip;

    if (f->arrived || floating_settings(s)->hook[0] != '\0' || dns_settings_of(s) == NULL ||
        ip_parse(f->address, &ip, NULL) < 0 || !address_is_public(&ip) ||
        floating_has_link(s, f->address))
        return false;
    EACH_OBJECT (Skep__DnsName, n, s, SKEP__KIND__KIND_DNS_NAME) {
        if (text_list_has(n->published, n->n_published, f->address))
            return false;
        /* A former floating address is not worth keeping. */
        for (size_t i = 0; !has_records && i < n->n_published; i++)
            has_records = dns_address_is_of_cluster(s, n->published[i]);
    }
    return has_records;
}

bool floating_lacks_reports(const struct store *s, const char *address)
{
    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        if (node_is_ready(node) && level_of_node(node) >= LEVEL_6 &&
            floating_status(node, address) == NULL)
            return true;
    }
    return false;
}

/* ---- who can hold an address ---- */

bool floating_excludes(const Skep__Node *node)
{
    const Skep__Annotations *an = node != NULL ? object_annotations(&node->base) : NULL;

    for (size_t i = 0; an != NULL && i < an->n_labels; i++) {
        if (strcmp(an->labels[i]->key, FLOATING_LABEL) == 0)
            return strcmp(an->labels[i]->value, "none") == 0;
    }
    return false;
}

const Skep__FloatingAttempt *floating_attempt(const Skep__FloatingAddress *f, const char *node_id)
{
    for (size_t i = 0; f != NULL && i < f->n_tried; i++) {
        if (strcmp(f->tried[i]->node_id, node_id) == 0)
            return f->tried[i];
    }
    return NULL;
}

const char *floating_attempt_text(const Skep__FloatingAddress *f, const char *node_id)
{
    static const char *const texts[] = { "was refused by the provider",
                                         "failed more requests than the holder before it" };
    const Skep__FloatingAttempt *e = floating_attempt(f, node_id);

    return e != NULL ? texts[MIN((size_t)e->outcome, ARRAY_LEN(texts) - 1)] : NULL;
}

/* A hook needs no link. Without one, a host outside the address's subnet may still be on its cable,
 * but it is only tried if no host is inside. */
static bool needs_link(const struct store *s, const char *address)
{
    return floating_settings(s)->hook[0] == '\0' && floating_has_link(s, address);
}

static const char *obstacle_of(struct arena *a, const Skep__Node *node, const char *address,
                               bool has_routes, bool link_needed)
{
    const Skep__FloatingStatus *status = floating_status(node, address);
    const char *why = visitors_obstacle(node, has_routes);

    if (why != NULL)
        return why;
    if (floating_excludes(node))
        return "has the label " FLOATING_LABEL "=none";
    if (status == NULL)
        return node->description->feature_level < LEVEL_6 ? "has an agent that is too old"
                                                          : "has not checked the address yet";
    if (status->error[0] != '\0')
        return arena_printf(a, "cannot have it: %s", status->error);
    return link_needed && status->link_address[0] == '\0' ? "is not on its link" : NULL;
}

const char *floating_obstacle(struct arena *a, const struct store *s, const Skep__Node *node,
                              const char *address, bool has_routes)
{
    return obstacle_of(a, node, address, has_routes, needs_link(s, address));
}

/* A host that still has the address needs no move. A worker's loss is noticed sooner than a
 * manager's, which may take an election first. */
static int rank_of(const Skep__Node *node, const Skep__FloatingAddress *f, const char *address,
                   const char *beside)
{
    bool is_active = node->spec == NULL ||
                     node->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE;

    return 32 * !node_unfit_for_visitors(node) + 16 * (floating_attempt(f, node->id) == NULL) +
           8 * floating_is_on(node, address) + 4 * is_active + 2 * (strcmp(node->id, beside) == 0) +
           (node->manager == NULL);
}

static bool has_just_failed(const Skep__FloatingAddress *f, const char *node_id)
{
    return floating_attempt(f, node_id) != NULL && !floating_attempt(f, node_id)->earlier;
}

/* Tells whether the host to which the visitors go is down. */
static bool is_lost(const struct store *s, const Skep__FloatingAddress *f)
{
    const bool is_refused = f->phase == FLOATING_PHASE(REJECTED) && !f->arrived;

    return node_is_down(store_node(s, is_refused ? f->former_node_id : f->node_id));
}

/* Tells whether the node has no obstacle but a drain, a label or a verdict. */
static bool may_serve(struct arena *a, const struct store *s, const Skep__Node *node,
                      const char *address, bool has_routes)
{
    if (node == NULL)
        return false;
    Skep__Node seen = *node;

    seen.spec = NULL;
    seen.fitness = NULL;
    return floating_obstacle(a, s, &seen, address, has_routes) == NULL;
}

/* Returns a host for an address without candidates. Say that n1 is drained, and n2 and n3 fail: n1
 * gets it back. If n1 fails too, the cause lies elsewhere, and it ends on n2. Refused hosts take
 * turns instead, which moves no visitor, because the provider may only be down. */
static const Skep__Node *last_resort(struct arena *a, const struct store *s,
                                     const Skep__FloatingAddress *f, bool has_routes)
{
    const Skep__Node *holder = store_node(s, f->node_id);
    const Skep__Node *former = f->before != NULL ? store_node(s, f->before->node_id) : NULL;
    const bool is_sound = floating_obstacle(a, s, holder, f->address, has_routes) == NULL;
    const bool is_dead = is_lost(s, f) || !may_serve(a, s, holder, f->address, has_routes);
    const bool has_left = former != NULL && former != holder &&
                          (f->arrived || strcmp(f->former_node_id, former->id) != 0);

    if (f->phase != FLOATING_PHASE(REJECTED) && !is_dead)
        return NULL;
    if (has_left && !has_just_failed(f, former->id) && !floating_excludes(former) &&
        may_serve(a, s, former, f->address, has_routes))
        return former;
    for (size_t i = 0; i < f->n_tried; i++) {
        const Skep__Node *node = store_node(s, f->tried[i]->node_id);
        const bool was_refused = f->tried[i]->outcome == SKEP__FLOATING_ATTEMPT__OUTCOME__REFUSED;

        if ((is_dead || (f->arrived ? !is_sound : was_refused)) && node != holder &&
            floating_obstacle(a, s, node, f->address, has_routes) == NULL)
            return node;
    }
    return NULL;
}

const Skep__Node *floating_successor(const struct store *s, const char *address, const char *beside,
                                     bool has_routes)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__FloatingAddress *f = floating_find(s, address);
    const Skep__Node *best = NULL;
    bool link_needed = needs_link(s, address);

    if (floating_owner(s, address) != NULL) /* an announcement would cut that host off */
        return NULL;
    if (f != NULL && f->n_tried == FLOATING_TRIED_MAX && !f->tried[0]->earlier &&
        f->phase == FLOATING_PHASE(REJECTED))
        return last_resort(&a, s, f, has_routes);
    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        Skep__Node seen = *node;

        /* An unfit holder is better than none. */
        if (f != NULL && is_lost(s, f))
            seen.fitness = NULL;
        if ((f != NULL && strcmp(f->node_id, node->id) == 0) || has_just_failed(f, node->id) ||
            obstacle_of(&a, &seen, address, has_routes, link_needed) != NULL)
            continue;
        if (best == NULL || rank_of(node, f, address, beside) > rank_of(best, f, address, beside))
            best = node;
    }
    return best != NULL || f == NULL ? best : last_resort(&a, s, f, has_routes);
}

/* ---- where it belongs ---- */

bool floating_awaits_hook(const struct store *s, const Skep__FloatingAddress *f)
{
    return floating_settings(s)->hook[0] != '\0' && !f->arrived;
}

bool floating_is_served_by(const Skep__Node *node, const char *address)
{
    return (node_is_ready(node) || node_is_shutting_down(node)) && floating_is_on(node, address) &&
           floating_status(node, address)->error[0] == '\0';
}

static void give(const struct store *s, Skep__FloatingAddress *f, const Skep__Node *next)
{
    /* Until the address has arrived at a holder, visitors still go to the one before. */
    bool former_stays =
        !f->arrived && (f->former_node_id[0] != '\0' || f->phase == FLOATING_PHASE(REJECTED));
    const Skep__FloatingAttempt *again = next != NULL ? floating_attempt(f, next->id) : NULL;

    f->arrived = false;
    if (!former_stays && (floating_awaits_hook(s, f) ||
                          floating_is_served_by(store_node(s, f->node_id), f->address)))
        f->former_node_id = f->node_id;
    f->node_id = next != NULL ? next->id : (char *)"";
    /* While refused hosts take turns, nobody should wait for the hook or count on it. */
    f->hook_error = again != NULL && !again->earlier ? again->error : (char *)"";
    f->phase = next != NULL ? FLOATING_PHASE(WATCHED) : FLOATING_PHASE(SETTLED);
}

static void place(struct arena *a, const struct store *s, Skep__FloatingAddress *f,
                  const char *beside, bool has_routes)
{
    const Skep__Node *holder = store_node(s, f->node_id);

    if (f->phase == FLOATING_PHASE(REJECTED) ||
        floating_obstacle(a, s, holder, f->address, has_routes) != NULL) {
        const Skep__Node *next = floating_successor(s, f->address, beside, has_routes);

        /* A holder that still runs is better than none. */
        if (next != NULL || node_is_down(holder)) {
            give(s, f, next);
            holder = next;
        }
    }
    f->hostname = (char *)(holder != NULL ? object_name(&holder->base) : "");
    if (floating_awaits_hook(s, f))
        return;
    if (strcmp(f->former_node_id, f->node_id) == 0 ||
        !floating_is_served_by(store_node(s, f->former_node_id), f->address))
        f->former_node_id = (char *)"";
}

size_t floating_place(struct arena *a, const struct store *s, bool has_routes,
                      Skep__FloatingAddress ***ret)
{
    const Skep__FloatingSettings *settings = floating_settings(s);
    size_t count = MIN(settings->n_addresses, (size_t)FLOATING_ADDRESSES_MAX);
    Skep__FloatingAddress **all = arena_array(a, count + 1, sizeof(Skep__FloatingAddress *));

    for (size_t i = 0; i < count; i++) {
        const Skep__FloatingAddress *old = floating_find(s, settings->addresses[i]);

        all[i] = MESSAGE_NEW(a, floating_address);
        if (old != NULL)
            *all[i] = *old;
        all[i]->address = settings->addresses[i];
    }
    for (size_t i = 0; i < count; i++)
        place(a, s, all[i], all[count - 1 - i]->node_id, has_routes);
    *ret = all;
    return count;
}
