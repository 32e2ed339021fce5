/* Asks before a protected project or stack gets code that it has left behind. That may be meant, so
 * a script only gets a warning. What the history or git cannot tell is not mentioned. */
#include <inttypes.h>
#include <string.h>

#include "common/model/image_name.h"
#include "common/model/revision_failure.h"
#include "ctl/ops/git.h"
#include "ctl/ops/history.h"
#include "ctl/show/consent.h"
#include "ctl/stack/deployment.h"

static const Skep__History *history_of(const struct deployment *d)
{
    const Skep__History *h = NULL;

    return d->protects && history_get(ctl_context(d->plan.stack.ctl), HISTORY_OF_STACK,
                                      d->plan.stack.name, &h, NULL) == 0
               ? h
               : NULL;
}

/* Returns the latest revision that has a commit and has neither failed nor been undone, or NULL. */
static const Skep__HistoryEntry *deployed_checkout(const Skep__History *h)
{
    uint64_t last = UINT64_MAX;

    for (size_t i = h != NULL ? h->n_entries : 0; i-- > 0;) {
        const Skep__HistoryEntry *entry = h->entries[i];

        if (entry->number > last)
            continue;
        if (entry->restores != 0)
            last = entry->restores;
        else if (entry->commit[0] != '\0' && !revision_holds_failure(h, entry))
            return entry;
    }
    return NULL;
}

int regression_check_checkout(const struct deployment *d, const char *folder, struct err *e)
{
    struct ctl *c = d->plan.stack.ctl;
    const Skep__HistoryEntry *entry = deployed_checkout(history_of(d));

    c->commit = git_commit_of(&c->arena, folder);
    if (c->commit == NULL || entry == NULL || !git_lacks(&c->arena, folder, entry->commit))
        return 0;
    char *risk = arena_printf(&c->arena,
                              "%s is protected: this checkout lacks commit %.8s, on which revision "
                              "%" PRIu64 " is based",
                              d->plan.stack.name, entry->commit, entry->number);

    return consent_ask_or_warn(c, &risk, 1, e);
}

static const char *fetch_image(const void *deployment, const Skep__HistoryMember *m)
{
    const struct deployment *d = deployment;
    const Skep__ServiceSpec *spec = NULL;

    return history_spec(ctl_context(d->plan.stack.ctl), m, &spec, NULL) == 0
               ? spec->task->container->image
               : "";
}

int regression_check_images(const struct deployment *d, struct err *e)
{
    struct ctl *c = d->plan.stack.ctl;
    const Skep__History *h = history_of(d);
    struct strings risks = { 0 };

    for (size_t i = 0; h != NULL && i < d->plan.services.count; i++) {
        const char *name = d->plan.services.items[i]->annotations->name;
        const char *image = d->plan.services.items[i]->task->container->image;
        const Skep__Service *s = deployment_find(d, name);

        /* A tag without a digest may stand for other content by now. */
        if (s == NULL || image_name_hex(image) == NULL ||
            strcmp(s->spec->task->container->image, image) == 0)
            continue;
        uint64_t number = revision_of_failed_image(h, s->id, image, fetch_image, d);
        bool reused = d->builds && !flags_bool(c->flags, "build") && image_name_is_cluster(image);
        const char *advice = reused ? "; if you have changed its source, run 'up --build'" : "";

        if (number != 0)
            strings_add(&c->arena, &risks,
                        arena_printf(&c->arena,
                                     "%s is protected: %s gets the image of the failed revision "
                                     "%" PRIu64 " again%s",
                                     d->plan.stack.name, name, number, advice));
    }
    return consent_ask_or_warn(c, risks.items, risks.count, e);
}
