/* Applies the options that say when a service's tasks start and restart: --depends-on and
 * --restart. */
#include <string.h>

#include "ctl/model/edit.h"

static bool parse_condition(const char *text, Skep__Dependency__Condition *ret)
{
    for (const struct word *w = words_dependency_conditions; w->text != NULL; w++) {
        if (strcmp(w->text, text) == 0) {
            *ret = (Skep__Dependency__Condition)w->value;
            return true;
        }
    }
    return false;
}

/* Parses NAME[:CONDITION][:optional]. */
static int parse_dependency(struct arena *a, const char *text, Skep__Dependency *d, struct err *e)
{
    char *rest = arena_strdup(a, text);

    skep__dependency__init(d);
    d->service = strsep(&rest, ":");
    const char *word = strsep(&rest, ":");

    if (word != NULL && parse_condition(word, &d->condition))
        word = strsep(&rest, ":");
    d->optional = word != NULL && strcmp(word, "optional") == 0;
    if (rest != NULL || (word != NULL && !d->optional))
        return err_set(e, ERR_INVALID, "use NAME[:started|healthy|completed][:optional]");
    return parse_service_name(d->service, e);
}

int apply_dependencies(struct edit *c, const struct field *f, ProtobufCMessage *m, struct err *e)
{
    Skep__ServiceSpec *s = (Skep__ServiceSpec *)m;
    struct strings added = edit_additions(c, f), removed = edit_removals(c, f);

    for (size_t i = 0; i < removed.count; i++) {
        Skep__Dependency d;

        if (parse_dependency(c->arena, removed.items[i], &d, e) < 0)
            return edit_bad_value(c, f->remove, removed.items[i]);
        /* Like other lists, it need not have the entry. */
        REMOVE_IF(s->n_depends_on, s->depends_on, strcmp(item->service, d.service) == 0);
    }
    for (size_t i = 0; i < added.count; i++) {
        Skep__Dependency *d = ARENA_NEW(c->arena, Skep__Dependency);

        if (parse_dependency(c->arena, added.items[i], d, e) < 0)
            return edit_bad_value(c, edit_add_flag(c, f), added.items[i]);
        REMOVE_IF(s->n_depends_on, s->depends_on, strcmp(item->service, d->service) == 0);
        LIST_ADD(c->arena, s->n_depends_on, s->depends_on, d);
    }
    return 0;
}

/* Applies --restart. --restart-condition replaces it, and brings back Swarm's rules. */
int apply_restart_mode(struct edit *c, const struct field *f, ProtobufCMessage *m, struct err *e)
{
    static const char limited[] = "on-failure:";
    Skep__RestartPolicy *r = (Skep__RestartPolicy *)m;
    const char *text = flags_string(c->flags, f->flag.name);

    r->may_exit = false;
    if (!flags_given(c->flags, f->flag.name))
        return 0;
    if (flags_given(c->flags, f->also))
        return err_set(e, ERR_INVALID, "--%s conflicts with --%s", f->flag.name, f->also);
    r->max_attempts = 0;
    if (strcmp(text, "no") == 0) {
        r->condition = SKEP__RESTART_CONDITION__RESTART_NONE;
    } else if (strcmp(text, "always") == 0 || strcmp(text, "unless-stopped") == 0) {
        r->condition = SKEP__RESTART_CONDITION__RESTART_ANY;
    } else if (strcmp(text, "on-failure") == 0 ||
               (strncmp(text, limited, strlen(limited)) == 0 &&
                text_parse_u64(text + strlen(limited), &r->max_attempts, NULL) == 0)) {
        r->condition = SKEP__RESTART_CONDITION__RESTART_ON_FAILURE;
    } else {
        (void)err_set(e, ERR_INVALID, "use no, on-failure[:N], always or unless-stopped");
        return edit_bad_value(c, f->flag.name, text);
    }
    r->may_exit = r->condition != SKEP__RESTART_CONDITION__RESTART_ANY;
    return 0;
}
