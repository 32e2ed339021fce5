/* Declares the state of one seed, and what the files of this folder share. */
#ifndef SKEP_TEST_SIM_MIX_LIFE_H
#define SKEP_TEST_SIM_MIX_LIFE_H

#include <inttypes.h>
#include <string.h>

#include "common/text.h"
#include "managerd/entrance/core/floating.h"
#include "managerd/health/core/problems/problems.h"
#include "managerd/model/spec.h"
#include "managerd/releases/core/releases.h"
#include "test/sim/cluster_backups.h"
#include "test/sim/cluster_ca.h"
#include "test/sim/cluster_disks.h"
#include "test/sim/cluster_files.h"
#include "test/sim/cluster_history.h"
#include "test/sim/cluster_internal.h"
#include "test/sim/cluster_mirrors.h"
#include "test/sim/mix/mix.h"

#define TASK(name) SKEP__TASK_STATE__TASK_##name
#define UPDATE(name) SKEP__UPDATE_STATUS__STATE__##name
#define AVAILABILITY(name) SKEP__NODE_AVAILABILITY__AVAILABILITY_##name
#define FLAG(number) (UINT64_C(1) << (number))
#define STACK_NAME "app"
#define SECRET_NAME "key"

/* A service depends only on those before it. LONE is outside the stack. */
enum role { DB, ARCHIVER, SHARD, SOLO, MIGRATE, WEB, API, LOGS, REPORT, LONE, ROLES };
enum { RELEASES_MAX = 64, VERSIONS_MAX = 128, SLOTS_MAX = 16, PERIOD_S = 10, RUNS_KEPT = 3 };

/* Says what the operator means by the change that is being applied. */
enum intent { BY_LEADER, SENDS, SCALES, ROTATES, ROLLS_BACK, PROMOTES, OTHER_COMMAND };

/* A version is a release's image with one version of the secret. */
struct version {
    unsigned release;
    struct id secret;
    bool proven, failed;
    uint64_t canaries; /* not 0: it awaits promotion, and may have so many slots */
    bool all_canaries; /* it was sent with no more replicas than canaries */
};

/* Holds what was drawn for a service, and the models' knowledge of it. */
struct member {
    const char *name;
    enum role role;
    struct id id;                            /* "": this seed lacks the service */
    struct member *needs, *follows, *avoids; /* its dependency and its hard affinities */
    bool starts_first, has_secret, has_volume, has_soft_rules, has_soft_affinity;
    uint64_t commanded_ms;
    uint64_t refused_ms;             /* when the scheduler last found no node for a move */
    uint64_t placed_ms[SLOTS_MAX];   /* when each slot's refused successor last got a node */
    uint64_t moved_ms[SLOTS_MAX];    /* when each slot's last move got its successor */
    uint64_t until_ms[MIX_FEATURES]; /* for the features that leave no state in the store */
    /* versions.c */
    struct version versions[VERSIONS_MAX];
    size_t version_count;
    const struct version *last_proven; /* the last whose update or rollback has completed */
    uint64_t accepts[RELEASES_MAX];    /* the releases of `needs` that each release may start on */
    uint64_t worked;                   /* the releases that have run, or completed if they must */
    bool failed_before_rotation, was_rolled_back;
    /* placement.c: a bit for each host, as of the previous transaction */
    uint32_t hosts;
    uint64_t moved_in[SLOTS_MAX]; /* the rebalancing that last moved a slot */
    /* releases.c; 0: none */
    unsigned written_by;  /* the newest release that has started on its volume */
    unsigned returned_to; /* the release that the leader has chosen since the last command */
    bool ended_take_back; /* its spec has replaced that of a take-back */
};

struct half_host {
    Skep__HostCheck__Kind fault;
    uint64_t cut;         /* a bit for each host that it does not reach */
    bool never_connected; /* its cut paths have never passed */
    struct arena arena;
    Skep__NodeHealth *health; /* its last heartbeat; NULL: this leader has had none */
    uint64_t heard_ms;
};

struct life {
    struct problems problems; /* kept while the cluster converges */
    struct world world;
    struct disks *disks;
    struct prng dice;
    struct arena arena;
    struct member members[ROLES];
    unsigned release, rotations;
    enum intent intent;
    uint32_t omitted;      /* a bit for each act that this seed leaves out */
    uint64_t disturbed_ms; /* the last command or fault */
    bool shares_files;     /* the volume of the service db is declared as plain files */
    bool is_joined;        /* see MIX_FIXED_SEEDS */
    bool has_accident, has_skew, checks_history;
    bool follows_remedies;
    bool has_ring;   /* three services follow each other */
    bool is_gentle;  /* nothing happens that takes another spec or a promotion to repair */
    bool restored;   /* the store has gone back, so that only the rules for data apply */
    bool repaired;   /* the last release has been sent */
    bool only_moves; /* nothing but rebalancing happens */
    bool check_due, addresses_due, meetings_due;
    uint64_t moves;
    struct history_model history;
    struct file_model files;
    bool has_routes;
    struct sim_ca ca;
    struct sim_backups backups; /* its core is NULL in a seed without a repository */
    struct {
        int64_t recorded_ns;        /* the last scheduled time that has an entry */
        uint64_t started, created;  /* the last run that was started, and that got a task */
        uint64_t away[DISKS_HOSTS]; /* the last run before the host's return */
        uint64_t before_calm;       /* the last run that was started before the faults ended */
        size_t most;                /* the most entries while runs could overlap */
        bool counting;              /* the schedule has begun since the creation or the last stop */
    } runs;
    struct {
        struct floating *core;                     /* NULL in a seed without a floating address */
        bool has[DISKS_HOSTS], knows[DISKS_HOSTS]; /* each agent's address, and its role */
        uint64_t cause_ms;                         /* when a host was last unfit for it */
        uint64_t lapse_ms;                         /* when a holder last became unfit for it */
    } floating;
    struct {
        struct drbd *drbd; /* NULL in a seed without a mirror */
        struct prng dice;
        uint32_t fault_ppm;            /* for each tick in which a mirror is at work */
        uint64_t ends_ms[DISKS_HOSTS]; /* of the host's present fault; 0: it has none */
        bool is_calm;
    } mirror;
    struct {
        struct judge *judge; /* NULL in a seed without half-broken hosts */
        struct half_host hosts[DISKS_HOSTS];
        uint64_t beat_ms;
        const char *culprit;       /* not NULL: nothing happens but this host's lasting fault */
        unsigned verdicts, placed; /* since that began; the second counts tasks */
    } unfit;
    struct {
        struct releases *judge; /* NULL in a seed whose stack is not protected */
        bool in_trials;
    } releases;
    struct {
        struct traffic traffic;                    /* the leader's */
        struct traffic_counts counts[DISKS_HOSTS]; /* since each host's last report */
        unsigned per_visit, noise_percent, turn;
        unsigned schema; /* the api's earlier releases fail every request */
        uint64_t due_ms;
    } visitors;
    struct {
        bool is_drawn, has_rebooted; /* the second: in the present turn */
        struct prng dice;
        struct id former; /* the last turn that has ended */
        uint64_t shutdown_ms;
    } patch;
    FILE *trace;
    struct mix_result result;
};

/* ---- life.c ---- */

unsigned life_roll(struct life *l, unsigned bound);
bool life_one_in(struct life *l, unsigned count);
/* Returns one of the texts that "|" separates. */
char *life_pick(struct life *l, const char *choices);
void life_tell(struct life *l, const char *format, ...) PRINTF(2, 3);
void life_break(struct life *l, const char *format, ...) PRINTF(2, 3);
bool life_is_broken(const struct life *l);
/* Tells whether what is applied now may have been decided before that time. */
bool life_may_predate(const struct life *l, uint64_t at_ms);
const Skep__Service *life_service(const struct life *l, const struct member *m);
struct member *life_member(struct life *l, const char *service_id);
struct member *life_any_member(struct life *l);
/* Returns the service's first task, or NULL; store_iter_next() returns the others. */
const Skep__Task *life_tasks(const struct life *l, const struct member *m, struct store_iter *it);
const Skep__ServiceSpec *life_spec_of(const struct life *l, const Skep__Task *t);
const char *life_host(unsigned number);
const Skep__Node *life_node(const struct life *l, unsigned host);

static inline bool is_wanted(const Skep__Task *t)
{
    return t->desired_state < TASK(SHUTDOWN);
}

static inline bool is_up(const Skep__Task *t)
{
    return is_wanted(t) && t->status->state == TASK(RUNNING) && !t->status->unready;
}

static inline unsigned host_of(const Skep__Task *t)
{
    return (unsigned)(t->node_id[1] - '0');
}

/* Returns a bit for the task's slot, or for its host if the service is global. */
static inline uint64_t place_of(const Skep__Task *t)
{
    return FLAG(t->slot != 0 ? t->slot : host_of(t));
}

static inline bool is_ready(const Skep__Node *node)
{
    return node != NULL && node->status->state == SKEP__NODE_STATE__NODE_READY;
}

static inline bool is_replicated(const Skep__ServiceSpec *spec)
{
    return spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED;
}

static inline Skep__UpdateStatus__State state_of(const Skep__Service *s)
{
    return s->update_status != NULL ? s->update_status->state : UPDATE(NONE);
}

/* An image's tag begins with the number of the release that brought it. */
static inline unsigned release_of(const Skep__ServiceSpec *spec)
{
    return (unsigned)strtoul(strchr(spec->task->container->image, ':') + 1, NULL, 10);
}

/* ---- what happens: stack.c, commands.c, faults.c, accident.c, remedies.c, calm.c ---- */

void mix_create_stack(struct life *l);
Skep__ServiceSpec *mix_copy_spec(struct life *l, const struct member *m);
/* Returns the service's spec for the current release. */
Skep__ServiceSpec *mix_next_spec(struct life *l, const struct member *m, bool good);
bool mix_are_related(const struct member *a, const struct member *b);
/* Tells whether m's hard affinities lead back to it. */
bool mix_is_in_cycle(const struct member *m);

void mix_command(struct life *l);
int mix_send(struct life *l, Skep__ServiceSpec *spec);
void mix_scale(struct life *l, struct member *m, uint64_t replicas);
void mix_command_volume(struct life *l);

/* Lets so many commands and faults happen, with pauses between them. */
void mix_disturb(struct life *l, unsigned steps);
void mix_change_leader(struct life *l);
void mix_end_faults(struct life *l);
void mix_fail_on_bad_secrets(struct life *l);

void mix_have_accidents(struct life *l);
void mix_follow_advice(struct life *l);
/* Sends one of the remedies that the problems have, if this seed follows them and there is one. */
bool mix_follow_remedy(struct life *l);

/* Ends the faults of a gentle seed, and waits for convergence without sending a spec. */
void mix_recover(struct life *l);
void mix_converge(struct life *l);
void mix_await_convergence(struct life *l);
bool mix_judges_leftovers(const struct life *l);
/* Lets time pass until no task or update has changed for a while. */
void mix_settle(struct life *l);

/* ---- rules; `from` is NULL for a new object ---- */

void mix_versions_service(struct life *l, struct member *m, const Skep__Service *from,
                          const Skep__Service *to);
void mix_versions_task(struct life *l, struct member *m, const Skep__Task *from,
                       const Skep__Task *to);
bool mix_version_has_failed(struct member *m, const Skep__ServiceSpec *spec);
void mix_versions_secret(struct life *l, const struct store_event *ev);
void mix_check_stop(struct life *l, const struct member *m, const Skep__Task *t);

/* Returns a bit for each host on which the service has a task, apart from t's slot. */
uint32_t mix_hosts_of(const struct life *l, const struct member *m, const Skep__Task *t);
/* Returns a bit for each host that takes new tasks. */
uint32_t mix_open_hosts(const struct life *l);
void mix_placement_task(struct life *l, struct member *m, const Skep__Task *from,
                        const Skep__Task *to);
void mix_placement_note(struct life *l);
void mix_try_strategies(struct life *l);

void mix_rebalance_task(struct life *l, struct member *m, const Skep__Task *created);
void mix_rebalance_check(struct life *l);
void mix_rebalance_until_rest(struct life *l);

void mix_runs_service(struct life *l, const Skep__Service *from, const Skep__Service *to);
void mix_runs_task(struct life *l, const Skep__Task *created);
void mix_runs_check(struct life *l);

void mix_routes_begin(struct life *l);
/* Draws whether the service has a route of its own, and to which port. */
void mix_draw_port(struct life *l, const struct member *m, Skep__ServiceSpec *spec);
/* Draws a second name, for which services compete. It replaces no task. */
void mix_draw_shared_name(struct life *l, Skep__ServiceSpec *spec);
bool mix_is_ordering(struct life *l, const struct member *m);
void mix_routes_event(struct life *l, const struct store_event *ev);
void mix_pass_weeks(struct life *l);

void mix_floating_begin(struct life *l);
void mix_floating_tick(struct life *l);
void mix_floating_event(struct life *l, const struct store_event *ev);
/* Lets time pass, and checks E1. Only at rest is the former holder's time over. */
void mix_floating_check(struct life *l, bool at_rest);
/* Moves the address among hosts with defects. It leaves a host away, so it ends the seed. */
void mix_floating_try(struct life *l);

void mix_mirror_begin(struct life *l, uint64_t seed);
/* Draws whether a service asks for a mirror. */
void mix_draw_mirror(struct life *l, const struct member *m, Skep__ServiceSpec *spec);
/* Returns any host, and more often one that holds a mirror. */
unsigned mix_draw_host(struct life *l);
/* Gives a command or causes a fault that concerns mirrors. */
void mix_mirror_disturb(struct life *l);
/* Causes and ends the mirrors' own faults. Returns when it has work again. */
uint64_t mix_mirror_tick(struct life *l);
/* Restores the mirrors of some hosts from snapshots. */
void mix_mirror_set_back(struct life *l);
void mix_mirror_calm(struct life *l);
/* Tells whether the service's mirror, or a move onto it or off it, is at work. */
bool mix_mirror_acts(struct life *l, const struct member *m);
/* Gives up the writes of a mirror whose only current copy is lost. */
void mix_mirror_follow_advice(struct life *l);
int mix_mirror_settled(struct life *l, struct err *e);

void mix_unfit_begin(struct life *l);
void mix_unfit_end(struct life *l);
/* Sends the heartbeats. Returns when the next ones are due. */
uint64_t mix_unfit_tick(struct life *l);
/* Breaks a host by half, or repairs it. */
void mix_unfit_disturb(struct life *l);
/* Repairs all hosts, and waits until they are fit. */
void mix_unfit_calm(struct life *l);
void mix_unfit_event(struct life *l, const struct store_event *ev);
void mix_unfit_check(struct life *l);
/* Gives a host of a converged cluster a lasting fault, and repairs it in the end. */
void mix_unfit_last(struct life *l);

void mix_releases_begin(struct life *l);
void mix_releases_protect(struct life *l);
void mix_releases_end(struct life *l);
void mix_releases_event(struct life *l, const struct store_event *ev);
/* Sends good and bad releases to a converged stack, and checks their verdicts. */
void mix_releases_try(struct life *l);
/* Sends and reports requests. Returns when the next ones are due. */
/* Returns the share of the requests that the service answers. */
double mix_share_served(struct life *l, const struct member *m);
uint64_t mix_visitors_tick(struct life *l);

void mix_backups_begin(struct life *l);
void mix_backups_command(struct life *l);
/* Turns the schedule off, and waits for the runs. */
void mix_backups_calm(struct life *l);
void mix_backups_repeat_restore(struct life *l, const Skep__Service *service);
void mix_backups_end(struct life *l);
bool mix_backups_concern(const struct life *l, const struct member *m, Skep__BackupRun__Type type);

/* Takes the next step of the present turn, or asks for one. */
void mix_patch_step(struct life *l);
/* Completes a shutdown that has begun. */
void mix_patch_power_off(struct life *l);
/* Tells whether the node has shut down in its turn, and is not back. */
bool mix_patch_waits_for(const struct life *l, const char *node_id);
void mix_patch_event(struct life *l, const struct store_event *ev);
/* Lets a host of a converged cluster stay away in its turn. Returns whether this seed does so. */
bool mix_patch_last(struct life *l);

void mix_plan_only(struct life *l, struct member *m);
void mix_plan_and_compare(struct life *l);
/* Asks what the node's loss would cause, and checks the answer. The seed's course stays the same.
 */
void mix_what_if(void *life, const char *node_id);

/* Lets a feature count for the time in which the leader reacts to it. */
void mix_note_moment(const struct life *l, struct member *m, enum mix_feature feature);
void mix_note_meetings(struct life *l);

#endif
