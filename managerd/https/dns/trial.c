#include "managerd/https/dns/trial.h"

#include "common/clock.h"
#include "common/text_list.h"
#include "managerd/https/dns/lexicon.h"
#include "managerd/https/dns/rest.h"
#include "managerd/https/dns/text_record.h"
#include "managerd/model/dns_names.h"

/* After this time nothing new is begun, because `ctl` waits for five minutes. A zone takes ten
 * changes, and one with a ticket takes up to 17 s. */
enum { ADDRESSES_MS_MAX = 60 * 1000, TICKETS_MS_MAX = 200 * 1000 };

struct trial {
    const struct provider *p;
    Skep__DnsConfigureResponse *found;
    uint64_t deadline_ms;
    uint32_t ttl_s; /* as the provider has listed it */
    bool skipped;   /* a test, for lack of time */
};

static bool is_late(struct trial *t)
{
    t->skipped = clock_now_ms() > t->deadline_ms;
    return t->skipped;
}

#define WARN(t, ...)                                                                               \
    LIST_ADD((t)->p->arena, (t)->found->n_warnings, (t)->found->warnings,                          \
             arena_printf((t)->p->arena, __VA_ARGS__))

static void check_removed(struct trial *t, const struct provider_call *removal)
{
    const char *error = provider_confirm(t->p, removal).error;

    if (error != NULL)
        WARN(t, "%s records cannot be removed, so delete those of %s yourself: %s", removal->type,
             removal->name, error);
}

/* Gives a name one or two addresses and removes them, as for hosts that come and go. */
static const char *try_addresses(struct trial *t, const char *name, const char *type, size_t count)
{
    static const char *const v4[] = { "192.0.2.1", "192.0.2.2" }, *const v6[] = { "2001:db8::1" };
    const char *const *values = strcmp(type, "A") == 0 ? v4 : v6;
    const struct provider steady = { t->p->arena, t->p->settings, NULL };
    struct provider_call call = { PROVIDER_CREATE, name, .type = type };
    struct provider_answer answer = { 0 };
    size_t made = 0;

    if (is_late(t) || !provider_pause(t->p, 0))
        return NULL;
    while (answer.error == NULL && made < count) {
        call.value = values[made++];
        answer = provider_insist(t->p, &call);
    }
    if (answer.error == NULL)
        answer = provider_confirm(t->p, &call);
    if (answer.error == NULL && !text_list_has(answer.values, answer.count, values[0]))
        answer.error = "a second address replaces the first";
    if (answer.error == NULL && answer.traits != NULL && !answer.traits->proxied)
        t->ttl_s = MAX(t->ttl_s, answer.traits->ttl_seconds);
    for (call.action = PROVIDER_DELETE; made > 0;) {
        call.value = values[--made];
        const char *error = provider_insist(&steady, &call).error;

        answer.error = answer.error != NULL ? answer.error : error;
    }
    if (answer.error != NULL)
        return arena_printf(t->p->arena, "%s (delete %s if it is left)", answer.error, name);
    check_removed(t, &call);
    return NULL;
}

/* That name is in use, so it is only read. */
static bool lists_bare_domain(struct trial *t, const char *zone)
{
    static const char *const types[] = { "NS", "A", "MX", "TXT" };

    for (size_t i = 0; i < ARRAY_LEN(types); i++) {
        const struct provider_call list = { PROVIDER_LIST, zone, .type = types[i] };

        if (is_late(t) || provider_ask(t->p, &list).count > 0)
            return true;
    }
    return false;
}

static void try_zone(struct trial *t, const char *zone, const char *word)
{
    const char *wildcard = arena_printf(t->p->arena, "*.skep-test-%.8s.%s", word, zone);
    const char *name = wildcard + strlen("*."), *error;

    if ((error = try_addresses(t, name, "A", 2)) != NULL)
        WARN(t, "a test of A records has failed, so names may not follow the hosts: %s", error);
    else if ((error = try_addresses(t, wildcard, "A", 1)) != NULL)
        WARN(t, "a test of wildcards has failed, so they may not follow the hosts: %s", error);
    if ((error = try_addresses(t, name, "AAAA", 1)) != NULL)
        WARN(t, "a test of AAAA records has failed, so IPv6 may not follow the hosts: %s", error);
    if (rest_driver_of(t->p->settings->provider) == NULL && !lists_bare_domain(t, zone))
        WARN(t,
             "lexicon lists no record of %s itself; if it has any, a route of that name cannot "
             "follow the hosts",
             zone);
    if (t->skipped)
        WARN(t, "the provider is slow, so address records were not fully tried in %s", zone);
}

int provider_try(const struct provider *p, const char *word, bool with_addresses,
                 Skep__DnsConfigureResponse *found, struct err *e)
{
    const Skep__DnsSettings *d = p->settings;
    const struct rest_driver *driver = rest_driver_of(d->provider);
    uint64_t limit_ms = driver != NULL && driver->poll != NULL ? TICKETS_MS_MAX : ADDRESSES_MS_MAX;
    struct trial t = { p, found, .deadline_ms = clock_now_ms() + limit_ms };
    int rc = provider_check_installed(d->provider, e);
    const char *unknown;

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < d->n_zones; i++) {
        const char *name = arena_printf(p->arena, "_skep-test.%s", d->zones[i]);

        if ((rc = text_record_add(p, name, word, e)) < 0 ||
            (rc = text_record_remove(p, name, word, e)) < 0)
            return err_wrap(e, rc, "cannot change the zone %.60s", d->zones[i]);
        if (i == 0)
            check_removed(&t,
                          &(struct provider_call){ PROVIDER_DELETE, name, "TXT", .value = word });
    }
    for (size_t i = 0; with_addresses && i < d->n_zones; i++)
        try_zone(&t, d->zones[i], word);
    if (t.ttl_s > dns_settings_ttl_s(d))
        WARN(&t, "the provider raises the TTL to %u s, so visitors leave a lost host that late",
             t.ttl_s);
    if (driver != NULL) {
        if ((unknown = rest_unknown_variable(p)) != NULL)
            WARN(&t, "%s has no effect; remove it from the env file", unknown);
    } else if ((unknown = lexicon_unknown_variable(p)) != NULL) {
        WARN(&t, "%s has no effect; 'lexicon %s --help' lists the provider's options", unknown,
             d->provider);
    }
    return 0;
}
