/* Compares the mark that a volume's data carries on disk with the one that the cluster has
 * recorded. The agent and the leader apply this one rule, so they agree on whether a volume is the
 * right one.
 *
 * The identity is random, and stays with the data through every move and copy. The generation rises
 * with each refresh of the standby copy and each change of the holder, so it tells which of two
 * volumes of one identity is the later one. */
#ifndef SKEP_COMMON_MODEL_VOLUME_MARK_H
#define SKEP_COMMON_MODEL_VOLUME_MARK_H

#include <stdbool.h>

#include "proto/types.pb-c.h"

/* `found` is NULL if the engine has no volume of the name. */
Skep__VolumeLoss volume_mark_compare(const Skep__VolumeMark *expected,
                                     const Skep__FoundMark *found);
/* Tells whether the holder has to write the wanted generation, and an identity if there is none. */
bool volume_mark_is_due(const Skep__VolumeMark *expected, const Skep__FoundMark *found);
/* Tells whether a copy has neither other nor later data than its source. */
bool volume_mark_may_replace(const Skep__FoundMark *copy, const Skep__FoundMark *source);
/* Tells whether a volume is the former data that the leader takes it for. */
bool volume_mark_may_set_aside(const Skep__VolumeMark *expected, const Skep__FoundMark *found);
/* Tells whether a copy may be deleted as the one that the leader means. */
bool volume_mark_may_delete(const Skep__VolumeMark *expected, const Skep__FoundMark *found);
/* Returns the words between a volume's name and its host's: "was removed from". */
const char *volume_loss_text(Skep__VolumeLoss loss);

#endif
