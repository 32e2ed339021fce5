/* Finds the problems of floating addresses. */
#include <string.h>

#include "common/model/node.h"
#include "common/model/reason.h"
#include "managerd/health/core/problems/scan.h"
#include "managerd/model/floating.h"
#include "managerd/model/visitors.h"
#include "managerd/store/each.h"

#define FIRST_REPORTS_NS (10 * TEXT_NS_PER_S)
#define OWNER_ADVICE                                                                               \
    "Remove it from that host's configuration, or choose another address, or use a hook"
#define SECOND " The second address: "

enum { REASONS_MAX = 3 };

/* Returns what a host that takes visitors has found wrong with the address, or "". */
static const char *error_of(const ProtobufCMessage *node, const Skep__FloatingAddress *f,
                            bool has_routes)
{
    const Skep__FloatingStatus *status = floating_status((const Skep__Node *)node, f->address);

    if (status == NULL || strcmp(object_id(node), f->node_id) == 0 ||
        visitors_obstacle((const Skep__Node *)node, has_routes) != NULL)
        return "";
    return status->error;
}

/* Names the node and all others with its error. Returns NULL if an earlier node has that. */
static const char *names_like(struct scan *s, const ProtobufCMessage *node,
                              const Skep__FloatingAddress *f, bool has_routes)
{
    const char *error = error_of(node, f, has_routes);
    struct few names = { 0 };

    if (error[0] == '\0')
        return object_name(node);
    for (const ProtobufCMessage *o = store_first(s->store, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(s->store, o)) {
        if (strcmp(error_of(o, f, has_routes), error) != 0)
            continue;
        if (names.count == 0 && o != node)
            return NULL;
        few_add(&names, object_name(o));
    }
    return few_text(s->arena, &names);
}

/* Says of the first few nodes, other than the holder, why they cannot take the address. */
static const char *reasons(struct scan *s, const Skep__FloatingAddress *f, bool has_routes)
{
    const Skep__Node *owner = floating_owner(s->store, f->address);
    const char *text = "";
    size_t count = 0;

    if (owner != NULL)
        return arena_printf(s->arena, ": node %s has it as its own. " OWNER_ADVICE,
                            object_name(&owner->base));
    for (const ProtobufCMessage *o = store_first(s->store, SKEP__KIND__KIND_NODE);
         o != NULL && count < REASONS_MAX; o = store_next(s->store, o)) {
        const char *why =
            floating_obstacle(s->arena, s->store, (const Skep__Node *)o, f->address, has_routes);

        why = why != NULL ? why : floating_attempt_text(f, object_id(o));
        if (why == NULL || strcmp(object_id(o), f->node_id) == 0)
            continue;
        const char *names = names_like(s, o, f, has_routes);

        if (names != NULL)
            text = arena_printf(s->arena, "%s%s%s %s", text, count++ > 0 ? "; " : ": ", names, why);
    }
    return f->n_tried > 0 ? arena_printf(s->arena, "%s. Repair that before you try again", text)
                          : text;
}

static void add_problem(struct scan *s, Skep__Problem *p, const Skep__FloatingAddress *f)
{
    if (f->n_tried > 0)
        scan_refer(s, p, "ctl cluster update --floating-address %s", f->address);
    scan_merge(s, SECOND, p);
}

/* Tells whether a host that takes visitors was left out for a reason of this address. The reasons
 * of other hosts are problems of their own, or an operator's wish. */
static bool has_unfit_host(struct scan *s, const Skep__FloatingAddress *f, bool has_routes)
{
    EACH_OBJECT (Skep__Node, node, s->store, SKEP__KIND__KIND_NODE) {
        if (strcmp(node->id, f->node_id) != 0 && !floating_excludes(node) &&
            visitors_obstacle(node, has_routes) == NULL)
            return true;
    }
    return false;
}

/* Tells whether the provider may still send the visitors to a host that does not serve them. */
static bool is_misrouted(const struct scan *s, const Skep__FloatingAddress *f, bool has_routes)
{
    const Skep__Node *former = store_node(s->store, f->former_node_id);

    return floating_awaits_hook(s->store, f) && f->former_node_id[0] != '\0' &&
           (!floating_is_served_by(former, f->address) ||
            visitors_fault(former, has_routes) != NULL);
}

static void find_unserved(struct scan *s, const Skep__FloatingAddress *f, const char *why,
                          bool has_routes)
{
    const char *holder =
        f->node_id[0] != '\0' ? arena_printf(s->arena, "Its holder %s %s. ", f->hostname, why) : "";
    Skep__Problem *p = scan_report(s, PROBLEM_FLOATING_UNSERVED,
                                   arena_printf(s->arena, "has no host for %s", f->address),
                                   "%sNo %shost can take the floating address%s", holder,
                                   holder[0] != '\0' ? "other " : "", reasons(s, f, has_routes));
    const Skep__Node *node = store_node(s->store, f->node_id);
    const Skep__FloatingAddress *stored = floating_find(s->store, f->address);
    bool is_checked = false;

    EACH_OBJECT (Skep__Node, other, s->store, SKEP__KIND__KIND_NODE)
        is_checked |= floating_status(other, f->address) != NULL;
    if (node == NULL && floating_lacks_reports(s->store, f->address)) /* a probe takes a second */
        is_checked = false;
    if (node == NULL && floating_is_served_by(store_node(s->store, f->former_node_id), f->address))
        node = store_node(s->store, f->former_node_id);
    const Skep__FloatingStatus *status = floating_status(node, f->address);
    const bool is_unwanted =
        node_is_drained(node) || floating_excludes(node) || floating_is_rejected(f);

    if (node_is_ready(node) && is_unwanted && status != NULL && status->error[0] == '\0' &&
        visitors_fault(node, has_routes) == NULL && !is_misrouted(s, f, has_routes))
        p->severity = SKEP__PROBLEM__SEVERITY__WARNING; /* it may well serve */
    else if (stored == NULL ||
             (!is_checked &&
              s->now_ns - store_cluster(s->store)->meta->updated_at < FIRST_REPORTS_NS))
        p->severity = SKEP__PROBLEM__SEVERITY__NOTICE;
    if (why == visitors_no_proxy)
        p->cause = (char *)CAUSE_NO_PROXY;
    add_problem(s, p, f);
}

static void find_risk(struct scan *s, const Skep__FloatingAddress *f, bool has_routes)
{
    const char *summary = arena_printf(s->arena, "may lose the visitors of %s", f->address);
    const Skep__Node *owner = floating_owner(s->store, f->address);
    const Skep__Node *next = floating_successor(s->store, f, "", has_routes);
    Skep__Problem *p = NULL;

    if (owner != NULL)
        p = scan_report(
            s, PROBLEM_FLOATING_AT_RISK, summary,
            "Node %s has the floating address as its own, so it cannot move. " OWNER_ADVICE,
            object_name(&owner->base));
    else if (floating_settings(s->store)->hook[0] == '\0' &&
             !floating_has_link(s->store, f->address))
        p = scan_report(
            s, PROBLEM_FLOATING_AT_RISK, summary,
            "No host has an address in its subnet, so it may not reach %s. %sGive the hosts "
            "such addresses, or set the cluster's --floating-hook",
            f->hostname,
            floating_is_on_trial(s->store, f)
                ? "The DNS records stay with the hosts until it answers the other hosts. "
                : "");
    else if ((next == NULL || floating_attempt(f, next->id) != NULL) &&
             has_unfit_host(s, f, has_routes))
        p = scan_report(s, PROBLEM_FLOATING_AT_RISK, summary,
                        "No host could take the floating address over from %s%s", f->hostname,
                        reasons(s, f, has_routes));
    if (p != NULL)
        add_problem(s, p, f);
}

static void find_misrouted(struct scan *s, const Skep__FloatingAddress *f, bool has_routes)
{
    const Skep__Node *former = store_node(s->store, f->former_node_id);

    if (!is_misrouted(s, f, has_routes))
        return;
    scan_merge(
        s, SECOND,
        scan_report(s, PROBLEM_FLOATING_UNSERVED,
                    arena_printf(s->arena, "has not moved %s to %s yet", f->address, f->hostname),
                    "Until the hook succeeds, the provider may send the visitors to %s, which is "
                    "not known to serve them",
                    former != NULL ? object_name(&former->base) : "a removed node"));
}

/* Returns the name after a space, or "". */
static const char *leader_name(struct scan *s)
{
    for (size_t i = 0; i < s->facts->manager_count; i++) {
        const Skep__Node *node = store_node(s->store, s->facts->managers[i].node_id);

        if (s->facts->managers[i].self && node != NULL)
            return arena_printf(s->arena, " %s", object_name(&node->base));
    }
    return "";
}

/* It judges the addresses as the leader is about to store them, so that a move is no problem. */
void find_in_floating(struct scan *s, const void *object)
{
    (void)object;
    if (floating_settings(s->store)->n_addresses == 0)
        return;
    bool has_routes = visitors_have_routes(s->store);

    s->list.n_floating = floating_place(s->arena, s->store, has_routes, &s->list.floating);
    for (size_t i = 0; i < s->list.n_floating; i++) {
        const Skep__FloatingAddress *f = s->list.floating[i];
        const char *why = floating_obstacle(s->arena, s->store, store_node(s->store, f->node_id),
                                            f->address, has_routes);

        if (why == NULL && f->arrived)
            why = floating_attempt_text(f, f->node_id);
        if (why != NULL) {
            find_unserved(s, f, why, has_routes);
        } else {
            find_misrouted(s, f, has_routes);
            find_risk(s, f, has_routes);
        }
        if (f->hook_error[0] == '\0')
            continue;
        Skep__Problem *p =
            scan_report(s, PROBLEM_FLOATING_HOOK_FAILED,
                        arena_printf(s->arena, "cannot send %s to %s", f->address, f->hostname),
                        "The leader%s keeps calling the hook %s, but %s", leader_name(s),
                        floating_settings(s->store)->hook, f->hook_error);

        if (f->arrived) /* an earlier call has succeeded */
            p->severity = SKEP__PROBLEM__SEVERITY__WARNING;
        scan_merge(s, SECOND, p);
    }
}
