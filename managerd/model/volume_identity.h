/* Keeps the identity of a volume's data and of its copies (common/model/volume_mark.h). Pure.
 * Functions that change a volume take a shallow copy, and replace its parts instead of writing to
 * them. */
#ifndef SKEP_MANAGERD_MODEL_VOLUME_IDENTITY_H
#define SKEP_MANAGERD_MODEL_VOLUME_IDENTITY_H

#include "managerd/model/core.h"

/* Returns v's mark, which is empty if it has none. */
Skep__VolumeMark volume_mark_of(const Skep__Volume *v);
/* Returns the highest generation that these managers have seen on v's holder, or asked it for. */
uint64_t volume_generation_max(const Skep__Volume *v);
/* Tells whether to believe another node that it has v's data in this generation. A higher one than
 * the managers know can exist only if they were restored. */
bool volume_may_have_reached(const struct store *s, const Skep__Volume *v, uint64_t generation);
/* Returns what v's holder has to find on its disk. */
Skep__VolumeMark *volume_expected(struct arena *a, const Skep__Volume *v);
/* Returns what a task has to find under this name, or NULL if it may create the volume. */
Skep__VolumeMark *volume_expected_on(struct arena *a, const struct store *s, const char *name,
                                     const char *node_id);
/* Return a writable mark, or list of copies. */
Skep__VolumeMark *volume_edit_mark(struct arena *a, Skep__Volume *v);
void volume_edit_copies(struct arena *a, Skep__Volume *v);
Skep__VolumeCopy *volume_add_copy(const struct core_env *env, struct arena *a, Skep__Volume *v,
                                  const Skep__VolumeHost *host);
/* Records the data of `from`, which may be v, as a SUPERSEDED copy of v that its holder has yet to
 * set aside. */
Skep__VolumeCopy *volume_supersede(const struct core_env *env, struct arena *a, Skep__Volume *v,
                                   const Skep__Volume *from);
/* Must be called before v goes on with data that may lack some of its writes: that of `kept`, or
 * with NULL any other. The copies that may have those writes become SUPERSEDED, because the
 * holder's proof says nothing about them any more. */
void volume_go_on_with(const struct store *s, struct arena *a, Skep__Volume *v,
                       const Skep__VolumeCopy *kept);
/* Adds the copies of a record that is about to be removed, as SUPERSEDED ones. */
void volume_take_copies(const struct core_env *env, struct arena *a, Skep__Volume *v,
                        const Skep__Volume *from);

/* Asks the holder for a generation above that of any other data, also of data that only managers
 * from after a restored backup have known. */
void volume_outrank(const struct core_env *env, struct arena *a, Skep__Volume *v);
/* Gives v's data up: whatever the holder has next under this name is the volume. Its copies become
 * SUPERSEDED, so that nothing overwrites them. */
void volume_start_anew(const struct core_env *env, struct arena *a, Skep__Volume *v);
/* Returns the identity by which backups know the data. It outlasts the edits that `up` sends. */
char *volume_backup_source(const Skep__Volume *v);
/* Ends a refresh that is under way. */
void volume_cancel_refresh(struct arena *a, Skep__Volume *v);

/* Return the copy with this id, or one that the node has yet to set aside; or NULL. */
Skep__VolumeCopy *volume_copy_get(const Skep__Volume *v, const char *copy_id);
const Skep__VolumeCopy *volume_copy_in_engine(const Skep__Volume *v, const char *node_id);
bool volume_copy_is_complete(const Skep__VolumeCopy *c);
/* Returns the newest complete copy, preferably of v's identity, or NULL. */
const Skep__VolumeCopy *volume_best_copy(const struct store *s, const Skep__Volume *v);
/* The same without the copies on a holder that is down. */
const Skep__VolumeCopy *volume_best_spare_copy(const struct store *s, const Skep__Volume *v);
/* Finds a complete copy by its id, the start of its id, or its host's name. */
int volume_find_copy(const Skep__Volume *v, const char *ref, const Skep__VolumeCopy **ret,
                     struct err *e) MUST_CHECK;
/* Returns the record of another node that has data of v's identity as a volume of its engine, or
 * NULL. */
const Skep__Volume *volume_twin(const struct store *s, const Skep__Volume *v);
/* Tells whether v is missing, or its node was removed. */
bool volume_is_gone(const struct store *s, const Skep__Volume *v);
/* Tells whether v is missing, and a service waits for it. No other task may then create it anew. */
bool volume_is_awaited(const struct store *s, const Skep__Volume *v);
/* Tells whether v is more than a claim on a volume that its first task has yet to create. */
bool volume_has_existed(const Skep__Volume *v);
/* Tells whether the holder has reported that the volume has no files. */
bool volume_is_empty(const Skep__Volume *v);

#endif
