/* Makes hosts, containers and leaders fail between the operator's commands. */
#include "test/sim/mix/life.h"

static void fail_host(struct life *l)
{
    const char *node = disks_node(l->disks, life_host(mix_draw_host(l)));
    const char *how =
        life_pick(l, "dies|is cut off|dies unnoticed|is silent|restarts agentd|is full");

    life_tell(l, "%s %s", node, how);
    if (strncmp(how, "dies", 4) == 0)
        disks_power_off(l->disks, node);
    if (strcmp(how, "dies") == 0 || strcmp(how, "is cut off") == 0)
        world_node_connect(&l->world, node, false);
    if (strcmp(how, "is silent") == 0 && is_ready(store_node(l->world.store, node))) {
        world_node_silence(&l->world, node);
        world_node_disconnect(&l->world, node);
    }
    if (strcmp(how, "restarts agentd") == 0)
        disks_restart_agent(l->disks, node);
    disks_set_full(l->disks, node, strcmp(how, "is full") == 0);
}

static void connect_hosts(struct life *l)
{
    for (unsigned i = 0; i < DISKS_HOSTS; i++) {
        const char *node = disks_node(l->disks, life_host(i));

        if (!world_agent(&l->world, node)->connected)
            world_node_connect(&l->world, node, true);
    }
}

static void fail_container(struct life *l)
{
    const struct world_agent *a =
        world_agent(&l->world, life_node(l, life_roll(l, DISKS_HOSTS))->id);

    for (size_t i = 0; i < a->container_count; i++) {
        struct world_container *c = &a->containers[i];

        if (c->state != TASK(RUNNING) || life_one_in(l, 2))
            continue;
        life_tell(l, "task %.6s has trouble", c->task_id);
        if (life_one_in(l, 4))
            c->unready = !c->unready;
        else
            (void)world_task_end(&l->world, c->task_id, TASK(FAILED)); /* it runs */
    }
}

void mix_change_leader(struct life *l)
{
    int64_t step_s = l->has_skew ? (int64_t)life_roll(l, 21) - 10 : 0;

    if (l->has_skew && !l->repaired && life_one_in(l, 5))
        step_s = life_roll(l, 100000); /* all managers were down */
    life_tell(l, "another manager leads, with a clock that is %" PRId64 " s ahead", step_s);
    l->world.wall_ns += step_s * TEXT_NS_PER_S;
    l->world.ages_lie |= step_s != 0;
    for (struct member *m = l->members; m < l->members + ROLES; m++) {
        mix_note_moment(l, m, MIX_NEW_LEADER);
        if (mix_is_ordering(l, m))
            mix_note_moment(l, m, MIX_CERTIFICATE);
    }
    for (unsigned i = 0; i < DISKS_HOSTS; i++)
        l->unfit.hosts[i].health = NULL;
    traffic_deinit(&l->visitors.traffic);
    disks_change_leader(l->disks);
}

static void drop_transactions(struct life *l)
{
    life_tell(l, "the transactions under way are lost");
    world_drop_flight(&l->world);
}

/* An order and a move of the floating address are too short to meet rare features by chance. */
static void seize_moment(struct life *l)
{
    struct member *web = &l->members[WEB];

    if (!mix_is_ordering(l, web) && l->world.now_ms >= web->until_ms[MIX_FLOATING])
        return;
    const unsigned what = life_roll(l, 4);

    if (what == 0) {
        mix_plan_only(l, web);
    } else if (what == 1) {
        fail_host(l);
    } else if (l->backups.core != NULL && !l->has_accident) {
        life_tell(l, "backup restore data");
        (void)sim_backups_restore(&l->backups, "data"); /* any command may be refused */
    }
}

void mix_disturb(struct life *l, unsigned steps)
{
    static void (*const faults[])(struct life *) = {
        fail_host,      fail_host,         connect_hosts,     connect_hosts,     fail_container,
        fail_container, mix_change_leader, mix_change_leader, drop_transactions,
    };
    unsigned fault_percent = 20 * life_roll(l, 4), step_ticks = 1 + life_roll(l, 12);

    disks_set_steps(l->disks, step_ticks, life_roll(l, 100000));
    l->mirror.is_calm = false;
    for (; steps > 0 && !life_is_broken(l); steps--) {
        if (l->is_joined)
            seize_moment(l);
        if (l->patch.is_drawn)
            mix_patch_step(l);
        if (l->mirror.drbd != NULL && life_one_in(l, 4))
            mix_mirror_disturb(l);
        else if (l->unfit.judge != NULL && life_one_in(l, 5))
            mix_unfit_disturb(l);
        else if (life_roll(l, 100) < fault_percent)
            faults[life_roll(l, ARRAY_LEN(faults))](l);
        else if (l->has_accident && !life_one_in(l, 3))
            mix_command_volume(l);
        else
            mix_command(l);
        mix_backups_command(l);
        l->disturbed_ms = l->world.now_ms;
        if (life_one_in(l, 60))
            mix_plan_only(l, life_any_member(l));
        mix_note_meetings(l);
        world_run_ms(&l->world, life_roll(l, life_one_in(l, 2) ? 1000 : 7000));
        if (l->follows_remedies && life_one_in(l, 3))
            (void)mix_follow_remedy(l);
        arena_reset(&l->arena);
    }
}

void mix_end_faults(struct life *l)
{
    life_tell(l, "the faults end");
    l->disturbed_ms = l->world.now_ms;
    disks_set_steps(l->disks, 1, 0);
    mix_patch_power_off(l);
    connect_hosts(l);
    for (unsigned i = 0; i < DISKS_HOSTS; i++) {
        const struct world_agent *a = world_agent(&l->world, life_node(l, i)->id);

        if (life_node(l, i)->spec->availability != AVAILABILITY(ACTIVE))
            world_node_availability(&l->world, a->node_id, AVAILABILITY(ACTIVE));
        disks_set_full(l->disks, a->node_id, false);
        if (l->has_accident)
            disks_describe(l->disks, a->node_id, "disk_full=");
        for (size_t k = 0; k < a->container_count; k++)
            a->containers[k].unready &= a->containers[k].state != TASK(RUNNING);
    }
    mix_unfit_calm(l);
    mix_backups_calm(l);
}

static bool has_bad_secret(const struct life *l, const Skep__Task *t)
{
    const Skep__ServiceSpec *spec = t != NULL ? life_spec_of(l, t) : NULL;

    if (spec == NULL || spec->task->container->n_secrets == 0)
        return false;
    const Skep__Secret *secret = (const Skep__Secret *)store_get(
        l->world.store, SKEP__KIND__KIND_SECRET, spec->task->container->secrets[0]->secret_id);

    return secret == NULL || secret->spec->data.data[0] == 'b';
}

void mix_fail_on_bad_secrets(struct life *l)
{
    struct world *w = &l->world;

    for (const struct world_agent *a = w->agents; a < w->agents + w->agent_count; a++) {
        for (size_t i = 0; i < a->container_count; i++) {
            const struct world_container *c = &a->containers[i];

            if (c->state == TASK(STARTING) && has_bad_secret(l, store_task(w->store, c->task_id)))
                (void)world_task_end(w, c->task_id, TASK(FAILED)); /* it has not ended yet */
        }
    }
}
