/* Runs the days and nights of one seed, and makes its clusters. */
#include "test/sim/mix/months.h"

#include <stdarg.h>

#include "common/assert.h"
#include "common/model/level.h"
#include "test/sim/cluster_internal.h"
#include "test/sim/cluster_trace.h"

enum { NIGHTS_MIN = 45, SETTLE_MS = 20 * 1000, RUN_MS_MAX = 600 * 1000 };

unsigned months_roll(struct months *m, unsigned bound)
{
    return (unsigned)prng_below(&m->dice, bound);
}

void months_tell(const struct site *s, const char *format, ...)
{
    va_list args;

    if (s->m->trace == NULL || s->m->result.broken[0] != '\0')
        return;
    va_start(args, format);
    fprintf(s->m->trace, "day %u, cluster %u == ", s->m->night, s->backups.number);
    (void)vfprintf(s->m->trace, format, args);
    fprintf(s->m->trace, "\n");
    va_end(args);
}

void months_break(struct months *m, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    if (m->result.broken[0] == '\0')
        (void)vsnprintf(m->result.broken, sizeof(m->result.broken), format, args);
    va_end(args);
}

/* ---- clusters ---- */

static void on_event(void *ctx, const struct store_event *ev)
{
    struct site *s = ctx;

    if (s->m->trace != NULL && s->m->result.broken[0] == '\0')
        cluster_trace_event(s->m->trace, &s->world, ev);
    problems_on_event(&s->problems, ev);
    sim_backups_on_event(&s->backups, ev);
}

static uint64_t after_tick(void *ctx)
{
    struct site *s = ctx;
    uint64_t due_ms = sim_backups_tick(&s->backups);
    const char *broken = disks_tick(s->disks);

    if (broken[0] != '\0')
        months_break(s->m, "%s", broken);
    return MIN(due_ms, disks_due_ms(s->disks));
}

/* No two clusters have a node's id in common, and some have other host names. */
static void renew_hosts(struct site *s, unsigned number)
{
    struct arena *a = &s->m->arena;
    bool keeps_names = number == 1 || months_roll(s->m, 2) == 0;

    for (struct disk_host *h = s->disks->hosts; h < s->disks->hosts + DISKS_HOSTS; h++) {
        const char *id = arena_printf(a, "%sof%u", h->name, number);

        world_node_remove(&s->world, h->agent->node_id);
        world_node_add(&s->world, id);
        h->agent = world_agent(&s->world, id);
        disks_describe(s->disks, id,
                       arena_printf(a, "hostname=%s host_id=%s", keeps_names ? h->name : id, id));
        disks_set_level(s->disks, id, LEVEL_NEWEST);
    }
}

static void set_fresh_policy(struct site *s)
{
    Skep__Cluster cluster = *store_cluster(s->world.store);
    Skep__ClusterSpec spec = *cluster.spec;

    spec.volume_policy = SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH;
    cluster.spec = &spec;
    store_tx_update(s->world.tx, &cluster.base, 0, 0);
    int rc = world_apply(&s->world, s->world.tx);

    ASSERT(rc == 0);
}

struct site *site_new(struct months *m)
{
    struct site *s = xcalloc(1, sizeof(*s));
    struct world *w = &s->world;
    const struct id id = id_from_prng(&m->dice);

    s->m = m;
    s->unmounted = NO_HOST;
    s->folder_host = "n1";
    world_init_as(w, prng_next(&m->dice), id.s);
    w->wall_ns = m->now_ns;
    world_raise_level(w, LEVEL_NEWEST);
    if (m->starts_fresh)
        set_fresh_policy(s);
    world_use_scheduler(w);
    world_use_mover(w);
    s->disks = disks_attach(w, prng_next(&m->dice));
    s->disks->data.trusting = true;
    disks_set_steps(s->disks, 1, 0);
    renew_hosts(s, ++m->site_count);
    sim_backups_init(&s->backups, s->disks);
    s->backups.repository = &m->repository;
    s->backups.number = m->site_count;
    s->backups.binds = s->binds;
    for (size_t d = 0; d < DATA_COUNT; d++)
        s->watches[d].name = months_data[d].name;
    w->watch = on_event;
    w->after_tick = after_tick;
    w->watch_ctx = s;
    return s;
}

void site_free(struct site *s)
{
    if (s == NULL)
        return;
    disks_detach(s->disks);
    world_deinit(&s->world);
    sim_backups_deinit(&s->backups);
    problems_deinit(&s->problems);
    free(s);
}

static void await_runs(struct site *s)
{
    for (uint64_t ms = 0; sim_backups_open(&s->backups) != NULL; ms += 1000) {
        world_run_ms(&s->world, 1000);
        if (ms > RUN_MS_MAX) {
            months_break(s->m, "K7: a run does not end");
            return;
        }
    }
}

void site_rest(struct site *s)
{
    await_runs(s);
    world_run_ms(&s->world, SETTLE_MS);
    await_runs(s);
}

void site_settle(struct site *s)
{
    site_rest(s);
    rules_observe(s, -1);
}

/* ---- days ---- */

/* A cluster is awake only around noon, when it makes up for the backup of the night. */
static void pass_night(struct site *s)
{
    site_work(s);
    s->world.now_ms += (uint64_t)(DAY_NS / TEXT_NS_PER_MS);
    /* A real clock that is set back never repeats a stored time to the nanosecond. */
    s->world.wall_ns = s->m->now_ns + s->wrong_days * DAY_NS + s->m->night;
    world_run_ms(&s->world, 1000);
    await_runs(s);
    rules_after_night(s);
    site_work(s);
}

static void begin(struct months *m, uint64_t seed)
{
    static const struct {
        const char *text;
        unsigned count;
    } keeps[] = { { "keep=", 17 },
                  { "keep=last=1", 1 },
                  { "keep=daily=2", 2 },
                  { "keep=daily=3,weekly=2", 5 },
                  { "keep=daily=2,monthly=2", 4 } };

    prng_init(&m->dice, seed ^ 0x3075);
    sim_repository_init(&m->repository, seed);
    m->now_ns = (INT64_C(20000) + months_roll(m, 365)) * DAY_NS + DAY_NS / 2;
    m->omitted_data = (uint32_t)prng_next(&m->dice) & ~(1U << DATA | 1U << UPLOADS | 1U << POSTS);
    m->omitted_acts = (uint32_t)prng_next(&m->dice);
    m->omitted_acts &= (uint32_t)prng_next(&m->dice);
    m->has_reader = months_roll(m, 2) == 0;
    m->starts_fresh = seed % 3 == 0;
    m->owner = site_new(m);
    unsigned keep = months_roll(m, ARRAY_LEN(keeps));

    m->keep_count = keeps[keep].count;
    months_tell(m->owner, "configure %s", keeps[keep].text);
    sim_backups_configure(&m->owner->backups, NULL, keeps[keep].text);
    site_deploy(m->owner, "shop", false);
    site_deploy(m->owner, "blog", false);
}

struct mix_result mix_run_months(uint64_t seed, FILE *trace)
{
    struct months m = { .trace = trace };

    begin(&m, seed);
    unsigned nights = NIGHTS_MIN + months_roll(&m, NIGHTS_MIN), calm = 2 + months_roll(&m, 6);

    while (m.night < nights && m.result.broken[0] == '\0') {
        m.night++;
        m.now_ns += DAY_NS;
        pass_night(m.owner);
        if (m.former != NULL)
            pass_night(m.former);
        for (unsigned odds = calm; m.night > 1 && months_roll(&m, odds) == 0; odds = 3)
            months_act(&m);
    }
    months_unearth(m.owner);
    m.result.store_hash = store_hash(m.owner->world.store);
    site_free(m.owner);
    site_free(m.former);
    sim_repository_deinit(&m.repository);
    arena_deinit(&m.arena);
    return m.result;
}
