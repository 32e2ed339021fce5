/* Ends the watch of a rollback or a hand-over, and undoes one that has made the site worse. */
#include <inttypes.h>

#include "common/assert.h"
#include "managerd/releases/core/look.h"
#include "managerd/requests/core/rollback.h"

void release_end_rollback(const struct release_look *l, bool serves, const char *failure)
{
    Skep__Release *r = l->release;
    const char *failing = release_failing_requests(l), *text = NULL;

    ASSERT(r->rollback == ROLLBACK(RETURNING));
    r->rollback = serves ? ROLLBACK(HELPED) : ROLLBACK(UNPROVEN);
    if (failure != NULL)
        text = arena_printf(l->arena, "The former version of %s does not run.", failure);
    else if (r->state == RELEASE(FAILED))
        return; /* the part that stays may be what fails */
    else if (failing != NULL && r->n_failed_routes > 0)
        text = arena_printf(l->arena,
                            "The former version has failed too (%s). The release was probably not "
                            "the cause, unless it has changed the data.",
                            failing);
    else if (!serves)
        text = "The former version has not been seen to serve; check the site.";
    if (text != NULL)
        release_note(l,
                     arena_printf(l->arena, "%s To try the release again, deploy it again.", text));
}

/* awaits_verdict stays set, so the new replicas get all requests at once, as after a trial. */
static void undo_hand_overs(const struct release_look *l, struct store_tx *tx)
{
    EACH_MEMBER (m, l) {
        Skep__Service service = *m->service;

        if (!m->changed || !service_is_paused(&service) || !service.update_status->awaits_verdict ||
            store_tx_full(tx))
            continue;
        Skep__UpdateStatus status = *service.update_status;

        status.state = SKEP__UPDATE_STATUS__STATE__UPDATING;
        status.reason = REASON(NONE);
        status.message = (char *)"update resumed because the former replicas were worse";
        status.started_at = l->env->wall_ns;
        service.update_status = &status;
        store_tx_update(tx, &service.base, service.meta->version, 0);
        l->release->rollback = ROLLBACK(UNDONE);
    }
}

static bool comes_again(void *ctx, const Skep__Service *now, Skep__ServiceSpec *then)
{
    const struct release_look *l = ctx;

    if (then != NULL)
        (void)release_follow_undone(l->env->store, l->release->since_version, then);
    return now == NULL || !service_is_paused(now) || !now->update_status->awaits_verdict;
}

void release_undo_rollback(const struct release_look *l, struct store_tx *tx)
{
    Skep__Release *r = l->release;
    const struct recent_count after = release_requests_after(l);
    const char *worse =
        arena_printf(l->arena,
                     "With the former version, %" PRIu64 " of %" PRIu64
                     " requests failed, and just before %" PRIu64 " of %" PRIu64,
                     after.failed, after.requests, r->failed_before, r->requests_before);
    const struct control_env env = { .core = l->env, .arena = l->arena };
    const struct rollback_choice choice = {
        .number = r->number, .deploys = true, .returns = comes_again, .ctx = (void *)l
    };
    struct err e = { 0 };

    ASSERT(r->rollback == ROLLBACK(RETURNING));
    const int rc = rollback_release(&env, l->history, &choice, tx, &e);

    if (rc < 0 || store_tx_action_count(tx) == 0) {
        store_tx_clear(tx);
        r->rollback = ROLLBACK(UNPROVEN);
        undo_hand_overs(l, tx);
        release_note(
            l, r->rollback == ROLLBACK(UNDONE)
                   ? arena_printf(l->arena, "%s, so the update goes on.", worse)
                   : arena_printf(l->arena,
                                  "%s. Skep cannot undo the rollback (%s), so deploy the release "
                                  "again, or a correction.",
                                  worse, rc < 0 ? err_bare_message(&e, rc) : "nothing differs"));
        return;
    }
    undo_hand_overs(l, tx);
    store_tx_author(tx, "", r->batch); /* the new revision belongs to the same command */
    if (r->state == RELEASE(TAKEN_BACK))
        r->n_notes = 0; /* they said what stays */
    release_note(l, arena_printf(l->arena, "%s, so Skep has deployed the release again.", worse));
    r->number = release_last_entry(l->history)->number + 1;
    r->reason = (char *)"";
    r->state = RELEASE(WATCHED);
    r->rollback = ROLLBACK(UNDONE);
    r->corrected = true;
    r->resumed_at = l->env->wall_ns;
    r->ended_at = 0;
    r->n_failed_routes = r->n_task_ids = 0;
}
