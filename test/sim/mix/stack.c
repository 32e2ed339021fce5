/* Draws the services of a seed, and their good and bad versions. */
#include "common/assert.h"
#include "common/message.h"
#include "common/model/service.h"
#include "test/lib/spec_text.h"
#include "test/sim/mix/life.h"

#define MOUNT(n, name)                                                                             \
    " task.container.mounts[" #n "].type=VOLUME task.container.mounts[" #n "].target=/" #n         \
    " task.container.mounts[" #n "].source=" name

static const struct {
    const char *name;
    unsigned percent; /* of the seeds that have it */
    const char *always, *choices;
} roles[ROLES] = {
    [DB] = { "db", 80, MOUNT(0, "data"), "||volume_standby=20s" },
    [ARCHIVER] = { "archiver", 10, MOUNT(0, "wal"), "" },
    [SHARD] = { "shard", 12,
                "replicated.replicas=2 volume_standby=10s volume_failover_after=15s "
                "volume_policy=VOLUME_POLICY_FAILOVER" MOUNT(0, "shard{{.Task.Slot}}"),
                "" },
    [SOLO] = { "solo", 0, MOUNT(0, "solo"), "volume_standby=3s|volume_policy=VOLUME_POLICY_WAIT" },
    [MIGRATE] = { "migrate", 60, "task.restart.condition=RESTART_NONE",
                  "task.restart.may_exit=true|task.restart.may_exit=true|"
                  "replicated_job.total_completions=1" },
    [WEB] = { "web", 100, "", "|endpoint.ports[0].target_port=80" },
    [API] = { "api", 50, "", "|task.container.ready_check.tcp_port=80" },
    [LOGS] = { "logs", 20, "global=", "" },
    [REPORT] = { "report", 40, "replicated_job.max_concurrent=1",
                 "task.restart.condition=RESTART_NONE|task.restart.condition=RESTART_ON_FAILURE|"
                 "task.restart.condition=RESTART_ON_FAILURE task.restart.max_attempts=2" },
    [LONE] = { "lone", 30, "", "" },
};

/* Appends one of the choices to the prefix, and applies the result to the spec. */
static void draw(struct life *l, Skep__ServiceSpec *spec, const char *prefix, const char *choices)
{
    const char *choice = life_pick(l, choices);

    if (choice[0] == '\0')
        return;
    life_tell(l, "%s has %s%s", spec->annotations->name, prefix, choice);
    spec_set_all(&spec->base, &l->arena, arena_printf(&l->arena, "%s%s", prefix, choice));
}

static void draw_version(struct life *l, const struct member *m, Skep__ServiceSpec *spec, bool good)
{
    const char *image = life_one_in(l, 4) ? life_pick(l, "slow-2|stubborn-1") : "good";

    if (m->role == MIGRATE || m->role == REPORT)
        image = m->role == REPORT && !l->repaired
                    ? life_pick(l, "exit-1|exit-14|slow-3-exit-7|stubborn-6-exit-14")
                    : "exit-1";
    if (!good && !l->is_gentle)
        image = life_pick(l, m->role == REPORT ? "crash-1|fail|reject|misplaced"
                                               : "crash-1|fail|reject|misplaced|unready");
    spec->task->container->image = arena_printf(&l->arena, "%s:%u-%s", m->name, l->release, image);
    spec->task->placement->n_constraints = 0;
    if (strcmp(image, "misplaced") == 0)
        spec_set_all(&spec->base, &l->arena,
                     "task.placement.constraints[0].key=node.labels.zone "
                     "task.placement.constraints[0].value=mistyped");
    spec->task->container->n_secrets = 0;
    if (m->has_secret)
        spec_set(&spec->base, &l->arena, "task.container.secrets[0].secret_name=" SECRET_NAME);
}

Skep__ServiceSpec *mix_copy_spec(struct life *l, const struct member *m)
{
    return (Skep__ServiceSpec *)message_clone_arena(&l->arena, &life_service(l, m)->spec->base);
}

Skep__ServiceSpec *mix_next_spec(struct life *l, const struct member *m, bool good)
{
    Skep__ServiceSpec *spec = mix_copy_spec(l, m);

    ASSERT(l->release < RELEASES_MAX);
    draw_version(l, m, spec, good);
    if (spec->endpoint->n_ports > 0 && life_one_in(l, 3))
        spec->endpoint->ports[0]->published_port = 8000 + l->release;
    return spec;
}

static void draw_updates(struct life *l, struct member *m, Skep__ServiceSpec *spec)
{
    spec_set_all(&spec->base, &l->arena, "update.monitor=2s rollback.monitor=2s");
    draw(l, spec, "update.failure_action=FAILURE_",
         l->is_gentle ? "CONTINUE" : "PAUSE|PAUSE|PAUSE|ROLLBACK|ROLLBACK|CONTINUE");
    draw(l, spec, "rollback.failure_action=FAILURE_", l->is_gentle ? "CONTINUE" : "");
    draw(l, spec, "update.parallelism=", "0|1|1|2");
    draw(l, spec, "rollback.parallelism=", "0|1");
    draw(l, spec, "update.progress_deadline=", "|21s");
    if (m->role < WEB)
        return;
    m->starts_first = !life_one_in(l, 3);
    if (m->starts_first)
        draw(l, spec, "", "update.order=ORDER_START_FIRST rollback.order=ORDER_START_FIRST");
    draw(l, spec, "update.canary=", l->is_gentle ? "" : "|||1|1|2");
    if (m->role != LOGS)
        draw(l, spec, "replicated.replicas=", "1|2|2|3|3|4");
}

static void draw_schedule(struct life *l, Skep__ServiceSpec *spec)
{
    draw(l, spec, "schedule.overlap=", "SKIP|QUEUE|REPLACE|ALLOW");
    draw(l, spec, "schedule.missed=", "RUN_LAST|DROP");
    draw(l, spec, "schedule.deadline=", "|12s");
    spec->schedule->expression = arena_printf(&l->arena, "*/%d * * * * *", PERIOD_S);
    spec->schedule->history = RUNS_KEPT;
}

/* Returns one of the named services, or NULL if this seed lacks it. */
static struct member *draw_other(struct life *l, uint64_t cast, const char *names)
{
    const char *name = life_pick(l, names);

    for (enum role r = 0; r < ROLES; r++) {
        if ((cast & FLAG(r)) != 0 && strcmp(roles[r].name, name) == 0)
            return &l->members[r];
    }
    return NULL;
}

static void add_affinity(struct life *l, Skep__ServiceSpec *spec, const char *rule,
                         const struct member *other)
{
    if (other != NULL)
        draw(l, spec,
             arena_printf(&l->arena, "task.placement.affinities[%zu]=%s",
                          spec->task->placement->n_affinities, rule),
             other->name);
}

/* A service follows at most one other, so that the hard affinities can always be met. */
static void draw_placement(struct life *l, struct member *m, Skep__ServiceSpec *spec, uint64_t cast)
{
    static const char *const ring[ROLES] = {
        [WEB] = "api", [API] = "lone", [REPORT] = "|web", [LONE] = "web"
    };

    m->follows = draw_other(l, cast,
                            l->has_ring      ? ring[m->role]
                            : m->role == WEB ? "|||db|db|api"
                                             : "||||db|web|web|api");
    if (m->follows == NULL && m->role != REPORT && !l->is_gentle)
        m->avoids = draw_other(l, cast, "|||||db|web|api");
    add_affinity(l, spec, life_pick(l, "service==|service==|image=="), m->follows);
    m->has_soft_affinity = life_one_in(l, 5);
    if (m->has_soft_affinity) {
        const char *rule = life_pick(l, "service==~|service!=~|image==~|image!=~");
        const struct member *other = draw_other(l, cast, "db|web|api");

        add_affinity(l, spec, rule, other != m->follows && other != m->avoids ? other : NULL);
    }
    /* This one comes last, because the repair removes it. */
    add_affinity(l, spec, life_pick(l, "service!=|service!=|image!="), m->avoids);
    m->has_soft_rules = life_one_in(l, 2);
    if (!m->has_soft_rules)
        return;
    draw(l, spec, "task.placement.strategy=STRATEGY_", "|SPREAD|BINPACK|RANDOM");
    draw(l, spec, "task.placement.", "|max_replicas=8|preferences[0].descriptor=node.labels.zone");
    if (spec->task->placement->n_preferences > 0)
        draw(l, spec, "task.placement.preferences[1].descriptor=", "|engine.labels.rack");
    draw(l, spec,
         "task.placement.soft_constraints[0].weight=2 "
         "task.placement.soft_constraints[0].expression=node.labels.zone==",
         "||z|nowhere");
}

static void draw_dependency(struct life *l, struct member *m, Skep__ServiceSpec *spec,
                            uint64_t cast)
{
    m->needs = draw_other(l, cast,
                          m->role == MIGRATE ? "|db"
                          : m->role == WEB   ? "|db|shard|migrate|migrate|migrate"
                                             : "||db|migrate|web");
    /* Neither of two services could start if each waited for the other. */
    if (m->needs != NULL && m->needs->follows == m)
        m->needs = NULL;
    if (m->needs == NULL)
        return;
    draw(l, spec, "depends_on[0].service=", m->needs->name);
    draw(l, spec, "depends_on[0].condition=", m->needs->role == MIGRATE ? "COMPLETED" : "HEALTHY");
}

/* The rules then expect a rollback, unless the service also has an undeclared volume. */
static void share_files(struct life *l, struct member *m, Skep__ServiceSpec *spec)
{
    draw(l, spec, "task.container.mounts[0].volume_shared=", "true");
    draw(l, spec, "", "update.order=ORDER_START_FIRST rollback.order=ORDER_START_FIRST");
    m->has_volume = spec->task->container->n_mounts > 1;
    if (!m->has_volume)
        draw(l, spec, "replicated.replicas=", "1|1|2");
}

static void create(struct life *l, struct member *m, uint64_t cast)
{
    Skep__ServiceSpec *spec = spec_service(&l->arena, m->name, roles[m->role].always);

    spec_set(&spec->base, &l->arena, "task.placement.max_replicas=0");
    draw(l, spec, "", roles[m->role].choices);
    draw(l, spec, "task.restart.delay=", "2s|5s");
    if (m->role == DB && (cast & FLAG(ARCHIVER)) != 0)
        draw(l, spec, "volume_standby=8s", MOUNT(1, "wal"));
    if (m->role == REPORT)
        draw_schedule(l, spec);
    else if (!service_is_job(spec))
        draw_updates(l, m, spec);
    if (m->role == WEB || m->role == API || m->role == REPORT || (m->role == LONE && l->has_ring))
        draw_placement(l, m, spec, cast);
    if (m->role >= MIGRATE && m->role != LONE)
        draw_dependency(l, m, spec, cast);
    if (m->role != LONE)
        cluster_history_join(spec, &l->arena);
    if (l->releases.judge != NULL && (m->role == DB || m->role == API))
        spec_set(&spec->base, &l->arena, "task.container.command[0]=listen");
    m->has_volume = m->role < MIGRATE;
    if (m->role == DB && l->shares_files)
        share_files(l, m, spec);
    m->has_secret = life_one_in(l, 2);
    mix_draw_port(l, m, spec);
    mix_draw_mirror(l, m, spec);
    draw_version(l, m, spec, m->role < REPORT || !life_one_in(l, 4));
    if (world_service_create(&l->world, spec) < 0)
        life_break(l, "refused: %s", l->world.e.message);
}

void mix_create_stack(struct life *l)
{
    uint64_t cast = l->has_accident ? FLAG(DB) | FLAG(SOLO) : 0;

    for (enum role r = 0; r < ROLES; r++) {
        l->members[r].name = roles[r].name;
        l->members[r].role = r;
        if (life_roll(l, 100) < (l->has_accident && r < MIGRATE ? 50 : roles[r].percent))
            cast |= FLAG(r);
    }
    if (l->mirror.drbd != NULL)
        cast |= FLAG(DB);
    if (l->patch.is_drawn && prng_below(&l->patch.dice, 2) == 0)
        cast |= FLAG(SHARD);
    if (l->has_ring)
        cast |= FLAG(API) | FLAG(LONE);
    if (l->is_gentle)
        cast &= ~FLAG(MIGRATE); /* a migration that a fault has ended must be sent again */
    l->release = 1;
    l->intent = SENDS;
    if (world_secret_put(&l->world, SECRET_NAME, "good", STACK_NAME) < 0)
        life_break(l, "refused: %s", l->world.e.message);
    for (enum role r = 0; r < ROLES; r++) {
        if ((cast & FLAG(r)) != 0)
            create(l, &l->members[r], cast);
    }
    l->intent = BY_LEADER;
    world_run_ms(&l->world, !l->has_accident && life_one_in(l, 8) ? 500 : 10000);
}

static bool refers_to(const struct member *a, const struct member *b)
{
    return a->needs == b || a->follows == b || a->avoids == b ||
           (a->role == ARCHIVER && b->role == DB);
}

bool mix_is_in_cycle(const struct member *m)
{
    const struct member *other = m->follows;

    for (int steps = 0; steps < ROLES && other != NULL && other != m; steps++)
        other = other->follows;
    return other == m;
}

bool mix_are_related(const struct member *a, const struct member *b)
{
    return a == b || refers_to(a, b) || refers_to(b, a);
}
