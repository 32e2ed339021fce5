/* Simulates one stack that uses all features of the leader together, with an operator and with
 * faults. test/sim/README.md lists the rules. */
#ifndef SKEP_TEST_SIM_MIX_MIX_H
#define SKEP_TEST_SIM_MIX_MIX_H

#include <stdint.h>
#include <stdio.h>

/* Seeds above this one are joined: they draw each feature independently. The others keep their
 * draws, so that those which once failed remain tests. */
enum { MIX_FIXED_SEEDS = 100000 };
/* Every third seed above this one patches its hosts. The search draws its seeds there. */
#define MIX_PATCH_SEEDS UINT64_C(10000000000000000)

/* A feature counts while it acts on a service, not because a spec mentions it. */
enum mix_feature {
    MIX_UPDATE,
    MIX_FAILED_UPDATE,
    MIX_CANARY,
    MIX_ROLLBACK,
    MIX_DEPENDENCY,
    MIX_ROTATION,
    MIX_SCHEDULE,
    MIX_SCALING,
    MIX_STOP,
    MIX_DRAIN,
    MIX_AFFINITY,
    MIX_REBALANCING,
    MIX_VOLUME_MOVE,
    MIX_UNREADY,
    MIX_RESTART,
    MIX_LOST_HOST,
    MIX_NEW_LEADER,
    MIX_PLAN,
    MIX_CERTIFICATE,
    MIX_BACKUP,
    MIX_RESTORE,
    MIX_MIRROR,
    MIX_UNFIT, /* from here on, only joined seeds bring each together with all others */
    MIX_RELEASE,
    MIX_PROTECTION,
    MIX_FLOATING,
    MIX_PATCH, /* only above MIX_PATCH_SEEDS */
    MIX_FEATURES
};
extern const char *const mix_feature_names[MIX_FEATURES];

struct mix_result {
    char broken[400];           /* the first broken rule as "RULE: what", or "" */
    uint32_t met[MIX_FEATURES]; /* for each feature, a bit for each that it has met */
    uint32_t asked, compared;   /* answers of what-if */
    uint64_t store_hash;
};

/* Runs one seed. trace may be NULL. */
struct mix_result mix_run(uint64_t seed, FILE *trace);
/* Runs a seed as a project with dependencies, as mix_run() does with some. */
struct mix_result mix_run_dependents(uint64_t seed, FILE *trace);
/* Runs a seed with mirrors, as mix_run() does with some. */
struct mix_result mix_run_mirrors(uint64_t seed, FILE *trace);
/* Runs a seed with half-broken hosts, as mix_run() does with some. */
struct mix_result mix_run_unfit(uint64_t seed, FILE *trace);
/* Runs a seed with a protected stack, as mix_run() does with some joined ones. */
struct mix_result mix_run_releases(uint64_t seed, FILE *trace);
/* Runs a seed as months of backups, as mix_run() does with some. */
struct mix_result mix_run_months(uint64_t seed, FILE *trace);
/* Runs a seed as projects that share a database's folder, as mix_run() does with some. */
struct mix_result mix_run_writers(uint64_t seed, FILE *trace);

#endif
