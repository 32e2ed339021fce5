/* Declares what the files behind why.h share. why.c gathers the facts. The others are pure:
 * why_tasks.c finds how far each task has come, why_network.c judges names and ports, and
 * why_judge.c writes the answer. */
#ifndef SKEP_CTL_OPS_WHY_INTERNAL_H
#define SKEP_CTL_OPS_WHY_INTERNAL_H

#include "common/model/verdict.h"
#include "ctl/ops/why.h"

enum { WHY_DETAILS_MAX = 4 }; /* causes that one check lists */

/* The steps that a task takes, in order. */
enum why_step {
    STEP_DEPENDENCIES,
    STEP_ADDRESS,
    STEP_VOLUMES,
    STEP_PLACED,
    STEP_PULLED,
    STEP_STARTED,
    STEP_HEALTHY,
    STEP_READY,
    STEP_DONE,
};

struct why_slot {
    const Skep__Task *task;
    enum why_step step; /* the first one that the task has not passed */
    enum why_status status;
    const char *cause; /* equal for tasks with the same problem; NULL at STEP_DONE */
    const char *note;  /* about this task alone, or NULL */
    bool unplaced;     /* the scheduler has found no node */
};
struct why_slots {
    struct why_slot *items;
    size_t count;
    size_t serving_count; /* tasks that run and are ready, old ones of an update too */
    struct verdict verdict;
};

/* why_tasks.c: describes each replica, or only f->task. */
struct why_slots why_slots_of(struct arena *a, const struct why_facts *f);
bool why_task_serves(const struct why_facts *f, const Skep__Task *t);
/* Returns why a task has failed or exited. */
const char *why_end_of(const Skep__Task *t);
/* Returns "web.1 on w1". */
const char *why_task_label(struct arena *a, const struct why_facts *f, const Skep__Task *t);

/* why_judge.c */
struct why_answer {
    struct arena *a;
    const struct why_facts *f;
    json_t *checks, *unchecked;
    enum why_status status;
    const char *verdict; /* of the check that gave the status; NULL while all is well */
    const char *cause; /* of the tasks that have failed, which their check gives in full; or NULL */
    const char *caveat;                /* qualifies the headline of a service that works, or NULL */
    const char *failing;               /* says that most requests to a route fail, or is NULL */
    const Skep__Problem *worst, *next; /* of the leader's problems that concern it; may be NULL */
    const Skep__Problem *unheard;      /* says that its tasks may run without their agent */
    bool is_faulty, mirror_has_problem;
};
/* Adds a check, and returns its list of details. */
json_t *why_add(struct why_answer *w, const char *name, enum why_status status, const char *text);
/* Appends a text to a list, made safe to print. */
void why_append(struct why_answer *w, json_t *list, const char *format, ...) PRINTF(3, 4);
/* Returns "1 task" or "2 tasks". */
const char *why_count(struct arena *a, size_t count, const char *noun);

/* why_network.c */
bool why_uses_mesh(const Skep__Service *s);
bool why_runs_on(const struct why_facts *f, const Skep__Node *n);
size_t why_overlay_count(const struct why_facts *f);
/* Returns the first TCP target port, or else a port on which all tasks listen that the agents have
 * looked at, or else 0. */
unsigned why_port_to_try(const struct why_facts *f);
void why_add_network(struct why_answer *w, const struct why_slots *slots);

#endif
