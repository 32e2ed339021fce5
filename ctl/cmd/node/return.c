#include "ctl/cmd/node/return.h"

#include <string.h>

#include "common/model/node.h"
#include "ctl/ops/problems.h"
#include "ctl/show/screen.h"
#include "ctl/show/terminal.h"
#include "ctl/watch/watch.h"

enum { LOOK_MS = 500 };

struct follower {
    struct ctl *c;
    const char *node_ref;
    struct screen screen;
    struct strings followed; /* IDs of the volumes that were to move */
};

/* Sets *ret_count to the number of volumes that are still to move. Fails if one of them has stayed.
 */
static int follow_volumes(struct follower *f, const Skep__ProblemListResponse *list,
                          size_t *ret_count, struct err *e)
{
    struct arena *a = &f->c->arena;
    const Skep__Problem *failed = NULL;
    size_t count = 0;

    for (size_t i = 0; i < list->n_open; i++) {
        const Skep__Problem *p = list->open[i];
        bool followed = strings_has(&f->followed, p->id);

        if (followed && strcmp(p->code, "volume-not-moved") == 0)
            failed = p;
        if (strcmp(p->code, "volume-crowded") != 0)
            continue;
        count++;
        if (!followed)
            strings_add(a, &f->followed, arena_strdup(a, p->id));
    }
    if (count == 0 && failed != NULL)
        return err_set(e, ERR_PRECONDITION, "volume %.64s was not moved: %s", failed->name,
                       terminal_line(a, failed->detail));
    *ret_count = count;
    return 0;
}

static int look(struct watch *w, struct context *scratch, struct err *e)
{
    struct follower *f = w->ctx;
    const Skep__ProblemListResponse *list = NULL;
    Skep__Node *node = NULL;
    size_t count = 0;
    int rc = node_get(scratch, f->node_ref, &node, e);

    if (rc < 0)
        return rc;
    if (node->spec->availability != SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE)
        return err_set(e, ERR_PRECONDITION, "node %s is no longer active", node_name(node));
    if (!node_is_ready(node)) {
        screen_say(&f->screen, "overall progress", "the node is not ready");
        return 0;
    }
    rc = problems_get(scratch, &list, e);
    /* The leader's list may be older than the node's return. An old manager has none. */
    if (rc < 0 || list->frozen || (list->nodes > 0 && list->now < node->meta->updated_at))
        return rc;
    rc = follow_volumes(f, list, &count, e);
    if (rc == 0 && f->followed.count > 0)
        screen_say(&f->screen, "overall progress", "%zu volume%s left to move", count,
                   count == 1 ? "" : "s");
    w->done = count == 0;
    return rc;
}

int node_return_wait(struct ctl *c, const char *node_ref)
{
    struct follower f = { .c = c,
                          .node_ref = node_ref,
                          .screen = screen_of(c, flags_bool(c->flags, "quiet")) };
    struct watch w = { .look = look,
                       .ctx = &f,
                       .pause_ms = LOOK_MS,
                       .deadline_ms = ctl_wait_deadline(c),
                       .catch_interrupt = true };
    struct err e = { 0 };

    int rc = watch_run(ctl_context(c), &w, &e, "node %s and its volumes", node_ref);

    if (rc == -ERR_CANCELED) {
        report_outcome(c, NULL, OUTCOME_INTERRUPTED);
        return CMD_EXIT_FAILED;
    }
    if (rc == WATCH_TIMED_OUT) {
        report_outcome(c, NULL, OUTCOME_TIMED_OUT);
        rc = err_set(&e, ERR_TIMEOUT,
                     "node %.64s is not ready, or volumes are still to move, at the end of "
                     "--wait-timeout; see 'ctl status'",
                     node_ref);
    }
    return rc < 0 ? ctl_error(c, rc, &e) : 0;
}
