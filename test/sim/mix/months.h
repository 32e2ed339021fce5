/* Simulates months of nightly backups, with accidents, on clusters that share one repository.
 * Declares what the files months*.c share. The rules K8 to K14 are in months_rules.c. */
#ifndef SKEP_TEST_SIM_MIX_MONTHS_H
#define SKEP_TEST_SIM_MIX_MONTHS_H

#include <string.h>

#include "common/text.h"
#include "managerd/health/core/problems/problems.h"
#include "test/sim/cluster_backups.h"
#include "test/sim/cluster_disks_internal.h"
#include "test/sim/mix/mix.h"

#define DAY_NS (24 * 3600 * TEXT_NS_PER_S)
#define WEB_SERVICE "shop_web"
#define READER_SERVICE "shop_audit"

enum datum_index { DATA, WAL, UPLOADS, POSTS, TABLES, SCRATCH, DATA_COUNT };
enum datum_kind { IN_VOLUME, IN_FOLDER, ONLY_DUMPED, IN_UNTIED_FOLDER };
enum {
    SITES_MAX = 8,
    NEW_BYTES = 20 << 10, /* what a program writes into an empty place */
    FULL_BYTES = 1 << 30,
    NO_HOST = DISKS_HOSTS,
};

/* One mount of one service. */
struct datum {
    const char *stack, *service;
    const char *name; /* a rename appends a number */
    enum datum_kind kind;
    size_t mount;
};
extern const struct datum months_data[DATA_COUNT];

/* What the operator of a cluster knows of a datum. */
struct watch {
    const char *name;
    const struct sim_snapshot *known; /* its last backup, or what was restored since */
    unsigned changes, lost_origin;    /* since the operator has last decided */
    bool must_warn;
    bool is_restored; /* and not backed up since */
};

/* What the rules know of a snapshot. */
struct note {
    int datum;        /* -1: the state, or a volume that its service has left behind */
    unsigned moment;  /* gives the true order */
    unsigned used_at; /* the moment of the last snapshot of this volume while it was in use */
    uint32_t seen_by; /* a bit for the cluster that wrote it, and for each descendant */
    unsigned gone_at; /* the moment of its removal, or 0 */
    /* A state also has these. */
    struct watch watches[DATA_COUNT];
    bool has_service[DATA_COUNT];
    const char *serving;
};

/* A cluster. */
struct site {
    struct months *m;
    struct world world;
    struct disks *disks;
    struct sim_backups backups;
    struct disk binds[DISKS_HOSTS], unmounted_binds;
    struct problems problems;
    struct watch watches[DATA_COUNT];
    const char *folder_host; /* the name in the web service's constraint */
    const char *serving;     /* the image that the web service has last run */
    unsigned unmounted;      /* a host, or NO_HOST */
    int wrong_days;          /* of its clock */
    bool is_unfinished;      /* its recovery has yet to be repeated */
};

struct months {
    struct prng dice;
    struct arena arena;
    struct sim_repository repository;
    struct site *owner, *former; /* former may be NULL */
    unsigned site_count, night, moment, release, renames, versions;
    unsigned keep_count, odd_nights; /* bound the number of backups */
    uint32_t omitted_data, omitted_acts;
    bool has_reader, was_taken_back;
    bool starts_fresh; /* a service gets a new volume in place of a lost one */
    int64_t now_ns;    /* the true time */
    FILE *trace;
    struct mix_result result;
};

/* ---- months.c ---- */

unsigned months_roll(struct months *m, unsigned bound);
void months_tell(const struct site *s, const char *format, ...) PRINTF(2, 3);
void months_break(struct months *m, const char *format, ...) PRINTF(2, 3);
struct site *site_new(struct months *m);
void site_free(struct site *s);
/* Lets time pass until runs have ended, and tasks have started. */
void site_rest(struct site *s);
/* Does that, and shows the rules the backups of that time. */
void site_settle(struct site *s);

/* ---- months_stacks.c ---- */

bool site_has(const struct site *s, enum datum_index d);
/* Returns the host on which the datum's service runs, or NO_HOST. */
unsigned site_host(const struct site *s, enum datum_index d);
/* Returns the data of a service that runs, or NULL. */
struct folder *site_folder(struct site *s, enum datum_index d);
/* Lets the services that run write. */
void site_work(struct site *s);
void site_deploy(struct site *s, const char *stack, bool migration_fails);
/* Removes the services, and if asked the volumes, whose names begin with `stack`. */
void site_remove(struct site *s, const char *stack, bool with_volumes);
/* Corrects the operator's files after services have come back from a backup. */
void site_read_specs(struct site *s);

/* ---- months_acts.c ---- */

void months_act(struct months *m);
/* Restores a stack from the last backup of some data, which may be long gone. */
void months_unearth(struct site *s);

/* ---- months_rules.c ---- */

/* A restore or recovery, and what was there before it. */
struct attempt {
    const char *stack; /* NULL: the whole cluster */
    int datum;         /* not -1: only this one is asked for */
    unsigned moment;   /* the newest that it may use */
    bool is_disturbed, continues, imports;
    bool names_run; /* it uses only the backup of that moment */
    struct payload before[DATA_COUNT];
    int rc;
};

bool site_sees(const struct site *s, const struct sim_snapshot *snapshot);
/* Returns the newest snapshot of a datum, or of the state for -1, or NULL. */
const struct sim_snapshot *site_newest(const struct site *s, int datum, unsigned moment);
/* Tells whether a snapshot is the last of data that is worth keeping. */
bool site_needs(const struct site *s, const struct sim_snapshot *snapshot);
bool site_warns(struct site *s, enum datum_index d);
/* Judges the snapshots that the cluster has added and removed since the last call. An operator has
 * asked to remove the former data of `asked`, unless that is -1. */
void rules_observe(struct site *s, int asked);
void rules_after_night(struct site *s);
void rules_after_attempt(struct site *s, const struct attempt *a);

#endif
