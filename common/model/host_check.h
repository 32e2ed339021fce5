/* Says what the checks of hosts mean (proto/fitness.proto): how severe each kind is, and the words
 * for each symptom. Programs decide by the codes, so the words may change. Pure. */
#ifndef SKEP_COMMON_MODEL_HOST_CHECK_H
#define SKEP_COMMON_MODEL_HOST_CHECK_H

#include <stdbool.h>

#include "common/arena.h"
#include "proto/fitness.pb-c.h"

#define SYMPTOM(NAME) SKEP__SYMPTOM__CAUSE__##NAME

enum { CHECK_KINDS = SKEP__HOST_CHECK__KIND__GATEWAY + 1 };

struct check_kind {
    const char *name;
    Skep__Fitness__Verdict verdict; /* what a lasting failure makes of the host */
    bool of_peer;                   /* another host runs the check */
    const char *reason;             /* $1 is the check's detail, and $2 the other host */
};
/* Returns the row of NONE for a kind of a later version. */
const struct check_kind *check_kind(Skep__HostCheck__Kind kind);
bool check_stops_tasks(Skep__HostCheck__Kind kind);

/* Gives a failed check its symptom and its words. `what` and `how` fill the table's $1 and $2. */
void check_describe(struct arena *a, Skep__HostCheck *check, Skep__Symptom__Cause cause,
                    const char *what, const char *how);
/* Words a failed check for Fitness.reason. */
char *check_reason(struct arena *a, const Skep__HostCheck *check, const char *peer_name);

bool symptom_equal(Skep__Symptom a, Skep__Symptom b);
/* These three also read what 0.6.0 has sent or stored. */
Skep__Symptom check_symptom(const Skep__HostCheck *failed);
Skep__Symptom fitness_symptom(const Skep__Fitness *fitness);
bool check_excuses(const Skep__HostCheck *passed, Skep__Symptom symptom);

#endif
