/* Gives tests the advice that `ctl status` would print. */
#ifndef SKEP_TEST_LIB_STATUS_TEXT_H
#define SKEP_TEST_LIB_STATUS_TEXT_H

#include "managerd/health/core/problems/problems.h"

/* Returns the details of the open problems, one on each line. */
static inline const char *status_text(struct arena *a, const struct store *s, int64_t now_ns)
{
    const Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    const struct problem_facts facts = { .store = s, .now_ns = now_ns, .health = &health };
    struct problems p = { 0 };
    const char *text = "";

    problems_check(&p, &facts);
    for (size_t i = 0; i < p.list->n_open; i++)
        text = arena_printf(a, "%s%s\n", text, p.list->open[i]->detail);
    problems_deinit(&p);
    return text;
}

#endif
