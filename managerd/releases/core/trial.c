/* Judges the first new replicas of a service that cannot be rolled back. */
#include "common/text_list.h"
#include "managerd/releases/core/look.h"

bool release_is_on_trial(const struct release_look *l, const struct release_member *m)
{
    return release_has_trial(m->service) &&
           !text_list_has(l->release->cleared, l->release->n_cleared, m->service->id);
}

void release_look_at_trial(const struct release_look *l, struct release_facts *f)
{
    size_t count = 0;

    EACH_MEMBER (m, l)
        count += release_is_on_trial(l, m);
    if (count > l->watch->tried_count)
        l->watch->trial_ms = l->env->now_ms;
    l->watch->tried_count = count;
    f->trial = count == 0                ? TRIAL_NONE
               : release_repair_waits(l) ? TRIAL_SOUND
                                         : release_trial_requests(l);
    f->trial_ms = l->env->now_ms - l->watch->trial_ms;
}

void release_end_trial(const struct release_look *l)
{
    EACH_MEMBER (m, l) {
        if (release_is_on_trial(l, m))
            LIST_ADD(l->arena, l->release->n_cleared, l->release->cleared, m->service->id);
    }
}
