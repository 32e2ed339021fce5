/* Lets accidents happen between the nights, and does what an operator would do about them. */
#include "managerd/model/backup_settings.h"
#include "test/sim/cluster_accidents.h"
#include "test/sim/mix/months.h"

enum { RENAMES_MAX = 5 };

static enum datum_index any_datum(struct site *s)
{
    enum datum_index d = months_roll(s->m, DATA_COUNT);

    return (s->m->omitted_data & 1U << d) == 0 ? d : DATA;
}

static bool one_in(struct site *s, unsigned count)
{
    return months_roll(s->m, count) == 0;
}

/* ---- bringing data back ---- */

static void bring_back(struct site *s, struct attempt a, const char *request)
{
    struct sim_backups *b = &s->backups;

    for (enum datum_index d = 0; d < DATA_COUNT; d++) {
        const struct folder *f = site_folder(s, d);

        s->watches[d].is_restored = true;
        a.before[d] = f != NULL ? f->content.payload : (struct payload){ 0 };
    }
    s->unmounted = NO_HOST; /* whoever restores has given that disk up */
    if (a.is_disturbed && a.imports && one_in(s, 3)) {
        b->import_stops_at = 2 + months_roll(s->m, 2);
    } else if (a.is_disturbed) {
        b->failing = 1U << (one_in(s, 4) ? BACKUP_ACTION(ACTIVATE) : BACKUP_ACTION(FETCH));
        b->failing_name = one_in(s, 3) ? NULL : s->watches[any_datum(s)].name;
    }
    months_tell(s, "backup restore %s%s", request, a.is_disturbed ? ", which is disturbed" : "");
    a.rc = sim_backups_bring_back(b, request);
    if (a.rc < 0)
        months_tell(s, "refused: %s", s->world.e.message);
    site_rest(s);
    b->failing = b->import_stops_at = 0;
    b->failing_name = NULL;
    site_read_specs(s);
    rules_after_attempt(s, &a);
    rules_observe(s, -1);
    disks_prune(s->disks);
}

static bool has_stack(const struct site *s, enum datum_index d)
{
    return site_has(s, strcmp(months_data[d].stack, "shop") == 0 ? DATA : POSTS);
}

/* The operator starts what no backup can bring back, and loads the dump into a new cluster. */
static void start_the_rest(struct site *s, const char *stack)
{
    const Skep__Service *reader = world_service(&s->world, READER_SERVICE);

    /* While a service stays stopped, "the same command continues the recovery"
     * (docs/reference/restores.md). */
    if (reader != NULL && reader->run_state == SKEP__RUN_STATE__RUN_STOPPED &&
        (stack == NULL || strcmp(stack, "shop") == 0) &&
        world_service_run(&s->world, READER_SERVICE, false) < 0)
        months_tell(s, "refused: %s", s->world.e.message);
    for (enum datum_index d = 0; d < DATA_COUNT; d++) {
        if (!site_has(s, d) || site_host(s, d) != NO_HOST ||
            (stack != NULL && strcmp(stack, months_data[d].stack) != 0))
            continue;
        months_tell(s, "service start %s", months_data[d].service);
        if (world_service_run(&s->world, months_data[d].service, false) < 0)
            months_tell(s, "refused: %s", s->world.e.message);
        site_settle(s);
        const struct sim_snapshot *dump = site_newest(s, d, s->m->moment);
        struct folder *f = site_folder(s, d);

        if (stack == NULL && d == TABLES && f != NULL && dump != NULL)
            f->content.payload = dump->content.payload;
    }
}

static void restore_stack_of(struct site *s, enum datum_index d, bool is_disturbed)
{
    const struct attempt a = { .stack = months_data[d].stack,
                               .datum = -1,
                               .moment = s->m->moment,
                               .is_disturbed = is_disturbed,
                               .imports = !has_stack(s, d) };
    const char *request = arena_printf(&s->m->arena, "stack=%s", a.stack);

    bring_back(s, a, request);
    if (is_disturbed)
        bring_back(s, (struct attempt){ a.stack, -1, a.moment, .continues = a.imports }, request);
    start_the_rest(s, a.stack);
}

static void restore_stack(struct site *s)
{
    restore_stack_of(s, any_datum(s), one_in(s, 4));
}

/* Without the last backup of the data that was lost, the newest one would do. */
static void restore_one(struct site *s)
{
    enum datum_index d = any_datum(s);
    const struct sim_snapshot *from = s->m->repository.newest;

    while (from != NULL &&
           !(site_needs(s, from) && from->content.payload.origin == s->watches[d].lost_origin))
        from = from->older;
    if (months_data[d].kind > IN_FOLDER || !site_has(s, d))
        return;
    struct attempt a = { months_data[d].stack, d, .moment = s->m->moment };
    const char *request = arena_printf(&s->m->arena, "volume=%s", s->watches[d].name);

    if (from != NULL) {
        a.moment = ((const struct note *)from->note)->moment;
        a.names_run = true;
        request =
            arena_printf(&s->m->arena, "%s run_id=%s", request, from->stored.snapshot->run_id);
    }
    bring_back(s, a, request);
}

void months_unearth(struct site *s)
{
    const struct sim_snapshot *from = NULL;
    unsigned count = 0;

    for (const struct sim_snapshot *x = s->m->repository.newest; x != NULL; x = x->older) {
        if (site_needs(s, x) && months_data[((struct note *)x->note)->datum].kind <= IN_FOLDER &&
            one_in(s, ++count))
            from = x;
    }
    if (from == NULL)
        return;
    const struct note *n = from->note;
    const struct attempt a = { months_data[n->datum].stack, -1, n->moment, .imports = true };

    /* The stack may leave only some of its volumes, and on another node than in the backup. */
    if (one_in(s, 3) &&
        disks_move(s->disks, s->watches[DATA].name,
                   s->disks->hosts[months_roll(s->m, DISKS_HOSTS)].agent->node_id) == 0)
        site_settle(s);
    site_remove(s, a.stack, one_in(s, 2));
    if (n->datum == WAL)
        site_remove(s, months_data[WAL].name, true);
    bring_back(
        s, a,
        arena_printf(&s->m->arena, "stack=%s run_id=%s", a.stack, from->stored.snapshot->run_id));
    start_the_rest(s, a.stack);
}

static void decide(struct site *s)
{
    for (enum datum_index d = 0; d < DATA_COUNT; d++) {
        if (!site_warns(s, d))
            continue;
        const char *name =
            months_data[d].kind == ONLY_DUMPED ? months_data[d].service : s->watches[d].name;
        bool keeps = !one_in(s, 3);

        months_tell(s, "backup %s %s", keeps ? "accept" : "rm", name);
        if (sim_backups_remove(&s->backups, arena_printf(&s->m->arena, "name=%s keep=%s", name,
                                                         keeps ? "true" : "false")) < 0)
            months_tell(s, "refused: %s", s->world.e.message);
        else if (keeps)
            s->watches[d].changes = 0;
        rules_observe(s, (int)d);
    }
}

/* ---- accidents with data ---- */

static void take_down(struct site *s)
{
    enum datum_index d = any_datum(s);

    site_remove(s, months_data[d].stack, !one_in(s, 3));
    if (one_in(s, 2))
        site_deploy(s, months_data[d].stack, false);
}

static void deploy(struct site *s)
{
    enum datum_index d = any_datum(s);

    site_deploy(s, months_data[d].stack, site_host(s, UPLOADS) != NO_HOST && one_in(s, 2));
}

static void empty(struct site *s)
{
    struct folder *f = site_folder(s, any_datum(s));

    if (f == NULL)
        return;
    months_tell(s, "%s is emptied", f->volume);
    f->content.payload = (struct payload){ .version = ++s->m->versions };
}

static void rename_volume(struct site *s)
{
    enum datum_index d = any_datum(s);

    if (months_data[d].kind != IN_VOLUME || site_host(s, d) == NO_HOST ||
        s->m->renames == RENAMES_MAX)
        return;
    s->watches[d].name = arena_printf(&s->m->arena, "%s%u", months_data[d].name, ++s->m->renames);
    months_tell(s, "a volume is renamed to %s", s->watches[d].name);
    if (one_in(s, 2))
        site_remove(s, months_data[d].stack, one_in(s, 2));
    site_deploy(s, months_data[d].stack, false);
    if (one_in(s, 2))
        restore_stack_of(s, d, false);
}

/* An unmounted disk comes back the next time, in place of what was written meanwhile. */
static void change_disk(struct site *s)
{
    unsigned host = s->unmounted != NO_HOST ? s->unmounted : site_host(s, any_datum(s));

    if (host == NO_HOST)
        return;
    const char *name = s->disks->hosts[host].name;

    if (s->unmounted != NO_HOST) {
        months_tell(s, "%s mounts its disk again", name);
        accident_mount(s->disks, name);
        s->binds[host] = s->unmounted_binds;
        s->unmounted = NO_HOST;
        for (enum datum_index d = 0; d < DATA_COUNT; d++)
            s->watches[d].changes += months_data[d].kind != IN_VOLUME ? 2 : 0;
    } else {
        s->unmounted = one_in(s, 2) ? host : NO_HOST;
        months_tell(s, "%s %s its disk", name, s->unmounted == host ? "unmounts" : "loses");
        (s->unmounted == host ? accident_unmount : accident_lose_disk)(s->disks, name);
        s->unmounted_binds = s->binds[host];
        memset(&s->binds[host], 0, sizeof(s->binds[host]));
    }
    world_node_connect(&s->world, disks_node(s->disks, name), true);
    site_settle(s);
}

/* The clock changes at night, and by more than the day that a schedule may wait for it. */
static void change_clock(struct site *s)
{
    static const int days[] = { -3000, -40, -5, 5, 40, 3000 };

    s->wrong_days = s->wrong_days != 0 ? 0 : days[months_roll(s->m, ARRAY_LEN(days))];
    months_tell(s, "the clock will be wrong by %d days", s->wrong_days);
}

/* ---- other clusters ---- */

static void recover(struct site *s, bool continues)
{
    const char *request = "access.repository=there access.password=first";
    const struct attempt a = { .datum = -1,
                               .moment = s->m->moment,
                               .is_disturbed = one_in(s, continues ? 4 : 2),
                               .continues = continues,
                               .imports = !continues };

    bring_back(s, a, request);
    s->is_unfinished = a.is_disturbed;
    /* The rules expect a cluster to make backups, and to restore from them. */
    if (backup_repository(s->world.store) == NULL)
        bring_back(s, (struct attempt){ .datum = -1, .moment = a.moment, .continues = true },
                   request);
    if (!s->is_unfinished)
        start_the_rest(s, NULL);
}

static void start_second_cluster(struct site *old)
{
    struct months *m = old->m;
    const struct sim_snapshot *state = site_newest(old, -1, m->moment);

    if (old != m->owner || m->site_count == SITES_MAX || state == NULL)
        return;
    site_free(m->former);
    m->former = old;
    m->owner = site_new(m);
    for (const struct sim_snapshot *x = m->repository.newest; x != NULL; x = x->older)
        ((struct note *)x->note)->seen_by |= (uint32_t)site_sees(old, x) << m->site_count;
    for (enum datum_index d = 0; d < DATA_COUNT; d++) {
        struct watch *w = &m->owner->watches[d];

        *w = ((const struct note *)state->note)->watches[d];
        const struct sim_snapshot *before = w->known;

        w->known = site_newest(m->owner, d, m->moment);
        /* The recovery also tells what the state's own backup has found. */
        if (before != NULL && w->known != NULL &&
            before->content.payload.origin != w->known->content.payload.origin)
            w->changes += 2;
        w->must_warn = false;
    }
    m->owner->folder_host = object_name(store_first(m->owner->world.store, SKEP__KIND__KIND_NODE));
    site_read_specs(m->owner);
    if (one_in(old, 2)) {
        bool copies = one_in(old, 2);

        months_tell(old, "it is lost%s",
                    copies ? ", and only a copy of the repository is left" : "");
        if (copies)
            sim_repository_copy(&m->repository);
        site_free(TAKE_PTR(m->former));
    }
    recover(m->owner, false);
}

static void take_over(struct site *s)
{
    struct months *m = s->m;

    s = m->former;
    if (s == NULL || s->is_unfinished)
        return;
    months_tell(s, "backup configure --take-over");
    if (sim_backups_take_over(&s->backups) < 0)
        months_break(m, "K11: the repository cannot be taken back: %s", s->world.e.message);
    m->was_taken_back = true;
    m->odd_nights += 2;
    m->former = m->owner;
    m->owner = s;
}

static void shut_former_down(struct site *s)
{
    site_free(TAKE_PTR(s->m->former));
}

void months_act(struct months *m)
{
    static void (*const acts[])(struct site *) = {
        restore_stack,
        restore_stack,
        restore_one,
        restore_one,
        months_unearth,
        decide,
        decide,
        take_down,
        take_down,
        deploy,
        deploy,
        empty,
        empty,
        rename_volume,
        change_disk,
        change_disk,
        change_clock,
        change_clock,
        start_second_cluster,
        start_second_cluster,
        take_over,
        shut_former_down,
    };
    struct site *s = m->former != NULL && months_roll(m, 4) == 0 ? m->former : m->owner;
    unsigned act = months_roll(m, ARRAY_LEN(acts));

    for (enum datum_index d = 0; d < DATA_COUNT; d++)
        s->watches[d].must_warn = false;
    if (s->is_unfinished && s != m->owner)
        return; /* it was given up */
    if (s->is_unfinished && one_in(s, 2))
        recover(s, true);
    else if (s->is_unfinished)
        start_second_cluster(s);
    else if ((m->omitted_acts & 1U << act) == 0)
        acts[act](s);
}
