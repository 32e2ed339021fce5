/* Carries one call out at a provider's HTTP interface. A driver knows only the requests. */
#ifndef SKEP_MANAGERD_HTTPS_DNS_REST_H
#define SKEP_MANAGERD_HTTPS_DNS_REST_H

#include <curl/curl.h>

#include "common/json_member.h"
#include "managerd/https/dns/provider.h"

struct rest_record {
    const char *type, *value;
    uint32_t ttl_s;
    json_t *json; /* as the provider has listed it */
};

/* The first failure stays in the answer, and turns every later request into nothing. */
struct rest {
    const struct provider *provider;
    const struct rest_driver *driver;
    const struct provider_call *call;
    struct arena *arena;
    const char *zone;
    const char *label;            /* the name without its zone, or "@" */
    const char *path;             /* of the zone's records; list() sets it */
    struct rest_record **records; /* the name's TXT records, or else its addresses and aliases */
    size_t record_count;
    Skep__DnsTraits *traits;
    struct provider_answer answer;
    long status; /* of the last request */
    uint64_t deadline_ms;
    CURL *curl;
    json_t *kept; /* owns the answers' JSON until the call ends */
};

struct rest_driver {
    const char *name, *url;
    const char *variables[3]; /* the token's comes first */
    const char *notes[3];     /* the members of a record that belong to its owner */
    const char *token_rule;
    uint32_t request_ms; /* the cost of a request: with DNS_BURST_MS, it keeps below the limits */
    uint32_t ttl_s_min;
    bool quotes_text;
    bool (*has_next_page)(const json_t *answer, int page);
    const char *(*explain)(struct arena *a, const json_t *answer);
    void (*list)(struct rest *r);
    /* The record's JSON has only its notes. */
    void (*create)(struct rest *r, const struct rest_record *record);
    void (*remove)(struct rest *r, const struct rest_record *record);
    /* Asks about the call's ticket. It is NULL if the provider finishes every change at once. */
    void (*poll)(struct rest *r);
};
enum { REST_TOKEN, REST_USER, REST_ZONE_ID };
extern const struct rest_driver rest_cloudflare, rest_hetzner, rest_digitalocean;

/* Returns NULL for a provider that needs lexicon. */
const struct rest_driver *rest_driver_of(const char *provider);
struct provider_answer rest_call(const struct provider *p, const struct provider_call *call);
const char *rest_unknown_variable(const struct provider *p);

/* ---- for the drivers ---- */

/* Returns "" if the variable is not set. */
const char *rest_variable(const struct rest *r, int index);
/* Takes the body, which may be NULL. Returns NULL after a failure, or for an empty answer. */
json_t *rest_request(struct rest *r, const char *method, const char *path, json_t *body);
/* Returns the items with this name from the member `key` of all pages. The path has a query. */
json_t *rest_list(struct rest *r, const char *path, const char *key, const char *name);
/* Cloudflare lists an international name in Unicode. Only its filter says which name that is. */
bool rest_may_spell(const char *listed, const char *name);
void rest_add_record(struct rest *r, const struct rest_record *record);
void rest_fail(struct rest *r, const char *error);

static inline json_int_t rest_number(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

#endif
