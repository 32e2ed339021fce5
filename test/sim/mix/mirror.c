/* Gives the cluster a mirror, lets the faults of the hosts and of its own link act on it, and
 * checks M1 and M2. Its active host writes by itself, because the disks' model knows no mirrored
 * volume. */
#include "common/model/mirror.h"
#include "managerd/model/mirrors.h"
#include "test/lib/spec_text.h"
#include "test/sim/mix/life.h"

#define NAME "mirrored"

enum { LINK_FAULT_TICKS = 100, STEP_MS = 1000, CALM_MS = 60000 };

void mix_mirror_begin(struct life *l, uint64_t seed)
{
    prng_init(&l->mirror.dice, seed ^ 0x3177);
    l->mirror.drbd = drbd_new(&l->world, seed);
    drbd_set_delay(l->mirror.drbd, (uint32_t)prng_below(&l->mirror.dice, 700000));
    for (unsigned i = 0; i < DISKS_HOSTS; i++)
        (void)snprintf(l->mirror.nodes[i].s, sizeof(l->mirror.nodes[i].s), "%s", life_host(i));
    if (world_service_create(
            &l->world, spec_service(&l->arena, NAME,
                                    "replicated.replicas=0 mirror.size_bytes=1073741824")) < 0)
        life_break(l, "M2: %s", l->world.e.message);
}

static void follow_host(struct life *l, unsigned host)
{
    struct drbd *d = l->mirror.drbd;
    struct id *known = &l->mirror.nodes[host];
    const char *node = disks_node(l->disks, life_host(host));
    bool connected = world_agent(&l->world, node)->connected;

    if (connected && strcmp(known->s, node) != 0) {
        drbd_set_power(d, host, false);
        drbd_rejoin(d, host, node);
        (void)snprintf(known->s, sizeof(known->s), "%s", node);
    }
    if (connected)
        drbd_set_power(d, host, true);
    drbd_set_agent(d, host, connected);
}

static void break_link(struct life *l)
{
    struct prng *p = &l->mirror.dice;
    size_t host = prng_below(p, DISKS_HOSTS);

    drbd_set_link(l->mirror.drbd, host, false);
    drbd_set_link(l->mirror.drbd, host, prng_below(p, 4) > 0);
}

void mix_mirror_tick(struct life *l)
{
    if (l->mirror.drbd == NULL)
        return;
    for (unsigned i = 0; i < DISKS_HOSTS; i++)
        follow_host(l, i);
    if (!l->mirror.is_calm && prng_below(&l->mirror.dice, LINK_FAULT_TICKS) < DISKS_HOSTS)
        break_link(l);
    const char *broken = drbd_tick(l->mirror.drbd);

    if (broken[0] != '\0')
        life_break(l, "M1: %s", broken);
}

void mix_mirror_power_off(struct life *l, unsigned host)
{
    if (l->mirror.drbd != NULL)
        drbd_set_power(l->mirror.drbd, host, false);
}

void mix_mirror_new_leader(struct life *l)
{
    if (l->mirror.drbd != NULL)
        drbd_new_sessions(l->mirror.drbd);
}

static enum mirror_safety safety_of(const struct store *s, const Skep__Mirror *m)
{
    const Skep__MirrorSide *standby = m != NULL ? mirror_standby_side(m) : NULL;

    return m == NULL ? MIRROR_CREATING
                     : mirror_safety_of(m, store_node(s, m->active_node_id),
                                        standby != NULL ? store_node(s, standby->node_id) : NULL);
}

void mix_mirror_check(struct life *l)
{
    struct drbd *d = l->mirror.drbd;

    if (d == NULL)
        return;
    l->mirror.is_calm = true;
    drbd_set_delay(d, 0);
    for (unsigned i = 0; i < DISKS_HOSTS; i++)
        drbd_set_link(d, i, true);
    for (uint64_t ms = 0; !life_is_broken(l); ms += STEP_MS) {
        uint64_t before = drbd_acknowledged(d);

        world_run_ms(&l->world, STEP_MS);
        enum mirror_safety safety = safety_of(l->world.store, mirrors_named(l->world.store, NAME));

        if (safety == MIRROR_SAFE && drbd_acknowledged(d) > before)
            break;
        if (ms >= CALM_MS)
            life_break(l, "M2: the mirror ends as '%s', or takes no write",
                       mirror_safety_str(safety));
    }
    l->mirror.is_over = true;
}
