/* Asks the providers' stand-ins (test/cluster/dns/README.md), in a network of its own. */
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/mount.h>
#include <unistd.h>

#include "common/assert.h"
#include "common/buf.h"
#include "common/clock.h"
#include "common/spawn.h"
#include "managerd/entrance/core/dns.h"
#include "managerd/https/acme/uacme.h"
#include "managerd/https/dns/rest.h"
#include "managerd/https/dns/text_record.h"
#include "managerd/https/dns/trial.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"
#include "test/unit/virtual_clock.h"

FILE_NEEDS("root ip openssl /usr/bin/python3 /etc/resolv.conf /etc/ssl/certs/ca-certificates.crt");

#define TOKEN "s3cr3tT0k3n"
#define WEB "web.example.com"
#define H1 "203.0.113.1"
#define H2 "203.0.113.2"
#define RECORD(name, value, more) "{'name':'" name "','type':'A','content':'" value "'," more "}"
#define PROXIED "'ttl':1,'proxied':true"
#define HAS(text, part) ck_assert_msg((text) != NULL && strstr(text, part) != NULL, "%s", text)

enum { CLOUDFLARE, HETZNER, DIGITALOCEAN, DIRECT, GANDI = DIRECT, ROUTE53 };

static char folder[] = "/tmp/skep-providers-XXXXXX";
static struct arena a;
static struct child server;
static Skep__DnsSettings settings;
static const struct provider provider = { &a, &settings, NULL };
static const Skep__DnsTraits *traits;

/* Gives the stand-ins this test's clock, which may skip or be virtual, so that their delays cost
 * little. */
static void tell_time(uint64_t skip_ms)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static uint64_t skipped_ms;

    (void)pthread_mutex_lock(&lock);
    skipped_ms += skip_ms;
    CLEANUP_FREE char *text = xasprintf("%.3f", (double)(clock_now_ms() + skipped_ms) / 1000);
    CLEANUP_FREE char *next = xasprintf("%s/clock.new", folder),
                      *path = xasprintf("%s/clock", folder);
    FILE *file = fopen(next, "we");

    ASSERT(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0 && rename(next, path) == 0);
    (void)pthread_mutex_unlock(&lock);
}

static void start_server(void)
{
    char ready;

    ck_assert_int_eq(unshare(CLONE_NEWNS | CLONE_NEWNET), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    ck_assert_ptr_nonnull(mkdtemp(folder));
    const char *const argv[] = { "test/cluster/dns/alone.sh", folder, NULL };
    const struct spawn s = { .argv = argv, .streams = { SPAWN_NULL, SPAWN_PIPE, SPAWN_NULL } };

    ck_assert_int_eq(spawn_start(&s, &server, NULL), 0);
    ck_assert_int_eq(read(server.pipes[STDOUT_FILENO], &ready, 1), 1);
    tell_time(0);
}

static void stop_server(void)
{
    spawn_kill(&server, SIGKILL);
    (void)spawn_wait(&server);
    uacme_remove_folder(folder);
    arena_deinit(&a);
}

FILE_FIXTURE(start_server, stop_server);

/* Single quotes stand for double ones. */
static void put(const char *file, const char *json)
{
    char *text = arena_strdup(&a, json);

    for (char *c = text; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    ck_assert_int_eq(buf_replace_file(folder, file, text, NULL), 0);
}

static void set(const char *key, const char *value)
{
    Skep__KeyValue *pair = MESSAGE_NEW(&a, key_value);

    pair->key = arena_printf(&a, "LEXICON_%s", key);
    pair->value = (char *)value;
    LIST_ADD(&a, settings.n_env, settings.env, pair);
}

static void use(int which, const char *token)
{
    static const char *const names[][2] = { { "cloudflare", "CLOUDFLARE" },
                                            { "hetzner", "HETZNER" },
                                            { "digitalocean", "DIGITALOCEAN" },
                                            { "gandi", "GANDI" },
                                            { "route53", "ROUTE53" } };

    skep__dns_settings__init(&settings);
    settings.provider = (char *)names[which][0];
    spec_set(&settings.base, &a, "zones[0]=example.com");
    set(arena_printf(&a, "%s_AUTH_TOKEN", names[which][1]), token);
    if (which == GANDI)
        set("GANDI_API_PROTOCOL", "rest");
    if (which == ROUTE53)
        set("ROUTE53_AUTH_USERNAME", "someone");
    put("zone.json", "[]");
    put("faults.json", "{'page':1}");
    put("requests", "");
    traits = NULL;
}

static struct provider_answer ask(enum provider_action action, const char *name, const char *value)
{
    const char *type = value != NULL && strchr(value, ':') != NULL ? "AAAA" : "A";
    struct provider_call call = { action, name, type, value, .traits = traits };
    struct provider_answer answer = provider_ask(&provider, &call);

    traits = answer.traits != NULL ? answer.traits : traits;
    while ((call.ticket = answer.ticket).id != 0) {
        tell_time(PROVIDER_POLL_MS);
        answer = provider_ask(&provider, &call);
    }
    return answer;
}

static void add(const char *name, const char *value)
{
    ck_assert_pstr_eq(ask(PROVIDER_CREATE, name, value).error, NULL);
}

static void drop(const char *name, const char *value)
{
    ck_assert_pstr_eq(ask(PROVIDER_DELETE, name, value).error, NULL);
}

/* Returns one member of each record at the provider, from the oldest on. */
static const char *column(const char *key)
{
    json_t *all = json_load_file(arena_printf(&a, "%s/zone.json", folder), 0, NULL);
    const char *text = "";

    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *v = json_object_get(json_array_get(all, i), key);
        CLEANUP_FREE char *json = json_dumps(v, JSON_ENCODE_ANY);

        text = arena_printf(&a, "%s%s%s", text, i > 0 ? " " : "",
                            json_is_string(v) ? json_string_value(v)
                            : v != NULL       ? json
                                              : "-");
    }
    json_decref(all);
    return text;
}

static size_t requests(const char *part)
{
    FILE *file = fopen(arena_printf(&a, "%s/requests", folder), "re");
    char line[1024];
    size_t count = 0;

    ck_assert_ptr_nonnull(file);
    while (fgets(line, sizeof(line), file) != NULL)
        count += strstr(line, part) != NULL;
    (void)fclose(file);
    return count;
}

/* Returns the error or the warnings of `dns configure`. */
static const char *configure(void)
{
    Skep__DnsConfigureResponse found = SKEP__DNS_CONFIGURE_RESPONSE__INIT;
    const char *text = "";
    struct err e = { 0 };

    if (provider_try(&provider, "word", true, &found, &e) < 0)
        return arena_printf(&a, "refused: %s", e.message);
    for (size_t i = 0; i < found.n_warnings; i++)
        text = arena_printf(&a, "%swarning: %s\n", text, found.warnings[i]);
    return text;
}

/* ---- records ---- */

TEST_LOOP(bare_domains_and_wildcards_follow, 0, 2 * DIRECT + 2)
{
    const char *name = _i % 2 == 0 ? "example.com" : "*.apps.example.com";

    if (_i >= 2 * DIRECT)
        NEEDS("/usr/bin/lexicon /usr/lib/python3/dist-packages/boto3");
    use(_i < 2 * DIRECT ? _i / 2 : _i - DIRECT, TOKEN);
    add(name, H1);
    add(name, H2);
    ck_assert_uint_eq(ask(PROVIDER_LIST, name, NULL).count, 2);
    drop(name, H1);
    ck_assert_str_eq(column("name"), name);
    ck_assert_str_eq(column("content"), H2);
}

TEST_LOOP(a_change_can_be_repeated_and_inherits_no_long_ttl, 0, DIRECT)
{
    use(_i, TOKEN);
    put("zone.json", "[" RECORD(WEB, H1, "'ttl':120") "]");
    add(WEB, H1);
    drop(WEB, H2);
    add(WEB, H2);
    add(WEB, "2001:db8::1");
    add(WEB, "2001:db8::1");
    ck_assert_str_eq(column("ttl"), _i == HETZNER ? "120 120 60" : "120 60 60");
}

TEST(a_short_ttl_is_inherited)
{
    use(DIGITALOCEAN, TOKEN);
    put("zone.json", "[" RECORD(WEB, H1, "'ttl':30") "]");
    add(WEB, H2);
    ck_assert_str_eq(column("ttl"), "30 30");
}

TEST_LOOP(a_ttl_rises_to_the_least, 0, DIRECT)
{
    use(_i, TOKEN);
    set("TTL", "5");
    add(WEB, H1);
    ck_assert_str_eq(column("ttl"), _i == DIGITALOCEAN ? "30" : "60");
}

TEST(a_set_without_a_ttl_has_the_zones)
{
    use(HETZNER, TOKEN);
    put("zone.json", "[" RECORD(WEB, H1, "'ttl':null") "]");
    add(WEB, "2001:db8::1");
    add(WEB, H2);
    ck_assert_uint_eq(traits->ttl_seconds, 3600);
}

TEST_LOOP(an_alias_has_its_whole_target, 0, 3)
{
    static const char *const targets[][2] = { { "@", "example.com" },
                                              { "web", WEB },
                                              { "x.test.", "x.test." } };
    const struct provider_call list = { PROVIDER_LIST, "www.example.com", .type = "CNAME" };

    use(HETZNER, TOKEN);
    put("zone.json", arena_printf(&a, "[{'name':'%s','type':'CNAME','content':'%s','ttl':60}]",
                                  list.name, targets[_i][0]));
    ck_assert_str_eq(provider_ask(&provider, &list).values[0], targets[_i][1]);
}

TEST_LOOP(an_address_gets_its_notes_back, CLOUDFLARE, HETZNER + 1)
{
    use(_i, TOKEN);
    put("zone.json", "[" RECORD(WEB, H1, "'ttl':60,'comment':'one','tags':['a:b']") "," RECORD(
                         WEB, H2, "'ttl':60") "]");
    drop(WEB, H1);
    add(WEB, H1);
    drop(WEB, H2);
    add(WEB, H2);
    add(WEB, "2001:db8::1");
    ck_assert_str_eq(column("comment"), "one - one");
    if (_i == CLOUDFLARE)
        ck_assert_str_eq(column("tags"), "[\"a:b\"] - [\"a:b\"]");
}

/* ---- Cloudflare's proxy ---- */

TEST(the_proxy_outlasts_every_record_until_its_owner_ends_it)
{
    use(CLOUDFLARE, TOKEN);
    put("zone.json", "[" RECORD(WEB, H1, "'ttl':60") "," RECORD(WEB, H2, PROXIED) "]");
    drop(WEB, H2);
    traits = NULL;
    add(WEB, "2001:db8::1");
    ck_assert_str_eq(column("proxied"), "true true");
    put("zone.json", "[]");
    add(WEB, H1);
    ck_assert_str_eq(column("proxied"), "true");
    put("zone.json", "[" RECORD(WEB, H1, "'ttl':60") "]");
    add(WEB, H2);
    ck_assert_str_eq(column("proxied"), "- -");
}

TEST(a_first_record_is_like_the_nearest_wildcard)
{
    use(CLOUDFLARE, TOKEN);
    put("zone.json", "[" RECORD("*.example.com", H1, PROXIED) "," RECORD("*.open.example.com", H1,
                                                                         "'ttl':60") "]");
    add("a.b.example.com", H1);
    add("a.open.example.com", H1);
    add("example.com", H1);
    ck_assert_str_eq(column("proxied"), "true - true - -");
}

TEST(no_failure_exposes_a_name)
{
    use(CLOUDFLARE, TOKEN);
    put("zone.json", "[" RECORD(WEB, H1, "'ttl':60") "," RECORD(WEB, H2, PROXIED) "]");
    put("faults.json", "{'status':400,'on':'PATCH|[*]'}");
    set("TTL", "5");
    ck_assert_ptr_nonnull(ask(PROVIDER_CREATE, "new.example.com", H1).error);
    ck_assert_ptr_nonnull(ask(PROVIDER_DELETE, WEB, H2).error);
    ck_assert_str_eq(column("proxied"), "- true");
}

/* ---- Cloudflare's zones ---- */

#define BOOKS "xn--bcher-kva.example"
#define MUNICH "xn--mnchen-3ya." BOOKS

TEST_LOOP(an_international_zone_works, 0, 4)
{
    /* These are no ID, the zone's own, that of the zone above, and that of another one. */
    static const char *const ids[] = { "", "f8dd7b47a155bcd1727de887f47eeb06",
                                       "f8dd7b47a155bcd1727de887f47eeb06",
                                       "1e574cd4186ec4cda1bf1c12e0edac46" };

    use(CLOUDFLARE, TOKEN);
    set("CLOUDFLARE_ZONE_ID", ids[_i]);
    spec_set(&settings.base, &a, _i == 2 ? "zones[0]=" MUNICH : "zones[0]=" BOOKS);
    add(MUNICH, H1);
    add(MUNICH, H2);
    drop(MUNICH, H1);
    ck_assert_str_eq(column("name"), MUNICH);
    ck_assert_str_eq(column("content"), H2);
}

TEST(a_quota_is_read_if_the_provider_tells_it)
{
    const struct provider_call list = { PROVIDER_LIST, WEB, "A", .wants_quota = true };

    use(CLOUDFLARE, TOKEN);
    add(WEB, H1);
    ck_assert_uint_eq(requests("usage"), 0);
    struct provider_answer answer = provider_ask(&provider, &list);

    ck_assert(answer.quota == 200 && answer.usage == 1);
    put("faults.json", "{'quota':null}");
    ck_assert_uint_eq(provider_ask(&provider, &list).quota, 0);
    put("faults.json", "{'status':403,'on':'usage'}");
    answer = provider_ask(&provider, &list);
    ck_assert(answer.error == NULL && answer.count == 1 && answer.quota == 0);
    put("faults.json", "{'quota':1}");
    answer = ask(PROVIDER_CREATE, WEB, H2);
    HAS(answer.error, "quota exceeded");
}

/* ---- the settings ---- */

TEST(lexicons_options_for_cloudflare_work)
{
    use(CLOUDFLARE, "");
    set("CLOUDFLARE_TOKEN", "gl0balK3y");
    set("CLOUDFLARE_AUTH_USERNAME", "owner@mail.test");
    set("CLOUDFLARE_ZONE_ID", "5ababd603b22780302dd8d83498e5172");
    spec_set(&settings.base, &a, "zones[1]=part.example.com");
    ck_assert_str_eq(configure(), "");
    ck_assert_uint_eq(requests("/zones?"), 0);
    spec_set(&settings.base, &a, "zones[1]=example.org");
    add("example.org", H1);
    ck_assert_str_eq(column("name"), "example.org");
}

TEST_LOOP(a_delegated_zone_is_its_own, 0, 2)
{
    use(_i == 0 ? CLOUDFLARE : DIGITALOCEAN, TOKEN);
    spec_set(&settings.base, &a, "zones[1]=lab.example.com");
    add("lab.example.com", H1);
    ck_assert_uint_eq(ask(PROVIDER_LIST, "lab.example.com", NULL).count, 1);
}

TEST(no_zone_is_guessed_among_two_of_one_name)
{
    use(CLOUDFLARE, TOKEN);
    put("faults.json", "{'status':200,'body':'{\\'result\\':["
                       "{\\'id\\':\\'a\\',\\'name\\':\\'example.com\\'},"
                       "{\\'id\\':\\'b\\',\\'name\\':\\'example.com\\'}]}'}");
    const char *said = ask(PROVIDER_CREATE, WEB, H1).error;

    HAS(said, "several zones");
    ck_assert_uint_eq(requests("POST"), 0);
}

TEST_LOOP(wrong_settings_are_refused_with_advice, 0, 5 * DIRECT)
{
    static const char *const tokens[] = { "wr0ngT0k3n", "r3adT0k3n", TOKEN, "", "T0k3n\nX: y" };

    use(_i / 5, tokens[_i % 5]);
    if (_i % 5 == 2)
        spec_set(&settings.base, &a, "zones[0]=missing.test");
    const char *said = configure();

    HAS(said, "refused: cannot change the zone");
    HAS(said, _i % 5 < 3 ? "token" : "must set LEXICON_");
    ck_assert_ptr_null(strstr(said, "T0k3n"));
}

TEST_LOOP(what_partly_works_gets_a_warning, 0, 5)
{
    static const char *const cases[][2] = {
        { "{'refuse':'AAAA'}", "warning: a test of AAAA records has failed" },
        { "{'refuse':'[*]'}", "warning: a test of wildcards has failed" },
        { "{'refuse':' A$'}", "invalid: not allowed" },
        { "{}", "warning: LEXICON_CLOUDFLARE_ZONE has no effect" },
        { "{'keep':'TXT'}", "warning: TXT records cannot be removed" },
    };

    use(CLOUDFLARE, TOKEN);
    set("CLOUDFLARE_ZONE", "x");
    put("faults.json", cases[_i][0]);
    const char *said = configure();

    HAS(said, cases[_i][1]);
    ck_assert_str_eq(column("type"), _i == 4 ? "TXT" : "");
}

TEST(the_trial_names_a_second_address_that_it_has_left)
{
    use(CLOUDFLARE, TOKEN);
    put("faults.json",
        "{'status':500,'on':'DELETE.*/aff3bbf2'}"); /* the start of that record's ID */
    const char *said = configure();

    ck_assert_str_eq(column("content"), "192.0.2.2");
    HAS(said, "delete skep-test-word.example.com");
}

TEST(lexicon_is_tried_too)
{
    NEEDS("/usr/bin/lexicon");
    use(GANDI, TOKEN);
    const char *said = configure();

    if (strstr(said, "provider is slow") == NULL) {
        HAS(said, "raises the TTL to 300 s");
        HAS(said, "lists no record of example.com itself");
    }
    ck_assert_str_eq(column("name"), "");
    use(GANDI, "wrong");
    said = ask(PROVIDER_LIST, WEB, NULL).error;
    HAS(said, "lexicon 3.18");
}

/* ---- limits and faults ---- */

TEST_LOOP(requests_are_counted_and_stay_below_the_limit, 0, DIRECT)
{
    static const uint32_t limits[][2] = { { 1200, 300 }, { 3600, 3600 }, { 250, 60 } };

    use(_i, TOKEN);
    uint32_t request_ms = rest_driver_of(settings.provider)->request_ms;
    struct provider_call call = { PROVIDER_CREATE, WEB, "A", .value = H1 };
    uint32_t cost_ms = 0;

    do {
        const struct provider_answer answer = provider_ask(&provider, &call);

        cost_ms += answer.cost_ms;
        call.ticket = answer.ticket;
        tell_time(PROVIDER_POLL_MS);
    } while (call.ticket.id != 0);
    ck_assert_uint_eq(cost_ms, requests("") * request_ms);
    ck_assert_uint_lt((DNS_BURST_MS + limits[(unsigned)_i % DIRECT][1] * 1000) / request_ms,
                      limits[(unsigned)_i % DIRECT][0]);
    put("faults.json", "{'limit':[0,77]}");
    ck_assert_uint_eq(ask(PROVIDER_CREATE, WEB, H2).pause_ms, _i == HETZNER ? 30000 : 77000);
    ck_assert_uint_eq(requests("429 "), 1);
}

TEST(an_action_may_fail_later)
{
    use(HETZNER, TOKEN);
    put("faults.json", "{'refuse':'web'}");
    ck_assert_str_eq(ask(PROVIDER_CREATE, WEB, H1).error,
                     "Hetzner's action has failed: not allowed");
}

TEST(a_page_link_is_not_followed)
{
    use(DIGITALOCEAN, TOKEN);
    put("zone.json", "[" RECORD(WEB, H1, "'ttl':60") "," RECORD(WEB, H2, "'ttl':60") "]");
    put("faults.json", "{'page':1,'elsewhere':'api.gandi.net'}");
    ck_assert_uint_eq(ask(PROVIDER_LIST, WEB, NULL).count, 2);
    ck_assert_uint_eq(requests("gandi"), 0);
}

TEST_LOOP(a_broken_answer_changes_nothing, 0, 5 * DIRECT)
{
    static const char *const faults[] = {
        "{'status':307,'elsewhere':'api.gandi.net'}",
        "{'status':502,'body':'<html>'}",
        "{'status':200,'body':'[1]'}",
        "{'status':200,'body':' ','times':600000}",
        ("{'status':200,'body':'{\\'domain_records\\':[1],\\'links\\':{\\'pages\\':{\\'next\\':\\'"
         "x\\'}}}'}"),
    };

    use(_i / 5, TOKEN);
    put("faults.json", faults[_i % 5]);
    ck_assert_ptr_nonnull(ask(PROVIDER_CREATE, WEB, H1).error);
    ck_assert_uint_gt(requests("GET"), 0);
    ck_assert_uint_eq(requests("gandi") + requests("POST") + requests("429 "), 0);
    ck_assert_ptr_null(traits);
}

/* ---- Hetzner's actions ---- */

static pthread_t ticker;
static atomic_bool stops;

static void *tick(void *unused)
{
    while (!stops && provider_pause(&provider, 250))
        tell_time(0);
    return unused;
}

/* These tests wait, and come last, because the virtual clock makes lexicon's calls costly. */
static void start_ticker(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, virtual_clock_start);
    stops = false;
    ck_assert_int_eq(pthread_create(&ticker, NULL, tick, NULL), 0);
}

static void stop_ticker(void)
{
    stops = true;
    (void)pthread_join(ticker, NULL);
}

FIXTURE(start_ticker, stop_ticker);

TEST_LOOP(two_challenges_share_a_name, 0, DIRECT)
{
    use(_i, TOKEN);
    ck_assert_int_eq(text_record_add(&provider, WEB, "one", NULL), 0);
    ck_assert_int_eq(text_record_add_marked(&provider, WEB, "two", "me", NULL), 0);
    text_record_sweep(&provider, WEB, "me");
    ck_assert_str_eq(column("content"), _i == DIGITALOCEAN ? "one" : "\"one\"");
}

TEST(a_change_returns_while_its_action_runs_and_locks_only_its_set)
{
    struct provider_call first = { PROVIDER_CREATE, WEB, "A", .value = H1 };
    const struct provider_call second = { PROVIDER_CREATE, WEB, "A", .value = H2 };

    use(HETZNER, TOKEN);
    put("faults.json", "{'took':[3600]}");
    first.ticket = provider_ask(&provider, &first).ticket;
    ck_assert_int_ne(first.ticket.id, 0);
    ck_assert(provider_ask(&provider, &second).locked);
    put("faults.json", "{}");
    add(WEB, "2001:db8::1");
    ck_assert_int_eq(provider_ask(&provider, &first).ticket.id, first.ticket.id);
    first.ticket.deadline_ms = 0;
    struct provider_answer answer = provider_ask(&provider, &first);

    ck_assert_pstr_eq(answer.error, "Hetzner has not finished in time");
    ck_assert_int_eq(answer.ticket.id, 0);
    tell_time(UINT64_C(3600) * 1000);
    ck_assert_pstr_eq(provider_ask(&provider, &first).error, NULL);
    ck_assert_uint_eq(requests("201 POST"), 2);
}

TEST(a_lost_question_does_not_end_an_action)
{
    struct provider_call call = { PROVIDER_CREATE, WEB, "A", .value = H1 };

    use(HETZNER, TOKEN);
    put("faults.json", "{'status':503,'on':'zones/actions'}");
    call.ticket = provider_ask(&provider, &call).ticket;
    struct provider_answer answer = provider_ask(&provider, &call);

    ck_assert_pstr_eq(answer.error, NULL);
    ck_assert(answer.ticket.id != 0 && answer.ticket.id == call.ticket.id);
    call.ticket.deadline_ms = 0;
    answer = provider_ask(&provider, &call);
    HAS(answer.error, "503");
    ck_assert_int_eq(answer.ticket.id, 0);
    tell_time(UINT64_C(20) * 1000);
    ck_assert_uint_eq(ask(PROVIDER_LIST, WEB, NULL).count, 1);
}

TEST(a_challenge_waits_for_a_locked_set_but_not_for_a_protected_one)
{
    const struct provider_call other = { PROVIDER_CREATE, WEB, "TXT", .value = "one" };

    use(HETZNER, TOKEN);
    put("faults.json", "{'took':[7],'protect':'example.com'}");
    ck_assert_int_ne(provider_ask(&provider, &other).ticket.id, 0);
    ck_assert_int_eq(text_record_add(&provider, WEB, "two", NULL), 0);
    ck_assert_str_eq(column("content"), "\"one\" \"two\"");
    const struct provider_answer answer = ask(PROVIDER_CREATE, "example.com", H1);

    HAS(answer.error, "protected");
    ck_assert(!answer.locked && answer.pause_ms == 0);
}

TEST(the_trial_has_time_for_the_actions)
{
    use(HETZNER, TOKEN);
    put("faults.json", "{'took':[7]}");
    ck_assert_str_eq(configure(), "");
    ck_assert_uint_eq(requests("201 POST"), 10);
    ck_assert_str_eq(column("name"), "");
}
