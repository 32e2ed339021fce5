/* ctl events: lines, --format and times as docker's; ends at --until. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "test/lib/ctl_fake.h"
#include "test/lib/unit.h"

#define RUN(k, ...) fake_run((k), (const char *const[]){ __VA_ARGS__, NULL })

static struct fake k;
static Skep__EventsResponse events;
static Skep__Event one;
static Skep__Event *list[1] = { &one };
static Skep__KeyValue name, replicas;
static Skep__KeyValue *attributes[2] = { &name, &replicas };

static void setup(void)
{
    k = (struct fake){ 0 };
    (void)setenv("TZ", "CET-1", 1);
    tzset();
    skep__events_response__init(&events);
    skep__event__init(&one);
    skep__key_value__init(&name);
    skep__key_value__init(&replicas);
    name.key = (char *)"name";
    name.value = (char *)"web";
    replicas.key = (char *)"replicas.new";
    replicas.value = (char *)"2";
    one.type = (char *)"service";
    one.action = (char *)"update";
    one.actor_id = (char *)FAKE_WEB;
    one.attributes = attributes;
    one.n_attributes = 2;
    one.time_ns = FAKE_NOW_NS - INT64_C(59999999999);
    events.events = list;
    events.n_events = 1;
    events.version = 5;
    k.events = &events;
}

static void teardown(void)
{
    fake_deinit(&k);
}

static const struct {
    const char *format, *want;
} formats[] = {
    { "", "2026-01-02T16:03:05.000000001+01:00 service update " FAKE_WEB
          " (name=web, replicas.new=2)\n" },
    { "json", "{\"Type\":\"service\",\"Action\":\"update\",\"Actor\":{\"ID\":\"" FAKE_WEB
              "\",\"Attributes\":{\"name\":\"web\",\"replicas.new\":\"2\"}},\"scope\":\"swarm\","
              "\"time\":1767366185,\"timeNano\":1767366185000000001}\n" },
    { "{{.Type}} {{.Actor.ID}} {{.Actor.Attributes.name}} {{.Scope}} {{.Time}} {{.TimeNano}}",
      "service " FAKE_WEB " web swarm 1767366185 1767366185000000001\n" },
};

FIXTURE(setup, teardown);

TEST_LOOP(lines_are_dockers, 0, ARRAY_LEN(formats))
{
    struct result r = RUN(&k, "events", "--since", "10m", "--until", "0s", "--filter",
                          "type=service", "--format", formats[_i].format);

    ck_assert_str_eq(r.err, "");
    ck_assert_int_eq(r.status, 0);
    ck_assert_str_eq(r.out, formats[_i].want);
    ck_assert_int_eq(k.events_asked->since_ns, FAKE_NOW_NS - INT64_C(600000000000));
    ck_assert_str_eq(k.events_asked->filters[0]->key, "type");
    result_free(&r);
}

static const struct {
    const char *flag, *value, *want;
    int status;
} refused[] = {
    { "--since", "xx", "failed to parse value as time or duration: \"xx\"", 1 },
    { "--until", "20m", "--since (10m) cannot be after --until (20m)", 1 },
    { "--filter", "typ=service", "invalid filter 'typ': keys are", 1 },
};

TEST_LOOP(bad_values_are_named, 0, ARRAY_LEN(refused))
{
    struct result r = RUN(&k, "events", "--since", "10m", refused[_i].flag, refused[_i].value);

    ck_assert_ptr_nonnull(strstr(r.err, refused[_i].want));
    ck_assert_int_eq(r.status, refused[_i].status);
    result_free(&r);
}

/* An end that is still to come is waited for. */
TEST(waits_until_the_end)
{
    struct result r = RUN(&k, "events", "--until", "2026-01-02T15:05:45Z");

    ck_assert_int_eq(r.status, 0);
    ck_assert_uint_ge(k.now_ms, 100000);
    ck_assert_uint_lt(k.now_ms, 110000);
    result_free(&r);
}
