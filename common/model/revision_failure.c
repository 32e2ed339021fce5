#include "common/model/revision_failure.h"

#include <string.h>

static bool has_failed(const Skep__HistoryMember *m)
{
    return m->outcome == SKEP__OUTCOME__OUTCOME_ROLLED_BACK ||
           m->outcome == SKEP__OUTCOME__OUTCOME_PAUSED;
}

bool revision_holds_failure(const Skep__History *h, const Skep__HistoryEntry *entry)
{
    for (size_t i = 0; i < h->n_entries; i++) {
        for (size_t k = 0; k < h->entries[i]->n_members; k++) {
            const Skep__HistoryMember *m = h->entries[i]->members[k];

            for (size_t n = 0; has_failed(m) && n < entry->n_members; n++) {
                if (entry->members[n]->spec_version == m->spec_version &&
                    strcmp(entry->members[n]->service_id, m->service_id) == 0)
                    return true;
            }
        }
    }
    return false;
}

uint64_t revision_of_failed_image(const Skep__History *h, const char *service_id, const char *image,
                                  revision_image_fn *image_of, const void *ctx)
{
    for (size_t i = h != NULL ? h->n_entries : 0; i-- > 0;) {
        for (size_t k = 0; k < h->entries[i]->n_members; k++) {
            const Skep__HistoryMember *m = h->entries[i]->members[k];

            if (m->changed && strcmp(m->service_id, service_id) == 0 &&
                strcmp(image_of(ctx, m), image) == 0)
                return has_failed(m) ? h->entries[i]->number : 0;
        }
    }
    return 0;
}
