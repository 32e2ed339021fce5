/* Implements `ctl import`: recreates the objects that `docker … inspect` printed for another swarm.
 * Networks and configs come first; services are linked to them by name, because ids are valid only
 * in the source swarm. */
#include <string.h>
#include <unistd.h>

#include "common/base64.h"
#include "common/buf.h"
#include "common/saved_text.h"
#include "ctl/cmd/node/node.h"
#include "ctl/ops/file_object.h"
#include "ctl/json/json.h"
#include "ctl/model/https.h"
#include "ctl/client/objects.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/network.h"
#include "ctl/ops/service.h"
#include "ctl/spec/content_trust.h"

enum { INPUT_BYTES_MAX = 64 << 20 };

enum kind { NETWORK, SECRET, CONFIG, SERVICE, KINDS, NODE, UNKNOWN };

static const char *const words[KINDS] = { "network", "secret", "config", "service" };

struct import {
    struct ctl *c;
    json_t *objects; /* all input objects, in one array */
    bool dry;
};

/* ---- reading ---- */

static enum kind kind_of(const json_t *o)
{
    const json_t *spec = json_member(o, "Spec");

    if (json_member(spec, "TaskTemplate") != NULL)
        return SERVICE;
    if (json_member(spec, "Role") != NULL)
        return NODE;
    if (json_member(spec, "Data") != NULL)
        return CONFIG;
    if (json_member(spec, "Name") != NULL)
        return SECRET;
    return json_member(o, "Driver") != NULL && json_member(o, "Scope") != NULL ? NETWORK : UNKNOWN;
}

static const char *text_of(const json_t *o, const char *key)
{
    const char *text = json_string_value(json_member(o, key));

    return text != NULL ? text : "";
}

static const char *name_of(const json_t *o)
{
    return text_of(kind_of(o) == NETWORK ? o : json_member(o, "Spec"), "Name");
}

/* Describes a syntax error in the JSON value that begins at text[start]. */
static int refuse_syntax(const char *text, size_t start, const json_error_t *why, struct err *e)
{
    size_t end = MIN(start + (size_t)MAX(why->position, 1) - 1, strlen(text)), line = 1;

    for (size_t i = 0; i < end; i++)
        line += text[i] == '\n' || (text[i] == '\r' && text[i + 1] != '\n');
    const char *hint = saved_text_line_hint(text, strlen(text), line);

    if (hint[0] == '\0' || hint == saved_text_tab_hint) /* JSON may be indented with tabs */
        hint = "; this reads what docker inspect prints";
    return err_set(e, ERR_INVALID, "line %zu: %.120s%s", line, why->text, hint);
}

/* Reads all JSON values of the input, which may hold the arrays of several inspect commands. */
static int read_all(struct import *im, const char *text, struct err *e)
{
    size_t size = strlen(text), at = 0;
    json_error_t why;

    while ((at += strspn(text + at, " \t\r\n")) < size) {
        json_t *part = json_loadb(text + at, size - at, JSON_DISABLE_EOF_CHECK, &why);

        if (part == NULL)
            return refuse_syntax(text, at, &why, e);
        if (json_is_array(part))
            (void)json_array_extend(im->objects, part);
        else
            (void)json_array_append(im->objects, part);
        json_decref(part);
        at += (size_t)why.position;
    }
    if (json_array_size(im->objects) == 0)
        return err_set(e, ERR_INVALID,
                       "the input has no objects; check that docker inspect succeeded");
    return 0;
}

static int read_input(struct import *im, const char *path, struct err *e)
{
    CLEANUP_BUF struct buf b = BUF_INIT(INPUT_BYTES_MAX);
    const char *text = "";
    int rc =
        strcmp(path, "-") == 0 ? buf_read_all(&b, STDIN_FILENO, e) : buf_read_file(&b, path, e);

    if (rc == -ERR_TOO_BIG)
        return err_set(e, ERR_TOO_BIG, "the input is larger than %d MB; import it in parts",
                       INPUT_BYTES_MAX >> 20);
    if (rc == 0)
        rc = saved_text_decode(&im->c->arena, b.data, b.size, &text, e);
    return rc < 0 ? rc : read_all(im, text, e);
}

/* Returns the name of the source swarm's network with this id, or NULL. */
static const char *network_name(const struct import *im, const char *id)
{
    const json_t *o;
    size_t i;

    json_array_foreach(im->objects, i, o)
    {
        if (kind_of(o) == NETWORK && strcmp(text_of(o, "Id"), id) == 0)
            return text_of(o, "Name");
    }
    return NULL;
}

static bool comes_too(const struct import *im, enum kind kind, const char *name)
{
    const json_t *o;
    size_t i;

    json_array_foreach(im->objects, i, o)
    {
        if (kind_of(o) == kind && strcmp(name_of(o), name) == 0)
            return true;
    }
    return false;
}

/* ---- what services refer to ---- */

/* Maps a network of the source swarm to its id here. *ret is "" for a network that a dry run has
 * not created. */
static int find_network(struct import *im, const char *target, const char **ret, struct err *e)
{
    const char *name = network_name(im, target);
    Skep__Network *n = NULL;
    int rc;

    *ret = "";
    if (name == NULL)
        name = target; /* very old services store names instead of ids */
    rc = network_get(ctl_context(im->c), name, &n, e);
    if (rc == 0)
        *ret = n->id;
    if (rc != -ERR_NOT_FOUND)
        return rc;
    if (im->dry && comes_too(im, NETWORK, name))
        return 0;
    return err_set(e, ERR_NOT_FOUND,
                   "network %.120s is neither here nor in the input: add the output of docker "
                   "network inspect %.120s",
                   name, name);
}

static int put_networks(struct import *im, json_t *task, struct err *e)
{
    json_t *attachment;
    size_t i;

    json_array_foreach(json_member(task, "Networks"), i, attachment)
    {
        const char *id;
        int rc = find_network(im, text_of(attachment, "Target"), &id, e);

        if (rc < 0)
            return rc;
        (void)json_string_set(json_member(attachment, "Target"), id);
    }
    return 0;
}

static int put_files(struct import *im, json_t *task, enum kind kind, struct err *e)
{
    bool secret = kind == SECRET;
    const json_t *container = json_member(task, "ContainerSpec");
    json_t *file;
    size_t i;

    json_array_foreach(json_member(container, secret ? "Secrets" : "Configs"), i, file)
    {
        const char *name = text_of(file, secret ? "SecretName" : "ConfigName");
        struct file_object f = { .id = "" };
        int rc = file_object_get(ctl_context(im->c),
                                 secret ? SKEP__KIND__KIND_SECRET : SKEP__KIND__KIND_CONFIG, name,
                                 &f, e);

        if (rc == -ERR_NOT_FOUND && (secret || !im->dry || !comes_too(im, kind, name)))
            return err_set(e, ERR_NOT_FOUND, "%s %.120s is not here: ctl %s create %.120s FILE",
                           words[kind], name, words[kind], name);
        if (rc < 0 && rc != -ERR_NOT_FOUND)
            return rc;
        (void)json_object_set_new(file, secret ? "SecretID" : "ConfigID", json_string(f.id));
    }
    return 0;
}

/* ---- making ---- */

static int make_network(struct import *im, json_t *o, struct err *e)
{
    /* These describe the network's state in the source swarm. Engines show EnableIPv4 as false for
     * networks that are not present on their host. */
    static const char *const state[] = { "Created",        "Containers",      "Peers",
                                         "Services",       "Status",          "Error",
                                         "Warning",        "FullnessPercent", "EnableIPv4",
                                         "EncryptionPorts" };
    const Skep__Network *n;
    Skep__NetworkSpec spec;

    for (size_t i = 0; i < ARRAY_LEN(state); i++)
        (void)json_object_del(o, state[i]);
    /* Drops the source swarm's VXLAN id: both swarms may run on the same hosts. */
    (void)json_object_del(json_member(o, "Options"),
                          "com.docker.network.driver.overlay.vxlanid_list");
    skep__network_spec__init(&spec);
    int rc = json_read_network_spec(&im->c->arena, o, &spec, e);

    if (rc == 0)
        rc = json_check_network_spec(o, e);
    return rc < 0 || im->dry ? rc : network_send_create(ctl_context(im->c), &spec, &n, e);
}

static int make_config(struct import *im, json_t *o, struct err *e)
{
    struct arena *a = &im->c->arena;
    const json_t *spec = json_member(o, "Spec");
    struct file_object f = { .kind = SKEP__KIND__KIND_CONFIG };
    const char *id;

    f.template_driver = arena_strdup(a, text_of(json_member(spec, "Templating"), "Name"));
    f.data.data = (uint8_t *)base64_decode(a, text_of(spec, "Data"), &f.data.len);
    if (f.data.data == NULL)
        return err_set(e, ERR_INVALID, "Data is not base64");
    int rc = json_read_annotations(a, spec, &f.annotations, e);

    if (rc == 0)
        rc = json_check_file_spec(spec, e);
    return rc < 0 || im->dry ? rc : file_object_create(ctl_context(im->c), &f, &id, e);
}

static int make_service(struct import *im, json_t *o, struct err *e)
{
    json_t *spec = json_member(o, "Spec"), *task = json_member(spec, "TaskTemplate");
    Skep__ServiceSpec s;
    Skep__Service *made;

    json_move_networks(spec);
    int rc = put_networks(im, task, e);

    if (rc == 0)
        rc = put_files(im, task, SECRET, e);
    if (rc == 0)
        rc = put_files(im, task, CONFIG, e);
    skep__service_spec__init(&s);
    if (rc == 0)
        rc = json_read_service_spec(&im->c->arena, spec, &s, e);
    if (rc == 0)
        rc = https_follow_labels(&im->c->arena, NULL, &s, e);
    if (rc == 0 && s.task != NULL && s.task->container != NULL)
        rc = content_trust_check(s.task->container->image, e);
    return rc < 0 || im->dry ? rc : service_send_create(ctl_context(im->c), &s, &made, e);
}

/* Looks for an object of exactly this name: the getters also match the start of an id. */
static int look_up(struct import *im, enum kind kind, const char *name, struct err *e)
{
    struct file_object f = { 0 };
    Skep__Network *n = NULL;
    Skep__Service *s = NULL;
    const Skep__Annotations *found;
    int rc;

    if (kind == NETWORK)
        rc = network_get(ctl_context(im->c), name, &n, e);
    else if (kind == SERVICE)
        rc = service_get(ctl_context(im->c), name, &s, e);
    else
        rc = file_object_get(ctl_context(im->c),
                             kind == SECRET ? SKEP__KIND__KIND_SECRET : SKEP__KIND__KIND_CONFIG,
                             name, &f, e);
    if (rc < 0)
        return rc;
    found = n != NULL ? n->spec->annotations : s != NULL ? s->spec->annotations : f.annotations;
    return found != NULL && strcmp(found->name, name) == 0 ? 0 : -ERR_NOT_FOUND;
}

/* Tells whether to skip a network: every swarm has its own ingress network, and every host its own
 * local networks. */
static bool is_given(enum kind kind, const json_t *o)
{
    return kind == NETWORK &&
           (json_is_true(json_member(o, "Ingress")) || strcmp(text_of(o, "Scope"), "swarm") != 0);
}

/* Creates an object unless it exists. Returns the exit status. */
static int import_one(struct import *im, enum kind kind, json_t *o)
{
    static int (*const make[KINDS])(struct import *, json_t *, struct err *) = {
        [NETWORK] = make_network, [CONFIG] = make_config, [SERVICE] = make_service
    };
    struct ctl *c = im->c;
    const char *name = name_of(o);
    struct err e = { 0 };
    int rc;

    if (is_given(kind, o))
        return 0;
    rc = look_up(im, kind, name, &e);
    if (rc == 0) {
        (void)fprintf(c->out, "%s %s is here already\n", words[kind], name);
        return 0;
    }
    if (rc != -ERR_NOT_FOUND)
        return ctl_error(c, rc, &e);
    if (kind == SECRET)
        return ctl_fail(c,
                        "secret %s: Docker does not give its data away: ctl secret create %s FILE",
                        name, name);
    e = (struct err){ 0 };
    rc = make[kind](im, o, &e);
    if (rc < 0)
        return ctl_fail(c, "%s %s: %s", words[kind], name, err_message(&e, rc));
    (void)fprintf(c->out, "%s %s %s\n", words[kind], name,
                  im->dry ? "would be created" : "created");
    return 0;
}

/* Copies a node's labels to the node with the same host name. Returns the exit status. */
static int import_labels(struct import *im, const json_t *o)
{
    const char *name = text_of(json_member(o, "Description"), "Hostname");
    const json_t *labels = json_member(json_member(o, "Spec"), "Labels");
    struct ctl *c = im->c;
    Skep__Node *n = NULL;
    struct err e = { 0 };
    int rc;

    if (json_object_size(labels) == 0)
        return 0;
    rc = im->dry ? node_get(ctl_context(c), name, &n, &e) : node_add_labels(c, name, labels, &e);
    if (rc == -ERR_NOT_FOUND)
        return ctl_fail(c, "node %s is not here: its labels can come when it has joined", name);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fprintf(c->out, "labels of node %s %s\n", name,
                  im->dry   ? "would be added"
                  : rc == 0 ? "added"
                            : "are here already");
    return 0;
}

static int import_run(struct ctl *c)
{
    struct import im = { .c = c, .dry = flags_bool(c->flags, "dry-run") };
    struct err e = { 0 };
    json_t *o;
    size_t i;
    int status = 0, rc;

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    im.objects = json_array();
    rc = read_input(&im, flags_arg(c->flags, 0), &e);
    if (rc < 0)
        status = ctl_error(c, rc, &e);
    for (enum kind kind = NETWORK; kind < KINDS && rc == 0; kind++) {
        json_array_foreach(im.objects, i, o)
        {
            if (kind_of(o) == kind)
                status |= import_one(&im, kind, o);
        }
    }
    json_array_foreach(im.objects, i, o)
    {
        if (rc == 0 && kind_of(o) == NODE)
            status |= import_labels(&im, o);
        if (rc == 0 && kind_of(o) == UNKNOWN)
            status |=
                ctl_fail(c, "object %zu is no service, network, config, secret or node", i + 1);
    }
    json_decref(im.objects);
    return status;
}

/* clang-format off */
const struct cmd command_import = {
    .name = "import", .run = import_run, .own_dry_run = true, ARGS(1, 1, "FILE|-"),
    .summary = "Create what docker inspect shows of another swarm",
    .details = "Reads the output of docker network, config, secret, service and node inspect, also one behind the "
               "other, and creates the same networks, configs and services here; nodes get the labels that they had. "
               "What is here already, by name, stays as it is. Docker does not give the data of secrets away: those "
               "that are missing are named.",
    .examples = EXAMPLE("Copy all networks, configs and services",
                        "{ docker network inspect $(docker network ls -q); docker config inspect $(docker config ls -q); "
                        "docker service inspect $(docker service ls -q); } | ctl import -"),
    OPTIONS(BOOL("dry-run", 0, "Only tell what would be created, and what is missing")),
};
/* clang-format on */
