#include "agentd/session/core/remotes.h"

#include <string.h>

#include "agentd/session/core/plain.h"
#include "common/mem.h"

static struct remote *find(struct remotes *r, const char *address)
{
    for (size_t i = 0; i < r->count; i++) {
        if (strcmp(r->list[i].address, address) == 0)
            return &r->list[i];
    }
    return NULL;
}

static void add(struct remotes *r, const char *address, int32_t weight)
{
    if (r->count == REMOTES_MAX || address[0] == '\0' ||
        strlen(address) >= sizeof(r->list[0].address) || find(r, address) != NULL)
        return;
    plain_format(r->list[r->count].address, sizeof(r->list[0].address), "%s", address);
    r->list[r->count++].weight = weight;
}

void remotes_set(struct remotes *r, const char *const *named, size_t named_count,
                 const char *const *former, size_t former_count)
{
    struct remotes next = { .count = 0 };

    for (size_t i = 0; i < named_count; i++) {
        const struct remote *old = remotes_is_named(r, named[i]) ? find(r, named[i]) : NULL;

        add(&next, named[i], old == NULL ? REMOTES_WEIGHT_STEP : old->weight);
    }
    if (next.count == 0)
        return; /* better old addresses than none */
    next.named_count = next.count;
    for (size_t i = 0; i < r->count; i++)
        add(&next, r->list[i].address, 1);
    for (size_t i = 0; i < former_count; i++)
        add(&next, former[i], 1);
    *r = next;
}

bool remotes_is_named(const struct remotes *r, const char *address)
{
    for (size_t i = 0; i < MIN(r->named_count, r->count); i++) {
        if (strcmp(r->list[i].address, address) == 0)
            return true;
    }
    return false;
}

void remotes_observe(struct remotes *r, const char *address, int32_t change)
{
    struct remote *m = find(r, address);

    if (m != NULL)
        m->weight = MAX(1, MIN(m->weight + change, (int32_t)REMOTES_WEIGHT_MAX));
}

void remotes_end_round(struct remotes *r)
{
    for (size_t i = 0; i < r->count; i++)
        r->list[i].asked = false;
}

void remotes_note_asked(struct remotes *r, const char *address)
{
    struct remote *m = find(r, address);

    if (m != NULL)
        m->asked = true;
    for (size_t i = 0; i < r->count; i++) {
        if (!r->list[i].asked)
            return;
    }
    remotes_end_round(r);
}

const char *remotes_pick(const struct remotes *r, struct prng *prng,
                         bool (*skip)(const void *ctx, const char *address), const void *ctx)
{
    uint64_t total = 0, at;
    bool any_unasked = false;
    uint64_t weights[REMOTES_MAX] = { 0 };

    for (size_t i = 0; i < r->count; i++) {
        weights[i] = skip(ctx, r->list[i].address) ? 0 : (uint64_t)r->list[i].weight;
        any_unasked = any_unasked || (weights[i] > 0 && !r->list[i].asked);
    }
    for (size_t i = 0; i < r->count; i++) {
        if (any_unasked && r->list[i].asked)
            weights[i] = 0;
        total += weights[i];
    }
    if (total == 0)
        return NULL;
    at = prng_below(prng, total);
    for (size_t i = 0; i < r->count; i++) {
        if (at < weights[i])
            return r->list[i].address;
        at -= weights[i];
    }
    return NULL;
}
