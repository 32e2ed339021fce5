/* Puts accidents of cluster_accidents.h among the commands and faults. */
#include "test/sim/cluster_accidents.h"
#include "test/sim/mix/life.h"

enum accident {
    LOST_DISK,
    UNMOUNTED,
    NEW_HOST,
    REJOIN,
    SNAPSHOT,
    CLONE,
    RESTORE,
    SCALING,
    FULL_DISK,
    KINDS
};

static void restore_managers(struct life *l)
{
    enum { REPORTS_MS = 15000 };

    /* Restored managers cannot know of later data on a host that they do not reach. */
    mix_end_faults(l);
    world_run_ms(&l->world, REPORTS_MS);
    l->restored = true;
    accident_restore_managers(l->disks);
    memset(l->floating.knows, 0, sizeof(l->floating.knows)); /* each agent has a new session */
    world_run_ms(&l->world, REPORTS_MS);
}

static void cause(struct life *l, enum accident what, const char *host)
{
    struct disks *d = l->disks;

    if (what == LOST_DISK || what == NEW_HOST)
        accident_lose_disk(d, host);
    else if (what == UNMOUNTED)
        accident_unmount(d, host);
    else if (what == SNAPSHOT)
        accident_set_back(d, host);
    else if (what == CLONE)
        accident_clone(d, host, life_host(life_roll(l, DISKS_HOSTS)));
    else if (what == SCALING)
        mix_scale(l, &l->members[SOLO], 2);
    else if (what == RESTORE)
        restore_managers(l);
    if (what == NEW_HOST || what == REJOIN || what == CLONE)
        accident_join_again(d, host, what == NEW_HOST);
    if (what == FULL_DISK) {
        disks_set_full(d, host, true);
        disks_describe(d, host, "disk_full=data");
    }
    world_node_connect(&l->world, disks_node(d, host), true);
}

static void have_accident(struct life *l)
{
    static const char *const names[KINDS] = {
        "a lost disk", "an unmounted disk", "a new host",       "a second join", "an old snapshot",
        "a clone",     "restored managers", "a second replica", "a full disk",
    };
    enum accident what = (enum accident)life_roll(l, KINDS);
    const char *host = life_host(mix_draw_host(l));

    if (l->mirror.drbd != NULL && life_one_in(l, 3))
        what = RESTORE;
    mix_disturb(l, life_roll(l, 6));
    accident_take_snapshot(l->disks, host);
    accident_back_up_managers(l->disks);
    mix_disturb(l, life_roll(l, 16));
    if (life_is_broken(l))
        return;
    life_tell(l, "accident on %s: %s", host, names[what]);
    l->disturbed_ms = l->world.now_ms;
    cause(l, what, host);
    mix_disturb(l, life_roll(l, 16));
    if (what == UNMOUNTED)
        accident_mount(l->disks, host);
    mix_scale(l, &l->members[SOLO], 1);
}

void mix_have_accidents(struct life *l)
{
    if (l->mirror.drbd != NULL && life_roll(l, 5) < 2)
        mix_mirror_set_back(l);
    else
        have_accident(l);
    for (unsigned more = l->is_gentle ? life_roll(l, 3) : 0; more > 0; more--) {
        mix_recover(l);
        have_accident(l);
    }
}

void mix_follow_advice(struct life *l)
{
    struct store_iter it;

    (void)mix_follow_remedy(l);
    for (const struct member *m = l->members; m < l->members + MIGRATE; m++) {
        const Skep__Task *t = life_tasks(l, m, &it);

        while (t != NULL && (t->status->state != TASK(PENDING) || !is_wanted(t)))
            t = store_iter_next(&it);
        if (t == NULL)
            continue;
        life_tell(l, "follow the advice for %s: %s", m->name, t->status->error);
        accident_follow_advice(l->disks, arena_strdup(&l->arena, t->status->error));
    }
    mix_mirror_follow_advice(l);
}
