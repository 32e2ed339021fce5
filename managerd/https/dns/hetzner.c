/* Speaks the zones and RRsets of Hetzner's Cloud API. */
#include <string.h>

#include "common/clock.h"
#include "managerd/https/dns/rest.h"

static bool has_next_page(const json_t *answer, int page)
{
    const json_t *pages = json_object_get(json_object_get(answer, "meta"), "pagination");

    return rest_number(pages, "next_page") > page;
}

static const char *explain(struct arena *a, const json_t *answer)
{
    const char *detail = "";

    (void)json_unpack((json_t *)answer, "{s{s{s[{s[s]}]}}}", "error", "details", "fields",
                      "messages", &detail);
    return arena_printf(a, "%s%s%s", json_member_text(json_object_get(answer, "error"), "message"),
                        detail[0] != '\0' ? ": " : "", detail);
}

static void list(struct rest *r)
{
    const char *zone = arena_printf(r->arena, "/zones/%s", r->zone);
    json_t *set, *item, *about = NULL;

    r->path = arena_printf(r->arena, "%s/rrsets", zone);
    json_t *all =
        rest_list(r, arena_printf(r->arena, "%s?name=%s", r->path, r->label), "rrsets", r->label);

    for (size_t i = 0; (set = json_array_get(all, i)) != NULL; i++) {
        for (size_t k = 0; (item = json_array_get(json_object_get(set, "records"), k)) != NULL;
             k++) {
            const char *type = json_member_text(set, "type"),
                       *value = json_member_text(item, "value");

            /* As in a zone file, a target without a final dot is relative. */
            if (strcmp(type, "CNAME") == 0 && value[0] && !strchr(".@", value[strlen(value) - 1]))
                value = arena_printf(r->arena, "%s.%s", value, r->zone);
            rest_add_record(
                r, &(struct rest_record){ type, value, (uint32_t)rest_number(set, "ttl"), item });
        }
    }
    /* A set without a TTL has the zone's. */
    for (size_t i = 0; about == NULL && i < r->record_count; i++) {
        if (r->records[i]->ttl_s == 0)
            about = json_object_get(rest_request(r, "GET", zone, NULL), "zone");
    }
    r->traits->ttl_seconds = MAX(r->traits->ttl_seconds, (uint32_t)rest_number(about, "ttl"));
}

/* An action takes seconds, so the caller gets a ticket and may begin others meanwhile. */
static void judge_action(struct rest *r, const json_t *answer, uint64_t deadline_ms)
{
    const json_t *action = json_object_get(answer, "action");
    const char *status = json_member_text(action, "status");

    if (strcmp(status, "running") == 0 && clock_now_ms() > deadline_ms)
        rest_fail(r, "Hetzner has not finished in time");
    else if (strcmp(status, "running") == 0 && rest_number(action, "id") > 0)
        r->answer.ticket = (struct provider_ticket){ rest_number(action, "id"), deadline_ms };
    else if (strcmp(status, "success") != 0)
        rest_fail(r, arena_printf(r->arena, "Hetzner's action has failed: %s",
                                  provider_quote(r->provider, explain(r->arena, action))));
}

static void poll_action(struct rest *r)
{
    const char *path = arena_printf(r->arena, "/zones/actions/%lld", (long long)r->call->ticket.id);

    judge_action(r, rest_request(r, "GET", path, NULL), r->call->ticket.deadline_ms);
    /* The action goes on although the question was lost, so its record must stay in doubt. */
    if ((r->status == 0 || r->status >= 500) && clock_now_ms() <= r->call->ticket.deadline_ms &&
        provider_pause(r->provider, 0))
        r->answer =
            (struct provider_answer){ .cost_ms = r->answer.cost_ms, .ticket = r->call->ticket };
}

/* These actions leave the set's other records and its labels alone. They may fail later. */
static void act(struct rest *r, const char *verb, json_t *body)
{
    const char *path =
        arena_printf(r->arena, "%s/%s/%s/actions/%s", r->path, r->label, r->call->type, verb);

    judge_action(r, rest_request(r, "POST", path, body), r->deadline_ms);
}

/* A set that exists refuses any TTL but its own. */
static void create(struct rest *r, const struct rest_record *record)
{
    act(r, "add_records",
        json_pack("{s[{ss ss}] so*}", "records", "value", record->value, "comment",
                  json_member_text(record->json, "comment"), "ttl",
                  r->answer.count == 0 ? json_integer(record->ttl_s) : NULL));
}

static void remove_record(struct rest *r, const struct rest_record *record)
{
    act(r, "remove_records", json_pack("{s[O]}", "records", record->json));
}

const struct rest_driver rest_hetzner = {
    .name = "Hetzner",
    .url = "https://api.hetzner.cloud/v1",
    .variables = { "LEXICON_HETZNER_AUTH_TOKEN" },
    .notes = { "comment" },
    .token_rule = "it needs a Read & Write token of the Cloud project that has the zone, not one "
                  "of dns.hetzner.com",
    .request_ms = 1250, /* it allows 3600 in an hour, which a floating hook shares */
    .ttl_s_min = 60,
    .quotes_text = true,
    .has_next_page = has_next_page,
    .explain = explain,
    .list = list,
    .create = create,
    .remove = remove_record,
    .poll = poll_action,
};
