#include "managerd/images/core/outdated.h"

#include <inttypes.h>

#include "common/message.h"
#include "common/model/compose_rules.h"
#include "common/model/image_name.h"
#include "common/model/registry_name.h"
#include "common/model/revision_failure.h"
#include "common/shell_quote.h"
#include "common/text.h"
#include "common/text_match.h"
#include "managerd/model/constraint.h"
#include "managerd/model/fitness.h"
#include "managerd/model/image_use.h"
#include "managerd/model/registry_logins.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/each.h"
#include "managerd/store/revisions.h"

#define WEEK_NS (TEXT_NS_PER_S * 7 * 24 * 3600)
#define RETRY_NS (TEXT_NS_PER_S * 6 * 3600)

static const Skep__TagCheck unchecked = SKEP__TAG_CHECK__INIT;

int64_t outdated_week(const struct store *s, int64_t at_ns)
{
    return (at_ns - store_cluster(s)->meta->created_at) / WEEK_NS;
}

/* Returns REGISTRY/PATH:TAG, or "" unless the service has a registry's digest for a tag. A digest
 * that the service's file names is the user's choice. */
static char *tag_of(struct arena *a, const Skep__Service *service)
{
    const char *image = image_of_spec(service->spec), *at = text_find(image, '@');
    const char *written = compose_label(service->spec, STACK_LABEL_IMAGE), *tag = at;

    while (tag > image && *tag != ':' && *tag != '/')
        tag--;
    if (*tag != ':' || image_name_hex(image) == NULL || image_name_is_cluster(image) ||
        (written != NULL && strcmp(text_find(written, '@'), at) == 0))
        return (char *)"";
    return arena_printf(a, "%s%.*s", registry_name_repository(a, image), (int)(at - tag), tag);
}

static char *digest_of(const Skep__Service *service)
{
    return text_find(image_of_spec(service->spec), '@') + 1;
}

static const Skep__TagCheck *find_check(const Skep__Cluster *cluster, const char *tag)
{
    for (size_t i = 0; i < cluster->n_tag_checks; i++) {
        if (strcmp(cluster->tag_checks[i]->tag, tag) == 0)
            return cluster->tag_checks[i];
    }
    return &unchecked;
}

static const Skep__TagCheck *find_pause(const Skep__Cluster *cluster, const char *tag, int64_t at)
{
    for (size_t i = 0; i < cluster->n_tag_checks; i++) {
        if (cluster->tag_checks[i]->paused_until > at &&
            strncmp(cluster->tag_checks[i]->tag, tag, strcspn(tag, "/") + 1) == 0)
            return cluster->tag_checks[i];
    }
    return NULL;
}

Skep__TagChange *outdated_change(const Skep__TagCheck *check, const char *digest)
{
    for (size_t i = 0; i < check->n_changes; i++) {
        if (strcmp(check->changes[i]->digest, digest) == 0)
            return check->changes[i];
    }
    return NULL;
}

static bool is_due(const struct core_env *env, const Skep__TagCheck *check, const char *digest,
                   int64_t since_ns)
{
    const bool weekly = store_cluster(env->store)->spec->image_notice == IMAGE_NOTICE_ON;
    const bool failed = check->error[0] != '\0';
    const int64_t at = check->checked_at;

    if (weekly && (outdated_week(env->store, at) != outdated_week(env->store, env->wall_ns) ||
                   (failed && env->wall_ns - at > RETRY_NS)))
        return true;
    return (weekly || since_ns != 0) &&
           (at < since_ns ||
            (!failed && check->n_changes < TAG_CHANGES_MAX && strcmp(check->digest, digest) != 0 &&
             outdated_change(check, digest) == NULL));
}

/* Every node that may run the service counts, because a task can move there. */
static Skep__ImageStatus__State judge(const struct store *s, const Skep__Service *service,
                                      const Skep__TagCheck *check)
{
    const Skep__TagChange *change = outdated_change(check, digest_of(service));
    const Skep__Placement *placement = service->spec->task->placement;
    Skep__ImageStatus__State state = IMAGE_STATE(UNKNOWN);

    if (strcmp(check->digest, digest_of(service)) == 0)
        return IMAGE_STATE(CURRENT);
    EACH_OBJECT (Skep__Node, n, s, SKEP__KIND__KIND_NODE) {
        const char *arch = node_property_value(n, NODE_PROPERTY_ARCH, "");

        if (change == NULL || !text_list_has(check->architectures, check->n_architectures, arch) ||
            !node_platform_match(placement, n) || !node_constraints_match(placement, n))
            continue;
        if (text_list_has(change->architectures, change->n_architectures, arch))
            return IMAGE_STATE(OUTDATED);
        state = IMAGE_STATE(CURRENT);
    }
    return state;
}

static const char *stored_image(const void *store, const Skep__HistoryMember *m)
{
    const Skep__Revision *r = store_revision(store, m->service_id, m->spec_version);

    return image_of_spec(r != NULL ? r->spec : NULL);
}

/* A stack's file is not known, and its next deployment keeps what a service's update brings. */
static void advise(const struct control_env *env, const Skep__Service *service, const char *version,
                   Skep__ImageStatus *row)
{
    struct arena *a = env->arena;
    const Skep__ServiceSpec *spec = service->spec;
    const char *image = arena_printf(a, "%.*s", (int)strcspn(row->image, "@"), row->image);
    const char *newest = arena_printf(a, "%s@%s", image, row->newest);
    const uint64_t failed =
        revision_of_failed_image(revisions_of_service(env->core->store, service->id), service->id,
                                 newest, stored_image, env->core->store);

    if (image_current(env->core->store, image) != NULL) /* the tag alone means the pushed image */
        image = newest;
    row->command = compose_rules_apply(spec)
                       ? arena_printf(a, "ctl compose -p %s up -d --no-deps --pull always %s",
                                      shell_quote(a, compose_label(spec, PROJECT_LABEL)),
                                      shell_quote(a, compose_label(spec, PROJECT_LABEL_SERVICE)))
                       : arena_printf(a, "ctl service update --image %s %s", image, row->service);
    if (strspn(version + (version[0] == 'v'), "0123456789") == 0 &&
        (volume_service_may_bind(service) ||
         fitness_writes_folder(env->core->store, service->id, spec)))
        row->note = (char *)"The tag may have moved to another major version, which may not read "
                            "the service's data. Check that, and back up first.";
    if (failed != 0)
        row->note = arena_printf(a,
                                 "The tag has the image of the service's revision %" PRIu64
                                 ", which was rolled back or paused.%s%s",
                                 failed, row->note[0] != '\0' ? " " : "", row->note);
}

Skep__ImageStatus *outdated_status(const struct control_env *env, const Skep__Service *service,
                                   int64_t since_ns)
{
    const char *tag = tag_of(env->arena, service);
    const int64_t now_ns = env->core->wall_ns;
    const Skep__TagCheck *check = find_check(store_cluster(env->core->store), tag);
    const Skep__TagCheck *pause = find_pause(store_cluster(env->core->store), tag, now_ns);
    Skep__ImageStatus *row = MESSAGE_NEW(env->arena, image_status);

    row->service_id = service->id;
    row->service = service->spec->annotations->name;
    row->image = (char *)image_of_spec(service->spec);
    if (strchr(row->image, '@') == NULL)
        row->note = (char *)"The service has no digest, so its nodes may run any version.";
    else if (tag[0] == '\0')
        row->state = image_name_is_cluster(row->image) ? IMAGE_STATE(BUILT) : IMAGE_STATE(PINNED);
    if (tag[0] == '\0')
        return row;
    const bool due = is_due(env->core, check, digest_of(service), since_ns);

    row->newest = check->digest;
    row->checked_at = check->checked_at;
    row->pending = due && pause == NULL;
    row->state = judge(env->core->store, service, check);
    if (row->state == IMAGE_STATE(OUTDATED)) { /* no failure makes it current again */
        advise(env, service, strrchr(tag, ':') + 1, row);
    } else if (due || check->error[0] != '\0') {
        row->state = IMAGE_STATE(UNKNOWN);
        row->note = row->pending ? (char *)"No answer has come yet." : (due ? pause : check)->error;
    } else if (row->state == IMAGE_STATE(UNKNOWN)) {
        row->note = (char *)"No image of the tag could be compared for the service's nodes.";
    }
    return row;
}

bool outdated_next(const struct control_env *env, int64_t since_ns, struct tag_question *ret)
{
    struct arena *a = env->arena;
    const struct store *s = env->core->store;
    struct tag_question q = { .check = MESSAGE_NEW(a, tag_check) };

    EACH_OBJECT (Skep__Service, v, s, SKEP__KIND__KIND_SERVICE) {
        if (q.check->tag[0] == '\0' && outdated_status(env, v, since_ns)->pending)
            q.check->tag = tag_of(a, v);
    }
    if (q.check->tag[0] == '\0')
        return false;
    EACH_OBJECT (Skep__Service, v, s, SKEP__KIND__KIND_SERVICE) {
        if (strcmp(tag_of(a, v), q.check->tag) == 0 &&
            !text_list_has(q.digests, q.digest_count, digest_of(v)))
            LIST_ADD(a, q.digest_count, q.digests, arena_strdup(a, digest_of(v)));
    }
    q.registry = arena_printf(a, "%.*s", (int)strcspn(q.check->tag, "/"), q.check->tag);
    q.insecure = text_begins(q.registry, "localhost:") || text_begins(q.registry, "127.0.0.1:");
    /* A worker's list could make the leader send a login without TLS. */
    EACH_OBJECT (Skep__Node, n, s, SKEP__KIND__KIND_NODE) {
        const Skep__EngineDescription *e = n->description != NULL ? n->description->engine : NULL;

        q.insecure |= n->role == SKEP__NODE_ROLE__ROLE_MANAGER && e != NULL &&
                      text_list_has(e->insecure_registries, e->n_insecure_registries, q.registry);
    }
    const Skep__RegistryLogin *login = registry_login_find(store_cluster(s), q.registry);

    q.login_origin =
        strcmp(q.registry, "docker.io") == 0 ? "https://auth.docker.io/"
        : strcmp(q.registry, "registry.gitlab.com") == 0
            ? "https://gitlab.com/"
            : arena_printf(a, "https://%.*s/", (int)strcspn(q.registry, ":"), q.registry);
    q.auth = arena_strdup(a, login != NULL ? login->auth : "");
    q.last = (void *)message_clone_arena(a, &find_check(store_cluster(s), q.check->tag)->base);
    *ret = q;
    return true;
}

bool outdated_store(const struct control_env *env, Skep__TagCheck *check, struct store_tx *tx)
{
    const Skep__Cluster *old = store_cluster(env->core->store);
    Skep__Cluster cluster = *old;
    char **used = NULL;
    size_t count = 0;

    EACH_OBJECT (Skep__Service, v, env->core->store, SKEP__KIND__KIND_SERVICE)
        LIST_ADD(env->arena, count, used, tag_of(env->arena, v));
    cluster.n_tag_checks = 1;
    cluster.tag_checks = &check;
    for (size_t i = 0; i < old->n_tag_checks; i++) {
        Skep__TagCheck *other = old->tag_checks[i];

        if (strcmp(other->tag, check->tag) != 0 && text_list_has(used, count, other->tag))
            LIST_ADD(env->arena, cluster.n_tag_checks, cluster.tag_checks, other);
    }
    store_tx_update(tx, &cluster.base, old->meta->version, 0);
    return message_measure(&cluster.base).packed <= STORE_OBJECT_BYTES_MAX / 2;
}
