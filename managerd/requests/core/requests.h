/* Declares what the reads and the changes of services offer beside their methods. Pure. */
#ifndef SKEP_MANAGERD_REQUESTS_CORE_REQUESTS_H
#define SKEP_MANAGERD_REQUESTS_CORE_REQUESTS_H

#include "managerd/model/control.h"

/* WATCH on a store. *ret_ready false: nothing that the request wants happened after its `since`; go
 * on later from ret->version. */
int control_watch(const struct control_env *env, const Skep__WatchRequest *request, bool *ret_ready,
                  Skep__WatchResponse *ret, struct err *e) MUST_CHECK;

/* Answers EVENTS from a store; *ret_ready as for control_watch(). In events.c. */
void control_events(const struct control_env *env, const Skep__EventsRequest *request,
                    bool *ret_ready, Skep__EventsResponse *ret);

/* service.c */
/* Updates a service to a valid spec that differs only in a version of a secret or config. A job is
 * not run again. Returns the size of the service that it adds to tx. */
size_t control_service_follow(const struct control_env *env, const Skep__Service *old,
                              Skep__ServiceSpec *spec, bool stays_paused, struct store_tx *tx);
/* schedule.c */
/* Checks the schedule of a spec, if it has one. */
int control_check_schedule(const struct control_env *env, const Skep__ServiceSpec *spec,
                           struct err *e) MUST_CHECK;

/* redact.c: returns the object itself, or a shallow copy in the arena without confidential fields
 * and with the fields that are filled in on reads (a manager's reachability). */
Skep__Object *control_redacted(const struct control_env *env, const ProtobufCMessage *object);

#endif
