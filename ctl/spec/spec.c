#include "ctl/spec/spec.h"

#include <unistd.h>

#include "common/buf.h"
#include "common/saved_text.h"
#include "ctl/client/objects.h"
#include "ctl/model/edit.h"
#include "ctl/model/specs.h"

#define ENSURE(a, field, Type, init)                                                               \
    do {                                                                                           \
        if ((field) == NULL) {                                                                     \
            (field) = ARENA_NEW((a), Type);                                                        \
            init(field);                                                                           \
        }                                                                                          \
    } while (0)

static bool given(struct ctl *c, const char *flag)
{
    return flags_given(c->flags, flag);
}

void spec_fill(struct arena *a, Skep__ServiceSpec *s)
{
    ENSURE(a, s->annotations, Skep__Annotations, skep__annotations__init);
    ENSURE(a, s->task, Skep__TaskSpec, skep__task_spec__init);
    if (s->task->container == NULL) {
        ENSURE(a, s->task->container, Skep__ContainerSpec, skep__container_spec__init);
        s->task->container->stop_grace_period = SPEC_STOP_GRACE_NS;
    }
    ENSURE(a, s->task->resources, Skep__ResourceRequirements, skep__resource_requirements__init);
    ENSURE(a, s->task->resources->limits, Skep__Resources, skep__resources__init);
    ENSURE(a, s->task->resources->reservations, Skep__Resources, skep__resources__init);
    ENSURE(a, s->task->placement, Skep__Placement, skep__placement__init);
    ENSURE(a, s->endpoint, Skep__EndpointSpec, skep__endpoint_spec__init);
}

int spec_env(struct ctl *c, struct strings *env, struct err *e)
{
    int rc;

    for (size_t i = 0; i < flags_list_count(c->flags, "env-file"); i++) {
        CLEANUP_BUF struct buf b = BUF_INIT(PARSE_FILE_BYTES_MAX);
        const char *path = flags_list_at(c->flags, "env-file", i);
        const char *text = "";

        rc = buf_read_file(&b, path, e);
        if (rc < 0)
            return rc;
        rc = saved_text_decode(&c->arena, b.data, b.size, &text, e);
        if (rc == 0)
            rc = parse_env_file(&c->arena, text, getenv, env, e);
        if (rc < 0)
            return err_wrap(e, rc, "env file %s", path);
    }
    for (size_t i = 0; i < flags_list_count(c->flags, "env"); i++) {
        const char *value = flags_list_at(c->flags, "env", i);

        if (parse_env(&c->arena, value, getenv, env, e) < 0) {
            c->bad_flag = "env";
            c->bad_value = value;
            return -ERR_INVALID;
        }
    }
    return 0;
}

/* ---- the callbacks of struct edit ---- */

static int read_env(void *ctx, struct strings *env, struct err *e)
{
    return spec_env(ctx, env, e);
}

static int find_network(void *ctx, const char *ref, const char **ret_id, struct err *e)
{
    struct ctl *c = ctx;
    Skep__Object *o = NULL;
    int rc =
        c->client != NULL ? object_get(ctl_context(c), SKEP__KIND__KIND_NETWORK, ref, &o, e) : 0;

    if (rc == 0 && o != NULL && o->object_case == SKEP__OBJECT__OBJECT_NETWORK)
        *ret_id = o->network->id;
    return rc;
}

static int read_registry_auth(void *ctx, const char *image, const char **ret, struct err *e)
{
    return registry_auth_read(ctx, image, ret, e);
}

enum { JSON_FILE_BYTES_MAX = 1 << 20 };

static int read_json_file(void *ctx, const char *path, const char **ret, struct err *e)
{
    struct buf text = BUF_INIT(JSON_FILE_BYTES_MAX);
    json_error_t error;
    int rc = buf_read_file(&text, path, e);
    json_t *o = rc == 0 ? json_loadb((const char *)text.data, text.size, 0, &error) : NULL;

    buf_deinit(&text);
    if (o == NULL)
        return rc < 0 ? rc : err_set(e, ERR_INVALID, "%s:%d: %s", path, error.line, error.text);
    CLEANUP_FREE char *compact = json_dumps(o, JSON_COMPACT);

    json_decref(o);
    *ret = arena_strdup(&((struct ctl *)ctx)->arena, compact);
    return 0;
}

static void warn(void *ctx, const char *text)
{
    (void)fprintf(((struct ctl *)ctx)->err, "Warning: %s\n", text);
}

/* ---- whole specs ---- */

/* Checks the rules between options and the service's mode. */
static int check_mode(struct ctl *c, const Skep__ServiceSpec *s, struct err *e)
{
    bool counted = s->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED ||
                   s->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB;

    if (given(c, "replicas") && !counted)
        return err_set(e, ERR_INVALID,
                       "replicas can only be used with replicated or replicated-job mode");
    if (given(c, "replicas-max-per-node") && !counted)
        return err_set(e, ERR_INVALID,
                       "replicas-max-per-node can only be used with replicated or "
                       "replicated-job mode");
    if (given(c, "max-concurrent") && s->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB)
        return err_set(e, ERR_INVALID, "max-concurrent can only be used with replicated-job mode");
    for (size_t i = 0;
         s->endpoint->mode == SKEP__ENDPOINT_MODE__ENDPOINT_DNSRR && i < s->endpoint->n_ports;
         i++) {
        if (s->endpoint->ports[i]->publish_mode == SKEP__PUBLISH_MODE__PUBLISH_INGRESS)
            return err_set(
                e, ERR_INVALID,
                "port published with ingress mode can't be used with dnsrr mode; publish "
                "%u with mode=host or use --endpoint-mode vip",
                s->endpoint->ports[i]->target_port);
    }
    return 0;
}

static int apply_options(struct ctl *c, Skep__ServiceSpec *s, bool update, struct err *e)
{
    char cwd[4096];
    struct edit edit = { .arena = &c->arena,
                         .flags = c->flags,
                         .update = update,
                         .spec = s,
                         .cwd = getcwd(cwd, sizeof(cwd)) != NULL ? cwd : "",
                         .getenv = getenv,
                         .ctx = c,
                         .read_env = read_env,
                         .find_network = find_network,
                         .read_registry_auth = read_registry_auth,
                         .read_json_file = read_json_file,
                         .warn = warn };
    int rc = edit_fields(&edit, service_spec_fields, &s->base, e);

    if (edit.bad_flag != NULL) {
        c->bad_flag = edit.bad_flag;
        c->bad_value = edit.bad_value;
    }
    return rc < 0 ? rc : check_mode(c, s, e);
}

int spec_update(struct ctl *c, Skep__ServiceSpec *s, struct err *e)
{
    spec_fill(&c->arena, s);
    return apply_options(c, s, true, e);
}

static int set_image_and_args(struct ctl *c, Skep__ContainerSpec *k, struct err *e)
{
    const char *image;
    int rc = parse_image(&c->arena, flags_arg(c->flags, 0), &image, e);

    if (rc < 0)
        return rc;
    k->image = arena_strdup(&c->arena, image);
    for (int i = 1; i < flags_arg_count(c->flags); i++)
        LIST_ADD(&c->arena, k->n_args, k->args, arena_strdup(&c->arena, flags_arg(c->flags, i)));
    return 0;
}

int spec_create(struct ctl *c, Skep__ServiceSpec **ret, struct err *e)
{
    Skep__ServiceSpec *s = MESSAGE_NEW(&c->arena, service_spec);

    spec_fill(&c->arena, s);
    int rc = set_image_and_args(c, s->task->container, e);

    if (rc == 0)
        rc = apply_options(c, s, false, e);
    if (rc == 0)
        *ret = s;
    return rc;
}
