/* Speaks Cloudflare's API v4, and keeps a proxied name behind the proxy. */
#include "common/text_match.h"
#include "managerd/https/dns/rest.h"

enum { TTL_AUTOMATIC = 1, TTL_S_AUTOMATIC = 300, TTL_S_MIN = 60 };

static bool has_next_page(const json_t *answer, int page)
{
    return rest_number(json_object_get(answer, "result_info"), "total_pages") > page;
}

static const char *explain(struct arena *a, const json_t *answer)
{
    const json_t *error = json_array_get(json_object_get(answer, "errors"), 0);
    const json_t *inner = json_array_get(json_object_get(error, "error_chain"), 0);

    return arena_printf(a, "%s%s%s", json_member_text(error, "message"), inner != NULL ? ": " : "",
                        json_member_text(inner, "message"));
}

static const char *below(struct rest *r, const char *path, const char *id)
{
    if (!text_consists_of(id, "0123456789abcdefghijklmnopqrstuvwxyz"))
        rest_fail(r, "an ID of Cloudflare is malformed; check LEXICON_CLOUDFLARE_ZONE_ID");
    return arena_printf(r->arena, "%s/%s", path, id);
}

static json_t *zones_of(struct rest *r, const char *name)
{
    return rest_list(r, arena_printf(r->arena, "/zones?name=%s&status=active", name), "result",
                     name);
}

/* The given ID may be that of a zone above. Any other zone would append its name to the records. */
static const char *find_zone(struct rest *r)
{
    const char *id = rest_variable(r, REST_ZONE_ID);
    const json_t *given = id[0] ? rest_request(r, "GET", below(r, "/zones", id), NULL) : NULL;
    const char *name = json_member_text(json_object_get(given, "result"), "name");

    for (const char *rest = r->zone; strchr(rest, '.') != NULL; rest = strchr(rest, '.') + 1) {
        const json_t *like = rest_may_spell(name, rest) ? zones_of(r, rest) : NULL;
        bool is_given = strcmp(rest, name) == 0;

        for (size_t i = 0; i < json_array_size(like); i++)
            is_given |= strcmp(json_member_text(json_array_get(like, i), "id"), id) == 0;
        if (is_given) {
            r->zone = rest;
            return id;
        }
    }
    const json_t *found = zones_of(r, r->zone);

    if (json_array_size(found) > 1)
        rest_fail(r, "Cloudflare has several zones of that name; set LEXICON_CLOUDFLARE_ZONE_ID");
    if (json_array_size(found) == 0)
        rest_fail(r, "Cloudflare shows this token no active zone of that name; check --zone, the "
                     "token's zones, and that the domain uses Cloudflare's name servers");
    return json_member_text(json_array_get(found, 0), "id");
}

static json_t *records_of(struct rest *r, const char *name)
{
    return rest_list(r, arena_printf(r->arena, "%s?name=%s", r->path, name), "result", name);
}

static bool is_proxied(const json_t *record)
{
    return json_is_true(json_object_get(record, "proxied"));
}

/* A failover must not depend on this request, so only a wish for a pause fails the call. */
static void read_quota(struct rest *r)
{
    const json_t *found = json_object_get(
        rest_request(r, "GET", arena_printf(r->arena, "%s/usage", r->path), NULL), "result");

    r->answer.quota = (uint32_t)rest_number(found, "record_quota");
    r->answer.usage = (uint32_t)rest_number(found, "record_usage");
    if (r->answer.pause_ms == 0)
        r->answer.error = NULL;
}

static void list(struct rest *r)
{
    r->path = arena_printf(r->arena, "%s/dns_records", below(r, "/zones", find_zone(r)));
    json_t *all = records_of(r, r->call->name), *item;

    for (size_t i = 0; (item = json_array_get(all, i)) != NULL; i++) {
        uint32_t ttl_s = (uint32_t)rest_number(item, "ttl");

        rest_add_record(r, &(struct rest_record){
                               json_member_text(item, "type"), json_member_text(item, "content"),
                               ttl_s == TTL_AUTOMATIC ? TTL_S_AUTOMATIC : ttl_s, item });
        r->traits->proxied |= is_proxied(item);
    }
    if (r->record_count == 0 && r->call->traits != NULL)
        r->traits->proxied = r->call->traits->proxied;
    if (r->call->wants_quota && r->answer.error == NULL)
        read_quota(r);
}

/* Until its first record is made, a name is served by the nearest wildcard. */
static bool has_proxied_wildcard(struct rest *r)
{
    const json_t *found = NULL;
    bool proxied = false;

    for (const char *rest = r->call->name;
         json_array_size(found) == 0 && strcmp(rest, r->zone) != 0;) {
        rest = text_find(rest, '.') + 1;
        found = records_of(r, arena_printf(r->arena, "*.%s", rest));
    }
    for (size_t i = 0; i < json_array_size(found); i++)
        proxied |= is_proxied(json_array_get(found, i));
    return proxied;
}

static void post(struct rest *r, const struct rest_record *record, bool proxied, uint32_t ttl_s)
{
    json_t *body =
        json_pack("{ss ss ss sI sb}", "name", r->call->name, "type", record->type, "content",
                  record->value, "ttl", (json_int_t)ttl_s, "proxied", proxied);

    (void)json_object_update_missing(body, record->json);
    (void)rest_request(r, "POST", r->path, body);
}

static void create(struct rest *r, const struct rest_record *record)
{
    bool proxied = strcmp(record->type, "TXT") != 0 &&
                   (r->traits->proxied || (r->record_count == 0 && has_proxied_wildcard(r)));

    if (r->answer.error != NULL)
        return;
    post(r, record, proxied, proxied ? TTL_AUTOMATIC : record->ttl_s);
    /* Only some plans allow a shorter TTL. */
    if (r->status == 400 && !proxied && record->ttl_s < TTL_S_MIN) {
        r->answer.error = NULL;
        post(r, record, false, TTL_S_MIN);
    }
}

/* One proxied record hides all addresses of its name, so the others take that over first. */
static void remove_record(struct rest *r, const struct rest_record *record)
{
    for (size_t i = 0; is_proxied(record->json) && i < r->record_count; i++) {
        if (!is_proxied(r->records[i]->json))
            (void)rest_request(r, "PATCH",
                               below(r, r->path, json_member_text(r->records[i]->json, "id")),
                               json_pack("{sb si}", "proxied", true, "ttl", TTL_AUTOMATIC));
    }
    (void)rest_request(r, "DELETE", below(r, r->path, json_member_text(record->json, "id")), NULL);
}

const struct rest_driver rest_cloudflare = {
    .name = "Cloudflare",
    .url = "https://api.cloudflare.com/client/v4",
    .variables = { "LEXICON_CLOUDFLARE_AUTH_TOKEN", "LEXICON_CLOUDFLARE_AUTH_USERNAME",
                   "LEXICON_CLOUDFLARE_ZONE_ID" },
    .notes = { "comment", "tags", "settings" },
    .token_rule = "the token needs Zone:Read and DNS:Edit for the zone",
    .request_ms = 750, /* it allows 1200 in five minutes */
    .quotes_text = true,
    .has_next_page = has_next_page,
    .explain = explain,
    .list = list,
    .create = create,
    .remove = remove_record,
};
