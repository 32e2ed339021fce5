/* Gives the other files dice, the trace, and access to the stack's services. */
#include "test/sim/mix/life.h"

#include <stdarg.h>

unsigned life_roll(struct life *l, unsigned bound)
{
    return (unsigned)prng_below(&l->dice, bound);
}

bool life_one_in(struct life *l, unsigned count)
{
    return life_roll(l, count) == 0;
}

char *life_pick(struct life *l, const char *choices)
{
    unsigned count = 1;

    for (const char *c = choices; *c != '\0'; c++)
        count += *c == '|';
    for (unsigned skip = life_roll(l, count); skip > 0; skip--)
        choices += strcspn(choices, "|") + 1;
    return arena_printf(&l->arena, "%.*s", (int)strcspn(choices, "|"), choices);
}

void life_tell(struct life *l, const char *format, ...)
{
    va_list args;

    if (l->trace == NULL || life_is_broken(l))
        return;
    va_start(args, format);
    fprintf(l->trace, "%.1f == ", (double)l->world.now_ms / 1000);
    (void)vfprintf(l->trace, format, args);
    fprintf(l->trace, "\n");
    va_end(args);
}

void life_break(struct life *l, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    if (!life_is_broken(l))
        (void)vsnprintf(l->result.broken, sizeof(l->result.broken), format, args);
    va_end(args);
}

bool life_is_broken(const struct life *l)
{
    return l->result.broken[0] != '\0';
}

bool life_may_predate(const struct life *l, uint64_t at_ms)
{
    uint64_t ticks = l->world.flight_ticks_max;

    return ticks > 0 && l->world.now_ms <= at_ms + ticks * WORLD_TICK_MS;
}

const Skep__Service *life_service(const struct life *l, const struct member *m)
{
    return m->id.s[0] != '\0' ? store_service(l->world.store, m->id.s) : NULL;
}

struct member *life_member(struct life *l, const char *service_id)
{
    for (struct member *m = l->members; m < l->members + ROLES; m++) {
        if (strcmp(m->id.s, service_id) == 0)
            return m;
    }
    return NULL;
}

struct member *life_any_member(struct life *l)
{
    struct member *m = &l->members[life_roll(l, ROLES)];

    return life_service(l, m) != NULL ? m : &l->members[WEB];
}

const Skep__Task *life_tasks(const struct life *l, const struct member *m, struct store_iter *it)
{
    return m->id.s[0] != '\0' ? store_service_tasks(l->world.store, m->id.s, it) : NULL;
}

const Skep__ServiceSpec *life_spec_of(const struct life *l, const Skep__Task *t)
{
    const Skep__Revision *r = store_task_revision(l->world.store, t);

    return r != NULL ? r->spec : NULL;
}

const char *life_host(unsigned number)
{
    static const char *const names[DISKS_HOSTS] = { "n0", "n1", "n2", "n3" };

    return names[number];
}

const Skep__Node *life_node(const struct life *l, unsigned host)
{
    return store_node(l->world.store, disks_node(l->disks, life_host(host)));
}
