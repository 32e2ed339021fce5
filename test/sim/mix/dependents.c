/* Interrupts a Compose project whose programs end when their dependency is away, and which has no
 * restart policies. Checks P1: no container starts while its dependency is away; P2: all run again
 * without a command, and the migration has run once; P3: a drain stops for all volumes at once. */
#include "common/model/level.h"
#include "test/lib/spec_text.h"
#include "test/sim/cluster_trace.h"
#include "test/sim/mix/life.h"

#define VOLUME                                                                                     \
    " task.container.mounts[0].type=VOLUME task.container.mounts[0].target=/data"                  \
    " task.container.mounts[0].source="
#define NEEDS(name, condition) " depends_on[0].service=" name " depends_on[0].condition=" #condition

enum {
    IN_FLIGHT_MS = 1000, /* a start may have been decided so long before it happens */
    NOTICE_MS = 60 * 1000,
    RECOVER_MS = 150 * 1000,
};

static const struct {
    const char *name, *always, *choices;
    int needs; /* the index of the service without which it ends; -1: none */
} cast[] = {
    { "db", VOLUME "data", "", -1 },
    { "cache", VOLUME "wal", "", -1 },
    { "app", VOLUME "solo", NEEDS("db", HEALTHY) "|" NEEDS("migrate", COMPLETED), 0 },
    { "web", NEEDS("app", HEALTHY), "|replicated.replicas=2|update.order=ORDER_START_FIRST", 2 },
    { "worker", NEEDS("cache", HEALTHY),
      "|global=|task.restart.condition=RESTART_ANY task.restart.delay=5s", 1 },
};

struct story {
    struct life life;
    uint64_t ran_ms[ARRAY_LEN(cast)];      /* when each service last had a running container */
    uint64_t back_ms[ARRAY_LEN(cast)];     /* when it last got one after having none */
    uint64_t outlived_ms[ARRAY_LEN(cast)]; /* back_ms of its dependency, if a container saw that */
    uint64_t noticed_ms;                   /* when the managers learn of the last power cut */
    uint64_t first_hold_ms;                /* of the present drain; 0: none yet */
    bool only_drains;
};

static int index_of(const struct life *l, const struct world_container *c)
{
    const Skep__Task *t = store_task(l->world.store, c->task_id);

    for (int i = 0; t != NULL && i < (int)ARRAY_LEN(cast); i++) {
        if (strcmp(life_spec_of(l, t)->annotations->name, cast[i].name) == 0)
            return i;
    }
    return -1;
}

/* "If a dependency has a mirror, the task skips the default restart delay when that is back", also
 * if it fails "up to a minute later" (docs/reference/services.md). It then starts before the
 * managers can know of a second power cut. */
static bool skips_delay(const struct story *s, int i)
{
    uint64_t now_ms = s->life.world.now_ms;

    return s->life.mirror.drbd != NULL && now_ms <= s->noticed_ms + IN_FLIGHT_MS &&
           s->outlived_ms[i] != 0 && now_ms <= s->outlived_ms[i] + NOTICE_MS + IN_FLIGHT_MS;
}

static void note_running(struct story *s, int i, const struct world_container *c)
{
    uint64_t now_ms = s->life.world.now_ms;

    if (s->ran_ms[i] + WORLD_TICK_MS < now_ms)
        s->back_ms[i] = now_ms;
    s->ran_ms[i] = now_ms;
    if (cast[i].needs >= 0 && c->since_ms < s->back_ms[cast[i].needs])
        s->outlived_ms[i] = s->back_ms[cast[i].needs];
}

static void run_program(struct story *s, const struct world_container *c)
{
    struct life *l = &s->life;
    int i = c->state == TASK(STARTING) || c->state == TASK(RUNNING) ? index_of(l, c) : -1;

    if (i >= 0 && c->state == TASK(RUNNING))
        note_running(s, i, c);
    if (i < 0 || cast[i].needs < 0 || s->ran_ms[cast[i].needs] + IN_FLIGHT_MS >= l->world.now_ms)
        return;
    /* "The wait ends after five minutes" (docs/reference/services.md). */
    if (c->state == TASK(STARTING) && c->since_ms + WORLD_TICK_MS >= l->world.now_ms &&
        s->ran_ms[cast[i].needs] + UINT64_C(300) * 1000 > l->world.now_ms && !skips_delay(s, i))
        life_break(l, "P1: %s starts without %s", cast[i].name, cast[cast[i].needs].name);
    if (life_one_in(l, 20))
        (void)world_task_end(&l->world, c->task_id, TASK(FAILED)); /* it has not ended yet */
}

static uint64_t after_tick(void *ctx)
{
    struct story *s = ctx;
    struct life *l = &s->life;
    const struct world *w = &l->world;
    const char *broken = disks_tick(l->disks);

    (void)sim_backups_tick(&l->backups); /* no tick is skipped */
    if (broken[0] != '\0')
        life_break(l, "%s", broken);
    for (const struct world_agent *a = w->agents; a < w->agents + w->agent_count; a++) {
        for (size_t i = 0; i < a->container_count; i++)
            run_program(s, &a->containers[i]);
    }
    return 0;
}

static bool holds_tasks(const ProtobufCMessage *o)
{
    const Skep__Volume *v = (const Skep__Volume *)o;

    return v != NULL && v->operation != NULL && v->operation->holds_tasks;
}

static void on_event(void *ctx, const struct store_event *ev)
{
    struct story *s = ctx;
    struct life *l = &s->life;

    if (l->trace != NULL && !life_is_broken(l))
        cluster_trace_event(l->trace, &l->world, ev);
    disks_on_event(l->disks, ev);
    sim_backups_on_event(&l->backups, ev);
    if (!s->only_drains || ev->kind != SKEP__KIND__KIND_VOLUME || holds_tasks(ev->before) ||
        !holds_tasks(ev->after))
        return;
    if (s->first_hold_ms == 0)
        s->first_hold_ms = l->world.now_ms;
    if (l->world.now_ms > s->first_hold_ms + IN_FLIGHT_MS)
        life_break(l, "P3: the drain stops the project again for %s", object_name(ev->after));
}

static void create(struct life *l, const char *name, const char *image, const char *settings)
{
    const char *text = arena_printf(
        &l->arena,
        SPEC_OF_PROJECT "task.container.image=%s:1-%s task.restart.condition=RESTART_NONE "
                        "task.restart.may_exit=true %s %s",
        name, image, settings,
        l->mirror.drbd != NULL && strstr(settings, VOLUME) != NULL
            ? "mirror.size_bytes=1000000000 mirror.name=shop"
            : "");

    life_tell(l, "%s has %s", name, text);
    if (world_service_create(&l->world, spec_service(&l->arena, name, text)) < 0)
        life_break(l, "refused: %s", l->world.e.message);
}

/* Returns a service that lacks a running task or is still changing, or NULL. */
static const char *unsettled(const struct life *l)
{
    struct store_iter it;

    for (size_t i = 0; i < ARRAY_LEN(cast); i++) {
        const Skep__Service *service = world_service(&l->world, cast[i].name);
        uint64_t count = 0;

        for (const Skep__Task *t = store_service_tasks(l->world.store, service->id, &it); t != NULL;
             t = store_iter_next(&it)) {
            if (is_wanted(t) && !(is_up(t) && (mix_open_hosts(l) & FLAG(host_of(t))) != 0))
                return cast[i].name;
            count += is_wanted(t);
        }
        if (count != (is_replicated(service->spec)
                          ? service->spec->replicated->replicas
                          : (uint64_t)__builtin_popcount(mix_open_hosts(l))))
            return cast[i].name;
    }
    return sim_backups_open(&l->backups) != NULL ? "the backup's run" : NULL;
}

static void await_recovery(struct life *l)
{
    uint64_t end_ms = l->world.now_ms + RECOVER_MS;

    world_run_ms(&l->world, 10 * 1000);
    while (unsettled(l) != NULL && l->world.now_ms < end_ms)
        world_run_ms(&l->world, 1000);
    if (unsettled(l) != NULL)
        life_break(l, "P2: %s does not recover", unsettled(l));
}

static void restart_host(struct story *s, const char *node, bool is_planned)
{
    struct life *l = &s->life;

    if (is_planned) {
        disks_describe(l->disks, node, "shutting_down=true");
        world_node_shut_down(&l->world, node);
        world_run_ms(&l->world, life_roll(l, 6000));
    }
    disks_power_off(l->disks, node);
    if (!is_planned) { /* the programs notice it first */
        s->noticed_ms = l->world.now_ms + life_roll(l, 4000);
        world_run_ms(&l->world, s->noticed_ms - l->world.now_ms);
    }
    world_node_connect(&l->world, node, false);
    disks_describe(l->disks, node, "shutting_down=false");
    world_run_ms(&l->world, life_roll(l, 40 * 1000));
    world_node_connect(&l->world, node, true);
}

static void interrupt(struct story *s)
{
    struct life *l = &s->life;
    const char *volume = life_pick(l, "data|data|wal|solo");
    const char *node = arena_strdup(&l->arena, disks_claimed(l->disks, volume)->holder->node_id);
    const char *act = life_pick(l, "drain|drain|reboot|power cut|move|restore");

    life_tell(l, "%s: %s on %s", act, volume, node);
    s->only_drains = strcmp(act, "drain") == 0;
    s->first_hold_ms = 0;
    if (s->only_drains)
        world_node_availability(&l->world, node, AVAILABILITY(DRAIN));
    else if (strcmp(act, "move") == 0) /* the target may be the holder, which is refused */
        (void)disks_move(l->disks, volume, life_host(life_roll(l, DISKS_HOSTS)));
    else if (strcmp(act, "restore") == 0 && sim_backups_restore(&l->backups, volume) < 0)
        life_tell(l, "refused: %s", l->world.e.message);
    else if (strcmp(act, "restore") != 0)
        restart_host(s, node, strcmp(act, "reboot") == 0);
    if (!s->only_drains && life_one_in(l, 4)) {
        world_run_ms(&l->world, life_roll(l, 5000));
        disks_change_leader(l->disks);
    }
    await_recovery(l);
    world_node_availability(&l->world, node, AVAILABILITY(ACTIVE));
    await_recovery(l);
}

static void begin(struct story *s, uint64_t seed)
{
    struct life *l = &s->life;
    struct world *w = &l->world;

    prng_init(&l->dice, seed ^ 0xde9e);
    world_init(w, seed);
    world_raise_level(w, LEVEL_NEWEST);
    world_use_scheduler(w);
    world_use_mover(w);
    l->disks = disks_attach(w, seed);
    w->watch = on_event;
    w->after_tick = after_tick;
    w->before_loss = mix_what_if; /* a story begins with its life */
    w->watch_ctx = s;
    w->flight_ticks_max = life_roll(l, 2);
    sim_backups_init(&l->backups, l->disks);
    sim_backups_configure(&l->backups, "off", "");
    if (life_one_in(l, 3))
        l->mirror.drbd = disks_use_mirrors(l->disks, seed);
    disks_set_steps(l->disks, 30, 0);
}

struct mix_result mix_run_dependents(uint64_t seed, FILE *trace)
{
    CLEANUP_FREE struct story *s = xcalloc(1, sizeof(*s));
    struct life *l = &s->life;

    l->trace = trace;
    begin(s, seed);
    create(l, "migrate", "exit-1", NEEDS("db", HEALTHY));
    for (size_t i = 0; i < ARRAY_LEN(cast); i++) {
        const char *image = life_pick(l, "good|warm-3|warm-8|slow-2");

        create(l, cast[i].name, image,
               arena_printf(&l->arena, "%s %s", cast[i].always, life_pick(l, cast[i].choices)));
    }
    await_recovery(l);
    if (sim_backups_request(&l->backups, "type=BACKUP") < 0)
        life_break(l, "refused: %s", l->world.e.message);
    await_recovery(l);
    for (int i = 0; i < 3 && !life_is_broken(l); i++)
        interrupt(s);
    if (store_service_task_count(l->world.store, world_service(&l->world, "migrate")->id) != 1)
        life_break(l, "P2: the migration has run again");
    l->result.store_hash = store_hash(l->world.store);
    disks_detach(l->disks);
    world_deinit(&l->world);
    if (l->mirror.drbd != NULL)
        drbd_free(l->mirror.drbd);
    sim_backups_deinit(&l->backups);
    arena_deinit(&l->arena);
    return l->result;
}
