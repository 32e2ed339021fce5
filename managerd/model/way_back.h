/* Says which services must not return to their former version without an operator. `since` is a
 * version of the store that lies between the former spec and the new ones. Pure. */
#ifndef SKEP_MANAGERD_MODEL_WAY_BACK_H
#define SKEP_MANAGERD_MODEL_WAY_BACK_H

#include "common/text.h"
#include "managerd/store/store.h"

#define WAY_BACK_RUN_NS (600 * TEXT_NS_PER_S) /* few migrations run so long */

/* Tells whether two specs differ at most by placement, credentials and restarts. a may be NULL. */
bool way_back_same_version(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b);
/* Tells whether another service waits for this one to complete. */
bool way_back_is_awaited(const struct store *s, const Skep__ServiceSpec *spec);
/* Returns the last revision of such a service that has run to its end, or NULL. */
const Skep__Revision *way_back_last_migration(const struct store *s, const Skep__Service *service);
/* Tells whether the task has got requests or has run for long, and has not ended by itself. */
bool way_back_shows_server(const Skep__Service *service, const Skep__Task *t);
/* Tells whether the service runs to its end, as a migration does. A rollback would run it again. */
bool way_back_runs_once(const struct store *s, const Skep__Service *service, uint64_t since);
/* Returns the path of a writable volume or folder that is no cache, and has no shared files. */
const char *way_back_data_path(const Skep__ServiceSpec *spec);
/* Returns such a path, or an anonymous volume's, of a task with this spec. */
const char *way_back_task_path(const Skep__ServiceSpec *spec, const Skep__Task *t);
/* Returns a task's path if a version other than `former` may have started on it, and otherwise
 * NULL. former is NULL for a new service. */
const char *way_back_written_path(const struct store *s, const Skep__Service *service,
                                  const Skep__ServiceSpec *former, uint64_t since);
/* Tells whether the task counts as one that has started on its data. */
bool way_back_may_have_started(const Skep__Task *t);
/* Tells whether the service is protected, and its previous spec is ruled out for either reason. */
bool way_back_is_closed(const struct store *s, const Skep__Service *service);
/* Tells whether the task has the failed release that the service's update corrects. */
bool way_back_is_rejected(const struct store *s, const Skep__Service *service, const Skep__Task *t);
/* Tells whether the task gets requests only as a last resort: a former one from a release's trial
 * on, and a new one from the release's failure until a correction has replaced it. */
bool way_back_stands_by(const struct store *s, const Skep__Service *service, const Skep__Task *t);
/* Returns the status with which the service's next update begins. It remembers a rejected version.
 */
Skep__UpdateStatus way_back_next_status(const struct store *s, const Skep__Service *service,
                                        int64_t now_ns);

#endif
