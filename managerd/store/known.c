/* Detects what a newer leader has written into a transaction and this program does not know. */
#include "managerd/store/internal.h"
#include "managerd/store/levels.h"

void store_set_known_level(struct store *s, uint32_t level)
{
    s->known_level = level;
}

uint32_t store_known_level(const struct store *s)
{
    return s->known_level;
}

bool state_known(Skep__TaskState state)
{
    return protobuf_c_enum_descriptor_get_value(&skep__task_state__descriptor, (int)state) != NULL;
}

/* Names the part of an action that this program does not know; NULL if it knows all parts. */
static const char *unknown_of(const Skep__StoreAction *action)
{
    const Skep__TaskDelta *d = NULL;

    if (action->base.n_unknown_fields > 0)
        return "an action";
    if (action->action_case == SKEP__STORE_ACTION__ACTION_REMOVE)
        return action->remove == NULL || kind_valid((int)action->remove->kind) ? NULL
                                                                               : "a kind of object";
    if (action->action_case == SKEP__STORE_ACTION__ACTION_TASK)
        d = action->task;
    else if (action->create != NULL && action->create->base.n_unknown_fields > 0)
        return "a kind of object";
    if (d != NULL && (d->base.n_unknown_fields > 0 || !state_known(d->desired_state)))
        return "a change of a task";
    return NULL;
}

int check_known(const struct store *s, const Skep__Transaction *t, struct err *e)
{
    const char *what = t->base.n_unknown_fields > 0 ? "a field" : NULL;
    uint32_t level = s->known_level < LEVEL_NEWEST ? level_needed(&t->base) : t->feature_level;

    if (level > s->known_level)
        return err_set(e, ERR_PROTO,
                       "a transaction of feature level %u; this version knows up to %u", level,
                       s->known_level);
    for (size_t i = 0; what == NULL && i < t->n_actions; i++)
        what = unknown_of(t->actions[i]);
    return what == NULL ? 0
                        : err_set(e, ERR_PROTO,
                                  "a transaction with %s that this version does not know", what);
}
