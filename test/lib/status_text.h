/* Gives tests the advice that `ctl status` would print. */
#ifndef SKEP_TEST_LIB_STATUS_TEXT_H
#define SKEP_TEST_LIB_STATUS_TEXT_H

#include <string.h>

#include "common/message.h"
#include "managerd/health/core/problems/problems.h"

static inline const Skep__ProblemListResponse *status_list(struct arena *a, const struct store *s,
                                                           int64_t now_ns)
{
    const Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    const struct problem_facts facts = { .store = s, .now_ns = now_ns, .health = &health };
    struct problems p = { 0 };

    problems_check(&p, &facts);
    const ProtobufCMessage *list = message_clone_arena(a, &p.list->base);

    problems_deinit(&p);
    return (const Skep__ProblemListResponse *)list;
}

/* Returns the details of the open problems, one on each line. */
static inline const char *status_text(struct arena *a, const struct store *s, int64_t now_ns)
{
    const Skep__ProblemListResponse *list = status_list(a, s, now_ns);
    const char *text = "";

    for (size_t i = 0; i < list->n_open; i++)
        text = arena_printf(a, "%s%s\n", text, list->open[i]->detail);
    return text;
}

/* Returns the first open problem with this code, or one whose texts are all empty. */
static inline const Skep__Problem *status_problem(struct arena *a, const struct store *s,
                                                  int64_t now_ns, const char *code)
{
    const Skep__ProblemListResponse *list = status_list(a, s, now_ns);

    for (size_t i = 0; i < list->n_open; i++) {
        if (strcmp(list->open[i]->code, code) == 0)
            return list->open[i];
    }
    return MESSAGE_NEW(a, problem);
}

#endif
