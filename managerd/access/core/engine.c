#include "managerd/access/core/engine.h"

#include <string.h>
#include <strings.h>

#include "common/model/engine_route.h"
#include "common/model/forward.h"
#include "common/model/image_name.h"
#include "common/model/ps_args.h"
#include "common/model/task_name.h"
#include "common/text_list.h"
#include "common/text_match.h"
#include "managerd/access/core/access.h"
#include "managerd/access/core/images.h"
#include "managerd/access/core/scope.h"
#include "managerd/access/core/specs.h"
#include "managerd/model/image_use.h"
#include "managerd/store/each.h"
#include "managerd/store/levels.h"

/* A call that is being checked. */
struct call {
    const struct engine_access *who;
    Skep__ExchangeOpenRequest *open;
    Skep__ExchangeRequest *request; /* what the agent will get */
    const char *name;               /* in the place of the rule's wildcard */
    const char *query;              /* with its "?", or "" */
    const Skep__Task *task;         /* NULL unless the call is for a container */
};

static int refuse(const struct call *c, struct err *e)
{
    const char *path = c->request->path;

    return err_set(e, ERR_PERMISSION, "a %s may not call %.10s %.*s on an engine; ask an admin",
                   c->who->grants != NULL ? "deployer" : "viewer", c->request->method,
                   (int)MIN(strcspn(path, "?"), (size_t)100), path);
}

static bool is_own(const struct call *c, const char *stack)
{
    return text_list_has(c->who->grants->stacks, c->who->grants->n_stacks, stack);
}

/* ---- containers ---- */

/* Puts the task's own container into the path, so that the engine cannot resolve the caller's name
 * to another one. */
static int check_container(struct call *c, struct err *e)
{
    const struct store *s = c->who->store;
    struct arena *a = c->who->arena;
    const char *ref = strcmp(c->name, "{container}") == 0 ? c->open->container : c->name;
    const char *rest = strchr(c->request->path + strlen("/containers/"), '/');
    const Skep__Revision *revision = NULL;
    struct err hidden = { 0 };
    char name[TASK_NAME_CHARS + 1];

    if (exchange_find_task(s, ref, a, &c->task, &hidden) == 0)
        revision = store_task_revision(s, c->task);
    /* A task keeps its revision when an admin moves its service to another stack. */
    const char *stack = revision != NULL ? access_stack_of(s, &c->task->base) : "";

    if (revision == NULL || !is_own(c, stack))
        return err_set(e, ERR_NOT_FOUND, "No such container: %.80s", ref);
    if (c->task->node_id[0] == '\0')
        return err_set(e, ERR_PRECONDITION, "task %.80s is on no node yet", ref);
    const Skep__TaskStatus *status = c->task->status;
    const char *id =
        status != NULL && status->container != NULL ? status->container->container_id : "";

    /* `compose run` attaches before the agent has reported the container's id. */
    task_name(c->task, revision->spec->annotations->name, name);
    c->open->node = c->task->node_id;
    c->open->container = arena_strdup(a, id[0] != '\0' ? id : name);
    c->request->path = arena_printf(a, "/containers/%s%s", c->open->container, rest);
    c->request->stacks = arena_dup(a, &stack, sizeof(stack));
    c->request->n_stacks = 1;
    return 0;
}

static int check_enter(struct call *c, struct err *e)
{
    const struct store *s = c->who->store;
    int rc = check_container(c, e);

    return rc < 0 ? rc
                  : access_check_enter(s, c->who->grants, store_task_revision(s, c->task)->spec, e);
}

static int restrict_ps(struct call *c, struct err *e)
{
    CLEANUP_FREE char *path = ps_args_restrict(c->request->path);

    if (path == NULL)
        return err_set(e, ERR_PERMISSION,
                       "only admins may give these options to ps; use none, -ef or aux");
    c->request->path = arena_strdup(c->who->arena, path);
    return 0;
}

static int check_top(struct call *c, struct err *e)
{
    int rc = check_container(c, e);

    return rc < 0 ? rc : restrict_ps(c, e);
}

/* ---- builds and images ---- */

static bool is_build_tag(const struct call *c, const char *tag)
{
    for (size_t i = 0; i < c->who->grants->n_stacks; i++) {
        const char *start = image_name_build_prefix(c->who->arena, c->who->grants->stacks[i]);

        if (strncmp(tag, start, strlen(start)) == 0 && image_name_local_hex(tag) != NULL)
            return true;
    }
    return false;
}

static bool is_build_option(const struct call *c, const char *key, const char *value)
{
    static const char *const any_value[] = { "buildargs", "dockerfile", "extrahosts", "forcerm",
                                             "labels",    "nocache",    "platform",   "pull",
                                             "q",         "shmsize",    "target" };

    if (TEXT_IS_IN(key, any_value))
        return true;
    if (strcmp(key, "t") == 0)
        return is_build_tag(c, value);
    if (strcmp(key, "networkmode") == 0)
        return value[0] == '\0' || strcmp(value, "default") == 0 || strcmp(value, "none") == 0;
    if (strcmp(key, "version") == 0 || strcmp(key, "rm") == 0)
        return strcmp(value, "1") == 0;
    /* Clients also send the options that are not set. An image in "cachefrom" would enter the
     * cache of other stacks' builds, with whatever history it claims. */
    bool is_limit = strncmp(key, "cpu", 3) == 0 || strncmp(key, "mem", 3) == 0;
    bool is_list = strcmp(key, "ulimits") == 0 || strcmp(key, "cachefrom") == 0;
    bool no_items = is_list && (strcmp(value, "null") == 0 || strcmp(value, "[]") == 0);

    return value[0] == '\0' || no_items || (is_limit && strcmp(value, "0") == 0);
}

/* Allows only the legacy builder, whose options all stand in the query. BuildKit gets its tags and
 * its network in a stream that nobody here reads. */
static int check_build(struct call *c, struct err *e)
{
    if (strchr(c->query, ';') != NULL) /* older engines take it for "&" */
        return refuse(c, e);
    for (const char *at = c->query; at[0] != '\0'; at += 1 + strcspn(at + 1, "&")) {
        size_t key_size = strcspn(at + 1, "=&");
        const char *text = at + 1 + key_size + (at[1 + key_size] == '=');
        CLEANUP_FREE char *key = engine_route_decode(at + 1, key_size);
        CLEANUP_FREE char *value = engine_route_decode(text, strcspn(text, "&"));

        if (key == NULL || value == NULL || !is_build_option(c, key, value))
            return err_set(e, ERR_PERMISSION,
                           "a deployer may not build with this value of \"%.*s\"; use 'ctl compose "
                           "build' without network, tags and ulimits, or ask an admin",
                           (int)MIN(key_size, (size_t)40), at + 1);
    }
    return 0;
}

/* Finds the deployer's image that has this tag on the engines. Another project may have built the
 * same since, and then access_check_image() refuses to tag it. */
static const Skep__Image *own_image(const struct call *c, const char *tag)
{
    const struct store *s = c->who->store;
    const Skep__Image *shared = NULL;
    char local[IMAGE_LOCAL_BYTES_MAX];

    for (const Skep__Image *m = image_first(s); m != NULL; m = image_next(s, m)) {
        image_name_local(m->reference, local);
        if (strcmp(local, tag) != 0)
            continue;
        if (is_own(c, m->stack))
            return m;
        for (size_t i = 0; i < m->n_projects; i++)
            shared = is_own(c, m->projects[i]) ? m : shared;
    }
    return shared;
}

/* A whole id cannot be guessed. The deployer has it from one of its containers. */
static int check_inspect(struct call *c, struct err *e)
{
    bool whole_id = strncmp(c->name, "sha256:", strlen("sha256:")) == 0 &&
                    strlen(c->name) == strlen("sha256:") + IMAGE_HEX_CHARS;

    if (whole_id || is_build_tag(c, c->name) || own_image(c, c->name) != NULL)
        return 0;
    return err_set(e, ERR_NOT_FOUND, "No such image: %.100s", c->name);
}

/* Lets a build's result get the tag of its record, and no other. */
static int check_tag(struct call *c, struct err *e)
{
    static const char repo_key[] = "?repo=", tag_key[] = "&tag=";
    const char *tag = strstr(c->query, tag_key);

    if (!is_build_tag(c, c->name) || strncmp(c->query, repo_key, strlen(repo_key)) != 0 ||
        tag == NULL)
        return refuse(c, e);
    const char *repo = c->query + strlen(repo_key);
    const Skep__Image *image = own_image(
        c, arena_printf(c->who->arena, "%.*s:%s", (int)(tag - repo), repo, tag + strlen(tag_key)));

    return image != NULL ? access_check_image(c->who->store, c->who->grants, image, e)
                         : refuse(c, e);
}

static int check_untag(struct call *c, struct err *e)
{
    return is_build_tag(c, c->name) && c->query[0] == '\0' ? 0 : refuse(c, e);
}

static int check_fetch(struct call *c, struct err *e)
{
    char tag[IMAGE_LOCAL_BYTES_MAX];

    if (strncmp(c->request->path, IMAGE_FETCH_PATH, strlen(IMAGE_FETCH_PATH)) != 0)
        return refuse(c, e);
    const char *reference = c->request->path + strlen(IMAGE_FETCH_PATH);

    if (reference[0] == '\0')
        return 0;
    if (!image_name_is_cluster(reference))
        return refuse(c, e);
    image_name_local(reference, tag);
    return own_image(c, tag) != NULL ? 0 : refuse(c, e);
}

/* ---- volumes and services ---- */

/* Another node may have an unrelated volume of the same name. */
static int check_volume(struct call *c, struct err *e)
{
    const struct store *s = c->who->store;

    EACH_OBJECT (Skep__Volume, v, s, SKEP__KIND__KIND_VOLUME) {
        if (strcmp(object_name(&v->base), c->name) == 0 && is_own(c, v->stack) &&
            v->holder != NULL && strcmp(v->holder->node_id, c->open->node) == 0)
            return 0;
    }
    return refuse(c, e);
}

static int check_service(struct call *c, struct err *e)
{
    CLEANUP_FREE char *id = xstrndup(c->name, strcspn(c->name, "/"));
    const Skep__Service *service = store_service(c->who->store, id);

    return service != NULL && is_own(c, access_stack_label(service->spec->annotations))
               ? 0
               : refuse(c, e);
}

/* `compose up` looks for containers of Docker Compose each time, which is no refusal to record. */
static int hide_containers(struct call *c, struct err *e)
{
    (void)c;
    return err_set(e, ERR_NOT_FOUND,
                   "a deployer sees no list of an engine's containers; use 'ctl compose ps'");
}

/* An archive names its own tags, and claims which layers it has. */
static int refuse_load(struct call *c, struct err *e)
{
    (void)c;
    return err_set(e, ERR_PERMISSION,
                   "a deployer may not load images, because an archive can replace other images; "
                   "use 'ctl compose build' or a registry");
}

/* ---- the list ---- */

#define JSON "application/json"
#define TAR "application/x-tar"

/* clang-format off */
static const struct rule {
    const char *method, *path;
    int (*check)(struct call *c, struct err *e); /* NULL: the manager has nothing to check */
    const char *body;                            /* its type; NULL: there is none */
    bool stream;
} rules[] = {
    { "GET",    "/containers/json",      hide_containers, NULL, false },
    { "GET",    "/containers/*/json",    check_container, NULL, false },
    { "GET",    "/containers/*/logs",    check_container, NULL, false },
    { "GET",    "/containers/*/stats",   check_container, NULL, false },
    { "GET",    "/containers/*/top",     check_top,       NULL, false },
    { "POST",   "/containers/*/wait",    check_container, NULL, false },
    { "POST",   "/containers/*/kill",    check_enter,     NULL, false },
    { "POST",   "/containers/*/resize",  check_enter,     NULL, false },
    { "POST",   "/containers/*/attach",  check_enter,     NULL, true },
    { "POST",   FORWARD_ROUTE,           check_enter,     NULL, true },
    { "HEAD",   "/containers/*/archive", check_enter,     NULL, false },
    { "GET",    "/containers/*/archive", check_enter,     NULL, false },
    { "PUT",    "/containers/*/archive", check_enter,     TAR,  false },
    /* The agent checks an exec's body and its id (agentd/exchange/core/execs.h). */
    { "POST",   "/containers/*/exec",    check_enter,     JSON, false },
    { "POST",   "/exec/*/start",         NULL,            JSON, true },
    { "POST",   "/exec/*/resize",        NULL,            NULL, false },
    { "GET",    "/exec/*/json",          NULL,            NULL, false },
    { "POST",   "/build",                check_build,     TAR,  false },
    { "POST",   "/images/load",          refuse_load,     NULL, false },
    { "GET",    "/images/**/json",       check_inspect,   NULL, false },
    { "POST",   "/images/**/tag",        check_tag,       NULL, false },
    { "DELETE", "/images/**",            check_untag,     NULL, false },
    { "POST",   "/skep/images/fetch",    check_fetch,     NULL, false },
    { "GET",    "/distribution/**/json", NULL,            NULL, false },
    { "GET",    "/volumes/*",            check_volume,    NULL, false },
    { "DELETE", "/volumes/*",            check_volume,    NULL, false },
    { "GET",    "/skep/services/**",     check_service,   NULL, false },
    { "GET",    "/skep/reach/**",        check_service,   NULL, false },
    { "POST",   "/skep/checks/**",       check_service,   NULL, false },
    { "GET",    "/version",              NULL,            NULL, false },
};
/* clang-format on */

/* Sets the body's type, because the engine lets a form override the query that was checked. */
static void copy_headers(struct call *c, const char *body)
{
    const Skep__ExchangeRequest *from = c->open->request;
    Skep__ExchangeRequest *to = c->request;

    to->has_body = from->has_body && body != NULL;
    to->headers = arena_array(c->who->arena, from->n_headers + 1, sizeof(Skep__ExchangeHeader *));
    for (size_t i = 0; i < from->n_headers; i++) {
        const char *name = from->headers[i]->name;

        if (strncasecmp(name, "X-", 2) == 0 ||
            (to->has_body && strcasecmp(name, "Content-Length") == 0))
            to->headers[to->n_headers++] = from->headers[i];
    }
    if (!to->has_body)
        return;
    Skep__ExchangeHeader *type = MESSAGE_NEW(c->who->arena, exchange_header);

    type->name = arena_strdup(c->who->arena, "Content-Type");
    type->value = arena_strdup(c->who->arena, body);
    to->headers[to->n_headers++] = type;
}

static int check_deployer(struct call *c, struct err *e)
{
    const Skep__Grants *grants = c->who->grants;

    /* Without stacks, the agent would take the call for an admin's. */
    if (grants->n_stacks == 0)
        return refuse(c, e);
    if (c->open->lookup_image[0] != '\0' && !access_has_repository(grants, c->open->lookup_image))
        c->open->lookup_image = arena_strdup(c->who->arena, ""); /* asks without the login */
    c->request->stacks = grants->stacks;
    c->request->n_stacks = grants->n_stacks;
    for (const struct rule *r = rules; r < rules + ARRAY_LEN(rules); r++) {
        CLEANUP_FREE char *name = engine_route_match(r->path, c->request->path);

        if (name == NULL || strcmp(r->method, c->request->method) != 0)
            continue;
        c->name = arena_strdup(c->who->arena, name);
        c->request->upgrade = r->stream && c->open->request->upgrade;
        copy_headers(c, r->body);
        int rc = r->check != NULL ? r->check(c, e) : 0;

        /* The container would be put into the path after the checks. */
        return rc == 0 && c->task == NULL && c->open->container[0] != '\0' ? refuse(c, e) : rc;
    }
    return refuse(c, e);
}

static int check_viewer(struct call *c, struct err *e)
{
    enum engine_read reads = engine_route_reads(c->request->method, c->request->path);
    /* Beside a node, the container's name would be put into the path as it is. */
    bool unresolved = c->open->node[0] != '\0' && c->open->container[0] != '\0';

    if (reads == ENGINE_READ_NO || unresolved || c->open->lookup_image[0] != '\0')
        return refuse(c, e);
    copy_headers(c, NULL);
    return reads == ENGINE_READ_PS ? restrict_ps(c, e) : 0;
}

/* A deployer may fill and compare the volumes of its projects' folders, which its containers can
 * write anyway.
 */
static int check_archive(struct call *c, struct err *e)
{
    const struct scope scope = { .store = c->who->store, .grants = c->who->grants };
    const Skep__ExchangeArchive *asked = c->open->request->archive;

    /* `compose up` looks for data on the hosts, which is no refusal to record. */
    if (scope.grants != NULL && !asked->restore && asked->host_path[0] != '\0')
        return err_set(e, ERR_NOT_FOUND, "a deployer sees no folders of a host");
    if (scope.grants == NULL || !(asked->restore || asked->digest) || asked->host_path[0] != '\0' ||
        c->open->container[0] != '\0' || c->open->lookup_image[0] != '\0' ||
        asked->snapshot != NULL || !scope_has_folder(&scope, asked->volume))
        return err_set(e, ERR_PERMISSION,
                       "only admins may back up and restore volumes, or read a host's folders");
    c->request->method = arena_strdup(c->who->arena, "POST");
    c->request->path = arena_strdup(c->who->arena, "/skep/volume-archive");
    c->request->has_body = asked->restore;
    c->request->stacks = scope.grants->stacks;
    c->request->n_stacks = scope.grants->n_stacks;
    c->request->archive = MESSAGE_NEW(c->who->arena, exchange_archive);
    c->request->archive->volume = asked->volume;
    c->request->archive->restore = asked->restore;
    c->request->archive->digest = asked->digest;
    c->request->archive->replace = asked->replace;
    return 0;
}

int access_open_exchange(const struct engine_access *who, Skep__ExchangeOpenRequest *req,
                         struct exchange_target *ret, struct err *e)
{
    struct call c = { .who = who, .open = req };

    *ret = (struct exchange_target){ .container_id = "", .task_id = "" };
    if (req->request == NULL || strlen(req->request->path) > EXCHANGE_HEAD_BYTES_MAX)
        return err_set(e, ERR_INVALID, "request: needs a path of at most %d bytes",
                       EXCHANGE_HEAD_BYTES_MAX);
    /* Starts from an empty request, so that no field passes that is unknown here. */
    c.request = MESSAGE_NEW(who->arena, exchange_request);
    c.request->method = req->request->method;
    c.request->path = req->request->path;
    c.query = c.request->path + strcspn(c.request->path, "?");
    int rc = req->request->archive != NULL ? check_archive(&c, e)
             : who->grants != NULL         ? check_deployer(&c, e)
                                           : check_viewer(&c, e);

    if (rc == 0)
        rc = exchange_find(who->store, req, who->arena, ret, e);
    if (c.task != NULL)
        ret->task_id = c.task->id;
    if (rc < 0)
        return rc;
    /* An older agent would answer with the volume's archive. */
    bool asks_digest = c.request->archive != NULL && c.request->archive->digest;

    if (who->grants != NULL && level_of_node(ret->node) < (asks_digest ? LEVEL_7 : LEVEL_5))
        return err_set(
            e, ERR_PERMISSION,
            "node %.80s: its agent is too old to restrict a deployer's calls; upgrade it",
            object_name(&ret->node->base));
    req->request = c.request;
    return 0;
}
