/* Keeps a copy of some services, their tasks and the nodes for a command that waits. It lists them
 * once, and then follows the manager's WATCH query. One thread. */
#ifndef SKEP_CTL_WATCH_TRACKER_H
#define SKEP_CTL_WATCH_TRACKER_H

#include "common/map.h"
#include "common/model/verdict.h"
#include "ctl/parse/parse.h"
#include "ctl/watch/watch.h"

struct tracker {
    struct strings service_ids;
    /* Is called for the wanted tasks at first, and then whenever a task advances. May be NULL. */
    void (*on_task)(void *ctx, const Skep__Service *s, const Skep__Task *t);
    void *ctx;

    uint64_t version;   /* of the store; 0 makes the next read list everything */
    struct map objects; /* by id */
};

/* One service. It is valid until the next read, and as long as the context's arena. */
struct tracked {
    const Skep__Service *service; /* NULL if it was removed; its tasks may still be there */
    const Skep__Task **tasks;
    size_t task_count;
    struct verdict verdict;
};

void tracker_deinit(struct tracker *k);
/* Waits for changes for at most wait_ms, and applies them. The first read does not wait. */
int tracker_read(struct tracker *k, struct context *c, uint32_t wait_ms, struct err *e) MUST_CHECK;
/* Judges a service. Fetches the earlier revisions that its tasks have. */
struct tracked tracker_judge(struct tracker *k, struct context *c, const char *service_id);
/* These return NULL for what does not exist. */
const Skep__Service *tracker_service(const struct tracker *k, const char *id);
const Skep__Node *tracker_node(const struct tracker *k, const char *id);

#endif
