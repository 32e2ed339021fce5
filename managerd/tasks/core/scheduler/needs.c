/* Tells which volumes a task of a Compose project would wait for, before that task exists. */
#include <string.h>

#include "common/model/compose_rules.h"
#include "managerd/tasks/core/scheduler/wants.h"

static bool is_same_project(const Skep__Service *a, const Skep__Service *b)
{
    return compose_rules_apply(b->spec) && strcmp(compose_label(a->spec, PROJECT_LABEL),
                                                  compose_label(b->spec, PROJECT_LABEL)) == 0;
}

static bool needs_one_volume(const struct planner *p, const Skep__Service *service,
                             const char *name)
{
    const struct volume_uses uses = volume_uses_of_slot(p->a, p->r->s->store, service, 1);
    const struct volume_use *use = volume_uses_find(&uses, name);

    return use != NULL && wants_one_volume(&(struct want){ .service = service, .use = use });
}

/* A service that has no replica, or whose node has yet to join, creates no volume. */
static bool can_start(const struct planner *p, const Skep__Service *service)
{
    const struct nodeset *set = &p->r->s->nodes;
    struct matches x = matcher_of_service(p->r->s->matcher, service);

    if (service->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED &&
        service->spec->replicated->replicas == 0)
        return false;
    for (size_t i = 0; i < set->capacity; i++) {
        if (set->nodes[i] != NULL && meets_constraints(set->nodes[i], &x))
            return true;
    }
    return false;
}

/* Of two services that cannot meet, the second would wait for the volume that the first creates. */
static int check_sharers(const struct planner *p, const struct want *w, struct err *e)
{
    const struct volume_name *named = claims_sharers(p->claims, w->use->name);

    for (size_t i = 0; i < named->service_count; i++) {
        const Skep__Service *other = named->services[i];

        if (other != w->service && is_same_project(w->service, other) &&
            needs_one_volume(p, other, w->use->name) && !wants_may_meet(p, other) &&
            can_start(p, other) && can_start(p, w->service))
            return err_set(e, ERR_PRECONDITION,
                           "%s and %s share the volume %s, but their constraints allow no common "
                           "node; change those, or give each service its own volume",
                           compose_label(w->service->spec, PROJECT_LABEL_SERVICE),
                           compose_label(other->spec, PROJECT_LABEL_SERVICE), w->use->name);
    }
    return 0;
}

static int list_needs(const struct planner *p, struct scheduler_needs *ret, struct err *e)
{
    struct want *wants;
    size_t count = wants_find_all(p, &wants);
    struct scheduler_needs needs = { arena_array(p->a, count + 1, sizeof(*needs.items)), 0 };
    const struct want *ambiguous = NULL;

    for (const struct want *w = wants; w < wants + count; w++) {
        if (!wants_one_volume(w))
            continue;
        bool is_settled = w->data.count == 1 || (w->data.count == 0 && wants_may_part(w));
        int rc = is_settled ? 0 : check_sharers(p, w, e);

        if (rc < 0)
            return rc;
        if (w->ambiguous)
            ambiguous = w;
        const Skep__Volume *v =
            w->data.count == 1 ? store_volume(p->r->s->store, w->data.items[0]->v.id) : NULL;

        if (v != NULL)
            needs.items[needs.count++] = (struct scheduler_need){ v, wants_adoption(p, w) };
    }
    if (ambiguous != NULL && needs.count == 0)
        return err_set(e, ERR_PRECONDITION, "%s",
                       volume_words_ambiguous(p->a, &ambiguous->data.items[0]->v,
                                              &ambiguous->data.items[1]->v, ambiguous->data.count));
    *ret = needs;
    return 0;
}

int scheduler_needs(struct scheduler *s, const Skep__Task *task, struct arena *a,
                    struct scheduler_needs *ret, struct err *e)
{
    const Skep__Service *service = store_service(s->store, task->service_id);
    const struct core_env env = { .store = s->store };
    const struct round r = { s, &env, NULL };
    struct item item = { .group = group_get(s, service->id, service->meta->spec_version),
                         .slot = task->slot };
    struct planner p = { .r = &r, .item = &item, .claims = s->claims, .a = a, .rehearses = true };
    uint64_t deferrals = matcher_deferral_count(s->matcher);

    item.group->refs++;
    claims_begin(s->claims, &env, NULL);
    p.plan.service = service;
    p.plan.uses = volume_uses_of_slot(a, s->store, service, task->slot);
    int rc = list_needs(&p, ret, e);

    claims_begin(s->claims, NULL, NULL);
    group_unref(s, item.group);
    if (matcher_deferral_count(s->matcher) == deferrals)
        return rc;
    *ret = (struct scheduler_needs){ 0 }; /* very slow constraints are left to the scheduler */
    return 0;
}
