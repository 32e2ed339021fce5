#include "ctl/compose/foreign_control.h"

#include <string.h>

#include "common/ip.h"
#include "common/json_member.h"
#include "ctl/client/engine.h"
#include "ctl/client/silence.h"
#include "ctl/compose/deployed.h"

enum {
    LOOK_MS = 250,
    RELEASE_MS = 30 * 1000, /* for the agent to give up a port or a network of a removed task */
    DEPENDENCY_MS = 120 * 1000,
};

/* Posts to /containers/ID/what. Takes over body, which may be NULL. */
static int post(const struct foreign *f, const struct foreign_container *k, const char *what,
                json_t *body, struct err *e)
{
    struct ctl *c = f->project->ctl;
    const struct engine_request r = { .node = f->node->id,
                                      .method = "POST",
                                      .path =
                                          arena_printf(&c->arena, "/containers/%s/%s", k->id, what),
                                      .body = body };

    return engine_json(c->client, &r, NULL, e);
}

static const char *network_path(struct ctl *c, const json_t *network, const char *rest)
{
    return arena_printf(&c->arena, "/networks/%s%s",
                        engine_quote(&c->arena, json_member_text(network, "Id")), rest);
}

static int remove_network(const struct foreign *f, const json_t *network, struct err *e)
{
    struct ctl *c = f->project->ctl;
    const struct engine_request r = { .node = f->node->id,
                                      .method = "DELETE",
                                      .path = network_path(c, network, "") };
    int rc = engine_json(c->client, &r, NULL, e);

    return rc == -ERR_NOT_FOUND ? 0 : rc;
}

static bool is_of(const struct foreign_container *k, const struct project_service *s)
{
    return !k->one_off && strcmp(k->service, s->name) == 0;
}

/* Returns Compose's network that stands in the way of the plan's, or NULL. An overlay does not
 * exist in the engine, but the agent makes a macvlan or the like there, under the same name. */
static json_t *rival_network(const struct foreign_control *x, size_t index)
{
    const Skep__NetworkSpec *spec = x->plan->networks.items[index];

    return spec->driver != NULL && strcmp(spec->driver->name, "overlay") != 0
               ? json_object_get(x->record->networks, spec->annotations->name)
               : NULL;
}

/* ---- stopping ---- */

/* Returns the nearest policy under which a stopped container stays so when its engine starts. It
 * remains if the user goes back to Compose by hand. */
static const char *harmless_policy(const json_t *restart)
{
    const char *name = json_member_text(restart, "Name");

    return strcmp(name, "always") == 0 || strcmp(name, "unless-stopped") == 0 ? "unless-stopped"
                                                                              : "no";
}

static int stop_container(const struct foreign_control *x, struct foreign_container *k,
                          struct err *e)
{
    const char *policy = harmless_policy(foreign_record_state(x->record, k).restart);

    if (*x->interrupted)
        return err_set(e, ERR_CANCELED, "interrupted");
    (void)fprintf(x->foreign->project->ctl->out, "Stopping container %s\n", k->name);
    int rc =
        post(x->foreign, k, "update", json_pack("{s{ss}}", "RestartPolicy", "Name", policy), e);

    k->touched |= rc != -ERR_PERMISSION;
    if (rc == 0)
        rc = post(x->foreign, k, "stop", NULL, e);
    return rc < 0 ? err_wrap(e, rc, "cannot stop container %.60s", k->name) : 0;
}

int foreign_stop(const struct foreign_control *x, struct err *e)
{
    const struct foreign *f = x->foreign;
    int rc = 0;

    for (size_t i = f->project->service_count; i-- > 0;) {
        for (size_t k = 0; rc == 0 && k < f->count; k++) {
            if (is_of(f->containers[k], &f->project->services[i]))
                rc = stop_container(x, f->containers[k], e);
        }
    }
    for (size_t i = 0; rc == 0 && i < x->plan->networks.count; i++) {
        const json_t *network = rival_network(x, i);

        rc = network != NULL ? remove_network(f, network, e) : 0;
        if (rc < 0)
            return err_wrap(e, rc, "cannot replace network %.60s",
                            json_member_text(network, "Name"));
    }
    return rc == 0 && *x->interrupted ? err_set(e, ERR_CANCELED, "interrupted") : rc;
}

/* ---- starting again ---- */

/* Pauses before another attempt. Returns false if there is to be none. */
static bool tries_again(const struct foreign_control *x, int rc, uint64_t until_ms)
{
    struct client *client = x->foreign->project->ctl->client;

    return rc < 0 && rc != -ERR_NOT_FOUND && rc != -ERR_PERMISSION &&
           client_now_ms(client) < until_ms && client_sleep(client, LOOK_MS, NULL) == 0;
}

/* Sets *ret to the network, which the caller owns. Only its id is sure to be there. */
static int make_network(const struct foreign_control *x, json_t *was, json_t **ret, struct err *e)
{
    struct ctl *c = x->foreign->project->ctl;
    uint64_t began_ms = client_now_ms(c->client);
    struct engine_request r = { .node = x->foreign->node->id,
                                .method = "POST",
                                .path = "/networks/create" };
    json_t *all = NULL;
    int rc = foreign_networks(x->foreign, &all, e);

    *ret = json_incref(json_object_get(all, json_member_text(was, "Name")));
    json_decref(all);
    if (rc < 0 || *ret != NULL)
        return rc;
    do {
        r.body = json_copy(was);
        (void)json_object_set_new(r.body, "CheckDuplicate", json_true());
        rc = engine_json(c->client, &r, ret, e);
        if (rc < 0 && client_now_ms(c->client) >= began_ms + SILENCE_MS)
            silence_break("the agent to give up network ", json_member_text(was, "Name"));
    } while (tries_again(x, rc, began_ms + RELEASE_MS));
    return rc;
}

/* A container knows its network by id, so it must join the new one. */
static int restore_network(const struct foreign_control *x, json_t *was, struct err *e)
{
    const struct foreign *f = x->foreign;
    struct ctl *c = f->project->ctl;
    const char *name = json_member_text(was, "Name");
    json_t *network = NULL;
    int rc = make_network(x, was, &network, e);

    for (size_t i = 0; rc == 0 && i < f->count; i++) {
        json_t *at =
            json_object_get(foreign_record_state(x->record, f->containers[i]).networks, name);

        if (at == NULL ||
            strcmp(json_member_text(at, "NetworkID"), json_member_text(network, "Id")) == 0)
            continue;
        const struct engine_request r = {
            .node = f->node->id,
            .method = "POST",
            .path = network_path(c, network, "/connect"),
            .body = json_pack("{ss s{sO* sO* sO* sO*}}", "Container", f->containers[i]->id,
                              "EndpointConfig", "IPAMConfig", json_object_get(at, "IPAMConfig"),
                              "Aliases", json_object_get(at, "Aliases"), "Links",
                              json_object_get(at, "Links"), "DriverOpts",
                              json_object_get(at, "DriverOpts"))
        };

        rc = engine_json(c->client, &r, NULL, e);
    }
    json_decref(network);
    return rc < 0 ? err_wrap(e, rc, "cannot make network %.60s again", name) : 0;
}

/* Tells whether the container may still come to meet the condition, and has not yet. */
static bool is_on_its_way(const struct foreign *f, const struct foreign_container *k,
                          Skep__Dependency__Condition condition)
{
    json_t *container = NULL;

    if (foreign_inspect(f, k, &container, NULL) < 0)
        return false;
    const json_t *state = json_object_get(container, "State");
    const char *health = json_member_text(json_object_get(state, "Health"), "Status");
    bool awaited =
        json_is_true(json_object_get(state, "Running")) &&
        (condition == SKEP__DEPENDENCY__CONDITION__COMPLETED || strcmp(health, "starting") == 0);

    json_decref(container);
    return awaited;
}

/* A dependency that fails holds nothing up: its dependents ran before, so they run again. */
static void await_dependency(const struct foreign_control *x, const Skep__Dependency *on)
{
    const struct foreign *f = x->foreign;
    struct ctl *c = f->project->ctl;
    uint64_t until_ms = client_now_ms(c->client) + DEPENDENCY_MS;

    for (size_t i = 0; on->condition != SKEP__DEPENDENCY__CONDITION__STARTED && i < f->count; i++) {
        const struct foreign_container *k = f->containers[i];
        const struct project_service *s = project_find(f->project, k->service);

        if (k->one_off || s == NULL || strcmp(s->cluster_name, on->service) != 0)
            continue;
        for (bool told = false; !*x->interrupted && is_on_its_way(f, k, on->condition);
             told = true) {
            if (!told)
                (void)fprintf(c->out, "Waiting for container %s\n", k->name);
            if (!tries_again(x, -ERR_BUSY, until_ms))
                return;
        }
    }
}

static int start_container(const struct foreign_control *x, const struct foreign_container *k,
                           struct err *e)
{
    struct ctl *c = x->foreign->project->ctl;
    const struct foreign_state was = foreign_record_state(x->record, k);
    const Skep__ServiceSpec *spec = compose_planned(x->plan, k->service);
    int rc = post(x->foreign, k, "update", json_pack("{sO*}", "RestartPolicy", was.restart), e);

    if (rc == 0 && was.ran) {
        for (size_t i = 0; spec != NULL && i < spec->n_depends_on; i++)
            await_dependency(x, spec->depends_on[i]);
        uint64_t until_ms = client_now_ms(c->client) + RELEASE_MS;

        (void)fprintf(c->out, "Starting container %s\n", k->name);
        do
            rc = post(x->foreign, k, "start", NULL, e);
        while (tries_again(x, rc, until_ms));
    }
    return rc < 0 ? err_wrap(e, rc, "cannot start container %.60s", k->name) : 0;
}

static const char *former_address(const struct foreign_control *x,
                                  const struct foreign_container *k, const char *network)
{
    return json_member_text(json_object_get(foreign_record_state(x->record, k).networks, network),
                            "IPAddress");
}

static bool had_lower_address(const struct foreign_control *x, const struct foreign_container *k,
                              const struct foreign_container *than)
{
    const char *network;
    json_t *endpoint;
    struct ip a, b;

    json_object_foreach(foreign_record_state(x->record, k).networks, network, endpoint)
    {
        if (ip_parse(former_address(x, k, network), &a, NULL) == 0 &&
            ip_parse(former_address(x, than, network), &b, NULL) == 0 && ip_compare(&a, &b) < 0)
            return true;
    }
    return false;
}

/* Returns the index of the container to start next. The engine gives out the lowest free address,
 * and accepts a wish only in a subnet that the file names, so the order decides. The list has
 * dependencies first, and its first container can therefore always start. */
static size_t next_to_start(const struct foreign_control *x,
                            const struct foreign_container *const *waiting, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct project_service *s = project_find(x->foreign->project, waiting[i]->service);
        bool is_first = true;

        for (size_t k = 0; is_first && k < count; k++)
            is_first = !strings_has(&s->depends_on, waiting[k]->service) &&
                       !had_lower_address(x, waiting[k], waiting[i]);
        if (is_first)
            return i;
    }
    return 0;
}

static void tell_new_addresses(const struct foreign_control *x, const struct foreign_container *k)
{
    json_t *container = NULL, *endpoint;
    const char *network;

    if (foreign_inspect(x->foreign, k, &container, NULL) < 0)
        return;
    json_object_foreach(json_object_get(json_object_get(container, "NetworkSettings"), "Networks"),
                        network, endpoint)
    {
        const char *has = json_member_text(endpoint, "IPAddress");
        const char *had = former_address(x, k, network);

        if (has[0] != '\0' && had[0] != '\0' && strcmp(has, had) != 0)
            (void)fprintf(x->foreign->project->ctl->err,
                          "Warning: %s has the address %s instead of %s\n", k->name, has, had);
    }
    json_decref(container);
}

/* Keeps the newest error in e, and prints the one before it. */
static int keep_last(struct ctl *c, int before, int rc, const struct err *why, struct err *e)
{
    if (rc == 0)
        return before;
    if (before < 0)
        (void)fprintf(c->err, "%s\n", e->message);
    *e = *why;
    return rc;
}

int foreign_start(const struct foreign_control *x, struct err *e)
{
    const struct foreign *f = x->foreign;
    struct ctl *c = f->project->ctl;
    const struct foreign_container **waiting = NULL;
    size_t count = 0;
    int rc = 0;

    for (size_t i = 0; i < x->plan->networks.count; i++) {
        struct err why = { 0 };

        if (rival_network(x, i) != NULL)
            rc = keep_last(c, rc, restore_network(x, rival_network(x, i), &why), &why, e);
    }
    for (size_t i = 0; i < f->project->service_count; i++) {
        for (size_t k = 0; k < f->count; k++) {
            if (f->containers[k]->touched && is_of(f->containers[k], &f->project->services[i]))
                LIST_ADD(&c->arena, count, waiting, f->containers[k]);
        }
    }
    while (count > 0) {
        size_t next = next_to_start(x, waiting, count);
        struct err why = { 0 };

        rc = keep_last(c, rc, start_container(x, waiting[next], &why), &why, e);
        tell_new_addresses(x, waiting[next]);
        memmove(waiting + next, waiting + next + 1, (--count - next) * sizeof(void *));
    }
    return rc;
}

/* ---- removing ---- */

int foreign_remove(const struct foreign *f, struct err *e)
{
    struct ctl *c = f->project->ctl;
    struct engine_request r = { .node = f->node->id, .method = "DELETE" };
    json_t *networks = NULL, *network;
    struct err why = { 0 };
    const char *name;

    for (size_t i = 0; i < f->count; i++) {
        (void)fprintf(c->out, "Removing container %s\n", f->containers[i]->name);
        r.path = arena_printf(&c->arena, "/containers/%s", f->containers[i]->id);
        int rc = engine_json(c->client, &r, NULL, e);
        if (rc < 0 && rc != -ERR_NOT_FOUND)
            return err_wrap(e, rc, "cannot remove container %.60s", f->containers[i]->name);
    }
    if (foreign_networks(f, &networks, &why) < 0)
        (void)fprintf(c->err, "The networks of docker compose stay on %s: %s\n", node_name(f->node),
                      why.message);
    json_object_foreach(networks, name, network)
    {
        if (remove_network(f, network, &why) < 0)
            (void)fprintf(c->err, "A network of docker compose stays on %s: %s\n",
                          node_name(f->node), why.message);
    }
    json_decref(networks);
    return 0;
}
