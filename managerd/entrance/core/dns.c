#include "managerd/entrance/core/dns.h"

#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "managerd/entrance/core/dns_name.h"
#include "managerd/model/routes.h"

enum { EVENT_PAUSE_MS = 200, REFUSED_PAUSE_MS = 1000 };

struct kept_name {
    struct id id;
    struct name_memory memory;
};

struct dns_keeper {
    struct kept_name *names; /* one for each stored object, in the order of their ids */
    size_t name_count;
    struct dns_hosts hosts;
    int64_t configured_at; /* of the settings to which the names' memories belong */
    uint64_t due_ms, ran_ms;
    uint64_t repaid_ms; /* when the calls so far no longer count against the burst */
    uint64_t paused_ms; /* until then, the provider wants no request */
    bool waits;
    struct arena arena; /* of the call */
    struct provider_call call;
    struct name_memory *caller;
};

struct pass {
    struct dns_keeper *keeper;
    struct arena *arena;
    const struct core_env *env;
    struct store_tx *tx;
    struct routed_name *routed;
    size_t routed_count;
    struct name_step best; /* has the most urgent call */
};

static void forget_names(struct dns_keeper *k)
{
    for (size_t i = 0; i < k->name_count; i++)
        name_memory_deinit(&k->names[i].memory);
    free(TAKE_PTR(k->names));
    k->name_count = 0;
}

struct dns_keeper *dns_keeper_new(void)
{
    return xcalloc(1, sizeof(struct dns_keeper));
}

void dns_keeper_free(struct dns_keeper *k)
{
    if (k == NULL)
        return;
    forget_names(k);
    dns_hosts_deinit(&k->hosts);
    arena_deinit(&k->arena);
    free(k);
}

/* ---- a run ---- */

static void match_store(struct dns_keeper *k, const struct store *s)
{
    struct kept_name *names =
        xcalloc(store_count(s, SKEP__KIND__KIND_DNS_NAME) + 1, sizeof(*names));
    size_t count = 0, old = 0;

    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_DNS_NAME); o != NULL;
         o = store_next(s, o), count++) {
        while (old < k->name_count && strcmp(k->names[old].id.s, object_id(o)) < 0)
            old++;
        names[count].id = id_from_str(object_id(o));
        if (old < k->name_count && strcmp(k->names[old].id.s, object_id(o)) == 0) {
            names[count].memory = k->names[old].memory;
            k->names[old].memory = (struct name_memory){ 0 };
        }
    }
    forget_names(k);
    k->names = names;
    k->name_count = count;
}

static void update_hosts(struct dns_keeper *k, const struct core_env *env)
{
    uint64_t digest = k->hosts.digest;

    k->due_ms = dns_hosts_update(&k->hosts, env);
    /* What has failed may not be what is needed now. */
    for (size_t i = 0; digest != k->hosts.digest && i < k->name_count; i++)
        k->names[i].memory.retry_ms = 0;
}

static void add_new_names(const struct pass *p)
{
    const struct store *s = p->env->store;

    for (size_t i = 0; i < p->routed_count && !store_tx_full(p->tx); i++) {
        Skep__DnsName n = SKEP__DNS_NAME__INIT;
        struct id id = dns_name_id(p->routed[i].name);

        n.id = id.s;
        n.name = (char *)p->routed[i].name;
        if (dns_settings_zone(dns_settings_of(s), n.name) != NULL &&
            store_get(s, SKEP__KIND__KIND_DNS_NAME, id.s) == NULL)
            store_tx_create(p->tx, &n.base);
    }
}

static void advance(struct pass *p, struct kept_name *name)
{
    const struct store *s = p->env->store;
    const Skep__DnsName *stored =
        (const Skep__DnsName *)store_get(s, SKEP__KIND__KIND_DNS_NAME, name->id.s);
    struct name_step step = { p->arena, p->env, &p->keeper->hosts, &name->memory,
                              .stored = stored };

    /* The records of a zone that was given up stay as they are. */
    step.forgets = dns_settings_zone(dns_settings_of(s), stored->name) == NULL;
    if (!step.forgets)
        name_decide(&step, routes_find_name(p->routed, p->routed_count, stored->name) != NULL);
    if (step.forgets)
        store_tx_remove(p->tx, SKEP__KIND__KIND_DNS_NAME, stored->id, stored->meta->version);
    else if (!message_equal(&step.next.base, &stored->base))
        store_tx_update(p->tx, &step.next.base, stored->meta->version, 0);
    else if (step.urgency < p->best.urgency)
        p->best = step;
    else
        p->keeper->due_ms = MIN(p->keeper->due_ms, step.due_ms);
}

/* Retries and routine calls leave half of the burst to the loss of a host. */
static const struct provider_call *start_call(struct dns_keeper *k, const struct name_step *step)
{
    uint64_t credit_ms = DNS_BURST_MS / (step->urgency >= URGENT_RETRY ? 2 : 1) - DNS_CALL_MS;
    uint64_t start_ms = MAX(k->repaid_ms > credit_ms ? k->repaid_ms - credit_ms : 0, k->paused_ms);

    if (start_ms > k->ran_ms) {
        k->due_ms = MIN(k->due_ms, start_ms);
        return NULL;
    }
    arena_reset(&k->arena);
    k->call = step->call;
    k->call.name = arena_strdup(&k->arena, step->call.name);
    if (step->call.value != NULL)
        k->call.value = arena_strdup(&k->arena, step->call.value);
    k->call.traits = step->memory->traits;
    k->caller = step->memory;
    k->waits = true;
    return &k->call;
}

const struct provider_call *dns_keeper_run(struct dns_keeper *k, const struct core_env *env,
                                           struct store_tx *tx)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct pass p = { k, &a, env, tx, .best = { .urgency = NO_CALL } };
    const Skep__DnsSettings *settings = dns_settings_of(env->store);

    k->ran_ms = env->now_ms;
    k->due_ms = CORE_NEVER;
    if (dns_settings_paused(env->store))
        return NULL;
    if (settings != NULL && settings->configured_at != k->configured_at) {
        k->configured_at = settings->configured_at;
        k->paused_ms = 0;
        forget_names(k);
    }
    match_store(k, env->store);
    if (settings != NULL) {
        p.routed_count = routes_names(&a, env->store, &p.routed);
        update_hosts(k, env);
        add_new_names(&p);
    }
    for (size_t i = 0; i < k->name_count && !store_tx_full(tx); i++)
        advance(&p, &k->names[i]);
    k->waits = store_tx_action_count(tx) > 0;
    return !k->waits && p.best.urgency != NO_CALL ? start_call(k, &p.best) : NULL;
}

/* ---- events and results ---- */

uint64_t dns_keeper_due_ms(const struct dns_keeper *k)
{
    return k->waits ? CORE_NEVER : k->due_ms;
}

void dns_keeper_on_event(struct dns_keeper *k, const struct store_event *ev)
{
    if (ev->kind == SKEP__KIND__KIND_CLUSTER || ev->kind == SKEP__KIND__KIND_DNS_NAME ||
        (k->configured_at != 0 && (ev->kind == SKEP__KIND__KIND_NODE || routes_touched(ev))))
        k->due_ms = MIN(k->due_ms, k->ran_ms + EVENT_PAUSE_MS);
}

void dns_keeper_on_result(struct dns_keeper *k, int rc)
{
    k->waits = false;
    k->due_ms = rc < 0 ? k->ran_ms + REFUSED_PAUSE_MS : 0;
}

void dns_keeper_on_answer(struct dns_keeper *k, const struct provider_answer *answer,
                          uint64_t now_ms)
{
    name_on_answer(k->caller, &k->call, answer, now_ms);
    k->repaid_ms = MAX(k->repaid_ms, k->ran_ms) + (answer->cost_ms ? answer->cost_ms : DNS_CALL_MS);
    k->paused_ms = now_ms + answer->pause_ms;
    k->waits = false;
    k->due_ms = 0;
}
