/* Runs the keeper of DNS records for three hosts and one route, at a provider in memory. */
#ifndef SKEP_TEST_UNIT_MANAGERD_ENTRANCE_CORE_DNS_RIG_H
#define SKEP_TEST_UNIT_MANAGERD_ENTRANCE_CORE_DNS_RIG_H

#include <string.h>

#include "common/message.h"
#include "common/model/level.h"
#include "common/text_list.h"
#include "managerd/entrance/core/dns.h"
#include "managerd/entrance/core/dns_configure.h"
#include "managerd/entrance/core/dns_name.h"
#include "test/lib/fixture.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define H1 "203.0.113.1"
#define H2 "203.0.113.2"
#define H3 "203.0.113.3"
#define ALL H1 " " H2 " " H3
#define WEB "web.example.com"
#define DOWN "status.state=NODE_DOWN"
#define READY "status.state=NODE_READY"
#define LABEL "spec.annotations.labels[0].key=public-address spec.annotations.labels[0].value="
#define SETTINGS                                                                                   \
    "settings.provider=ddns settings.zones[0]=example.com "                                        \
    "settings.env[0].key=LEXICON_DDNS_AUTH_TOKEN settings.env[0].value=hush "

struct record {
    const char *name, *type, *value;
};

static struct fixture f;
static struct dns_keeper *keeper;
static uint64_t now_ms;
static struct {
    struct record records[512];
    size_t count, calls;
    const char *broken; /* calls for this name fail */
    bool ignores;       /* it answers changes with a success, and makes none */
    bool loses_leader;  /* after each change, and before its answer */
    uint64_t call_ms;
    uint32_t cost_ms, pause_ms;
    Skep__DnsTraits *traits;
    size_t exposed; /* records that were made without word of the proxy */
    uint32_t quota;
    size_t refused; /* changes, for the quota or a lock */
    /* With `has_actions`, a change takes effect after some seconds, as at Hetzner. */
    bool has_actions, locks_all;
    const char *locked; /* somebody else's action runs on this name */
    struct action {
        struct provider_call call;
        uint64_t start_ms, end_ms;
        bool ended;
    } actions[2048];
    size_t action_count, running, running_max;
} zone;

/* ---- the provider ---- */

static inline struct provider_answer list(const char *name, const char *type)
{
    struct provider_answer answer = { 0 };
    bool exists = false;

    for (size_t i = 0; i < zone.count; i++) {
        const struct record *r = &zone.records[i];

        exists |= strcmp(r->name, name) == 0;
        if (strcmp(r->name, name) == 0 && (type == NULL || strcmp(r->type, type) == 0))
            LIST_ADD(&f.arena, answer.count, answer.values, (char *)r->value);
    }
    if (exists || type == NULL || name[0] == '*')
        return answer;
    return list(arena_printf(&f.arena, "*%s", strchr(name, '.')), type);
}

static inline struct provider_answer serve(const struct provider_call *c)
{
    size_t i = 0;

    if (zone.broken != NULL && strcmp(zone.broken, c->name) == 0)
        return (struct provider_answer){ .error = "oops", .pause_ms = zone.pause_ms };
    if (c->action == PROVIDER_LIST)
        return list(c->name, c->type);
    const Skep__DnsName *stored = dns_name_find(f.s, c->name);

    zone.exposed += c->action == PROVIDER_CREATE && (c->traits == NULL || !c->traits->proxied);
    ck_assert_int_ne(stored->state, DNS_NAME_STATE(FOREIGN));
    ck_assert(text_list_has(stored->addresses, stored->n_addresses, c->value));
    while (i < zone.count && (strcmp(zone.records[i].name, c->name) != 0 ||
                              strcmp(zone.records[i].value, c->value) != 0))
        i++;
    const struct provider_answer shown = list(c->name, c->type);

    /* For a missing record, Route 53 fails, or removes one whose address has that text in it. */
    if (c->action == PROVIDER_DELETE)
        ck_assert(text_list_has(shown.values, shown.count, c->value));
    if (c->action == PROVIDER_CREATE && zone.quota > 0 && zone.count >= zone.quota) {
        zone.refused++;
        return (struct provider_answer){ .error = "quota exceeded" };
    }
    if (!zone.ignores && c->action == PROVIDER_CREATE && i == zone.count) {
        zone.records[zone.count++] =
            (struct record){ fixture_str(&f, c->name), c->type, fixture_str(&f, c->value) };
    } else if (!zone.ignores && c->action == PROVIDER_DELETE && i < zone.count) {
        zone.records[i] = zone.records[--zone.count];
        ck_assert(list(c->name, NULL).count > 0 || store_service(f.s, "web") == NULL);
    }
    return (struct provider_answer){ 0 };
}

static inline void finish_actions(void)
{
    for (struct action *x = zone.actions; x < zone.actions + zone.action_count; x++) {
        if (x->ended || x->end_ms > now_ms)
            continue;
        x->ended = true;
        zone.running--;
        (void)serve(&x->call);
    }
}

static inline bool is_locked(const struct provider_call *c)
{
    for (const struct action *x = zone.actions; x < zone.actions + zone.action_count; x++) {
        if (!x->ended && (zone.locks_all || (strcmp(x->call.name, c->name) == 0 &&
                                             strcmp(x->call.type, c->type) == 0)))
            return true;
    }
    return zone.locked != NULL && strcmp(zone.locked, c->name) == 0;
}

static inline struct provider_answer answer_call(const struct provider_call *c)
{
    static const uint64_t took_s[] = { 4, 2, 5, 3, 17, 4, 3, 6, 2, 4, 13, 3, 5, 2, 8, 4, 3, 5, 15 };

    zone.calls++;
    finish_actions();
    if (c->ticket.id != 0)
        return (struct provider_answer){ .ticket.id = zone.actions[c->ticket.id - 1].ended
                                                          ? 0
                                                          : c->ticket.id };
    if (!zone.has_actions || c->action == PROVIDER_LIST)
        return serve(c);
    if (is_locked(c)) {
        zone.refused++;
        return (struct provider_answer){ .error = "locked", .locked = true, .pause_ms = 2000 };
    }
    ck_assert_uint_lt(zone.action_count, ARRAY_LEN(zone.actions));
    zone.actions[zone.action_count] =
        (struct action){ { c->action, fixture_str(&f, c->name), c->type,
                           .value = fixture_str(&f, c->value) },
                         .start_ms = now_ms,
                         .end_ms = now_ms + 1000 * took_s[zone.action_count % ARRAY_LEN(took_s)] };
    zone.running++;
    zone.running_max = MAX(zone.running_max, zone.running);
    return (struct provider_answer){ .ticket.id = (int64_t)++zone.action_count };
}

static inline void by_hand(const char *name, const char *type, const char *value)
{
    zone.records[zone.count++] = (struct record){ name, type, value };
}

static inline const char *records(const char *name)
{
    const struct provider_answer all = list(name, NULL);
    const char *text = "";

    if (all.count > 0)
        qsort(all.values, all.count, sizeof(char *), text_list_compare);
    for (size_t i = 0; i < all.count; i++)
        text = arena_printf(&f.arena, "%s%s%s", text, i > 0 ? " " : "", all.values[i]);
    return text;
}

/* ---- the cluster ---- */

static inline void on_event(void *ctx, const struct store_event *ev)
{
    (void)ctx;
    dns_keeper_on_event(keeper, ev);
}

static inline void apply(void)
{
    ck_assert_msg(fixture_apply(&f, on_event, NULL) == 0, "%s", f.e.message);
}

static inline struct core_env env(void)
{
    return (struct core_env){ .store = f.s, .now_ms = now_ms, .wall_ns = f.wall_ns };
}

static inline void change_leader(void)
{
    dns_keeper_free(keeper);
    keeper = dns_keeper_new();
}

static inline void pass_s(unsigned seconds)
{
    uint64_t end_ms = now_ms + seconds * UINT64_C(1000);

    for (unsigned runs = 0; now_ms <= end_ms && dns_keeper_due_ms(keeper) <= end_ms; runs++) {
        now_ms = MAX(now_ms, dns_keeper_due_ms(keeper));
        const struct core_env e = env();
        const struct provider_call *call = dns_keeper_run(keeper, &e, f.tx);

        ck_assert_uint_lt(runs, 10000);
        if (store_tx_action_count(f.tx) > 0) {
            apply();
            dns_keeper_on_result(keeper, 0);
        } else if (call != NULL) {
            struct provider_answer answer = answer_call(call);

            answer.quota = call->wants_quota ? zone.quota : 0;
            answer.usage = (uint32_t)zone.count;
            answer.cost_ms = zone.cost_ms;
            answer.traits = zone.traits;
            now_ms += zone.call_ms;
            if (zone.loses_leader && call->action != PROVIDER_LIST)
                change_leader();
            else
                dns_keeper_on_answer(keeper, &answer, now_ms);
        }
    }
    now_ms = MAX(now_ms, end_ms);
}

static inline void add(void *object, const char *fields)
{
    spec_set_all(object, &f.arena, fields);
    store_tx_create(f.tx, object);
    apply();
}

static inline void edit(Skep__Kind kind, const char *id, const char *fields)
{
    void *object = fixture_edit(&f, kind, id);

    spec_set_all(object, &f.arena, fields);
    store_tx_update(f.tx, object, 0, 0);
    apply();
}

static inline void node(const char *id, const char *fields)
{
    edit(SKEP__KIND__KIND_NODE, id, fields);
}

static inline void add_node(unsigned n)
{
    const char *id = arena_printf(&f.arena, "n%u", n);

    add(fixture_node(&f, id, id),
        arena_printf(&f.arena, READY " description.network.mtu=1 status.address=203.0.113.%u", n));
}

static inline void route(const char *id, const char *name)
{
    add(fixture_service(&f, id, id, 0), arena_printf(&f.arena, "spec.https.routes[0]=%s:80", name));
}

static inline int configure(const char *fields)
{
    Skep__DnsConfigureRequest request = SKEP__DNS_CONFIGURE_REQUEST__INIT;
    const struct core_env core = env();
    const Skep__DnsSettings *settings;

    spec_set_all(&request.base, &f.arena, fields);
    int rc = dns_configure(&(struct control_env){ .core = &core, .arena = &f.arena }, &request,
                           f.tx, &settings, &f.e);

    if (rc == 0)
        apply();
    store_tx_clear(f.tx);
    return rc;
}

static inline struct dns_verdict judge(const char *name)
{
    const struct dns_facts facts = dns_facts_of(&f.arena, f.s);

    return dns_name_judge(&facts, name);
}

static inline void remove_web(void)
{
    store_tx_remove(f.tx, SKEP__KIND__KIND_SERVICE, "web", 0);
    apply();
}

static inline void expect(unsigned seconds, const char *name, const char *addresses,
                          const char *word)
{
    pass_s(seconds);
    ck_assert_str_eq(records(name), addresses);
    ck_assert_str_eq(dns_status_word(judge(name).status), word);
    ck_assert_int_eq(dns_status_of_word(word), judge(name).status);
}

static inline void setup(void)
{
    memset(&zone, 0, sizeof(zone));
    now_ms = 1000;
    fixture_init(&f, 1);
    keeper = dns_keeper_new();
    add(fixture_cluster(&f, "c"), "generation=1");
    store_tx_raise(f.tx, LEVEL_6);
    apply();
    for (unsigned n = 1; n <= 3; n++)
        add_node(n);
    ck_assert_int_eq(configure(SETTINGS), 0);
    route("web", WEB);
}

static inline void teardown(void)
{
    dns_keeper_free(keeper);
    fixture_deinit(&f);
}

#endif
