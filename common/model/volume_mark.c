#include "common/model/volume_mark.h"

#include <string.h>

Skep__VolumeLoss volume_mark_compare(const Skep__VolumeMark *expected, const Skep__FoundMark *found)
{
    if (found == NULL)
        return SKEP__VOLUME_LOSS__LOSS_REMOVED;
    if (expected == NULL || expected->identity[0] == '\0')
        return SKEP__VOLUME_LOSS__LOSS_NONE;
    if (found->unreadable)
        return SKEP__VOLUME_LOSS__LOSS_UNREADABLE;
    if (strcmp(found->identity, expected->identity) != 0)
        return SKEP__VOLUME_LOSS__LOSS_OTHER;
    if (found->generation < expected->generation)
        return SKEP__VOLUME_LOSS__LOSS_OLDER;
    /* A program may empty its volume. That is suspect only if the folder itself is another one, as
     * under a disk that is not mounted, or if a copy with the files is at stake and no program
     * runs. */
    if (found->empty && expected->filled &&
        (found->other_folder || (expected->has_copy && !found->in_use)))
        return SKEP__VOLUME_LOSS__LOSS_EMPTY;
    return SKEP__VOLUME_LOSS__LOSS_NONE;
}

bool volume_mark_is_due(const Skep__VolumeMark *expected, const Skep__FoundMark *found)
{
    return expected != NULL && expected->wanted_generation > 0 &&
           (found->generation < expected->wanted_generation || found->identity[0] == '\0');
}

bool volume_mark_may_replace(const Skep__FoundMark *copy, const Skep__FoundMark *source)
{
    return copy->identity[0] == '\0' || (strcmp(copy->identity, source->identity) == 0 &&
                                         copy->generation <= source->generation);
}

bool volume_mark_may_set_aside(const Skep__VolumeMark *expected, const Skep__FoundMark *found)
{
    return expected == NULL || expected->identity[0] == '\0' ||
           (strcmp(found->identity, expected->identity) == 0 &&
            found->generation >= expected->generation &&
            found->generation <= expected->wanted_generation);
}

bool volume_mark_may_delete(const Skep__VolumeMark *expected, const Skep__FoundMark *found)
{
    if (expected == NULL || expected->identity[0] == '\0' || found->identity[0] == '\0')
        return true;
    /* The leader records generation 0 for a copy that it has seen to be ahead of its volume. */
    return strcmp(found->identity, expected->identity) == 0 &&
           (expected->generation == 0 || found->generation <= expected->wanted_generation);
}

const char *volume_loss_text(Skep__VolumeLoss loss)
{
    if (loss == SKEP__VOLUME_LOSS__LOSS_UNREADABLE)
        return "cannot be read on";
    if (loss == SKEP__VOLUME_LOSS__LOSS_OTHER)
        return "was replaced by another volume on";
    if (loss == SKEP__VOLUME_LOSS__LOSS_OLDER)
        return "was set back to an earlier state on";
    return loss == SKEP__VOLUME_LOSS__LOSS_EMPTY ? "has lost its files on" : "was removed from";
}
