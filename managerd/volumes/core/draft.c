#include "managerd/volumes/core/draft.h"

#include <string.h>

#include "common/message.h"

Skep__Volume *draft_of(struct arena *a, const Skep__Volume *v)
{
    return (Skep__Volume *)message_clone_arena(a, &v->base);
}

void draft_drop_copy(Skep__Volume *draft, const char *copy_id)
{
    size_t kept = 0;

    for (size_t i = 0; i < draft->n_copies; i++) {
        if (strcmp(draft->copies[i]->id, copy_id) != 0)
            draft->copies[kept++] = draft->copies[i];
    }
    draft->n_copies = kept;
}
