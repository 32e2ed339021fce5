/* Applies --schedule and the options that belong to it. */

#include "ctl/model/edit.h"

/* Spells out the manager's default (defaults_choose_restart()), which a leader of 0.3.0 lacks. */
static void default_to_no_restarts(struct edit *c, Skep__TaskSpec *t)
{
    if (flags_given(c->flags, "restart") || flags_given(c->flags, "restart-condition") ||
        flags_given(c->flags, "restart-max-attempts"))
        return;
    if (t->restart == NULL) {
        t->restart = MESSAGE_NEW(c->arena, restart_policy);
        t->restart->delay = SPEC_RESTART_DELAY_NS;
    }
    t->restart->condition = SKEP__RESTART_CONDITION__RESTART_NONE;
}

int apply_schedule(struct edit *c, const struct field *f, ProtobufCMessage *m, struct err *e)
{
    Skep__ServiceSpec *s = (Skep__ServiceSpec *)m;

    if (c->update && s->schedule == NULL)
        return err_set(e, ERR_INVALID,
                       "the service has no schedule, and its mode cannot change; remove it and "
                       "create it with --mode cron");
    if (!c->update && !flags_given(c->flags, "schedule"))
        return err_set(e, ERR_INVALID, "the schedule is missing; add --schedule \"0 3 * * *\"");
    if (s->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB)
        return err_set(e, ERR_INVALID, "a schedule can only be used with cron mode");
    if (flags_given(c->flags, "schedule-history") && flags_u64(c->flags, "schedule-history") == 0)
        return err_set(e, ERR_INVALID, "--schedule-history must be at least 1");
    if (!c->update)
        default_to_no_restarts(c, s->task);
    return edit_plain(c, f, m, e);
}
