#include "managerd/consensus/calls.h"

#include "common/assert.h"
#include "common/random.h"
#include "managerd/consensus/part.h"

struct calls *calls_new(const struct calls *setup)
{
    struct calls *calls = xmalloc(sizeof(*calls));
    size_t count = 0;

    *calls = *setup;
    prng_init(&calls->prng, random_u64());
    while (calls->parts[count] != NULL)
        count++;
    calls->states = xcalloc(count, sizeof(void *));
    for (size_t i = 0; i < count; i++) {
        if (calls->parts[i]->state_size > 0)
            calls->states[i] = xcalloc(1, calls->parts[i]->state_size);
    }
    CALLS_EACH_PART(calls, init, calls);
    return calls;
}

int calls_start(struct calls *calls, struct err *e)
{
    int rc = 0;

    for (const struct part *const *p = calls->parts; rc == 0 && *p != NULL; p++)
        rc = (*p)->start != NULL ? (*p)->start(calls, e) : 0;
    return rc;
}

void calls_free(struct calls *calls)
{
    if (calls == NULL)
        return;
    CALLS_EACH_PART(calls, deinit, calls);
    for (size_t i = 0; calls->parts[i] != NULL; i++)
        free(calls->states[i]);
    free(calls->states);
    free(calls);
}

void *calls_state(const struct calls *calls, const struct part *part)
{
    for (size_t i = 0; calls->parts[i] != NULL; i++) {
        if (calls->parts[i] == part)
            return calls->states[i];
    }
    UNREACHABLE();
}

const struct method *calls_method(const struct calls *calls, Skep__Method method)
{
    for (const struct part *const *p = calls->parts; *p != NULL; p++) {
        for (size_t i = 0; i < (*p)->method_count; i++) {
            if ((*p)->methods[i].control.method == method)
                return &(*p)->methods[i];
        }
    }
    return NULL;
}
