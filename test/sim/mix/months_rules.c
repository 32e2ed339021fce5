/* Checks K8 to K14 (test/sim/README.md). The rules know what each snapshot truly holds, when it was
 * truly made, and by which cluster. They read no identity, sequence number or claim. */
#include "managerd/model/backup_settings.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"
#include "test/sim/mix/months.h"

#define EACH_SNAPSHOT(x, m)                                                                        \
    for (const struct sim_snapshot *(x) = (m)->repository.newest; (x) != NULL; (x) = (x)->older)

static struct note *note_of(const struct sim_snapshot *x)
{
    return x->note;
}

static const char *name_of(const struct sim_snapshot *x)
{
    return x->stored.snapshot->item->name;
}

static unsigned origin_of(const struct sim_snapshot *x)
{
    return x->content.payload.origin;
}

bool site_sees(const struct site *s, const struct sim_snapshot *snapshot)
{
    return snapshot->note != NULL && (note_of(snapshot)->seen_by >> s->backups.number & 1) != 0;
}

static bool is_there(const struct site *s, const struct sim_snapshot *x)
{
    return x->counts && site_sees(s, x) && note_of(x)->gone_at == 0;
}

const struct sim_snapshot *site_newest(const struct site *s, int datum, unsigned moment)
{
    EACH_SNAPSHOT(x, s->m)
    {
        if (is_there(s, x) && note_of(x)->moment <= moment && note_of(x)->datum == datum &&
            (datum >= 0 || x->state != NULL))
            return x;
    }
    return NULL;
}

/* A volume that was left behind does not stand for a copy of it that has gone on. */
static bool is_last(const struct site *s, const struct sim_snapshot *last)
{
    if (!last->counts || note_of(last)->datum < 0 || last->content.payload.bytes != FULL_BYTES)
        return false;
    for (const struct sim_snapshot *x = s->m->repository.newest; x != last; x = x->older) {
        if (origin_of(x) == origin_of(last) && is_there(s, x) &&
            note_of(x)->used_at >= note_of(last)->moment)
            return false;
    }
    return true;
}

bool site_needs(const struct site *s, const struct sim_snapshot *snapshot)
{
    return is_there(s, snapshot) && is_last(s, snapshot);
}

/* ---- problems ---- */

static void check_problems(struct site *s)
{
    const Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    const struct problem_facts facts = { .store = s->world.store,
                                         .now_ns = s->world.wall_ns,
                                         .health = &health };

    problems_check(&s->problems, &facts);
}

/* name may be NULL. */
static bool has_problem(const struct site *s, const char *code, const char *name)
{
    for (size_t i = 0; s->problems.list != NULL && i < s->problems.list->n_open; i++) {
        const Skep__Problem *p = s->problems.list->open[i];

        if (strcmp(p->code, code) == 0 && (name == NULL || strcmp(p->name, name) == 0))
            return true;
    }
    return false;
}

bool site_warns(struct site *s, enum datum_index d)
{
    return months_data[d].kind == IN_VOLUME
               ? has_problem(s, "volume-data-changed", s->watches[d].name)
               : has_problem(s, "service-data-changed", months_data[d].service);
}

/* ---- what a night adds ---- */

static void take_note(struct site *s, struct sim_snapshot *x)
{
    struct note *n = x->note = ARENA_NEW(&s->m->arena, struct note);

    *n = (struct note){ .datum = -1, .moment = s->m->moment, .seen_by = 1U << s->backups.number };
    n->serving = s->serving;
    for (enum datum_index d = 0; d < DATA_COUNT; d++) {
        n->watches[d] = s->watches[d];
        n->has_service[d] = site_has(s, d);
        if (strcmp(name_of(x), months_data[d].kind == ONLY_DUMPED ? months_data[d].service
                                                                  : s->watches[d].name) == 0)
            n->datum = (int)d;
    }
    n->used_at = n->datum >= 0 ? n->moment : 0;
    for (const struct sim_snapshot *y = x->older; y != NULL && n->used_at == 0 && x->state == NULL;
         y = y->older) {
        if (site_sees(s, y) && origin_of(y) == origin_of(x) &&
            (strcmp(name_of(y), name_of(x)) == 0 ||
             y->content.payload.version == x->content.payload.version))
            n->used_at = note_of(y)->used_at;
    }
    months_tell(s, "snapshot of %s: data %u, version %u%s", name_of(x), origin_of(x),
                x->content.payload.version, x->counts ? "" : ", failed");
}

static bool names_gap(const struct site *s, enum datum_index d)
{
    const Skep__BackupManifest *m = s->m->repository.manifests->stored.manifest;

    for (size_t i = 0; i < m->n_gaps; i++) {
        if (strcmp(m->gaps[i]->item->name, s->watches[d].name) == 0)
            return true;
    }
    return false;
}

static void check_coverage(struct site *s, enum datum_index d, const struct sim_snapshot *newest)
{
    const struct datum *datum = &months_data[d];
    const struct folder *f = site_folder(s, d);

    if (f == NULL)
        return;
    if (datum->kind >= ONLY_DUMPED && !names_gap(s, d))
        months_break(s->m, "K8: the backup does not say that it lacks %s", f->volume);
    if (datum->kind == IN_UNTIED_FOLDER && !has_problem(s, "not-backed-up", datum->service))
        months_break(s->m, "K8: no problem says that %s is in no backup", f->volume);
    if (datum->kind != IN_UNTIED_FOLDER &&
        (newest == NULL || newest->content.payload.version != f->content.payload.version))
        months_break(s->m, "K8: the backup of the night lacks %s", f->volume);
}

static bool was_backed_up_before(const struct site *s, const struct sim_snapshot *added)
{
    for (const struct sim_snapshot *x = added->older; x != NULL; x = x->older) {
        if (origin_of(x) == origin_of(added) && x->counts && site_sees(s, x))
            return true;
    }
    return false;
}

static bool same_volume(const struct sim_snapshot *x, const struct sim_snapshot *y)
{
    return strcmp(x->content.identity.s, y->content.identity.s) == 0;
}

/* Other data "includes an original that returns after its restored copy was backed up"
 * (docs/reference/backups.md). The two have one origin, but a restore gives a volume a new mark. */
static bool is_outdated_original(const struct site *s, const struct sim_snapshot *known,
                                 const struct sim_snapshot *added)
{
    const int datum = note_of(added)->datum;

    if (months_data[datum].kind != IN_VOLUME || same_volume(known, added) ||
        known != site_newest(s, datum, s->m->moment - 1))
        return false;
    for (const struct sim_snapshot *x = known->older; x != NULL; x = x->older) {
        if (origin_of(x) == origin_of(added) && same_volume(x, added) && x->counts &&
            site_sees(s, x))
            return true;
    }
    return false;
}

static void follow_data(struct site *s, struct watch *w, const struct sim_snapshot *added)
{
    const struct sim_snapshot *known = w->known;

    w->known = added;
    w->is_restored = false;
    if (known == NULL)
        return;
    /* Another owner has removed this cluster's last backup, so nothing is left to compare with. */
    if (known->remover != 0 && known->remover != s->backups.number) {
        w->changes += 2;
    } else if (origin_of(known) != origin_of(added)) {
        const struct sim_snapshot *read = site_newest(s, note_of(added)->datum, s->m->moment - 1);

        if (w->changes++ == 0)
            w->lost_origin = origin_of(known);
        /* Restored data that is lost before its first backup is not the only former data. A backup
         * compares with "the one that was read last time" (docs/reference/backups.md). */
        w->changes += read != NULL && origin_of(read) != origin_of(known);
        /* A volume that was only renamed still has its data. */
        w->must_warn = known->content.payload.bytes == FULL_BYTES &&
                       strcmp(name_of(known), name_of(added)) == 0 &&
                       !was_backed_up_before(s, added);
    } else if (is_outdated_original(s, known, added)) {
        if (w->changes++ == 0)
            w->lost_origin = origin_of(known);
        w->must_warn = known->content.payload.bytes == FULL_BYTES &&
                       strcmp(name_of(known), name_of(added)) == 0;
    }
}

static void check_datum(struct site *s, enum datum_index d)
{
    const struct sim_snapshot *newest = site_newest(s, d, s->m->moment);
    const struct watch *w = &s->watches[d];

    check_coverage(s, d, newest);
    s->m->odd_nights += site_has(s, d) && newest != NULL && note_of(newest)->moment != s->m->moment;
    if (w->must_warn && site_has(s, d) && !site_warns(s, d))
        months_break(s->m, "K10: %s has other data, and no problem says so", w->name);
    if (w->changes == 0 && site_warns(s, d))
        months_break(s->m, "K10: %s has its data, but a problem says that it has not", w->name);
}

/* ---- what is removed ---- */

/* A disk that is mounted again can bring a volume of x's name whose backups have other data. */
static bool has_volume(const struct site *s, const struct sim_snapshot *x)
{
    const struct store *store = s->world.store;

    for (const Skep__Volume *v = volume_first_named(store, name_of(x)); v != NULL;
         v = volume_next_named(store, v)) {
        const struct sim_snapshot *own = s->m->repository.newest;

        while (own != NULL && strcmp(own->content.identity.s, volume_mark_of(v).identity) != 0)
            own = own->older;
        if (own == NULL || own->content.identity.s[0] == '\0' || origin_of(own) == origin_of(x))
            return true;
    }
    return false;
}

/* For `rm`, "the data of a removed volume, the dump of a removed service, and a folder that no
 * service uses are former data too" (docs/reference/backups.md). */
static bool is_present(const struct site *s, const struct sim_snapshot *x, enum datum_index d)
{
    return x == s->watches[d].known &&
           (site_has(s, d) || (months_data[d].kind == IN_VOLUME && has_volume(s, x)));
}

static void check_removal(struct site *s, const struct sim_snapshot *x, int asked)
{
    months_tell(s, "removed: %s, version %u", name_of(x), x->content.payload.version);
    if (s != s->m->owner || (x->counts && !site_sees(s, x)))
        months_break(s->m, "K11: a cluster removes another one's backup of %s", name_of(x));
    else if (is_last(s, x) && (asked < 0 || note_of(x)->datum != asked || is_present(s, x, asked)))
        months_break(s->m, "K9: the last backup of data %u in %s is removed", origin_of(x),
                     name_of(x));
    if (asked >= 0 && x == s->watches[asked].known && !site_has(s, asked))
        s->watches[asked].known = NULL; /* the next backup has nothing to compare with */
}

void rules_observe(struct site *s, int asked)
{
    struct months *m = s->m;
    struct sim_snapshot *added = m->repository.newest;

    m->moment++;
    for (; added != NULL && added->note == NULL; added = added->older)
        take_note(s, added);
    if (added != m->repository.newest && s != m->owner)
        months_break(m, "K11: a former owner adds a backup");
    EACH_SNAPSHOT(x, m)
    {
        const struct note *n = note_of(x);

        if (n->moment == m->moment && n->datum >= 0 && x->counts)
            follow_data(s, &s->watches[n->datum], x);
        if (x->remover != 0 && n->gone_at == 0)
            note_of(x)->gone_at = m->moment;
    }
    EACH_SNAPSHOT(x, m)
    {
        if (note_of(x)->gone_at == m->moment)
            check_removal(s, x, asked);
    }
}

/* Each datum keeps its counts and its last day, also if its backups have ended. The last backup of
 * any data may need a second one for its state. A night with a wrong clock may stay, and one
 * without some datum shifts that one's counts. */
static void check_bound(struct site *s)
{
    const struct months *m = s->m;
    unsigned count = 0, moment = 0, bound = m->keep_count + 2 + m->odd_nights;

    for (enum datum_index d = 0; d < DATA_COUNT; d++) {
        const struct sim_snapshot *x = site_newest(s, d, m->moment);

        bound += x != NULL && note_of(x)->moment != m->moment ? m->keep_count + 2 : 0;
    }
    EACH_SNAPSHOT(x, m)
    {
        if (!is_there(s, x))
            continue;
        count += note_of(x)->moment != moment;
        moment = note_of(x)->moment;
        if (x->state == NULL && moment != m->moment &&
            (note_of(x)->datum < 0 || x->content.payload.bytes != FULL_BYTES || is_last(s, x)))
            bound += 2;
    }
    if (count > bound)
        months_break(s->m, "K14: %u backups are kept, and at most %u are needed", count, bound);
}

void rules_after_night(struct site *s)
{
    struct months *m = s->m;

    rules_observe(s, -1);
    check_problems(s);
    if (backup_repository(s->world.store) == NULL)
        return; /* its recovery has not come that far */
    if (has_problem(s, "backup-failed", NULL) != (s != m->owner))
        months_break(m, "K11: %s",
                     s == m->owner ? "the owner cannot use the repository"
                                   : "no problem tells the former owner");
    if (s != m->owner)
        return;
    const char *check_error = backup_repository(s->world.store)->check_error;

    if (check_error[0] != '\0')
        months_tell(s, "the last check has failed: %s", check_error);
    /* "Nothing is removed during a restore, or after a failed check" (docs/reference/backups.md).
     */
    m->odd_nights += s->wrong_days != 0 || check_error[0] != '\0';
    for (enum datum_index d = 0; d < DATA_COUNT; d++)
        check_datum(s, d);
    if (s->wrong_days == 0)
        check_bound(s);
}

/* ---- what comes back ---- */

static const char *error_of(const struct site *s, const struct attempt *a)
{
    const Skep__BackupRun *restore = sim_backups_last(&s->backups, BACKUP_TYPE(RESTORE));
    const Skep__BackupRun *recovery = sim_backups_last(&s->backups, BACKUP_TYPE(RECOVERY));

    if (a->rc < 0)
        return "it is refused";
    if (restore == NULL || (recovery != NULL && recovery->meta->version > restore->meta->version))
        return recovery->error;
    return restore->error;
}

static bool is_asked_for(const struct attempt *a, enum datum_index d)
{
    if (a->datum >= 0)
        return strcmp(months_data[d].service, months_data[a->datum].service) == 0;
    return a->stack == NULL || strcmp(a->stack, months_data[d].stack) == 0;
}

static const struct sim_snapshot *newest_named(const struct site *s, const struct attempt *a,
                                               const char *name)
{
    EACH_SNAPSHOT(x, s->m)
    {
        if (is_there(s, x) && note_of(x)->moment <= a->moment &&
            (!a->names_run || note_of(x)->moment == a->moment) && strcmp(name_of(x), name) == 0)
            return x;
    }
    return NULL;
}

/* A service that comes back from an older state mounts the name that it had then. A volume that a
 * rename has left behind has later backups, with its last writes. */
static const struct sim_snapshot *expected(const struct site *s, const struct attempt *a,
                                           enum datum_index d)
{
    const struct sim_snapshot *own = newest_named(s, a, s->watches[d].name);
    const struct sim_snapshot *used = site_newest(s, d, a->moment);

    if (own != NULL || used == NULL || (a->names_run && note_of(used)->moment != a->moment))
        return own;
    return newest_named(s, a, name_of(used));
}

/* Returns the snapshot of DATA or WAL in the newest backup that has both, or NULL. */
static const struct sim_snapshot *newest_of_pair(const struct site *s, struct attempt a,
                                                 enum datum_index d)
{
    const struct sim_snapshot *x = expected(s, &a, d), *other;

    while (x != NULL && (other = expected(s, &a, d == DATA ? WAL : DATA)) != NULL) {
        if (note_of(x)->moment == note_of(other)->moment)
            return x;
        a.moment = MIN(note_of(x)->moment, note_of(other)->moment);
        x = expected(s, &a, d);
    }
    return NULL;
}

static bool needs_pair(const struct attempt *a)
{
    return !a->imports && !a->continues && !a->names_run && is_asked_for(a, DATA);
}

/* "A task's volumes and folders come from the newest backup that has all of them"
 * (docs/reference/restores.md). */
static const struct sim_snapshot *expected_together(const struct site *s, const struct attempt *a,
                                                    enum datum_index d)
{
    const struct sim_snapshot *x =
        needs_pair(a) && (d == DATA || d == WAL) ? newest_of_pair(s, *a, d) : NULL;

    return x != NULL ? x : expected(s, a, d);
}

/* A restore is refused if "each of a task's volumes and folders has backups, but no backup has all
 * of them" (docs/reference/restores.md). */
static bool is_refused_for_pair(const struct site *s, const struct attempt *a)
{
    return a->rc < 0 && needs_pair(a) && site_has(s, WAL) && expected(s, a, DATA) != NULL &&
           expected(s, a, WAL) != NULL && newest_of_pair(s, *a, DATA) == NULL;
}

static bool service_lacks_backup(const struct site *s, const struct attempt *a, enum datum_index d)
{
    for (enum datum_index k = 0; k < DATA_COUNT; k++) {
        if (site_has(s, k) && strcmp(months_data[k].service, months_data[d].service) == 0 &&
            expected(s, a, k) == NULL)
            return true;
    }
    return false;
}

static void check_files(struct site *s, const struct attempt *a, enum datum_index d)
{
    const struct sim_snapshot *wanted = expected_together(s, a, d);
    const struct folder *f = site_folder(s, d);
    const char *error = error_of(s, a);
    struct watch *w = &s->watches[d];
    bool may_fail = error[0] != '\0' &&
                    (a->is_disturbed || service_lacks_backup(s, a, d) || is_refused_for_pair(s, a));

    if (wanted == NULL)
        return;
    if (f == NULL) {
        w->changes += a->stack != NULL ? 2 : 0; /* it may have got a part of its data */
        if (!may_fail)
            months_break(s->m, "K12: %s does not come back: %s", w->name,
                         error[0] != '\0' ? error : "its service does not run");
    } else if (f->content.payload.version == wanted->content.payload.version) {
        w->known = wanted;
        if (w->changes == 1 && w->lost_origin == origin_of(wanted) && a->datum >= 0)
            w->changes = 0;
    } else if (f->content.payload.version != a->before[d].version || !(may_fail || a->continues) ||
               a->imports) {
        months_break(s->m, "K12: %s runs on version %u of data %u, not on %u of data %u", w->name,
                     f->content.payload.version, f->content.payload.origin,
                     wanted->content.payload.version, origin_of(wanted));
    }
}

/* Only new hosts are sure to lack the data that no backup has as files. */
static void check_without_files(struct site *s, const struct attempt *a, enum datum_index d)
{
    if (months_data[d].kind == ONLY_DUMPED && site_newest(s, d, a->moment) == NULL)
        return;
    if (a->imports && a->stack == NULL && site_host(s, d) != NO_HOST)
        months_break(s->m, "K12: %s runs without its data", months_data[d].service);
    if ((a->imports ? a->stack == NULL : !a->continues) && error_of(s, a)[0] == '\0')
        months_break(s->m, "K12: a restore succeeds without %s", s->watches[d].name);
}

static bool is_state_for(const struct attempt *a, const struct sim_snapshot *x)
{
    const struct note *n = note_of(x);

    return x->state != NULL &&
           (a->stack == NULL || n->has_service[strcmp(a->stack, "shop") == 0 ? DATA : POSTS]);
}

/* Returns the newest state that had the attempt's services. */
static const struct note *state_for(const struct site *s, const struct attempt *a)
{
    EACH_SNAPSHOT(x, s->m)
    {
        if (is_there(s, x) && note_of(x)->moment <= a->moment && is_state_for(a, x))
            return note_of(x);
    }
    return NULL;
}

/* A cluster also expires the backups "that it has inherited in a recovery"
 * (docs/reference/backups.md). It keeps the states that its own last backups need, which a former
 * owner does not see. The removed state may be a later one, for which the former owner had let the
 * earlier ones go. */
static bool heir_has_removed_state(const struct site *s, const struct attempt *a)
{
    EACH_SNAPSHOT(x, s->m)
    {
        if (x->remover > s->backups.number && x->counts && site_sees(s, x) && is_state_for(a, x))
            return true;
    }
    return false;
}

static void check_services(struct site *s, const struct attempt *a)
{
    const struct note *state = state_for(s, a);
    const Skep__Service *web = world_service(&s->world, WEB_SERVICE);

    for (enum datum_index d = 0; d < DATA_COUNT; d++) {
        if (!is_asked_for(a, d) || site_has(s, d) || (a->is_disturbed && a->rc < 0))
            continue;
        /* Another owner may have let all states of this cluster with the stack expire. */
        if (state != NULL ? state->has_service[d]
                          : site_newest(s, d, a->moment) != NULL && !s->m->was_taken_back &&
                                !heir_has_removed_state(s, a))
            months_break(s->m, "K9: %s does not come back with its backup: %s",
                         months_data[d].service, error_of(s, a));
    }
    if (state == NULL || web == NULL || !is_asked_for(a, UPLOADS))
        return;
    s->serving = state->serving;
    if (s->serving != NULL && strcmp(web->spec->task->container->image, s->serving) != 0)
        months_break(s->m, "K13: %s comes back in place of %s", web->spec->task->container->image,
                     s->serving);
}

void rules_after_attempt(struct site *s, const struct attempt *a)
{
    months_tell(s, "the result is: %s", error_of(s, a));
    if (a->imports)
        check_services(s, a);
    for (enum datum_index d = 0; d < DATA_COUNT; d++) {
        if (!is_asked_for(a, d) || !site_has(s, d))
            continue;
        if (months_data[d].kind <= IN_FOLDER)
            check_files(s, a, d);
        else
            check_without_files(s, a, d);
    }
}
