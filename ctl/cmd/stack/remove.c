/* Implements `stack rm`, removing each object before those that it uses. Volumes stay: they hold
 * data. */

#include "ctl/cli/roles.h"
#include "ctl/client/role.h"
#include "ctl/show/consent.h"
#include "ctl/stack/objects.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/network.h"
#include "ctl/ops/service.h"
#include "ctl/watch/watch.h"

enum { LOOK_AGAIN_MS = 500 };

static const Skep__Kind order[] = { SKEP__KIND__KIND_SERVICE, SKEP__KIND__KIND_SECRET,
                                    SKEP__KIND__KIND_CONFIG, SKEP__KIND__KIND_NETWORK };

static int remove_object(struct ctl *c, const Skep__Object *o, struct err *e)
{
    struct file_object file;

    if (o->object_case == SKEP__OBJECT__OBJECT_SERVICE) {
        (void)fprintf(c->out, "Removing service %s\n", service_name(o->service));
        return service_send_remove(ctl_context(c), o->service->id, e);
    }
    if (o->object_case == SKEP__OBJECT__OBJECT_NETWORK) {
        (void)fprintf(c->out, "Removing network %s\n", stack_object_name(o));
        return network_send_remove(ctl_context(c), o->network->id, e);
    }
    if (!file_object_from(o, &file))
        return 0;
    (void)fprintf(c->out, "Removing %s %s\n", file_object_word(file.kind), file.annotations->name);
    return file_object_remove(ctl_context(c), file.kind, file.id, e);
}

static int look(struct watch *w, struct context *scratch, struct err *e)
{
    struct objects tasks;
    int rc = object_list(scratch, SKEP__KIND__KIND_TASK, w->ctx, &tasks, e);

    w->done = rc == 0 && tasks.count == 0;
    return rc;
}

/* Waits until no task of the removed services is left. */
static int wait_for_tasks(struct ctl *c, const char *stack, const struct objects *services,
                          struct err *e)
{
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;
    struct watch w = { .look = look, .ctx = &f, .pause_ms = LOOK_AGAIN_MS };

    for (size_t i = 0; i < services->count; i++)
        LIST_ADD(&c->arena, f.n_service_ids, f.service_ids, services->items[i]->service->id);
    return services->count > 0
               ? watch_run(ctl_context(c), &w, e, "the tasks of stack %s to stop", stack)
               : 0;
}

static int remove_stack(struct ctl *c, const char *stack, void *ctx, struct err *e)
{
    struct objects lists[ARRAY_LEN(order)] = { { 0 } };
    size_t count = 0, failed = 0;
    int rc = stack_check_name(stack, e);

    (void)ctx; /* has none */
    for (size_t i = 0; rc == 0 && i < ARRAY_LEN(order); i++) {
        rc = stack_list(c, order[i], stack, &lists[i], e);
        count += lists[i].count;
    }
    if (rc < 0)
        return rc;
    if (count == 0 && role_lacks_stack(ctl_context(c), stack))
        roles_warn_unchanged(c, stack);
    else if (count == 0)
        (void)fprintf(c->err, "Nothing found in stack: %s\n", stack);
    for (size_t i = 0; i < ARRAY_LEN(order); i++) {
        for (size_t k = 0; k < lists[i].count; k++) {
            rc = remove_object(c, lists[i].items[k], e);
            if (rc < 0 && rc != -ERR_NOT_FOUND) {
                (void)ctl_error(c, rc, e);
                failed++;
            }
        }
    }
    if (failed > 0)
        return err_set(e, ERR_PRECONDITION, "failed to remove some resources from stack: %s",
                       stack);
    if (flags_bool(c->flags, "detach") || client_is_dry(c->client))
        return 0;
    return wait_for_tasks(c, stack, &lists[0], e);
}

static int stack_rm(struct ctl *c)
{
    return consent_each(c, remove_stack);
}

/* clang-format off */
static const struct flag stack_rm_flags[] = {
    FLAG_STACK_DETACH("Do not wait for the stack's tasks to end (default true)"),
    FLAG_DRY_RUN,
    FLAG_DRY_RUN_FORMAT,
    FLAG_YES,
    END,
};

const struct cmd command_stack_rm = {
    .name = "stack rm", .alias = "stack down", .run = stack_rm,
    ARGS(1, CMD_ARGS_ANY, "STACK [STACK...]"), .complete = "stack",
    .summary = "Remove one or more stacks",
    .details = "Removes services, secrets, configs and networks, in this order. Volumes stay.",
    .flags = stack_rm_flags,
};

const struct cmd command_stack_remove = {
    .name = "stack remove", .run = stack_rm, .hidden = true,
    ARGS(1, CMD_ARGS_ANY, "STACK [STACK...]"), .complete = "stack",
    .summary = "Remove one or more stacks",
    .flags = stack_rm_flags,
};
/* clang-format on */
