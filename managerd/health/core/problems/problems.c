#include "managerd/health/core/problems/problems.h"

#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "managerd/health/core/problems/scan.h"
#include "managerd/model/restores.h"
#include "managerd/model/route_pauses.h"

enum {
    OBJECTS_PER_PAUSE_MS = 20, /* a check of 100 000 objects is followed by 5 s without one */
    PAUSE_PER_CHECK_MS = 20,   /* a slow leader spends about 5 % of its time on checks */
    PAUSE_STRETCH_MAX = 4,     /* one stall must not leave the list outdated for long */
};

static const struct source {
    Skep__Kind kind;
    source_fn *find;
} sources[] = {
    { SKEP__KIND__KIND_CLUSTER, find_in_cluster },
    { SKEP__KIND__KIND_CLUSTER, find_in_credentials },
    { SKEP__KIND__KIND_CLUSTER, find_in_managers },
    { SKEP__KIND__KIND_CLUSTER, find_in_load },
    { SKEP__KIND__KIND_NODE, find_in_node },
    { SKEP__KIND__KIND_CLUSTER, find_in_heartbeats },
    { SKEP__KIND__KIND_NODE, find_in_fitness },
    { SKEP__KIND__KIND_CLUSTER, find_in_floating },
    { SKEP__KIND__KIND_NETWORK, find_in_network },
    { SKEP__KIND__KIND_VOLUME, find_in_volume },
    { SKEP__KIND__KIND_VOLUME, find_in_unmirrored },
    { SKEP__KIND__KIND_MIRROR, find_in_mirror },
    { SKEP__KIND__KIND_NODE, find_in_next_kernel },
    { SKEP__KIND__KIND_SERVICE, find_in_service },
    { SKEP__KIND__KIND_CLUSTER, find_in_task_faults },
    { SKEP__KIND__KIND_CLUSTER, find_in_routes },
    { SKEP__KIND__KIND_CLUSTER, find_in_dns },
    { SKEP__KIND__KIND_SERVICE, find_in_requests }, /* after the problems that may explain it */
    { SKEP__KIND__KIND_RECEIVER, find_in_receiver },
    { SKEP__KIND__KIND_CLUSTER, find_in_backups },
    { SKEP__KIND__KIND_BACKUP_RUN, find_in_restore },
    { SKEP__KIND__KIND_CLUSTER, find_in_outlooks },
    { SKEP__KIND__KIND_NODE, find_in_updates },
    { SKEP__KIND__KIND_SERVICE, find_in_image },
};

void problems_deinit(struct problems *p)
{
    services_unsettle(p);
    free(TAKE_PTR(p->list));
}

static void find_as_leader(struct scan *s)
{
    for (size_t i = 0; i < ARRAY_LEN(sources); i++) {
        for (const ProtobufCMessage *o = store_first(s->store, sources[i].kind); o != NULL;
             o = store_next(s->store, o)) {
            scan_subject(s, o);
            sources[i].find(s, o);
        }
    }
}

static void find_without_leader(struct scan *s)
{
    const struct few rest = { { "nodes", "services", "volumes" }, 3 };
    const Skep__Cluster *cluster = store_cluster(s->store);

    if (cluster != NULL)
        scan_subject(s, &cluster->base);
    Skep__Problem *p =
        scan_report(s, PROBLEM_NO_LEADER, "has no leader, so lost tasks are not replaced", "%s",
                    s->facts->no_leader);

    p->started_at = s->facts->no_leader_since_ns;
    find_in_managers(s, cluster);
    scan_unchecked(s, "These cannot be checked without a leader", &rest);
    find_leaderless_mirrors(s);
    s->list.frozen = true;
}

/* Gives the problems that go on their start. The timeline lacks those that are ordinary waits. */
static void carry_over(struct scan *s, const Skep__ProblemListResponse *before)
{
    for (size_t i = 0; i < before->n_open + before->n_upcoming; i++) {
        Skep__Problem *found = scan_find(s, problems_at(before, i));

        if (found != NULL && found->ended_at == 0)
            found->started_at = problems_at(before, i)->started_at;
    }
}

static int compare_subjects(const Skep__Problem *a, const Skep__Problem *b)
{
    int order = text_compare_natural(a->name, b->name);

    if (order == 0)
        order = strcmp(a->id, b->id);
    return order != 0 ? order : strcmp(a->code, b->code);
}

/* Every open problem is the first member of a finding. */
static int compare_open(const void *left, const void *right)
{
    const Skep__Problem *a = *(Skep__Problem *const *)left, *b = *(Skep__Problem *const *)right;
    int order = (int)b->severity - (int)a->severity;

    if (order == 0)
        order = (int)((const struct finding *)a)->code - (int)((const struct finding *)b)->code;
    return order != 0 ? order : compare_subjects(a, b);
}

static int compare_recent(const void *left, const void *right)
{
    const Skep__Problem *a = *(Skep__Problem *const *)left, *b = *(Skep__Problem *const *)right;

    if (a->ended_at != b->ended_at)
        return a->ended_at > b->ended_at ? -1 : 1;
    return compare_subjects(a, b);
}

static void make_list(struct scan *s, const Skep__ProblemListResponse *before)
{
    Skep__ProblemListResponse *list = &s->list;
    size_t at = 0;

    list->open = arena_array(s->arena, s->findings.count + 1, sizeof(Skep__Problem *));
    for (Skep__Problem *p = NULL; (p = map_each(&s->findings, &at)) != NULL;) {
        if (drill_owns(s->store, p->name)) /* the drill's verdict speaks for its copy */
            continue;
        if (p->ended_at == 0)
            list->open[list->n_open++] = p;
        else if (s->facts->timeline != NULL)
            past_record(s, p);
    }
    qsort(list->open, list->n_open, sizeof(Skep__Problem *), compare_open);
    for (; list->n_open > 0 && scan_code_of(list->open[list->n_open - 1]) >= PROBLEM_FIRST_UPCOMING;
         list->n_open--)
        list->n_upcoming = MIN(list->n_upcoming + 1, (size_t)PROBLEMS_UPCOMING_MAX);
    list->upcoming = list->open + list->n_open;
    if (list->n_open > PROBLEMS_OPEN_MAX)
        list->open_omitted = (uint32_t)(list->n_open - PROBLEMS_OPEN_MAX);
    list->n_open -= list->open_omitted;
    for (size_t i = 0; i < list->n_open + list->n_upcoming; i++) {
        Skep__Problem *p = problems_at(list, i);
        const Skep__TimelineEntry *e = past_latest(s, p);

        if (e != NULL && e->what->ended_at == 0 &&
            (p->started_at <= 0 || p->started_at > e->latest_at))
            p->started_at = e->latest_at;
    }
    if (before != NULL)
        carry_over(s, before);
    for (size_t i = 0; i < list->n_open + list->n_upcoming; i++) {
        Skep__Problem *p = problems_at(list, i);

        if (p->started_at <= 0 || p->started_at > s->now_ns)
            p->started_at = s->now_ns;
        if (s->facts->timeline != NULL)
            past_record(s, p);
    }
    if (s->facts->timeline == NULL)
        return;
    past_conclude(s);
    qsort(list->recent, list->n_recent, sizeof(Skep__Problem *), compare_recent);
    list->n_recent = MIN(list->n_recent, (size_t)PROBLEMS_RECENT_MAX);
}

void problems_check(struct problems *p, const struct problem_facts *facts)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    Skep__ProblemListResponse *before = p->list;
    struct scan s = { .arena = &arena,
                      .problems = p,
                      .facts = facts,
                      .store = facts->store,
                      .now_ns = facts->now_ns,
                      .id = "",
                      .name = "",
                      .list = SKEP__PROBLEM_LIST_RESPONSE__INIT };

    p->tasks_judged = 0;
    if (facts->no_leader != NULL)
        find_without_leader(&s);
    else
        find_as_leader(&s);
    make_list(&s, before);
    s.list.now = s.now_ns;
    s.list.n_route_pauses = route_pauses_list(&arena, s.store, &s.list.route_pauses);
    s.list.nodes = (uint32_t)store_count(s.store, SKEP__KIND__KIND_NODE);
    s.list.services = (uint32_t)store_count(s.store, SKEP__KIND__KIND_SERVICE);
    p->list = (Skep__ProblemListResponse *)message_clone(&s.list.base);
    free(before);
    map_deinit(&s.findings);
}

uint64_t problems_pause_ms(size_t objects, uint64_t took_ms)
{
    uint64_t usual_ms = objects / OBJECTS_PER_PAUSE_MS;
    uint64_t slow_ms = MIN(took_ms * PAUSE_PER_CHECK_MS, usual_ms * PAUSE_STRETCH_MAX);

    return MAX(usual_ms, slow_ms);
}
