/* Returns a project to the revision before its release, in one transaction, as far as that cannot
 * harm its data or open its routes. */
#include <inttypes.h>
#include <string.h>

#include "common/message.h"
#include "common/model/reason.h"
#include "common/model/requests.h"
#include "common/model/service.h"
#include "common/model/service_ports.h"
#include "common/model/task.h"
#include "common/text_list.h"
#include "managerd/model/release.h"
#include "managerd/model/routes.h"
#include "managerd/model/way_back.h"
#include "managerd/releases/core/look.h"
#include "managerd/requests/core/rollback.h"
#include "managerd/store/levels.h"
#include "managerd/store/revisions.h"
#include "managerd/store/secret_versions.h"

enum { NOTES_MAX = 50 };

struct way {
    const struct release_look *l;
    const char **obstacles; /* for each member: why it pauses, or NULL */
    bool partial;
};

void release_note(const struct release_look *l, const char *sentence)
{
    if (l->release->n_notes < NOTES_MAX)
        LIST_ADD(l->arena, l->release->n_notes, l->release->notes, (char *)sentence);
}

/* For a service that was added or removed, no former task tells. */
static bool may_be_migration(const Skep__ServiceSpec *spec)
{
    return service_may_complete(spec) && !service_gets_requests(spec, NULL) &&
           spec->schedule == NULL;
}

static bool is_running(const struct release_look *l, const Skep__Service *service)
{
    struct store_iter it;
    const Skep__Task *t = store_service_tasks(l->env->store, service->id, &it);

    while (t != NULL && (!task_started(t) || service_gets_requests(service->spec, t)))
        t = store_iter_next(&it);
    return t != NULL;
}

/* The release may have replaced canaries or a failed update, which a rollback would spread to all
 * replicas. Returns the version before those, unless they may have written data, or else NULL. */
static const Skep__Revision *version_instead(const struct release_look *l, const Skep__Service *now,
                                             const Skep__ServiceSpec *then)
{
    const struct store *s = l->env->store;
    const Skep__Revision *r = release_completed_by(s, now, l->release->since_version);

    if (r == NULL || r->spec->mode_case != then->mode_case || release_has_completed(s, now, then) ||
        revisions_same_unforced(now->spec, then) || !release_can_run(s, r->spec) ||
        way_back_data_path(then) != NULL || way_back_written_path(s, now, r->spec, 0) != NULL)
        return NULL;
    return r;
}

static const char *obstacle_of(const struct release_look *l, const struct release_member *m)
{
    if (!m->changed || m->runs_once)
        return NULL;
    const char *path =
        way_back_written_path(l->env->store, m->service, m->former, l->release->since_version);

    if (path != NULL)
        return arena_printf(l->arena, "its new version may have written to its data in %s", path);
    if (m->former == NULL && may_be_migration(m->service->spec) && is_running(l, m->service))
        return "it may be a migration that has not ended";
    const Skep__Revision *earlier =
        m->former != NULL ? version_instead(l, m->service, m->former) : NULL;

    if (earlier != NULL && !service_same_ports(earlier->spec, m->former))
        return "the update before this one had changed its ports, and had not completed";
    return NULL;
}

static bool has_removed_data(const struct release_look *l)
{
    const Skep__HistoryEntry *base = NULL;

    for (size_t i = 0; i < l->history->n_entries; i++)
        base = l->history->entries[i]->number == l->release->base_number ? l->history->entries[i]
                                                                         : base;
    for (size_t i = 0; base != NULL && i < base->n_members; i++) {
        const Skep__HistoryMember *m = base->members[i];
        const Skep__Revision *r = store_revision(l->env->store, m->service_id, m->spec_version);

        if (r != NULL && store_service_named(l->env->store, m->name) == NULL &&
            way_back_data_path(r->spec) != NULL && r->spec->schedule == NULL &&
            !may_be_migration(r->spec))
            return true;
    }
    return false;
}

bool release_renames_server(const struct release_look *l)
{
    EACH_MEMBER (m, l) {
        if (m->former == NULL && way_back_data_path(m->service->spec) != NULL)
            return has_removed_data(l);
    }
    return false;
}

static bool shares_route(struct arena *a, const Skep__HttpsSpec *x, const Skep__HttpsSpec *y)
{
    struct route *xs = NULL, *ys = NULL;
    const size_t x_count = routes_of(a, x, &xs), y_count = routes_of(a, y, &ys);

    for (size_t i = 0; i < x_count; i++) {
        for (size_t k = 0; k < y_count; k++) {
            if (strcmp(xs[i].name, ys[k].name) == 0 && strcmp(xs[i].path, ys[k].path) == 0)
                return true;
        }
    }
    return false;
}

/* A route may have moved, so its guards are those of the service that has it now. */
static void keep_guards(const struct release_look *l, const Skep__Service *own,
                        Skep__ServiceSpec *then)
{
    EACH_MEMBER (m, l) {
        const Skep__HttpsSpec *now = m->service->spec->https;

        if (now == NULL || (m->service != own && !shares_route(l->arena, now, then->https)))
            continue;
        /* A port that went when the guard came would lead past it. */
        if (m->service == own && routes_lose_protection(own->spec, then))
            then->endpoint = own->spec->endpoint;
        if (now->n_allow > 0) {
            then->https->allow = now->allow;
            then->https->n_allow = now->n_allow;
        }
        if (now->basic_auth[0] != '\0') {
            then->https->basic_auth = now->basic_auth;
            then->https->hide_password = now->hide_password;
        }
    }
}

/* The settings that protect data stay, since removing them needs an operator's yes. */
static void keep_safeguards(const Skep__ServiceSpec *now, Skep__ServiceSpec *then)
{
    then->mirror = now->mirror;
    if (now->backup != NULL)
        then->backup = now->backup;
    /* The former spec may be from before the protection, and would stop first. */
    if (way_back_data_path(then) == NULL && now->mode_case == then->mode_case &&
        now->rollback != NULL && now->rollback->order != SKEP__UPDATE_ORDER__ORDER_STOP_FIRST)
        then->rollback = now->rollback;
}

/* Returns the version of the store as of which `then` names its secrets and configs. */
static uint64_t skip_unproven(const struct release_look *l, const Skep__Service *now,
                              Skep__ServiceSpec *then)
{
    const Skep__Revision *earlier = version_instead(l, now, then);

    if (earlier == NULL)
        return l->release->since_version;
    then->task = (Skep__TaskSpec *)message_clone_arena(l->arena, &earlier->spec->task->base);
    release_note(
        l,
        arena_printf(l->arena,
                     "%s returns to an earlier version, because its last update had not completed.",
                     then->annotations->name));
    return earlier->spec_version;
}

bool release_follow_undone(const struct store *s, uint64_t since, Skep__ServiceSpec *spec)
{
    bool changed = false;

    for (size_t i = 0; i < file_use_count(spec); i++) {
        const struct file_use use = file_use_at(spec, i);
        const ProtobufCMessage *own = store_get(s, use.kind, *use.id),
                               *named = file_find(s, use.kind, *use.name);

        if (own != NULL && named != NULL && object_meta(named)->version > since &&
            file_version(named)->number < file_version(own)->number) {
            *use.id = (char *)object_id(named);
            changed = true;
        }
    }
    return changed;
}

static bool returns(void *ctx, const Skep__Service *now, Skep__ServiceSpec *then)
{
    const struct way *way = ctx;
    const struct release_look *l = way->l;

    EACH_MEMBER (m, l) {
        if (m->service == now && (m->runs_once || way->obstacles[m - l->members] != NULL ||
                                  (!m->changed && !service_is_updating(now))))
            return false;
    }
    if (now != NULL && then != NULL) {
        (void)release_follow_undone(l->env->store, skip_unproven(l, now, then), then);
        keep_safeguards(now->spec, then);
    }
    if (then != NULL && then->https != NULL)
        keep_guards(l, now, then);
    if (now != NULL || then == NULL)
        return true;
    /* If a removed service was only renamed, its successor may still use its data. */
    if (may_be_migration(then) || (way->partial && way_back_data_path(then) != NULL)) {
        release_note(
            l,
            arena_printf(
                l->arena,
                "%s stays removed, because starting it again may harm data. If the site needs it, "
                "see 'ctl stack rollback --dry-run --to %" PRIu64 " %s'.",
                then->annotations->name, l->release->base_number, l->history->stack));
        l->release->state = RELEASE(FAILED);
        return false;
    }
    return true;
}

static void hold(const struct release_look *l, const struct release_member *m, const char *why,
                 struct store_tx *tx)
{
    const bool pauses = m->former != NULL && !service_is_job(m->service->spec);

    l->release->state = RELEASE(FAILED);
    release_note(l, arena_printf(l->arena, "%s %s, because %s.", object_name(&m->service->base),
                                 pauses ? "is paused" : "stays", why));
    if (pauses)
        release_pause(l, m, why, tx);
}

static void watch_return(const struct release_look *l)
{
    const struct recent_count before = release_latest_requests(l, l->watch->phase_ms);

    l->release->rollback = ROLLBACK(RETURNING);
    l->release->requests_before = before.requests;
    l->release->failed_before = before.failed;
}

void release_pause(const struct release_look *l, const struct release_member *m, const char *why,
                   struct store_tx *tx)
{
    Skep__UpdateStatus status = SKEP__UPDATE_STATUS__INIT;
    Skep__Service service = *m->service;

    status.started_at = l->env->wall_ns;
    if (service.update_status != NULL)
        status = *service.update_status;
    /* After a trial, too few former replicas may be left. Only failed requests justify the risk
     * that they are overloaded, or that a migration has broken them. */
    status.awaits_verdict =
        status.state != SKEP__UPDATE_STATUS__STATE__COMPLETED &&
        !service_has_one_replica(service.spec) &&
        !text_list_has(l->release->cleared, l->release->n_cleared, service.id) &&
        l->release->n_failed_routes > 0;
    if (status.awaits_verdict && level_of_cluster(l->env->store) >= LEVEL_8) {
        release_note(l, arena_printf(l->arena,
                                     "Any former replicas of %s get its requests. If clearly more "
                                     "fail then, the update goes on.",
                                     object_name(&service.base)));
        watch_return(l);
    }
    status.state = SKEP__UPDATE_STATUS__STATE__PAUSED;
    status.reason = REASON(RELEASE_FAILED);
    status.message =
        arena_printf(l->arena, "update paused (%s) because %s", why, l->release->reason);
    status.completed_at = 0;
    status.awaits_promotion = false;
    status.awaited = NULL;
    service.update_status = &status;
    store_tx_update(tx, &service.base, service.meta->version, 0);
}

void release_take_back(const struct release_look *l, struct store_tx *tx)
{
    struct way way = { l, arena_array(l->arena, l->member_count + 1, sizeof(char *)), false };
    const struct control_env env = { .core = l->env, .arena = l->arena };
    struct err e = { 0 };

    EACH_MEMBER (m, l) {
        way.obstacles[m - l->members] = obstacle_of(l, m);
        way.partial |= way.obstacles[m - l->members] != NULL;
    }
    EACH_MEMBER (m, l) {
        if (!way.partial || m->runs_once || way.obstacles[m - l->members] != NULL)
            continue;
        if (m->former == NULL)
            way.obstacles[m - l->members] = "a service that stays may need it";
        else if (m->changed && has_removed_data(l))
            way.obstacles[m - l->members] = "its former version may need a removed service";
    }
    const struct rollback_choice choice = {
        .number = l->release->base_number,
        .message = arena_printf(l->arena, "update rolled back because %s", l->release->reason),
        .partial = way.partial,
        .returns = returns,
        .ctx = &way
    };

    l->release->state = RELEASE(TAKEN_BACK);
    const int rc = rollback_release(&env, l->history, &choice, tx, &e);

    if (rc == 0 && level_of_cluster(l->env->store) >= LEVEL_8 &&
        (store_tx_action_count(tx) > 0 || !way.partial))
        watch_return(l);
    if (rc < 0) {
        store_tx_clear(tx);
        l->release->state = RELEASE(FAILED);
        release_note(
            l, arena_printf(l->arena, "Nothing was taken back: %s.", err_bare_message(&e, rc)));
    }
    EACH_MEMBER (m, l) {
        const char *why = way.obstacles[m - l->members];

        if (why == NULL && rc < 0 && m->changed && !m->runs_once)
            why = "the release cannot be taken back";
        if (why != NULL && !store_tx_full(tx))
            hold(l, m, why, tx);
        else if (m->changed && m->runs_once)
            release_note(
                l, arena_printf(l->arena,
                                "%s is not rolled back, because that would run its former version. "
                                "Any changes that it has made to the data stay.",
                                object_name(&m->service->base)));
    }
}
