/* Implements service create, update, rollback and scale: makes the change, then shows its
 * progress. */
#include <inttypes.h>
#include <string.h>

#include "common/text.h"
#include "common/text_match.h"
#include "ctl/spec/content_trust.h"
#include "ctl/spec/image.h"
#include "ctl/client/objects.h"
#include "ctl/show/progress.h"
#include "ctl/spec/spec.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/history.h"
#include "ctl/ops/promote.h"
#include "ctl/ops/service.h"
#include "ctl/stack/mirrors.h"

enum { CONFLICT_RETRIES = 10 };

/* ---- create ---- */

static int service_create(struct ctl *c)
{
    struct images images = { 0 };
    const struct image *image = NULL;
    Skep__ServiceSpec *spec = NULL;
    Skep__Service *service = NULL;
    struct progress_options o = { .quiet = flags_bool(c->flags, "quiet"),
                                  .awaits_rules = true,
                                  .timeout_ns = flags_duration(c->flags, "wait-timeout") };
    struct err e = { 0 };
    int rc = spec_create(c, &spec, &e);

    if (rc == 0)
        rc = content_trust_check(spec->task->container->image, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    if (!flags_bool(c->flags, "no-resolve-image"))
        image = image_resolve(&images, c, spec->task->container);
    if (image != NULL)
        image_put(image, &c->arena, spec->task);
    rc = service_send_create(ctl_context(c), spec, &service, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fprintf(c->out, "%s\n", service->id);
    if (flags_bool(c->flags, "detach"))
        return 0;
    o.service_id = service->id;
    o.made = service;
    o.ref = spec->annotations->name;
    return progress_wait(c, &o);
}

/* ---- update ---- */

/* Changes the spec of a service that was just read. Returns 1 if nothing is to be sent. */
typedef int spec_change_fn(struct ctl *c, const Skep__Service *s, const void *arg, struct err *e);

/* Reads, changes and writes a service; when somebody else wrote in between, the change is made
 * again on what is there now. *ret is the service as read last. */
static int change_service(struct ctl *c, const char *ref, spec_change_fn *change, const void *arg,
                          Skep__Service **ret)
{
    struct err e = { 0 };

    for (int attempt = 0;; attempt++) {
        int rc = service_get(ctl_context(c), ref, ret, &e);

        if (rc == 0)
            rc = change(c, *ret, arg, &e);
        if (rc == 0)
            rc = service_send_spec(ctl_context(c), *ret, &e);
        if (rc == -ERR_CONFLICT && attempt < CONFLICT_RETRIES)
            continue;
        return rc < 0 ? ctl_error(c, rc, &e) : 0;
    }
}

/* Returns the notice for a rollback that passes over a scaling, or "". Docker undoes the scaling
 * instead, so a script may not expect another release. */
static const char *release_notice(struct ctl *c, const Skep__Service *s)
{
    const Skep__History *h = NULL;
    const Skep__HistoryEntry *to = NULL;
    struct err ignored = { 0 }; /* a cluster without histories undoes the scaling */

    if (s->previous_spec == NULL ||
        history_get(ctl_context(c), HISTORY_OF_SERVICE, s->id, &h, &ignored) < 0)
        return "";
    for (size_t i = 0; i < h->n_entries; i++) {
        if (h->entries[i]->members[0]->spec_version <= s->previous_spec_version)
            to = h->entries[i];
    }
    if (to == NULL || !history_skips_scaling(h, to))
        return "";
    const char *image = s->previous_spec->task->container->image;

    return arena_printf(&c->arena,
                        "The rollback keeps the scaling, and returns to the release of revision "
                        "%" PRIu64 " (%.*s). To undo only the scaling, run 'ctl service rollback "
                        "--to %" PRIu64 " %s'.\n",
                        to->number, (int)strcspn(image, "@"), image,
                        h->entries[h->n_entries - 2]->number, service_name(s));
}

static int roll_back(struct ctl *c, const char *ref, struct keep keep, Skep__Service **ret)
{
    struct err e = { 0 };
    int rc = service_get(ctl_context(c), ref, ret, &e);
    const char *notice = rc == 0 ? release_notice(c, *ret) : "";

    if (rc == 0)
        rc = service_send_rollback(ctl_context(c), *ret, keep, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fputs(notice, c->err);
    return 0;
}

static int roll_back_to(struct ctl *c, const char *ref, struct keep keep, Skep__Service **ret)
{
    const Skep__History *h = NULL;
    const Skep__HistoryEntry *to = NULL;
    struct err e = { 0 };
    int rc = service_get(ctl_context(c), ref, ret, &e);

    if (rc == 0)
        rc = history_get(ctl_context(c), HISTORY_OF_SERVICE, (*ret)->id, &h, &e);
    if (rc == 0)
        rc = history_find(h, flags_string(c->flags, "to"), &to, &e);
    if (rc == 0)
        rc = history_send_rollback(ctl_context(c), h, to, keep, &e);
    return rc < 0 ? ctl_error(c, rc, &e) : 0;
}

/* Tells whether another change than this one was asked for; flags of the display are none. */
static bool other_flags(struct ctl *c, const char *change)
{
    static const char *const harmless[] = { "yes",     "detach",      "detailed-exit-code",
                                            "dry-run", "format",      "progress",
                                            "quiet",   "wait-timeout" };
    bool other = false;

    for (const struct flag *f = c->cmd->flags; f->name != NULL; f++) {
        other |= flags_given(c->flags, f->name) && strcmp(f->name, change) != 0 &&
                 !TEXT_IS_IN(f->name, harmless);
    }
    return other;
}

/* arg: the image with its digest, NULL = as typed. */
static int change_by_flags(struct ctl *c, const Skep__Service *s, const void *arg, struct err *e)
{
    if (flags_given(c->flags, "replicas") && !other_flags(c, "replicas") &&
        service_scale_would_resume(s, flags_u64(c->flags, "replicas")))
        return 1;
    int rc = spec_update(c, s->spec, e);

    if (rc == 0 && arg != NULL)
        image_put(arg, &c->arena, s->spec->task);
    return rc;
}

/* Resolves --image to its current digest: a tag that was pushed again is a change. Returns NULL
 * when the flag was not given or the image cannot be resolved. */
static const struct image *new_image(struct ctl *c)
{
    Skep__ContainerSpec k = SKEP__CONTAINER_SPEC__INIT;
    struct images images = { 0 };
    Skep__Service *service;
    const char *image;
    struct err e = { 0 };

    if (!flags_given(c->flags, "image") || flags_bool(c->flags, "no-resolve-image") ||
        parse_image(&c->arena, flags_string(c->flags, "image"), &image, &e) < 0 ||
        service_get(ctl_context(c), flags_arg(c->flags, 0), &service, &e) < 0)
        return NULL; /* change_service() reports the error */
    k.image = arena_strdup(&c->arena, image);
    return image_resolve(&images, c, &k);
}

static int service_update(struct ctl *c)
{
    const char *ref = flags_arg(c->flags, 0);
    bool rollback = flags_bool(c->flags, "rollback");
    struct progress_options o = { .ref = ref,
                                  .quiet = flags_bool(c->flags, "quiet"),
                                  .rollback_asked = rollback,
                                  .awaits_rules = true,
                                  .timeout_ns = flags_duration(c->flags, "wait-timeout") };
    Skep__Service *service = NULL;
    struct err e = { 0 };
    int status;

    if (rollback && other_flags(c, "rollback"))
        return ctl_fail(c, "other flags may not be combined with --rollback");
    if (flags_given(c->flags, "image") &&
        content_trust_check(flags_string(c->flags, "image"), &e) < 0)
        return ctl_fail(c, "%s", e.message);
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    status = rollback ? roll_back(c, ref, (struct keep){ 0 }, &service)
                      : change_service(c, ref, change_by_flags, new_image(c), &service);
    if (status != 0)
        return status;
    (void)fprintf(c->out, "%s\n", ref);
    if (flags_bool(c->flags, "detach"))
        return 0;
    o.service_id = service->id;
    o.made = service;
    o.before = flags_given(c->flags, "replicas") ? service : NULL;
    /* A move restarts the tasks, so it is awaited before them. */
    if (flags_given(c->flags, "volume-mirror")) {
        o.changed_ms = client_now_ms(c->client);
        int rc = stack_mirrors_wait_for_service(c, service, o.quiet, o.timeout_ns, &e);

        if (rc < 0)
            return ctl_error(c, rc, &e);
    }
    return progress_wait(c, &o);
}

static int service_rollback(struct ctl *c)
{
    const char *ref = flags_arg(c->flags, 0);
    struct progress_options o = { .ref = ref,
                                  .quiet = flags_bool(c->flags, "quiet"),
                                  .rollback_asked = true,
                                  .awaits_rules = true,
                                  .timeout_ns = flags_duration(c->flags, "wait-timeout") };
    const struct keep keep = { flags_bool(c->flags, "keep-replicas"),
                               flags_bool(c->flags, "keep-secrets") };
    Skep__Service *service = NULL;
    int status;

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    status = flags_given(c->flags, "to") ? roll_back_to(c, ref, keep, &service)
                                         : roll_back(c, ref, keep, &service);
    if (status != 0)
        return status;
    (void)fprintf(c->out, "%s\n", ref);
    if (flags_bool(c->flags, "detach"))
        return 0;
    o.service_id = service->id;
    o.made = service;
    return progress_wait(c, &o);
}

/* ---- scale ---- */

static int change_replicas(struct ctl *c, const Skep__Service *s, const void *arg, struct err *e)
{
    if (service_scale_would_resume(s, *(const uint64_t *)arg))
        return 1;
    spec_fill(&c->arena, s->spec);
    return service_spec_scale(s->spec, *(const uint64_t *)arg, e);
}

struct scale {
    const char *ref;
    uint64_t replicas;
    const Skep__Service *service; /* NULL: it was not scaled */
};

static int parse_scale(struct ctl *c, const char *text, struct scale *ret)
{
    const char *equals = strrchr(text, '=');
    struct err e = { 0 };
    char *ref;

    if (equals == NULL || equals == text)
        return ctl_fail(c, "invalid scale specifier '%s': write SERVICE=REPLICAS", text);
    ref = arena_strdup(&c->arena, text);
    ref[equals - text] = '\0';
    if (text_parse_u64(equals + 1, &ret->replicas, &e) < 0)
        return ctl_fail(c, "invalid replicas value %s: %s", equals + 1, e.message);
    ret->ref = ref;
    return 0;
}

static int service_scale(struct ctl *c)
{
    struct strings notices = { 0 };
    size_t count = (size_t)flags_arg_count(c->flags);
    struct scale *list = arena_array(&c->arena, count, sizeof(*list));
    int status = 0;

    for (size_t i = 0; i < count; i++)
        status |= parse_scale(c, flags_arg(c->flags, (int)i), &list[i]);
    if (status != 0)
        return status;
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    for (size_t i = 0; i < count; i++) {
        Skep__Service *service = NULL;

        if (change_service(c, list[i].ref, change_replicas, &list[i].replicas, &service) != 0) {
            (void)fprintf(c->err, "%s was not scaled\n", list[i].ref);
            status = CMD_EXIT_FAILED;
            continue;
        }
        list[i].service = service;
        (void)fprintf(c->out, "%s scaled to %" PRIu64 "\n", list[i].ref, list[i].replicas);
    }
    uint64_t changed_ms = client_now_ms(c->client);

    for (size_t i = 0; i < count && !flags_bool(c->flags, "detach"); i++) {
        struct progress_options o = { .before = list[i].service,
                                      .made = list[i].service,
                                      .notices = &notices,
                                      .ref = list[i].ref,
                                      .changed_ms = changed_ms,
                                      .timeout_ns = flags_duration(c->flags, "wait-timeout") };

        if (o.before == NULL)
            continue;
        o.service_id = o.before->id;
        if (count > 1)
            (void)fprintf(c->out, "%s\n", o.ref);
        status |= progress_wait(c, &o);
    }
    progress_print_notices(c, &notices);
    return status;
}

/* clang-format off */
#define LONG_SYNTAX                                                                                \
    "Instead of 8080:80/tcp, --publish takes published=8080,target=80 and also protocol=tcp|udp|sctp, "\
    "mode=ingress|host, host_ip=ADDRESS, name=NAME, and source=snat|preserve|local: whether tasks see "\
    "the node's address, the client's, or the client's because only the node's own tasks answer.\n\n"\
    "The option --mount takes type=bind|volume|tmpfs, source, target, readonly, bind-propagation, bind-recursive, "\
    "bind-create-src, volume-nocopy, volume-label, volume-driver, volume-opt, volume-policy, volume-standby, volume-mirror, volume-sync, volume-shared, tmpfs-size and "     \
    "tmpfs-mode.\n\n"                                                                              \
    "The options --secret and --config take source, target, uid, gid and mode; a source NAME@NUMBER pins that version. " \
    "--network takes name, alias, ip and " \
    "driver-opt."

const struct cmd command_service_create = {
    .name = "service create", .run = service_create,
    ARGS(1, CMD_ARGS_ANY, "IMAGE [COMMAND] [ARG...]"), .order = CMD_ARGS_LAST,
    .summary = "Create a new service",
    .details = WAITS "\n\n" LONG_SYNTAX,
    .examples = EXAMPLE("Run three replicas behind port 8080 of every node", "ctl service create --name web --replicas 3 --publish 8080:80 nginx"),
    .flags = service_create_flags,
};

const struct cmd command_service_update = {
    .name = "service update", .run = service_update, ARGS(1, 1, "SERVICE"), .complete = "service",
    .summary = "Update a service",
    .details = WAITS,
    .examples = EXAMPLE("Roll out another image and a variable", "ctl service update --image nginx:1.27 --env-add COLOR=blue web")
                EXAMPLE("Replace the tasks, although nothing has changed", "ctl service update --force web"),
    .flags = service_update_flags,
};

const struct cmd command_service_rollback = {
    .name = "service rollback", .run = service_rollback, ARGS(1, 1, "SERVICE"), .complete = "service",
    .summary = "Revert changes to a service's configuration",
    .details = WAITS,
    .examples = EXAMPLE("Undo the latest change", "ctl service rollback web")
                EXAMPLE("Return to a revision that 'ctl service history web' lists", "ctl service rollback --to 1 web"),
    OPTIONS(FLAG_DETACH, FLAG_EXIT_CODE, FLAG_DRY_RUN, FLAG_DRY_RUN_FORMAT, FLAGS_KEEP, FLAG_PROGRESS, FLAG_QUIET, FLAG_TO("the previous spec"), FLAG_WAIT,
            FLAG_YES),
};

const struct cmd command_service_scale = {
    .name = "service scale", .run = service_scale,
    ARGS(1, CMD_ARGS_ANY, "SERVICE=REPLICAS [SERVICE=REPLICAS...]"), .complete = "service",
    .summary = "Scale one or multiple replicated services",
    .details = WAITS,
    OPTIONS(FLAG_DETACH, FLAG_EXIT_CODE, FLAG_DRY_RUN, FLAG_DRY_RUN_FORMAT, FLAG_PROGRESS, FLAG_WAIT),
};
/* clang-format on */
