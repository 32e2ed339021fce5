/* Explains from end to end whether a service or a task works, and why not. The answer is JSON;
 * docs/reference/diagnosis.md lists its members. All its texts are safe to print, and its size does
 * not grow with the number of tasks or nodes. The caller owns it. */
#ifndef SKEP_CTL_OPS_WHY_H
#define SKEP_CTL_OPS_WHY_H

#include <jansson.h>

#include "ctl/client/objects.h"
#include "proto/problems.pb-c.h"
#include "proto/traffic.pb-c.h"
#include "proto/why.pb-c.h"

/* These two ask the managers and some agents, and wait a few seconds at most for an agent. With
 * connect, the agents also look up the service's name and connect to its ports. */
int why_service(struct context *c, const char *ref, bool connect, json_t **ret,
                struct err *e) MUST_CHECK;
int why_task(struct context *c, const char *ref, bool connect, json_t **ret,
             struct err *e) MUST_CHECK;

/* The first check with the highest status gives the verdict. */
enum why_status { WHY_NOTE, WHY_OK, WHY_WAITING, WHY_FAILED, WHY_STOPPED };
/* Tells whether an answer, or one of its checks, has this status. */
bool why_has_status(const json_t *answer, enum why_status status);

/* What one agent said of the service. */
struct why_report {
    const Skep__Node *node;
    json_t *answer;    /* see EXCHANGE_SERVICE_PATH; NULL: there is none */
    json_t *reached;   /* see EXCHANGE_REACH_PATH; NULL: there is none */
    const char *error; /* why one of them is missing, although it was asked for */
    bool timed_out;    /* the node may have failed a moment ago */
    bool bystander;    /* it has no task or port of the service, but may have its clients */
};

struct why_facts {
    int64_t now_ns;
    const Skep__Service *service;
    const Skep__Task *task;          /* NULL: the question is about the whole service */
    struct objects tasks;            /* all of the service */
    const Skep__ServiceSpec **specs; /* of each task; NULL where its revision is gone */
    struct objects nodes, networks;
    struct objects mirrors, volumes;           /* only if the service asks for a mirror */
    const Skep__ProblemListResponse *problems; /* of the cluster; NULL with problems_error */
    const char *problems_error;
    const Skep__RouteListResponse *routes; /* of the cluster; NULL: not asked, or routes_error */
    const char *routes_error;
    const Skep__RouteTrafficResponse *traffic; /* NULL: not asked, or traffic_error */
    const char *traffic_error;
    const Skep__PlacementExplainResponse *placement; /* NULL: not asked, or placement_error */
    const char *placement_error;
    struct why_report *reports;
    size_t report_count;
    bool connect;          /* the agents were asked to connect */
    struct strings output; /* the last lines of the task that failed last */
    const char *output_error;
};

/* Turns facts into the answer. Pure. */
json_t *why_judge(struct arena *a, const struct why_facts *f);

#endif
