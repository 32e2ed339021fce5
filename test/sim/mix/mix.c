/* Runs the phases of one seed, and shows every change to the rules. */
#include "common/model/level.h"
#include "test/sim/cluster_rules.h"
#include "test/sim/cluster_trace.h"
#include "test/sim/mix/life.h"

enum focus { ON_ALL, ON_MIRRORS, ON_UNFIT, ON_RELEASES };

struct features {
    bool mirrors, unfit, releases, floating, routes, backups, accident;
};

static void on_task(struct life *l, const Skep__Task *from, const Skep__Task *to)
{
    struct member *m = life_member(l, to->service_id);

    l->check_due |= from == NULL || from->desired_state != to->desired_state ||
                    from->status->state < TASK(ASSIGNED) || to->status->state >= TASK(RUNNING);
    l->addresses_due |= to->n_networks > (from != NULL ? from->n_networks : 0);
    if (m == NULL)
        return;
    mix_versions_task(l, m, from, to);
    mix_placement_task(l, m, from, to);
    if (from == NULL)
        mix_rebalance_task(l, m, to);
    if (from == NULL && m->role == REPORT)
        mix_runs_task(l, to);
    if (from == NULL && to->move != NULL && to->slot < SLOTS_MAX)
        m->moved_ms[to->slot] = l->world.now_ms;
    if (to->move != NULL && to->node_id[0] == '\0' && to->status->error[0] != '\0')
        m->refused_ms = l->world.now_ms;
    if (from != NULL && to->move != NULL && to->slot < SLOTS_MAX && from->node_id[0] == '\0' &&
        from->status->error[0] != '\0' && to->node_id[0] != '\0')
        m->placed_ms[to->slot] = l->world.now_ms;
    if (from != NULL && is_up(from) && to->desired_state == TASK(SHUTDOWN))
        mix_check_stop(l, m, to);
}

static void on_service(struct life *l, const Skep__Service *from, const Skep__Service *to)
{
    for (struct member *m = l->members; m < l->members + ROLES; m++) {
        if (strcmp(m->name, object_name(&to->base)) != 0)
            continue;
        m->id = id_from_str(to->id);
        mix_versions_service(l, m, from, to);
        if (m->role == REPORT && from != NULL)
            mix_runs_service(l, from, to);
    }
}

static void on_event(void *ctx, const struct store_event *ev)
{
    struct life *l = ctx;
    const struct world *w = &l->world;
    const void *from = ev->before, *to = ev->after;
    struct err e;

    problems_on_event(&l->problems, ev);
    if (life_is_broken(l))
        return;
    if (l->trace != NULL)
        cluster_trace_event(l->trace, w, ev);
    disks_on_event(l->disks, ev);
    sim_backups_on_event(&l->backups, ev);
    if (l->restored)
        return;
    if (l->checks_history)
        cluster_history_event(&l->history, ev);
    l->check_due |= ev->kind == SKEP__KIND__KIND_SERVICE || ev->kind == SKEP__KIND__KIND_NODE;
    l->files.operating = l->intent != BY_LEADER;
    if (ev->kind == SKEP__KIND__KIND_TASK && to != NULL)
        on_task(l, from, to);
    if (ev->kind == SKEP__KIND__KIND_SERVICE && to != NULL)
        on_service(l, from, to);
    if (ev->kind == SKEP__KIND__KIND_SECRET && to != NULL)
        mix_versions_secret(l, ev);
    mix_routes_event(l, ev);
    mix_floating_event(l, ev);
    mix_unfit_event(l, ev);
    mix_releases_event(l, ev);
    mix_patch_event(l, ev);
    if (cluster_rules_change(w, ev, &e) < 0 || cluster_rules_order(w, ev, &e) < 0 ||
        cluster_rules_canary(w, ev, &e) < 0 || cluster_rules_backoff(w, ev, &e) < 0 ||
        cluster_rules_stop(ev, &e) < 0 || cluster_rules_drain(w, ev, &e) < 0 ||
        cluster_files_change(&l->files, w->store, ev, &e) < 0)
        life_break(l, "%s", e.message);
}

static void after_transaction(void *ctx)
{
    struct life *l = ctx;
    struct err e;

    if (!l->check_due || l->restored || life_is_broken(l))
        return;
    if (cluster_rules_always(&l->world, &e) < 0 ||
        (l->addresses_due && cluster_rules_addresses(&l->world, &e) < 0) ||
        cluster_history_check(&l->history, l->world.store, &e) < 0)
        life_break(l, "%s", e.message);
    mix_placement_note(l);
    mix_rebalance_check(l);
    mix_runs_check(l);
    mix_unfit_check(l);
    l->check_due = l->addresses_due = false;
    l->meetings_due = true;
}

static uint64_t after_tick(void *ctx)
{
    struct life *l = ctx;
    uint64_t backups_ms = sim_backups_tick(&l->backups);
    const char *broken = disks_tick(l->disks);

    if (broken[0] != '\0')
        life_break(l, "%s", broken);
    if (l->ca.broken.code != 0 && !l->restored)
        life_break(l, "%s", l->ca.broken.message);
    mix_fail_on_bad_secrets(l);
    mix_floating_tick(l);
    uint64_t mirror_ms = mix_mirror_tick(l), beat_ms = mix_unfit_tick(l);
    uint64_t visit_ms = mix_visitors_tick(l);

    if (l->meetings_due)
        mix_note_meetings(l);
    l->meetings_due = false;
    uint64_t due_ms = MIN(backups_ms, mirror_ms);

    due_ms = MIN(due_ms, beat_ms);
    due_ms = MIN(due_ms, visit_ms);
    return MIN(due_ms, disks_due_ms(l->disks));
}

static struct features fixed_features(struct life *l, uint64_t seed, enum focus focus)
{
    struct features f = { .routes = seed % 3 == 1, .backups = seed % 4 == 2 };

    f.mirrors = focus == ON_MIRRORS || (focus == ON_UNFIT ? seed % 7 < 3 : seed % 7 == 5);
    f.accident = life_one_in(l, f.mirrors ? 3 : 12) && focus != ON_UNFIT;
    f.unfit = focus == ON_UNFIT || (seed % 11 == 4 && !f.accident);
    f.releases = focus == ON_RELEASES;
    f.floating = !f.releases && seed % 5 == 3;
    return f;
}

static struct features joined_features(struct life *l, enum focus focus)
{
    struct features f;

    f.mirrors = life_one_in(l, 4) || focus == ON_MIRRORS;
    f.unfit = life_one_in(l, 3) || focus == ON_UNFIT;
    f.releases = life_one_in(l, 3) || focus == ON_RELEASES;
    f.floating = life_one_in(l, 2);
    f.routes = life_one_in(l, 2);
    f.backups = life_one_in(l, 3);
    f.accident = life_one_in(l, 6);
    return f;
}

static void begin(struct life *l, uint64_t seed, enum focus focus)
{
    struct world *w = &l->world;

    prng_init(&l->dice, seed ^ 0x313c);
    world_init(w, seed);
    world_raise_level(w, LEVEL_NEWEST);
    world_use_allocator(w);
    world_use_scheduler(w);
    world_use_mover(w);
    l->disks = disks_attach(w, seed);
    for (unsigned i = 0; i < DISKS_HOSTS; i++) {
        world_node_label(w, life_host(i), "zone", life_pick(l, "x|y|z"));
        disks_describe(l->disks, life_host(i),
                       arena_printf(&l->arena,
                                    "engine.labels[0].key=rack engine.labels[0].value=%u",
                                    life_roll(l, 2)));
    }
    w->watch = on_event;
    w->check = after_transaction;
    w->after_tick = after_tick;
    w->before_loss = mix_what_if;
    w->watch_ctx = l;
    w->flight_ticks_max = life_one_in(l, 2) ? 0 : 1 + life_roll(l, 3);
    l->files.enabled = true;
    l->is_joined = seed > MIX_FIXED_SEEDS;
    /* The search draws seeds far above those of the gates. */
    l->follows_remedies =
        l->is_joined ? seed > 10 * MIX_FIXED_SEEDS && seed % 13 < 5 : seed % 13 == 6;
    l->shares_files = l->is_joined && seed % 11 == 9;
    l->patch.is_drawn = seed > MIX_PATCH_SEEDS && seed % 3 == 0;
    prng_init(&l->patch.dice, seed ^ 0x9a7c);
    const struct features f =
        l->is_joined ? joined_features(l, focus) : fixed_features(l, seed, focus);

    l->has_accident = f.accident;
    l->is_gentle = life_one_in(l, l->has_accident ? 2 : 6);
    l->has_ring = life_one_in(l, 16);
    l->checks_history = seed % 20 == 0; /* it packs every revision again and again */
    l->has_skew = life_one_in(l, 4);
    l->omitted = (uint32_t)prng_next(&l->dice);
    l->omitted &= (uint32_t)prng_next(&l->dice);
    if (f.routes)
        mix_routes_begin(l);
    if (f.backups)
        mix_backups_begin(l);
    if (f.releases)
        mix_releases_begin(l);
    if (f.floating)
        mix_floating_begin(l);
    if (f.mirrors)
        mix_mirror_begin(l, seed);
    if (f.unfit)
        mix_unfit_begin(l);
    life_tell(l, "a transaction takes up to %u ticks", w->flight_ticks_max);
}

/* These experiments need a cluster at rest, and are too slow for every seed. */
static void experiment(struct life *l)
{
    unsigned what = life_roll(l, 24);

    if (what >= 8 || l->has_accident || life_is_broken(l))
        return;
    (void)world_service_run(&l->world, l->members[REPORT].name, true); /* it may not exist */
    mix_settle(l);
    if (what < 4)
        mix_plan_and_compare(l);
    else if (what < 7)
        mix_rebalance_until_rest(l);
    else
        mix_try_strategies(l);
}

/* Each ending needs a converged stack, and may leave another, so a seed has only one. */
static void finish(struct life *l)
{
    if (mix_patch_last(l))
        return;
    if (l->releases.judge != NULL && (!l->is_joined || !life_one_in(l, 3)))
        mix_releases_try(l);
    else if (l->unfit.judge != NULL && (!l->is_joined || !life_one_in(l, 3)))
        mix_unfit_last(l);
    else
        experiment(l);
}

static struct mix_result run(uint64_t seed, enum focus focus, FILE *trace)
{
    CLEANUP_FREE struct life *l = xcalloc(1, sizeof(*l));

    l->trace = trace;
    begin(l, seed, focus);
    mix_create_stack(l);
    if (l->releases.judge != NULL)
        mix_releases_protect(l);
    if (l->has_accident)
        mix_have_accidents(l);
    else
        mix_disturb(l, 8 + life_roll(l, 24));
    for (int i = 0; l->follows_remedies && i < ROLES; i++) {
        world_run_ms(&l->world, 15 * 1000); /* lets updates fail */
        if (!mix_follow_remedy(l))
            break;
    }
    mix_floating_check(l, false);
    if (l->is_gentle)
        mix_recover(l);
    if (!life_is_broken(l))
        mix_converge(l);
    mix_backups_end(l);
    mix_floating_check(l, true);
    if (l->is_joined && seed % 2 == 0) /* few of a seed's own losses meet a cluster at rest */
        mix_what_if(l, life_node(l, seed / 2 % DISKS_HOSTS)->id);
    finish(l);
    mix_pass_weeks(l);
    mix_floating_try(l);
    l->result.store_hash = store_hash(l->world.store);
    disks_detach(l->disks);
    sim_ca_deinit(&l->ca);
    world_deinit(&l->world);
    mix_unfit_end(l);
    mix_releases_end(l);
    floating_free(l->floating.core);
    if (l->mirror.drbd != NULL)
        drbd_free(l->mirror.drbd);
    sim_backups_deinit(&l->backups);
    arena_deinit(&l->arena);
    return l->result;
}

struct mix_result mix_run(uint64_t seed, FILE *trace)
{
    if (seed % 25 == 19)
        return mix_run_writers(seed, trace);
    if (seed % 25 == 13)
        return mix_run_dependents(seed, trace);
    return seed % 25 == 7 ? mix_run_months(seed, trace) : run(seed, ON_ALL, trace);
}

struct mix_result mix_run_mirrors(uint64_t seed, FILE *trace)
{
    return run(seed, ON_MIRRORS, trace);
}

struct mix_result mix_run_unfit(uint64_t seed, FILE *trace)
{
    return run(seed, ON_UNFIT, trace);
}

struct mix_result mix_run_releases(uint64_t seed, FILE *trace)
{
    return run(seed, ON_RELEASES, trace);
}
