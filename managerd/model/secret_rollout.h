/* Tells how a service takes a new version of a secret or config. Pure. */
#ifndef SKEP_MANAGERD_MODEL_SECRET_ROLLOUT_H
#define SKEP_MANAGERD_MODEL_SECRET_ROLLOUT_H

#include "managerd/store/secret_versions.h"

/* Tells whether the service is on its way to this version by an update that has yet to end. */
bool file_is_rolling_out(const Skep__Service *service, const char *id);
/* Tells whether the service is a job that has to run again with another version. Others depend on
 * it, and they only accept a run of its current spec. */
bool file_job_runs_again(const struct store *s, const Skep__Service *service);
/* Tells whether a one-shot service has completed and nothing depends on it. Like a job, it takes
 * another version without an update, for its next run. */
bool file_run_stands(const struct store *s, const Skep__Service *service);
/* Tells whether a completed task is its slot's last, and lacks only versions taken in that way. */
bool file_run_counts(const struct store *s, const Skep__Service *service, const Skep__Task *run);
/* Tells whether the service has an unfinished update that changes more than this file. A paused
 * rollback to a version that has never completed counts as one. */
bool file_update_has_more(struct arena *a, const struct store *s, const Skep__Service *service,
                          const ProtobufCMessage *file);

#endif
