#include "ctl/stack/deployment.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "common/message.h"
#include "common/model/compose_rules.h"
#include "common/model/level.h"
#include "common/model/pull_policy.h"
#include "ctl/client/role.h"
#include "ctl/ops/history.h"
#include "ctl/ops/network.h"
#include "ctl/ops/promote.h"
#include "ctl/ops/protection.h"
#include "ctl/ops/service.h"
#include "ctl/ops/volume_remove.h"
#include "ctl/ops/volume_view.h"
#include "ctl/parse/parse.h"
#include "ctl/composefile/reader.h"
#include "ctl/show/heading.h"
#include "ctl/show/rules_wait.h"

enum { CONFLICT_RETRIES = 10 };

/* ---- what must be there ---- */

static const char *advice_for_external(struct ctl *c, Skep__Kind kind)
{
    if (role_is_deployer(c->client))
        return "you may not see it, or it does not exist; have an admin deploy it once";
    return kind == SKEP__KIND__KIND_NETWORK
               ? "could not be found; create it in the cluster with 'ctl network create "
                 "--attachable'"
               : "could not be found; create it before the stack is deployed";
}

/* Reports every external object of this kind that does not exist. `missing` is the error of an
 * object found missing earlier, described by e, or 0. */
static int check_external(struct deployment *d, Skep__Kind kind, int missing, struct err *e)
{
    static const char *const sections[] = { [SKEP__KIND__KIND_NETWORK] = "networks",
                                            [SKEP__KIND__KIND_SECRET] = "secrets",
                                            [SKEP__KIND__KIND_CONFIG] = "configs" };
    struct ctl *c = d->plan.stack.ctl;
    const char *section = sections[kind];
    const struct value *all = value_get(d->plan.stack.file, section);

    for (size_t i = 0; all != NULL && i < all->count; i++) {
        const char *key = all->members[i].key;
        struct defined external;
        Skep__Object *o = NULL;
        struct err why = { 0 };
        int rc;

        if (!stack_find(&d->plan.stack, section, key, &external) || !external.external ||
            !stack_uses(&d->plan.stack, section, key))
            continue;
        rc = object_get(ctl_context(c), kind, external.name, &o, &why);
        if (rc == 0)
            continue;
        if (missing < 0)
            (void)ctl_error(c, missing, e);
        *e = why;
        if (rc != -ERR_NOT_FOUND)
            return rc;
        *e = (struct err){ 0 };
        missing = compose_refuse(&all->members[i], arena_printf(&c->arena, "%s.%s", section, key),
                                 e, "\"%.60s\" is declared as external, but %s", external.name,
                                 advice_for_external(c, kind));
    }
    return missing;
}

static const Skep__Network *network_there(const struct deployment *d, const char *name)
{
    for (size_t i = 0; i < d->there_networks.count; i++)
        if (strcmp(stack_object_name(d->there_networks.items[i]), name) == 0)
            return d->there_networks.items[i]->network;
    return NULL;
}

/* Warns when an existing network differs from the file. Networks cannot be changed, and a user who
 * adds `internal` or `encrypted` would otherwise assume that it took effect. */
static void tell_differences(struct deployment *d)
{
    struct ctl *c = d->plan.stack.ctl;
    /* Only projects share networks. An orphan would keep the network in use. */
    const char *removal =
        d->shares_networks
            ? arena_printf(&c->arena, "compose -p %s down --remove-orphans", d->plan.stack.name)
            : arena_printf(&c->arena, "stack rm %s", d->plan.stack.name);

    for (size_t i = 0; i < d->plan.networks.count; i++) {
        const Skep__NetworkSpec *spec = d->plan.networks.items[i];
        const Skep__Network *there = network_there(d, spec->annotations->name);
        const char *differs = there != NULL ? stack_network_differs(&c->arena, there, spec) : "";

        if (differs[0] != '\0')
            (void)fprintf(
                c->err,
                "network %s exists and stays as it is, but the file says otherwise: %s; to have "
                "it made again, run 'ctl %s' and deploy again\n",
                spec->annotations->name, differs, removal);
    }
}

static const struct member *protect_line(const struct deployment *d)
{
    return value_find(value_at(d->plan.stack.file, "x-skep"), "protect");
}

static int look_at_protection(struct deployment *d, struct err *e)
{
    struct context *c = ctl_context(d->plan.stack.ctl);
    const struct member *line = protect_line(d);
    const Skep__ProjectGetResponse *now = NULL;
    int rc = protection_get(c, d->plan.stack.name, &now, e);

    d->protects = rc == 0 && now->project != NULL;
    if (d->protects && now->project->release != NULL)
        d->verdict_at = now->project->release->ended_at;
    if (rc < 0 || line == NULL)
        return rc;
    d->protects = strcmp(compose_bool(line->value->text), "true") == 0;
    if (!d->protects && strcmp(compose_bool(line->value->text), "false") != 0)
        return compose_refuse(line, "x-skep.protect", e, "must be true or false");
    return d->protects ? cluster_need_level(c, LEVEL_7, "a protected project", e) : 0;
}

int deployment_protect(const struct deployment *d, struct err *e)
{
    struct ctl *c = d->plan.stack.ctl;
    Skep__ProjectProtectRequest body = SKEP__PROJECT_PROTECT_REQUEST__INIT;
    const Skep__ProjectGetResponse *now = NULL;
    struct objects volumes;
    bool creates = false;

    for (size_t i = 0; i < d->plan.services.count; i++)
        creates |= deployment_find(d, d->plan.services.items[i]->annotations->name) == NULL;
    /* After `down -v`, the project would start empty without a word about its data. */
    if (d->protects && creates && volume_list(ctl_context(c), &volumes, &(struct err){ 0 }) == 0)
        volume_tell_kept(ctl_context(c), d->plan.stack.name, &volumes, c->out);
    body.name = (char *)d->plan.stack.name;
    body.protect = d->protects;
    int rc = protect_line(d) != NULL ? protection_get(ctl_context(c), body.name, &now, e) : 0;

    if (now == NULL || d->protects == (now->project != NULL))
        return rc;
    (void)fprintf(c->out, d->protects ? "Protecting %s\n" : "Ending the protection of %s\n",
                  body.name);
    rc = context_send(ctl_context(c), METHOD(PROJECT_PROTECT), &body.base, NULL, e);
    return rc < 0 || !d->protects || client_is_dry(c->client) ? rc : deployment_await_ports(d, e);
}

int deployment_look(struct deployment *d, struct err *e)
{
    struct ctl *c = d->plan.stack.ctl;
    const char *stack = d->plan.stack.name;
    int rc = check_external(d, SKEP__KIND__KIND_NETWORK, 0, e);

    if (rc == 0 || rc == -ERR_INVALID)
        rc = check_external(d, SKEP__KIND__KIND_SECRET, rc, e);
    if (rc == 0 || rc == -ERR_INVALID)
        rc = check_external(d, SKEP__KIND__KIND_CONFIG, rc, e);
    if (rc == 0)
        rc = stack_list(c, SKEP__KIND__KIND_SERVICE, stack, &d->there, e);
    if (rc == 0)
        rc = stack_list(c, SKEP__KIND__KIND_NETWORK, stack, &d->there_networks, e);
    if (rc == 0)
        tell_differences(d);
    if (rc == 0)
        rc = look_at_protection(d, e);
    if (rc == 0)
        deployment_choose_orders(d);
    return rc;
}

Skep__Service *deployment_find(const struct deployment *d, const char *name)
{
    return objects_service_named(&d->there, name);
}

Skep__ServiceSpec *deployment_planned(const struct deployment *d, const char *name)
{
    for (size_t i = 0; i < d->plan.services.count; i++) {
        if (strcmp(d->plan.services.items[i]->annotations->name, name) == 0)
            return d->plan.services.items[i];
    }
    return NULL;
}

/* ---- changes ---- */

static int create_network(const struct deployment *d, Skep__NetworkSpec *spec, struct err *e)
{
    struct ctl *c = d->plan.stack.ctl;
    const Skep__Network *made = NULL;

    for (size_t i = 0; i < d->subnet_count; i++) {
        Skep__NetworkSpec wish = *spec;

        if (strcmp(d->subnets[i]->network, spec->annotations->name) != 0)
            continue;
        wish.annotations =
            (Skep__Annotations *)message_clone_arena(&c->arena, &spec->annotations->base);
        kv_set(&c->arena, &wish.annotations->n_labels, &wish.annotations->labels,
               LABEL_ADOPTED_SUBNET, "true");
        wish.ipam = arena_array(&c->arena, spec->n_ipam + 1, sizeof(Skep__IpamConfig *));
        for (size_t k = 0; k < spec->n_ipam; k++)
            wish.ipam[k] = spec->ipam[k];
        wish.ipam[wish.n_ipam++] = &d->subnets[i]->config;
        int rc = network_send_create(ctl_context(c), &wish, &made, e);

        if (rc != -ERR_INVALID)
            return rc;
        (void)fprintf(c->err, "Warning: network %s gets new addresses: %s\n",
                      spec->annotations->name, err_bare_message(e, rc));
    }
    return network_send_create(ctl_context(c), spec, &made, e);
}

int deployment_make_networks(struct deployment *d, struct err *e)
{
    struct ctl *c = d->plan.stack.ctl;
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < d->plan.networks.count; i++) {
        const char *name = d->plan.networks.items[i]->annotations->name;

        if (network_there(d, name) != NULL)
            continue;
        (void)fprintf(c->out, "Creating network %s\n", name);
        rc = create_network(d, d->plan.networks.items[i], e);
        if (rc == -ERR_EXISTS && d->shares_networks) {
            (void)fprintf(c->err, "network %s exists outside this project, and is used as it is\n",
                          name);
            rc = 0;
        }
        if (rc < 0)
            return err_wrap(e, rc, "failed to create network %s", name);
    }
    return rc;
}

static int update_file(struct deployment *d, const struct file_object *new, struct err *e)
{
    struct ctl *c = d->plan.stack.ctl;
    const Skep__FileVersionListResponse *list = NULL;
    struct file_object by_name = *new; /* the id changes with every version */
    int rc = -ERR_UNSUPPORTED;

    by_name.id = new->annotations->name;
    if (new->data.len > 0)
        rc = file_object_put(ctl_context(c), &by_name, d->plan.stack.name, &list, e);
    if (rc == -ERR_UNSUPPORTED) { /* an empty file keeps the data, and so does an older leader */
        *e = (struct err){ 0 };
        return file_object_update(ctl_context(c), new, e);
    }
    for (size_t i = 0; rc == 0 && i < list->n_versions; i++) {
        if (strcmp(list->versions[i]->id, list->put_id) != 0)
            continue;
        (void)fprintf(c->out, "Updating %s %s (version %" PRIu64 ")\n", file_object_word(new->kind),
                      by_name.id, list->versions[i]->version->number);
        if (new->kind == SKEP__KIND__KIND_SECRET)
            strings_add(&c->arena, &d->new_secrets, by_name.id);
    }
    return rc;
}

static int make_file(struct deployment *d, struct file_object *new, struct err *e)
{
    struct ctl *c = d->plan.stack.ctl;
    const char *word = file_object_word(new->kind);
    const char *name = new->annotations->name;
    struct file_object there;
    int rc = file_object_get(ctl_context(c), new->kind, name, &there, e);

    if (rc == 0 && strcasecmp(there.annotations->name, name) != 0)
        rc = -ERR_NOT_FOUND; /* another's id begins like this name */
    if (rc == 0) {
        new->id = there.id;
        rc = update_file(d, new, e);
        return rc < 0 ? err_wrap(e, rc, "failed to update %s %s", word, name) : 0;
    }
    if (rc != -ERR_NOT_FOUND)
        return rc;
    (void)fprintf(c->out, "Creating %s %s\n", word, name);
    rc = file_object_create(ctl_context(c), new, &new->id, e);
    return rc < 0 ? err_wrap(e, rc, "failed to create %s %s", word, name) : 0;
}

int deployment_make_files(struct deployment *d, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < d->plan.files.count; i++)
        rc = make_file(d, d->plan.files.items[i], e);
    return rc;
}

bool deployment_choose_image(struct deployment *d, const char *when, Skep__ServiceSpec *spec)
{
    const Skep__Service *there = deployment_find(d, spec->annotations->name);
    const Skep__Annotations *new = spec->annotations;
    const Skep__Annotations *old = there != NULL ? there->spec->annotations : NULL;
    const char *before = old != NULL ? kv_get(old->n_labels, old->labels, STACK_LABEL_IMAGE) : NULL;
    bool same = before != NULL &&
                strcmp(before, kv_get(new->n_labels, new->labels, STACK_LABEL_IMAGE)) == 0;
    const struct image *image = NULL;

    if (strcmp(when, "always") == 0 || (strcmp(when, "changed") == 0 && !same))
        image = image_resolve(&d->images, d->plan.stack.ctl, spec->task->container);
    const Skep__TaskSpec *task = there != NULL ? there->spec->task : NULL;
    /* With an unchanged digest, new platforms are ignored: a change would run a job again. */
    if (image != NULL && same &&
        strcmp(image_short(image->name), image_short(task->container->image)) == 0)
        image = NULL;
    if (image != NULL)
        image_put(image, &d->plan.stack.ctl->arena, spec->task);
    else if (same)
        image_put(&(struct image){ .name = task->container->image,
                                   .platform_count =
                                       task->placement != NULL ? task->placement->n_platforms : 0,
                                   .platforms = task->placement != NULL ? task->placement->platforms
                                                                        : NULL },
                  &d->plan.stack.ctl->arena, spec->task);
    return image != NULL || same;
}

static void tell_update(const struct deployment *d, const Skep__Service *before,
                        const Skep__Service *after)
{
    struct ctl *c = d->plan.stack.ctl;
    const char *words = d->tells_changes && after != NULL && !client_is_dry(c->client)
                            ? history_words(ctl_context(c), before->spec, after->spec)
                            : "";

    (void)fprintf(c->out, "Updating service %s (id: %s)\n", service_name(before), before->id);
    if (words[0] != '\0')
        (void)fprintf(c->err, "  %s: %s\n", service_name(before), words);
}

/* A service that is there takes the new spec, but for what only --force counts. */
static int update_service(struct deployment *d, Skep__Service *there, Skep__ServiceSpec *spec,
                          Skep__Service **ret, struct err *e)
{
    struct ctl *c = d->plan.stack.ctl;
    Skep__ServiceUpdateRequest body = SKEP__SERVICE_UPDATE_REQUEST__INIT;
    const Skep__Service *first = there; /* before deployment_release() changed it */
    Skep__Service *after = NULL;
    bool force = strings_has(&d->forced, spec->annotations->name);
    uint64_t before = 0;
    int rc = -ERR_CONFLICT;

    if (d->scales && service_update_is_held(there)) {
        *ret = there;
        if (spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED ||
            there->spec->mode_case != spec->mode_case ||
            service_scale_would_resume(there, spec->replicated->replicas))
            return 0;
        body.spec = arena_dup(&c->arena, there->spec, sizeof(*spec));
        body.spec->replicated = spec->replicated;
        spec = body.spec;
    }
    body.id = there->id;
    body.spec = spec;
    body.keep_registry_auth = spec->task->container->registry_auth[0] == '\0';
    body.only_changes = true;
    body.restart = d->restarts && !force;
    body.renew_volumes = d->renews_volumes;
    for (int attempt = 0; rc == -ERR_CONFLICT && attempt < CONFLICT_RETRIES; attempt++) {
        rc = attempt > 0 ? service_get(ctl_context(c), there->id, &there, e) : 0;
        if (rc < 0)
            break;
        before = there->meta != NULL ? there->meta->spec_version : 0;
        body.spec_version = before;
        spec->task->force_update =
            there->spec->task->force_update + (force || d->restarts || d->renews_volumes);
        rc = deployment_send_update(c, there, &body, &after, e);
    }
    if (rc < 0)
        return err_wrap(e, rc, "failed to update service %s", spec->annotations->name);
    if (after != NULL && after->meta != NULL &&
        message_equal(&first->spec->base, &there->spec->base) &&
        (after->meta->spec_version == before || pull_policy_is_only_change(there, after)))
        (void)fprintf(heading_routine(c), "Unchanged service %s (id: %s)\n",
                      spec->annotations->name, there->id);
    else
        tell_update(d, first, after);
    *ret = after != NULL ? after : there;
    return 0;
}

static int create_service(const struct deployment *d, Skep__ServiceSpec *spec, Skep__Service **ret,
                          struct err *e)
{
    struct ctl *c = d->plan.stack.ctl;
    Skep__ServiceCreateRequest body = SKEP__SERVICE_CREATE_REQUEST__INIT;

    body.spec = spec;
    body.run_state = d->first_state;
    body.likely_stateless = strings_has(&d->stateless, spec->annotations->name);
    for (size_t i = 0; i < d->adopted_count; i++) {
        if (strcmp(d->adopted[i]->service, spec->annotations->name) == 0)
            LIST_ADD(&c->arena, body.n_volumes, body.volumes, &d->adopted[i]->record);
    }
    for (size_t i = 0; i < d->replica_count; i++) {
        struct adopted_replica *r = d->replicas[i];

        if (strcmp(r->service, spec->annotations->name) != 0)
            continue;
        if (r->identity.hostname[0] != '\0')
            LIST_ADD(&c->arena, body.n_hostnames, body.hostnames, &r->identity);
        for (size_t k = 0; k < r->address_count; k++)
            LIST_ADD(&c->arena, body.n_addresses, body.addresses, r->addresses[k]);
    }
    return service_send_request(ctl_context(c), &body, ret, e);
}

int deployment_make_service(struct deployment *d, Skep__ServiceSpec *spec, Skep__Service **ret,
                            struct err *e)
{
    struct ctl *c = d->plan.stack.ctl;
    Skep__Service *there = deployment_find(d, spec->annotations->name);
    int rc;

    if (there != NULL) {
        rc = update_service(d, there, spec, ret, e);
    } else {
        (void)fprintf(c->out, "Creating service %s\n", spec->annotations->name);
        rc = create_service(d, spec, ret, e);
        if (rc < 0)
            return err_wrap(e, rc, "failed to create service %s", spec->annotations->name);
    }
    if (rc == 0)
        LIST_ADD(&c->arena, d->made_count, d->made, *ret);
    return rc;
}

int deployment_await_rules(const struct deployment *d)
{
    struct ctl *c = d->plan.stack.ctl;
    bool changed = false;

    for (size_t i = 0; i < d->made_count; i++) {
        const Skep__Service *s = d->made[i], *before = deployment_find(d, service_name(s));

        changed |= rules_have_changed(&c->arena, before != NULL ? before->spec : NULL, s);
        for (size_t k = 0; s->spec->https != NULL && k < d->new_secrets.count; k++)
            changed |= rules_use_secret(s, d->new_secrets.items[k]);
    }
    return rules_wait(c, (const Skep__Service *const *)d->made, d->made_count, changed);
}
