#include "managerd/model/backup_settings.h"

#include <string.h>

#include "common/message.h"
#include "common/text.h"
#include "managerd/model/schedule.h"
#include "managerd/store/levels.h"

enum { COMMAND_BYTES_MAX = 8192, VOLUMES_MAX = 256, KEEP_COUNT_MAX = 100000 };

const Skep__BackupRepository *backup_repository(const struct store *s)
{
    return (const Skep__BackupRepository *)store_first(s, SKEP__KIND__KIND_BACKUP_REPOSITORY);
}

/* The items of a run that was refused have its error too. */
void backup_forget_refusal(struct arena *a, Skep__BackupRepository *r)
{
    *r = *(Skep__BackupRepository *)message_clone_arena(a, &r->base);
    for (size_t i = 0; i < r->n_records; i++) {
        if (strcmp(r->records[i]->error, r->error) == 0)
            r->records[i]->error = (char *)protobuf_c_empty_string;
    }
    r->error = r->check_error = (char *)protobuf_c_empty_string;
}

const char *backup_written_address(const struct store *s)
{
    const Skep__BackupRepository *r = backup_repository(s);

    return r != NULL && r->access != NULL && !r->rehearsal ? r->access->repository : "";
}

bool backup_is_rehearsal(const struct store *s)
{
    const Skep__BackupRepository *repository = backup_repository(s);

    return repository != NULL && repository->rehearsal;
}

Skep__BackupClaim *backup_claim_of(struct arena *a, const struct store *s)
{
    const Skep__BackupRepository *repository = backup_repository(s);
    Skep__BackupClaim *claim = MESSAGE_NEW(a, backup_claim);

    if (repository != NULL && repository->claim != NULL)
        *claim = *repository->claim;
    else if (repository != NULL) /* a recovery by 0.4.0 has set this time */
        claim->inherits_until = repository->configured_at;
    claim->cluster_id = store_cluster(s)->id;
    claim->generation = store_cluster(s)->generation;
    return claim;
}

bool backup_has_manifests(const struct store *s)
{
    return level_of_cluster(s) >= LEVEL_6;
}

void backup_load_zone(const Skep__BackupRepository *repository, zone_load_fn *load,
                      struct zone *ret)
{
    struct err ignored = { 0 };

    if (load == NULL || load(repository->time_zone, ret, &ignored) < 0)
        memset(ret, 0, sizeof(*ret));
}

int64_t backup_next_ns(const char *schedule, const struct zone *zone, int64_t after_ns)
{
    struct err ignored = { 0 };
    struct cron_time next;
    struct cron cron;

    if (cron_parse(schedule, &cron, &ignored) < 0 ||
        !cron_after(&cron, zone, after_ns / TEXT_NS_PER_S, &next) ||
        next.utc_s > INT64_MAX / TEXT_NS_PER_S)
        return INT64_MAX;
    return next.utc_s * TEXT_NS_PER_S;
}

static int check_schedule(const char *schedule, struct err *e)
{
    const struct zone utc = { 0 };
    struct cron cron;

    if (schedule[0] == '\0' || strcmp(schedule, BACKUP_SCHEDULE_OFF) == 0)
        return 0;
    int rc = cron_parse(schedule, &cron, e);

    if (rc < 0)
        return err_wrap(e, rc, "backup schedule \"%.40s\"", schedule);
    if (backup_next_ns(schedule, &utc, 0) == INT64_MAX)
        return err_set(e, ERR_INVALID,
                       "backup schedule \"%.60s\" never runs: none of its months has that day; "
                       "change it, or use \"off\"",
                       schedule);
    return 0;
}

static bool read_keep_rule(const char *rule, struct keep_counts *counts)
{
    static const char *const names[KEEP_PERIODS] = { "last=",   "hourly=",  "daily=",
                                                     "weekly=", "monthly=", "yearly=" };

    for (size_t i = 0; i < KEEP_PERIODS; i++) {
        size_t size = strlen(names[i]);
        struct err ignored = { 0 };

        if (strncmp(rule, names[i], size) == 0 && counts->count[i] == 0)
            return rule[size] != '0' &&
                   text_parse_u64(rule + size, &counts->count[i], &ignored) == 0 &&
                   counts->count[i] <= KEEP_COUNT_MAX;
    }
    return false;
}

static int read_keep(const char *keep, struct keep_counts *counts, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };

    if (keep[0] == '\0' || strcmp(keep, BACKUP_KEEP_ALL) == 0)
        return 0;
    for (char *rest = arena_strdup(&a, keep); rest != NULL;) {
        const char *rule = strsep(&rest, ",");

        if (!read_keep_rule(rule, counts))
            return err_set(e, ERR_INVALID,
                           "--keep: \"%.30s\" is invalid; use \"all\", or name each of last, "
                           "hourly, daily, weekly, monthly and yearly at most once with a count "
                           "from 1 to %d, as in " BACKUP_KEEP_DEFAULT,
                           rule, KEEP_COUNT_MAX);
    }
    return 0;
}

struct keep_counts backup_keep_counts(const char *keep)
{
    struct keep_counts counts = { 0 };
    struct err ignored = { 0 };

    (void)read_keep(keep, &counts, &ignored);
    return counts;
}

int backup_check_settings(const struct core_env *env, const Skep__BackupRepository *repository,
                          struct err *e)
{
    Skep__Schedule schedule = SKEP__SCHEDULE__INIT;
    struct zone zone;
    int rc = check_schedule(repository->schedule, e);

    schedule.time_zone = repository->time_zone;
    if (rc == 0)
        rc = schedule_load_zone(env, &schedule, &zone, e);
    if (rc == 0)
        rc = read_keep(repository->keep, &(struct keep_counts){ 0 }, e);
    return rc;
}

int backup_check_spec(Skep__ServiceSpec *spec, struct err *e)
{
    const Skep__BackupSpec *b = spec->backup;

    if (b == NULL || skep__backup_spec__get_packed_size(b) == 0) {
        spec->backup = NULL;
        return 0;
    }
    if (strlen(b->before) > COMMAND_BYTES_MAX || strlen(b->dump) > COMMAND_BYTES_MAX ||
        strlen(b->check) > COMMAND_BYTES_MAX)
        return err_set(e, ERR_INVALID,
                       "backup: a command has at most %d bytes; put a longer one into a script",
                       COMMAND_BYTES_MAX);
    if (b->n_volumes > VOLUMES_MAX)
        return err_set(e, ERR_INVALID,
                       "backup: at most %d volumes can have their own schedule; use "
                       "--backup-schedule for the others",
                       VOLUMES_MAX);
    int rc = check_schedule(b->schedule, e);

    if (rc == 0)
        rc = check_schedule(b->drill, e);
    for (size_t i = 0; rc == 0 && i < b->n_volumes; i++) {
        const char *equals = strrchr(b->volumes[i], '=');

        if (equals == NULL || equals == b->volumes[i] || equals[1] == '\0')
            return err_set(e, ERR_INVALID,
                           "--backup-volume: \"%.60s\" is neither VOLUME=SCHEDULE nor VOLUME=off",
                           b->volumes[i]);
        rc = check_schedule(equals + 1, e);
    }
    return rc;
}
