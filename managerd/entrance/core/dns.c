#include "managerd/entrance/core/dns.h"

#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "managerd/entrance/core/dns_name.h"
#include "managerd/model/routes.h"
#include "managerd/store/each.h"

enum { EVENT_PAUSE_MS = 200, REFUSED_PAUSE_MS = 1000, QUOTA_MS = 60 * 1000 };

/* What the provider has last said about the size of a zone. */
struct kept_zone {
    uint32_t quota;  /* 0: none is known */
    int64_t others;  /* the records that are not the cluster's addresses */
    int64_t own;     /* the cluster's, in this run */
    uint64_t ask_ms; /* from then on, a list asks again */
    struct name_share share;
};

struct kept_name {
    struct id id;
    struct name_memory memory;
};

struct dns_keeper {
    struct kept_name *names; /* one for each stored object, in the order of their ids */
    size_t name_count;
    struct kept_zone zones[DNS_ZONES_MAX]; /* in the order of the settings */
    struct dns_hosts hosts;
    int64_t configured_at; /* of the settings to which the names' memories belong */
    uint64_t due_ms, ran_ms;
    uint64_t repaid_ms; /* when the calls so far no longer count against the burst */
    uint64_t paused_ms; /* until then, the provider wants no request */
    bool locked;        /* no change begins until a running one has ended */
    bool waits;
    struct arena arena; /* of the call */
    struct provider_call call;
    struct name_memory *caller;
    struct kept_zone *callers_zone;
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

/* Returns how many records of each type so many names can have within `room` records. */
static size_t fit(const struct dns_hosts *h, int64_t name_count, int64_t room, int64_t least)
{
    int64_t hosts[2] = { 0 }, each = NAME_RECORDS_MAX;

    for (size_t i = 0; i < h->count; i++)
        hosts[strchr(h->items[i].address, ':') != NULL] += h->items[i].health != TARGET_LOST;
    while (each > least && name_count * (MIN(each, hosts[0]) + MIN(each, hosts[1])) > room)
        each--;
    return (size_t)each;
}

/* Divides what others leave of each zone among its names. The gap between the two limits keeps a
 * challenge's records from making others come and go. A name never gives up its second record,
 * because a zone that then fills would have no room to replace the first. */
static void share_zones(struct dns_keeper *k, const struct store *s)
{
    const Skep__DnsSettings *d = dns_settings_of(s);

    for (size_t i = 0; i < d->n_zones && i < DNS_ZONES_MAX; i++) {
        struct kept_zone *z = &k->zones[i];
        int64_t name_count = 0, room = z->quota > 0 ? z->quota - z->others : INT32_MAX;

        z->own = 0;
        EACH_OBJECT (Skep__DnsName, n, s, SKEP__KIND__KIND_DNS_NAME) {
            if (dns_settings_zone(d, n->name) != d->zones[i] ||
                n->state == DNS_NAME_STATE(FOREIGN) || dns_name_is_remnant(n))
                continue;
            name_count++;
            z->own += (int64_t)n->n_published;
        }
        z->share =
            (struct name_share){ fit(&k->hosts, name_count, room - DNS_FREE_WANTED, 1),
                                 fit(&k->hosts, name_count, room - DNS_FREE_MIN, 2), z->quota };
    }
}

static struct kept_zone *zone_of(struct dns_keeper *k, const Skep__DnsSettings *d, const char *name)
{
    const char *zone = dns_settings_zone(d, name);

    for (size_t i = 0; zone != NULL && i < DNS_ZONES_MAX; i++) {
        if (d->zones[i] == zone)
            return &k->zones[i];
    }
    return NULL;
}

static bool is_changing(const struct dns_keeper *k)
{
    for (size_t i = 0; i < k->name_count; i++) {
        if (name_is_changing(&k->names[i].memory))
            return true;
    }
    return false;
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
    struct name_step step = { p->arena,      p->env,           &p->keeper->hosts,
                              &name->memory, .stored = stored, .locked = p->keeper->locked };
    struct kept_zone *zone = zone_of(p->keeper, dns_settings_of(s), stored->name);

    /* The records of a zone that was given up stay as they are. */
    step.forgets = zone == NULL;
    if (zone != NULL) {
        step.share = zone->share;
        name_decide(&step, routes_find_name(p->routed, p->routed_count, stored->name) != NULL);
    }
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
    k->callers_zone = zone_of(k, dns_settings_of(step->env->store), step->call.name);
    /* Records are given up only on a recent count, because a take-over makes them the cluster's. */
    k->call.wants_quota =
        k->call.action == PROVIDER_LIST &&
        (k->ran_ms >= k->callers_zone->ask_ms || step->share.keeps < NAME_RECORDS_MAX);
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
        memset(k->zones, 0, sizeof(k->zones));
    }
    match_store(k, env->store);
    k->locked &= is_changing(k);
    if (settings != NULL) {
        p.routed_count = routes_names(&a, env->store, &p.routed);
        update_hosts(k, env);
        share_zones(k, env->store);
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
    struct kept_zone *z = k->callers_zone;

    /* The provider may lock more than one set for a change, so ours may be the cause. */
    if (answer->locked && k->call.action != PROVIDER_LIST && k->call.ticket.id == 0 &&
        is_changing(k)) {
        k->locked = k->caller->yields = true;
    } else {
        name_on_answer(k->caller, &k->call, answer, now_ms);
        k->locked &= k->call.ticket.id == 0 || answer->ticket.id != 0;
        k->paused_ms = now_ms + answer->pause_ms;
    }
    if (k->call.wants_quota && answer->error == NULL)
        z->ask_ms = now_ms + QUOTA_MS;
    if (answer->quota > 0) {
        z->quota = answer->quota;
        z->others = MAX(answer->usage - z->own, (int64_t)0);
    }
    k->repaid_ms = MAX(k->repaid_ms, k->ran_ms) + (answer->cost_ms ? answer->cost_ms : DNS_CALL_MS);
    k->waits = false;
    k->due_ms = 0;
}
