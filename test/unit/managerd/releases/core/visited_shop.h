/* The judge with the real orchestrator, under visitors whose requests fail at the image "bad". */
#ifndef SKEP_TEST_UNIT_MANAGERD_RELEASES_CORE_VISITED_SHOP_H
#define SKEP_TEST_UNIT_MANAGERD_RELEASES_CORE_VISITED_SHOP_H

#include "common/model/compose_rules.h"
#include "common/model/service.h"
#include "common/model/task.h"
#include "managerd/model/protected.h"
#include "managerd/model/way_back.h"
#include "managerd/releases/core/look.h"
#include "managerd/store/revisions.h"
#include "managerd/store/secret_versions.h"
#include "test/lib/disks_rig.h"
#include "test/sim/cluster_files.h"
#include "test/sim/cluster_rules.h"

#define FIRST " update.order=ORDER_START_FIRST rollback.order=ORDER_START_FIRST"
#define WEB "https.routes[0]=a.test:80 replicated.replicas=2" FIRST
#define ONCE " task.restart.condition=RESTART_NONE task.restart.may_exit=true"
#define AFTER " depends_on[0].service=migrate depends_on[0].condition=COMPLETED"

static struct arena arena;
static struct traffic traffic;
static struct releases *judge;
static struct prng dice;
static uint64_t per_second, noise_percent, failed_seconds;
static const char *broken; /* images with this word fail too, as after a migration */

static inline void send(const char *name, const char *image, const char *more)
{
    Skep__ServiceSpec *spec =
        spec_service(&arena, name,
                     arena_printf(&arena,
                                  "annotations.labels[0].key=com.docker.stack.namespace "
                                  "annotations.labels[0].value=shop task.container.image=%s %s",
                                  image, more));
    int rc = world_service(w, name) != NULL ? world_service_deploy(w, spec)
                                            : world_service_create(w, spec);

    ck_assert_msg(rc == 0, "%s", w->e.message);
}

static inline uint64_t failing_percent(void)
{
    uint64_t all[2] = { 0 }, bad[2] = { 0 }; /* the second is for the last resort */
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(w->store, world_service(w, "web")->id, &it);
         t != NULL; t = store_iter_next(&it)) {
        if (!task_is_live(t) || !task_serves(t))
            continue;
        const bool aside = way_back_stands_by(w->store, store_service(w->store, t->service_id), t);
        const char *image = store_task_revision(w->store, t)->spec->task->container->image;

        all[aside]++;
        bad[aside] += strstr(image, "bad") != NULL || strstr(image, broken) != NULL;
    }
    const size_t i = all[0] == 0;

    return all[i] == 0 ? 100 : MAX(noise_percent, 100 * bad[i] / all[i]);
}

static inline void visit(int seconds)
{
    for (int i = 0; i < seconds; i++) {
        Skep__TrafficReportRequest report = SKEP__TRAFFIC_REPORT_REQUEST__INIT;
        struct traffic_counts c = { 0 };

        world_run_ms(w, 1000);
        for (uint64_t k = 0; k < per_second; k++)
            c.failures[0] += prng_below(&dice, 100) < failing_percent();
        c.served = per_second - c.failures[0];
        failed_seconds += c.failures[0] > 0;
        Skep__RouteCounts *counts = traffic_counts_pack(&arena, &c);

        counts->service_id = world_service(w, "web")->id;
        counts->route = (char *)"a.test";
        counts->age_ms = 999;
        report.id = w->now_ms;
        report.routes = &counts;
        report.n_routes = 1;
        (void)traffic_take(&traffic, w->store, "n0", &report, w->now_ms);
    }
}

static inline void protect(bool on)
{
    Skep__ProjectProtectRequest request = SKEP__PROJECT_PROTECT_REQUEST__INIT;

    request.name = (char *)"shop";
    request.protect = on;
    ck_assert_int_eq(world_change(w, control_project_protect, &request.base), 0);
}

static inline const Skep__Release *release(void)
{
    return protected_project(w->store, "shop")->release;
}

static inline void ends_as(Skep__Release__State state, const char *reason)
{
    visit(1);
    for (int i = 0; i < 400 && release_is_open(release()); i++)
        visit(1);
    ck_assert_msg(release()->state == state, "state %d: %s; %s", release()->state,
                  release()->reason, release()->n_notes > 0 ? release()->notes[0] : "");
    contains(release()->reason, reason);
}

static inline void await_rollback(void)
{
    for (int i = 0; i < 100 && (i == 0 || release()->state == RELEASE(WATCHED)); i++)
        visit(1);
    ck_assert_int_eq(release()->rollback, ROLLBACK(RETURNING));
}

static inline const char *last_note(void)
{
    return release()->n_notes > 0 ? release()->notes[release()->n_notes - 1] : "";
}

static inline void has_image(const char *name, const char *image)
{
    ck_assert_str_eq(world_service(w, name)->spec->task->container->image, image);
}

static inline void open_shop(void)
{
    setup();
    traffic_deinit(&traffic); /* a failed test leaves it */
    judge = releases_new();
    releases_use_traffic(judge, &traffic);
    world_add_core(w, &releases_ops, judge);
    prng_init(&dice, 7);
    per_second = 3;
    noise_percent = 0;
    broken = "bad";
    send("web", "web:1", WEB);
    send("worker", "worker:1", "");
    world_run_ms(w, 10000);
    protect(true);
    visit(20);
    failed_seconds = 0;
}

static inline void close_shop(void)
{
    teardown();
    releases_free(judge);
    traffic_deinit(&traffic);
    arena_deinit(&arena);
}

/* The verdict stays, as it does when healing is off, so the fault has no time. */
static inline void report_fault(const char *name)
{
    Skep__Node node = *store_node(w->store, disks_node(d, name));
    Skep__Fitness fitness = SKEP__FITNESS__INIT;

    fitness.fault = SKEP__HOST_CHECK__KIND__ENGINE;
    node.fitness = &fitness;
    store_tx_update(w->tx, &node.base, 0, 0);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
}

#endif
