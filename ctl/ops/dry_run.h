/* Runs ordinary code without its writes. During a dry run the client sends only reads; each write
 * is recorded and answered as if it had succeeded. At the end the managers tell what the recorded
 * writes would do (proto/plan.proto). Everything lives in the context's arena. */
#ifndef SKEP_CTL_OPS_DRY_RUN_H
#define SKEP_CTL_OPS_DRY_RUN_H

#include "ctl/client/objects.h"
#include "proto/plan.pb-c.h"

struct dry_write {
    Skep__PlanChange change;
    const ProtobufCMessage *request;
    Skep__Kind kind;    /* KIND_NONE when it concerns no single object */
    const char *action; /* "create", "update", "remove", "build" or "push" */
    const char *name;   /* of the object; "" when the request has only its id */
    const char *ref;    /* the id or name in the request; "" when it creates the object */
};

struct dry_run {
    struct context context;
    struct dry_run *outer; /* this one begins with its writes, and hands back to it */
    bool results_only; /* the caller sets it when it needs no tasks, which saves the leader work */
    bool rehearsal;    /* the caller sets it when a refusal ends a real command */
    /* The caller sets it when it will call dry_run_ask(), which then finds all missing grants. */
    bool defers_refusals;
    bool refused; /* a write's refusal was deferred */
    size_t count;
    struct dry_write **writes;
    const Skep__PlanResponse *plan; /* after dry_run_ask(); it has a result for each write */
    bool unanswered;                /* an error came from the plan's call, and not from a write */
};

void dry_run_begin(struct dry_run *d, const struct context *c);
/* Lets the client write again. */
void dry_run_end(struct dry_run *d);
/* Asks for the plan of all writes. Fails with the error of the first write that the managers would
 * refuse, and with -ERR_UNSUPPORTED when they are too old. */
int dry_run_ask(struct dry_run *d, struct err *e) MUST_CHECK;
/* Returns the name of the object of a write. It may ask the manager. */
const char *dry_run_name(struct dry_run *d, const struct dry_write *w);

#endif
