#include "ctl/cmd/cluster/removal.h"

#include <string.h>

#include "common/model/deleted_data.h"
#include "common/model/node.h"
#include "common/model/service.h"
#include "common/text.h"
#include "common/text_list.h"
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

struct strings removal_folders(struct arena *a, const struct what_if *v)
{
    struct strings found = { 0 };

    for (size_t i = 0; i < v->view.services.count; i++) {
        const Skep__Service *s = v->view.services.items[i]->service;
        const char *paths = "";
        enum data_fate fate = what_if_folders(a, v, s, &paths);

        if (fate == IF_LOST_WAITS)
            strings_add(
                a, &found,
                arena_printf(a,
                             "%s is bound to this host%s%s. To move it, run 'ctl compose down "
                             "SERVICE', copy its folders, and run 'ctl compose up --node NODE'.",
                             service_name(s), paths[0] != '\0' ? " by " : "", paths));
        else if (fate == IF_LOST_STARTS_EMPTY)
            strings_add(
                a, &found,
                arena_printf(a,
                             "%s writes to %s on this host. Copy that to the other hosts if it is "
                             "needed, and run 'ctl node update --availability drain --wait %s'.",
                             service_name(s), paths, v->loss.node_ids[0]));
    }
    return found;
}

/* Counts through the mirrors, and then the volumes. Returns false after the last one. */
static bool next_data(const struct what_if *v, size_t *at, struct data_facts *ret)
{
    const struct objects *mirrors = &v->view.mirrors;
    size_t i = (*at)++;

    if (i >= mirrors->count + v->volumes.count)
        return false;
    *ret = i < mirrors->count
               ? mirror_view_facts(mirrors->items[i]->mirror, &v->view.nodes)
               : volume_view_facts(&v->view, v->volumes.items[i - mirrors->count]->volume, NULL);
    return true;
}

struct strings removal_last_copies(struct arena *a, const struct what_if *v)
{
    struct strings found = { 0 };
    struct data_facts d;

    for (size_t at = 0; next_data(v, &at, &d);) {
        for (size_t i = 0; d.volume != NULL && i < d.volume->n_copies; i++) {
            const Skep__VolumeCopy *c = d.volume->copies[i];
            char until[TEXT_TIME_MAX];

            if (volume_copy_is_deleted(c) && c->mirror_id[0] == '\0' &&
                data_is_lost(&v->loss, c->host->node_id))
                strings_add(a, &found,
                            arena_printf(a,
                                         "This host keeps the deleted volume %s until %s. See 'ctl "
                                         "volume undelete' and 'ctl volume prune --deleted'.",
                                         d.volume->spec->annotations->name,
                                         deleted_time(until, c->kept_until)));
        }
        if (!data_loses_last_copy(&d, &v->loss) ||
            (d.volume != NULL && volume_is_deleted(d.volume)))
            continue;
        if (d.volume != NULL)
            strings_add(a, &found,
                        arena_printf(a,
                                     "The volume %s is lost on %s, and this host has a copy. See "
                                     "'ctl volume failover' and 'ctl volume rm'.",
                                     d.volume->spec->annotations->name,
                                     d.volume->holder->hostname));
        else
            strings_add(a, &found,
                        arena_printf(a,
                                     "The mirror %s is unavailable, and this host has one of its "
                                     "disks. See 'ctl status'.",
                                     d.mirror->spec->annotations->name));
    }
    return found;
}

/* Returns why no third node can take a copy, or NULL. Leaders up to 0.5.0 name no lone data. */
static const char *lack_of_third(const struct what_if *v, const struct data_facts *d)
{
    const Skep__PlanLoss *planned = v->loss.planned;
    const char *id = d->volume != NULL ? d->volume->id : d->mirror->id;

    for (size_t i = 0; i < v->view.nodes.count; i++) {
        const Skep__Node *n = v->view.nodes.items[i]->node;

        if (node_is_ready(n) && n->spec != NULL &&
            n->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE &&
            !data_loses_copy(d, &(struct data_loss){ &n->id, 1, NULL }))
            return planned != NULL && text_list_has(planned->lone_ids, planned->n_lone_ids, id)
                       ? "no other node has the software and the room for it, and may run its "
                         "services"
                       : NULL;
    }
    return "too few other nodes are ready and active";
}

struct strings removal_lone_copies(struct arena *a, const struct what_if *v)
{
    struct strings found = { 0 };
    struct data_facts d;

    for (size_t at = 0; next_data(v, &at, &d);) {
        const char *why = data_loses_copy(&d, &v->loss) ? lack_of_third(v, &d) : NULL;

        if (why != NULL && d.volume == NULL && d.mirror->n_sides == 2)
            strings_add(a, &found,
                        arena_printf(a, "the mirror %s will have no second copy, because %s.",
                                     d.mirror->spec->annotations->name, why));
        else if (why != NULL && d.volume != NULL && d.mounted && d.standby_host != NULL)
            strings_add(a, &found,
                        arena_printf(a, "the volume %s will have no standby copy, because %s.",
                                     d.volume->spec->annotations->name, why));
    }
    return found;
}

struct strings removal_set_aside(struct arena *a, const struct what_if *v)
{
    struct strings found = { 0 };

    for (size_t i = 0; i < v->volumes.count; i++) {
        const Skep__Volume *volume = v->volumes.items[i]->volume;

        for (size_t k = 0; k < volume->n_copies; k++) {
            if (what_if_loses_aside(v, volume->copies[k]))
                strings_add(a, &found,
                            arena_printf(a,
                                         "this host has the copy %.12s of %s, which was set aside, "
                                         "and may have writes that exist nowhere else.",
                                         volume->copies[k]->id, volume->spec->annotations->name));
        }
    }
    return found;
}

static bool is_of_global_service(const struct what_if *v, const Skep__Volume *volume)
{
    for (size_t i = 0; i < v->view.services.count; i++) {
        const Skep__Service *s = v->view.services.items[i]->service;

        if (s->spec != NULL && service_is_global(s->spec) && volume_is_mounted_by(volume, s))
            return true;
    }
    return false;
}

bool removal_is_left_over(const struct what_if *v, const Skep__Volume *volume)
{
    if (!data_is_lost(&v->loss, volume->holder->node_id) || volume_is_missing(volume))
        return false;
    if (volume->mirror_id[0] != '\0')
        return true;
    /* The volumes of a global service have one name on all nodes, and each belongs to its own. */
    for (size_t i = 0; i < v->volumes.count; i++) {
        const Skep__Volume *other = v->volumes.items[i]->volume;

        if (other != volume && other->n_claims > 0 &&
            strcmp(other->spec->annotations->name, volume->spec->annotations->name) == 0)
            return false;
    }
    return volume->n_claims > 0 && !volume->anonymous && !is_of_global_service(v, volume);
}

const char *removal_need(struct arena *a, const struct what_if *v, const Skep__Cluster *cluster)
{
    const struct strings copies = removal_last_copies(a, v);

    if (copies.count > 0)
        return copies.items[0];
    for (size_t i = 0; i < v->volumes.count; i++) {
        if (removal_is_left_over(v, v->volumes.items[i]->volume))
            return arena_printf(a, "The volume %s is on this host.",
                                v->volumes.items[i]->volume->spec->annotations->name);
    }
    for (size_t i = 0; i < cluster->n_floating; i++) {
        const Skep__FloatingAddress *f = cluster->floating[i];

        if (strcmp(f->node_id, v->loss.node_ids[0]) == 0 ||
            (strcmp(f->former_node_id, v->loss.node_ids[0]) == 0 && !f->arrived))
            return arena_printf(a, "The floating address %s. See 'ctl status'.",
                                floating_text(a, f));
    }
    return node_is_drained(objects_node(&v->view.nodes, v->loss.node_ids[0]))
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
