/* Holds what the files of the judge share during one look at one project. Pure. */
#ifndef SKEP_MANAGERD_RELEASES_CORE_LOOK_H
#define SKEP_MANAGERD_RELEASES_CORE_LOOK_H

#include "managerd/releases/core/releases.h"

#define RELEASE(NAME) SKEP__RELEASE__STATE__##NAME

/* What this leader remembers of a watched release. The next leader begins the waits anew. */
struct release_watch {
    struct id project_id;
    uint64_t began_ms;
    uint64_t step_ms;       /* when a service last was on its way */
    uint64_t counted_ms;    /* earlier requests say nothing about the release */
    uint64_t suspect_ms;    /* since when it seems to fail; 0: it does not */
    uint64_t unrepaired_ms; /* since when something fails that did before; 0: nothing does */
    struct release_watch *next;
};

struct release_member {
    const Skep__Service *service;
    const Skep__ServiceSpec *former; /* NULL: the service is new */
    uint64_t former_number;          /* in the service's own history */
    bool changed, runs_once;
};

struct release_look {
    const struct core_env *env;
    const struct traffic *traffic; /* may be NULL */
    struct arena *arena;
    const Skep__History *history;
    Skep__Release *release; /* a copy, which is stored if it changes */
    struct release_watch *watch;
    struct release_member *members; /* all services that the project has now */
    size_t member_count;
};

#define EACH_MEMBER(m, l)                                                                          \
    for (const struct release_member *(m) = (l)->members;                                          \
         (m) != NULL && (m) < (l)->members + (l)->member_count; (m)++)

/* ---- tasks.c ---- */

/* Tells whether the former version did not work. Ask when the release begins. */
bool release_member_ails(const struct release_look *l, const struct release_member *m);
bool release_is_under_way(const struct release_look *l);
/* Returns until when failures are expected, because a service with clients had to stop. */
int64_t release_excused_until(const struct release_look *l);
/* Says how the new version of a service has failed, or returns NULL. */
const char *release_member_failure(const struct release_look *l, const struct release_member *m,
                                   int64_t excused_until);
/* Returns a host that has ended one of the project's tasks, as in a quick reboot, or NULL. */
const Skep__Node *release_evicting_host(const struct release_look *l);
/* Chooses the tasks whose logs a client shows. */
void release_note_tasks(const struct release_look *l);

/* ---- visitors.c ---- */

void release_note_baselines(const struct release_look *l, const Skep__HistoryEntry *base);
/* Says which requests fail clearly more often than before, or returns NULL. With `confirm`, they
 * must have gone on failing since the suspicion began, and the release records their routes. */
const char *release_failing_requests(const struct release_look *l, bool confirm);
/* Tells whether too few requests have followed the suspicion to end it. */
bool release_lacks_requests(const struct release_look *l);
/* Gives the verdict when the watch is over. Returns false if a site still fails after its repair.
 */
bool release_sum_up(const struct release_look *l);

/* ---- take_back.c ---- */

/* Gives a spec the current version of each secret or config whose rotation has been undone since
 * that version of the store. Returns whether the spec has changed. */
bool release_follow_undone(const struct store *s, uint64_t since, Skep__ServiceSpec *spec);
/* Pauses the update of a service that stays, so that its history and the problems show the failure.
 */
void release_pause(const struct release_look *l, const struct release_member *m, const char *why,
                   struct store_tx *tx);
/* Adds the rollback to an empty transaction, and gives the verdict. The reason must be set. */
void release_take_back(const struct release_look *l, struct store_tx *tx);

#endif
