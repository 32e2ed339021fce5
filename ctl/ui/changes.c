#include "ctl/ui/changes.h"

#include <inttypes.h>
#include <string.h>

#include "common/model/service.h"
#include "ctl/ui/action.h"
#include "ctl/ops/history.h"
#include "ctl/ops/node.h"
#include "ctl/ops/plan_report.h"
#include "ctl/ops/promote.h"
#include "ctl/ops/redact.h"
#include "ctl/ops/service.h"
#include "ctl/ops/lost_writes.h"
#include "ctl/ops/volume_view.h"

enum { ATTEMPTS_MAX = 5, MESSAGE_WIDTH = 600 };

/* The object of an action, as it was read. */
struct target {
    const char *name;
    const char *version; /* differs after any change that outdates a plan */
    Skep__Service *service;
    Skep__Node *node;
    const Skep__Volume *volume;
    const Skep__History *history; /* of a stack, or of a service that returns to a revision */
};

/* ---- reading the target ---- */

static int read_service(struct context *c, const struct ui_action *action, struct target *t,
                        struct err *e)
{
    int rc = service_get(c, action->target, &t->service, e);

    if (rc < 0)
        return rc;
    const Skep__Service *s = t->service;

    if (s->meta == NULL || s->spec == NULL || s->spec->task == NULL ||
        s->spec->task->container == NULL)
        return err_set(e, ERR_PROTO, "managerd sent an incomplete service");
    uint64_t spec_version = s->meta->spec_version;

    if (action->revision[0] != '\0') {
        rc = history_get(c, HISTORY_OF_SERVICE, s->id, &t->history, e);
        if (rc < 0)
            return rc;
        /* The rollback is sent with this version, which is newer if a change came in between. */
        spec_version = MAX(spec_version, history_latest(t->history)->members[0]->spec_version);
    }
    t->name = service_name(s);
    t->version = arena_printf(c->arena, "%" PRIu64 ".%d.%d", spec_version, (int)s->run_state,
                              service_awaits_promotion(s));
    return 0;
}

static int read_stack(struct context *c, const char *name, struct target *t, struct err *e)
{
    int rc = history_get(c, HISTORY_OF_STACK, name, &t->history, e);

    if (rc < 0)
        return rc;
    t->name = name;
    t->version = arena_printf(c->arena, "%" PRIu64, t->history->changed);
    return 0;
}

static int read_node(struct context *c, const char *ref, struct target *t, struct err *e)
{
    Skep__Node *named = NULL;
    int rc = node_get(c, ref, &t->node, e);

    if (rc < 0)
        return rc;
    if (t->node->meta == NULL || t->node->spec == NULL)
        return err_set(e, ERR_PROTO, "managerd sent an incomplete node");
    /* Several nodes can have one host name, and then a command needs the ID. */
    t->name = node_name(t->node);
    if (node_get(c, t->name, &named, NULL) < 0 || strcmp(named->id, t->node->id) != 0)
        t->name = t->node->id;
    t->version = arena_printf(c->arena, "%" PRIu64, t->node->meta->spec_version);
    return 0;
}

/* A failover that names its copy also goes ahead if the holder is back or later data exists. The
 * page does not warn of that, so the leader must first accept a plan that names no copy. */
static int check_failover(struct context *c, const char *id, struct err *e)
{
    struct dry_run d;

    dry_run_begin(&d, c);
    int rc = volume_send_failover(c, (struct failover_wish){ id, "", false }, NULL, e);

    if (rc == 0)
        rc = dry_run_ask(&d, e);
    dry_run_end(&d);
    return rc;
}

static int read_volume(struct context *c, const char *id, struct target *t, struct err *e)
{
    Skep__Object *o = NULL;
    int rc = object_get(c, SKEP__KIND__KIND_VOLUME, id, &o, e);

    if (rc < 0)
        return rc;
    if (!volume_is_whole(o) || o->volume->meta == NULL)
        return err_set(e, ERR_PROTO, "managerd sent an incomplete volume");
    t->volume = o->volume;
    /* Several nodes can have a volume of one name. */
    t->name = arena_printf(c->arena, "%s@%s", t->volume->spec->annotations->name,
                           t->volume->holder->hostname);
    t->version = arena_printf(c->arena, "%" PRIu64, t->volume->meta->version);
    return check_failover(c, t->volume->id, e);
}

static int read_target(struct context *c, const struct ui_action *action, struct target *ret,
                       struct err *e)
{
    *ret = (struct target){ .name = "", .version = "" };
    if (action->type == UI_ROLLBACK_STACK)
        return read_stack(c, action->target, ret, e);
    if (action->type == UI_DRAIN || action->type == UI_ACTIVATE)
        return read_node(c, action->target, ret, e);
    if (action->type == UI_FAILOVER)
        return read_volume(c, action->target, ret, e);
    return read_service(c, action, ret, e);
}

/* ---- changing it ---- */

/* Fills in the revision of a stack's rollback, so that the command names it. */
static int roll_back_to(struct context *c, struct ui_action *action, const Skep__History *h,
                        struct err *e)
{
    const Skep__HistoryEntry *to = NULL;
    int rc = action->revision[0] != '\0' ? history_find(h, action->revision, &to, e)
                                         : history_stack_alternative(c, h, &to, e);

    if (rc < 0)
        return rc;
    action->revision = arena_printf(c->arena, "%" PRIu64, to->number);
    action->keeps_replicas =
        action->type == UI_ROLLBACK_STACK && history_alternative_keeps_replicas(c, h, to);
    return history_send_rollback(c, h, to, (struct keep){ .replicas = action->keeps_replicas }, e);
}

/* A plan and the real change both run this function, so they cannot differ. */
static int send_change(struct context *c, struct ui_action *action, struct target *t, struct err *e)
{
    if (t->history != NULL)
        return roll_back_to(c, action, t->history, e);
    if (t->volume != NULL)
        return volume_send_failover(c, (struct failover_wish){ t->volume->id, action->copy, false },
                                    NULL, e);
    if (t->node != NULL) {
        t->node->spec->availability = action->type == UI_DRAIN
                                          ? SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN
                                          : SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE;
        return node_send_spec(c, t->node, 0, e);
    }
    if (t->service == NULL)
        return err_set(e, ERR_INTERNAL, "the action has no target");
    if (action->type == UI_PROMOTE)
        return service_send_promote(c, t->service->id, false, e);
    if (action->type == UI_ROLLBACK)
        return service_send_rollback(c, t->service, (struct keep){ 0 }, e);
    if (action->type == UI_SCALE && service_scale_would_resume(t->service, action->replicas))
        return 0;
    int rc =
        action->type == UI_SCALE ? service_spec_scale(t->service->spec, action->replicas, e) : 0;

    t->service->spec->task->force_update += action->type == UI_RESTART;
    return rc < 0 ? rc : service_send_spec(c, t->service, e);
}

/* ---- the requests ---- */

static int read_action(struct api_request *r, struct ui_action *ret, struct err *e)
{
    json_t *body = NULL;
    int rc = api_body(r, &body, e);

    if (rc == 0)
        rc = ui_action_parse(r->c->arena, body, ret, e);
    json_decref(body);
    return rc;
}

static void add_plan(struct context *c, struct ui_action *action, struct target *t, json_t *answer)
{
    struct err e = { 0 };
    struct dry_run d;
    json_t *plan = NULL;

    dry_run_begin(&d, c);
    int rc = send_change(c, action, t, &e);

    if (rc == 0)
        rc = dry_run_ask(&d, &e);
    if (rc == 0)
        rc = plan_report(&d, &plan, &e);
    dry_run_end(&d);
    if (rc == 0) {
        (void)json_object_set_new(answer, "plan", plan);
        return;
    }
    const char *message = err_bare_message(&e, rc);

    (void)json_object_set_new(answer, "refusal",
                              json_string(redact_printable(c->arena, message, MESSAGE_WIDTH)));
}

/* Older managers keep no history. A service can still return to its previous spec. */
static void add_revisions(struct context *c, const struct ui_action *action, json_t *answer)
{
    enum history_of of = action->type == UI_ROLLBACK ? HISTORY_OF_SERVICE : HISTORY_OF_STACK;
    struct err ignored = { 0 };
    json_t *rows = NULL;

    if (history_rows(c, of, action->target, &rows, &ignored) == 0)
        (void)json_object_set_new(answer, "revisions", rows);
}

int ui_change_plan(struct api_request *r, struct api_answer *a, struct err *e)
{
    struct ui_action action;
    struct target t;
    int rc = read_action(r, &action, e);

    if (rc == 0)
        rc = read_target(r->c, &action, &t, e);
    if (rc != 0)
        return rc;
    json_t *answer = json_pack("{ss}", "version", t.version);

    add_plan(r->c, &action, &t, answer);
    if (action.type == UI_ROLLBACK || action.type == UI_ROLLBACK_STACK)
        add_revisions(r->c, &action, answer);
    (void)json_object_set_new(answer, "revision", json_string(action.revision));
    (void)json_object_set_new(answer, "command",
                              json_string(ui_action_command(r->c->arena, &action, t.name)));
    return api_answer_json(a, 200, answer);
}

int ui_change_apply(struct api_request *r, struct api_answer *a, struct err *e)
{
    struct ui_action action;
    int rc = read_action(r, &action, e);

    if (rc != 0)
        return rc;
    if (action.version[0] == '\0')
        return err_set(e, ERR_INVALID, "\"version\" is missing; ask for the plan first");
    /* A write can also lose against the leader's change of a status, which leaves the plan valid.
     */
    for (int attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
        struct target t;

        rc = read_target(r->c, &action, &t, e);
        if (rc < 0)
            return rc;
        if (strcmp(t.version, action.version) != 0)
            break;
        rc = send_change(r->c, &action, &t, e);
        if (rc != -ERR_CONFLICT)
            return rc < 0 ? rc : api_answer_json(a, 200, json_object());
    }
    return api_answer_message(a, 409,
                              "Another change came after the plan was made, so nothing was "
                              "applied. Review the new plan.");
}
