/* Applies the options for a service's affinities. */
#include <strings.h>

#include "common/model/affinity.h"
#include "ctl/model/edit.h"

/* A service has one rule about another service or an image: a new one replaces it. */
static bool same_subject(const struct affinity *rule, const char *text)
{
    struct affinity other;

    return affinity_parse(text, &other, NULL) == 0 && other.by_image == rule->by_image &&
           strcasecmp(other.value, rule->value) == 0;
}

static bool same_rule(const struct affinity *rule, const char *text)
{
    struct affinity other;

    return same_subject(rule, text) && affinity_parse(text, &other, NULL) == 0 &&
           other.apart == rule->apart;
}

/* A stack gives its services' names a prefix, so the rule may not be as it is in the file. */
static void warn_of_absent(struct edit *c, const Skep__Placement *p, const struct affinity *rule)
{
    const char *all =
        strings_join(c->arena, &(struct strings){ p->n_affinities, p->affinities }, ", ");

    if (c->warn != NULL)
        c->warn(c->ctx,
                arena_printf(c->arena, "the service has no affinity %s to remove; it has %s",
                             affinity_text(c->arena, rule), all[0] != '\0' ? all : "none"));
}

int apply_affinities(struct edit *c, const struct field *f, ProtobufCMessage *m, struct err *e)
{
    Skep__Placement *p = (Skep__Placement *)m;
    struct strings added = edit_additions(c, f), removed = edit_removals(c, f);
    struct affinity rule;

    for (size_t i = 0; i < removed.count; i++) {
        if (affinity_parse(removed.items[i], &rule, e) < 0)
            return edit_bad_value(c, f->remove, removed.items[i]);
        size_t before = p->n_affinities;

        REMOVE_IF(p->n_affinities, p->affinities, same_rule(&rule, item));
        if (p->n_affinities == before)
            warn_of_absent(c, p, &rule);
    }
    for (size_t i = 0; i < added.count; i++) {
        size_t at = c->update ? 0 : p->n_affinities;

        if (affinity_parse(added.items[i], &rule, e) < 0)
            return edit_bad_value(c, edit_add_flag(c, f), added.items[i]);
        char *text = affinity_text(c->arena, &rule);

        while (at < p->n_affinities && !same_subject(&rule, p->affinities[at]))
            at++;
        if (at < p->n_affinities)
            p->affinities[at] = text;
        else
            LIST_ADD(c->arena, p->n_affinities, p->affinities, text);
    }
    return 0;
}
