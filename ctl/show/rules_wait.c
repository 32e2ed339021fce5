#include "ctl/show/rules_wait.h"

#include <string.h>
#include <strings.h>

#include "common/message.h"
#include "common/model/route.h"
#include "ctl/ops/routes.h"
#include "ctl/show/terminal.h"
#include "ctl/watch/watch.h"

/* An agent gives HAProxy 20 s for a reload, and a dead host takes a while to count as down. */
enum { LOOK_AGAIN_MS = 100, WAIT_S = 60, FAULTS_SHOWN_MAX = 10 };

struct waiting {
    struct ctl *c;
    const Skep__Service **services;
    size_t count;
    bool changed; /* the command may have changed their rules */
    bool looked;
    struct strings loading; /* the hosts that were behind at every look */
    struct strings faults, faulty_nodes;
    struct strings unsure; /* hosts whose fault need not concern an unchanged service */
};

static bool has_lost_route(struct arena *a, const Skep__Service *s)
{
    struct route *before, *now;
    size_t count = routes_of(a, s->spec->https, &now);
    size_t before_count =
        routes_of(a, s->previous_spec != NULL ? s->previous_spec->https : NULL, &before);

    for (const struct route *r = before; r < before + before_count; r++) {
        size_t i = 0;

        while (i < count &&
               (strcmp(now[i].name, r->name) != 0 || strcmp(now[i].path, r->path) != 0))
            i++;
        if (i == count)
            return true;
    }
    return false;
}

static bool has_rules(struct arena *a, const Skep__Service *s)
{
    const Skep__HttpsSpec *https = s->spec->https;

    return route_is_guarded(https) || (https != NULL && https->certificate[0] != '\0') ||
           has_lost_route(a, s);
}

static void take_fault(struct waiting *w, const Skep__RuleFault *f)
{
    struct arena *a = &w->c->arena;

    if (f->service_id[0] == '\0' && !w->changed) {
        strings_add(a, &w->unsure, arena_strdup(a, terminal_line(a, f->node)));
        return;
    }
    for (size_t i = 0; i < w->count; i++) {
        if (f->service_id[0] != '\0' && strcmp(f->service_id, w->services[i]->id) != 0)
            continue;
        const char *node = arena_strdup(a, terminal_line(a, f->node));

        strings_add(a, &w->faults,
                    arena_printf(a, "service %s on %s: %s", service_name(w->services[i]), node,
                                 terminal_line(a, f->error)));
        strings_add_once(a, &w->faulty_nodes, node);
    }
}

/* A host that has been up to date once has this command's change, whatever has changed since. */
static int look(struct watch *watch, struct context *scratch, struct err *e)
{
    struct waiting *w = watch->ctx;
    const Skep__RouteListResponse *list = NULL;
    struct strings loading = { 0 };
    int rc = route_list_get(scratch, &list, e);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < list->n_loading_nodes; i++) {
        const char *node = terminal_line(scratch->arena, list->loading_nodes[i]);

        if (!w->looked || strings_has(&w->loading, node))
            strings_add(&w->c->arena, &loading, arena_strdup(&w->c->arena, node));
    }
    w->loading = loading;
    w->looked = true;
    watch->awaited = arena_printf(scratch->arena, "the proxy on %s to load the routes' rules",
                                  strings_join(scratch->arena, &loading, ", "));
    watch->done = loading.count == 0 || watch->overdue;
    for (size_t i = 0; watch->done && i < list->n_faults; i++)
        take_fault(w, list->faults[i]);
    return 0;
}

static int conclude(struct waiting *w)
{
    struct ctl *c = w->c;

    for (size_t i = 0; i < MIN(w->faults.count, (size_t)FAULTS_SHOWN_MAX); i++)
        (void)fprintf(c->err, "%s\n", w->faults.items[i]);
    if (w->faults.count > 0)
        return ctl_fail(c,
                        "the change is stored, but not in effect on %.80s; repair the cause above, "
                        "and the proxy follows by itself ('ctl route ls' shows when)",
                        strings_join(&c->arena, &w->faulty_nodes, ", "));
    for (size_t i = 0; !w->changed && i < w->loading.count; i++)
        strings_add(&c->arena, &w->unsure, w->loading.items[i]);
    if (w->unsure.count > 0)
        (void)fprintf(c->err,
                      "Warning: the proxy on %.80s may still apply former rules of the routes; "
                      "look there with: journalctl -u skep-agentd\n",
                      strings_join(&c->arena, &w->unsure, ", "));
    if (w->loading.count == 0 || !w->changed)
        return 0;
    return ctl_fail(c,
                    "the change is stored, but %.80s did not confirm it within %d s, and may still "
                    "apply the routes' former rules; look there with: journalctl -u skep-agentd",
                    strings_join(&c->arena, &w->loading, ", "), WAIT_S);
}

int rules_wait(struct ctl *c, const Skep__Service *const *services, size_t count, bool changed)
{
    struct waiting w = { .c = c,
                         .changed = changed,
                         .services = arena_array(&c->arena, count + 1, sizeof(void *)) };
    struct watch watch = { .look = look, .ctx = &w, .pause_ms = LOOK_AGAIN_MS };
    struct err e = { 0 };

    for (size_t i = 0; i < count; i++) {
        if (has_rules(&c->arena, services[i]))
            w.services[w.count++] = services[i];
    }
    if (w.count == 0 || client_is_dry(c->client) || c->report.outcome == OUTCOME_INTERRUPTED)
        return 0;
    watch.deadline_ms = client_now_ms(c->client) + (uint64_t)WAIT_S * 1000;
    int rc = watch_run(ctl_context(c), &watch, &e, "the proxies to load the routes' rules");

    if (rc == WATCH_TIMED_OUT)
        rc = watch.outage;
    if (rc < 0)
        return ctl_error(
            c, err_wrap(&e, rc, "cannot confirm that the hosts have the routes' rules"), &e);
    return conclude(&w);
}

bool rules_have_changed(struct arena *a, const Skep__ServiceSpec *before, const Skep__Service *s)
{
    return has_rules(a, s) &&
           (before == NULL || !message_equal((const ProtobufCMessage *)before->https,
                                             (const ProtobufCMessage *)s->spec->https));
}

bool rules_use_secret(const Skep__Service *s, const void *name)
{
    return strcasecmp(s->spec->https->basic_auth, name) == 0 ||
           strcasecmp(s->spec->https->certificate, name) == 0;
}

int rules_wait_among_all(struct ctl *c, rules_concern_fn *concerns, const void *arg)
{
    struct objects all = { 0 };
    struct err e = { 0 };
    size_t count = 0;
    int rc = object_list(ctl_context(c), SKEP__KIND__KIND_SERVICE, NULL, &all, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    const Skep__Service **chosen = arena_array(&c->arena, all.count + 1, sizeof(void *));

    for (size_t i = 0; i < all.count; i++) {
        const Skep__Service *s = all.items[i]->service;

        if (s->spec->https != NULL && concerns(s, arg))
            chosen[count++] = s;
    }
    return rules_wait(c, chosen, count, true);
}
