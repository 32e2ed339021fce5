#include "managerd/model/volume_advice.h"

#include <string.h>

#include "common/model/node.h"
#include "common/model/reason.h"
#include "common/text.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/restores.h"
#include "managerd/model/unheard.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_plan.h"
#include "managerd/model/volume_use.h"
#include "managerd/model/mirrors.h"

#define ROLE(name) SKEP__VOLUME_COPY__ROLE__##name

bool volume_mirror_host_is_back(const struct store *s, const Skep__Mirror *m,
                                const Skep__Node *node)
{
    for (size_t i = 0, n = m->n_sides; i < n + m->n_former_sides; i++) {
        const Skep__MirrorSide *side = i < n ? m->sides[i] : m->former_sides[i - n];
        Skep__VolumeHost host = SKEP__VOLUME_HOST__INIT;

        host.node_id = side->node_id;
        host.hostname = side->hostname;
        host.host_id = side->host_id;
        if (volume_host_is_back(s, &host, node, true))
            return mirrors_is_lost(s, m);
    }
    return false;
}

static bool was_heard(const Skep__Mirror *m, const Skep__Node *node)
{
    const Skep__Annotations *an = m->spec->annotations;

    for (size_t i = 0; i < an->n_labels; i++) {
        if (strcmp(an->labels[i]->key, MIRRORS_HEARD) == 0)
            return strstr(an->labels[i]->value, node->id) != NULL;
    }
    return false;
}

/* The node's first list puts it in the host's place. It has its name before its engine's id. */
static bool has_yet_to_list(const struct store *s, const Skep__VolumeHost *host,
                            const Skep__Node *node)
{
    return volume_host_is_back(s, host, node,
                               host->host_id[0] != '\0' && volume_host_of(node).host_id[0] == '\0');
}

const Skep__Node *volume_awaited_node(const struct store *s, const Skep__Volume *v)
{
    const Skep__Mirror *m = mirrors_get(s, v->mirror_id);
    const Skep__Node *holder = store_node(s, v->holder->node_id);

    if (v->mirror_id[0] == '\0' && !node_is_down(holder) && volume_is_in_doubt(v, holder))
        return holder;
    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        bool awaited = m != NULL ? volume_mirror_host_is_back(s, m, node) && !was_heard(m, node)
                                 : v->mirror_id[0] == '\0' && has_yet_to_list(s, v->holder, node);

        for (size_t i = 0; i < v->n_copies; i++)
            awaited |=
                v->copies[i]->mirror_id[0] == '\0' && has_yet_to_list(s, v->copies[i]->host, node);
        if (awaited)
            return node;
    }
    return NULL;
}

struct ways {
    struct arena *arena;
    const struct core_env *env;
    const struct store *store;
    const Skep__Volume *volume;
    const char *ref; /* NAME@HOST */
    int64_t now_ns;
    struct way {
        const char *text;
        int64_t taken_at; /* 0: unknown */
    } items[4];           /* a backup, a file, and copies or else the release; newest first */
    size_t count;
};

static void add(struct ways *w, int64_t taken_at, const char *text)
{
    size_t at = w->count++;

    for (; at > 0 && w->items[at - 1].taken_at < taken_at; at--)
        w->items[at] = w->items[at - 1];
    w->items[at] = (struct way){ text, taken_at };
}

static const char *when(const struct ways *w, int64_t at_ns)
{
    char text[TEXT_TIME_MAX];

    return arena_strdup(w->arena, w->now_ns != 0
                                      ? text_format_ago(text, MAX(w->now_ns - at_ns, (int64_t)0))
                                      : text_format_time(text, at_ns - at_ns % TEXT_NS_PER_S));
}

/* Beside a mirror's copy, the command without --from would mean that one. */
static void add_copy(struct ways *w, bool beside_mirror)
{
    /* The scheduler asks about its drafts, which a plan would take for other volumes. */
    const Skep__Volume *v = store_volume(w->store, w->volume->id);
    const Skep__VolumeCopy *c = v != NULL ? volume_best_spare_copy(w->store, v) : NULL;

    if (c == NULL)
        return;
    const bool superseded = c->role == ROLE(SUPERSEDED),
               named = superseded || beside_mirror || c != volume_best_copy(w->store, v);
    const char *command = arena_printf(w->arena, "ctl volume failover %s%s%.12s", w->ref,
                                       named ? " --from " : "", named ? c->id : "");
    /* The time of a superseded copy does not tell how old its data is. */
    const int64_t taken_at = superseded ? 0 : c->taken_at;
    const char *copy =
        superseded ? arena_printf(w->arena, "the superseded copy on %s, which may have other data",
                                  c->host->hostname)
                   : arena_printf(w->arena, "the %s copy on %s from %s",
                                  c->role == ROLE(STANDBY) ? "standby" : "earlier",
                                  c->host->hostname, when(w, taken_at));
    struct plan p = plan_gather(w->env, w->arena, v);
    struct err e = { 0 };

    /* A refusal asks for advice in turn, but here only about a volume that has no copy. */
    p.from = named ? c : NULL;
    if (plan_failover(&p, &e) == 0)
        add(w, taken_at, arena_printf(w->arena, "run '%s' to use %s", command, copy));
    else if (p.first_step != NULL)
        add(w, taken_at,
            arena_printf(w->arena, "%s and then run '%s' to use %s", p.first_step, command, copy));
    else
        add(w, taken_at, arena_printf(w->arena, "resolve this (%s) to use %s", e.message, copy));
}

static void add_remnant(struct ways *w, const Skep__Mirror *m)
{
    const Skep__MirrorSide *side = m != NULL ? mirrors_remnant(w->store, m) : NULL;

    if (side == NULL)
        return;
    /* Without --from, the command says what all of the mirror's volumes lose, and asks for it. */
    if (node_is_ready(store_node(w->store, side->node_id)))
        add(w, side->since,
            arena_printf(w->arena, "run 'ctl volume failover %s' for the mirror's copy from %s",
                         w->ref, when(w, side->since)));
    else
        add(w, side->since,
            arena_printf(w->arena,
                         "start node %s for the mirror's copy from %s, or remove it if it is gone",
                         side->hostname, when(w, side->since)));
}

/* Returns the record of the newest snapshot of v, or NULL. A record names the former host
 * for a while after a move, but the same replica. */
static const Skep__BackupRecord *newest_record(const struct store *s, const Skep__Volume *v)
{
    const Skep__BackupRepository *repository = backup_repository(s);
    const Skep__BackupRecord *newest = NULL;

    for (size_t i = 0; repository != NULL && i < repository->n_records; i++) {
        const Skep__BackupItem *item = repository->records[i]->item;

        if (item != NULL && item->type == SKEP__BACKUP_ITEM__TYPE__VOLUME &&
            strcmp(item->name, volume_name(v)) == 0 &&
            (strcmp(item->hostname, v->holder->hostname) == 0 ||
             (item->slot != 0 && volume_has_claim(v, item->service, item->slot))) &&
            (newest == NULL || repository->records[i]->succeeded_at > newest->succeeded_at))
            newest = repository->records[i];
    }
    return newest;
}

static void add_backups(struct ways *w)
{
    const Skep__Volume *v = w->volume;
    const Skep__BackupRecord *record = newest_record(w->store, v);
    int64_t snapshot_at = record != NULL ? record->succeeded_at : 0;
    /* Below feature level 6, a backup may be a file only if the repository has none. */
    int64_t file_at = v->archived_at != 0 || snapshot_at != 0 ? v->archived_at : v->backed_up_at;

    if (snapshot_at != 0)
        add(w, snapshot_at,
            arena_printf(
                w->arena, "run 'ctl backup restore --volume %s' to use the backup from %s%s",
                w->ref, when(w, snapshot_at), restore_also_text(w->arena, w->store, record->item)));
    /* A volume that was restored from the repository has the time of that backup, but no record. */
    if (file_at != 0 && v->archived_at == 0 &&
        store_count(w->store, SKEP__KIND__KIND_BACKUP_REPOSITORY) > 0)
        add(w, file_at,
            arena_printf(w->arena,
                         "restore the backup from %s, which 'ctl backup ls' lists unless it is a "
                         "file",
                         when(w, file_at)));
    else if (file_at != 0)
        add(w, file_at,
            arena_printf(w->arena,
                         "restore the file from %s with 'ctl backup import --replace --node %s %s "
                         "FILE'",
                         when(w, file_at), volume_is_missing(v) ? v->holder->hostname : "NODE",
                         volume_name(v)));
}

static const Skep__Volume *unclaimed_namesake(const struct store *s, const Skep__Volume *v)
{
    const Skep__Volume *o = volume_first_named(s, volume_name(v));

    while (o != NULL &&
           (strcmp(o->id, v->id) == 0 || (o->n_claims > 0 && !volume_is_dormant(s, o)) ||
            o->released || o->missing || volume_is_empty(o)))
        o = volume_next_named(s, o);
    return o;
}

static void add_release(struct ways *w)
{
    const Skep__Volume *v = w->volume, *namesake = unclaimed_namesake(w->store, v);
    const char *purpose = "to start without its data";

    if (v->missing && v->loss == SKEP__VOLUME_LOSS__LOSS_OLDER)
        purpose = "to accept that state";
    else if (namesake != NULL && v->loss < SKEP__VOLUME_LOSS__LOSS_OTHER)
        purpose = arena_printf(w->arena, "if the volume of that name on %s has its data",
                               namesake->holder->hostname);
    add(w, 0, arena_printf(w->arena, "run 'ctl volume release %s' %s", w->ref, purpose));
}

/* Leaves out the ways after the first that would make the text longer than length_max. */
static char *list_ways(struct ways *w, size_t length_max)
{
    const Skep__Volume *twin = volume_twin(w->store, w->volume);
    const Skep__Mirror *m = mirrors_get(w->store, w->volume->mirror_id);
    const Skep__Node *awaited = volume_awaited_node(w->store, w->volume);

    /* Anything else would give up writes that one of the mirror's hosts has. */
    if (m != NULL && mirrors_keep_volume(w->store, w->volume))
        return arena_printf(
            w->arena,
            "run 'ctl volume failover %.64s' if mirror %.40s does not fail over by itself",
            volume_name(w->volume), object_name(&m->base));
    if (awaited != NULL)
        return arena_printf(
            w->arena, "wait until %s has reported its disk, or remove node %s if it never does",
            volume_host_of(awaited).hostname, awaited->id);
    if (twin != NULL)
        return arena_printf(w->arena,
                            "remove the node with 'ctl node rm' to use the same volume on %s",
                            twin->holder->hostname);
    w->ref = arena_printf(w->arena, "%s@%s", volume_name(w->volume), w->volume->holder->hostname);
    add_remnant(w, m);
    add_copy(w, w->count > 0);
    bool has_copy = w->count > 0;

    add_backups(w);
    if (!has_copy) /* with a copy at hand, nobody is invited to give the data up */
        add_release(w);
    char *text = arena_strdup(w->arena, w->items[0].text);

    for (size_t i = 1; i < w->count; i++) {
        char *longer = arena_printf(w->arena, "%s, or %s", text, w->items[i].text);

        if (strlen(longer) > length_max)
            break;
        text = longer;
    }
    return text;
}

char *volume_advice(struct arena *a, const struct core_env *env, const Skep__Volume *v,
                    int64_t now_ns)
{
    struct ways w = { .arena = a, .env = env, .store = env->store, .volume = v, .now_ns = now_ns };

    return list_ways(&w, SIZE_MAX);
}

int volume_advise(const struct core_env *env, const Skep__Volume *v, int rc, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct ways w = { .arena = &a, .env = env, .store = env->store, .volume = v };

    if (e == NULL)
        return rc;
    size_t used = strlen(e->message), room = ERR_MESSAGE_BYTES_MAX - used;
    static const char warning[] = "; that node " UNHEARD_WARNING;
    const char *ways = list_ways(&w, room - 1);
    bool warns = v->mirror_id[0] == '\0' && strlen(ways) + sizeof(warning) <= room &&
                 node_reason(store_node(env->store, v->holder->node_id)) == REASON(NODE_DOWN);

    (void)snprintf(e->message + used, room, "%s%s", ways, warns ? warning : "");
    return rc;
}
