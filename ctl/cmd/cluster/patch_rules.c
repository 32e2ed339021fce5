#include "ctl/cmd/cluster/patch_rules.h"

#include <stdlib.h>
#include <string.h>

#include "common/json_member.h"
#include "common/model/mirror.h"
#include "common/model/verdict.h"
#include "common/text.h"
#include "ctl/ops/problems.h"

/* ---- what stands in the way ---- */

struct finder {
    struct arena *a;
    enum patch_tolerance tolerance;
    struct strings *known, obstacles;
};

/* `needed` is the tolerance that lets the patching begin with this fault. */
static void note(struct finder *f, enum patch_tolerance needed, const char *key, const char *text)
{
    if (needed <= f->tolerance)
        strings_add_once(f->a, f->known, key);
    else if (needed == PATCH_NEVER_TOLERATED || !strings_has(f->known, key))
        strings_add(f->a, &f->obstacles, problem_safe(f->a, text));
}

/* A fault that has become worse is a new one, but one that has become milder is not. */
static void note_worse(struct finder *f, enum patch_tolerance needed, const char *mild_key,
                       const char *text)
{
    note(f, needed, arena_printf(f->a, "%s!", mild_key), text);
    if (needed <= f->tolerance)
        strings_add_once(f->a, f->known, mild_key);
}

static void find_in_nodes(struct finder *f, const struct patch_state *s)
{
    for (size_t i = 0; i < s->view.nodes.count; i++) {
        const Skep__Node *n = s->view.nodes.items[i]->node;

        if (strcmp(n->id, s->node_id) == 0 ? !node_is_ready(n) : node_is_disconnected(n))
            note(f, PATCH_NEVER_TOLERATED, "",
                 arena_printf(f->a, "node %s is not ready", node_name(n)));
        else if (n->manager != NULL &&
                 n->manager->reachability != SKEP__REACHABILITY__REACHABILITY_REACHABLE)
            note(f, PATCH_NEVER_TOLERATED, "",
                 arena_printf(f->a, "manager %s is unreachable", node_name(n)));
    }
}

static void find_in_data(struct finder *f, const struct patch_state *s)
{
    for (size_t i = 0; i < s->view.mirrors.count; i++) {
        const Skep__Mirror *m = s->view.mirrors.items[i]->mirror;
        const struct data_facts d = volume_view_facts(&s->view, NULL, m);
        enum mirror_safety safety = mirror_safety_of(m, d.active, d.second);
        /* No host has the only copy of these: they have no data yet, two copies, or no host. */
        bool is_whole = safety == MIRROR_CREATING || safety == MIRROR_NO_FAILOVER ||
                        (d.active == NULL && d.second == NULL);

        if (safety != MIRROR_SAFE && !MIRROR_IS(m, REMOVING))
            note(f, is_whole ? PATCH_TOLERATES_MINOR : PATCH_NEVER_TOLERATED, m->id,
                 arena_printf(f->a, "mirror %s cannot spare a host: %s", m->spec->annotations->name,
                              mirror_safety_cause(f->a, m, d.active, d.second)));
    }
    for (size_t i = 0; i < s->volumes.count; i++) {
        const Skep__Volume *v = s->volumes.items[i]->volume;

        if (volume_moving(v) != NULL)
            note(f, PATCH_NEVER_TOLERATED, "",
                 arena_printf(f->a, "volume %s is moving", v->spec->annotations->name));
    }
}

static void find_in_problems(struct finder *f, const Skep__ProblemListResponse *list)
{
    if (list->frozen || list->open_omitted > 0)
        note(f, PATCH_NEVER_TOLERATED, "", "the managers cannot list the cluster's problems");
    for (size_t i = 0; i < list->n_open; i++) {
        const Skep__Problem *p = list->open[i];
        const char *key = arena_printf(f->a, "%s %s", p->code, p->id);

        /* An update may repair that kernel, and the host itself refuses to reboot into it. */
        if (strcmp(p->code, "node-reboot-unsafe") == 0)
            continue;
        if (p->severity == SKEP__PROBLEM__SEVERITY__WARNING)
            note(f, PATCH_TOLERATES_MINOR, key, problem_headline(f->a, p));
        else if (problem_is_fault(p) || strcmp(p->code, "restore-running") == 0)
            note_worse(f, PATCH_TOLERATES_GRAVE, key, problem_headline(f->a, p));
    }
    if (list->n_unchecked > 0)
        note(f, PATCH_TOLERATES_MINOR, "unchecked",
             arena_printf(f->a, "not everything was checked: %s", list->unchecked[0]));
}

/* A replica that is starting is no problem yet, but the next host may have its only sibling. */
static void find_in_services(struct finder *f, const struct objects *services)
{
    for (size_t i = 0; i < services->status_count; i++) {
        const Skep__ServiceStatus *status = services->statuses[i];
        const Skep__Service *s = objects_service(services, status->service_id);
        enum verdict_state state = 0;

        while (state < VERDICT_FAILED && strcmp(verdict_state_name(state), status->state) != 0)
            state++;
        bool passes = state == VERDICT_STARTING || state == VERDICT_UPDATING;

        if (s == NULL || verdict_health(state) < HEALTH_PENDING)
            continue;
        const char *text =
            arena_printf(f->a, "service %s has the state \"%s\"", service_name(s), status->state);

        (status->running > 0 ? note : note_worse)(
            f, passes ? PATCH_TOLERATES_GRAVE : PATCH_TOLERATES_MINOR, s->id, text);
    }
}

struct strings patch_obstacles(struct arena *a, const struct patch_state *s,
                               enum patch_tolerance tolerance, struct strings *known)
{
    struct finder f = { .a = a, .tolerance = tolerance, .known = known };

    find_in_nodes(&f, s);
    find_in_data(&f, s);
    find_in_problems(&f, s->problems);
    find_in_services(&f, &s->view.services);
    for (size_t i = 0; i < s->problems->n_floating; i++) {
        const Skep__FloatingAddress *floating = s->problems->floating[i];

        if (!floating->arrived)
            note(&f, PATCH_TOLERATES_GRAVE, floating->address,
                 arena_printf(a, "the floating address %s has not arrived", floating->address));
    }
    return f.obstacles;
}

/* ---- the order ---- */

struct ranked {
    const Skep__Node *node;
    int rank;
};

static int compare_ranked(const void *a, const void *b)
{
    const struct ranked *x = a, *y = b;

    return x->rank != y->rank ? x->rank - y->rank
                              : text_compare_natural(node_name(x->node), node_name(y->node));
}

static int rank_of(const struct volume_view *view, const Skep__Node *n)
{
    for (size_t i = 0; i < view->mirrors.count; i++) {
        const Skep__MirrorSide *side = mirror_active_side(view->mirrors.items[i]->mirror);

        if (side != NULL && strcmp(side->node_id, n->id) == 0)
            return 3;
    }
    return n->manager == NULL ? 0 : 1 + n->manager->leader;
}

const Skep__Node **patch_order(struct arena *a, const struct patch_state *s)
{
    const struct volume_view *view = &s->view;
    size_t count = view->nodes.count;
    struct ranked *ranked = arena_array(a, count + 1, sizeof(*ranked));
    const Skep__Node **order = arena_array(a, count + 1, sizeof(Skep__Node *));

    for (size_t i = 0; i < count; i++) {
        const Skep__Node *n = view->nodes.items[i]->node;

        ranked[i] = (struct ranked){ n, strcmp(n->id, s->node_id) == 0 ? -1 : rank_of(view, n) };
    }
    qsort(ranked, count, sizeof(*ranked), compare_ranked);
    for (size_t i = 0; i < count; i++)
        order[i] = ranked[i].node;
    return order;
}

/* ---- the effects ---- */

/* The plan lets such a service fail over to a standby copy, but in a reboot it waits. */
static bool waits_for_volume(const json_t *volumes, const char *service)
{
    for (size_t i = 0; i < json_array_size(volumes); i++) {
        const json_t *v = json_array_get(volumes, i), *users = json_object_get(v, "Services");

        for (size_t k = 0; k < json_array_size(users); k++) {
            if (strcmp(json_string_value(json_array_get(users, k)), service) == 0 &&
                strcmp(json_member_text(v, "Outcome"), "failover") == 0)
                return true;
        }
    }
    return false;
}

struct patch_effects patch_effects_of(struct arena *a, const struct what_if *w,
                                      const json_t *report)
{
    const json_t *entrances = json_object_get(report, "Entrances");
    struct patch_effects effects = { 0 };

    for (size_t i = 0; i < w->plan->n_services; i++) {
        const Skep__PlanService *s = w->plan->services[i];
        bool moves = s->created + s->replaced > s->waiting &&
                     !waits_for_volume(json_object_get(report, "Volumes"), s->name);

        if (s->kept == 0 && s->created + s->replaced + s->stopped > 0)
            strings_add(a, moves ? &effects.moving : &effects.away, problem_safe(a, s->name));
    }
    for (size_t i = 0; i < json_array_size(entrances); i++) {
        const json_t *entrance = json_array_get(entrances, i);
        const char *outcome = json_member_text(entrance, "Outcome");

        if (strcmp(outcome, "move") != 0 && strcmp(outcome, "stay") != 0)
            strings_add(a, &effects.away, json_member_text(entrance, "Address"));
    }
    return effects;
}
