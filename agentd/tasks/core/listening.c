#include "agentd/tasks/core/listening.h"

#include "agentd/session/core/plain.h"
#include "common/model/route.h"
#include "common/model/service_ports.h"

enum { INTERVAL_MS_MIN = 100, INTERVAL_MS_MAX = 2000, INTERVAL_SHARE = 10 };

static uint64_t bit(size_t i)
{
    return UINT64_C(1) << i;
}

static uint64_t all_of(const struct listening *l)
{
    return l->count == LISTENING_PORTS_MAX ? UINT64_MAX : bit(l->count) - 1;
}

static uint64_t mask_of(const struct listening *l, const uint32_t *ports, size_t count)
{
    uint64_t mask = 0;

    for (size_t i = 0; i < l->count; i++)
        mask |= port_listed(ports, count, l->ports[i]) ? bit(i) : 0;
    return mask;
}

void listening_init(struct listening *l, const Skep__TaskAssignment *a)
{
    CLEANUP_ARENA struct arena scratch = { 0 };
    const Skep__TaskStatus *reported = a->task->status;
    struct route *routes;

    *l = (struct listening){ 0 };
    if (a->spec == NULL || a->spec->https == NULL || a->spec->task == NULL ||
        a->spec->task->container == NULL || a->spec->task->container->ready_check != NULL)
        return;
    size_t count = routes_of(&scratch, a->spec->https, &routes);

    for (size_t i = 0; i < count && l->count < LISTENING_PORTS_MAX; i++) {
        const uint32_t port = routes[i].port;

        if (routes[i].redirect == NULL && mask_of(l, &port, 1) == 0)
            l->ports[l->count++] = routes[i].port;
    }
    if (l->count == 0 || reported == NULL || reported->container == NULL ||
        (reported->state != SKEP__TASK_STATE__TASK_RUNNING && reported->n_closed_ports == 0))
        return;
    l->pid = reported->container->pid;
    l->closed = mask_of(l, reported->closed_ports, reported->n_closed_ports);
    l->explained = l->closed != 0 && reported->error[0] != '\0';
    l->adopted = true;
}

bool listening_follow(struct listening *l, int32_t pid, bool has_health_check)
{
    if (has_health_check)
        *l = (struct listening){ 0 };
    if (l->count == 0 || pid == 0 || pid == l->pid)
        return false;
    l->pid = pid;
    l->closed = all_of(l);
    l->local = l->began_ms = l->opened_ms = l->looked_ms = 0;
    l->adopted = l->explained = false;
    return true;
}

bool listening_take(struct listening *l, struct listening_look look, uint64_t now_ms)
{
    const struct listening before = *l;

    l->looked_ms = now_ms;
    if (l->began_ms == 0)
        l->began_ms = now_ms;
    if (l->opened_ms == 0 && look.open != 0)
        l->opened_ms = now_ms;
    l->closed = (l->adopted ? all_of(l) : l->closed) & ~look.open;
    /* A port stays local, because each report is a write to the managers' log. */
    l->local = (l->local | look.local) & l->closed;
    l->adopted = false;
    l->explained = l->closed != 0 && (l->explained || now_ms - l->began_ms >= LISTENING_QUIET_MS);
    return l->closed != before.closed || l->explained != before.explained ||
           (l->explained && l->local != before.local);
}

bool listening_needs_looks(const struct listening *l)
{
    return l->closed != 0 || l->adopted;
}

uint32_t listening_interval_ms(const struct listening *l)
{
    uint64_t share_ms = (l->looked_ms - l->began_ms) / INTERVAL_SHARE;

    return (uint32_t)MIN(INTERVAL_MS_MIN + share_ms, (uint64_t)INTERVAL_MS_MAX);
}

bool listening_holds(const struct listening *l)
{
    if (l->closed == 0)
        return false;
    if (l->opened_ms != 0)
        return l->looked_ms - l->opened_ms < LISTENING_OTHERS_MS;
    return l->looked_ms - l->began_ms < LISTENING_FIRST_MS;
}

bool listening_explain(const struct listening *l, char *ret_text, size_t size)
{
    if (!l->explained)
        return false;
    size_t i = (size_t)__builtin_ctzll(l->closed);

    if ((l->local & bit(i)) != 0)
        plain_format(ret_text, size,
                     "not ready: the routed port %u is open only at localhost; listen on 0.0.0.0",
                     l->ports[i]);
    else
        plain_format(ret_text, size, "not ready: nothing listens on the routed port %u",
                     l->ports[i]);
    return true;
}

size_t listening_closed(const struct listening *l, uint32_t ret_ports[LISTENING_PORTS_MAX])
{
    size_t count = 0;

    for (size_t i = 0; i < l->count; i++) {
        if ((l->closed & bit(i)) != 0)
            ret_ports[count++] = l->ports[i];
    }
    return count;
}
