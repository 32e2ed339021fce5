/* Takes the floating address from its holder while other hosts are refused, broken or excluded,
 * plays the provider and the visitors, and checks E3 and E4. */
#include "managerd/model/floating.h"
#include "managerd/model/visitors.h"
#include "test/sim/mix/life.h"

enum { STEP_MS = 500, REPORT_MS = 2500, BEFORE_MS = 40 * 1000 };
enum { TROUBLE_MS_MAX = 90 * 1000, MOVES_MS = 360 * 1000, REST_MS = 60 * 1000 };

enum defect { SOUND, REFUSED, CUT_OFF, EXCLUDED, DEFECTS };
/* These concern all hosts, and begin with the move. */
enum trouble {
    NONE,
    PROVIDER_DOWN,
    PROVIDER_REFUSES,
    TASKS_FAIL,
    TASKS_UNREACHABLE,
    NO_VISITORS,
    TROUBLES
};

struct scene {
    struct life *life;
    const char *service_id, *route;
    struct traffic traffic;
    struct traffic_counts counts[DISKS_HOSTS];
    enum defect defects[DISKS_HOSTS];
    enum trouble trouble;
    uint64_t trouble_until_ms;
    bool by_hook, is_busy;
    unsigned at; /* the host to which the visitors go */
    unsigned arrivals[DISKS_HOSTS], moves, steps;
};

static const Skep__FloatingAddress *record_of(const struct life *l)
{
    return store_cluster(l->world.store)->floating[0];
}

static unsigned number_of(const char *node_id)
{
    return (unsigned)(node_id[1] - '0');
}

static bool suffers(const struct scene *s, enum trouble trouble)
{
    return s->trouble == trouble && s->life->world.now_ms < s->trouble_until_ms;
}

static bool is_connected(const struct scene *s, unsigned host)
{
    return world_agent(&s->life->world, life_node(s->life, host)->id)->connected;
}

static void send_visitors_to(struct scene *s, unsigned host)
{
    if (host == s->at)
        return;
    life_tell(s->life, "the visitors go to n%u", host);
    s->at = host;
    s->moves++;
    if (++s->arrivals[host] > 2 || s->defects[host] == EXCLUDED)
        life_break(s->life, "E4: the visitors go to n%u, for time %u", host, s->arrivals[host]);
}

static void play_provider(struct scene *s)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct life *l = s->life;
    const struct core_env env = world_env(&l->world);
    struct floating_call call;

    if (!s->by_hook && record_of(l)->arrived)
        send_visitors_to(s, number_of(record_of(l)->node_id));
    if (floating_next_call(l->floating.core, &env, &a, &call) != 0)
        return;
    const bool is_down = suffers(s, PROVIDER_DOWN);
    const bool refuses = !is_down && (suffers(s, PROVIDER_REFUSES) ||
                                      s->defects[number_of(call.node_id)] == REFUSED);

    if (!is_down && !refuses)
        send_visitors_to(s, number_of(call.node_id));
    floating_end_call(l->floating.core, is_down || refuses ? "no" : "", refuses, env.now_ms);
    world_wake_cores(&l->world);
}

static void play_visitors(struct scene *s)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct life *l = s->life;
    struct traffic_counts *c = &s->counts[s->at];

    if (!suffers(s, NO_VISITORS) && (s->is_busy || life_one_in(l, 100))) {
        if (s->defects[s->at] == CUT_OFF || suffers(s, TASKS_UNREACHABLE))
            c->failures[PROXY_REASON(CONNECTION_TIMEOUT)]++;
        else if (suffers(s, TASKS_FAIL))
            c->failures[PROXY_REASON(NONE)]++;
        else
            c->served++;
    }
    for (unsigned i = 0; s->steps % (REPORT_MS / STEP_MS) == 0 && i < DISKS_HOSTS; i++) {
        Skep__TrafficReportRequest request = SKEP__TRAFFIC_REPORT_REQUEST__INIT;
        Skep__RouteCounts *counts = traffic_counts_pack(&a, &s->counts[i]);

        counts->service_id = (char *)s->service_id;
        counts->route = (char *)s->route;
        counts->age_ms = REPORT_MS - STEP_MS;
        request.id = l->world.now_ms;
        request.n_routes = is_connected(s, i);
        request.routes = &counts;
        (void)traffic_take(&s->traffic, l->world.store, life_node(l, i)->id, &request, request.id);
        s->counts[i] = (struct traffic_counts){ 0 };
    }
}

static void play(struct scene *s, uint64_t ms)
{
    for (uint64_t i = 0; i < ms / STEP_MS && !life_is_broken(s->life); i++, s->steps++) {
        world_run_ms(&s->life->world, STEP_MS);
        play_provider(s);
        play_visitors(s);
    }
}

static void set_hook(struct life *l, const char *hook)
{
    Skep__ClusterUpdateRequest request = SKEP__CLUSTER_UPDATE_REQUEST__INIT;
    Skep__ClusterSpec spec = *store_cluster(l->world.store)->spec;
    Skep__FloatingSettings settings = *spec.floating;

    settings.hook = (char *)hook;
    spec.floating = &settings;
    request.spec = &spec;
    if (world_change(&l->world, control_cluster_update, &request.base) < 0)
        life_break(l, "refused: %s", l->world.e.message);
}

static bool is_told(const struct life *l)
{
    const Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    const struct problem_facts facts = { .store = l->world.store,
                                         .now_ns = l->world.wall_ns,
                                         .health = &health };
    struct problems problems = { 0 };
    bool found = false;

    problems_check(&problems, &facts);
    for (size_t i = 0; i < problems.list->n_open; i++)
        found |= strstr(problems.list->open[i]->detail, "--floating-address") != NULL;
    problems_deinit(&problems);
    return found;
}

static void check(struct scene *s, unsigned first)
{
    struct life *l = s->life;
    unsigned sound = 0, broken = 0;

    for (unsigned i = 0; i < DISKS_HOSTS; i++) {
        sound += i != first && s->defects[i] == SOUND;
        broken += s->defects[i] == CUT_OFF;
    }
    const unsigned usable = sound + broken;
    const bool is_served = s->defects[s->at] == SOUND && is_connected(s, s->at);
    /* A site that fails everywhere uses up the candidates, and a quiet one shows nothing. */
    const bool is_clear = s->trouble != TASKS_UNREACHABLE && (s->is_busy || broken == 0);
    /* Visitors whom a host has failed step back, rather than wait for one that was refused. */
    const bool may_return = s->trouble == PROVIDER_REFUSES && broken > 0 && is_told(l);

    if (is_clear && sound > 0 && (!is_served || (s->at == first && !may_return)))
        life_break(l, "E3: the visitors go to n%u, although %u other hosts are sound", s->at,
                   sound);
    if (is_clear && usable > 0 && is_connected(s, first) && !is_served)
        life_break(l, "E3: the visitors have not returned to n%u", first);
    if (s->is_busy && usable > 0 && !is_served && !is_told(l))
        life_break(l, "E3: no problem says what was tried");
    if (is_clear && broken == 0 && s->moves > 1)
        life_break(l, "E4: the visitors were moved %u times among sound hosts", s->moves);
}

static void draw(struct scene *s)
{
    struct life *l = s->life;

    s->is_busy = !life_one_in(l, 5);
    s->trouble = life_one_in(l, 2) ? NONE : (enum trouble)life_roll(l, TROUBLES);
    for (unsigned i = 0; i < DISKS_HOSTS; i++) {
        s->defects[i] =
            i == s->at || life_one_in(l, 4) ? SOUND : (enum defect)life_roll(l, DEFECTS);
        if (s->defects[i] == REFUSED && !s->by_hook)
            s->defects[i] = SOUND;
        if (s->defects[i] == EXCLUDED)
            world_node_label(&l->world, life_node(l, i)->id, FLOATING_LABEL, "none");
        life_tell(l, "n%u has defect %d for the floating address", i, s->defects[i]);
    }
    life_tell(l, "hook %d, busy %d, trouble %d", s->by_hook, s->is_busy, s->trouble);
}

void mix_floating_try(struct life *l)
{
    struct scene s = { .life = l, .route = "web.test" };
    const Skep__Service *web = life_service(l, &l->members[WEB]);

    if (l->floating.core == NULL || l->has_accident || life_is_broken(l) || web == NULL ||
        web->spec->https == NULL || !record_of(l)->arrived)
        return;
    (void)world_service_run(&l->world, l->members[REPORT].name, true); /* it may not exist */
    mix_settle(l);
    for (unsigned i = 0; i < DISKS_HOSTS; i++) {
        if (visitors_obstacle(life_node(l, i), true) != NULL) /* an experiment has drained it */
            return;
    }
    const unsigned first = s.at = number_of(record_of(l)->node_id);

    s.service_id = l->members[WEB].id.s;
    s.by_hook = life_one_in(l, 2);
    floating_use_traffic(l->floating.core, &s.traffic);
    set_hook(l, s.by_hook ? "cloud" : "");
    draw(&s);
    play(&s, BEFORE_MS);
    s.trouble_until_ms = l->world.now_ms + life_roll(l, TROUBLE_MS_MAX);
    l->disturbed_ms = l->world.now_ms;
    l->only_moves = false;
    l->world.before_loss = NULL; /* what-if cannot know a host that was never tried */
    if (life_one_in(l, 2))
        world_node_availability(&l->world, life_node(l, first)->id, AVAILABILITY(DRAIN));
    else
        world_node_connect(&l->world, life_node(l, first)->id, false);
    play(&s, 2000 + life_roll(l, 30000));
    if (life_one_in(l, 3)) {
        traffic_deinit(&s.traffic);
        mix_change_leader(l);
    }
    play(&s, MOVES_MS);
    const unsigned moves = s.moves;

    play(&s, REST_MS);
    if (s.moves != moves)
        life_break(l, "E4: the floating address does not come to rest");
    check(&s, first);
    floating_use_traffic(l->floating.core, NULL);
    traffic_deinit(&s.traffic);
}
