#include "ctl/cmd/cluster/removal.h"

#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/node.h"
#include "ctl/ops/floating.h"
#include "ctl/ops/mirror_view.h"

/* ---- the managers ---- */

static bool is_alive(const struct roster_node *n)
{
    return !n->unreachable && !n->down;
}

/* Tells whether a context can name the node. */
static bool is_direct(const struct roster *r, const struct roster_node *n)
{
    return roster_is_direct(roster_host_of(r, n));
}

/* The newest worker is usually the one that was added as the replacement. */
static struct roster_node *best_worker(const struct roster *r, const struct roster_node *leaving)
{
    struct roster_node *best = NULL;

    for (size_t i = 0; i < r->node_count; i++) {
        struct roster_node *n = &r->nodes[i];

        if (n == leaving || n->manager || !n->ready || !n->active)
            continue;
        if (best == NULL ||
            (is_direct(r, n) != is_direct(r, best) ? is_direct(r, n)
                                                   : n->created_at > best->created_at))
            best = n;
    }
    return best;
}

static int worth(const struct roster *r, const struct roster_node *n)
{
    return 4 * is_alive(n) + 2 * is_direct(r, n) + n->leader;
}

int removal_plan_roles(const struct roster *r, const struct roster_node *leaving,
                       struct removal_roles *ret, struct err *e)
{
    struct removal_roles roles = { 0 };
    struct roster_node *least = NULL;
    size_t managers = 0, alive = 0;
    bool direct = false;

    for (size_t i = 0; i < r->node_count; i++) {
        struct roster_node *n = &r->nodes[i];

        if (n == leaving || !n->manager)
            continue;
        managers++;
        alive += is_alive(n);
        direct |= is_alive(n) && is_direct(r, n);
        least = least == NULL || worth(r, n) <= worth(r, least) ? n : least;
    }
    if (r->node_count == 1)
        return err_set(e, ERR_PRECONDITION,
                       "%.40s is the last manager and the only host; to end the cluster, run 'ctl "
                       "swarm leave --force' and 'apt purge skep' there",
                       leaving->name);
    if (least == NULL)
        return err_set(e, ERR_PRECONDITION,
                       "%.64s is the last manager; make another node one with 'ctl node promote "
                       "NODE', and repeat this command",
                       leaving->name);
    if (managers % 2 == 0) {
        roles.promote = best_worker(r, leaving);
        roles.demote = roles.promote == NULL ? least : NULL;
    }
    size_t added = roles.promote != NULL;

    if (alive + added <= (managers + added) / 2)
        return err_set(e, ERR_PRECONDITION,
                       "without %.50s the managers would have no majority, because %.50s is "
                       "unreachable; start or remove that one first",
                       leaving->name, least->name);
    if (!direct && (roles.promote == NULL || !is_direct(r, roles.promote)))
        return err_set(e, ERR_PRECONDITION,
                       "this machine can log in to no other manager than %.64s; first name the SSH "
                       "address of one with 'ctl cluster add USER@HOST'",
                       leaving->name);
    *ret = roles;
    return 0;
}

/* ---- data ---- */

/* Every host has its own sockets and devices. */
static bool may_hold_data(const Skep__Mount *m)
{
    static const char *const system[] = { "/dev", "/proc", "/run", "/sys", "/var/run" };

    for (size_t i = 0; i < ARRAY_LEN(system); i++) {
        size_t size = strlen(system[i]);

        if (strncmp(m->source, system[i], size) == 0 &&
            (m->source[size] == '/' || m->source[size] == '\0'))
            return false;
    }
    return m->type == SKEP__MOUNT__TYPE__BIND && !m->read_only;
}

static bool runs_there(const struct removal_view *v, const Skep__Service *s)
{
    for (size_t i = 0; i < v->tasks.count; i++) {
        const Skep__Task *t = v->tasks.items[i]->task;

        if (strcmp(t->service_id, s->id) == 0 && t->desired_state <= SKEP__TASK_STATE__TASK_RUNNING)
            return true;
    }
    return false;
}

static const char *folder_of(struct arena *a, const struct removal_view *v, const Skep__Service *s)
{
    const Skep__Annotations *labels = s->spec->annotations;
    const Skep__ContainerSpec *c = s->spec->task != NULL ? s->spec->task->container : NULL;
    const char *tie =
        labels != NULL ? kv_get(labels->n_labels, labels->labels, BINDS_LABEL_NODE) : NULL;
    struct strings paths = { 0 };

    for (size_t i = 0; c != NULL && i < c->n_mounts; i++) {
        if (may_hold_data(c->mounts[i]))
            strings_add(a, &paths, c->mounts[i]->source);
    }
    if (tie != NULL && strcmp(tie, v->node_id) == 0)
        return arena_printf(a,
                            "%s is bound to this host%s%s. To move it, run 'ctl compose down "
                            "SERVICE', copy its folders, and run 'ctl compose up --node NODE'.",
                            service_name(s), paths.count > 0 ? " by " : "",
                            strings_join(a, &paths, ", "));
    if (paths.count == 0 || s->spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL ||
        !runs_there(v, s))
        return NULL;
    return arena_printf(a,
                        "%s writes to %s on this host. Copy that to the other hosts if it is "
                        "needed, and run 'ctl node update --availability drain --wait %s'.",
                        service_name(s), strings_join(a, &paths, ", "), v->node_id);
}

struct strings removal_folders(struct arena *a, const struct removal_view *v)
{
    struct strings found = { 0 };

    for (size_t i = 0; i < v->cluster.services.count; i++) {
        const Skep__Service *s = v->cluster.services.items[i]->service;
        const char *text = s->spec != NULL ? folder_of(a, v, s) : NULL;

        if (text != NULL)
            strings_add(a, &found, text);
    }
    return found;
}

static bool has_copy(const Skep__Volume *volume, const char *node_id)
{
    for (size_t i = 0; i < volume->n_copies; i++) {
        const Skep__VolumeCopy *c = volume->copies[i];

        if (c->host != NULL && strcmp(c->host->node_id, node_id) == 0 && !c->removing && !c->absent)
            return true;
    }
    return false;
}

struct strings removal_last_copies(struct arena *a, const struct removal_view *v)
{
    const struct objects *nodes = &v->cluster.nodes;
    struct strings found = { 0 };

    for (size_t i = 0; i < v->volumes.count; i++) {
        const Skep__Volume *volume = v->volumes.items[i]->volume;

        if (volume_is_whole(v->volumes.items[i]) && has_copy(volume, v->node_id) &&
            (volume->missing || node_is_down(objects_node(nodes, volume->holder->node_id))))
            strings_add(a, &found,
                        arena_printf(a,
                                     "The volume %s is lost on %s, and this host has a copy. See "
                                     "'ctl volume failover' and 'ctl volume rm'.",
                                     volume->spec->annotations->name, volume->holder->hostname));
    }
    for (size_t i = 0; i < v->cluster.mirrors.count; i++) {
        const Skep__Mirror *m = v->cluster.mirrors.items[i]->mirror;
        const Skep__MirrorSide *active = mirror_active_side(m);

        if (!m->removing && m->formatted && mirror_side_on(m, v->node_id) != NULL &&
            (m->in_doubt || active == NULL || !active->whole ||
             !node_is_ready(objects_node(nodes, active->node_id))))
            strings_add(a, &found,
                        arena_printf(a,
                                     "The mirror %s is unavailable, and this host has a copy. See "
                                     "'ctl status'.",
                                     m->spec->annotations->name));
    }
    return found;
}

/* Tells whether the node is one of a pair, and no third one can take its place. */
static bool is_irreplaceable(const struct removal_view *v, const char *first, const char *second)
{
    for (size_t i = 0; i < v->cluster.nodes.count; i++) {
        const Skep__Node *n = v->cluster.nodes.items[i]->node;

        if (strcmp(n->id, first) != 0 && strcmp(n->id, second) != 0 && node_is_ready(n) &&
            n->spec != NULL &&
            n->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE)
            return false;
    }
    return strcmp(v->node_id, first) == 0 || strcmp(v->node_id, second) == 0;
}

static bool loses_standby(const struct removal_view *v, const Skep__Volume *volume)
{
    for (size_t i = 0; i < volume->n_copies; i++) {
        const Skep__VolumeCopy *c = volume->copies[i];

        if (c->role == SKEP__VOLUME_COPY__ROLE__STANDBY && !c->removing && c->host != NULL &&
            is_irreplaceable(v, volume->holder->node_id, c->host->node_id))
            return volume_view_is_mounted(&v->cluster, volume);
    }
    return false;
}

struct strings removal_lone_copies(struct arena *a, const struct removal_view *v)
{
    static const char why[] = "because too few other nodes are ready and active.";
    struct strings found = { 0 };

    for (size_t i = 0; i < v->cluster.mirrors.count; i++) {
        const Skep__Mirror *m = v->cluster.mirrors.items[i]->mirror;

        if (!m->removing && m->n_sides == 2 &&
            is_irreplaceable(v, m->sides[0]->node_id, m->sides[1]->node_id))
            strings_add(a, &found,
                        arena_printf(a, "the mirror %s will have no second copy, %s",
                                     m->spec->annotations->name, why));
    }
    for (size_t i = 0; i < v->volumes.count; i++) {
        const Skep__Volume *volume = v->volumes.items[i]->volume;

        if (volume_is_whole(v->volumes.items[i]) && loses_standby(v, volume))
            strings_add(a, &found,
                        arena_printf(a, "the volume %s will have no standby copy, %s",
                                     volume->spec->annotations->name, why));
    }
    return found;
}

static bool is_of_global_service(const struct removal_view *v, const Skep__Volume *volume)
{
    for (size_t i = 0; i < v->cluster.services.count; i++) {
        const Skep__Service *s = v->cluster.services.items[i]->service;
        const struct volume_view own = { .services = { .items = &v->cluster.services.items[i],
                                                       .count = 1 } };

        if (s->spec != NULL &&
            (s->spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL ||
             s->spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB) &&
            volume_view_is_mounted(&own, volume))
            return true;
    }
    return false;
}

bool removal_is_left_over(const struct removal_view *v, const Skep__Object *o)
{
    const Skep__Volume *volume = o->volume;

    if (!volume_is_whole(o) || strcmp(volume->holder->node_id, v->node_id) != 0 || volume->missing)
        return false;
    if (volume->mirror_id[0] != '\0')
        return true;
    /* The volumes of a global service have one name on all nodes, and each belongs to its own. */
    for (size_t i = 0; i < v->volumes.count; i++) {
        const Skep__Volume *other = v->volumes.items[i]->volume;

        if (other != volume && volume_is_whole(v->volumes.items[i]) && other->n_claims > 0 &&
            strcmp(other->spec->annotations->name, volume->spec->annotations->name) == 0)
            return false;
    }
    return volume->n_claims > 0 && !volume->anonymous && !is_of_global_service(v, volume);
}

const char *removal_need(struct arena *a, const struct removal_view *v,
                         const Skep__Cluster *cluster)
{
    const struct strings copies = removal_last_copies(a, v);

    if (copies.count > 0)
        return copies.items[0];
    for (size_t i = 0; i < v->volumes.count; i++) {
        if (removal_is_left_over(v, v->volumes.items[i]))
            return arena_printf(a, "The volume %s is on this host.",
                                v->volumes.items[i]->volume->spec->annotations->name);
    }
    for (size_t i = 0; i < cluster->n_floating; i++) {
        const Skep__FloatingAddress *f = cluster->floating[i];

        if (strcmp(f->node_id, v->node_id) == 0 ||
            (strcmp(f->former_node_id, v->node_id) == 0 && !f->arrived))
            return arena_printf(a, "The floating address %s. See 'ctl status'.",
                                floating_text(a, f));
    }
    return node_is_drained(objects_node(&v->cluster.nodes, v->node_id))
               ? NULL
               : "Its drain was called off.";
}

bool removal_hosts_repository(const char *repository, const char *host)
{
    const char *at = repository + strcspn(repository, ":/");
    size_t size = strlen(host);

    if (*at != ':' || size == 0)
        return false;
    at = strstr(at, "://") != NULL ? strstr(at, "://") + strlen("://") : at + 1;
    if (at[strcspn(at, "@/")] == '@')
        at = strchr(at, '@') + 1;
    at += *at == '[';
    return strncmp(at, host, size) == 0 && strchr(":/]", at[size]) != NULL;
}
