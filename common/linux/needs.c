#include "common/linux/needs.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/linux/job.h"
#include "common/mem.h"
#include "common/utf8.h"

/* exit() frees the TLS library's state, which a check may be using. */
enum { EXIT_WAIT_MS = 1000 };

struct result {
    struct need need;
    bool is_due;
    int rc;
    uint64_t checked_ms, failed_since_ms;
    struct err error;
};

/* One pass over a list. The results that are due belong to the job while it runs. */
struct needs_round {
    struct needs *owner;
    struct arena arena;
    struct result *results;
    size_t count;
    struct job *job;
    atomic_size_t at; /* the job's place in the results */
    size_t seen_at;
    uint64_t seen_ms; /* since when the loop has seen the job there */
};

static bool is_same(const struct need *a, const struct need *b)
{
    return a->check == b->check && strcmp(a->name, b->name) == 0;
}

static bool is_listed(const struct need_list *l, const struct need *need)
{
    for (size_t i = 0; i < l->count; i++) {
        if (is_same(&l->items[i], need))
            return true;
    }
    return false;
}

void need_add(struct need_list *l, need_check_fn *check, const char *name, const char *purpose)
{
    const struct need need = { check, name, purpose, 0 };

    if (l->count < NEEDS_MAX && !is_listed(l, &need))
        l->items[l->count++] = need;
}

void need_watch(struct need_list *l, const char *path)
{
    struct stat st;

    if (l->count > 0 && stat(path, &st) == 0)
        l->items[l->count - 1].stamp += (uint64_t)st.st_ctim.tv_sec + (uint64_t)st.st_ctim.tv_nsec;
}

static void round_free(void *ctx)
{
    struct needs_round *r = ctx;

    if (r != NULL)
        arena_deinit(&r->arena);
    free(r);
}

void needs_deinit(struct needs *n)
{
    if (n->running != NULL)
        job_abandon(n->running->job, EXIT_WAIT_MS, round_free);
    round_free(n->done);
    *n = (struct needs){ 0 };
}

static void run_checks(void *ctx, struct job *job)
{
    struct needs_round *r = ctx;

    for (size_t i = 0; i < r->count && !job_is_canceled(job_cancel_fd(job), 0); i++) {
        struct result *x = &r->results[i];

        atomic_store(&r->at, i);
        if (x->is_due)
            x->rc = x->need.check(x->need.name, &x->error);
    }
}

static void finish(void *ctx)
{
    struct needs_round *r = ctx;

    round_free(r->owner->done);
    *r->owner = (struct needs){ .done = r };
}

/* Takes over the last result of a need, unless it is too old. */
static struct result carry_over(const struct needs_round *done, const struct need *need,
                                uint64_t now_ms)
{
    struct result r = { .is_due = true, .checked_ms = now_ms, .failed_since_ms = now_ms };

    for (size_t i = 0; done != NULL && i < done->count; i++) {
        const struct result *x = &done->results[i];

        if (!is_same(&x->need, need) || x->need.stamp != need->stamp)
            continue;
        if (now_ms - x->checked_ms < (x->rc < 0 ? NEEDS_RETRY_MS : NEEDS_RECHECK_MS)) {
            r = *x;
            r.is_due = false;
        } else if (x->rc < 0) {
            r.failed_since_ms = x->failed_since_ms;
        }
    }
    return r;
}

void needs_check(struct needs *n, struct loop *loop, const struct need_list *l, uint64_t now_ms)
{
    if (n->running != NULL) {
        if (is_listed(l, &n->running->results[atomic_load(&n->running->at)].need))
            return;
        /* It may hang for ever on a mount that the settings no longer name. */
        job_abandon(n->running->job, 0, round_free);
        n->running = NULL;
    }
    struct needs_round *r = xcalloc(1, sizeof(*r));
    struct err ignored = { 0 };
    bool any_due = false;

    r->owner = n;
    r->count = l->count;
    r->results = arena_array(&r->arena, l->count + 1, sizeof(*r->results));
    r->seen_ms = now_ms;
    for (size_t i = 0; i < l->count; i++) {
        const struct need *need = &l->items[i];

        r->results[i] = carry_over(n->done, need, now_ms);
        r->results[i].need = (struct need){ need->check, arena_strdup(&r->arena, need->name),
                                            arena_strdup(&r->arena, need->purpose), need->stamp };
        any_due |= r->results[i].is_due;
    }
    if (!any_due)
        finish(r);
    else if ((r->job = job_launch(loop, run_checks, finish, r, &ignored)) != NULL)
        n->running = r;
    else
        round_free(r); /* the next call tries again */
}

/* Returns the need whose check does not end, or NULL. */
static const struct need *find_stuck(struct needs_round *r, uint64_t now_ms)
{
    size_t at = atomic_load(&r->at);

    if (at != r->seen_at) {
        r->seen_at = at;
        r->seen_ms = now_ms;
    }
    return now_ms - r->seen_ms >= NEEDS_CHECK_MS_MAX ? &r->results[at].need : NULL;
}

static char *add_lack(struct arena *a, const char *text, const struct need *need, const char *why)
{
    char *longer = arena_printf(a, "%s%sIt cannot %s: %s.", text, text[0] != '\0' ? " " : "",
                                need->purpose, why);

    longer[utf8_head(longer, NEEDS_TEXT_BYTES_MAX)] = '\0';
    utf8_clean(longer);
    return longer;
}

char *needs_lacks(struct needs *n, uint64_t now_ms, struct arena *a)
{
    const struct need *stuck = n->running != NULL ? find_stuck(n->running, now_ms) : NULL;

    if (stuck != NULL)
        return add_lack(a, "", stuck, "a file system does not answer; check this host's mounts");
    if (n->done == NULL)
        return NULL;
    char *text = arena_strdup(a, "");

    for (size_t i = 0; i < n->done->count; i++) {
        const struct result *x = &n->done->results[i];

        if (x->rc < 0 &&
            (x->rc != -ERR_UNAVAILABLE || x->checked_ms - x->failed_since_ms >= NEEDS_OUTAGE_MS))
            text = add_lack(a, text, &x->need, x->error.message);
    }
    return text;
}
