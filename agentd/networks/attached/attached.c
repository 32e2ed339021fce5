/* Connects users' standalone containers to attachable networks (networks/core/attached.h). The
 * engine reports which containers run, the managers assign their addresses, and each passes its
 * entrypoint gate once its interfaces exist. Everything is checked again whenever something may
 * have changed, so a restart of the agent, the engine, the host or the managers needs no special
 * handling. */
#include "agentd/networks/attached/internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utlist.h>

#include "agentd/engine/docker/container.h"
#include "agentd/engine/docker/json.h"
#include "agentd/engine/docker/network.h"
#include "agentd/tasks/files/files.h"
#include "agentd/networks/core/tables.h"
#include "agentd/networks/core/attached.h"
#include "agentd/tasks/core/gate.h"
#include "agentd/session/core/plain.h"
#include "common/backoff.h"
#include "common/folder.h"
#include "common/log.h"
#include "common/message.h"
#include "common/random.h"

enum {
    WAIT_MS_FIRST = 5, /* first wait for addresses, or for the program to reach the gate; doubles */
    WAIT_MS_MAX = 1000,
    CALL_MS_MAX = 10 * 1000,
    ID_PREFIX_MIN = 12,            /* length of Docker's short container id */
    FRESH_MS_MAX = 10 * 60 * 1000, /* how long an expected container may take to be created */
};

struct attached_fresh {
    struct attached_fresh *prev, *next;
    char id[ID_CHARS + 1];
    uint64_t until_ms;
};

static void step(struct attached_container *c);

/* ---- which there are ---- */

struct attached_container *attached_find(const struct attached *a, const char *container_id)
{
    struct attached_container *c;

    DL_FOREACH(a->containers, c)
    {
        if (strcmp(c->container_id, container_id) == 0)
            return c;
    }
    return NULL;
}

static void forget_process(struct attached_container *c)
{
    loop_timer_cancel(c->a->ag->loop, &c->timer);
    free(c->place.hosts_path);
    c->place = (struct container_place){ .hosts_path = NULL };
    c->pid = 0;
    json_decref(TAKE_PTR(c->inspected));
    c->done = false;
}

static void stopped(struct attached_container *c)
{
    if (c->pid != 0 && networks_net(c->a->ag->networks) != NULL)
        net_detach(networks_net(c->a->ag->networks), c->id);
    forget_process(c);
    free(c->given);
    c->given = NULL;
    c->running = false;
}

void attached_forget(struct attached_container *c)
{
    DL_DELETE(c->a->containers, c);
    engine_call_cancel(c->call);
    forget_process(c);
    free(c->given);
    free(c->name);
    free(c->label);
    arena_deinit(&c->arena);
    free(c);
}

static int take_label(struct attached_container *c, char *label, struct err *e)
{
    free(c->label);
    c->label = label;
    arena_reset(&c->arena);
    return attached_parse(label, &c->arena, &c->to, e);
}

int attached_change(struct attached_container *c, char *label, struct err *e)
{
    if (attached_write(c, "networks", label, e) < 0) {
        free(label);
        return -e->code;
    }
    c->changed = true;
    c->done = false;
    free(TAKE_PTR(c->given));
    return take_label(c, label, e);
}

struct attached_container *attached_add(struct attached *a, const struct container_entry *from)
{
    struct attached_container *c = xcalloc(1, sizeof(*c));
    struct err e = { 0 };

    c->a = a;
    memcpy(c->id, from->attached, sizeof(c->id));
    memcpy(c->container_id, from->id, sizeof(c->container_id));
    c->name = xstrdup(from->name);
    c->stale = true;
    DL_APPEND(a->containers, c);
    char *changed = attached_read(a, c->id, "networks");
    c->changed = changed != NULL;
    if (take_label(c, changed != NULL ? changed : xstrdup(from->attached_to), &e) < 0) {
        log_warn("attached", "container=%.12s error=\"%s\" next=leave_alone", c->container_id,
                 e.message);
        c->foreign = true;
    }
    return c;
}

bool attached_has(const struct attached *a, const char *task_id)
{
    const struct attached_container *c;
    const struct attached_fresh *f;

    DL_FOREACH(a->containers, c)
    {
        if (strcmp(c->id, task_id) == 0)
            return true;
    }
    DL_FOREACH(a->fresh, f)
    {
        if (strcmp(f->id, task_id) == 0 && f->until_ms > loop_now_ms(a->ag->loop))
            return true;
    }
    return false;
}

static struct attached_container *find_ref(const struct attached *a, const char *ref, size_t size)
{
    struct attached_container *c;

    DL_FOREACH(a->containers, c)
    {
        bool id = size >= ID_PREFIX_MIN && strncmp(c->container_id, ref, size) == 0;

        if (!c->foreign && !c->adopted &&
            (id || (strlen(c->name) == size && memcmp(c->name, ref, size) == 0)))
            return c;
    }
    return NULL;
}

bool attached_is(const struct attached *a, const char *ref, size_t size)
{
    return find_ref(a, ref, size) != NULL;
}

int32_t attached_process(const struct attached *a, const char *container_id)
{
    const struct attached_container *c = attached_find(a, container_id);

    return c != NULL && c->running ? c->pid : 0;
}

static bool keep(void *ctx, const char *task_id)
{
    return attached_has(ctx, task_id);
}

static void fresh_drop_old(struct attached *a, uint64_t now_ms)
{
    struct attached_fresh *f, *next;

    DL_FOREACH_SAFE(a->fresh, f, next)
    {
        if (f->until_ms > now_ms)
            continue;
        DL_DELETE(a->fresh, f);
        free(f);
    }
}

void attached_expect(struct attached *a, const char *task_id)
{
    struct attached_fresh *f = xcalloc(1, sizeof(*f));

    plain_format(f->id, sizeof(f->id), "%s", task_id);
    f->until_ms = loop_now_ms(a->ag->loop) + FRESH_MS_MAX;
    DL_APPEND(a->fresh, f);
}

/* ---- through the gate ---- */

static void retry_fired(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    step(ctx);
}

static void retry(struct attached_container *c)
{
    uint32_t wait_ms = backoff_ms(c->retries++, WAIT_MS_FIRST, WAIT_MS_MAX);

    loop_timer_set(c->a->ag->loop, &c->timer, loop_now_ms(c->a->ag->loop) + wait_ms, retry_fired,
                   c);
}

/* Tells the program that waits at the gate to exit with the reason why. */
static void refuse(struct attached_container *c, int gate_fd, const char *why)
{
    char text[1 + GATE_TEXT_BYTES_MAX];
    size_t size;

    plain_format(text, sizeof(text), "%c%s", GATE_STOP, why);
    size = strlen(text);
    log_warn("attached", "container=%.12s name=%s error=\"%s\" next=end_it", c->container_id,
             c->name, why);
    if (write(gate_fd, text, size) == (ssize_t)size)
        c->done = true;
    else
        retry(c);
}

/* Returns the number of ports that Skep publishes. The engine does that instead while the container
 * has a local network that is not internal. */
static size_t count_ports(const struct attached_container *c)
{
    return c->engine_ports || c->suspensions > 0 ? 0 : c->to.port_count;
}

/* Refuses a container whose published port is already in use, as the engine does. */
static int check_ports(const struct attached_container *c, struct err *e)
{
    Skep__EndpointSpec ports = SKEP__ENDPOINT_SPEC__INIT;
    const struct attached_container *o;

    DL_FOREACH(c->a->containers, o)
    {
        for (size_t i = 0; o != c && o->done && i < count_ports(o); i++)
            for (size_t k = 0; k < count_ports(c); k++)
                if (o->to.ports[i]->published_port == c->to.ports[k]->published_port &&
                    o->to.ports[i]->protocol == c->to.ports[k]->protocol &&
                    strcmp(o->to.ports[i]->host_ip, c->to.ports[k]->host_ip) == 0)
                    return err_set(e, ERR_CONFLICT, "port %u is already allocated, to container %s",
                                   c->to.ports[k]->published_port, o->name);
    }
    ports.ports = c->to.ports;
    ports.n_ports = count_ports(c);
    return net_ports_free(networks_net(c->a->ag->networks), &ports, e);
}

static int join_networks(struct attached_container *c, struct err *e)
{
    struct net_task t = { .task_id = c->id,
                          .networks = c->given->networks,
                          .network_count = c->given->n_networks,
                          .nameservers = c->to.nameservers,
                          .nameserver_count = c->to.nameserver_count };

    if (networks_net(c->a->ag->networks) == NULL)
        return err_set(e, ERR_UNSUPPORTED, "this node has no overlay networks: %s",
                       networks_error(c->a->ag->networks));
    if (c->leaves)
        net_detach(networks_net(c->a->ag->networks), c->id);
    c->leaves = false;
    t.engine_networks = c->local_exit;
    t.engine_resolver = t.asks_engine = net_has_engine_resolver(c->pid);
    t.overrides_default = !c->local_exit && attached_count_locals(c->inspected) > 0;
    int rc = net_attach(networks_net(c->a->ag->networks), &t, c->pid, e);

    return rc < 0 ? rc : attached_names_set(c, &t, e);
}

void attached_detach(struct attached_container *c)
{
    c->done = false;
    if (c->pid == 0 || networks_net(c->a->ag->networks) == NULL)
        return;
    attached_names_restore(c);
    net_detach(networks_net(c->a->ag->networks), c->id);
}

static int open_gate(struct attached_container *c, int gate_fd, struct err *e)
{
    static const char go = GATE_GO;

    if (c->to.network_count > 0)
        files_add_hosts(&c->place, c->given->networks[0], c->id);
    if (files_gate_mark(c->a->dir, c->id, c->run, e) < 0)
        return -ERR_UNAVAILABLE;
    return write(gate_fd, &go, 1) == 1 ? 0 : -ERR_UNAVAILABLE;
}

/* Connects a running container to its networks and opens its gate. The gate's pipe has no reader
 * both before the program arrives and after it has passed; the mark on disk tells which. */
static void step(struct attached_container *c)
{
    CLEANUP_CLOSE int fd = -1;
    struct err e = { 0 };
    bool joins = c->to.network_count > 0;

    if (!c->running || c->foreign || c->pid == 0 || c->done || c->suspensions > 0 ||
        c->call != NULL || (joins && c->given == NULL))
        return;
    bool waits = !c->adopted && files_gate_open(c->a->dir, c->id, &fd, &e) == 0;
    bool passed = c->adopted || (!waits && files_gate_marked(c->a->dir, c->id, c->run));
    if (!waits && !passed) {
        retry(c);
        return;
    }
    if (joins && c->given->n_networks == 0) {
        if (waits && c->given->error[0] != '\0')
            refuse(c, fd, c->given->error);
        return;
    }
    int rc = waits && networks_net(c->a->ag->networks) != NULL ? check_ports(c, &e) : 0;
    if (rc == 0 && joins)
        rc = join_networks(c, &e);
    if (rc == 0 && waits)
        rc = networks_set_sysctls(c->to.sysctls, c->to.sysctl_count, c->pid, &e);
    if (rc == 0 && waits)
        rc = open_gate(c, fd, &e);
    if (rc == -ERR_UNAVAILABLE) {
        retry(c);
    } else if (rc < 0 && waits) {
        refuse(c, fd, err_message(&e, rc));
    } else {
        c->done = true;
        c->failure = rc < 0 ? e : (struct err){ 0 };
        log_info("attached", "container=%.12s name=%s pid=%d networks=%zu error=\"%s\"",
                 c->container_id, c->name, (int)c->pid, c->to.network_count,
                 rc < 0 ? e.message : "");
    }
}

static bool has_its_ports(const struct attached_container *c)
{
    const struct net *net = networks_net(c->a->ag->networks);
    const Skep__NetworkEndpoint *endpoint =
        net != NULL ? tables_endpoint(net_tables(net), c->id) : NULL;

    return c->to.network_count == 0 || (endpoint != NULL ? endpoint->n_ports : 0) == count_ports(c);
}

bool attached_settled(const struct attached *a, const char *container_id, struct err *why)
{
    const struct attached_container *c = attached_find(a, container_id);

    if (c == NULL || c->foreign)
        return true;
    if (c->call != NULL || !c->running)
        return c->call == NULL;
    if (c->given != NULL && c->given->error[0] != '\0')
        (void)err_set(why, ERR_INVALID, "%s", c->given->error);
    else if (c->done && c->failure.code != 0)
        *why = c->failure;
    else
        return (c->done || c->suspensions > 0) && has_its_ports(c);
    return true;
}

static void attached_networks_changed(struct agent *ag)
{
    struct attached_container *c;

    DL_FOREACH(ag->attached->containers, c)
    {
        step(c);
    }
}

/* ---- its process ---- */

static void inspect_if_stale(struct attached_container *c);

static void locals_listed(void *ctx, const struct engine_response *r)
{
    struct attached_container *c = ctx;
    json_t *networks = docker_json_parse(r->body, r->size, NULL);

    c->call = NULL;
    if (json_is_array(networks))
        c->local_exit = attached_has_local_exit(c->inspected, networks);
    json_decref(networks);
    inspect_if_stale(c);
    step(c);
    attached_tell(c->a);
}

/* Finds out whether the container's local networks are all internal; its inspect does not tell. */
static void list_locals(struct attached_container *c)
{
    struct engine_request q = { .method = "GET",
                                .deadline_ms = CONTAINER_LOOK_MS_MAX,
                                .body_bytes_max = NETWORK_BYTES_MAX };

    c->local_exit = attached_count_locals(c->inspected) > 0;
    if (c->local_exit && !c->engine_ports)
        c->call = docker_send(c->a->ag->engine, &q, (const char *[]){ "/networks", "", "" },
                              (struct docker_reply){ locals_listed, c }, NULL);
}

static void take_process(struct attached_container *c, const struct engine_response *r,
                         const struct container_facts *facts)
{
    CLEANUP_FREE char *dir = xasprintf("%s/%s/" CONTAINER_GATE_DIR, c->a->dir, c->id);
    int32_t run;

    c->foreign = !container_parse_gate(r, dir, &run) && !c->adopted;
    if (c->foreign)
        return;
    if (c->pid != facts->pid || c->run != run) {
        forget_process(c);
        if (container_parse_place(r, &c->place, NULL) < 0)
            return;
        c->pid = facts->pid;
        c->run = run;
        c->retries = 0;
    }
    json_decref(c->inspected);
    c->inspected = docker_json_parse(r->body, r->size, NULL);
    c->engine_ports = facts->port_count > 0;
    const char *name = docker_json_str(c->inspected, "Name");

    if (name[0] == '/') {
        free(c->name);
        c->name = xstrdup(name + 1);
    }
    list_locals(c);
    step(c);
}

static void inspected(void *ctx, const struct engine_response *r)
{
    struct attached_container *c = ctx;
    struct attached *a = c->a;
    struct container_identity identity;
    struct container_facts facts = { 0 };
    struct err e = { 0 };
    bool known = r->rc == 0 && (r->status == 200 || r->status == 404) &&
                 container_parse_inspect(r, c->container_id, &facts, &identity, &e) == 0;

    c->call = NULL;
    if (known && c->stale) {
        inspect_if_stale(c); /* it has changed meanwhile */
    } else if (known && facts.phase == CONTAINER_RUNNING && facts.pid > 0) {
        c->running = c->running || c->adopted;
        take_process(c, r, &facts);
    } else if (known && c->adopted) {
        stopped(c);
        if (facts.phase == CONTAINER_ABSENT)
            attached_release(c);
    } else {
        c->stale = true; /* the next container list reports its exit, or inspects it again */
    }
    free(facts.ports);
    attached_tell(a);
}

static void inspect_if_stale(struct attached_container *c)
{
    struct docker_reply to = { inspected, c };

    if (!(c->running || c->adopted) || !c->stale || c->call != NULL)
        return;
    c->call = container_inspect(c->a->ag->engine, c->container_id, to, NULL);
    c->stale = c->call == NULL;
}

void attached_inspect(struct attached_container *c)
{
    c->stale = true;
    inspect_if_stale(c);
}

/* Compares the attached containers with the engine's new list. */
static void attached_listed(struct agent *ag)
{
    struct attached *a = ag->attached;
    struct attached_container *c, *next;
    bool changed = false;

    DL_FOREACH(a->containers, c)
    {
        c->listed = c->adopted;
        if (c->adopted)
            inspect_if_stale(c);
    }
    for (size_t i = 0; i < ag->engine_state->found_count; i++) {
        const struct container_entry *from = &ag->engine_state->found[i];
        bool running = from->phase == CONTAINER_RUNNING;

        if (from->attached[0] == '\0')
            continue;
        c = attached_find(a, from->id);
        if (c == NULL)
            c = attached_add(a, from);
        if (c->adopted)
            continue;
        c->listed = true;
        changed = changed || c->running != running;
        if (c->running && !running)
            stopped(c);
        c->stale = c->stale || (running && !c->running);
        c->running = running;
        inspect_if_stale(c);
    }
    DL_FOREACH_SAFE(a->containers, c, next)
    {
        if (c->listed)
            continue;
        changed = changed || c->running;
        stopped(c);
        attached_forget(c);
    }
    attached_follow(a);
    fresh_drop_old(a, loop_now_ms(ag->loop));
    files_sweep(a->dir, keep, a);
    if (changed || a->owing)
        attached_tell(a);
}

void attached_hint(struct attached *a, const char *container_id)
{
    struct attached_container *c;

    DL_FOREACH(a->containers, c)
    {
        c->stale = c->stale || container_id == NULL || strcmp(c->container_id, container_id) == 0;
    }
    watch_list(a->ag->watch);
}

/* ---- what the managers say ---- */

static void tell_fired(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    attached_tell(ctx);
}

static void tell_later(struct attached *a)
{
    uint32_t wait_ms = backoff_ms(a->retries++, WAIT_MS_FIRST, WAIT_MS_MAX);

    loop_timer_set(a->ag->loop, &a->timer, loop_now_ms(a->ag->loop) + wait_ms, tell_fired, a);
}

/* Tells whether a status answers a request from before the last connect or disconnect. */
static bool is_outdated(const struct attached_container *c, const Skep__AttachedStatus *status)
{
    bool same = status->n_networks == c->to.network_count;

    for (size_t i = 0; same && i < status->n_networks; i++)
        same = strcmp(status->networks[i]->network_id, c->to.networks[i]->network_id) == 0;
    return c->a->again && !same;
}

/* Applies the managers' status of one container. Returns true when it has no networks yet, so that
 * the managers must be asked again. */
static bool take_status(struct attached *a, const Skep__AttachedStatus *status)
{
    struct attached_container *c;

    DL_FOREACH(a->containers, c)
    {
        if (strcmp(c->id, status->task_id) != 0 || !c->running || c->foreign ||
            is_outdated(c, status))
            continue;
        if (c->given == NULL || !message_equal(&c->given->base, &status->base)) {
            free(c->given);
            c->given = (Skep__AttachedStatus *)message_clone(&status->base);
            c->done = false;
            step(c);
        }
        return status->n_networks == 0;
    }
    return false;
}

static void told(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct attached *a = ctx;
    ProtobufCMessage *m = NULL;
    bool wait = false;

    a->telling = false;
    if (rc == -ERR_CANCELED)
        return; /* the next session sends the list */
    if (rc == 0)
        rc = rpc_decode(&response->body, &skep__attach_response__descriptor, &m, NULL);
    if (rc < 0) {
        log_debug("attached.tell", "error=\"%s\"", err_message(e, rc));
        if (rc != -ERR_UNSUPPORTED) /* older managers do not know attached containers */
            tell_later(a);
        return;
    }
    const Skep__AttachResponse *answer = (const Skep__AttachResponse *)m;

    for (size_t i = 0; i < answer->n_containers; i++)
        wait = take_status(a, answer->containers[i]) || wait;
    a->owing = answer->n_containers > 0;
    message_free(m);
    if (a->again)
        attached_tell(a);
    else if (wait)
        tell_later(a);
    else
        a->retries = 0;
}

static Skep__AttachedContainer *describe(struct attached_container *c, struct arena *arena)
{
    Skep__AttachedContainer *m = MESSAGE_NEW(arena, attached_container);

    m->task_id = c->id;
    m->container_id = c->container_id;
    m->name = c->name;
    m->networks = c->to.networks;
    m->n_networks = c->to.network_count;
    m->ports = c->to.ports;
    m->n_ports = count_ports(c);
    return m;
}

void attached_tell(struct attached *a)
{
    Skep__AttachRequest m = SKEP__ATTACH_REQUEST__INIT;
    struct rpc_request r = { .method = SKEP__METHOD__METHOD_ATTACH,
                             .body = &m.base,
                             .deadline_ms = CALL_MS_MAX };
    CLEANUP_ARENA struct arena arena = { 0 };
    struct attached_container *c;
    size_t count = 0;

    a->again = a->telling;
    if (a->telling || !a->ag->engine_state->listed)
        return;
    loop_timer_cancel(a->ag->loop, &a->timer);
    DL_COUNT(a->containers, c, count);
    m.containers = arena_array(&arena, count + 1, sizeof(*m.containers));
    DL_FOREACH(a->containers, c)
    {
        if (c->running && c->pid == 0 && c->call != NULL)
            return; /* its ports are not known yet; inspected() calls this again */
        if (c->running && !c->foreign && c->to.network_count > 0)
            m.containers[m.n_containers++] = describe(c, &arena);
    }
    m.session_id = link_session_id(a->ag->link);
    a->owing = true;
    a->epoch = link_epoch(a->ag->link);
    a->telling = link_call(a->ag->link, &r, told, a, NULL) == 0;
    if (!a->telling)
        a->epoch = 0; /* no session: the next one sends the list */
}

/* Tells the managers of the attached containers when a session opens. */
static void attached_session(struct agent *ag, const Skep__NetworksResponse *resp)
{
    struct attached *a = ag->attached;

    (void)resp;
    if (a->owing && a->epoch != link_epoch(ag->link))
        attached_tell(a);
}

/* Ends the containers that wait at their gates for networks: without an identity none will come. */
static void attached_turn_away(struct agent *ag)
{
    struct attached *a = ag->attached;
    static const char why[] = "this host is in no swarm, so the container has no networks there";
    CLEANUP_DIR DIR *d = opendir(a->dir);

    for (const struct dirent *entry; (entry = folder_next(d)) != NULL;) {
        CLEANUP_CLOSE int fd = -1;
        char text[1 + sizeof(why)];

        if (!id_valid(entry->d_name) || files_gate_open(a->dir, entry->d_name, &fd, NULL) < 0)
            continue;
        plain_format(text, sizeof(text), "%c%s", GATE_STOP, why);
        if (write(fd, text, strlen(text)) > 0)
            log_warn("attached", "id=%s error=\"%s\" next=end_it", entry->d_name, why);
    }
}

/* ---- life ---- */

/* Returns whether containers were attached when the last agent ended: the managers may have to hear
 * that they are gone. */
static bool has_any(const char *dir)
{
    CLEANUP_DIR DIR *d = opendir(dir);
    bool any = false;

    for (const struct dirent *entry; (entry = folder_next(d)) != NULL;)
        any = any || id_valid(entry->d_name);
    return any;
}

static int start(struct agent *ag, struct err *e)
{
    struct attached *a = xcalloc(1, sizeof(*a));

    a->ag = ag;
    ag->attached = a;
    prng_init(&a->prng, random_u64());
    a->dir = xasprintf("%s/attached", ag->o.state_dir);
    if (mkdir(a->dir, 0700) < 0 && errno != EEXIST)
        return err_errno(e, errno, "mkdir %s", a->dir);
    a->owing = has_any(a->dir);
    /* Which of them have 127.0.0.11 in resolv.conf is unknown without the engine and a manager. */
    if (a->owing && networks_net(ag->networks) != NULL)
        net_libc_asks_router(networks_net(ag->networks));
    attached_load_adopted(a);
    return 0;
}

/* Takes the networks away when the identity has gone; the containers stay. */
static void attached_drop(struct agent *ag)
{
    struct attached_container *c, *next;

    DL_FOREACH_SAFE(ag->attached->containers, c, next)
    {
        attached_detach(c);
        if (c->adopted)
            attached_release(c);
        else
            attached_forget(c);
    }
    ag->attached->owing = false;
}

static void attached_free(struct agent *ag)
{
    struct attached *a = ag->attached;
    struct attached_container *c, *next;

    DL_FOREACH_SAFE(a->containers, c, next)
    {
        attached_forget(c);
    }
    events_free(a->events);
    fresh_drop_old(a, UINT64_MAX);
    loop_timer_cancel(ag->loop, &a->timer);
    free(a->dir);
    free(a);
}

static void on_engine_stream(struct agent *ag, bool was_lost)
{
    (void)was_lost;
    attached_hint(ag->attached, NULL);
}

static void on_container(struct agent *ag, const char *container_id, const char *task_id)
{
    if (task_id[0] == '\0')
        attached_hint(ag->attached, container_id);
}

const struct agent_part agent_attached_part = {
    .start = start,
    .deinit = attached_free,
    .on_drained = attached_drop,
    .on_outside = attached_turn_away,
    .on_networks = attached_session,
    .on_networks_changed = attached_networks_changed,
    .on_engine_stream = on_engine_stream,
    .on_container = on_container,
    .on_listed = attached_listed,
};
