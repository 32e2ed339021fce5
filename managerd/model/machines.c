#include "managerd/model/machines.h"

#include <string.h>

static bool same(const char *x, const char *y)
{
    return strcmp(x, y) == 0;
}

bool machines_alike(const Skep__Machine *x, const Skep__Machine *y)
{
    return x->fingerprint == y->fingerprint && same(x->hostname, y->hostname) &&
           same(x->address, y->address);
}

static bool fingerprints_differ(const Skep__Machine *x, const Skep__Machine *y)
{
    return x->fingerprint != 0 && y->fingerprint != 0 && x->fingerprint != y->fingerprint;
}

/* Tells whether m has a name or an address that x has and y has not. */
static bool points_to(const Skep__Machine *m, const Skep__Machine *x, const Skep__Machine *y)
{
    return (same(m->hostname, x->hostname) && !same(m->hostname, y->hostname)) ||
           (same(m->address, x->address) && !same(m->address, y->address));
}

bool machines_refuse_boot(const Skep__Node *node, const char *boot_id)
{
    for (size_t i = 1; i < node->n_machines; i++) {
        if (same(node->machines[i]->boot_id, boot_id))
            return true;
    }
    return false;
}

bool machines_admit(const Skep__Node *node, const Skep__Machine *m)
{
    if (node->n_machines == 0)
        return true;
    const Skep__Machine *owner = node->machines[0];

    if (same(m->boot_id, owner->boot_id))
        return true;
    if (machines_refuse_boot(node, m->boot_id) || fingerprints_differ(m, owner))
        return false;
    if (machines_alike(m, owner))
        return true;
    for (size_t i = 1; i < node->n_machines; i++) {
        const Skep__Machine *clone = node->machines[i];

        if (m->fingerprint == owner->fingerprint && fingerprints_differ(m, clone))
            continue;
        if (!points_to(m, owner, clone) || points_to(m, clone, owner))
            return false;
    }
    return true;
}

bool machines_refuse_address(const Skep__Node *node, const char *address)
{
    for (size_t i = 0; i < node->n_machines; i++) {
        if (same(node->machines[i]->address, address))
            return i > 0;
    }
    return false;
}

int machines_explain(const Skep__Node *node, const char *address, enum err_code code, struct err *e)
{
    return err_set(e, code,
                   "the machine at %s is this node; if this host is a clone, run 'ctl swarm leave "
                   "--force' here and join again; if not, run 'ctl node update --keep-machine %s "
                   "%s' on a manager",
                   node->machines[0]->address, address, node->id);
}

/* Replaces the list by a copy that may be changed, with room for one more machine. */
static void unshare_list(Skep__Node *node, struct arena *a)
{
    Skep__Machine **list = arena_array(a, node->n_machines + 1, sizeof(Skep__Machine *));

    for (size_t i = 0; i < node->n_machines; i++)
        list[i] = arena_dup(a, node->machines[i], sizeof(Skep__Machine));
    node->machines = list;
}

void machines_set_owner(Skep__Node *node, const Skep__Machine *m, struct arena *a)
{
    unshare_list(node, a);
    node->machines[0] = arena_dup(a, m, sizeof(*m));
    node->n_machines = MAX(node->n_machines, (size_t)1);
}

void machines_add_clone(Skep__Node *node, const Skep__Machine *m, struct arena *a)
{
    unshare_list(node, a);
    for (size_t i = 1; i < node->n_machines; i++) {
        Skep__Machine *known = node->machines[i];
        bool same_boot = same(known->boot_id, m->boot_id);

        if (same_boot || machines_alike(known, m)) {
            bool settled = known->settled && same_boot; /* one that boots again is news */

            *known = *m;
            known->settled = settled;
            return;
        }
    }
    node->machines[node->n_machines++] = arena_dup(a, m, sizeof(*m));
    if (node->n_machines > MACHINES_MAX) {
        node->machines[1] = node->machines[0];
        node->machines++;
        node->n_machines--;
    }
}

void machines_settle(Skep__Node *node, const char *address, struct arena *a)
{
    unshare_list(node, a);
    for (size_t i = 1; i < node->n_machines; i++)
        node->machines[i]->settled |= address == NULL || same(node->machines[i]->address, address);
}

int machines_keep(Skep__Node *node, const char *ref, struct arena *a, struct err *e)
{
    size_t at = 0, count = 0;

    if (node->n_machines == 0)
        return err_set(e, ERR_PRECONDITION, "only one machine has claimed node %s", node->id);
    for (size_t i = 0; i < node->n_machines; i++) {
        if (same(node->machines[i]->address, ref) || same(node->machines[i]->boot_id, ref)) {
            at = i;
            count++;
        }
    }
    if (count != 1)
        return err_set(e, ERR_INVALID,
                       "\"%.64s\" names %zu machines of this node; give the Addr or BootID of one "
                       "of the Machines in 'ctl node inspect %s'",
                       ref, count, node->id);
    unshare_list(node, a);
    Skep__Machine *kept = node->machines[at];

    node->machines[at] = node->machines[0];
    node->machines[0] = kept;
    kept->settled = false;
    machines_settle(node, NULL, a);
    return 0;
}
