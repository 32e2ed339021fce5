#include "agentd/networks/reconcile/reconcile.h"

#include <stdio.h>
#include <string.h>

#include "agentd/networks/reconcile/internal.h"
#include "common/assert.h"
#include "agentd/networks/linux/pairs.h"

/* An object that differs. */
struct change {
    const struct object *have; /* NULL: missing in the kernel */
    const struct object *want; /* NULL: not wanted */
};

struct changes { /* in order of the objects' keys */
    struct change *items;
    size_t count, capacity;
};

static struct changes compare(const struct objects *have, const struct objects *want)
{
    struct pairs p = PAIRS(have->items, have->count, want->items, want->count, object_compare);
    struct changes c = { NULL };

    while (pairs_next(&p)) {
        if (p.have != NULL && p.want != NULL && memcmp(p.have, p.want, sizeof(struct object)) == 0)
            continue;
        ARRAY_RESERVE(c.items, c.count, c.capacity, 16);
        c.items[c.count++] = (struct change){ p.have, p.want };
    }
    return c;
}

/* ---- report ---- */

static void report(const struct reconcile *r, const struct changes *c, struct differences *d)
{
    char text[OBJECT_TEXT_BYTES], was[OBJECT_TEXT_BYTES], problem[OBJECT_TEXT_BYTES + 16];
    struct links links = { NULL };

    if (d->arena == NULL || c->count == 0) {
        d->count += c->count;
        return;
    }
    if (links_load(&links, r->nl, NULL) < 0)
        links.count = 0; /* devices are then shown by number */
    for (size_t i = 0; i < c->count; i++) {
        const struct object *have = c->items[i].have, *want = c->items[i].want;
        const struct object *either = want != NULL ? want : have;

        (void)snprintf(problem, sizeof(problem), "%s", have == NULL ? "missing" : "unexpected");
        if (have != NULL && want != NULL)
            (void)snprintf(problem, sizeof(problem), "differs: %s",
                           object_format(have, &links, was));
        differences_add(d, object_kind_name(either), problem, "%s",
                        object_format(either, &links, text));
    }
    links_deinit(&links);
}

/* ---- repair ---- */

static int name_failure(const struct reconcile *r, const struct change *c,
                        const struct nl_result *why, struct err *e)
{
    const struct object *x = c->want != NULL ? c->want : c->have;
    struct links links = { NULL };
    char text[OBJECT_TEXT_BYTES];

    if (links_load(&links, r->nl, NULL) < 0)
        links.count = 0;
    (void)object_format(x, &links, text);
    links_deinit(&links);
    return err_errno(e, why->error, "%s %s %s%s%s%s", c->want != NULL ? "add" : "remove",
                     object_kind_name(x), text, why->text[0] != '\0' ? " (" : "", why->text,
                     why->text[0] != '\0' ? ")" : "");
}

/* Adds and replaces in order, then removes in reverse: a route goes before the address and the
 * device's neighbours that it needs. */
static int repair(const struct reconcile *r, const struct changes *c, struct err *e)
{
    for (size_t i = 0; i < c->count; i++)
        if (c->items[i].want != NULL)
            object_put(r, c->items[i].want, true, (uint32_t)i);
    for (size_t i = c->count; i-- > 0;)
        if (c->items[i].want == NULL)
            object_put(r, c->items[i].have, false, (uint32_t)i);
    const struct nl_result result = *nl_commit(r->nl);

    if (result.failed == 0)
        return 0;
    ASSERT(result.tag < c->count);
    return name_failure(r, &c->items[result.tag], &result, e);
}

/* ---- both ---- */

void reconcile_deinit(struct reconcile *r)
{
    free(r->want.items);
    free(r->found.items);
    free(r->programmed.items);
    r->want = r->found = r->programmed = (struct objects){ NULL };
    r->known = false;
}

/* Keeps the wanted objects as those that the kernel has, if rc is 0, and empties r->want. */
static void remember(struct reconcile *r, int rc)
{
    struct objects spare = r->programmed;

    r->known = rc == 0;
    if (r->known) {
        r->programmed = r->want;
        r->want = spare;
    }
    r->want.count = 0;
}

int reconcile_apply(struct reconcile *r, struct err *e)
{
    int rc = r->known ? 0 : objects_load(r, e);

    objects_sort(&r->want);
    if (rc == 0) {
        struct changes c = compare(r->known ? &r->programmed : &r->found, &r->want);

        rc = repair(r, &c, e);
        free(c.items);
    }
    remember(r, rc);
    return rc;
}

int reconcile_check(struct reconcile *r, struct differences *d, struct err *e)
{
    int rc = objects_load(r, e);

    objects_sort(&r->want);
    if (rc == 0) {
        struct changes c = compare(&r->found, &r->want);

        report(r, &c, d);
        if (d->repair)
            rc = repair(r, &c, e);
        else if (c.count > 0)
            rc = 1; /* not an error, but the kernel differs from r->want */
        free(c.items);
    }
    remember(r, rc);
    return MIN(rc, 0);
}
