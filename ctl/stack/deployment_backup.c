/* Backs a project up before a release that may change its data (x-skep.backup_before_release). */
#include <string.h>

#include "common/model/level.h"
#include "common/model/service.h"
#include "common/model/requests.h"
#include "ctl/composefile/reader.h"
#include "ctl/ops/service.h"
#include "ctl/stack/deployment.h"
#include "ctl/watch/watch.h"

struct backup {
    struct ctl *c;
    char *stack;
    const char *id; /* NULL until it has begun */
    bool told;
};

/* As for the judge, any service that may end and gets no requests may be a migration. */
static bool may_change_data(const struct deployment *d, const Skep__PlanService *s)
{
    const Skep__Service *there = deployment_find(d, s->name);
    const Skep__ServiceSpec *spec = s->after->spec;
    const Skep__ContainerSpec *c = spec->task->container;
    bool migrates = service_may_complete(spec) && !service_gets_requests(spec, NULL);
    bool has_data = there != NULL && there->n_volumes > 0;

    for (size_t i = 0; i < c->n_mounts; i++)
        has_data |= c->mounts[i]->source[0] != '\0' && !c->mounts[i]->read_only;
    return (migrates && spec->schedule == NULL && s->created + s->replaced > 0) ||
           (has_data && there != NULL &&
            strcmp(there->spec->task->container->image, c->image) != 0);
}

static int look(struct watch *w, struct context *scratch, struct err *e)
{
    Skep__BackupRunRequest body = SKEP__BACKUP_RUN_REQUEST__INIT;
    struct backup *b = w->ctx;
    ProtobufCMessage *begun = NULL;
    Skep__Object *o = NULL;

    LIST_ADD(scratch->arena, body.n_names, body.names, b->stack);
    int rc = b->id != NULL ? object_get(scratch, SKEP__KIND__KIND_BACKUP_RUN, b->id, &o, e)
                           : context_send(scratch, METHOD(BACKUP_RUN), &body.base, &begun, e);

    if (rc < 0 && e->reason == REASON(IN_USE)) {
        (void)fputs(b->told ? "" : "Waiting for another backup or restore to end\n", b->c->err);
        b->told = true;
        return 0;
    }
    if (begun != NULL)
        b->id = arena_strdup(&b->c->arena, ((const Skep__BackupRun *)begun)->id);
    w->done = o != NULL && o->backup_run->ended_at != 0;
    if (w->done && o->backup_run->n_gaps > 0)
        return err_set(e, ERR_PRECONDITION, "it lacks %s: %s", o->backup_run->gaps[0]->item->name,
                       o->backup_run->gaps[0]->reason);
    return w->done && o->backup_run->error[0] != '\0'
               ? err_set(e, ERR_PRECONDITION, "%s", o->backup_run->error)
               : rc;
}

int deployment_back_up(const struct deployment *d, deployment_fn *deploy, const void *ctx,
                       struct err *e)
{
    const struct member *line =
        value_find(value_at(d->plan.stack.file, "x-skep"), "backup_before_release");
    struct ctl *c = d->plan.stack.ctl;
    struct backup b = { .c = c, .stack = (char *)d->plan.stack.name };
    struct watch w = { .look = look, .ctx = &b, .pause_ms = 300 };

    if (line == NULL || strcmp(compose_bool(line->value->text), "false") == 0)
        return 0;
    if (strcmp(compose_bool(line->value->text), "true") != 0)
        return compose_refuse(line, "x-skep.backup_before_release", e, "must be true or false");
    if (d->there.count == 0 || !flags_exists(c->flags, "no-backup") ||
        flags_bool(c->flags, "no-backup"))
        return 0;
    const Skep__PlanResponse *plan = deployment_foresee(d, deploy, ctx);
    bool due = plan == NULL || plan->incomplete[0] != '\0';

    for (size_t i = 0; !due && i < plan->n_services; i++)
        due = plan->services[i]->changed && plan->services[i]->after != NULL &&
              may_change_data(d, plan->services[i]);
    if (!due)
        return 0;
    int rc = cluster_need_level(ctl_context(c), LEVEL_8, "a backup before a release", e);

    if (rc == 0)
        (void)fprintf(c->err, "%s %s first\n",
                      client_is_dry(c->client) ? "Would back up" : "Backing up", b.stack);
    if (rc == 0 && !client_is_dry(c->client))
        rc = watch_run(ctl_context(c), &w, e, "the backup of %s", b.stack);
    c->backup_id = b.id;
    return rc == 0 ? 0
                   : err_wrap(e, rc,
                              "nothing was deployed; repair the backup, or deploy without it by "
                              "--no-backup");
}
