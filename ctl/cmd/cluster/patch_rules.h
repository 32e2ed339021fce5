/* Decides for `cluster patch` in which order the hosts go, whether the next step may begin, and
 * what a reboot would interrupt. Pure; every text is safe to print. */
#ifndef SKEP_CTL_CMD_CLUSTER_PATCH_RULES_H
#define SKEP_CTL_CMD_CLUSTER_PATCH_RULES_H

#include "ctl/ops/what_if.h"
#include "proto/problems.pb-c.h"

/* Which of the faults that were there before the patching began it goes on with. */
enum patch_tolerance {
    PATCH_TOLERATES_NONE,
    PATCH_TOLERATES_MINOR, /* warnings, and services that are stuck */
    PATCH_TOLERATES_GRAVE, /* with --force: critical problems, and updates under way */
    PATCH_NEVER_TOLERATED, /* a reboot could cost the majority, or the last copy of data */
};

struct patch_state {
    struct volume_view view;
    struct objects volumes;
    const Skep__ProblemListResponse *problems;
    const char *node_id; /* of the host whose turn it is, or "" */
};

/* Returns a clause for each fault that stands in the way, the gravest first. A fault does not if
 * its key is in *known. Those that are tolerated get their keys added there. */
struct strings patch_obstacles(struct arena *a, const struct patch_state *s,
                               enum patch_tolerance tolerance, struct strings *known);
/* Returns the nodes in their order, which begins with the one whose turn it is. A mirror's active
 * host comes last, so that the mirror changes sides only once, and the leader before it. */
const Skep__Node **patch_order(struct arena *a, const struct patch_state *s);

struct patch_effects {
    struct strings away;   /* services and addresses that are down until the host is back */
    struct strings moving; /* services all of whose tasks start on other hosts */
};
/* `report` is what_if_report() of w. */
struct patch_effects patch_effects_of(struct arena *a, const struct what_if *w,
                                      const json_t *report);

#endif
