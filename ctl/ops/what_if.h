/* Asks the leader what would happen if nodes were lost, and describes the answer as JSON;
 * docs/reference/diagnosis.md lists the members. All texts are safe to print. Nothing is written.
 */
#ifndef SKEP_CTL_OPS_WHAT_IF_H
#define SKEP_CTL_OPS_WHAT_IF_H

#include <jansson.h>

#include "ctl/ops/volume_view.h"
#include "proto/plan.pb-c.h"

struct what_if_managers {
    int total, remaining, needed; /* `needed` is a majority */
    bool leader_lost;
};

/* Counts the managers after the loss. Pure. */
struct what_if_managers what_if_count_managers(const struct objects *nodes,
                                               const struct data_loss *loss);
/* Appends a warning for each service whose new tasks may ask no registry for their image. */
int what_if_warn_of_images(struct context *c, const Skep__PlanResponse *plan, json_t *warnings,
                           struct err *e) MUST_CHECK;
/* The caller owns *ret. */
int what_if_ask(struct context *c, const char *const *refs, size_t count, json_t **ret,
                struct err *e) MUST_CHECK;

/* The cluster, and the nodes that it loses. */
struct what_if {
    struct data_loss loss;
    struct volume_view view;
    struct objects volumes, tasks; /* the tasks are those of the lost nodes */
    const Skep__PlanResponse *plan;
    bool for_project; /* a deployer may ask, and empty volumes count as if they had files */
};
/* Reads the cluster. The caller has set the loss's nodes. */
int what_if_read(struct context *c, struct what_if *w, struct err *e) MUST_CHECK;
/* Has the leader plan the loss, after what_if_read(). */
int what_if_plan(struct context *c, struct what_if *w, struct err *e) MUST_CHECK;
/* Calls data_fate_of_folders(). Pure. */
enum data_fate what_if_folders(struct arena *a, const struct what_if *w, const Skep__Service *s,
                               const char **ret_paths);
/* Tells whether this copy is superseded, and on a lost node. No drain moves it,
 * and it may have writes that exist nowhere else. Pure. */
bool what_if_loses_aside(const struct what_if *w, const Skep__VolumeCopy *copy);
/* Describes a planned loss. The caller owns the result. Pure. */
json_t *what_if_report(struct arena *a, const struct what_if *w);

#endif
