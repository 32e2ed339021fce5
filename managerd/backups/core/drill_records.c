#include "managerd/backups/core/drill_records.h"

#include "common/model/compose_rules.h"
#include "managerd/backups/core/restore_planner.h"
#include "managerd/store/each.h"

bool drill_concerns(const Skep__Service *service, const char *stack)
{
    return same(compose_label(service->spec, STACK_LABEL), stack) &&
           compose_label(service->spec, COMPOSE_LABEL_ONE_OFF) == NULL;
}

const Skep__Service *drill_first_service(const struct store *s, const char *stack)
{
    EACH_OBJECT (Skep__Service, service, s, SKEP__KIND__KIND_SERVICE) {
        if (drill_concerns(service, stack))
            return service;
    }
    return NULL;
}

const Skep__BackupDrill *drill_record(const Skep__BackupRepository *r, const char *stack,
                                      bool untried)
{
    for (size_t i = 0; i < r->n_drills; i++) {
        if (same(r->drills[i]->stack, stack) &&
            (r->drills[i]->outcome == DRILL_OUTCOME(UNTRIED)) == untried)
            return r->drills[i];
    }
    return NULL;
}

int64_t drill_due_ns(const struct store *s, const Skep__BackupDrill *verdict,
                     const struct zone *zone)
{
    int64_t due_ns = INT64_MAX;

    EACH_OBJECT (Skep__Service, service, s, SKEP__KIND__KIND_SERVICE) {
        const Skep__BackupSpec *b = service->spec->backup;

        if (verdict != NULL && b != NULL && drill_concerns(service, verdict->stack))
            due_ns = MIN(due_ns, backup_next_ns(b->drill, zone, verdict->ended_at));
    }
    return due_ns;
}

void drill_records_put(struct backup_pass *p, Skep__BackupDrill *drill)
{
    const Skep__BackupRepository old = *p->repository;

    p->repository->n_drills = 0;
    p->repository->drills = NULL;
    for (Skep__BackupDrill **d = old.drills; d < old.drills + old.n_drills; d++) {
        bool is_replaced =
            drill != NULL && same((*d)->stack, drill->stack) &&
            (drill->outcome != DRILL_OUTCOME(UNTRIED) || (*d)->outcome == DRILL_OUTCOME(UNTRIED));

        if (!is_replaced && drill_first_service(p->env->store, (*d)->stack) != NULL)
            LIST_ADD(p->arena, p->repository->n_drills, p->repository->drills, *d);
    }
    if (drill != NULL)
        LIST_ADD(p->arena, p->repository->n_drills, p->repository->drills, drill);
}

static void record_new_schedules(struct backup_pass *p)
{
    EACH_OBJECT (Skep__Service, service, p->env->store, SKEP__KIND__KIND_SERVICE) {
        const Skep__BackupSpec *b = service->spec->backup;
        const char *stack = compose_label(service->spec, STACK_LABEL);

        if (b == NULL || b->drill[0] == '\0' || same(b->drill, BACKUP_SCHEDULE_OFF) ||
            !drill_concerns(service, stack) || drill_record(p->repository, stack, false) != NULL)
            continue;
        Skep__BackupDrill *since = MESSAGE_NEW(p->arena, backup_drill);

        since->stack = (char *)stack;
        since->ended_at = p->env->wall_ns;
        drill_records_put(p, since);
    }
}

const char *drill_records_due(struct backup_pass *p)
{
    const int64_t now_ns = p->env->wall_ns;
    const char *first = NULL;
    int64_t first_ns = now_ns + 1;
    struct zone zone;

    drill_records_put(p, NULL);
    record_new_schedules(p);
    if (p->repository->n_drills == 0)
        return NULL;
    backup_load_zone(p->repository, p->env->load_zone, &zone);
    for (size_t i = 0; i < p->repository->n_drills; i++) {
        const char *stack = p->repository->drills[i]->stack;
        const Skep__BackupDrill *verdict = drill_record(p->repository, stack, false);
        const Skep__BackupDrill *untried = drill_record(p->repository, stack, true);
        int64_t due_ns = drill_due_ns(p->env->store, verdict, &zone);

        /* A time that a wrong clock has stored must not suspend the drills until it comes. */
        if (due_ns != INT64_MAX && verdict->ended_at > now_ns + 24 * HOUR_NS)
            due_ns = now_ns;
        if (untried != NULL && untried->ended_at < now_ns + HOUR_NS)
            due_ns = MAX(due_ns, untried->ended_at + HOUR_NS);
        if (due_ns < first_ns) {
            first = stack;
            first_ns = due_ns;
        }
    }
    return first;
}
