/* Finds the services whose requests fail, and what may be the cause. The proxies see only the
 * service in front, so all that is said of the others is a clue, and is worded as one. */
#include <string.h>
#include <strings.h>

#include "common/model/compose_rules.h"
#include "common/model/host_check.h"
#include "managerd/health/core/problems/latest_change.h"
#include "managerd/health/core/problems/scan.h"
#include "managerd/https/core/traffic/findings.h"
#include "managerd/model/spec.h"
#include "managerd/store/revisions.h"

enum { SERVICES_MAX = 12, CLUES_MAX = 3, KILL_CLUE_MS = 60 * 1000 };
#define CHANGE_RECENT_NS (5 * MINUTE_NS)

struct search {
    struct scan *s;
    int64_t began_ns;
    const Skep__Service *services[SERVICES_MAX]; /* the subject, and then the nearest first */
    size_t count, clue_count;
    const char *clues;
    const ProtobufCMessage *blamed; /* the service or node of the first clue */
    bool only_faults;               /* there are clues, and none is an update */
};

/* Returns a problem of the service that makes requests fail, or NULL. */
static const Skep__Problem *fault_of(const struct scan *s, const char *service_id)
{
    static const enum problem_code causes[] = {
        PROBLEM_OUT_OF_MEMORY, PROBLEM_TASK_FAILED,  PROBLEM_REPLICAS_MISSING, PROBLEM_TASK_FROZEN,
        PROBLEM_PORT_CLOSED,   PROBLEM_PROXY_FAILED, PROBLEM_UPDATE_FAILED,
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

/* The command takes the object's name as its last word. */
static void add_clue(struct search *c, const ProtobufCMessage *o, const char *fact,
                     const char *command)
{
    const char *clue = arena_printf(c->s->arena, "Possible cause: %s %s 'ctl %s %s'. ",
                                    object_name(o), fact, command, object_name(o));

    if (strstr(c->clues, clue) != NULL || c->clue_count == CLUES_MAX)
        return;
    if (c->clue_count++ == 0)
        c->blamed = o;
    c->clues = arena_printf(c->s->arena, "%s%s", c->clues, clue);
}

static void look_for_faults(struct search *c, const Skep__Service *service)
{
    const struct scan *s = c->s;
    const struct core_env *env = s->facts->env;
    const Skep__Problem *p = fault_of(s, service->id);
    struct store_iter it = { 0 };

    if (p != NULL)
        add_clue(c, &service->base, arena_printf(s->arena, "%s; see", p->summary), "why");
    else if (service->run_state == SKEP__RUN_STATE__RUN_STOPPED)
        add_clue(c, &service->base, "is stopped; to start it, run", "service start");
    for (const Skep__Task *t = store_service_tasks(s->store, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        const Skep__Node *n = task_is_live(t) ? store_node(s->store, t->node_id) : NULL;
        const Skep__NodeHealth *h =
            n != NULL && env != NULL && env->heartbeat != NULL
                ? env->heartbeat(env->dispatcher_ctx, n->id, &(uint64_t){ 0 })
                : NULL;

        if (n != NULL && n->fitness != NULL && check_stops_tasks(n->fitness->fault) &&
            !n->fitness->recovering)
            add_clue(c, &n->base, "is a host of these tasks and has a fault; see",
                     "node inspect --pretty");
        for (size_t i = 0; h != NULL && i < h->n_memory_kills; i++) {
            if (h->memory_kills[i]->age_ms < KILL_CLUE_MS &&
                strcmp(h->memory_kills[i]->task_id, t->id) == 0)
                add_clue(c, &service->base,
                         "had a process killed for lack of memory; if its limit is too low, run",
                         "service update --limit-memory SIZE");
        }
    }
}

static void look_for_change(struct search *c, const Skep__Service *service)
{
    const Skep__UpdateStatus *u = service->update_status;

    /* A second rollback would bring back what the first has removed. */
    if (u == NULL || u->state >= SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED ||
        service->previous_spec == NULL || !service_update_brought_spec(c->s->store, service))
        return;
    if (u->started_at > c->began_ns ||
        (u->state != SKEP__UPDATE_STATUS__STATE__UPDATING &&
         c->began_ns - MAX(u->started_at, u->completed_at) >= CHANGE_RECENT_NS))
        return;
    c->only_faults = false;
    if (revisions_stack_name(service->spec) != NULL) /* a stack goes back as a whole */
        add_clue(c, &service->base, "was updated shortly before; see", "service diff");
    else
        add_clue(c, &service->base, "was updated shortly before; to undo that, run",
                 "service rollback");
}

/* Returns whole sentences, or "", and lists the suspects. */
static const char *find_cause(struct search *c)
{
    struct scan *s = c->s;
    const char *names = "";

    for (size_t i = 0; i < c->count && s->list.n_suspects < PROBLEMS_OPEN_MAX; i++)
        add_behind(c, c->services[i]);
    /* A fault spreads to the front, so the farthest comes first. */
    for (size_t i = c->count; i-- > 0;)
        look_for_faults(c, c->services[i]);
    /* An update may be a coincidence, so only a fault makes a suspect likely. */
    const ProtobufCMessage *faulty = c->blamed;

    const bool is_cut = faulty != NULL && faulty->descriptor == &skep__node__descriptor &&
                        ((const Skep__Node *)faulty)->fitness->fault == HOST_CHECK(PATH);

    c->only_faults = faulty != NULL;
    for (size_t i = 1; i <= c->count && !is_cut; i++) /* no rollback mends a path */
        look_for_change(c, c->services[i % c->count]);
    for (size_t i = 1; i < c->count; i++) {
        Skep__Suspect *m = MESSAGE_NEW(s->arena, suspect);

        m->service_id = c->services[i]->id;
        m->front_id = c->services[0]->id;
        m->likely = faulty == &c->services[i]->base;
        LIST_ADD(s->arena, s->list.n_suspects, s->list.suspects, m);
        names = arena_printf(s->arena, "%s%s%s", names, i > 1 ? ", " : "",
                             object_name(&c->services[i]->base));
    }
    if (c->count == 1)
        return c->clues;
    return arena_printf(s->arena, "%s%s in %s or a service behind it, such as %s. ", c->clues,
                        c->blamed != NULL ? "Otherwise, look" : "The cause is not known; it may be",
                        s->name, names);
}

void find_in_requests(struct scan *s, const void *object)
{
    const struct traffic_facts facts = { s->facts->traffic, s->store, s->now_ns, s->facts->now_ms };

    if (facts.traffic == NULL || !traffic_may_fail(facts.traffic, s->id))
        return;
    const Skep__Problem *fault = fault_of(s, s->id);

    /* The warning of a failed update does not say that visitors get errors. */
    if (fault != NULL && fault != scan_open(s, PROBLEM_UPDATE_FAILED, s->id))
        return;
    const Skep__RouteTrafficResponse list = traffic_findings(s->arena, &facts, object, false);

    if (list.n_routes == 0 || list.routes[0]->state != TRAFFIC_STATE(FAILING))
        return;
    const Skep__RouteTraffic *r = list.routes[0];
    bool alone = r->hosts[0] != '\0';
    struct search c = { .s = s,
                        .services = { object },
                        .count = 1,
                        .clues = "",
                        .began_ns = s->now_ns - (int64_t)r->failing_ms * TEXT_NS_PER_MS };
    const char *cause = r->passed_on && !alone ? find_cause(&c) : "";
    const char *change = alone ? ""
                               : latest_change(s, revisions_stack_name(c.services[0]->spec),
                                               !c.only_faults, c.began_ns);
    const char *summary =
        arena_printf(s->arena, "fails %s requests to %s%s%s", r->mostly ? "most" : "some", r->route,
                     alone ? " through " : "", r->hosts);

    if (c.blamed != NULL && c.blamed != object)
        summary =
            arena_printf(s->arena, "%s, perhaps because of %s", summary, object_name(c.blamed));
    Skep__Problem *p =
        scan_report(s, PROBLEM_REQUESTS_FAILING, summary,
                    "%s: %s. %s%s'ctl route logs %s' shows %s; %s", r->summary, r->causes[0],
                    change, cause, r->route, cause[0] != '\0' ? "the requests" : "them",
                    c.count > 1 ? "see 'ctl service logs' for each of these services" : r->advice);

    if (alone)
        p->severity = SKEP__PROBLEM__SEVERITY__WARNING;
}
