/* Holds what the files of the judge share during one look at one project. Pure. */
#ifndef SKEP_MANAGERD_RELEASES_CORE_LOOK_H
#define SKEP_MANAGERD_RELEASES_CORE_LOOK_H

#include "managerd/releases/core/releases.h"
#include "managerd/releases/core/rule.h"

/* What this leader remembers of a watched release. The next leader begins the waits anew. */
struct release_watch {
    struct id project_id;
    enum release_phase phase;
    uint64_t phase_ms;    /* when the phase began */
    uint64_t began_ms;    /* when the watch began, or was resumed */
    uint64_t step_ms;     /* when a service last was on its way, or waited for a host */
    uint64_t counted_ms;  /* earlier requests say nothing about the release */
    uint64_t forgiven_ms; /* when failures were last found to have ended */
    uint64_t repaired_ms; /* the last look before `unrepaired` was set */
    bool unrepaired;      /* a service has failed that did so before the release */
    uint64_t trial_ms;    /* when the latest trial began */
    size_t tried_count;   /* services on trial at the last look */
    bool broke_former;    /* old tasks failed in a release with a migration */
    bool was_under_way;   /* the update had not ended when its rollback began */
    struct release_watch *next;
};

/* The latest failure of any host, with the store's time. */
struct release_fault {
    struct id node;
    int64_t at;
};

struct release_member {
    const Skep__Service *service;
    const Skep__ServiceSpec *former; /* NULL: the service is new */
    bool changed, runs_once;
};

struct release_look {
    const struct core_env *env;
    const struct traffic *traffic; /* may be NULL */
    struct arena *arena;
    const Skep__History *history;
    Skep__Release *release; /* a copy, which is stored if it changes */
    struct release_watch *watch;
    const struct release_fault *last_fault;
    struct release_member *members; /* all services that the project has now */
    size_t member_count;
};

#define EACH_MEMBER(m, l)                                                                          \
    for (const struct release_member *(m) = (l)->members;                                          \
         (m) != NULL && (m) < (l)->members + (l)->member_count; (m)++)

static inline const Skep__HistoryEntry *release_last_entry(const Skep__History *h)
{
    return h->entries[h->n_entries - 1];
}

/* Returns the time from which failures of hosts and tasks concern the watch. */
static inline int64_t release_judged_since(const Skep__Release *r)
{
    return MAX(r->started_at, r->resumed_at + 1);
}

/* ---- history.c ---- */

void release_list_members(struct release_look *l);
/* Begins a release, or lets the new revisions join or end the open one. */
void release_follow_history(struct release_look *l, uint64_t seen_number);

/* ---- judge.c ---- */

void release_judge(const struct release_look *l, struct store_tx *tx);
/* Ends the watch of a release or its rollback without a verdict. */
void release_abandon(const struct release_look *l, const char *reason);

/* ---- hosts.c ---- */

bool release_host_has_fault(const Skep__Node *node);
/* ev is the update of a node. */
void release_note_fault(struct release_fault *last, const struct store_event *ev);
void release_note_absent_hosts(const struct release_look *l, bool begins);
const Skep__Node *release_failed_host(const struct release_look *l);
/* Tells whether a host's failure can still fail the project's requests. */
bool release_waits_for_hosts(const struct release_look *l);
/* Tells whether a host may have failed without having a verdict yet. */
bool release_doubts_hosts(const struct core_env *env, uint64_t since_ms);

/* ---- tasks.c ---- */

/* Returns when a task of the former version may have begun to stop just before the release, as for
 * `up --send` or a move. Returns INT64_MAX if none has. The outage of a service that stays stopped,
 * or of a faulty host, may last, so those do not count. */
int64_t release_member_stopped_at(const struct release_look *l, const struct release_member *m);
/* Tells whether the former version did not work. Ask when the release begins. */
bool release_member_ails(const struct release_look *l, const struct release_member *m);
/* Tells whether a service with clients leaves an unfinished version that has just crashed. */
bool release_member_replaces_crashes(const struct release_look *l, const struct release_member *m);
/* Tells whether a service that may repair the site waits for the trial of another. */
bool release_repair_waits(const struct release_look *l);
bool release_is_under_way(const struct release_look *l);
/* Tells whether the old tasks may be all that visitors meet, of some service or of all. */
bool release_awaits_first_tasks(const struct release_look *l);
/* Tells whether a new task has begun to serve within that time. */
bool release_has_advanced(const struct release_look *l, uint64_t within_ms);
/* Tells whether the service has a task on a faulty host, or still waits for one that serves. */
bool release_member_is_displaced(const struct release_look *l, const struct release_member *m);
/* Tells whether a task of the release has yet to end, or one of the former version to start. */
bool release_is_returning(const struct release_look *l);
/* Names a service whose former version does not run after the rollback, or returns NULL. */
const char *release_return_failure(const struct release_look *l);
/* Returns until when failures are expected, because a service with clients had to stop. */
int64_t release_excused_until(const struct release_look *l);
/* Says how the new version of a service has failed, or returns NULL. */
const char *release_member_failure(const struct release_look *l, const struct release_member *m,
                                   int64_t excused_until);
/* Returns a host that has ended one of the project's tasks, as in a quick reboot, or NULL. */
const Skep__Node *release_evicting_host(const struct release_look *l);
/* Chooses the tasks whose logs a client shows. */
void release_note_tasks(const struct release_look *l);

/* ---- trial.c ---- */

bool release_is_on_trial(const struct release_look *l, const struct release_member *m);
void release_look_at_trial(const struct release_look *l, struct release_facts *f);
void release_end_trial(const struct release_look *l);

/* ---- visitors.c ---- */

void release_note_baselines(const struct release_look *l, const Skep__HistoryEntry *base);
/* Tells whether a route fails at present, although its baseline does not say so. */
bool release_meets_outage(const struct release_look *l);
enum release_requests release_requests(const struct release_look *l);
/* Says which requests have failed clearly more often than before the release, or returns NULL. */
const char *release_failing_requests(const struct release_look *l);
/* Does the same for those that go on failing, and records their routes. */
const char *release_note_failed_routes(const struct release_look *l);
bool release_site_fails(const struct release_look *l);
enum release_trial release_trial_requests(const struct release_look *l);
/* Counts the latest requests to all routes. */
struct recent_count release_latest_requests(const struct release_look *l, uint64_t from_ms);
/* Counts those of the former version, once its clients have had time to connect again. */
struct recent_count release_requests_after(const struct release_look *l);
/* Tells whether the former version has served no request since the end of the rollback. */
bool release_return_serves_nothing(const struct release_look *l);
/* Tells whether a route has failed too many of its requests since the last step. */
bool release_site_still_fails(const struct release_look *l);
/* Gives the verdict when the watch is over. Returns false if a site still fails after its repair.
 */
bool release_sum_up(const struct release_look *l);

/* ---- take_back.c ---- */

void release_note(const struct release_look *l, const char *sentence);
/* Tells whether the release removes a server with data and adds a service with data. */
bool release_renames_server(const struct release_look *l);
/* Gives a spec the current version of each secret or config whose rotation has been undone since
 * that version of the store. Returns whether the spec has changed. */
bool release_follow_undone(const struct store *s, uint64_t since, Skep__ServiceSpec *spec);
/* Pauses the update of a service that stays, so that its history and the problems show the failure.
 */
void release_pause(const struct release_look *l, const struct release_member *m, const char *why,
                   struct store_tx *tx);
/* Adds the rollback to an empty transaction, and gives the verdict. The reason must be set. */
void release_take_back(const struct release_look *l, struct store_tx *tx);

/* ---- outcome.c ---- */

/* Ends the watch of a rollback. failure is what release_return_failure() said. */
void release_end_rollback(const struct release_look *l, bool serves, const char *failure);
/* Adds the release's services to an empty transaction again, and watches them anew. */
void release_undo_rollback(const struct release_look *l, struct store_tx *tx);

#endif
