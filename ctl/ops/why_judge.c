/* Writes the answer of why.h: the checks in the order in which a task passes them, and the verdict,
 * which is the first of the worst. Pure. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/json_member.h"
#include "common/model/dns_status.h"
#include "common/model/route.h"
#include "common/text.h"
#include "common/text_match.h"
#include "ctl/model/words.h"
#include "ctl/ops/floating.h"
#include "ctl/ops/mirror_view.h"
#include "ctl/ops/problems.h"
#include "ctl/ops/redact.h"
#include "ctl/ops/routes.h"
#include "ctl/ops/volume_view.h"
#include "ctl/ops/why_internal.h"

enum { TEXT_WIDTH_MAX = 1000, OUTPUT_WIDTH_MAX = 300 };

static const char *const status_words[] = { "note", "ok", "waiting", "failed", "stopped" };
static const char *const step_names[STEP_DONE] = { "Dependencies", "Address", "Volumes", "Placed",
                                                   "Pulled",       "Started", "Healthy", "Ready" };
static const char *const step_verdicts[STEP_DONE] = {
    "held back",  "without an address", "without a volume", "not placed",
    "not pulled", "not running",        "not healthy",      "not ready",
};

static json_t *safe(struct arena *a, const char *text)
{
    return json_string(redact_printable(a, text, TEXT_WIDTH_MAX));
}

const char *why_count(struct arena *a, size_t count, const char *noun)
{
    return arena_printf(a, "%zu %s%s", count, noun, count == 1 ? "" : "s");
}

void why_append(struct why_answer *w, json_t *list, const char *format, ...)
{
    char text[4 * TEXT_WIDTH_MAX];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    (void)json_array_append_new(list, safe(w->a, text));
}

json_t *why_add(struct why_answer *w, const char *name, enum why_status status, const char *text)
{
    json_t *details = json_array();

    if (status > w->status) {
        w->status = status;
        w->verdict = text;
    }
    (void)json_array_append_new(w->checks, json_pack("{ss ss so so}", "Name", name, "Status",
                                                     status_words[status], "Text", safe(w->a, text),
                                                     "Details", details));
    return details;
}

static const char *unrepeated(const struct why_answer *w, const char *text)
{
    const char *at = w->cause != NULL ? strcasestr(text, w->cause) : NULL;

    if (at == NULL)
        return text;
    return arena_printf(w->a, "%.*s%s above%s", (int)(at - text), text, at == text ? "As" : "as",
                        at + strlen(w->cause));
}

/* ---- placement ---- */

static const char *nearest_fix(const Skep__PlacementExplainResponse *p)
{
    if (p == NULL || p->fit_count > 0 || p->n_losses == 0)
        return NULL;
    return p->losses[0]->fix[0] != '\0' ? p->losses[0]->fix : p->losses[0]->reason;
}

static void add_losses(struct why_answer *w, json_t *details)
{
    const Skep__PlacementExplainResponse *p = w->f->placement;

    if (w->f->placement_error != NULL)
        why_append(w, w->unchecked, "the nearest fix: %s", w->f->placement_error);
    for (size_t i = 0; p != NULL && i < p->n_losses; i++) {
        const Skep__PlacementLoss *loss = p->losses[i];
        const char *names =
            strings_join(w->a, &(struct strings){ loss->n_hostnames, loss->hostnames }, ", ");

        why_append(w, details, "%s (%s%s)%s%s", loss->reason, names,
                   loss->node_count > loss->n_hostnames ? ", ..." : "",
                   loss->fix[0] != '\0' ? ": " : "", loss->fix);
    }
}

static json_t *placement_json(struct arena *a, const Skep__PlacementExplainResponse *p)
{
    if (p == NULL)
        return json_null();
    json_t *filters = json_array();

    for (size_t i = 0; i < p->n_losses; i++)
        (void)json_array_append_new(filters,
                                    json_pack("{so sI so}", "Reason", safe(a, p->losses[i]->reason),
                                              "Nodes", (json_int_t)p->losses[i]->node_count, "Fix",
                                              safe(a, p->losses[i]->fix)));
    return json_pack("{sI sI so}", "Nodes", (json_int_t)p->node_count, "Suitable",
                     (json_int_t)p->fit_count, "Filters", filters);
}

/* ---- the steps of the tasks ---- */

struct causes { /* of the tasks that stand at one step; the worst comes first */
    const struct why_slot *first[WHY_DETAILS_MAX];
    size_t counts[WHY_DETAILS_MAX];
    size_t count, stuck_count, passed_count;
};

static void count_cause(struct causes *c, const struct why_slot *slot)
{
    size_t i = 0;

    while (i < c->count && strcmp(c->first[i]->cause, slot->cause) != 0)
        i++;
    c->stuck_count++;
    if (i == WHY_DETAILS_MAX)
        return;
    if (i == c->count)
        c->first[c->count++] = slot;
    c->counts[i]++;
}

static struct causes causes_at(const struct why_slots *slots, enum why_step step)
{
    struct causes c = { 0 };

    for (int status = WHY_FAILED; status >= WHY_WAITING; status--) {
        for (size_t i = 0; i < slots->count; i++) {
            if (slots->items[i].step == step && (int)slots->items[i].status == status)
                count_cause(&c, &slots->items[i]);
        }
    }
    for (size_t i = 0; i < slots->count; i++)
        c.passed_count += slots->items[i].step > step;
    return c;
}

static void add_causes(struct why_answer *w, const struct causes *c, json_t *details)
{
    size_t listed = 0;
    bool explained = false;

    for (size_t i = 0; i < c->count; i++) {
        const struct why_slot *s = c->first[i];
        bool by_filters = s->unplaced && !explained && nearest_fix(w->f->placement) != NULL;

        why_append(w, details, "%s%s: %s%s%s", why_task_label(w->a, w->f, s->task),
                   c->counts[i] > 1 ? arena_printf(w->a, " and %zu more", c->counts[i] - 1) : "",
                   by_filters ? "no suitable node" : s->cause, s->note != NULL ? "; " : "",
                   s->note != NULL ? s->note : "");
        if (s->unplaced && !explained)
            add_losses(w, details);
        explained = explained || s->unplaced;
        listed += c->counts[i];
    }
    if (listed < c->stuck_count)
        why_append(w, details, "and %s for other reasons",
                   why_count(w->a, c->stuck_count - listed, "task"));
}

static void add_step(struct why_answer *w, const struct why_slots *slots, enum why_step step)
{
    const Skep__ContainerSpec *container = w->f->service->spec->task->container;
    struct causes c = causes_at(slots, step);
    const char *all = why_count(w->a, slots->count, "task");
    const char *passed = arena_printf(w->a, "%zu of %s", c.passed_count, all);

    if (c.count == 0) {
        if (step < STEP_PLACED || c.passed_count == 0 ||
            (step == STEP_READY && container->ready_check == NULL))
            return;
        if (step == STEP_HEALTHY && container->healthcheck == NULL)
            passed = arena_printf(w->a, "%s, if the image has a health check", passed);
        (void)why_add(w, step_names[step], WHY_OK, passed);
        return;
    }
    const struct why_slot *worst = c.first[0];
    const char *fix = worst->unplaced ? nearest_fix(w->f->placement) : NULL;
    bool decides = worst->status > w->status;

    add_causes(w, &c, why_add(w, step_names[step], worst->status, passed));
    if (!decides)
        return;
    const bool is_lost = step == STEP_PLACED && task_is_assigned(worst->task);
    const char *state = is_lost ? "without a working node" : step_verdicts[step];
    const char *said = arena_printf(w->a, "%s: ", state);

    w->cause = fix == NULL && worst->status == WHY_FAILED ? worst->cause : NULL;
    w->verdict = fix != NULL ? fix : worst->cause;
    if (step == STEP_VOLUMES) /* the ways out follow in the check */
        w->verdict = arena_printf(w->a, "%.*s", (int)strcspn(w->verdict, ";"), w->verdict);
    if (strncmp(w->verdict, said, strlen(said)) == 0) /* a task's error may begin alike */
        w->verdict += strlen(said);
    if (w->f->task != NULL)
        w->verdict = arena_printf(w->a, "it is %s: %s", state, w->verdict);
    else if (slots->count == 1)
        w->verdict = arena_printf(w->a, "its task is %s: %s", state, w->verdict);
    else
        w->verdict = arena_printf(w->a, "%zu of %s %s %s: %s", c.stuck_count, all,
                                  c.stuck_count == 1 ? "is" : "are", state, w->verdict);
}

/* ---- the service as a whole ---- */

static void add_update(struct why_answer *w, const struct verdict *v)
{
    const char *name = service_name(w->f->service), *text = v->update_cause.text;

    /* The answer describes only the last failure in full. */
    if (v->update_cause.task != NULL && v->update_cause.task != v->last_failure)
        text = arena_printf(w->a, "%s: %s", text, why_end_of(v->update_cause.task));
    if (v->update == UPDATE_ROLLED_BACK)
        w->caveat = "its last update was rolled back";
    if (v->update == UPDATE_CANARY)
        text = arena_printf(w->a,
                            "the update is paused after its canaries; run 'ctl service "
                            "promote %s' or 'ctl service rollback %s'",
                            name, name);
    if (v->update == UPDATE_FAILED || v->update == UPDATE_BLOCKED)
        (void)why_add(w, "Update", WHY_FAILED, unrepeated(w, text));
    else if (v->update == UPDATE_ROLLED_BACK)
        (void)why_add(w, "Update", WHY_NOTE, text);
    else if (v->update != UPDATE_NONE)
        (void)why_add(w, "Update", WHY_WAITING, text);
}

static void add_schedule(struct why_answer *w, const struct verdict *v)
{
    const Skep__ScheduleStatus *s = w->f->service->schedule_status;
    char time[TEXT_TIME_MAX];

    if (v->schedule != SCHEDULE_OK && v->schedule != SCHEDULE_FAILED)
        (void)why_add(w, "Schedule", WHY_FAILED, v->schedule_cause.text);
    else if (s != NULL && s->next_at != 0)
        (void)why_add(
            w, "Schedule", WHY_OK,
            arena_printf(w->a, "the next run is at %s", text_format_time(time, s->next_at)));
    if (v->schedule == SCHEDULE_FAILED)
        (void)why_add(w, "Last run", WHY_FAILED, v->schedule_cause.text);
    else if (v->schedule == SCHEDULE_OK && v->last_success_ns != 0)
        (void)why_add(w, "Last run", WHY_OK, "the last run succeeded");
}

/* Adds what the verdict knows beyond the steps of the tasks that exist. */
static void add_service(struct why_answer *w, const struct verdict *v)
{
    const char *fix = nearest_fix(w->f->placement);

    if (v->replica_count == 0 && fix != NULL)
        add_losses(w, why_add(w, "Placed", v->state == VERDICT_WAITING ? WHY_WAITING : WHY_FAILED,
                              arena_printf(w->a, "no node is suitable: %s", fix)));
    add_update(w, v);
    add_schedule(w, v);
    if (verdict_health(v->state) != HEALTH_PENDING || w->status >= WHY_WAITING)
        return;
    const char *text = v->cause.text;

    if (v->replica_count < v->replicas_desired)
        text = arena_printf(w->a, "only %zu of %s exist yet", v->replica_count,
                            why_count(w->a, v->replicas_desired, "task"));
    (void)why_add(w, "Created", WHY_WAITING, text);
}

static void add_dns(struct why_answer *w, const Skep__RouteStatus *r)
{
    enum dns_status dns = dns_status_of_word(r->dns);
    bool kept = dns == DNS_STATUS_KEPT;
    const char *text =
        arena_printf(w->a, "%s%s%s", r->name, kept ? " points at " : ": ", r->dns_detail);
    enum why_status status = kept ? WHY_OK : WHY_NOTE;

    if (dns == DNS_STATUS_PENDING)
        status = WHY_WAITING;
    else if (dns == DNS_STATUS_FAILED || dns == DNS_STATUS_FOREIGN)
        status = WHY_FAILED;
    (void)why_add(w, "DNS", status, text);
}

static void add_routes(struct why_answer *w)
{
    const char *bypass = route_bypass_warning(w->a, w->f->service->spec);
    const Skep__RouteListResponse *list = w->f->routes;

    if (bypass != NULL)
        (void)why_add(w, "Access", WHY_NOTE, bypass);
    if (w->f->routes_error != NULL)
        why_append(w, w->unchecked, "the routes: %s", w->f->routes_error);
    for (size_t i = 0; list != NULL && i < list->n_routes; i++) {
        const Skep__RouteStatus *r = list->routes[i];
        enum why_status status = WHY_FAILED;

        if (strcmp(r->service_id, w->f->service->id) != 0)
            continue;
        if (r->state == SKEP__ROUTE_STATUS__STATE__READY)
            status = WHY_OK;
        else if (r->state == SKEP__ROUTE_STATUS__STATE__PENDING)
            status = WHY_WAITING;
        (void)why_add(w, "Route", status, route_sentence(w->a, r));
        if (r->pause != NULL) {
            w->caveat = arena_printf(w->a, "https://%s is paused", r->name);
            (void)why_add(w, "Pause", WHY_NOTE, route_pause_sentence(w->a, r->pause));
        }
        if (r->dns[0] != '\0')
            add_dns(w, r);
    }
}

static void add_requests(struct why_answer *w)
{
    const Skep__RouteTrafficResponse *list = w->f->traffic;
    size_t shown = 0;

    if (w->f->traffic_error != NULL)
        why_append(w, w->unchecked, "the routes' requests: %s", w->f->traffic_error);
    for (size_t i = 0; list != NULL && i < list->n_routes && shown < WHY_DETAILS_MAX; i++) {
        const Skep__RouteTraffic *r = list->routes[i];
        bool fails = r->state != SKEP__ROUTE_TRAFFIC__STATE__FINE;

        if (r->n_causes == 0)
            continue;
        if (r->mostly && w->failing == NULL)
            w->failing = r->summary;
        json_t *details = why_add(w, "Requests", fails ? WHY_FAILED : WHY_NOTE, r->summary);

        for (size_t k = 0; k < MIN(r->n_causes, (size_t)WHY_DETAILS_MAX); k++)
            why_append(w, details, "%s", r->causes[k]);
        why_append(w, details, "%s", r->advice);
        shown++;
    }
}

/* ---- the leader's problems ---- */

static bool takes_visitors(const struct why_facts *f)
{
    return f->service->spec->https != NULL || why_uses_mesh(f->service);
}

static struct data_facts data_of(const struct why_facts *f, const Skep__Volume *v)
{
    Skep__Object service = { .service = (Skep__Service *)f->service }, *only = &service;
    const struct volume_view view = { f->nodes, { .count = 1, .items = &only }, f->mirrors };

    return volume_view_facts(&view, v, NULL);
}

static bool is_about_volume(const struct why_facts *f, const Skep__Problem *p, const char *code)
{
    bool found = false;

    for (size_t i = 0; !found && strcmp(p->code, code) == 0 && i < f->volumes.count; i++)
        found = strcmp(p->id, f->volumes.items[i]->volume->id) == 0 &&
                data_of(f, f->volumes.items[i]->volume).mounted;
    return found;
}

static bool is_about_mirror(const struct why_facts *f, const Skep__Problem *p)
{
    const Skep__Mirror *m = mirror_view_asked(&f->mirrors, f->service->spec);

    return (m != NULL && strcmp(p->id, m->id) == 0) || is_about_volume(f, p, "volume-not-mirrored");
}

static bool is_about_host(const struct why_facts *f, const Skep__Problem *p)
{
    const Skep__Node *n = objects_node(&f->nodes, p->id);
    bool matters = strcmp(p->code, "node-unfit") == 0 || strcmp(p->code, "node-impaired") == 0 ||
                   (strcmp(p->code, "path-failing") == 0 && why_overlay_count(f) > 0);

    return n != NULL && matters && (takes_visitors(f) || why_runs_on(f, n));
}

/* Published ports need no proxy. */
static bool lacks_only_proxy(const struct why_facts *f, const Skep__Problem *p)
{
    bool only = f->service->spec->https == NULL && strcmp(problem_cause(p), CAUSE_NO_PROXY) == 0;

    for (size_t i = 0; only && i < f->problems->n_floating; i++)
        only = f->problems->floating[i]->arrived;
    return only;
}

static const Skep__Suspect *suspect_in(const struct why_facts *f, const Skep__Problem *p)
{
    for (size_t i = 0; strcmp(p->code, "requests-failing") == 0 && i < f->problems->n_suspects;
         i++) {
        const Skep__Suspect *s = f->problems->suspects[i];

        if (strcmp(s->front_id, p->id) == 0 && strcmp(s->service_id, f->service->id) == 0)
            return s;
    }
    return NULL;
}

static bool is_critical(const Skep__Problem *p)
{
    return p != NULL && p->severity == SKEP__PROBLEM__SEVERITY__CRITICAL;
}

static void add_problem(struct why_answer *w, const char *check, const Skep__Problem *p, bool fails)
{
    const char *text = arena_printf(w->a, "%s (%s)", problem_headline(w->a, p), p->code);

    why_append(w, why_add(w, check, fails ? WHY_FAILED : WHY_NOTE, text), "%s",
               unrepeated(w, problem_explanation(w->a, p, true)));
    if (problem_is_fault(p) && (w->worst == NULL || p->severity > w->worst->severity))
        w->worst = p;
    /* A faulty service keeps its own command, and a host's would not cure it. */
    if (strcmp(p->command, arena_printf(w->a, "ctl why %s", service_name(w->f->service))) != 0 &&
        !(w->is_faulty && (w->next != NULL || strcmp(p->kind, "node") == 0)))
        w->next = problem_to_follow(w->next, p);
}

/* No check sends a request or passes through a floating address, so the leader's word counts. */
static void add_surroundings(struct why_answer *w, const struct why_slots *slots)
{
    const struct why_facts *f = w->f;
    const bool has_entrance = f->task == NULL && takes_visitors(f);
    /* A task that waits for a volume names the ways out itself, but one on a lost node does not. */
    const bool names_ways = causes_at(slots, STEP_VOLUMES).count > 0;
    struct awaited on = update_awaited(f->service->update_status);

    for (size_t i = 0; i < slots->count && on.service[0] == '\0'; i++)
        on = task_awaited(slots->items[i].task);
    for (size_t i = 0, hosts = 0; i < f->problems->n_open; i++) {
        const Skep__Problem *p = f->problems->open[i];
        const Skep__Suspect *suspect = f->task == NULL ? suspect_in(f, p) : NULL;

        if (suspect != NULL) {
            add_problem(w, "Requests", p, suspect->likely);
        } else if (strcmp(p->kind, "service") == 0 && strcmp(p->name, on.service) == 0) {
            add_problem(w, "Dependencies", p, false);
        } else if (has_entrance && strcmp(p->code, "floating-address-unserved") == 0) {
            add_problem(w, "Entrance", p, is_critical(p) && !lacks_only_proxy(f, p));
        } else if (has_entrance && strcmp(p->code, "floating-hook-failed") == 0) {
            add_problem(w, "Entrance", p, false); /* the former holder may serve all visitors */
        } else if (is_about_host(f, p) && hosts++ < WHY_DETAILS_MAX) {
            add_problem(w, "Nodes", p, false);
        } else if (!names_ways && is_about_volume(f, p, "volume-unavailable")) {
            add_problem(w, "Volumes", p, false);
        } else if (is_about_mirror(f, p)) {
            add_problem(w, "Mirror", p, false); /* a service works with one copy too */
            w->mirror_has_problem = true;
        }
    }
    for (size_t i = 0; has_entrance && w->caveat == NULL && i < f->problems->n_floating; i++) {
        if (!f->problems->floating[i]->arrived)
            w->caveat = floating_text(w->a, f->problems->floating[i]);
    }
}

static void add_problems(struct why_answer *w, const Skep__ProblemListResponse *list)
{
    if (list->frozen)
        (void)why_add(w, "Cluster", WHY_WAITING,
                      "the cluster's state is frozen and may be out of date; see 'ctl status'");
    for (size_t i = 0; w->f->task == NULL && i < list->n_open; i++) {
        const Skep__Problem *p = list->open[i];

        if (strcmp(p->id, w->f->service->id) != 0)
            continue;
        add_problem(w, "Problem", p, false); /* it may outlast its cause; the checks do not */
        /* Only the leader knows whether a host answers without its agent. */
        if (w->status == WHY_FAILED && strcmp(problem_cause(p), CAUSE_AGENT_SILENT) == 0)
            w->unheard = p;
    }
    w->is_faulty = w->worst != NULL;
}

/* A deployer gets no problems of nodes, but can read their records. */
static void note_host(struct why_answer *w, const Skep__Node *n)
{
    const char *fault = n->description != NULL ? n->description->degraded : "";

    if (n->fitness != NULL && n->fitness->fault != HOST_CHECK(NONE) && !n->fitness->recovering)
        fault = n->fitness->reason;
    if (fault[0] != '\0' && node_is_ready(n) && (takes_visitors(w->f) || why_runs_on(w->f, n)))
        w->caveat = arena_printf(w->a, "node %s has a fault: %s", node_name(n), fault);
}

/* Adds what is no problem: that the mirror is safe, or that a volume is kept off it. */
static void add_mirror(struct why_answer *w)
{
    const char *text = NULL;
    bool is_safe = true;

    for (size_t i = 0; i < w->f->volumes.count; i++) {
        const struct data_facts d = data_of(w->f, w->f->volumes.items[i]->volume);

        if (d.mounted && !d.wants_mirror)
            (void)why_add(
                w, "Mirror", WHY_NOTE,
                arena_printf(w->a, "volume %s %s", d.volume->spec->annotations->name,
                             d.mirror != NULL ? "is leaving its mirror" : "is not on the mirror"));
        else if (d.wants_mirror && d.mirror != NULL && !w->mirror_has_problem)
            text = mirror_view_sentence(w->a, d.mirror, &w->f->nodes);
        is_safe &= !d.mounted || data_protection_of(&d) == PROTECTION_MIRROR;
    }
    if (text != NULL)
        (void)why_add(w, "Mirror", is_safe ? WHY_OK : WHY_NOTE, text);
}

/* Returns why nothing is meant to run, or NULL. */
static const char *stopped_text(struct arena *a, const struct why_facts *f, const struct verdict *v)
{
    if (f->task != NULL && task_state(f->task) == SKEP__TASK_STATE__TASK_SHUTDOWN)
        return "it was shut down, by an update, a drain or an operator";
    if (f->task != NULL || v->state != VERDICT_STOPPED)
        return NULL;
    if (f->service->run_state == SKEP__RUN_STATE__RUN_ACTIVE)
        return "it is scaled to 0 replicas";
    for (size_t i = 0; f->problems != NULL && i < f->problems->n_open; i++) {
        if (strcmp(f->problems->open[i]->code, "restore-running") == 0 ||
            strcmp(f->problems->open[i]->code, "restore-unfinished") == 0)
            return arena_printf(a,
                                "a restore may hold it, so see 'ctl status'; otherwise 'ctl "
                                "service start %s' starts it",
                                service_name(f->service));
    }
    return arena_printf(a, "run 'ctl service start %s' to start it", service_name(f->service));
}

/* ---- the answer ---- */

static const char *good_news(struct why_answer *w, const struct why_slots *slots)
{
    size_t complete = 0;

    for (size_t i = 0; i < slots->count; i++)
        complete += task_completed(slots->items[i].task);
    if (w->f->task != NULL)
        return complete > 0 ? "it has completed" : "it runs";
    if (slots->count == 0)
        return "it waits for its next run";
    if (complete > 0)
        return arena_printf(w->a, "%s completed, %zu running", why_count(w->a, complete, "task"),
                            slots->count - complete);
    return arena_printf(w->a, "%s run%s", why_count(w->a, slots->count, "task"),
                        slots->count == 1 ? "s" : "");
}

static const char *headline(struct why_answer *w, const struct why_slots *slots)
{
    const struct why_facts *f = w->f;
    const char *who = f->task != NULL ? why_task_label(w->a, f, f->task) : service_name(f->service);
    const char *state = slots->serving_count > 0 ? "has a problem" : "does not work";
    const char *caveat = w->worst != NULL ? problem_headline(w->a, w->worst) : w->caveat;
    const bool is_doubtful = is_critical(w->worst) ||
                             (w->worst != NULL && strcmp(w->worst->code, "requests-failing") == 0);

    if (w->unheard != NULL)
        return arena_printf(w->a, "%s has a problem: it %s", who, w->unheard->summary);
    /* The failures are too few for a problem, and may be a scanner's, so the status stays. */
    if (w->status <= WHY_OK && w->failing != NULL && !is_doubtful)
        return arena_printf(w->a, "%s may have a problem: %s, but %s", who, good_news(w, slots),
                            w->failing);
    if (w->status <= WHY_OK && caveat != NULL)
        return arena_printf(w->a, "%s %s: %s, but %s", who,
                            is_doubtful ? "may have a problem" : "works", good_news(w, slots),
                            caveat);
    if (w->status == WHY_WAITING && w->worst != NULL)
        return arena_printf(w->a, "%s is waiting: %s, and %s", who, w->verdict, caveat);
    if (w->status <= WHY_OK)
        return arena_printf(w->a, "%s works: %s", who, good_news(w, slots));
    if (w->status != WHY_FAILED)
        state = w->status == WHY_STOPPED ? "is stopped" : "is waiting";
    return arena_printf(w->a, "%s %s: %s", who, state, w->verdict);
}

static json_t *failure_json(struct why_answer *w, const Skep__Task *t)
{
    char time[TEXT_TIME_MAX], ago[TEXT_SHORT_MAX];

    if (t == NULL)
        return json_null();
    json_t *output = json_array();

    for (size_t i = 0; i < w->f->output.count; i++)
        (void)json_array_append_new(
            output, json_string(redact_printable(w->a, w->f->output.items[i], OUTPUT_WIDTH_MAX)));
    if (w->f->output_error != NULL)
        why_append(w, w->unchecked, "the failed task's output: %s", w->f->output_error);
    return json_pack("{so so ss ss so so}", "TaskID", safe(w->a, t->id), "Task",
                     safe(w->a, why_task_label(w->a, w->f, t)), "Time",
                     text_format_time(time, t->status->applied_at), "Ago",
                     text_format_ago(ago, MAX(w->f->now_ns - t->status->applied_at, 0)), "Error",
                     safe(w->a, why_end_of(t)), "Output", output);
}

/* Returns the newest change of a task's state. */
static json_t *change_json(struct why_answer *w)
{
    const Skep__Task *last = w->f->task;
    char ago[TEXT_SHORT_MAX];

    for (size_t i = 0; w->f->task == NULL && i < w->f->tasks.count; i++) {
        const Skep__Task *t = w->f->tasks.items[i]->task;

        if (t->status != NULL && (last == NULL || t->status->applied_at > last->status->applied_at))
            last = t;
    }
    if (last == NULL || last->status == NULL || last->status->applied_at == 0)
        return json_string("");
    return safe(
        w->a, arena_printf(w->a, "%s: %s, %s", why_task_label(w->a, w->f, last),
                           text_task_state(last->status->state),
                           text_format_ago(ago, MAX(w->f->now_ns - last->status->applied_at, 0))));
}

json_t *why_judge(struct arena *a, const struct why_facts *f)
{
    struct why_answer w = {
        .a = a, .f = f, .checks = json_array(), .unchecked = json_array(), .status = WHY_OK
    };
    const struct why_slots slots = why_slots_of(a, f);

    w.verdict = stopped_text(a, f, &slots.verdict);
    if (w.verdict != NULL) {
        w.status = WHY_STOPPED;
    } else {
        for (int step = 0; step < STEP_DONE; step++)
            add_step(&w, &slots, (enum why_step)step);
        if (f->task == NULL)
            add_service(&w, &slots.verdict);
        why_add_network(&w, &slots);
        add_routes(&w);
        add_requests(&w);
    }
    if (f->problems != NULL)
        add_problems(&w, f->problems);
    if (f->problems != NULL && w.status != WHY_STOPPED)
        add_surroundings(&w, &slots);
    for (size_t i = 0; w.caveat == NULL && i < f->nodes.count; i++)
        note_host(&w, f->nodes.items[i]->node);
    if (w.status != WHY_STOPPED && f->service->spec->mirror != NULL)
        add_mirror(&w);
    if (f->problems_error != NULL)
        why_append(&w, w.unchecked, "the cluster's problems: %s", f->problems_error);
    return json_pack(
        "{so so ss ss so sI so so so so so so}", "Service", safe(a, service_name(f->service)),
        "TaskID", safe(a, f->task != NULL ? f->task->id : ""), "Status", status_words[w.status],
        "State", verdict_state_name(slots.verdict.state), "Verdict", safe(a, headline(&w, &slots)),
        "Running", (json_int_t)slots.serving_count, "Checks", w.checks, "Placement",
        placement_json(a, f->placement), "LastChange", change_json(&w), "LastFailure",
        failure_json(&w, slots.verdict.last_failure), "NotChecked", w.unchecked, "Command",
        safe(a, w.next != NULL ? w.next->command : ""));
}

bool why_has_status(const json_t *answer, enum why_status status)
{
    return strcmp(json_member_text(answer, "Status"), status_words[status]) == 0;
}
