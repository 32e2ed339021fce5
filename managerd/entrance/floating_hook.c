#include "managerd/entrance/floating_hook.h"

#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/linux/job.h"
#include "common/linux/needs.h"
#include "common/log.h"
#include "common/model/floating_move.h"
#include "common/spawn.h"
#include "common/thread.h"
#include "managerd/entrance/core/floating.h"
#include "managerd/images/logins/helper.h"
#include "managerd/model/floating.h"

#define PYTHON "/usr/bin/python3"

enum { OUTPUT_BYTES_MAX = 256 << 10 };
/* A superseded call gets this long in all, because a killed hook may leave its work half done. */
enum { SUPERSEDED_CALL_MS = 30 * 1000 };

struct floating_hook {
    struct loop *loop;
    struct replica *replica;
    struct loop_timer timer;
    struct job *job; /* NULL: no call runs */
    uint64_t spared_until_ms;

    /* These belong to the job while it runs. */
    struct arena arena;
    struct floating_call call;
    struct err error;
};

struct floating_hook *floating_hook_new(struct loop *loop, struct replica *replica)
{
    struct floating_hook *h = xcalloc(1, sizeof(*h));

    h->loop = loop;
    h->replica = replica;
    return h;
}

void floating_hook_free(struct floating_hook *h)
{
    if (h == NULL)
        return;
    loop_timer_cancel(h->loop, &h->timer);
    job_join(h->job);
    arena_deinit(&h->arena);
    free(h);
}

/* The owner's program of the same name comes first. */
static bool is_shipped(const char *hook, const char *path)
{
    return (strcmp(hook, "hetzner") == 0 || strcmp(hook, "digitalocean") == 0) &&
           access(path, F_OK) < 0;
}

/* The program gets nothing of managerd's environment. Only a refusal gives ERR_PRECONDITION. */
static int run_program(struct arena *a, const char *const *argv, int refusal, int limit_ms,
                       const int *cancel_fd, struct err *e)
{
    CLEANUP_BUF struct buf output = BUF_INIT(OUTPUT_BYTES_MAX);
    const char *const env[] = { HELPER_PATH, NULL };
    const struct spawn s = { .argv = argv,
                             .env = env,
                             .streams = { SPAWN_NULL, SPAWN_WITH_ERRORS, SPAWN_PIPE },
                             .own_group = true };
    const struct spawn_watch w = { .deadline_ms = clock_now_ms() + (uint64_t)limit_ms,
                                   .cancel_fd = cancel_fd,
                                   .errors = &output };
    struct child child;
    int rc = spawn_run(&s, &w, &child, e);

    if (rc == -ERR_TIMEOUT)
        return err_set(e, ERR_TIMEOUT, "the hook did not finish within %d s", limit_ms / 1000);
    if (rc < 0 || child.status == 0)
        return rc;
    const char *line = helper_last_line(a, buf_str(&output));
    const int code = child.status == EX_TEMPFAIL ? ERR_UNAVAILABLE : ERR_IO;

    return err_set(e, child.status == refusal ? ERR_PRECONDITION : code,
                   "the hook exited with status %d%s%s", child.status, line[0] != '\0' ? ": " : "",
                   line);
}

/* A call without an address is a check, which only the shipped hooks understand. */
static int call_hook(const struct floating_call *c, int limit_ms, const int *cancel_fd,
                     struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const char *path = arena_printf(&a, "%s/%s", FLOATING_HOOK_DIR, c->hook);

    thread_drop_priority(); /* the program would inherit it */
    if (!is_shipped(c->hook, path)) {
        const char *const argv[] = { path, c->address, c->hostname, c->node_address, NULL };
        int rc = helper_check_program(path, e);

        if (rc == 0 && c->address != NULL) /* it may exit with 1 until a slow provider follows */
            rc = run_program(&a, argv, EX_UNAVAILABLE, limit_ms, cancel_fd, e);
        return rc;
    }
    if (access(PYTHON, X_OK) < 0)
        return err_set(e, ERR_NOT_FOUND, PYTHON " is missing; install the package python3");
    CLEANUP_FREE char *program = spawn_find("skep-floating", e);
    const char *token = arena_printf(&a, "%s.token", path);
    const char *const argv[] = { program,     c->hook,         token, c->address,
                                 c->hostname, c->node_address, NULL };

    return program != NULL ? run_program(&a, argv, 1, limit_ms, cancel_fd, e) : -ERR_NOT_FOUND;
}

int floating_hook_check(const char *name, struct err *e)
{
    return call_hook(&(struct floating_call){ .hook = name }, NEEDS_CHECK_MS_MAX, NULL, e);
}

static void run_job(void *ctx, struct job *job)
{
    struct floating_hook *h = ctx;
    const int cancel_fd = job_cancel_fd(job);

    if (call_hook(&h->call, FLOATING_CALL_MS, &cancel_fd, &h->error) == 0)
        h->error = (struct err){ 0 };
}

static void finish(void *ctx)
{
    struct floating_hook *h = ctx;
    const struct floating_call *c = &h->call;

    h->job = NULL;
    if (h->error.code == 0)
        log_info("floating.hook", "address=%s node=%s", c->address, c->hostname);
    else
        log_warn("floating.hook", "address=%s node=%s error=\"%s\" next=retry", c->address,
                 c->hostname, h->error.message);
    arena_deinit(&h->arena);
    if (!replica_leading(h->replica))
        return;
    floating_end_call(replica_core(h->replica, &floating_ops), h->error.message,
                      h->error.code == ERR_PRECONDITION, loop_now_ms(h->loop));
    replica_wake_cores(h->replica);
}

static void on_timer(void *ctx, uint64_t now_ms)
{
    (void)now_ms; /* floating_hook_run() reads the loop's time */
    floating_hook_run(ctx);
}

void floating_hook_run(struct floating_hook *h)
{
    if (!replica_leading(h->replica))
        return;
    const struct core_env env = replica_env(h->replica);
    struct floating *core = replica_core(h->replica, &floating_ops);

    if (h->job != NULL) {
        if (loop_now_ms(h->loop) >= h->spared_until_ms &&
            floating_call_is_superseded(core, env.store))
            job_cancel(h->job);
        return;
    }
    uint64_t at_ms = floating_next_call(core, &env, &h->arena, &h->call);

    if (at_ms != 0) {
        if (at_ms != CORE_NEVER)
            loop_timer_set(h->loop, &h->timer, at_ms, on_timer, h);
        return;
    }
    h->error = (struct err){ 0 };
    h->spared_until_ms = loop_now_ms(h->loop) + SUPERSEDED_CALL_MS;
    loop_timer_set(h->loop, &h->timer, h->spared_until_ms, on_timer, h);
    h->job = job_launch(h->loop, run_job, finish, h, &h->error);
    if (h->job == NULL)
        finish(h);
}

void floating_hook_cancel(struct floating_hook *h)
{
    job_cancel(h->job);
}
