#include "ctl/cmd/node/drain.h"

#include <string.h>

#include "common/clock.h"
#include "common/model/dns_status.h"
#include "common/model/floating_move.h"
#include "common/model/node.h"
#include "ctl/ops/drain.h"
#include "ctl/ops/floating.h"
#include "ctl/ops/problems.h"
#include "ctl/ops/routes.h"
#include "ctl/ops/task.h"
#include "ctl/show/hurry.h"
#include "ctl/show/screen.h"
#include "ctl/watch/watch.h"

enum { LOOK_MS = 500, FAILED_MOVES_MAX = 4, WAITING = -1 };
enum { NEXT_HOLDER_MS = 5000, FAILING_HOOK_MS = 60 * 1000 };

struct follower {
    struct ctl *c;
    const char *node_ref;
    struct screen screen;
    struct hurry hurry;
    int status; /* the exit status, or WAITING */
    bool empty;
    uint64_t address_ms;            /* since when only a floating address is awaited, or 0 */
    bool has_deadline, has_timeout; /* this command has given one */
    bool removes;                   /* the caller goes on to remove the node */
    json_t *reported;               /* the last status that --progress=json printed */
    struct strings advanced;        /* the lines that have shown more than a task on the node */
};

bool node_drain_is_awaited(const struct ctl *c)
{
    return flags_bool(c->flags, "wait") || flags_given(c->flags, "wait-timeout") ||
           flags_bool(c->flags, "detailed-exit-code") || flags_given(c->flags, "progress");
}

/* ---- progress ---- */

static void line_id(const struct drain_item *item, char ret_id[PROGRESS_ID_MAX])
{
    bool volume = item->kind == DRAIN_VOLUME || item->kind == DRAIN_LEFT_VOLUME;

    (void)snprintf(ret_id, PROGRESS_ID_MAX, volume ? "volume %.32s" : "%.39s", item->name);
}

static bool is_listed(const struct drain_status *d, const char *id)
{
    char other[PROGRESS_ID_MAX];

    for (size_t i = 0; i < d->item_count; i++) {
        line_id(&d->items[i], other);
        if (strcmp(id, other) == 0)
            return true;
    }
    return false;
}

static void show(struct follower *f, const struct drain_status *d)
{
    size_t tasks = d->counts[DRAIN_TASK],
           volumes = d->counts[DRAIN_VOLUME] + d->counts[DRAIN_LEFT_VOLUME];
    json_t *status = drain_status_json(d);
    char id[PROGRESS_ID_MAX];

    if (!json_equal(status, f->reported))
        report_details(f->c, status);
    json_decref(f->reported);
    f->reported = status;
    screen_say(&f->screen, "overall progress", "%zu task%s and %zu volume%s left", tasks,
               tasks == 1 ? "" : "s", volumes, volumes == 1 ? "" : "s");
    for (size_t i = 1; i < f->screen.count; i++) {
        memcpy(id, f->screen.lines[i].id, sizeof(id));
        bool cut = node_is_down(d->node) && !strings_has(&f->advanced, id);

        if (!is_listed(d, id) && strcmp(f->screen.lines[i].text, "done") != 0)
            screen_say(&f->screen, id, "%s", cut ? "the node is down" : "done");
    }
    for (size_t i = 0; i < d->item_count; i++) {
        struct progress_line l = { .steps = 0 };

        line_id(&d->items[i], l.id);
        if (d->items[i].kind != DRAIN_TASK && !strings_has(&f->advanced, l.id))
            strings_add(&f->c->arena, &f->advanced, l.id);
        (void)snprintf(l.text, sizeof(l.text), "%s", d->items[i].text);
        screen_set(&f->screen, &l);
    }
}

/* ---- the end ---- */

/* The leader calls a name kept only when none of its records points at a drained host. */
static void warn_of_records(struct ctl *c, struct context *scratch, const char *node)
{
    const Skep__RouteListResponse *list = NULL;
    struct strings names = { 0 };
    struct err e = { 0 };
    int rc = route_list_get(scratch, &list, &e);

    if (rc < 0 && rc != -ERR_UNSUPPORTED)
        (void)fprintf(c->err, "Warning: the DNS records were not checked: %s\n", e.message);
    for (size_t i = 0; rc == 0 && i < list->n_routes; i++) {
        const Skep__RouteStatus *r = list->routes[i];

        if (r->dns[0] != '\0' && dns_status_of_word(r->dns) != DNS_STATUS_KEPT)
            strings_add_once(&c->arena, &names, r->name);
    }
    if (names.count > 0)
        (void)fprintf(c->err,
                      "Warning: the DNS records of %s may still send visitors to %s; see 'ctl "
                      "route ls'. If they point at this host, visitors need it until they have "
                      "changed and their TTL has passed.\n",
                      problem_safe(&c->arena, strings_join(&c->arena, &names, ", ")), node);
}

static int conclude(const struct follower *f, const struct drain_status *d)
{
    struct ctl *c = f->c;
    const char *node = node_name(d->node);
    int status = 0;

    for (size_t i = 0; i < d->item_count; i++) {
        const struct drain_item *item = &d->items[i];

        if (item->kind == DRAIN_UNPLACED)
            (void)fprintf(c->err, "Warning: %s has stopped, and its replacement waits: %s\n",
                          item->name, item->text);
        else if (item->kind == DRAIN_FAILED)
            status = ctl_fail(c, "%s has left node %s, but does not run: %s", item->name, node,
                              item->text);
        else if (item->kind == DRAIN_LEFT_VOLUME)
            status = ctl_fail(c, "volume %s stays on node %s: %s", item->name, node, item->text);
        else if (item->kind == DRAIN_VOLUME)
            status = ctl_fail(
                c,
                "the deadline has passed, and volume %s has not left node %s yet: %s\nIts move "
                "continues. Keep the host running until 'ctl node update --wait %s' succeeds.",
                item->name, node, item->text, node);
    }
    for (size_t i = 0; i < d->item_count; i++) {
        if (d->items[i].kind == DRAIN_FAILED && d->items[i].can_return)
            (void)fprintf(c->err,
                          "The former container of %s stays on %s with its own files; 'ctl node "
                          "update --availability active %s' lets it start again.\n",
                          d->items[i].name, node, node);
    }
    for (size_t i = 0; i < d->unused_count && !f->removes; i++)
        (void)fprintf(c->err,
                      "Warning: volume %s stays on %s, because no service uses it now; 'ctl volume "
                      "move %s@%s NODE' moves it\n",
                      d->unused[i], node, d->unused[i], node);
    if (status != 0 && f->removes && node_is_down(d->node))
        (void)fprintf(c->err,
                      "Start %s again, and the drain goes on. Repeat this command only when it is "
                      "ready, because its removal while it is down gives up its data.\n",
                      node);
    if (d->counts[DRAIN_VOLUME] > 0)
        report_outcome(c, NULL, OUTCOME_TIMED_OUT);
    if (status == 0 && node_is_down(d->node))
        (void)fprintf(
            c->err, "Warning: node %s is down, so it cannot confirm that its tasks have stopped.\n",
            node);
    else if (status == 0 && !f->screen.quiet && !f->removes)
        (void)fprintf(c->out, "Node %s is empty.\n", node);
    return status;
}

/* The leader repeats a failed move without end, so a wait without a time limit has to give up. */
static int wait_unless_moves_fail(const struct follower *f, const struct drain_status *d)
{
    struct ctl *c = f->c;
    const char *node = node_name(d->node);

    if (f->has_timeout || f->has_deadline)
        return WAITING;
    for (size_t i = 0; i < d->item_count; i++) {
        const Skep__VolumeOperation *move = d->items[i].failed_move;

        if (move != NULL && move->failures + 1 >= FAILED_MOVES_MAX && move->ended_at > c->now_ns)
            return ctl_fail(
                c,
                "volume %s has failed to leave node %s %u times: %s\nThe drain keeps trying. Keep "
                "the host running until 'ctl node update --wait %s' succeeds.",
                d->items[i].name, node, move->failures + 1, move->error, node);
    }
    return WAITING;
}

static int wait_for_address(struct follower *f, const struct drain_status *d,
                            const Skep__FloatingAddress *address, bool is_last_look,
                            struct arena *a)
{
    const char *node = node_name(d->node), *text = floating_text(a, address);
    bool stays = address->node_id[0] == '\0' || strcmp(address->node_id, d->node->id) == 0;
    bool fails = address->hook_error[0] != '\0';

    if (f->address_ms == 0) {
        f->address_ms = client_now_ms(f->c->client);
        (void)fprintf(f->c->err, "Waiting for the floating address to leave %s.\n", node);
    }
    uint64_t waited_ms = client_now_ms(f->c->client) - f->address_ms;

    if (stays && (is_last_look || waited_ms >= NEXT_HOLDER_MS)) {
        (void)fprintf(f->c->err,
                      "Warning: %s, and no other host has taken it. Keep the host running; see "
                      "'ctl status'.\n",
                      text);
        return conclude(f, d);
    }
    if (f->has_timeout || waited_ms < (fails ? (uint64_t)FAILING_HOOK_MS : FLOATING_MOVE_MS))
        return WAITING;
    return ctl_fail(f->c,
                    "%s, but its hook has not succeeded: %s\nVisitors may still go to %s. Keep the "
                    "host running until 'ctl node update --wait %s' succeeds.",
                    text, fails ? problem_safe(a, address->hook_error) : "no call has ended", node,
                    node);
}

static void list_remaining(struct ctl *c, const struct drain_status *d)
{
    char id[PROGRESS_ID_MAX];

    for (size_t i = 0; i < d->item_count; i++) {
        line_id(&d->items[i], id);
        (void)fprintf(c->err, "%s: %s\n", id, d->items[i].text);
    }
}

/* The drain waits for the replacements of the node's tasks to be healthy. */
static void hurry_successors(struct watch *w, struct context *scratch, char *node_id)
{
    struct follower *f = w->ctx;
    struct strings *ids = &f->hurry.tracker.service_ids;
    struct objects tasks = { 0 };
    struct err e = { 0 };

    if (ids->count == 0 && tasks_of_nodes(scratch, &node_id, 1, &tasks, &e) < 0)
        return;
    for (size_t i = 0; i < tasks.count; i++) {
        const char *id = tasks.items[i]->task->service_id;

        if (id[0] != '\0' && !strings_has(ids, id))
            strings_add(&f->c->arena, ids, arena_strdup(&f->c->arena, id));
    }
    hurry_look(&f->hurry, f->c, scratch, w->deadline_ms);
}

static int look(struct watch *w, struct context *scratch, struct err *e)
{
    struct follower *f = w->ctx;
    struct drain_status d;
    Skep__Cluster *cluster = NULL;
    int rc = drain_status_get(scratch, f->node_ref, &d, e);

    /* A removal waits for the address later. */
    if (rc == 0 && !f->removes && !node_is_down(d.node) && d.node->description != NULL &&
        d.node->description->floating != NULL)
        rc = cluster_get(scratch, &cluster, e);
    if (rc < 0)
        return rc;
    if (!node_is_drained(d.node)) {
        f->status = ctl_fail(f->c, "the drain of node %s was called off", node_name(d.node));
        w->done = true;
        return 0;
    }
    /* A later wait has no deadline to end it: it is the way to wait for the remaining volumes. */
    bool overdue =
        f->has_deadline && d.node->drain_deadline != 0 && clock_wall_ns() >= d.node->drain_deadline;
    bool waits = d.counts[DRAIN_TASK] > 0 ||
                 (d.counts[DRAIN_VOLUME] > 0 ? !overdue : d.counts[DRAIN_STARTING] > 0);
    const Skep__FloatingAddress *address =
        cluster != NULL ? floating_routed_to(cluster, d.node) : NULL;

    f->empty = d.counts[DRAIN_TASK] + d.counts[DRAIN_VOLUME] + d.counts[DRAIN_LEFT_VOLUME] == 0;
    show(f, &d);
    if (!waits && f->empty && address != NULL)
        f->status = wait_for_address(f, &d, address, w->overdue, scratch->arena);
    else
        f->status = waits ? wait_unless_moves_fail(f, &d) : conclude(f, &d);
    w->done = f->status != WAITING;
    if (f->status == 0 && !node_is_down(d.node))
        warn_of_records(f->c, scratch, node_name(d.node));
    if (!w->done && f->has_timeout)
        hurry_successors(w, scratch, d.node->id);
    if (waits && w->overdue && f->screen.quiet)
        list_remaining(f->c, &d);
    if (f->address_ms != 0)
        w->awaited = NULL;
    f->empty &= address == NULL;
    return 0;
}

static int follow(struct follower f, uint64_t deadline_ms)
{
    struct ctl *c = f.c;
    const char *node_ref = f.node_ref;
    struct watch w = { .look = look,
                       .ctx = &f,
                       .pause_ms = LOOK_MS,
                       .deadline_ms = deadline_ms,
                       .catch_interrupt = !f.removes };
    struct err e = { 0 };

    int rc = watch_run(ctl_context(c), &w, &e, "the drain of node %s", node_ref);

    json_decref(f.reported);
    tracker_deinit(&f.hurry.tracker);
    if (rc == 0)
        return f.status;
    if (rc == WATCH_TIMED_OUT) {
        report_outcome(c, NULL, OUTCOME_TIMED_OUT);
        rc = err_set(&e, ERR_TIMEOUT,
                     f.empty
                         ? "not all tasks that have left node %s run at the end of --wait-timeout"
                         : "node %s is not empty at the end of --wait-timeout",
                     node_ref);
    }
    if (rc != -ERR_NOT_FOUND)
        (void)fprintf(c->out,
                      "The drain continues in the background.\nUse `ctl node update --wait %s` to "
                      "follow it.\n",
                      node_ref);
    if (rc != -ERR_CANCELED)
        return ctl_error(c, rc, &e);
    report_outcome(c, NULL, OUTCOME_INTERRUPTED);
    return CMD_EXIT_FAILED;
}

int node_drain_wait(struct ctl *c, const char *node_ref)
{
    return follow((struct follower){ .c = c,
                                     .node_ref = node_ref,
                                     .screen = screen_of(c, flags_bool(c->flags, "quiet")),
                                     .has_deadline = flags_given(c->flags, "deadline"),
                                     .has_timeout = flags_duration(c->flags, "wait-timeout") > 0 },
                  ctl_wait_deadline(c));
}

int node_drain_before_removal(struct ctl *c, const char *node_ref)
{
    const struct follower f = {
        .c = c, .node_ref = node_ref, .screen = screen_of(c, false), .removes = true
    };

    return follow(f, 0);
}
