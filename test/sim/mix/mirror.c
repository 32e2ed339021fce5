/* Lets the services with volumes ask for mirrors and give them up, causes the faults that only
 * mirrors notice, and checks M2. */
#include "common/model/mirror.h"
#include "managerd/mirrors/core/requests.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/volume_use.h"
#include "proto/volume_moves.pb-c.h"
#include "test/lib/spec_text.h"
#include "test/sim/cluster_accidents.h"
#include "test/sim/mix/life.h"

enum { DELAY_PPM_MAX = 700000, FAULT_PPM_MAX = 150000, FAULT_MS_MAX = 20000, SHUTDOWN_MS = 6000 };

void mix_mirror_begin(struct life *l, uint64_t seed)
{
    prng_init(&l->mirror.dice, seed ^ 0x3177);
    l->mirror.drbd = disks_use_mirrors(l->disks, seed);
    l->mirror.fault_ppm = life_one_in(l, 3) ? 0 : life_roll(l, FAULT_PPM_MAX);
    l->mirror.is_calm = true;
    drbd_set_delay(l->mirror.drbd, life_roll(l, DELAY_PPM_MAX));
}

static const Skep__Mirror *next_mirror(const struct life *l, const Skep__Mirror *after)
{
    return (const Skep__Mirror *)store_after(l->world.store, SKEP__KIND__KIND_MIRROR,
                                             after != NULL ? after->id : "");
}

/* ---- commands ---- */

static void ask(struct life *l, const struct member *m, Skep__ServiceSpec *spec, bool mirrored)
{
    spec->mirror = NULL;
    life_tell(l, "%s asks for %s mirror", m->name, mirrored ? "a" : "no");
    if (mirrored)
        spec_set_all(
            &spec->base, &l->arena,
            arena_printf(&l->arena, "mirror.size_bytes=%s %s",
                         life_pick(l, "1000000000|1000000000|2000000000"),
                         m->role != SHARD || life_one_in(l, 2) ? "mirror.name=" STACK_NAME : ""));
    if (m->role == DB && spec->task->container->n_mounts > 1)
        spec->task->container->mounts[1]->volume_unmirrored = mirrored && life_one_in(l, 4);
}

/* SOLO is left out: on a mirror its further replicas would share one volume. */
void mix_draw_mirror(struct life *l, const struct member *m, Skep__ServiceSpec *spec)
{
    if (l->mirror.drbd != NULL && m->role < SOLO && (m->id.s[0] == '\0' || life_one_in(l, 2)))
        ask(l, m, spec, !life_one_in(l, 4));
}

static void change_wish(struct life *l)
{
    bool mirrored = life_service(l, &l->members[DB])->spec->mirror == NULL || life_one_in(l, 4);

    for (const struct member *m = l->members; m < l->members + SOLO; m++) {
        if (life_service(l, m) == NULL)
            continue;
        Skep__ServiceSpec *spec = mix_copy_spec(l, m);

        ask(l, m, spec, mirrored);
        (void)mix_send(l, spec); /* any command may be refused */
    }
}

/* ---- faults ---- */

static unsigned draw_side(const struct life *l, struct prng *dice)
{
    const Skep__Mirror *m = mirrors_named(l->world.store, STACK_NAME);

    if (m == NULL || m->n_sides == 0 || prng_below(dice, 4) == 0)
        return (unsigned)prng_below(dice, DISKS_HOSTS);
    return (unsigned)(m->sides[prng_below(dice, m->n_sides)]->node_id[1] - '0');
}

unsigned mix_draw_host(struct life *l)
{
    return draw_side(l, &l->dice);
}

static void cause_fault(struct life *l)
{
    static const char *const faults[] = { "lose their link", "lose their link",
                                          "do not hear the leader", "cannot be unmounted" };
    struct prng *dice = &l->mirror.dice;
    unsigned host = draw_side(l, dice);
    uint64_t what = prng_below(dice, ARRAY_LEN(faults));
    uint64_t ms = 1 + prng_below(dice, prng_below(dice, 3) == 0 ? FAULT_MS_MAX : 1000);

    life_tell(l, "the mirrors of n%u %s for %" PRIu64 " ms", host, faults[what], ms);
    l->mirror.ends_ms[host] = l->world.now_ms + ms;
    l->disturbed_ms = l->world.now_ms;
    if (what < 2)
        disks_set_link(l->disks, life_host(host), false);
    else if (what == 2)
        disks_stall_mirrors(l->disks, life_host(host), true);
    else
        drbd_set_busy(l->mirror.drbd, host, true);
}

static void end_fault(struct life *l, unsigned host)
{
    l->mirror.ends_ms[host] = 0;
    disks_set_link(l->disks, life_host(host), true);
    disks_stall_mirrors(l->disks, life_host(host), false);
    drbd_set_busy(l->mirror.drbd, host, false);
    disks_set_pace(l->disks, life_host(host), DRBD_FAST);
}

static void reboot(struct life *l)
{
    const char *node = disks_node(l->disks, life_host(mix_draw_host(l)));

    if (!is_ready(store_node(l->world.store, node)) || !world_agent(&l->world, node)->connected)
        return;
    life_tell(l, "%s reboots", node);
    l->disturbed_ms = l->world.now_ms;
    disks_describe(l->disks, node, "shutting_down=true");
    world_node_shut_down(&l->world, node);
    world_run_ms(&l->world, life_roll(l, SHUTDOWN_MS));
    disks_power_off(l->disks, node);
    world_node_connect(&l->world, node, false);
    disks_describe(l->disks, node, "shutting_down=false");
    world_run_ms(&l->world, life_roll(l, SHUTDOWN_MS));
    world_node_connect(&l->world, node, true);
}

static void lose_host(struct life *l)
{
    const char *node = disks_node(l->disks, life_host(mix_draw_host(l)));

    life_tell(l, "%s dies", node);
    disks_power_off(l->disks, node);
    world_node_connect(&l->world, node, false);
}

static void hear_former_leader(struct life *l)
{
    unsigned host = mix_draw_host(l);

    life_tell(l, "n%u gets its mirrors from a deposed leader", host);
    drbd_replay(l->mirror.drbd, host);
}

static void spoil_block(struct life *l)
{
    Skep__VolumeVerifyRequest request = SKEP__VOLUME_VERIFY_REQUEST__INIT;
    const Skep__Volume *v = disks_claimed(l->disks, "data");
    unsigned host = mix_draw_host(l);
    struct sim_block *block = v != NULL ? drbd_block(l->mirror.drbd, host, v->mirror_id) : NULL;

    if (block == NULL)
        return;
    life_tell(l, "a block of n%u changes behind DRBD's back, and the copies are compared", host);
    block->content++;
    request.ref = arena_strdup(&l->arena, v->id);
    (void)world_change(&l->world, control_volume_verify, &request.base); /* it may be refused */
}

static void hold_disk(struct life *l)
{
    const unsigned host = mix_draw_host(l);
    const bool slow = life_one_in(l, 3);

    life_tell(l, "the mirrors' disk of n%u %s", host, slow ? "is slow" : "hangs");
    l->mirror.ends_ms[host] = l->world.now_ms + 1 + life_roll(l, 3 * FAULT_MS_MAX);
    l->disturbed_ms = l->world.now_ms;
    disks_set_pace(l->disks, life_host(host), slow ? DRBD_SLOW : DRBD_HANGS);
}

static void force_failover(struct life *l)
{
    Skep__VolumeFailoverRequest request = SKEP__VOLUME_FAILOVER_REQUEST__INIT;
    const Skep__Volume *v = disks_claimed(l->disks, "data");

    if (v == NULL || !mirror_is_meant(l->world.store, v, ""))
        return;
    life_tell(l, "force a failover of data");
    l->disturbed_ms = l->world.now_ms;
    request.ref = (char *)"data";
    request.force = true;
    (void)world_change(&l->world, control_volume_failover, &request.base);
}

static void set_back(struct life *l, unsigned host)
{
    const char *node = disks_node(l->disks, life_host(host));
    const bool resumed = life_one_in(l, 2);

    l->disturbed_ms = l->world.now_ms;
    disks_power_off(l->disks, node);
    size_t count = drbd_set_back(l->mirror.drbd, host, resumed ? DRBD_RESUMED : DRBD_BOOTED);

    life_tell(l, "%zu mirrors of %s are %s from a snapshot", count, node,
              resumed ? "resumed" : "booted");
    if (!resumed && life_one_in(l, 6))
        accident_join_again(l->disks, life_host(host), false); /* as a clone does */
    else
        world_node_connect(&l->world, node, true);
}

void mix_mirror_set_back(struct life *l)
{
    mix_disturb(l, life_roll(l, 4));
    for (size_t i = 0; i < DISKS_HOSTS; i++)
        drbd_take_snapshot(l->mirror.drbd, i);
    world_run_ms(&l->world, life_roll(l, FAULT_MS_MAX));
    for (unsigned left = 1 + life_roll(l, 3); left > 0 && !life_is_broken(l); left--) {
        mix_disturb(l, life_roll(l, 4));
        set_back(l, mix_draw_host(l));
    }
    mix_disturb(l, life_roll(l, 8));
    /* Backups wait for a mirror that nobody may use, so the operator does not put it off. */
    mix_mirror_calm(l);
    for (unsigned i = 0; i < DISKS_HOSTS; i++)
        world_node_connect(&l->world, disks_node(l->disks, life_host(i)), true);
    for (size_t left = store_count(l->world.store, SKEP__KIND__KIND_MIRROR); left > 0; left--) {
        world_run_ms(&l->world, FAULT_MS_MAX);
        mix_mirror_follow_advice(l);
    }
}

void mix_mirror_disturb(struct life *l)
{
    static void (*const acts[])(struct life *) = {
        change_wish, change_wish,        mix_command_volume, cause_fault, reboot,         reboot,
        lose_host,   hear_former_leader, spoil_block,        hold_disk,   force_failover,
    };

    acts[life_roll(l, ARRAY_LEN(acts))](l);
}

/* A fault is most likely to do harm while a mirror is changing. */
uint64_t mix_mirror_tick(struct life *l)
{
    uint64_t due_ms = CORE_NEVER;

    if (l->mirror.is_calm || l->mirror.drbd == NULL)
        return due_ms;
    if (drbd_is_busy(l->mirror.drbd) && prng_chance_ppm(&l->mirror.dice, l->mirror.fault_ppm))
        cause_fault(l);
    for (unsigned i = 0; i < DISKS_HOSTS; i++) {
        if (l->mirror.ends_ms[i] > l->world.now_ms)
            due_ms = MIN(due_ms, l->mirror.ends_ms[i]);
        else if (l->mirror.ends_ms[i] != 0)
            end_fault(l, i);
    }
    return due_ms;
}

void mix_mirror_calm(struct life *l)
{
    l->mirror.is_calm = true;
    for (unsigned i = 0; i < DISKS_HOSTS && l->mirror.drbd != NULL; i++)
        end_fault(l, i);
}

/* ---- rules ---- */

static enum mirror_safety safety_of(const struct store *s, const Skep__Mirror *m)
{
    const Skep__MirrorSide *standby = mirror_standby_side(m);

    return mirror_safety_of(m, store_node(s, m->active_node_id),
                            standby != NULL ? store_node(s, standby->node_id) : NULL);
}

bool mix_mirror_acts(struct life *l, const struct member *m)
{
    const Skep__Volume *v =
        l->mirror.drbd != NULL && m->role == DB ? disks_claimed(l->disks, "data") : NULL;
    const Skep__Mirror *mirror = v != NULL ? mirrors_get(l->world.store, v->mirror_id) : NULL;

    return (mirror != NULL && safety_of(l->world.store, mirror) != MIRROR_SAFE) ||
           (v != NULL && v->operation != NULL && v->operation->target_mirror_id[0] != '\0');
}

static const Skep__MirrorSide *choose_side(struct life *l, const Skep__Mirror *m)
{
    const Skep__MirrorSide *other = mirrors_fallback(l->world.store, m);

    return other != NULL && life_one_in(l, 2) ? other : mirror_active_side(m);
}

/* Restored managers take a deleted mirror's leftover disk for a mirror that lacks its current copy.
 * "Delete that folder and reboot" (docs/limits.md). */
static bool delete_leftovers(struct life *l, const char *mirror_id)
{
    const Skep__Mirror *m = mirrors_get(l->world.store, mirror_id);
    const bool waits = m != NULL && m->in_doubt;
    const bool is_lost = waits && mirrors_is_lost(l->world.store, m);
    bool found = false;

    for (unsigned i = 0; waits && i < DISKS_HOSTS; i++) {
        const char *node = disks_node(l->disks, life_host(i));

        if (!drbd_delete_leftover(l->mirror.drbd, i, mirror_id, is_lost))
            continue;
        life_tell(l, "delete the leftover disk on %s, and reboot it", node);
        l->disturbed_ms = l->world.now_ms;
        disks_power_off(l->disks, node);
        world_node_connect(&l->world, node, true);
        found = true;
    }
    return found;
}

/* Only the operator knows that a disk will not come back. */
static void give_up_host(struct life *l, const char *mirror_id)
{
    const char *advice = strstr(l->world.e.message, "run 'ctl node rm --force ");
    char host[64];

    if (advice == NULL || sscanf(advice, "run 'ctl node rm --force %63[^']", host) != 1 ||
        delete_leftovers(l, mirror_id) || drbd_has_all(l->mirror.drbd, mirror_id))
        return;
    life_tell(l, "remove %s, and let it join again", host);
    l->disturbed_ms = l->world.now_ms;
    accident_join_again(l->disks, host, false);
}

static bool status_says(struct life *l, const Skep__Mirror *m, const char *advice)
{
    const Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    const struct problem_facts facts = { .store = l->world.store,
                                         .now_ns = l->world.wall_ns,
                                         .health = &health };
    struct problems all = { 0 };
    bool found = false;

    problems_check(&all, &facts);
    for (size_t i = 0; i < all.list->n_open; i++)
        found |= strcmp(all.list->open[i]->id, m->id) == 0 &&
                 strstr(all.list->open[i]->detail, advice) != NULL;
    problems_deinit(&all);
    return found;
}

/* Restored managers know a lost mirror again that was pruned after their backup. They keep it while
 * a volume lists a copy on it, because its disk may only be unmounted. */
static bool prune_again(struct life *l, const Skep__Mirror *m)
{
    for (unsigned i = 0; i < DISKS_HOSTS; i++) {
        if (drbd_block(l->mirror.drbd, i, m->id) != NULL)
            return false;
    }
    if (!mix_judges_leftovers(l) || !status_says(l, m, "until 'ctl volume prune'"))
        return false;
    life_tell(l, "prune the volumes, for mirror %s", object_name(&m->base));
    disks_prune(l->disks);
    return true;
}

void mix_mirror_follow_advice(struct life *l)
{
    for (const Skep__Mirror *m = NULL; (m = next_mirror(l, m)) != NULL;) {
        const struct mirrors_volumes on = mirrors_volumes_of(&l->arena, l->world.store, m, false);
        const Skep__MirrorSide *active = mirror_active_side(m);
        const bool went_back = active != NULL && active->went_back != NULL;
        const bool has_no_copy = active != NULL && m->formatted && !m->in_doubt && !active->whole;

        if (m->in_doubt && mirrors_is_lost(l->world.store, m) &&
            ((status_says(l, m, "delete its leftover disk") &&
              delete_leftovers(l, id_from_str(m->id).s)) ||
             prune_again(l, m)))
            return; /* the store has changed */
        if ((on.count == 0 && !went_back && !has_no_copy &&
             !mirrors_may_hide_data(l->world.store, m)) ||
            safety_of(l->world.store, m) != MIRROR_UNAVAILABLE)
            continue;
        const char *ref = on.count > 0 ? volume_name(on.items[0]) : object_name(&m->base);
        const char *from = went_back ? choose_side(l, m)->hostname : "";

        life_tell(l, "fail mirror %s over", object_name(&m->base));
        const struct id id = id_from_str(m->id);

        l->world.e.message[0] = '\0';
        if (accident_fail_over(l->disks, arena_strdup(&l->arena, ref),
                               arena_strdup(&l->arena, from)) < 0)
            accident_follow_refusal(l->disks);
        give_up_host(l, id.s);
        return; /* time has passed */
    }
}

static int check_volume(const struct store *s, const Skep__Volume *v, struct err *e)
{
    const char *name = mirrors_name_of_volume(s, v);
    const Skep__Mirror *m = mirrors_named(s, name);

    if (!volume_settings_of(s, v).in_use ||
        (m != NULL ? strcmp(v->mirror_id, m->id) == 0 : name == NULL && v->mirror_id[0] == '\0'))
        return 0;
    return err_set(e, ERR_INTERNAL, "M2 volume: %s does not lie where its services ask: %s",
                   volume_name(v), v->mirror_error);
}

static bool is_asked_for(const struct life *l, const Skep__Mirror *mirror)
{
    for (const struct member *m = l->members; m < l->members + SOLO; m++) {
        const Skep__Service *s = life_service(l, m);

        if (s != NULL && mirrors_named(l->world.store, mirror_name_of_spec(s->spec)) == mirror)
            return true;
    }
    return false;
}

/* "A mirror is deleted with its last volume" (docs/reference/mirrors.md). Only the operator removes
 * a volume that was released after an accident, or what a restore has set aside. A copy without a
 * proof stays for a day. */
static bool has_kept_data(const struct life *l, const Skep__Mirror *m)
{
    const struct store *s = l->world.store;

    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_VOLUME); o != NULL;
         o = store_next(s, o)) {
        const Skep__Volume *v = (const Skep__Volume *)o;

        if (l->has_accident && v->n_claims == 0 && strcmp(v->mirror_id, m->id) == 0)
            return true;
        for (size_t i = 0; i < v->n_copies; i++) {
            if (strcmp(v->copies[i]->mirror_id, m->id) == 0 && !v->copies[i]->removing &&
                (v->copies[i]->role == SKEP__VOLUME_COPY__ROLE__SUPERSEDED ||
                 v->copies[i]->spared_until != 0))
                return true;
        }
    }
    return false;
}

/* "The replaced host keeps its copy until the new one is current" (docs/reference/mirrors.md),
 * which no copy of a lost mirror becomes. */
static bool keeps_replaced_copy(const struct life *l, const Skep__Mirror *m, unsigned host)
{
    return mirrors_is_lost(l->world.store, m) &&
           mirror_former_side_on(m, disks_node(l->disks, life_host(host))) != NULL &&
           drbd_block(l->mirror.drbd, host, m->id) != NULL;
}

static size_t count_disks(const struct life *l, unsigned host)
{
    const char *node = disks_node(l->disks, life_host(host));
    size_t disks = drbd_disk_count(l->mirror.drbd, host), sides = 0;

    for (const Skep__Mirror *m = NULL; (m = next_mirror(l, m)) != NULL;) {
        if (mirror_side_on(m, node) != NULL)
            sides++;
        else if (keeps_replaced_copy(l, m, host))
            disks--;
    }
    /* "A host that was removed with `--force`, or while it was down, keeps its copies"
     * (docs/how-to/rescue-a-mirror.md). After a restore, "a mirror's disk that the backup does not
     * know can stay on its host unused" (docs/limits.md). */
    return l->restored || strcmp(node, life_host(host)) != 0 ? MIN(disks, sides) : disks;
}

int mix_mirror_settled(struct life *l, struct err *e)
{
    const struct store *s = l->world.store;
    size_t disks = 0;
    int rc = 0;

    if (l->mirror.drbd == NULL)
        return 0;
    for (const Skep__Mirror *m = NULL; (m = next_mirror(l, m)) != NULL;) {
        if (is_asked_for(l, m) && (safety_of(s, m) != MIRROR_SAFE || mirror_holds_tasks(m)))
            return err_set(e, ERR_INTERNAL, "M2 copies: mirror %s ends as '%s'",
                           object_name(&m->base), mirror_safety_str(safety_of(s, m)));
        if (!is_asked_for(l, m) && mix_judges_leftovers(l) && !has_kept_data(l, m))
            return err_set(e, ERR_INTERNAL, "M2 unused: mirror %s stays", object_name(&m->base));
    }
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_VOLUME); o != NULL && rc == 0;
         o = store_next(s, o))
        rc = check_volume(s, (const Skep__Volume *)o, e);
    for (unsigned i = 0; i < DISKS_HOSTS; i++)
        disks += count_disks(l, i);
    /* A mirror that only a released volume keeps may still name a removed node. */
    for (const Skep__Mirror *m = NULL; (m = next_mirror(l, m)) != NULL;) {
        for (size_t i = 0; i < m->n_sides; i++)
            disks += store_node(s, m->sides[i]->node_id) == NULL;
    }
    if (rc == 0 && mix_judges_leftovers(l) && disks != 2 * store_count(s, SKEP__KIND__KIND_MIRROR))
        return err_set(e, ERR_INTERNAL, "M2 disks: the hosts keep %zu", disks);
    return rc;
}
