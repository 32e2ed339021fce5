#include "agentd/engine/docker/container.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "agentd/engine/docker/json.h"
#include "agentd/networks/core/attached.h"
#include "agentd/session/core/plain.h"
#include "agentd/tasks/core/resources.h"
#include "common/model/compose_rules.h"
#include "common/hash.h"
#include "common/model/task_name.h"
#include "common/text.h"
#include "common/utf8.h"
#include "proto/types.pb-c.h"

int url_append(struct buf *b, const char *text)
{
    static const char plain[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.~";
    int rc = 0;

    for (; *text != '\0' && rc == 0; text++)
        rc = strchr(plain, *text) != NULL ? buf_append(b, text, 1)
                                          : buf_printf(b, "%%%02X", (unsigned char)*text);
    return rc;
}

bool container_id_valid(const char *text)
{
    return strlen(text) == CONTAINER_ID_CHARS &&
           strspn(text, "0123456789abcdef") == CONTAINER_ID_CHARS;
}

/* ---- requests ---- */

struct engine_call *docker_send(struct engine *en, struct engine_request *q, const char *parts[3],
                                struct docker_reply to, struct err *e)
{
    CLEANUP_BUF struct buf path = BUF_INIT(ENGINE_PATH_BYTES_MAX);

    if (buf_append_str(&path, parts[0]) < 0 || url_append(&path, parts[1]) < 0 ||
        buf_append_str(&path, parts[2]) < 0) {
        (void)err_set(e, ERR_TOO_BIG, "engine path is too long");
        return NULL;
    }
    q->path = buf_str(&path);
    q->done = to.done;
    q->ctx = to.ctx;
    return engine_call_start(en, q, e);
}

struct engine_call *container_create(struct engine *en, const char *name, const char *body,
                                     struct docker_reply to, struct err *e)
{
    struct engine_request q = { .method = "POST",
                                .body = body,
                                .deadline_ms = CONTAINER_CREATE_MS_MAX };

    return docker_send(en, &q, (const char *[]){ "/containers/create?name=", name, "" }, to, e);
}

struct engine_call *container_start(struct engine *en, const char *id, struct docker_reply to,
                                    struct err *e)
{
    struct engine_request q = { .method = "POST",
                                .deadline_ms = CONTAINER_START_MS_MAX,
                                .once = true };

    return docker_send(en, &q, (const char *[]){ "/containers/", id, "/start" }, to, e);
}

struct engine_call *container_inspect(struct engine *en, const char *ref, struct docker_reply to,
                                      struct err *e)
{
    struct engine_request q = { .method = "GET",
                                .deadline_ms = CONTAINER_LOOK_MS_MAX,
                                .body_bytes_max = CONTAINER_INSPECT_BYTES_MAX };

    return docker_send(en, &q, (const char *[]){ "/containers/", ref, "/json" }, to, e);
}

struct engine_call *container_stop(struct engine *en, const char *id, uint32_t grace_s,
                                   struct docker_reply to, struct err *e)
{
    struct engine_request q = { .method = "POST",
                                .deadline_ms = grace_s * 1000 + CONTAINER_STOP_MS_MARGIN };
    char tail[32];

    if (grace_s == CONTAINER_GRACE_OWN) {
        q.deadline_ms = CONTAINER_GRACE_S_MAX * 1000 + CONTAINER_STOP_MS_MARGIN;
        return docker_send(en, &q, (const char *[]){ "/containers/", id, "/stop" }, to, e);
    }
    plain_format(tail, sizeof(tail), "/stop?t=%" PRIu32, grace_s);
    return docker_send(en, &q, (const char *[]){ "/containers/", id, tail }, to, e);
}

struct engine_call *container_kill(struct engine *en, const char *id, struct docker_reply to,
                                   struct err *e)
{
    struct engine_request q = { .method = "POST", .deadline_ms = CONTAINER_LOOK_MS_MAX };

    return docker_send(en, &q, (const char *[]){ "/containers/", id, "/kill?signal=SIGKILL" }, to,
                       e);
}

struct engine_call *container_wait(struct engine *en, const char *id, struct docker_reply to,
                                   struct err *e)
{
    struct engine_request q = { .method = "POST", .deadline_ms = CONTAINER_WAIT_MS_MAX };

    return docker_send(
        en, &q, (const char *[]){ "/containers/", id, "/wait?condition=not-running" }, to, e);
}

struct engine_call *container_remove(struct engine *en, const char *ref, bool with_volumes,
                                     struct docker_reply to, struct err *e)
{
    struct engine_request q = { .method = "DELETE", .deadline_ms = CONTAINER_REMOVE_MS_MAX };

    return docker_send(
        en, &q, (const char *[]){ "/containers/", ref, with_volumes ? "?v=1&force=1" : "?force=1" },
        to, e);
}

struct engine_call *container_rename(struct engine *en, const char *id, const char *name,
                                     struct docker_reply to, struct err *e)
{
    struct engine_request q = { .method = "POST", .deadline_ms = CONTAINER_LOOK_MS_MAX };
    CLEANUP_FREE char *head = xasprintf("/containers/%s/rename?name=", id);

    return docker_send(en, &q, (const char *[]){ head, name, "" }, to, e);
}

struct engine_call *container_list(struct engine *en, const char *cluster_id,
                                   struct docker_reply to, struct err *e)
{
    struct engine_request q = { .method = "GET",
                                .deadline_ms = CONTAINER_LOOK_MS_MAX,
                                .body_bytes_max = CONTAINER_LIST_BYTES_MAX };
    char filters[128];

    plain_format(filters, sizeof(filters), "{\"label\":[\"%s=%s\"]}", LABEL_CLUSTER, cluster_id);
    return docker_send(en, &q, (const char *[]){ "/containers/json?all=1&filters=", filters, "" },
                       to, e);
}

struct engine_call *volume_create(struct engine *en, const char *body, struct docker_reply to,
                                  struct err *e)
{
    struct engine_request q = { .method = "POST",
                                .body = body,
                                .deadline_ms = CONTAINER_CREATE_MS_MAX };

    return docker_send(en, &q, (const char *[]){ "/volumes/create", "", "" }, to, e);
}

struct engine_call *docker_volume_inspect(struct engine *en, const char *name,
                                          struct docker_reply to, struct err *e)
{
    struct engine_request q = { .method = "GET",
                                .deadline_ms = CONTAINER_LOOK_MS_MAX,
                                .body_bytes_max = CONTAINER_INSPECT_BYTES_MAX };

    return docker_send(en, &q, (const char *[]){ "/volumes/", name, "" }, to, e);
}

/* ---- answers ---- */

static void copy_id(char *ret, const char *id)
{
    plain_format(ret, CONTAINER_ID_CHARS + 1, "%s", container_id_valid(id) ? id : "");
}

int container_parse_created(const struct engine_response *r, char ret_id[CONTAINER_ID_CHARS + 1],
                            struct err *e)
{
    json_t *o = docker_json_parse(r->body, r->size, e);
    const char *id = docker_json_str(o, "Id");
    int rc = 0;

    if (o == NULL)
        return -ERR_PROTO;
    if (container_id_valid(id))
        copy_id(ret_id, id);
    else
        rc = err_set(e, ERR_PROTO, "engine's answer to create has no container id");
    json_decref(o);
    return rc;
}

static enum container_phase phase_of(const char *status)
{
    static const struct {
        const char *status;
        enum container_phase phase;
    } phases[] = {
        { "created", CONTAINER_CREATED },   { "running", CONTAINER_RUNNING },
        { "paused", CONTAINER_RUNNING },    { "restarting", CONTAINER_RUNNING },
        { "removing", CONTAINER_REMOVING }, { "exited", CONTAINER_EXITED },
        { "dead", CONTAINER_EXITED },
    };

    for (size_t i = 0; i < ARRAY_LEN(phases); i++)
        if (strcmp(status, phases[i].status) == 0)
            return phases[i].phase;
    return CONTAINER_UNKNOWN;
}

enum { DEFAULT_RETRIES = 3, DEFAULT_CHECK_S = 30 }; /* of a health check, as the engine has them */

static int64_t positive_or(const json_t *o, const char *key, int64_t otherwise)
{
    int64_t value = docker_json_int(o, key);

    return value > 0 ? value : otherwise;
}

struct health_log container_health_log(const json_t *container)
{
    const json_t *check = docker_json_get(docker_json_get(container, "Config"), "Healthcheck");
    const json_t *health = docker_json_get(docker_json_get(container, "State"), "Health");
    const json_t *results = docker_json_get(health, "Log");
    const json_t *test = docker_json_get(check, "Test");
    size_t count = json_array_size(results);
    struct health_log log = {
        .interval_ns = positive_or(check, "Interval", DEFAULT_CHECK_S * TEXT_NS_PER_S),
        .timeout_ns = positive_or(check, "Timeout", DEFAULT_CHECK_S * TEXT_NS_PER_S),
        .start_period_ns = positive_or(check, "StartPeriod", 0),
        .start_interval_ns = positive_or(check, "StartInterval", 0),
        .has_interval = docker_json_int(check, "Interval") > 0,
        .undecided = strcmp(docker_json_str(health, "Status"), "starting") == 0,
        .retries = (uint32_t)positive_or(check, "Retries", DEFAULT_RETRIES),
        .streak = (uint32_t)positive_or(health, "FailingStreak", 0),
    };

    for (size_t i = 0; i < json_array_size(test); i++)
        log.kills |= json_is_string(json_array_get(test, i)) &&
                     strstr(json_string_value(json_array_get(test, i)), "kill") != NULL;
    for (size_t i = count - MIN(count, (size_t)HEALTH_RESULTS_MAX); i < count; i++) {
        const json_t *o = json_array_get(results, i);
        struct health_result r = { .failed = docker_json_int(o, "ExitCode") != 0 };

        if (text_parse_time(docker_json_str(o, "Start"), &r.start_ns, NULL) == 0 &&
            text_parse_time(docker_json_str(o, "End"), &r.end_ns, NULL) == 0)
            log.results[log.count++] = r;
    }
    return log;
}

/* Engines also call a container unhealthy while they do not ask it: paused, as by `docker commit`,
 * just resumed, or exited (moby issue 46203). Only checks that failed count. */
static enum container_health health_of(const json_t *state, const struct health_log *log)
{
    const json_t *health = docker_json_get(state, "Health");
    const char *status = docker_json_str(health, "Status");

    if (strcmp(status, "starting") == 0)
        return HEALTH_STARTING;
    if (strcmp(status, "healthy") == 0)
        return HEALTH_HEALTHY;
    if (strcmp(status, "unhealthy") != 0)
        return HEALTH_NONE;
    return log->streak >= log->retries ? HEALTH_UNHEALTHY : HEALTH_STARTING;
}

/* Copies the last line of the last health check's output, which says why the check failed. */
static void copy_complaint(const json_t *state, char ret[CONTAINER_ERROR_BYTES_MAX])
{
    const json_t *log = docker_json_get(docker_json_get(state, "Health"), "Log");
    const char *text = docker_json_str(json_array_get(log, json_array_size(log) - 1), "Output");
    size_t end = strlen(text), start;

    while (end > 0 && isspace((unsigned char)text[end - 1]))
        end--;
    start = end;
    while (start > 0 && text[start - 1] != '\n' && text[start - 1] != '\r')
        start--;
    plain_format(ret, CONTAINER_ERROR_BYTES_MAX, "%.*s",
                 (int)MIN(end - start, (size_t)CONTAINER_ERROR_BYTES_MAX), text + start);
}

/* "Up 5 minutes (healthy)" is all that a list says of it. */
static enum container_health health_in(const char *text)
{
    if (strstr(text, "(health: starting)") != NULL)
        return HEALTH_STARTING;
    if (strstr(text, "(healthy)") != NULL)
        return HEALTH_HEALTHY;
    return strstr(text, "(unhealthy)") != NULL ? HEALTH_UNHEALTHY : HEALTH_NONE;
}

/* "80/tcp" */
static bool parse_port_key(const char *key, struct container_port *ret)
{
    char *end;
    unsigned long target = strtoul(key, &end, 10);

    if (end == key || target == 0 || target > 65535)
        return false;
    ret->target = (uint16_t)target;
    if (strcmp(end, "/tcp") == 0)
        ret->protocol = SKEP__PROTOCOL__PROTOCOL_TCP;
    else if (strcmp(end, "/udp") == 0)
        ret->protocol = SKEP__PROTOCOL__PROTOCOL_UDP;
    else if (strcmp(end, "/sctp") == 0)
        ret->protocol = SKEP__PROTOCOL__PROTOCOL_SCTP;
    else
        return false;
    return true;
}

/* A port is listed once per host address family; the same number counts once. */
static void add_port(struct container_facts *f, const struct container_port *p)
{
    for (uint32_t i = 0; i < f->port_count; i++)
        if (f->ports[i].target == p->target && f->ports[i].published == p->published &&
            f->ports[i].protocol == p->protocol)
            return;
    if (f->port_count >= CONTAINER_PORTS_MAX)
        return;
    f->ports = xrealloc_array(f->ports, f->port_count + 1, sizeof(f->ports[0]));
    f->ports[f->port_count++] = *p;
}

static int compare_ports(const void *a, const void *b)
{
    const struct container_port *x = a, *y = b;

    if (x->protocol != y->protocol)
        return (int)x->protocol - (int)y->protocol;
    if (x->target != y->target)
        return (int)x->target - (int)y->target;
    return (int)x->published - (int)y->published;
}

static void parse_ports(const json_t *o, struct container_facts *f)
{
    json_t *ports = (json_t *)docker_json_get(docker_json_get(o, "NetworkSettings"), "Ports");
    const char *key;
    json_t *list, *binding;
    size_t i;

    json_object_foreach(ports, key, list)
    {
        struct container_port p;

        if (!parse_port_key(key, &p))
            continue;
        json_array_foreach(list, i, binding)
        {
            unsigned long published = strtoul(docker_json_str(binding, "HostPort"), NULL, 10);

            if (published == 0 || published > 65535)
                continue;
            p.published = (uint16_t)published;
            add_port(f, &p);
        }
    }
    if (f->port_count > 1)
        qsort(f->ports, f->port_count, sizeof(f->ports[0]), compare_ports);
}

static int32_t clamp_int32(int64_t v)
{
    return v < INT32_MIN ? INT32_MIN : v > INT32_MAX ? INT32_MAX : (int32_t)v;
}

static void copy_label(const json_t *labels, const char *key, char ret[ID_CHARS + 1])
{
    const char *value = docker_json_str(labels, key);

    plain_format(ret, ID_CHARS + 1, "%s", id_valid(value) ? value : "");
}

void container_task_id(const json_t *labels, const char *name, char ret[ID_CHARS + 1])
{
    const char *heir = task_name_heir(name, docker_json_str(labels, LABEL_TASK_NAME));

    if (heir != NULL)
        plain_format(ret, ID_CHARS + 1, "%s", heir);
    else
        copy_label(labels, LABEL_TASK_ID, ret);
}

static bool is_unbounded(const json_t *log)
{
    return strcmp(docker_json_str(log, "Type"), "json-file") == 0 &&
           docker_json_get(docker_json_get(log, "Config"), "max-size") == NULL;
}

int container_parse_inspect(const struct engine_response *r, const char *ref,
                            struct container_facts *ret_facts,
                            struct container_identity *ret_identity, struct err *e)
{
    struct container_facts f = { .phase = CONTAINER_ABSENT };
    const json_t *state, *config, *labels;
    json_t *o;
    int rc = 0;

    memset(ret_identity, 0, sizeof(*ret_identity));
    if (r->status == 404) {
        *ret_facts = f;
        return 0;
    }
    o = docker_json_parse(r->body, r->size, e);
    if (o == NULL)
        return -ERR_PROTO;
    state = docker_json_get(o, "State");
    config = docker_json_get(o, "Config");
    labels = docker_json_get(config, "Labels");
    copy_id(f.id, docker_json_str(o, "Id"));
    f.phase = phase_of(docker_json_str(state, "Status"));
    f.checks = container_health_log(o);
    f.health = health_of(state, &f.checks);
    f.pid = clamp_int32(docker_json_int(state, "Pid"));
    f.exit_code = clamp_int32(docker_json_int(state, "ExitCode"));
    f.oom_killed = docker_json_bool(state, "OOMKilled");
    f.log_unbounded = is_unbounded(docker_json_get(docker_json_get(o, "HostConfig"), "LogConfig"));
    f.tty = docker_json_bool(config, "Tty");
    plain_format(f.error, sizeof(f.error), "%s", docker_json_str(state, "Error"));
    /* An interrupted removal leaves a container dead, and the engine refuses to start it. */
    f.start_failed = f.error[0] != '\0' || docker_json_bool(state, "Dead");
    f.start_stamp = hash_str(docker_json_str(state, "StartedAt"), 0) | 1;
    if (text_parse_time(docker_json_str(state, "StartedAt"), &f.started_at_ns, NULL) < 0)
        f.started_at_ns = 0; /* It was never started. */
    f.of_project = docker_json_get(labels, PROJECT_LABEL) != NULL &&
                   docker_json_get(labels, STACK_LABEL) != NULL;
    if (f.health == HEALTH_UNHEALTHY && f.error[0] == '\0')
        copy_complaint(state, f.error);
    utf8_clean(f.error);
    container_task_id(labels, docker_json_str(o, "Name"), ret_identity->task_id);
    copy_label(labels, LABEL_TASK_ID, ret_identity->first_task_id);
    copy_label(labels, LABEL_CLUSTER, ret_identity->cluster_id);
    if (f.id[0] == '\0' || f.phase == CONTAINER_UNKNOWN)
        rc = err_set(e, ERR_PROTO, "engine's answer to inspect has no id or state");
    else if (container_id_valid(ref) && strcmp(ref, f.id) != 0)
        rc = err_set(e, ERR_PROTO, "engine answered about another container");
    if (rc == 0) {
        parse_ports(o, &f);
        *ret_facts = f;
    }
    json_decref(o);
    return rc;
}

int container_parse_place(const struct engine_response *r, struct container_place *ret,
                          struct err *e)
{
    json_t *o = docker_json_parse(r->body, r->size, e);

    if (o == NULL)
        return -ERR_PROTO;
    ret->hosts_path = xstrdup(docker_json_str(o, "HostsPath"));
    plain_format(ret->hostname, sizeof(ret->hostname), "%s",
                 docker_json_str(docker_json_get(o, "Config"), "Hostname"));
    plain_format(ret->label, sizeof(ret->label), "%s", docker_json_str(o, "MountLabel"));
    json_decref(o);
    return 0;
}

bool container_parse_gate(const struct engine_response *r, const char *gate_dir, int32_t *ret_run)
{
    json_t *o = docker_json_parse(r->body, r->size, NULL);
    const json_t *mounts = docker_json_get(docker_json_get(o, "HostConfig"), "Mounts"), *mount;
    const char *started = docker_json_str(docker_json_get(o, "State"), "StartedAt");
    bool found = false;
    size_t i;

    json_array_foreach((json_t *)mounts, i, mount)
    {
        found = found || strcmp(docker_json_str(mount, "Source"), gate_dir) == 0;
    }
    *ret_run = (int32_t)(hash_str(started, 0) & INT32_MAX);
    json_decref(o);
    return found;
}

/* An image made of a task's container (docker commit) gives its labels to what others run of it;
 * the name is ours alone. */
static bool is_ours(const json_t *names, const char *task_id)
{
    const json_t *name;
    size_t i, size = strlen(task_id);

    json_array_foreach((json_t *)names, i, name)
    {
        const char *text = json_string_value(name);
        size_t length = text != NULL ? strlen(text) : 0;

        if (text != NULL && length >= size && strcmp(text + length - size, task_id) == 0)
            return true;
    }
    return json_array_size(names) == 0;
}

static void parse_attached(const json_t *labels, const char *name, struct container_entry *ret)
{
    copy_label(labels, LABEL_ATTACHED, ret->attached);
    ret->name = xstrdup(name == NULL ? "" : name + (name[0] == '/'));
    if (ret->attached[0] == '\0' || ret->task_id[0] != '\0' || name == NULL) {
        ret->attached[0] = '\0';
        return;
    }
    ret->attached_to = xstrdup(docker_json_str(labels, LABEL_ATTACHED_TO));
}

bool container_parse_attached(const struct engine_response *r, struct container_entry **ret)
{
    json_t *o = docker_json_parse(r->body, r->size, NULL);
    struct container_entry *c = xcalloc(1, sizeof(*c));

    copy_id(c->id, docker_json_str(o, "Id"));
    parse_attached(docker_json_get(docker_json_get(o, "Config"), "Labels"),
                   docker_json_str(o, "Name"), c);
    json_decref(o);
    if (c->id[0] != '\0' && c->attached[0] != '\0') {
        *ret = c;
        return true;
    }
    container_entries_free(c, 1);
    return false;
}

void container_entries_free(struct container_entry *list, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        free(list[i].resources);
        free(list[i].name);
        free(list[i].attached_to);
    }
    free(list);
}

int container_parse_list(const struct engine_response *r, struct container_entry **ret,
                         size_t *ret_count, struct err *e)
{
    json_t *o = docker_json_parse(r->body, r->size, e), *item;
    struct container_entry *list;
    size_t i, count = 0;

    if (o == NULL)
        return -ERR_PROTO;
    if (!json_is_array(o) || json_array_size(o) > CONTAINER_LIST_MAX) {
        json_decref(o);
        return err_set(e, ERR_PROTO, "engine's list of containers is no list or too long");
    }
    list = xcalloc(json_array_size(o) + 1, sizeof(*list));
    json_array_foreach(o, i, item)
    {
        const json_t *labels = docker_json_get(item, "Labels");
        const char *resources = docker_json_str(labels, LABEL_RESOURCES);

        copy_id(list[count].id, docker_json_str(item, "Id"));
        container_task_id(labels,
                          json_string_value(json_array_get(docker_json_get(item, "Names"), 0)),
                          list[count].task_id);
        if (!is_ours(docker_json_get(item, "Names"), list[count].task_id) ||
            list[count].id[0] == '\0')
            continue;
        list[count].phase = phase_of(docker_json_str(item, "State"));
        list[count].health = health_in(docker_json_str(item, "Status"));
        list[count].resources = resources[0] != '\0' ? xstrdup(resources) : NULL;
        parse_attached(labels, json_string_value(json_array_get(docker_json_get(item, "Names"), 0)),
                       &list[count]);
        count++;
    }
    json_decref(o);
    *ret = list;
    *ret_count = count;
    return 0;
}

int volume_parse_inspect(const struct engine_response *r, struct volume_entry *ret, struct err *e)
{
    json_t *o = docker_json_parse(r->body, r->size, e);
    const json_t *options = docker_json_get(o, "Options");

    if (o == NULL)
        return -ERR_PROTO;
    *ret = (struct volume_entry){ .type = docker_json_str(options, "type"),
                                  .device = docker_json_str(options, "device"),
                                  .o = docker_json_str(options, "o"),
                                  .mountpoint = docker_json_str(o, "Mountpoint"),
                                  .json = o };
    return 0;
}
