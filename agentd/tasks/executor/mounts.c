/* Checks the mounts that a user asked for: paths must exist, and none may give a task the engine or
 * the agent's own files (guard.h). Checks before the create, when the engine may already copy into
 * volumes; before the start, since a symlink or a volume may have changed; and afterwards, since
 * only the actual mounts are conclusive. Checks run on their own threads: a dead network file
 * system must not stop heartbeats. */
#include "agentd/tasks/executor/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agentd/engine/docker/mounted.h"
#include "agentd/tasks/files/files.h"
#include "agentd/tasks/executor/guard.h"
#include "agentd/volumes/mark.h"
#include "agentd/volumes/place.h"
#include "agentd/volumes/sync_writes.h"
#include "agentd/session/core/plain.h"
#include "agentd/tasks/core/volume.h"
#include "common/clock.h"
#include "common/folder.h"
#include "common/model/compose_rules.h"
#include "common/message.h"

#define REFUSED "needs allow-engine-access in agentd.conf of this node: "

/* A task that lacks a volume ends after so many further checks. By then the leader knows why, so
 * the task's successor waits instead of failing in the same way. */
enum { VOLUME_RETRIES = 2 };

struct volume_check {
    char *name;
    Skep__VolumeMark *mark; /* a block; may be NULL */
    char *folder;           /* NULL: the engine has no such volume */
    struct id mirror;
    char *description; /* not NULL: a missing volume is made on its mirror */
    bool sync;
};

struct bind_check {
    struct job *job;         /* NULL: it waits no longer */
    struct bind_check *next; /* of those that hang */
    atomic_size_t at;        /* the one that is being checked */
    atomic_bool on_mirror;   /* it waits for a mirror, and not for a bind */
    sem_t ended;
    struct worker *worker;
    struct container_bind *binds;
    size_t bind_count;
    struct volume_check *volumes;
    size_t volume_count;
    bool lacks_volume; /* `error` is about one of these */
    bool may_pass;     /* `error` is about a mirror that cannot be used now */
    bool refused;      /* `error` is about access to the engine or the agent */
    bool starts;
    struct id mirror;  /* of the task; its spec can ask for only one */
    char id_range[24]; /* of the engine, as id_range_of() has it */
    const struct executor_options *o;
    struct engine_paths engine_paths; /* a copy: the loop thread replaces the agent's */
    char error[TASK_ERROR_BYTES_MAX];
};

size_t mounts_guarded(const struct executor_options *o, const struct engine_paths *engine,
                      const char *ret[MOUNTS_GUARDED_MAX])
{
    const char *const own[] = { o->engine_socket, o->state_dir, o->run_dir };
    size_t count = ARRAY_LEN(own);

    static_assert(ARRAY_LEN(own) + ENGINE_PATHS_MAX <= MOUNTS_GUARDED_MAX, "room for all");
    memcpy(ret, own, sizeof(own));
    for (size_t i = 0; i < engine->count; i++)
        ret[count++] = engine->paths[i];
    return count;
}

static struct guard *guard_of(const struct executor_options *o, const struct engine_paths *engine)
{
    const char *paths[MOUNTS_GUARDED_MAX];
    size_t count = mounts_guarded(o, engine, paths);

    if (o->allow_engine_access)
        return NULL;
    CLEANUP_FREE char *mirrors = place_of_mirrors(o->mirrors);
    struct guard *g = guard_new(paths, count);

    guard_add_mirrors(g, mirrors);
    return g;
}

bool executor_guards(const struct executor_options *o, const struct engine_paths *engine,
                     const char *path)
{
    struct guard *g = guard_of(o, engine);
    bool covered = g != NULL && guard_covers(g, path);

    guard_free(g);
    return covered;
}

static bool has_mounts(const struct task_entry *en)
{
    const Skep__TaskAssignment *a = en->assignment;

    return a != NULL && a->spec != NULL && a->spec->task != NULL &&
           a->spec->task->container != NULL && a->spec->task->container->n_mounts > 0;
}

bool job_guard_ready(struct job *j)
{
    if (j->ex->o.engine_state->files_known || j->ex->o.allow_engine_access || !has_mounts(j->entry))
        return true;
    job_end(j, TASK_RESULT_RETRY, "the engine has not described itself yet");
    return false;
}

/* ---- on the thread ---- */

/* Works like mkdir -p, with the mode that Docker gives. A failure leaves its reason in errno. */
static int make_path(const char *path)
{
    CLEANUP_FREE char *copy = xstrdup(path);

    for (char *at = copy + 1; *at != '\0'; at++) {
        if (*at != '/')
            continue;
        *at = '\0';
        if (folder_make(copy, 0755, NULL) < 0)
            return -1;
        *at = '/';
    }
    return folder_make(copy, 0755, NULL);
}

/* Opens an entry of a folder, which it closes. Fails with ELOOP at a symbolic link. */
static int step_into(int folder, const char *name, bool create)
{
    CLEANUP_CLOSE int parent = folder;
    struct stat st;

    /* The mode is set again because of the umask. */
    if (create && mkdirat(parent, name, 0755) == 0 &&
        fchmodat(parent, name, 0755, AT_SYMLINK_NOFOLLOW) < 0)
        return -errno;
    CLEANUP_CLOSE int fd = openat(parent, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);

    if (fd < 0 || fstat(fd, &st) < 0)
        return -errno;
    return S_ISLNK(st.st_mode) ? -ELOOP : fcntl(fd, F_DUPFD_CLOEXEC, 0);
}

/* Containers write to the volume, and the engine would follow their links into the host. */
static void check_part(struct bind_check *c, const struct container_bind *b)
{
    CLEANUP_FREE char *path = xstrdup(b->source);
    char *rest = path + b->volume_chars + 1;

    path[b->volume_chars] = '\0';
    CLEANUP_CLOSE int fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);

    while (fd >= 0 && rest != NULL)
        fd = step_into(fd, strsep(&rest, "/"), b->create);
    if (fd < 0)
        plain_format(c->error, sizeof(c->error),
                     "%.130s %s; 'ctl compose up --send PATH' replaces the stored folder",
                     b->source, fd == -ELOOP ? "has a symbolic link" : "does not exist");
}

static void check_bind(struct bind_check *c, const struct guard *g, const struct container_bind *b)
{
    struct stat st;

    if (b->volume_chars > 0)
        check_part(c, b);
    else if (b->create && make_path(b->source) < 0)
        plain_format(c->error, sizeof(c->error), "bind source %s cannot be created: %s", b->source,
                     strerror(errno));
    else if (!b->of_volume && stat(b->source, &st) < 0)
        plain_format(c->error, sizeof(c->error),
                     "invalid mount config for type \"bind\": bind source path does not exist: %s",
                     b->source);
    else if ((c->refused = g != NULL && !b->covered && guard_covers(g, b->source)))
        plain_format(c->error, sizeof(c->error),
                     REFUSED "a mount of %s gives access to the engine or the agent", b->source);
}

/* The engine does not sync what it copies from the image into a new volume. After a failover the
 * other host would have a part of those files. */
static void sync_mirror(struct bind_check *c, const struct id *mirror)
{
    CLEANUP_FREE char *folder = mirrors_path(c->o->mirrors, mirror->s);
    CLEANUP_CLOSE int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    c->may_pass = fd < 0 || syncfs(fd) < 0;
    if (c->may_pass)
        plain_format(c->error, sizeof(c->error), "cannot write to mirror %.12s: %s", mirror->s,
                     strerror(errno));
}

/* Returns 1 if the mirror has the volume, and 0 if not. */
static int prepare_on_mirror(const struct bind_check *c, const struct volume_check *v,
                             struct err *e)
{
    struct mirrors *m = c->o->mirrors;
    const struct placed_volume fresh = { v->mirror, v->name, v->description, c->id_range };
    int rc = v->description != NULL ? place_make(m, &fresh, e)
                                    : place_prepare(m, &v->mirror, c->id_range, e);

    if (rc == -ERR_NO_SPACE)
        return err_set(e, ERR_NO_SPACE,
                       "its mirror is too full for the new volume %.64s; raise the mirror's size, "
                       "or free what 'down -v' has kept with 'ctl volume prune --deleted'",
                       v->name);
    return rc < 0 ? rc : place_has(m, &v->mirror, v->name, e);
}

static void follow_sync(struct bind_check *c, const struct volume_check *v)
{
    struct err e = { 0 };

    c->may_pass = sync_writes_set(c->o->mirrors, &v->mirror, v->folder, v->sync, &e) < 0;
    if (c->may_pass)
        plain_format(c->error, sizeof(c->error), "volume %.80s is not synchronous yet: %s", v->name,
                     e.message);
}

static void check_volume(struct bind_check *c, const struct volume_check *v)
{
    struct err e = { 0 };
    int rc = place_is_mirror(&v->mirror) ? prepare_on_mirror(c, v, &e) : v->folder != NULL;
    const struct mark m = rc > 0 ? mark_read(v->folder) : (struct mark){ 0 };

    c->may_pass = rc < 0;
    c->lacks_volume = rc >= 0 && mark_check(v->name, rc > 0 ? &m : NULL, v->mark, &e) < 0;
    if (c->may_pass || c->lacks_volume)
        plain_format(c->error, sizeof(c->error), "%s", e.message);
    else if (c->starts && rc > 0 && place_is_mirror(&v->mirror))
        follow_sync(c, v);
}

static void check_run(void *job)
{
    struct bind_check *c = job;
    struct guard *g;

    for (size_t i = 0; i < c->volume_count && c->error[0] == '\0'; i++) {
        c->on_mirror = place_is_mirror(&c->volumes[i].mirror);
        check_volume(c, &c->volumes[i]);
    }
    c->on_mirror = c->starts && place_is_mirror(&c->mirror) && c->error[0] == '\0';
    if (c->on_mirror)
        sync_mirror(c, &c->mirror);
    c->on_mirror = false;
    engine_paths_add_readable(&c->engine_paths);
    g = guard_of(c->o, &c->engine_paths);
    for (size_t i = 0; i < c->bind_count && c->error[0] == '\0'; i++) {
        c->at = i;
        check_bind(c, g, &c->binds[i]);
    }
    guard_free(g);
    (void)sem_post(&c->ended);
}

/* ---- before the engine mounts ---- */

/* An assignment may be older than another service's wish, so the host's other tasks count too. */
static bool is_sync_wanted(const struct task_table *table, const char *volume)
{
    for (size_t i = 0; i < table->count; i++) {
        const struct task_entry *en = table->entries[i];

        if (!has_mounts(en) || en->task.desired > SKEP__TASK_STATE__TASK_RUNNING)
            continue;
        const Skep__ContainerSpec *k = en->assignment->spec->task->container;

        for (size_t m = 0; m < k->n_mounts; m++)
            if ((k->mounts[m]->volume_sync || k->mounts[m]->volume_shared) &&
                strcmp(k->mounts[m]->source, volume) == 0)
                return true;
    }
    return false;
}

static void add_expected(struct bind_check *c, const Skep__TaskAssignment *a,
                         const struct container_volume *v)
{
    const Skep__ExpectedVolume *expected = NULL;

    for (size_t i = 0; i < a->n_volumes && expected == NULL; i++)
        expected = strcmp(a->volumes[i]->name, v->name) == 0 ? a->volumes[i] : NULL;
    if (expected == NULL && !place_is_mirror(&v->mirror))
        return;
    const Skep__VolumeMark *mark = expected != NULL ? expected->mark : NULL;
    bool may_be_new = v->description != NULL && (mark == NULL || mark->identity[0] == '\0');

    c->volumes[c->volume_count++] = (struct volume_check){
        .name = xstrdup(v->name),
        .mark = mark != NULL ? (Skep__VolumeMark *)message_clone(&mark->base) : NULL,
        .folder = v->folder != NULL ? xstrdup(v->folder) : NULL,
        .mirror = v->mirror,
        .description = may_be_new && !c->starts ? xstrdup(v->description) : NULL,
        .sync = v->sync || (expected != NULL && expected->sync) ||
                (place_is_mirror(&v->mirror) && is_sync_wanted(c->o->table, v->name)),
    };
}

static struct bind_check *check_new(struct job *j)
{
    const struct info_files *files = &j->ex->o.engine_state->files;
    struct bind_check *c = xcalloc(1, sizeof(*c));

    c->job = j;
    (void)sem_init(&c->ended, 0, 0);
    c->o = &j->ex->o;
    engine_paths_copy(&j->ex->o.engine_state->engine_paths, &c->engine_paths);
    c->starts = j->op == TASK_OP_START;
    for (size_t i = 0; i < j->entry->assignment->n_volumes; i++) {
        if (id_valid(j->entry->assignment->volumes[i]->mirror_id))
            c->mirror = id_from_str(j->entry->assignment->volumes[i]->mirror_id);
    }
    if (files->uid != 0 || files->gid != 0)
        plain_format(c->id_range, sizeof(c->id_range), "%u.%u", files->uid, files->gid);
    c->bind_count = j->plan.bind_count;
    c->volumes = xcalloc(j->plan.volume_name_count + 1, sizeof(*c->volumes));
    for (size_t i = 0; i < j->plan.volume_name_count; i++)
        add_expected(c, j->entry->assignment, &j->plan.volume_names[i]);
    c->binds = xcalloc(c->bind_count + 1, sizeof(*c->binds));
    for (size_t i = 0; i < c->bind_count; i++) {
        c->binds[i] = j->plan.binds[i];
        c->binds[i].source = xstrdup(j->plan.binds[i].source);
    }
    return c;
}

static void check_free(void *job)
{
    struct bind_check *c = job;

    for (size_t i = 0; i < c->bind_count; i++)
        free(c->binds[i].source);
    for (size_t i = 0; i < c->volume_count; i++) {
        free(c->volumes[i].name);
        free(c->volumes[i].mark);
        free(c->volumes[i].description);
        free(c->volumes[i].folder);
    }
    free(c->volumes);
    free(c->binds);
    engine_paths_deinit(&c->engine_paths);
    (void)sem_destroy(&c->ended);
    free(c);
}

static void check_done(void *ctx, void *job)
{
    struct executor *ex = ctx;
    struct bind_check *c = job;
    struct job *j = c->job;

    worker_free(c->worker);
    ex->checks--;
    if (j == NULL) {
        struct bind_check **at = &ex->hung;

        while (*at != c)
            at = &(*at)->next;
        *at = c->next;
    } else {
        loop_timer_cancel(ex->o.loop, &j->check_timer);
        j->check = NULL;
        j->evicts = c->lacks_volume;
        j->entry->mounts_refused |= c->refused;
        if (c->lacks_volume)
            ex->o.on_lost_volume(ex->o.ctx);
        if (c->may_pass || (c->lacks_volume && j->entry->task.retries < VOLUME_RETRIES))
            job_end(j, TASK_RESULT_RETRY, c->error);
        else if (c->error[0] != '\0')
            job_end(j, TASK_RESULT_FATAL, c->error);
        else
            job_take_place(j, j->checked);
    }
    check_free(c);
}

static void check_overdue(void *ctx, uint64_t now_ms)
{
    struct job *j = ctx;
    bool on_mirror = j->check->on_mirror;

    (void)now_ms;
    j->check->job = NULL;
    j->check->next = j->ex->hung;
    j->ex->hung = j->check;
    j->check = NULL;
    if (on_mirror || j->entry->mirror_wait != NULL) /* it is frozen, or has much to write */
        job_end(j, TASK_RESULT_RETRY, "its mirror does not answer yet");
    else
        job_end(j, TASK_RESULT_FATAL, "a mount's host path does not answer");
}

bool job_check_end(struct job *j, uint64_t until_ms)
{
    if (j->check == NULL)
        return true;
    uint64_t now_ms = clock_now_ms();
    const struct timespec until = clock_after((uint32_t)(until_ms - MIN(now_ms, until_ms)));

    while (sem_clockwait(&j->check->ended, CLOCK_MONOTONIC, &until) < 0) {
        if (errno != EINTR)
            return false;
    }
    worker_free(j->check->worker); /* which frees the check */
    return true;
}

/* Starts a check on its own thread, so that a check that hangs holds up no other. */
static int check_start(struct executor *ex, struct bind_check *c, struct err *e)
{
    if (ex->checks == EXECUTOR_CHECKS_MAX)
        return err_set(e, ERR_BUSY, "too many host paths of mounts do not answer");
    if (ex->inbox == NULL)
        ex->inbox = inbox_new(ex->o.loop, EXECUTOR_CHECKS_MAX + 1, e);
    c->worker = ex->inbox != NULL ? worker_new("agent-path", ex->inbox, 1, e) : NULL;
    if (c->worker == NULL)
        return -ERR_IO;
    worker_set_drop(c->worker, check_free);
    ex->checks++;
    return worker_submit(c->worker, check_run, check_done, ex, c); /* the first always fits */
}

/* Returns whether an earlier check still hangs at one of this job's paths. */
static bool hangs(const struct job *j)
{
    for (const struct bind_check *c = j->ex->hung; c != NULL; c = c->next)
        for (size_t i = 0; i < j->plan.bind_count; i++)
            if (c->bind_count > 0 && !c->on_mirror &&
                strcmp(c->binds[c->at].source, j->plan.binds[i].source) == 0)
                return true;
    return false;
}

/* Lets other jobs of the lane go on while this check is slow. */
static void check_slow(void *ctx, uint64_t now_ms)
{
    struct job *j = ctx;

    loop_timer_set(j->ex->o.loop, &j->check_timer,
                   now_ms + EXECUTOR_CHECK_MS_MAX - EXECUTOR_CHECK_MS_SLOW, check_overdue, j);
    job_leave_place(j);
}

static void check_paths(struct job *j)
{
    struct err e = { 0 };

    if (j->plan.bind_count == 0 && j->entry->assignment->n_volumes == 0) {
        j->checked(j);
        return;
    }
    if (hangs(j)) {
        job_end(j, TASK_RESULT_FATAL, "a mount's host path does not answer");
        return;
    }
    struct bind_check *c = check_new(j);
    int rc = check_start(j->ex, c, &e);

    if (rc < 0) {
        check_free(c);
        job_end(j, TASK_RESULT_RETRY, err_message(&e, rc));
        return;
    }
    j->check = c;
    loop_timer_set(j->ex->o.loop, &j->check_timer,
                   loop_now_ms(j->ex->o.loop) + EXECUTOR_CHECK_MS_SLOW, check_slow, j);
}

/* ---- volumes that exist already ---- */

static void inspect_volume(struct job *j);

static void add_path(void *ctx, const char *path)
{
    container_plan_bind(ctx, &(struct container_bind){ .source = (char *)path, .of_volume = true });
}

/* Takes what the engine says of a volume, which is NULL if it has none. A stub counts also where
 * the assignment names no mirror yet. Fails if the engine would mount other data than the mirror's.
 */
static int follow_mirror(struct job *j, const struct volume_entry *found, struct err *e)
{
    struct container_volume *v = &j->plan.volume_names[j->volumes_inspected];
    struct mirrors *m = j->ex->o.mirrors;

    if (found != NULL) {
        const struct id stub = place_of_stub(m, v->name, found->device);

        if (place_is_mirror(&v->mirror) && !id_equal(&stub, &v->mirror))
            return place_conflict(v->name, e);
        v->mirror = stub;
    }
    if (!place_is_mirror(&v->mirror))
        return 0;
    if (!j->ex->o.engine_state->files_known)
        return err_set(e, ERR_UNAVAILABLE, "the engine has not described itself yet");
    v->folder = place_data(m, &v->mirror, v->name);
    return place_check(m, v->mirror.s, e);
}

/* Adds the host paths that an existing volume mounts by its own options; the service's options do
 * not apply to an existing volume. */
static void volume_inspected(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;
    struct volume_entry v;
    struct err e = { 0 };

    if (!job_answered(j, r))
        return;
    if (r->status != 404 && (r->status != 200 || volume_parse_inspect(r, &v, &e) < 0)) {
        job_end(j, TASK_RESULT_RETRY, r->status != 200 ? r->err.message : e.message);
        return;
    }
    struct container_volume *planned = &j->plan.volume_names[j->volumes_inspected];
    int rc = follow_mirror(j, r->status == 200 ? &v : NULL, &e);

    if (r->status == 200 && !place_is_mirror(&planned->mirror)) {
        const struct volume_options o = { v.type, v.device, v.o };

        planned->folder = xstrdup(v.mountpoint);
        volume_paths(&o, add_path, &j->plan);
        if (v.mountpoint[0] == '/')
            add_path(&j->plan, v.mountpoint);
    }
    if (r->status == 200)
        json_decref(v.json);
    if (rc < 0) {
        j->ex->o.on_lost_volume(j->ex->o.ctx); /* a survey removes a former stub */
        job_end(j, TASK_RESULT_RETRY, e.message);
        return;
    }
    j->volumes_inspected++;
    inspect_volume(j);
}

static void inspect_volume(struct job *j)
{
    struct err e = { 0 };

    if (j->volumes_inspected == j->plan.volume_name_count) {
        check_paths(j);
        return;
    }
    job_sent(j,
             docker_volume_inspect(j->ex->o.engine, j->plan.volume_names[j->volumes_inspected].name,
                                   job_reply(j, volume_inspected), &e),
             &e);
}

/* ---- other writers ---- */

static void check_users(struct job *j);

/* A stack may share a volume with a standalone container, as in Swarm, but not with its own twin
 * under `docker compose`. */
static void users_listed(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;
    const Skep__ServiceSpec *spec = j->entry->assignment->spec;
    const struct mounted_rivals rivals = { .volume = j->plan.volume_names[j->users_checked++].name,
                                           .cluster_id = j->ex->o.ids->cluster.s,
                                           .project = compose_rules_apply(spec)
                                                          ? NULL
                                                          : compose_label(spec, STACK_LABEL) };
    struct err e = { 0 };

    if (!job_answered(j, r))
        return;
    if (mounted_check_users(r, &rivals, &e) < 0)
        job_end(j, TASK_RESULT_RETRY, e.message);
    else
        check_users(j);
}

static void check_users(struct job *j)
{
    const struct container_plan *p = &j->plan;
    struct err e = { 0 };

    while (j->users_checked < p->volume_name_count && !p->volume_names[j->users_checked].writes)
        j->users_checked++;
    if (j->users_checked == p->volume_name_count ||
        compose_label(j->entry->assignment->spec, STACK_LABEL) == NULL)
        inspect_volume(j);
    else
        job_sent(j,
                 mounted_list_users(j->ex->o.engine, p->volume_names[j->users_checked].name,
                                    job_reply(j, users_listed), &e),
                 &e);
}

void job_check_mounts(struct job *j, void (*then)(struct job *j))
{
    j->checked = then;
    check_users(j);
}

/* ---- what the engine has mounted ---- */

bool job_mounts_refused(const struct job *j, char ret_why[TASK_ERROR_BYTES_MAX])
{
    struct guard *g = NULL;

    if (has_mounts(j->entry) && j->facts.phase == CONTAINER_RUNNING)
        g = guard_of(&j->ex->o, &j->ex->o.engine_state->engine_paths);
    if (g == NULL)
        return false;
    CLEANUP_FREE char *own = files_task_dir(j->ex->o.files_dir, j->entry->id);
    /* The gate is the agent's own mount, and looks exposed if it lies on an overlayfs. */
    const char *const allowed[] = { own, j->ex->api_socket, j->ex->host_api_socket,
                                    networks_gate_program(j->ex->o.networks), NULL };
    CLEANUP_FREE char *found = guard_find(g, j->facts.pid, allowed);
    guard_free(g);
    if (found != NULL)
        plain_format(ret_why, TASK_ERROR_BYTES_MAX,
                     REFUSED "what is mounted at %s gives access to the engine or the agent",
                     found);
    return found != NULL;
}
