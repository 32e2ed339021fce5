/* Follows the mirrors of a deployment until they hold its data, and says how safe that is. */
#include <string.h>

#include "common/hash.h"
#include "ctl/ops/mirror_view.h"
#include "ctl/show/terminal.h"
#include "ctl/stack/mirrors.h"
#include "ctl/watch/watch.h"

enum {
    LOOK_MS = 500,
    ERROR_MS = 15 * 1000,     /* an error may be from before the deployment, or pass */
    STALL_MS = 2 * 60 * 1000, /* without a move, and without progress of the mirrors */
};

/* ---- judging ---- */

static const char *error_of(const struct stack_mirrors_facts *f, const Skep__Volume *v)
{
    const Skep__VolumeOperation *last = v->last_move;

    if (v->mirror_error[0] != '\0')
        return v->mirror_error;
    return last != NULL && last->target_mirror_id[0] != '\0' && last->started_at >= f->since_ns
               ? last->error
               : "";
}

static void judge_volume(struct arena *a, const struct stack_mirrors_facts *f,
                         const Skep__Volume *v, struct stack_mirrors_state *s)
{
    const char *name = terminal_line(a, v->spec->annotations->name);
    const struct data_facts d = volume_view_facts(&f->view, v, NULL);
    bool lacking = data_protection_of(&d) == PROTECTION_MIRROR_COMING;
    bool moving = data_state_of(&d) == DATA_MOVING &&
                  strcmp(v->operation->target_mirror_id, v->mirror_id) != 0;

    if (!lacking && data_protection_of(&d) != PROTECTION_MIRROR_LEAVING &&
        !(moving && d.mounted && d.mirror != NULL))
        return;
    const char *text = "is not mirrored until it has moved; 'ctl volume ls' shows when";

    s->moving |= moving;
    s->lacking |= lacking;
    if (!lacking) {
        text = "is leaving its mirror";
    } else if (!moving && error_of(f, v)[0] != '\0') {
        s->error = terminal_line(a, error_of(f, v));
        text = arena_printf(a, "has not reached its mirror: %s", s->error);
    }
    strings_add(a, &s->lines, arena_printf(a, "volume %s %s", name, text));
}

struct stack_mirrors_state stack_mirrors_judge(struct arena *a, const struct stack_mirrors_facts *f)
{
    struct stack_mirrors_state s = { .stage = 1 };
    struct strings seen = { 0 };

    for (size_t i = 0; i < f->volumes.count; i++)
        judge_volume(a, f, f->volumes.items[i]->volume, &s);
    for (size_t i = 0; i < f->view.services.count; i++) {
        const Skep__ServiceSpec *spec = f->view.services.items[i]->service->spec;
        const char *name = mirror_name_of_spec(spec);

        if (name == NULL || strings_has(&seen, name))
            continue;
        strings_add(a, &seen, name);
        const Skep__Mirror *m = mirror_view_asked(&f->view.mirrors, spec);
        enum mirror_safety safety =
            m != NULL ? mirror_view_state(a, m, &f->view.nodes).safety : MIRROR_CREATING;

        if (m != NULL)
            s.stage = hash_u64(m->unsynced_bytes, hash_u64(m->epoch, s.stage + safety));
        s.creating |= safety == MIRROR_CREATING;
        s.pulling |= safety == MIRROR_PULLING;
        s.syncing |= safety == MIRROR_SYNCING;
        /* A safe mirror says nothing about data that has yet to reach it. */
        if (m == NULL)
            strings_add(a, &s.lines,
                        arena_printf(a, "mirror %s does not exist yet", terminal_line(a, name)));
        else if (safety != MIRROR_SAFE || !s.lacking)
            strings_add(a, &s.lines, mirror_view_sentence(a, m, &f->view.nodes));
    }
    return s;
}

/* ---- waiting ---- */

struct waiter {
    const struct deployment *d;
    bool quiet; /* only a failure is told */
    enum stack_mirrors_goal goal;
    bool is_new; /* the deployment gives a service a mirror */
    bool moved, told;
    uint64_t error_ms;           /* when a volume first had an error; 0: never */
    uint64_t stage, progress_ms; /* the mirrors' stage, and when it last changed */
};

static int read_facts(const struct deployment *d, struct context *c, struct stack_mirrors_facts *f,
                      struct err *e)
{
    int rc = 0;

    f->since_ns = INT64_MAX;
    for (size_t i = 0; rc == 0 && i < d->made_count; i++) {
        Skep__Object *o = NULL;

        rc = object_get(c, SKEP__KIND__KIND_SERVICE, d->made[i]->id, &o, e);
        if (rc == 0)
            LIST_ADD(c->arena, f->view.services.count, f->view.services.items, o);
        if (rc == 0 && mirror_name_of_spec(d->made[i]->spec) != NULL && d->made[i]->meta != NULL)
            f->since_ns = MIN(f->since_ns, d->made[i]->meta->updated_at);
    }
    return rc < 0 ? rc : volume_view_read(c, &f->view, &f->volumes, e);
}

static bool has_stalled(struct waiter *w, uint64_t stage, bool moving, bool fails)
{
    uint64_t now_ms = client_now_ms(w->d->plan.stack.ctl->client);

    if (moving || stage != w->stage)
        w->progress_ms = now_ms;
    w->stage = stage;
    if (fails && w->error_ms == 0)
        w->error_ms = now_ms;
    /* A move that fails again and again is no progress. */
    return now_ms - w->progress_ms >= STALL_MS || (fails && now_ms - w->error_ms >= ERROR_MS);
}

static void print_lines(struct ctl *c, const struct strings *lines)
{
    (void)fflush(c->out);
    for (size_t i = 0; i < lines->count; i++)
        (void)fprintf(c->err, "The %s.\n", lines->items[i]);
}

static int look(struct watch *watch, struct context *scratch, struct err *e)
{
    struct waiter *w = watch->ctx;
    struct ctl *c = w->d->plan.stack.ctl;
    struct stack_mirrors_facts f = { 0 };
    int rc = read_facts(w->d, scratch, &f, e);

    if (rc < 0)
        return rc;
    const struct stack_mirrors_state s = stack_mirrors_judge(scratch->arena, &f);
    bool fills = w->goal == STACK_MIRRORS_FILLED;
    bool waits = (w->goal != STACK_MIRRORS_NOTHING && s.creating) ||
                 (fills && (s.moving || s.lacking || s.pulling || (s.syncing && w->is_new)));

    w->moved |= fills && (s.moving || s.lacking);
    watch->done = !waits || watch->overdue ||
                  has_stalled(w, s.stage, fills && s.moving, fills && s.error != NULL);
    if (!watch->done && !w->told && !w->quiet && c->err_terminal == NULL) {
        (void)fprintf(c->err, "Waiting for the mirror\n");
        w->told = true;
    }
    if (s.lines.count > 0)
        watch->awaited = arena_printf(scratch->arena, "the mirror: the %s", s.lines.items[0]);
    if (!watch->done || (w->goal == STACK_MIRRORS_CREATED && !s.creating))
        return 0;
    bool fails = fills && (s.lacking || s.creating);

    if (fails || !w->quiet)
        print_lines(c, &s.lines);
    if (fails)
        return err_set(e, ERR_PRECONDITION,
                       "the data is not mirrored yet; the managers keep trying, and 'ctl status' "
                       "says what is in the way");
    return 0;
}

static int run_waiter(struct waiter *w, int64_t timeout_ns, struct err *e)
{
    struct ctl *c = w->d->plan.stack.ctl;
    struct watch watch = { .look = look, .ctx = w, .pause_ms = LOOK_MS };

    if (client_is_dry(c->client))
        return 0;
    watch.deadline_ms = watch_deadline(client_now_ms(c->client), timeout_ns);
    int rc = watch_run(ctl_context(c), &watch, e, "the mirror");

    if (rc == WATCH_TIMED_OUT)
        rc = watch.outage;
    return rc < 0 ? rc : w->moved;
}

int stack_mirrors_wait(const struct deployment *d, enum stack_mirrors_goal goal, int64_t timeout_ns,
                       struct err *e)
{
    struct waiter w = { .d = d, .goal = goal };
    bool concerned = false;

    for (size_t i = 0; i < d->made_count; i++) {
        const Skep__Service *there = deployment_find(d, service_name(d->made[i]));
        bool had = there != NULL && mirror_name_of_spec(there->spec) != NULL;
        bool has = mirror_name_of_spec(d->made[i]->spec) != NULL;

        concerned |= had || has;
        w.is_new |= !had && has;
    }
    return concerned ? run_waiter(&w, timeout_ns, e) : 0;
}

int stack_mirrors_wait_for_service(struct ctl *c, Skep__Service *service, bool quiet,
                                   int64_t timeout_ns, struct err *e)
{
    const struct deployment d = { .plan.stack.ctl = c, .made_count = 1, .made = &service };
    struct waiter w = { .d = &d, .quiet = quiet, .goal = STACK_MIRRORS_FILLED, .is_new = true };

    return run_waiter(&w, timeout_ns, e);
}
