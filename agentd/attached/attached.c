/* Connects users' standalone containers to attachable networks (worker/attached.h). The engine
 * reports which containers run, the managers assign their addresses, and each passes its entrypoint
 * gate once its interfaces exist. Everything is checked again whenever something may have changed,
 * so a restart of the agent, the engine, the host or the managers needs no special handling. */
#include "agentd/attached/internal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utlist.h>

#include "agentd/docker/container.h"
#include "agentd/files/files.h"
#include "agentd/worker/attached.h"
#include "agentd/worker/gate.h"
#include "agentd/worker/plain.h"
#include "common/buf.h"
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

struct attached_container {
    struct attached_container *prev, *next;
    struct attached *a;
    char id[ID_CHARS + 1]; /* the task id under which managers know the container */
    char container_id[CONTAINER_ID_CHARS + 1];
    char *name;
    char *label; /* LABEL_ATTACHED_TO, with later connects and disconnects applied */
    struct arena arena;
    struct attached_to to;
    bool foreign; /* not ours: the labels came from an image committed from an attached container */
    bool running, listed;
    bool stale;               /* needs an inspect: the pid is unknown or stale */
    struct engine_call *call; /* the inspect in flight */
    int32_t pid, run;         /* process id, and a number that identifies this start */
    struct container_place place;
    Skep__AttachedStatus *given; /* the managers' answer; NULL: none yet */
    bool leaves;                 /* a network was disconnected: recreate the interfaces */
    bool done;                   /* the container has its networks, or never will */
    struct loop_timer timer;
    uint32_t wait_ms;
};

struct attached_fresh {
    struct attached_fresh *prev, *next;
    char id[ID_CHARS + 1];
    uint64_t until_ms;
};

static void step(struct attached_container *c);
static void tell(struct attached *a);

/* ---- which there are ---- */

static struct attached_container *find(const struct attached *a, const char *container_id)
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
    loop_timer_cancel(c->a->o.loop, &c->timer);
    free(c->place.hosts_path);
    c->place = (struct container_place){ .hosts_path = NULL };
    c->pid = 0;
    c->done = false;
}

static void stopped(struct attached_container *c)
{
    if (c->pid != 0 && networks_net(c->a->o.networks) != NULL)
        net_detach(networks_net(c->a->o.networks), c->id);
    forget_process(c);
    free(c->given);
    c->given = NULL;
    c->running = false;
}

static void container_free(struct attached_container *c)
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

/* Returns the path of the file that records changes by `docker network connect`: a container's
 * labels are immutable. */
static char *changes_path(const struct attached_container *c)
{
    return xasprintf("%s/%s/networks", c->a->dir, c->id);
}

static char *read_changes(const struct attached_container *c)
{
    CLEANUP_FREE char *path = changes_path(c);
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    CLEANUP_BUF struct buf text = BUF_INIT(ATTACHED_BODY_BYTES_MAX);

    return fd >= 0 && buf_read_all(&text, fd, NULL) == 0 ? xstrdup(buf_str(&text)) : NULL;
}

static int write_changes(const struct attached_container *c, const char *text, struct err *e)
{
    CLEANUP_FREE char *path = changes_path(c), *fresh = xasprintf("%s.new", path);
    CLEANUP_CLOSE int fd = open(fresh, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    ssize_t size = (ssize_t)strlen(text);

    if (fd < 0 || write(fd, text, (size_t)size) != size || fsync(fd) < 0 || rename(fresh, path) < 0)
        return err_errno(e, errno, "write %s", path);
    return 0;
}

static int take_label(struct attached_container *c, char *label, struct err *e)
{
    free(c->label);
    c->label = label;
    arena_reset(&c->arena);
    return attached_parse(label, &c->arena, &c->to, e);
}

/* Stores the label, and makes it the container's. Takes label, also when that fails. */
static int change_label(struct attached_container *c, char *label, struct err *e)
{
    if (write_changes(c, label, e) == 0)
        return take_label(c, label, e);
    free(label);
    return -e->code;
}

static struct attached_container *container_new(struct attached *a,
                                                const struct container_entry *from)
{
    struct attached_container *c = xcalloc(1, sizeof(*c));
    struct err e = { 0 };

    c->a = a;
    memcpy(c->id, from->attached, sizeof(c->id));
    memcpy(c->container_id, from->id, sizeof(c->container_id));
    c->name = xstrdup(from->name);
    c->stale = true;
    DL_APPEND(a->containers, c);
    char *changed = read_changes(c);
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
        if (strcmp(f->id, task_id) == 0 && f->until_ms > loop_now_ms(a->o.loop))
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

        if (!c->foreign && (id || (strlen(c->name) == size && memcmp(c->name, ref, size) == 0)))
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
    const struct attached_container *c = find(a, container_id);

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
    f->until_ms = loop_now_ms(a->o.loop) + FRESH_MS_MAX;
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
    c->wait_ms = MIN(MAX(2 * c->wait_ms, (uint32_t)WAIT_MS_FIRST), (uint32_t)WAIT_MS_MAX);
    loop_timer_set(c->a->o.loop, &c->timer, loop_now_ms(c->a->o.loop) + c->wait_ms, retry_fired, c);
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

/* Refuses a container whose published port is already in use, as the engine does. */
static int check_ports(const struct attached_container *c, struct err *e)
{
    Skep__EndpointSpec ports = SKEP__ENDPOINT_SPEC__INIT;
    const struct attached_container *o;

    DL_FOREACH(c->a->containers, o)
    {
        for (size_t i = 0; o != c && o->done && i < o->to.port_count; i++)
            for (size_t k = 0; k < c->to.port_count; k++)
                if (o->to.ports[i]->published_port == c->to.ports[k]->published_port &&
                    o->to.ports[i]->protocol == c->to.ports[k]->protocol &&
                    strcmp(o->to.ports[i]->host_ip, c->to.ports[k]->host_ip) == 0)
                    return err_set(e, ERR_CONFLICT, "port %u is already allocated, to container %s",
                                   c->to.ports[k]->published_port, o->name);
    }
    ports.ports = c->to.ports;
    ports.n_ports = c->to.port_count;
    return net_ports_free(networks_net(c->a->o.networks), &ports, e);
}

static void tell_nameservers(const struct attached_container *c, const struct net_task *t)
{
    struct ip servers[NET_NAMESERVERS_MAX];
    size_t count = net_nameservers(networks_net(c->a->o.networks), t, servers);
    struct err e = { 0 };

    if (count > 0 && c->place.hosts_path != NULL && c->place.hosts_path[0] == '/' &&
        attached_set_nameservers(c->place.hosts_path, servers, count, &e) < 0)
        log_warn("attached.names", "container=%.12s error=\"%s\" next=go_on", c->container_id,
                 e.message);
}

static int join_networks(struct attached_container *c, struct err *e)
{
    const struct net_task t = { .task_id = c->id,
                                .networks = c->given->networks,
                                .network_count = c->given->n_networks,
                                .nameservers = c->to.nameservers,
                                .nameserver_count = c->to.nameserver_count };

    if (networks_net(c->a->o.networks) == NULL)
        return err_set(e, ERR_UNSUPPORTED, "this node has no overlay networks: %s",
                       networks_error(c->a->o.networks));
    if (c->leaves)
        net_detach(networks_net(c->a->o.networks), c->id);
    c->leaves = false;
    int rc = net_attach(networks_net(c->a->o.networks), &t, c->pid, e);
    if (rc == 0)
        tell_nameservers(c, &t);
    return rc;
}

static int open_gate(struct attached_container *c, int gate_fd, struct err *e)
{
    static const char go = GATE_GO;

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

    if (!c->running || c->foreign || c->pid == 0 || c->done || c->given == NULL)
        return;
    bool waits = files_gate_open(c->a->dir, c->id, &fd, &e) == 0;
    bool passed = !waits && files_gate_marked(c->a->dir, c->id, c->run);
    if (!waits && !passed) {
        retry(c);
        return;
    }
    if (c->given->n_networks == 0) {
        if (waits && c->given->error[0] != '\0')
            refuse(c, fd, c->given->error);
        return;
    }
    int rc = waits && networks_net(c->a->o.networks) != NULL ? check_ports(c, &e) : 0;
    if (rc == 0)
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
        log_info("attached", "container=%.12s name=%s pid=%d networks=%zu error=\"%s\"",
                 c->container_id, c->name, (int)c->pid, c->given->n_networks,
                 rc < 0 ? e.message : "");
    }
}

void attached_networks_changed(struct attached *a)
{
    struct attached_container *c;

    DL_FOREACH(a->containers, c)
    {
        step(c);
    }
}

/* ---- its process ---- */

static void inspected(void *ctx, const struct engine_response *r)
{
    struct attached_container *c = ctx;
    CLEANUP_FREE char *dir = xasprintf("%s/%s/" CONTAINER_GATE_DIR, c->a->dir, c->id);
    struct container_identity identity;
    struct container_facts facts = { 0 };
    struct err e = { 0 };
    int32_t run;

    c->call = NULL;
    if (r->rc < 0 || (r->status != 200 && r->status != 404) ||
        container_parse_inspect(r, c->container_id, &facts, &identity, &e) < 0)
        return; /* the next container list inspects it again */
    free(facts.ports);
    if (facts.phase != CONTAINER_RUNNING || facts.pid <= 0)
        return; /* an engine event reports the exit */
    c->stale = false;
    c->foreign = !container_parse_gate(r, dir, &run);
    if (c->foreign || (c->pid == facts.pid && c->run == run))
        return;
    forget_process(c);
    if (container_parse_place(r, &c->place, &e) < 0)
        return;
    c->pid = facts.pid;
    c->run = run;
    c->wait_ms = 0;
    step(c);
}

static void inspect_if_stale(struct attached_container *c)
{
    struct docker_reply to = { inspected, c };

    if (c->running && c->stale && c->call == NULL)
        c->call = container_inspect(c->a->o.engine, c->container_id, to, NULL);
}

void attached_listed(struct attached *a)
{
    struct attached_container *c, *next;
    bool changed = false;

    DL_FOREACH(a->containers, c)
    {
        c->listed = false;
    }
    for (size_t i = 0; i < a->engine_state->found_count; i++) {
        const struct container_entry *from = &a->engine_state->found[i];
        bool running = from->phase == CONTAINER_RUNNING;

        if (from->attached[0] == '\0')
            continue;
        c = find(a, from->id);
        if (c == NULL)
            c = container_new(a, from);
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
        container_free(c);
    }
    fresh_drop_old(a, loop_now_ms(a->o.loop));
    files_sweep(a->dir, keep, a);
    if (changed || a->owing)
        tell(a);
}

void attached_learn(struct attached *a, const struct container_entry *from)
{
    if (find(a, from->id) == NULL)
        (void)container_new(a, from);
}

int attached_connect(struct attached *a, const char *ref, const Skep__NetworkHead *h,
                     const json_t *endpoint, struct err *e)
{
    struct attached_container *c = find_ref(a, ref, strlen(ref));
    char *label = c != NULL ? attached_join(c->label, h, endpoint) : NULL;

    if (label == NULL)
        return err_set(e, ERR_NOT_FOUND, "No such container: %.80s", ref);
    if (change_label(c, label, e) < 0)
        return -e->code;
    tell(a);
    return 0;
}

int attached_disconnect(struct attached *a, const char *ref, const char *network, struct err *e)
{
    struct attached_container *c = find_ref(a, ref, strlen(ref));
    char *label = c != NULL ? attached_leave(c->label, network) : NULL;

    if (label == NULL)
        return err_set(e, ERR_NOT_FOUND, "container %.80s is not connected to network %.80s", ref,
                       network);
    if (c->to.network_count < 2) {
        free(label);
        return err_set(e, ERR_PERMISSION,
                       "network %.80s is the only one of container %.80s: remove the container",
                       network, ref);
    }
    if (change_label(c, label, e) < 0)
        return -e->code;
    c->leaves = true;
    tell(a);
    return 0;
}

void attached_hint(struct attached *a, const char *container_id)
{
    struct attached_container *c;

    DL_FOREACH(a->containers, c)
    {
        c->stale = c->stale || container_id == NULL || strcmp(c->container_id, container_id) == 0;
    }
    watch_list(a->o.watch);
}

/* ---- what the managers say ---- */

static void tell_fired(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    tell(ctx);
}

static void tell_later(struct attached *a)
{
    a->wait_ms = MIN(MAX(2 * a->wait_ms, (uint32_t)WAIT_MS_FIRST), (uint32_t)WAIT_MS_MAX);
    loop_timer_set(a->o.loop, &a->timer, loop_now_ms(a->o.loop) + a->wait_ms, tell_fired, a);
}

/* Applies the managers' status of one container. Returns true when it has no networks yet, so that
 * the managers must be asked again. */
static bool take_status(struct attached *a, const Skep__AttachedStatus *status)
{
    struct attached_container *c;

    DL_FOREACH(a->containers, c)
    {
        if (strcmp(c->id, status->task_id) != 0 || !c->running || c->foreign)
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
        tell(a);
    else if (wait)
        tell_later(a);
    else
        a->wait_ms = 0;
}

static Skep__AttachedContainer *describe(struct attached_container *c, struct arena *arena)
{
    Skep__AttachedContainer *m = ARENA_NEW(arena, Skep__AttachedContainer);

    skep__attached_container__init(m);
    m->task_id = c->id;
    m->container_id = c->container_id;
    m->name = c->name;
    m->networks = c->to.networks;
    m->n_networks = c->to.network_count;
    m->ports = c->to.ports;
    m->n_ports = c->to.port_count;
    return m;
}

static void tell(struct attached *a)
{
    Skep__AttachRequest m = SKEP__ATTACH_REQUEST__INIT;
    struct rpc_request r = { .method = SKEP__METHOD__METHOD_ATTACH,
                             .body = &m.base,
                             .deadline_ms = CALL_MS_MAX };
    CLEANUP_ARENA struct arena arena = { 0 };
    struct attached_container *c;
    size_t count = 0;

    a->again = a->telling;
    if (a->telling || !a->engine_state->listed)
        return;
    loop_timer_cancel(a->o.loop, &a->timer);
    DL_COUNT(a->containers, c, count);
    m.containers = arena_array(&arena, count + 1, sizeof(*m.containers));
    DL_FOREACH(a->containers, c)
    {
        if (c->running && !c->foreign)
            m.containers[m.n_containers++] = describe(c, &arena);
    }
    m.session_id = link_session_id(a->o.link);
    a->owing = true;
    a->epoch = link_epoch(a->o.link);
    a->telling = link_call(a->o.link, &r, told, a, NULL) == 0;
    if (!a->telling)
        a->epoch = 0; /* no session: the next one sends the list */
}

void attached_session(struct attached *a)
{
    if (a->owing && a->epoch != link_epoch(a->o.link))
        tell(a);
}

void attached_turn_away(struct attached *a)
{
    static const char why[] = "this host is in no swarm, so the container has no networks there";
    DIR *d = opendir(a->dir);

    for (struct dirent *entry; d != NULL && (entry = readdir(d)) != NULL;) {
        CLEANUP_CLOSE int fd = -1;
        char text[1 + sizeof(why)];

        if (!id_valid(entry->d_name) || files_gate_open(a->dir, entry->d_name, &fd, NULL) < 0)
            continue;
        plain_format(text, sizeof(text), "%c%s", GATE_STOP, why);
        if (write(fd, text, strlen(text)) > 0)
            log_warn("attached", "id=%s error=\"%s\" next=end_it", entry->d_name, why);
    }
    if (d != NULL)
        (void)closedir(d);
}

/* ---- life ---- */

/* Returns whether containers were attached when the last agent ended: the managers may have to hear
 * that they are gone. */
static bool has_any(const char *dir)
{
    DIR *d = opendir(dir);
    bool any = false;

    for (struct dirent *entry; d != NULL && (entry = readdir(d)) != NULL;)
        any = any || id_valid(entry->d_name);
    if (d != NULL)
        (void)closedir(d);
    return any;
}

struct attached *attached_new(const struct attached_options *o, struct err *e)
{
    struct attached *a = xcalloc(1, sizeof(*a));

    a->o = *o;
    a->engine_state = watch_state(o->watch);
    prng_init(&a->prng, random_u64());
    a->dir = xasprintf("%s/attached", o->state_dir);
    if (mkdir(a->dir, 0700) < 0 && errno != EEXIST) {
        (void)err_errno(e, errno, "mkdir %s", a->dir);
        attached_free(a);
        return NULL;
    }
    a->owing = has_any(a->dir);
    return a;
}

void attached_drop(struct attached *a)
{
    struct attached_container *c, *next;

    DL_FOREACH_SAFE(a->containers, c, next)
    {
        container_free(c);
    }
    a->owing = false;
}

void attached_free(struct attached *a)
{
    if (a == NULL)
        return;
    attached_drop(a);
    fresh_drop_old(a, UINT64_MAX);
    loop_timer_cancel(a->o.loop, &a->timer);
    free(a->dir);
    free(a);
}
