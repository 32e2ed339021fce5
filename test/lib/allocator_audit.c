#include "test/lib/allocator_audit.h"

#include <utlist.h>

#include "managerd/tasks/core/allocator/internal.h"

static bool numbers_equal(const struct numbers *a, const struct numbers *b)
{
    return a->clash_count == b->clash_count && bits_equal(&a->used, &b->used) &&
           bits_equal(&a->flight, &b->flight);
}

static int audit_net(const struct net *n, const struct net *fresh, struct err *e)
{
    if (fresh == NULL || n->pool_count != fresh->pool_count || n->allocated != fresh->allocated)
        return err_set(e, ERR_INTERNAL, "network %s is not in the store as in memory", n->name);
    for (size_t i = 0; i < n->pool_count; i++) {
        const struct pool *p = &n->pools[i], *q = &fresh->pools[i];

        /* A fixed address is passed on while a task on a lost node still has it (fixed.c). */
        for (size_t k = 0; k < q->numbers.clash_count; k++)
            if (!bits_has(&q->fixed, q->numbers.clashes[k]))
                return err_set(e, ERR_INTERNAL,
                               "network %s: an address was given twice: number %lu", n->name,
                               (unsigned long)q->numbers.clashes[k]);
        if (!ip_net_equal(&p->subnet, &q->subnet) || p->reserved != q->reserved ||
            !numbers_equal(&p->numbers, &q->numbers))
            return err_set(e, ERR_INTERNAL, "network %s: %lu addresses taken, should be %lu",
                           n->name, (unsigned long)pool_used(p), (unsigned long)pool_used(q));
    }
    return 0;
}

/* No two subnets meet. */
static int audit_overlap(const struct allocator *a, struct err *e)
{
    const struct net *n;

    DL_FOREACH(a->nets, n)
    {
        for (size_t i = 0; i < n->pool_count; i++) {
            const struct net *other = subnet_clash(a, &n->pools[i].subnet, n);

            if (other != NULL)
                return err_set(e, ERR_INTERNAL, "networks %s and %s overlap", n->name, other->name);
        }
    }
    return 0;
}

static int audit_numbers(const char *what, const struct numbers *n, const struct numbers *fresh,
                         struct err *e)
{
    if (fresh->clash_count > 0)
        return err_set(e, ERR_INTERNAL, "%s %lu was given twice", what,
                       (unsigned long)fresh->clashes[0]);
    if (!numbers_equal(n, fresh))
        return err_set(e, ERR_INTERNAL, "%s: %lu taken, should be %lu", what,
                       (unsigned long)n->used.count, (unsigned long)fresh->used.count);
    return 0;
}

static int compare(const struct allocator *a, const struct allocator *fresh, struct err *e)
{
    const struct net *n;
    int rc = 0;

    if (a->claim_count > 0 || a->tentative_count > 0)
        return err_set(e, ERR_INTERNAL, "a choice is left over");
    if (a->nets_by_id.count != fresh->nets_by_id.count)
        return err_set(e, ERR_INTERNAL, "%zu networks, should be %zu", a->nets_by_id.count,
                       fresh->nets_by_id.count);
    DL_FOREACH(a->nets, n)
    {
        if (rc == 0)
            rc = audit_net(n, net_find(fresh, n->id), e);
    }
    if (rc == 0)
        rc = audit_overlap(a, e);
    if (rc == 0)
        rc = audit_numbers("VNI", &a->vnis, &fresh->vnis, e);
    for (size_t i = 0; i < PROTOCOLS && rc == 0; i++)
        rc = audit_numbers("published port", &a->ports[i], &fresh->ports[i], e);
    if (rc == 0 && a->items_by_id.count != fresh->items_by_id.count)
        rc = err_set(e, ERR_INTERNAL, "%zu tasks wait, should be %zu", a->items_by_id.count,
                     fresh->items_by_id.count);
    if (rc == 0 && a->services_by_id.count != fresh->services_by_id.count)
        rc = err_set(e, ERR_INTERNAL, "%zu services, should be %zu", a->services_by_id.count,
                     fresh->services_by_id.count);
    return rc;
}

int allocator_audit(const struct allocator *a, const struct store *s, struct err *e)
{
    struct allocator *fresh = allocator_new();
    const struct core_env env = { .store = s };

    core_load(&allocator_ops, fresh, &env);
    for (struct net *n = fresh->nets; n != NULL; n = n->next)
        if (n->pool_count > 0)
            fixed_mark(fresh, n, &n->pools[0]);
    int rc = compare(a, fresh, e);
    allocator_free(fresh);
    return rc;
}
