/* Finds the services whose requests fail, and what is wrong behind them. The proxies see only the
 * service in front, so a fault of another one is a clue, and is worded as one. */
#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "common/model/compose_rules.h"
#include "common/model/data.h"
#include "common/model/host_check.h"
#include "common/model/reason.h"
#include "common/model/requests.h"
#include "common/text_list.h"
#include "managerd/health/core/problems/scan.h"
#include "managerd/health/core/timeline/timeline.h"
#include "managerd/https/core/traffic/findings.h"
#include "managerd/model/protected.h"
#include "managerd/model/spec.h"
#include "managerd/model/way_back.h"
#include "managerd/store/each.h"

enum { SERVICES_MAX = 12, LOGGED_MAX = 6, KILL_CLUE_MS = 60 * 1000 };

struct search {
    struct scan *s;
    const Skep__Service *services[SERVICES_MAX]; /* the subject, and then the nearest first */
    size_t count;
};

struct clue {
    const ProtobufCMessage *object; /* a service or a node; NULL: there is no clue */
    const char *fact;
    bool judged; /* the judge has seen the route fail under this service's paused update */
};

/* Returns a problem of the service that makes requests fail, or NULL. */
static const Skep__Problem *fault_of(const struct scan *s, const char *service_id)
{
    static const enum problem_code causes[] = {
        PROBLEM_OUT_OF_MEMORY, PROBLEM_TASK_FAILED, PROBLEM_REPLICAS_MISSING,
        PROBLEM_TASK_FROZEN,   PROBLEM_PORT_CLOSED, PROBLEM_PROXY_FAILED,
    };

    for (size_t i = 0; i < ARRAY_LEN(causes); i++) {
        const Skep__Problem *p = scan_open(s, causes[i], service_id);

        if (p != NULL)
            return p;
    }
    return NULL;
}

/* Stays within the stack, because its deployers read the problem. */
static bool may_call(const Skep__ServiceSpec *from, const Skep__ServiceSpec *to)
{
    const char *own = compose_label(from, STACK_LABEL), *other = compose_label(to, STACK_LABEL);
    bool linked = false;

    if (service_is_job(to) || strcmp(own != NULL ? own : "", other != NULL ? other : "") != 0)
        return false;
    for (size_t i = 0; i < from->n_depends_on; i++)
        linked |= strcasecmp(from->depends_on[i]->service, to->annotations->name) == 0;
    for (size_t i = 0; i < from->task->n_networks; i++) {
        for (size_t k = 0; k < to->task->n_networks; k++)
            linked |= strcmp(from->task->networks[i]->target, to->task->networks[k]->target) == 0;
    }
    return linked;
}

static void add_behind(struct search *c, const Skep__Service *from)
{
    const struct scan *s = c->s;

    for (const ProtobufCMessage *o = store_first(s->store, SKEP__KIND__KIND_SERVICE);
         o != NULL && c->count < SERVICES_MAX; o = store_next(s->store, o)) {
        const Skep__Service *to = (const Skep__Service *)o;
        bool is_new = may_call(from->spec, to->spec);

        for (size_t i = 0; is_new && i < c->count; i++)
            is_new = c->services[i] != to;
        if (is_new && store_verdict(s->arena, s->store, to, s->now_ns).state != VERDICT_COMPLETED)
            c->services[c->count++] = to;
    }
}

static struct clue clue_in(const struct scan *s, const Skep__Service *service)
{
    const struct core_env *env = s->facts->env;
    const Skep__Problem *p = fault_of(s, service->id);
    struct store_iter it = { 0 };

    /* A service that waits for another one is a victim. */
    if (p != NULL &&
        !reason_is_dependency(store_verdict(s->arena, s->store, service, s->now_ns).cause.reason))
        return (struct clue){ .object = &service->base, .fact = p->summary };
    if (service->run_state == SKEP__RUN_STATE__RUN_STOPPED)
        return (struct clue){ .object = &service->base, .fact = "is stopped" };
    for (const Skep__Task *t = store_service_tasks(s->store, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        const Skep__Node *n = task_is_live(t) ? store_node(s->store, t->node_id) : NULL;
        const Skep__NodeHealth *h =
            n != NULL && env != NULL && env->heartbeat != NULL
                ? env->heartbeat(env->dispatcher_ctx, n->id, &(uint64_t){ 0 })
                : NULL;

        if (n != NULL && n->description != NULL && n->description->engine_down)
            return (struct clue){ .object = &n->base, .fact = "is a host whose engine is down" };
        if (n != NULL && n->fitness != NULL && check_stops_tasks(n->fitness->fault) &&
            !n->fitness->recovering)
            return (struct clue){ .object = &n->base, .fact = "is a host with a fault" };
        for (size_t i = 0; h != NULL && i < h->n_memory_kills; i++) {
            if (h->memory_kills[i]->age_ms < KILL_CLUE_MS &&
                strcmp(h->memory_kills[i]->task_id, t->id) == 0)
                return (struct clue){ .object = &service->base,
                                      .fact = "had a process killed for lack of memory" };
        }
    }
    return (struct clue){ 0 };
}

static bool gets_requests(const struct store *s, const Skep__Service *service)
{
    bool gets = service_gets_requests(service->spec, NULL);
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL && !gets;
         t = store_iter_next(&it))
        gets = service_gets_requests(service->spec, t);
    return gets;
}

/* A paused update may be weeks old. Only the judge knows whether it makes this route fail, but that
 * pauses all services of a release, also a worker that no request reaches. */
static struct clue clue_in_updates(const struct search *c, const char *route)
{
    struct clue clue = { 0 };
    int best = -1;

    for (size_t i = c->count; i-- > 0;) {
        const Skep__Service *service = c->services[i];
        const Skep__Problem *p = scan_open(c->s, PROBLEM_UPDATE_FAILED, service->id);
        const Skep__Project *project = protected_service(c->s->store, service->spec);
        const Skep__Release *r = project != NULL ? project->release : NULL;
        bool judged = r != NULL && service->meta->spec_version > r->since_version &&
                      text_list_has(r->failed_routes, r->n_failed_routes, route);
        const int rank = p == NULL ? -1 : 2 * judged + gets_requests(c->s->store, service);

        if (p != NULL && rank > best)
            clue = (struct clue){ &service->base, p->summary, judged };
        best = MAX(best, rank);
    }
    return clue;
}

/* Also lists the suspects. A fault spreads to the front, so the farthest counts. */
static struct clue find_clue(struct search *c, const Skep__RouteTraffic *r)
{
    struct scan *s = c->s;
    struct clue clue = { 0 };

    for (size_t i = 0; r->passed_on && i < c->count && s->list.n_suspects < PROBLEMS_OPEN_MAX; i++)
        add_behind(c, c->services[i]);
    for (size_t i = c->count; i-- > 0 && clue.object == NULL;)
        clue = clue_in(s, c->services[i]);
    if (clue.object == NULL)
        clue = clue_in_updates(c, r->route);
    for (size_t i = 1; i < c->count; i++) {
        Skep__Suspect *m = MESSAGE_NEW(s->arena, suspect);

        m->service_id = c->services[i]->id;
        m->front_id = c->services[0]->id;
        m->likely = clue.object == &c->services[i]->base;
        LIST_ADD(s->arena, s->list.n_suspects, s->list.suspects, m);
    }
    return clue;
}

static void follow_clue(struct scan *s, Skep__Problem *p, struct clue clue)
{
    scan_explain(s, p, "Possible cause: %s %s", object_name(clue.object), clue.fact);
    if (clue.judged)
        offer_rollback(s, p, (const Skep__Service *)clue.object);
    const char *id = object_id(clue.object);
    const Skep__Problem *host =
        scan_open(s, PROBLEM_NODE_UNFIT, id) ?: scan_open(s, PROBLEM_NODE_IMPAIRED, id);

    if (host != NULL && host->command[0] != '\0' && host->remedy == NULL)
        scan_refer(s, p, "%s", host->command);
    if (clue.object->descriptor == &skep__node__descriptor)
        scan_refer(s, p, "ctl node inspect --pretty %s", scan_node_word(s, clue.object));
    scan_refer(s, p, "ctl why %s", object_name(clue.object));
}

static bool is_migration(const struct store *s, const ProtobufCMessage *object)
{
    const Skep__Service *service = store_service(s, object_id(object));

    return service != NULL && way_back_is_awaited(s, service->spec);
}

/* The timeline keeps a problem's words, in which an age would become wrong. */
static const char *time_of(const struct scan *s, int64_t at_ns)
{
    char text[TEXT_TIME_MAX];

    return arena_strdup(s->arena, text_format_time(text, at_ns - at_ns % TEXT_NS_PER_S));
}

/* Returns what Skep has just done to a stack's data, or NULL. The failures outlast that. */
static const char *last_interruption(const struct scan *s, const char *stack)
{
    const Skep__Problem *last = NULL;

    if (stack == NULL || s->facts->timeline == NULL)
        return NULL;
    EACH_OBJECT (Skep__Volume, v, s->store, SKEP__KIND__KIND_VOLUME) {
        if (volume_moving(v) != NULL && v->operation->holds_tasks && strcmp(v->stack, stack) == 0)
            return arena_printf(s->arena, "a move or failover of volume %s", object_name(&v->base));
    }
    const struct timeline_entries all = timeline_all(s->facts->timeline, s->store, s->arena);

    for (const Skep__TimelineEntry **e = all.at; e < all.at + all.count; e++) {
        const Skep__Problem *what = (*e)->what;

        if (((*e)->type == ENTRY(MOVE) || (*e)->type == ENTRY(FAILOVER)) &&
            strcmp((*e)->stack, stack) == 0 && strcmp(what->kind, "node") != 0 &&
            (last == NULL || what->started_at > last->started_at))
            last = what;
    }
    if (last == NULL || s->now_ns - last->started_at > WATCH_QUIET_MS * TEXT_NS_PER_MS)
        return NULL;
    return arena_printf(s->arena, "%s %s %s at %s", last->kind, last->name, last->summary,
                        time_of(s, last->started_at));
}

static bool name_interruption(struct scan *s, Skep__Problem *p, const Skep__Service *service)
{
    const char *text = last_interruption(s, compose_label(service->spec, STACK_LABEL));

    if (text != NULL)
        scan_explain(s, p, "Possible cause: %s", text);
    return text != NULL;
}

static void tell_of_tasks(struct scan *s, Skep__Problem *p, const Skep__Service *service,
                          const Skep__RouteTraffic *r)
{
    struct search c = { .s = s, .services = { service }, .count = 1 };
    const struct clue clue = find_clue(&c, r);
    const char *names = "";

    if (clue.object != NULL)
        follow_clue(s, p, clue);
    if (clue.object == NULL && r->passed_on && !name_interruption(s, p, service))
        scan_explain(s, p, "The cause is not known");
    /* Any other fault explains the failures better than the data does. */
    bool may_name = r->passed_on && (clue.object == NULL || is_migration(s->store, clue.object));

    for (size_t i = 0; may_name && i < c.count; i++) /* a release may change only those behind */
        may_name = !name_return_with_data(s, p, c.services[i], true);
    if (clue.object != NULL || !r->passed_on)
        return;
    for (size_t i = 0; i < MIN(c.count, (size_t)LOGGED_MAX); i++)
        names = arena_printf(s->arena, "%s %s", names, object_name(&c.services[i]->base));
    scan_refer(s, p, "ctl service logs --since 30s --tail 10%s", names);
}

void find_in_requests(struct scan *s, const void *object)
{
    const struct traffic_facts facts = { s->facts->traffic, s->store, s->now_ns, s->facts->now_ms };

    if (facts.traffic == NULL || !traffic_may_fail(facts.traffic, s->id) ||
        fault_of(s, s->id) != NULL)
        return;
    const Skep__RouteTrafficResponse list = traffic_findings(s->arena, &facts, object, false);

    if (list.n_routes == 0 || list.routes[0]->state == TRAFFIC_STATE(FINE))
        return;
    const Skep__RouteTraffic *r = list.routes[0];
    const bool alone = r->hosts[0] != '\0', few = r->state == TRAFFIC_STATE(SUSPECT);
    const struct route_traffic *route = traffic_of_route(facts.traffic, s->id, r->route);
    const struct watch *w = &route->watch;
    const uint64_t first_ms = traffic_failing_since_ms(route);
    const char *share = r->mostly ? "most" : "some";
    Skep__Problem *p = scan_report(
        s, PROBLEM_REQUESTS_FAILING,
        arena_printf(s->arena, "fails %s requests to %s%s%s", few ? "the latest" : share, r->route,
                     alone ? " through " : "", r->hosts),
        "%s%s%s", r->summary, r->passed_on ? "" : ": ", r->passed_on ? "" : r->causes[0]);

    /* The problem itself begins only when the failures have lasted, and no fault hides them. */
    if (!alone && first_ms <= facts.now_ms)
        scan_explain(s, p, "These failures began at about %s",
                     time_of(s, s->now_ns - (int64_t)(facts.now_ms - first_ms) * TEXT_NS_PER_MS));
    if (r->passed_on)
        scan_detail(s, p, "%s", r->causes[0]);
    if (alone) {
        scan_refer(s, p, "ctl network check");
    } else if (w->served_in_a_row >= WATCH_RUN * (1 + w->spell.served_per_failure)) {
        (void)name_interruption(s, p, object);
        scan_explain(s, p, "The latest %" PRIu64 " requests have succeeded", w->served_in_a_row);
    } else {
        tell_of_tasks(s, p, object, r);
    }
    scan_refer(s, p, "ctl why %s", s->name);
    if (alone || few)
        p->severity = SKEP__PROBLEM__SEVERITY__WARNING;
}
