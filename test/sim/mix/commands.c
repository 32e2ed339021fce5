/* Gives an operator's commands at random. Any of them may be refused. */
#include "managerd/store/secret_versions.h"
#include "test/sim/mix/life.h"

static void announce(struct life *l, enum intent intent, const char *verb, const char *object)
{
    life_tell(l, "%s %s", verb, object);
    l->intent = intent;
}

static void finish(struct life *l, int rc)
{
    if (rc < 0)
        life_tell(l, "refused: %s", l->world.e.message);
    l->intent = BY_LEADER;
}

int mix_send(struct life *l, Skep__ServiceSpec *spec)
{
    announce(l, SENDS, "update", spec->annotations->name);
    int rc = world_service_update(&l->world, spec->annotations->name, spec);

    finish(l, rc);
    return rc;
}

static void put_secret(struct life *l, const char *stack)
{
    const char *data = arena_printf(
        &l->arena, "%s%u", life_pick(l, l->is_gentle ? "good" : "good|good|bad"), ++l->rotations);

    announce(l, ROTATES, stack[0] != '\0' ? "deploy the secret" : "rotate the secret to", data);
    finish(l, world_secret_put(&l->world, SECRET_NAME, data, stack));
}

static void deploy(struct life *l, struct member *suspect)
{
    bool with_secret = life_one_in(l, 3);

    if (suspect->needs != NULL && life_one_in(l, 2))
        suspect = suspect->needs;
    l->release++;
    if (with_secret)
        put_secret(l, STACK_NAME);
    for (struct member *m = l->members; m < l->members + LONE; m++) {
        if (life_service(l, m) != NULL &&
            (mix_are_related(m, suspect) || (with_secret && m->has_secret)))
            (void)mix_send(l, mix_next_spec(l, m, m != suspect || life_one_in(l, 2)));
    }
}

static void update(struct life *l, struct member *m)
{
    l->release++;
    Skep__ServiceSpec *spec = mix_next_spec(l, m, life_one_in(l, 2));

    mix_draw_port(l, m, spec);
    mix_draw_mirror(l, m, spec);
    mix_draw_shared_name(l, spec);
    (void)mix_send(l, spec);
}

static void send_again(struct life *l, struct member *m)
{
    Skep__ServiceSpec *spec = mix_copy_spec(l, m);

    mix_draw_shared_name(l, spec);
    (void)mix_send(l, spec);
}

/* Lets the leader record runs while an update of the scheduled service is on its way. */
static void update_slowly(struct life *l, struct member *m)
{
    Skep__ServiceUpdateRequest request = SKEP__SERVICE_UPDATE_REQUEST__INIT;
    struct core_env core = world_env(&l->world);
    const struct control_env env = { .core = &core, .arena = &l->arena };
    struct control_subject subject = { 0 };

    m = &l->members[REPORT];
    if (life_service(l, m) == NULL || m->has_secret) /* a failed rotation rightly overtakes it */
        return;
    struct store_tx *tx = store_tx_new();

    l->release++;
    request.id = m->id.s;
    request.spec = mix_next_spec(l, m, true);
    int rc = control_service_update(&env, &request.base, tx, &subject, &l->world.e);
    const uint64_t spec_version = life_service(l, m)->meta->spec_version;

    world_run_ms(&l->world, 4000);
    /* A run changes no spec, but a take-back does, and rightly overtakes the update. */
    const bool overtaken = life_service(l, m)->meta->spec_version != spec_version;

    announce(l, SENDS, "slowly update", m->name);
    if (rc == 0)
        rc = world_apply(&l->world, tx);
    if (rc < 0 && !overtaken)
        life_break(l, "C5: an update loses against a run: %s", l->world.e.message);
    finish(l, rc);
    store_tx_free(tx);
}

void mix_scale(struct life *l, struct member *m, uint64_t replicas)
{
    Skep__ServiceSpec *spec = mix_copy_spec(l, m);

    if (spec->replicated->replicas == replicas)
        return;
    spec->replicated->replicas = replicas;
    announce(l, SCALES, "scale", m->name);
    int rc = world_service_update(&l->world, m->name, spec);

    if (rc == 0)
        mix_note_moment(l, m, MIX_SCALING);
    finish(l, rc);
}

static void scale(struct life *l, struct member *m)
{
    mix_scale(l, m->role == API || m->role == LONE ? m : &l->members[WEB],
              l->is_gentle ? 1 + life_roll(l, 4) : life_roll(l, 5));
}

static void promote(struct life *l, struct member *m)
{
    announce(l, PROMOTES, "promote", m->name);
    finish(l, world_service_promote(&l->world, m->name, life_one_in(l, 4)));
}

static void roll_back(struct life *l, struct member *m)
{
    if (m->needs != NULL && life_one_in(l, 3))
        m = m->needs;
    if (l->is_gentle)
        return; /* its dependents would wait for another release */
    announce(l, ROLLS_BACK, "roll back", m->name);
    finish(l, world_service_update(&l->world, m->name, NULL));
}

/* Leaves out the first revisions, which lack some of the stack's services. */
static void roll_back_stack(struct life *l, struct member *m)
{
    const Skep__History *h = revisions_assemble(l->world.store, STACK_NAME, &l->arena);
    const Skep__HistoryEntry *entry = h->entries[life_roll(l, (unsigned)h->n_entries)];

    (void)m;
    if (l->is_gentle || entry->n_members != h->entries[h->n_entries - 1]->n_members)
        return;
    announce(l, ROLLS_BACK, "roll back", "the stack");
    finish(l, world_stack_roll_back_to(&l->world, STACK_NAME, entry->number));
}

static void rotate(struct life *l, struct member *m)
{
    (void)m;
    put_secret(l, "");
}

static void destroy_secret(struct life *l, struct member *m)
{
    const char *ref =
        arena_printf(&l->arena, SECRET_NAME "@%u", 1 + life_roll(l, l->rotations + 1));
    const ProtobufCMessage *file = file_find(l->world.store, SKEP__KIND__KIND_SECRET, ref);

    (void)m;
    if (file == NULL || file_is_current(file))
        return;
    l->files.destroying = true;
    announce(l, OTHER_COMMAND, "remove", ref);
    finish(l, world_secret_remove(&l->world, ref));
    l->files.destroying = false;
}

static void stop_or_start(struct life *l, struct member *m)
{
    bool stop = life_service(l, m)->run_state == SKEP__RUN_STATE__RUN_ACTIVE;

    announce(l, OTHER_COMMAND, stop ? "stop" : "start", m->name);
    finish(l, world_service_run(&l->world, m->name, stop));
}

static void trigger(struct life *l, struct member *m)
{
    m = &l->members[REPORT];
    announce(l, OTHER_COMMAND, "run", m->name);
    finish(l, world_service_trigger(&l->world, m->name));
}

static void rebalance(struct life *l, struct member *m)
{
    announce(l, OTHER_COMMAND, "rebalance", m->name);
    finish(l, world_service_rebalance(&l->world, m->name, life_pick(l, "||load|load|cancel")));
}

static void drain(struct life *l, struct member *m)
{
    const char *node = disks_node(l->disks, life_host(mix_draw_host(l)));
    unsigned within_s = life_one_in(l, 4) ? 1 + life_roll(l, 20) : 0;

    (void)m;
    life_tell(l, "drain %s, deadline %u", node, within_s);
    if (within_s > 0)
        world_node_drain_within(&l->world, node, within_s * TEXT_NS_PER_S);
    else
        world_node_availability(&l->world, node, AVAILABILITY(DRAIN));
}

static void activate(struct life *l, struct member *m)
{
    for (unsigned i = 0; i < DISKS_HOSTS; i++) {
        if (life_node(l, i)->spec->availability != AVAILABILITY(ACTIVE))
            world_node_availability(&l->world, life_node(l, i)->id, AVAILABILITY(ACTIVE));
    }
    if (life_one_in(l, 2))
        rebalance(l, m);
}

void mix_command_volume(struct life *l)
{
    const char *name = life_pick(l, "data|wal|shard1|shard2|solo");
    const char *node = disks_node(l->disks, life_host(life_roll(l, DISKS_HOSTS)));
    unsigned what = life_roll(l, 12);

    if (disks_claimed(l->disks, name) == NULL)
        name = "data";
    if (what < 8) {
        announce(l, OTHER_COMMAND, what > 0 ? "move" : "cancel the move of", name);
        finish(l, disks_move(l->disks, name, what > 0 ? node : NULL));
    } else if (what < 11) {
        announce(l, OTHER_COMMAND, "fail over", name);
        finish(l, disks_failover(l->disks, name));
    } else {
        life_tell(l, "prune the volumes");
        disks_prune(l->disks);
    }
}

static void tend_volume(struct life *l, struct member *m)
{
    (void)m;
    mix_command_volume(l);
}

void mix_command(struct life *l)
{
    enum { WEIGHT_MAX = 10 };
    static const struct {
        void (*give)(struct life *l, struct member *m);
        unsigned weight;
    } commands[] = {
        { deploy, 7 },    { update, 7 },         { send_again, 2 }, { update_slowly, 2 },
        { scale, 10 },    { promote, 5 },        { roll_back, 5 },  { roll_back_stack, 2 },
        { rotate, 4 },    { destroy_secret, 6 }, { trigger, 2 },    { stop_or_start, 2 },
        { rebalance, 3 }, { drain, 10 },         { activate, 8 },   { tend_volume, 6 },
    };
    unsigned i;

    do
        i = life_roll(l, ARRAY_LEN(commands));
    while (life_roll(l, WEIGHT_MAX) >= commands[i].weight ||
           (i > 0 && (l->omitted & FLAG(i)) != 0));
    commands[i].give(l, life_any_member(l));
}
