/* Speaks the domain records of DigitalOcean's API v2. */
#include "managerd/https/dns/rest.h"

static bool has_next_page(const json_t *answer, int page)
{
    (void)page; /* the last one has no link */
    return json_member_text(json_object_get(json_object_get(answer, "links"), "pages"), "next")[0];
}

static const char *explain(struct arena *a, const json_t *answer)
{
    return arena_strdup(a, json_member_text(answer, "message"));
}

/* The filter takes the whole name, although the records have only their label. */
static void list(struct rest *r)
{
    r->path = arena_printf(r->arena, "/domains/%s/records", r->zone);
    const char *path = arena_printf(r->arena, "%s?name=%s", r->path, r->call->name);
    json_t *all = rest_list(r, path, "domain_records", r->label), *item;

    for (size_t i = 0; (item = json_array_get(all, i)) != NULL; i++)
        rest_add_record(r, &(struct rest_record){ json_member_text(item, "type"),
                                                  json_member_text(item, "data"),
                                                  (uint32_t)rest_number(item, "ttl"), item });
}

static void create(struct rest *r, const struct rest_record *record)
{
    (void)rest_request(r, "POST", r->path,
                       json_pack("{ss ss ss sI}", "name", r->label, "type", record->type, "data",
                                 record->value, "ttl", (json_int_t)record->ttl_s));
}

static void remove_record(struct rest *r, const struct rest_record *record)
{
    long long id = rest_number(record->json, "id");

    (void)rest_request(r, "DELETE", arena_printf(r->arena, "%s/%lld", r->path, id), NULL);
}

const struct rest_driver rest_digitalocean = {
    .name = "DigitalOcean",
    .url = "https://api.digitalocean.com/v2",
    .variables = { "LEXICON_DIGITALOCEAN_AUTH_TOKEN" },
    .token_rule = "the token must be of the zone's team, with domain:read, create and delete",
    .request_ms = 2000, /* it allows 250 in a minute */
    .ttl_s_min = 30,
    .has_next_page = has_next_page,
    .explain = explain,
    .list = list,
    .create = create,
    .remove = remove_record,
};
