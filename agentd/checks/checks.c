/* Repeats the tests of this host's engine, disk and proxy, and lists their results in heartbeats.
 */
#include "agentd/checks/internal.h"

#include <errno.h>
#include <signal.h>

#include "agentd/https/routes.h"
#include "agentd/images/space/images.h"
#include "agentd/session/link/link.h"
#include "agentd/tasks/tasks.h"
#include "common/log.h"
#include "common/model/node.h"

struct checks {
    struct loop_timer timer;
    struct engine_check engine;
    struct disk_check disk;
    Skep__Symptom__Cause causes[CHECK_KINDS];
};

static bool fails(Skep__Symptom__Cause cause)
{
    return cause != SYMPTOM(UNKNOWN) && cause != SYMPTOM(NONE);
}

static Skep__HostCheck *result_of(struct arena *a, Skep__HostCheck__Kind kind,
                                  Skep__Symptom__Cause cause)
{
    Skep__HostCheck *check = MESSAGE_NEW(a, host_check);

    check->kind = kind;
    if (fails(cause)) {
        check->result = CHECK_RESULT(FAILS);
        check_describe(a, check, cause, "", "");
    }
    return check;
}

static void take(struct agent *ag, Skep__HostCheck__Kind kind, Skep__Symptom__Cause cause)
{
    CLEANUP_ARENA struct arena a = { 0 };
    bool failed = fails(ag->checks->causes[kind]);

    ag->checks->causes[kind] = cause;
    if (fails(cause) == failed)
        return;
    if (failed)
        log_info("host.recovered", "check=%s", check_kind(kind)->name);
    else
        log_warn("host.fault", "check=%s error=\"%s\"", check_kind(kind)->name,
                 result_of(&a, kind, cause)->detail);
    link_describe(ag->link);
}

/* Takes tasks out of service whose process has ended. They end when the engine says how. An engine
 * that answers pings gets one tick for that, because its work on containers may hang nevertheless.
 * A task whose pid was reused within one tick is missed. */
static void find_vanished(struct agent *ag, bool engine_is_silent, uint64_t now_ms)
{
    const struct task_event ev = { .type = TASK_EV_VANISHED, .now_ms = now_ms };

    for (size_t i = ag->table.count; i-- > 0;) { /* as tasks_feed_all() goes through them */
        struct task_entry *en = i < ag->table.count ? ag->table.entries[i] : NULL;

        if (en == NULL || !task_can_be_checked(&en->task) || en->task.vanished ||
            en->task.cut_short || en->task.container.pid <= 0)
            continue;
        const int pid = en->task.container.pid;
        const bool is_overdue = en->was_missed && en->seen_pid == pid;

        en->was_missed = kill(pid, 0) < 0 && errno == ESRCH;
        if (!en->was_missed)
            en->seen_pid = pid;
        else if (engine_is_silent || is_overdue)
            tasks_feed(ag->tasks, en, &ev);
    }
}

static void tick(void *ctx, uint64_t now_ms)
{
    struct agent *ag = ctx;
    struct checks *c = ag->checks;

    loop_timer_set(ag->loop, &c->timer, now_ms + CHECKS_TICK_MS, tick, ag);
    disk_check_tick(&c->disk, ag->loop, ag->ids->member ? images_engine_folder(ag->images) : "");
    take(ag, HOST_CHECK(DISK), c->disk.fault);
    take(ag, HOST_CHECK(ENGINE), engine_check_tick(&c->engine, ag->o.engine_socket));
    take(ag, HOST_CHECK(PROXY), routes_check_tick(ag->routes));
    find_vanished(ag, c->engine.docker.silent_ticks + c->engine.containerd.silent_ticks > 0,
                  now_ms);
}

static void fill_heartbeat(struct agent *ag, struct arena *a, Skep__NodeHealth *health)
{
    for (Skep__HostCheck__Kind kind = 0; kind < (Skep__HostCheck__Kind)CHECK_KINDS; kind++) {
        if (ag->checks->causes[kind] != SYMPTOM(UNKNOWN))
            LIST_ADD(a, health->n_checks, health->checks,
                     result_of(a, kind, ag->checks->causes[kind]));
    }
}

static void init(struct agent *ag)
{
    ag->checks = xcalloc(1, sizeof(*ag->checks));
    ag->checks->engine.docker.fd = ag->checks->engine.containerd.fd = -1;
    loop_timer_set(ag->loop, &ag->checks->timer, loop_now_ms(ag->loop), tick, ag);
}

static void deinit(struct agent *ag)
{
    loop_timer_cancel(ag->loop, &ag->checks->timer);
    mem_cleanup_close(&ag->checks->engine.docker.fd);
    mem_cleanup_close(&ag->checks->engine.containerd.fd);
    disk_check_deinit(&ag->checks->disk);
    free(ag->checks);
}

const struct agent_part agent_checks_part = {
    .init = init,
    .deinit = deinit,
    .fill_heartbeat = fill_heartbeat,
};
