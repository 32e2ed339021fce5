/* Implements `compose down` and `stop`. Services stop before those that they depend on. */
#include "ctl/cmd/cmd.h"
#include "ctl/compose/deployed.h"
#include "ctl/compose/volumes.h"
#include "ctl/compose/wait.h"
#include "ctl/ops/network.h"
#include "ctl/ops/service.h"

/* Stops or removes the services, and waits for their tasks to end. */
static int end_services(struct ctl *c, struct objects rest, bool remove, struct err *e)
{
    uint64_t timeout_s = flags_u64(c->flags, "timeout");
    uint64_t kill_ms =
        flags_given(c->flags, "timeout") ? MIN(timeout_s, UINT32_MAX) * 1000 : UINT64_MAX;
    int rc = 0;

    while (rc == 0 && rest.count > 0) {
        struct objects wave = compose_next_wave(&c->arena, &rest);

        for (size_t i = 0; rc == 0 && i < wave.count; i++) {
            const Skep__Service *s = wave.items[i]->service;

            (void)fprintf(c->out, "%s service %s\n", remove ? "Removing" : "Stopping",
                          service_name(s));
            rc = remove ? service_send_remove(ctl_context(c), s->id, e)
                        : service_send_run(ctl_context(c), s->id, true, e);
            rc = rc == -ERR_NOT_FOUND ? 0 : rc;
        }
        if (rc == 0)
            rc = wait_stopped(c, &wave, kill_ms, e);
    }
    return rc;
}

int compose_stop(struct ctl *c)
{
    struct deployed d;
    struct err e = { 0 };
    int rc = deployed_open(c, flags_arg_count(c->flags), &d, &e);

    if (rc == 0)
        rc = end_services(c, compose_without_one_offs(c, &d.selected), false, &e);
    return rc < 0 ? compose_error(c, rc, &e) : 0;
}

/* ---- down ---- */

/* Removes the stack's secrets, configs or networks. Those that a service still uses stay. */
static int remove_kind(struct ctl *c, const char *stack, Skep__Kind kind, struct err *e)
{
    struct objects list = { 0 };
    int rc = stack_list(c, kind, stack, &list, e);

    for (size_t i = 0; rc == 0 && i < list.count; i++) {
        struct file_object f;
        bool is_file = file_object_from(list.items[i], &f);
        const char *name = is_file ? f.annotations->name : stack_network_name(list.items[i]);

        rc = is_file ? file_object_remove(ctl_context(c), kind, f.id, e)
                     : network_send_remove(ctl_context(c), list.items[i]->network->id, e);
        if (rc == 0)
            (void)fprintf(c->out, "Removing %s %s\n", kind_row(kind)->name, name);
        else if (rc == -ERR_PRECONDITION && flags_arg_count(c->flags) == 0)
            (void)fprintf(c->err, "Keeping %s %s: %s\n", kind_row(kind)->name, name, e->message);
        rc = rc == -ERR_PRECONDITION || rc == -ERR_NOT_FOUND ? 0 : rc;
    }
    return rc;
}

int compose_down(struct ctl *c)
{
    static const Skep__Kind kinds[] = { SKEP__KIND__KIND_SECRET, SKEP__KIND__KIND_CONFIG,
                                        SKEP__KIND__KIND_NETWORK };
    struct deployed d;
    struct err e = { 0 };
    int rc = deployed_open(c, flags_arg_count(c->flags), &d, &e);

    if (rc < 0)
        return compose_error(c, rc, &e);
    for (size_t i = 0; i < d.all.count; i++) {
        if (!compose_is_orphan(d.project, d.all.items[i]->service))
            continue;
        if (flags_bool(c->flags, "remove-orphans"))
            LIST_ADD(&c->arena, d.selected.count, d.selected.items, d.all.items[i]);
        else
            (void)fprintf(c->err,
                          "Keeping service %s, which the Compose file no longer defines; "
                          "--remove-orphans removes it\n",
                          service_name(d.all.items[i]->service));
    }
    rc = end_services(c, d.selected, true, &e);
    /* With services named, the rest of the project stays, and may need any of these again. */
    for (size_t i = 0; rc == 0 && i < ARRAY_LEN(kinds); i++) {
        if (d.named.count == 0 || d.selected.count == d.all.count)
            rc = remove_kind(c, d.name, kinds[i], &e);
    }
    if (rc < 0)
        return ctl_error(c, rc, &e);
    return flags_bool(c->flags, "volumes") ? compose_remove_volumes(c, &d, false) : 0;
}
