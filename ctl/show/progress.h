/* Turns a service's verdict into Docker's progress lines (progress.c, pure), and shows them until
 * the service has converged (progress_wait.c). */
#ifndef SKEP_CTL_SHOW_PROGRESS_H
#define SKEP_CTL_SHOW_PROGRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/model/verdict.h"
#include "common/text.h"
#include "ctl/cli/cli.h"
#include "proto/objects.pb-c.h"

enum {
    PROGRESS_BARS_MAX = 20, /* with more tasks only the sum is shown */
    PROGRESS_TEXT_MAX = 96,
    PROGRESS_ID_MAX = 40,
    PROGRESS_ERROR_CHARS = 75,
};

struct progress_line {
    char id[PROGRESS_ID_MAX];
    char text[PROGRESS_TEXT_MAX];
    uint32_t step; /* of steps: a bar; steps 0 = no bar */
    uint32_t steps;
};

struct progress {
    bool rollback;
    bool held;                         /* see ctl/watch/goal.h */
    uint64_t slots[PROGRESS_BARS_MAX]; /* in the order in which they came onto the screen */
    size_t slot_count;

    /* progress_update() sets the rest. */
    struct progress_line lines[PROGRESS_BARS_MAX + 2];
    size_t line_count;
    uint64_t running; /* includes the replicas that are done */
    uint64_t done, excused, wanted;
    uint64_t ended;   /* replicas that were meant to run, and will not be restarted */
    uint64_t pending; /* replicas that are on their way */
};

void progress_update(struct progress *p, const Skep__ServiceSpec *spec, const struct verdict *v);
/* A task that fails its checks is shown like one that has yet to pass them. */
Skep__TaskState progress_state(const Skep__Task *t);
/* The bar "[====>    ]" of width characters between the brackets. */
void progress_bar(char *mem, size_t size, uint32_t step, uint32_t steps, size_t width);

/* Takes the service's name twice. */
#define PROMOTION_ADVICE                                                                           \
    "The update is paused after its canaries. Continue it with 'ctl service promote %s', or undo " \
    "it with 'ctl service rollback %s'.\n"

/* Takes the name of a service and what it waits for. */
#define DEPENDENT_ADVICE "Service %s: %s. It goes on after that promotion.\n"

/* Takes the service's name and the message of its update. */
#define HELD_NOTICE "The update of %s is still paused: %s\n"

#define TRIAL_NOTICE "keeps former replicas until the new ones have been judged"

/* The options of a wait for a service to converge. */
struct progress_options {
    const char *service_id;
    const char *ref; /* as the user called it, for hints */
    bool quiet;
    bool rollback_asked; /* a rollback is what was asked for, so it is no failure */
    bool judged;         /* the verdict on a release follows, and has the advice */
    bool awaits_rules;   /* see rules_wait.h */
    int64_t timeout_ns;  /* 0 = as long as it takes */
    uint64_t changed_ms; /* when it was, with others that were waited for before; 0 = just now */
    uint64_t trials_ms;  /* adds to timeout_ns */
    uint64_t version_before; /* of the spec; a rollback to it is not this command's. May be 0. */
    /* The service before a scaling or a start, or NULL. While the update that it had is held, the
     * wait is for replicas of any revision. */
    const Skep__Service *before;
    const Skep__Service *made; /* as the command left it, for progress_warn_of_rival(); or NULL */
    struct strings *reported;  /* tasks whose last lines an earlier wait has printed; may be NULL */
    /* Collects the notices of paused updates, which the next service's progress would scroll away.
     * With NULL they are printed at once. */
    struct strings *notices;
};
/* Shows the progress until the service has converged and stayed so, or has completed if it runs
 * once. Prints the last lines of a one-shot service or a dependency that failed. Returns the exit
 * status. */
int progress_wait(struct ctl *c, const struct progress_options *o);
void progress_print_notices(struct ctl *c, const struct strings *notices);
/* Warns if a wait has succeeded with another command's version of the service. */
void progress_warn_of_rival(struct ctl *c, const char *name, const Skep__Service *made,
                            const Skep__Service *now);

#endif
