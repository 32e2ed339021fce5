#include "managerd/https/dns/rest.h"

#include "common/assert.h"
#include "common/clock.h"
#include "common/text_match.h"
#include "managerd/model/dns_names.h"

enum { CALL_MS_MAX = 60 * 1000, NOTES_BYTES_MAX = 8 << 10 };

/* ---- the settings ---- */

const struct rest_driver *rest_driver_of(const char *provider)
{
    const struct rest_driver *const all[] = { &rest_cloudflare, &rest_hetzner, &rest_digitalocean };

    for (size_t i = 0; i < ARRAY_LEN(all); i++) {
        if (strcasecmp(all[i]->name, provider) == 0)
            return all[i];
    }
    return NULL;
}

/* lexicon also takes its variables without "AUTH_". */
static const char *short_name(struct arena *a, const char *name)
{
    const char *at = strstr(name, "AUTH_");

    return at ? arena_printf(a, "%.*s%s", (int)(at - name), name, at + strlen("AUTH_")) : name;
}

const char *rest_variable(const struct rest *r, int index)
{
    const char *name = r->driver->variables[index] != NULL ? r->driver->variables[index] : "";
    const char *value = dns_settings_variable(r->provider->settings, name);

    if (value == NULL || value[0] == '\0')
        value = dns_settings_variable(r->provider->settings, short_name(r->arena, name));
    return value != NULL ? value : "";
}

const char *rest_unknown_variable(const struct provider *p)
{
    const struct rest_driver *d = rest_driver_of(p->settings->provider);

    ASSERT(d != NULL);
    for (size_t i = 0; i < p->settings->n_env; i++) {
        const char *key = p->settings->env[i]->key;
        bool known = strcmp(key, DNS_TTL_VARIABLE) == 0;

        for (size_t k = 0; k < ARRAY_LEN(d->variables) && d->variables[k] != NULL; k++)
            known |= strcmp(key, d->variables[k]) == 0 ||
                     strcmp(key, short_name(p->arena, d->variables[k])) == 0;
        if (!known)
            return key;
    }
    return NULL;
}

/* ---- records ---- */

void rest_add_record(struct rest *r, const struct rest_record *record)
{
    static const char *const leading[] = { "A", "AAAA", "CNAME" };
    bool is_asked = strcmp(record->type, r->call->type) == 0;
    const char *value = record->value;
    struct provider_answer unasked = { 0 };

    if (!is_asked && !(TEXT_IS_IN(record->type, leading) && TEXT_IS_IN(r->call->type, leading)))
        return;
    struct rest_record *copy = arena_dup(r->arena, record, sizeof(*record));

    if (strcmp(record->type, "CNAME") == 0 && strcmp(value, "@") == 0)
        value = r->zone;
    copy->value = provider_add_value(r->arena, value, is_asked ? &r->answer : &unasked);
    r->traits->ttl_seconds = MAX(r->traits->ttl_seconds, record->ttl_s);
    LIST_ADD(r->arena, r->record_count, r->records, copy);
}

/* Returns the remembered notes with those of the listed records, and puts them into the traits. */
static json_t *merge_notes(struct rest *r, const char *remembered)
{
    json_t *all = remembered[0] != '\0' ? json_loads(remembered, 0, NULL) : json_object();
    const char *const *keys = r->driver->notes;
    bool any = remembered[0] != '\0';

    for (size_t i = 0; i < r->record_count; i++) {
        json_t *notes = json_object();

        for (size_t k = 0; k < ARRAY_LEN(r->driver->notes) && keys[k] != NULL; k++) {
            json_t *v = json_object_get(r->records[i]->json, keys[k]);

            if (json_string_length(v) + json_array_size(v) + json_object_size(v) > 0)
                any |= json_object_set(notes, keys[k], v) == 0;
        }
        (void)json_object_set_new(all, r->records[i]->value, notes);
    }
    CLEANUP_FREE char *text = json_dumps(all, JSON_COMPACT | JSON_SORT_KEYS);

    /* After too many addresses, the next call starts anew with the listed ones. */
    if (any && text != NULL && strlen(text) <= NOTES_BYTES_MAX)
        r->traits->notes = arena_strdup(r->arena, text);
    return all;
}

/* An address gets its former notes back, and a new one takes those of another record. */
static void create(struct rest *r, const json_t *notes)
{
    const Skep__DnsSettings *d = r->provider->settings;
    bool is_text = strcmp(r->call->type, "TXT") == 0;
    struct rest_record record = { r->call->type, r->call->value, dns_settings_ttl_s(d),
                                  json_object_get(notes, r->call->value) };

    for (size_t i = 0; !is_text && record.json == NULL && i < r->record_count; i++)
        record.json = json_object_get(notes, r->records[i]->value);
    /* A longer TTL is mostly the provider's default, and would slow every later failover. */
    if (r->traits->ttl_seconds > 0 && dns_settings_variable(d, DNS_TTL_VARIABLE) == NULL)
        record.ttl_s = MIN(record.ttl_s, r->traits->ttl_seconds);
    record.ttl_s = MAX(record.ttl_s, r->driver->ttl_s_min);
    if (is_text && r->driver->quotes_text)
        record.value = arena_printf(r->arena, "\"%s\"", record.value);
    r->driver->create(r, &record);
}

/* Every change begins with a list, so it can be repeated, and sees what the owner has just set. */
static void carry_out(struct rest *r)
{
    const struct provider_call *call = r->call;
    bool exists = false;

    r->driver->list(r);
    json_t *notes = merge_notes(r, call->traits != NULL ? call->traits->notes : "");

    if (r->answer.error == NULL)
        r->answer.traits = r->traits;
    for (size_t i = 0; call->value != NULL && i < r->record_count; i++) {
        if (strcmp(r->records[i]->value, call->value) != 0)
            continue;
        exists = true;
        if (call->action == PROVIDER_DELETE)
            r->driver->remove(r, r->records[i]);
    }
    if (call->action == PROVIDER_CREATE && !exists && r->answer.error == NULL)
        create(r, notes);
    json_decref(notes);
}

struct provider_answer rest_call(const struct provider *p, const struct provider_call *call)
{
    const char *zone = dns_settings_zone(p->settings, call->name);
    int size = (int)(strlen(call->name) - strlen(zone)) - 1;
    struct rest r = { p, rest_driver_of(p->settings->provider), call, p->arena, .zone = zone };

    ASSERT(r.driver != NULL);
    r.label = size > 0 ? arena_printf(p->arena, "%.*s", size, call->name) : "@";
    r.traits = MESSAGE_NEW(p->arena, dns_traits);
    r.deadline_ms = clock_now_ms() + CALL_MS_MAX;
    r.curl = curl_easy_init();
    r.kept = json_array();
    if (call->ticket.id != 0)
        r.driver->poll(&r);
    else
        carry_out(&r);
    json_decref(r.kept);
    curl_easy_cleanup(r.curl);
    return r.answer;
}
