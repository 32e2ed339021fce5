/* Calls the engine from a job's thread. docker/engine.h cannot serve here: it needs the loop, and a
 * paused container must be resumed even when the loop has stopped. */
#include "agentd/volumes/copy/internal.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "agentd/engine/docker/container.h"
#include "agentd/engine/docker/json.h"
#include "agentd/logs/keeper.h"
#include "agentd/tasks/core/container.h"
#include "agentd/tasks/core/volume.h"
#include "common/linux/engine_client.h"
#include "common/model/compose_rules.h"

enum {
    CALL_MS_MAX = 60 * 1000,
    PAUSE_CALL_MS_MAX = 10 * 1000,
    ANSWER_BYTES_MAX = 8 << 20,
    VOLUME_NAME_CHARS_MAX = 255,
    REMOVAL_LOOK_MS = 100,
    REMOVAL_LOOKS_MAX = 100,
};

struct call {
    const char *method, *body;
    bool must_finish; /* is not canceled with its job */
    int status;
    json_t *answer; /* of a success; the caller frees it */
};

/* The engine removes a volume by its name. While this is held, no job puts one with data in the
 * place of a stub. */
static pthread_mutex_t naming = PTHREAD_MUTEX_INITIALIZER;

static bool is_canceled(void *job)
{
    return job_check(job, NULL) < 0;
}

/* Every status from 300 on is an error; c->status tells which. */
static int call_engine(struct volumes_job *job, struct call *c, const char *path, struct err *e)
{
    CLEANUP_BUF struct buf body = BUF_INIT(ANSWER_BYTES_MAX);
    const struct engine_client_request http = { .socket = job->v->o.engine_socket,
                                                .method = c->method,
                                                .path = path,
                                                .json = c->body,
                                                .answer = &body,
                                                .limit_ms = c->must_finish ? PAUSE_CALL_MS_MAX
                                                                           : CALL_MS_MAX,
                                                .is_canceled = c->must_finish ? NULL : is_canceled,
                                                .owner = job };
    struct err why = { 0 };

    c->status = engine_client_call(&http, &why);
    if (c->status == -ERR_CANCELED)
        return job_check(job, e);
    if (c->status < 0)
        return err_set(e, ERR_UNAVAILABLE, "%s", why.message);
    if (c->status >= 300)
        return docker_json_error(buf_str(&body), body.size, (unsigned)c->status,
                                 c->status >= 500 ? ERR_UNAVAILABLE : ERR_PRECONDITION, e);
    if (strcmp(c->method, "GET") != 0)
        return 0;
    c->answer = docker_json_parse(buf_str(&body), body.size, e);
    return c->answer != NULL ? 0 : -ERR_PROTO;
}

char *engine_root(struct volumes_job *job, struct err *e)
{
    struct call c = { .method = "GET" };

    if (call_engine(job, &c, "/info", e) < 0)
        return NULL;
    const char *named = docker_json_str(c.answer, "DockerRootDir");
    char *root = named[0] == '/' ? xstrdup(named) : NULL;

    if (root == NULL)
        (void)err_set(e, ERR_PROTO, "the Docker Engine does not name its data folder");
    json_decref(c.answer);
    return root;
}

/* ---- volumes ---- */

int check_volume_name(const char *name, struct err *e)
{
    bool valid = isalnum((unsigned char)name[0]) && strlen(name) <= VOLUME_NAME_CHARS_MAX;

    for (const char *c = name; valid && *c != '\0'; c++)
        valid = isalnum((unsigned char)*c) || strchr("_.-", *c) != NULL;
    return valid ? 0 : err_set(e, ERR_INVALID, "\"%.64s\" is not a valid volume name", name);
}

static json_t *object_or_empty(const json_t *o, const char *key)
{
    const json_t *member = docker_json_get(o, key);

    return json_is_object(member) ? json_deep_copy(member) : json_object();
}

static json_t *describe(const json_t *o, const char *options_key)
{
    return json_pack("{s:o,s:o}", "Labels", object_or_empty(o, "Labels"), "DriverOpts",
                     object_or_empty(o, options_key));
}

static bool has_device(const json_t *options)
{
    return docker_json_str(options, "device")[0] != '\0' ||
           docker_json_str(options, "type")[0] != '\0';
}

/* Fills in what the engine says. For a stub, only the place is of use. */
static int inspect_volume(struct volumes_job *job, struct engine_volume *ret, struct err *e)
{
    CLEANUP_FREE char *path = xasprintf("/volumes/%s", job->volume);
    struct call c = { .method = "GET" };
    int rc = check_volume_name(job->volume, e);

    engine_volume_deinit(ret);
    if (rc == 0)
        rc = call_engine(job, &c, path, e);
    if (rc < 0)
        return c.status == 404 ? 0 : rc;
    json_t *description = describe(c.answer, "Options");

    ret->exists = true;
    ret->path = xstrdup(docker_json_str(c.answer, "Mountpoint"));
    ret->plain = strcmp(docker_json_str(c.answer, "Driver"), "local") == 0 && ret->path[0] == '/' &&
                 !has_device(docker_json_get(c.answer, "Options"));
    ret->description = json_dumps(description, JSON_COMPACT | JSON_SORT_KEYS);
    ret->place = place_of_stub(job->v->o.mirrors, job->volume,
                               docker_json_str(docker_json_get(c.answer, "Options"), "device"));
    json_decref(description);
    json_decref(c.answer);
    return 0;
}

/* The container of an ended task may keep the stub of a mirror that has left this host. */
static bool is_stub_in_the_way(const struct volumes_job *job, const struct engine_volume *volume)
{
    struct mirrors *m = job->v->o.mirrors;

    return (job->run == fetch_remote || job->run == copy_activate) &&
           place_is_mirror(&volume->place) && !id_equal(&volume->place, &job->mirror) &&
           mirrors_are_known(m) && !mirrors_is_usable(m, volume->place.s);
}

int engine_volume_get(struct volumes_job *job, struct engine_volume *ret, struct err *e)
{
    struct mirrors *m = job->v->o.mirrors;
    int rc = inspect_volume(job, ret, e);

    if (rc == 0 && is_stub_in_the_way(job, ret)) {
        rc = engine_remove_ended_tasks(job, e);
        if (rc == 0)
            rc = engine_stub_remove(job, job->volume, &ret->place, e);
        if (rc >= 0)
            rc = inspect_volume(job, ret, e);
    }
    if (rc < 0)
        return rc;
    struct id place = ret->exists ? ret->place : place_find(m, job->volume);
    /* What is left on a mirror after a move must not be mistaken for the volume that has moved. */
    bool hidden = job->run == copy_set_aside && place_is_mirror(&job->mirror) &&
                  !id_equal(&place, &job->mirror);

    if (hidden)
        place = job->mirror;
    /* Nor is a mirror's volume the one that a step expects on the host's disk. */
    if (job->run == copy_set_aside && !id_equal(&place, &job->mirror)) {
        engine_volume_deinit(ret);
        return 0;
    }
    if (!place_is_mirror(&place))
        return 0;
    engine_volume_deinit(ret);
    rc = job_use_mirror(job, &place, e);
    if (rc < 0)
        return err_wrap(e, rc, "volume %.80s", job->volume);
    *ret =
        (struct engine_volume){ .exists = true, .plain = true, .place = place, .hidden = hidden };
    ret->path = place_data(m, &place, job->volume);
    ret->description = place_description(ret->path);
    return 0;
}

int engine_volume_need(struct volumes_job *job, struct engine_volume *ret, struct err *e)
{
    int rc = engine_volume_get(job, ret, e);

    if (rc == 0 && !ret->exists)
        return err_set(e, ERR_NOT_FOUND, "the host's engine has no volume %s", job->volume);
    if (rc == 0 && !ret->plain)
        return err_set(e, ERR_UNSUPPORTED,
                       "volume %s keeps its data outside the engine's folder (another driver, or "
                       "the device option), so Skep cannot copy it",
                       job->volume);
    return rc;
}

void engine_volume_deinit(struct engine_volume *volume)
{
    free(volume->path);
    free(volume->description);
    *volume = (struct engine_volume){ 0 };
}

/* Returns the labels and options of a description, or NULL. */
static json_t *parse_description(const char *name, const char *description, struct err *e)
{
    json_auto_t *given = docker_json_parse(description, strlen(description), e);

    if (given == NULL)
        (void)err_wrap(e, -ERR_PROTO, "the labels and options of volume %s", name);
    /* The description comes from a peer or an archive, which must not choose a path of the host. */
    else if (has_device(docker_json_get(given, "DriverOpts")))
        (void)err_set(e, ERR_UNSUPPORTED, "a copy cannot become a volume with the device option");
    else
        return describe(given, "DriverOpts");
    return NULL;
}

static int post_volume(struct volumes_job *job, const char *name, json_t *request, struct err *e)
{
    (void)json_object_set_new(request, "Name", json_string(name));
    (void)json_object_set_new(request, "Driver", json_string("local"));
    CLEANUP_FREE char *body = json_dumps(request, JSON_COMPACT);
    struct call c = { .method = "POST", .body = body };

    (void)pthread_mutex_lock(&naming);
    int rc = call_engine(job, &c, "/volumes/create", e);

    (void)pthread_mutex_unlock(&naming);
    return rc < 0 ? err_wrap(e, rc, "cannot create volume %s", name) : 0;
}

int engine_stub_create(struct volumes_job *job, const char *name, const struct id *mirror,
                       const char *description, struct err *e)
{
    CLEANUP_FREE char *data = place_data(job->v->o.mirrors, mirror, name);
    json_auto_t *given = docker_json_parse(description, strlen(description), NULL);
    json_auto_t *request = json_pack("{s:o,s:o}", "Labels", object_or_empty(given, "Labels"),
                                     "DriverOpts", volume_stub_options(data));

    return post_volume(job, name, request, e);
}

int engine_volume_create(struct volumes_job *job, const char *description, struct err *e)
{
    json_auto_t *request = parse_description(job->volume, description, e);

    if (request == NULL)
        return -e->code;
    if (!place_is_mirror(&job->mirror))
        return post_volume(job, job->volume, request, e);
    CLEANUP_FREE char *kept = json_dumps(request, JSON_COMPACT | JSON_SORT_KEYS);
    CLEANUP_FREE char *id_range = copies_id_range(job, &job->mirror, "");
    const struct placed_volume v = { job->mirror, job->volume, kept, id_range };
    int rc = place_make(job->v->o.mirrors, &v, e);

    return rc < 0 ? rc : engine_stub_create(job, job->volume, &job->mirror, kept, e);
}

static int remove_unless_used(struct volumes_job *job, const char *path, struct err *e)
{
    struct call c = { .method = "DELETE" };
    int rc = call_engine(job, &c, path, e);

    if (c.status == 409)
        return 0;
    return rc == 0 || c.status == 404 ? 1 : rc;
}

int engine_stub_remove(struct volumes_job *job, const char *name, const struct id *mirror,
                       struct err *e)
{
    CLEANUP_FREE char *path = xasprintf("/volumes/%s", name);
    struct call c = { .method = "GET" };

    (void)pthread_mutex_lock(&naming);
    int rc = call_engine(job, &c, path, e);
    const struct id found = place_of_stub(
        job->v->o.mirrors, name, docker_json_str(docker_json_get(c.answer, "Options"), "device"));

    if (rc == 0 && id_equal(&found, mirror))
        rc = remove_unless_used(job, path, e);
    (void)pthread_mutex_unlock(&naming);
    json_decref(c.answer);
    return c.status == 404 ? 1 : rc;
}

int engine_volume_remove(struct volumes_job *job, const struct engine_volume *volume, struct err *e)
{
    CLEANUP_FREE char *path = xasprintf("/volumes/%s", job->volume);
    int rc = place_is_mirror(&volume->place)
                 ? engine_stub_remove(job, job->volume, &volume->place, e)
                 : remove_unless_used(job, path, e);

    if (rc < 0 || !place_is_mirror(&volume->place))
        return MIN(rc, 0);
    CLEANUP_FREE char *folder = parent_of(volume->path);

    if (rmdir(volume->path) < 0 && errno != ENOENT)
        return err_errno(e, errno, "cannot remove volume %s from its mirror", job->volume);
    return remove_tree(job, folder, e);
}

json_t *engine_local_volumes(struct volumes_job *job, struct err *e)
{
    const char *path = "/volumes?filters=%7B%22driver%22%3A%5B%22local%22%5D%7D";
    struct call c = { .method = "GET" };

    return call_engine(job, &c, path, e) == 0 ? c.answer : NULL;
}

/* ---- containers ---- */

json_t *engine_users(struct volumes_job *job, struct err *e)
{
    CLEANUP_FREE char *path = xasprintf(
        "/containers/json?all=1&filters=%%7B%%22volume%%22%%3A%%5B%%22%s%%22%%5D%%7D", job->volume);
    struct call c = { .method = "GET" };

    if (call_engine(job, &c, job->capture != NULL ? "/containers/json?all=1" : path, e) < 0)
        return NULL;
    for (size_t i = json_array_size(c.answer); job->capture != NULL && i > 0; i--) {
        if (!capture_is_written_by(job->capture, json_array_get(c.answer, i - 1)))
            (void)json_array_remove(c.answer, i - 1);
    }
    bool valid = json_is_array(c.answer);
    for (size_t i = 0; valid && i < json_array_size(c.answer); i++)
        valid = container_id_valid(docker_json_str(json_array_get(c.answer, i), "Id"));
    if (valid)
        return c.answer;
    json_decref(c.answer);
    (void)err_set(e, ERR_PROTO, "the Docker Engine sent an invalid list of containers");
    return NULL;
}

json_t *engine_inspect(struct volumes_job *job, const char *id, struct err *e)
{
    CLEANUP_FREE char *path = xasprintf("/containers/%s/json", id);
    struct call c = { .method = "GET" };

    return call_engine(job, &c, path, e) < 0 && c.status == 404 ? json_object() : c.answer;
}

bool engine_is_running(const json_t *container)
{
    const char *state = docker_json_str(container, "State");

    return strcmp(state, "running") == 0 || strcmp(state, "paused") == 0 ||
           strcmp(state, "restarting") == 0;
}

int engine_kill(struct volumes_job *job, const char *id, struct err *e)
{
    CLEANUP_FREE char *path = xasprintf("/containers/%s/kill", id);
    struct call c = { .method = "POST", .body = "" };
    int rc = call_engine(job, &c, path, e);

    return c.status == 404 || c.status == 409 ? 0 : rc;
}

/* On a full disk, the engine's list keeps the last state that it could store. */
static bool has_exited(struct volumes_job *job, const char *id)
{
    json_t *container = engine_inspect(job, id, &(struct err){ 0 });
    bool exited =
        strcmp(docker_json_str(docker_json_get(container, "State"), "Status"), "exited") == 0;

    json_decref(container);
    return exited;
}

int engine_check_unused(struct volumes_job *job, struct err *e)
{
    json_t *users = engine_users(job, e);
    int rc = users != NULL ? 0 : -e->code;

    for (size_t i = 0; rc == 0 && i < json_array_size(users); i++) {
        const json_t *user = json_array_get(users, i);

        if (engine_is_running(user) && !has_exited(job, docker_json_str(user, "Id")))
            rc = err_set(e, ERR_BUSY, "volume %s is in use by container %.12s, which is %s",
                         job->volume, docker_json_str(user, "Id"), docker_json_str(user, "State"));
    }
    json_decref(users);
    return rc;
}

bool engine_volume_runs(struct volumes_job *job, const char *volume)
{
    CLEANUP_FREE char *path =
        xasprintf("/containers/json?filters=%%7B%%22volume%%22%%3A%%5B%%22%s%%22%%5D%%7D", volume);
    struct call c = { .method = "GET" };
    struct err e = { 0 };

    if (check_volume_name(volume, &e) < 0 || call_engine(job, &c, path, &e) < 0)
        return false;
    bool runs = json_array_size(c.answer) > 0;

    json_decref(c.answer);
    return runs;
}

/* Returns 1 if a container is still there, as when the agent is just removing it with its task. */
static int remove_ended_tasks(struct volumes_job *job, struct err *e)
{
    json_auto_t *users = engine_users(job, e);
    int rc = users != NULL ? 0 : -e->code;
    bool lingers = false;

    for (size_t i = 0; rc >= 0 && i < json_array_size(users); i++) {
        const json_t *user = json_array_get(users, i), *labels = docker_json_get(user, "Labels");
        const char *id = docker_json_str(user, "Id"), *state = docker_json_str(user, "State");
        CLEANUP_FREE char *path =
            xasprintf("/containers/%s?v=%d", id, docker_json_get(labels, PROJECT_LABEL) == NULL);

        if (docker_json_str(labels, LABEL_CLUSTER)[0] == '\0')
            continue;
        lingers |= strcmp(state, "removing") == 0;
        if (strcmp(state, "exited") == 0 || strcmp(state, "created") == 0) {
            keeper_await(id);
            rc = remove_unless_used(job, path, e);
            lingers |= rc == 0;
        }
    }
    return rc < 0 ? rc : lingers;
}

/* The engine refuses a container's second removal while the first is under way, and until then
 * keeps its volumes. */
int engine_remove_ended_tasks(struct volumes_job *job, struct err *e)
{
    int rc = remove_ended_tasks(job, e);

    for (int i = 0; rc > 0 && i < REMOVAL_LOOKS_MAX; i++) {
        rc = job_wait(job, -1, 0, REMOVAL_LOOK_MS, e);
        if (rc == 0)
            rc = remove_ended_tasks(job, e);
    }
    return MIN(rc, 0);
}

int engine_set_paused(struct volumes_job *job, const char *id, bool paused, struct err *e)
{
    CLEANUP_FREE char *path = xasprintf("/containers/%s/%s", id, paused ? "pause" : "unpause");
    struct call c = { .method = "POST", .body = "", .must_finish = true };
    int rc = call_engine(job, &c, path, e);

    if (rc == 0 || c.status == 404 || c.status == 409)
        return 0;
    /* Most engines answer these two with status 500. */
    if (strstr(e->message, "is not paused") != NULL || strstr(e->message, "is not running") != NULL)
        return 0;
    return err_wrap(e, rc, "cannot %s container %.12s", paused ? "pause" : "resume", id);
}
