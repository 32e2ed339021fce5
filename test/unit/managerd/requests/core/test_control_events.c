/* What `docker events` would tell of the same changes. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "managerd/model/control.h"
#include "managerd/requests/core/requests.h"
#include "test/lib/fixture.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

static struct fixture f;
static Skep__EventsRequest req;
static Skep__EventsResponse answer;
static bool ready;

/* "type action id (key=value, …)" of each event, a line each. */
static const char *ask(void)
{
    static char text[4096];
    struct core_env core = { .store = f.s };
    struct control_env env = { .core = &core, .arena = &f.arena };
    size_t used = 0;

    control_events(&env, &req, &ready, &answer);
    text[0] = '\0';
    for (size_t i = 0; i < answer.n_events; i++) {
        const Skep__Event *event = answer.events[i];

        used += (size_t)snprintf(text + used, sizeof(text) - used, "%s %s %.4s (", event->type,
                                 event->action, event->actor_id);
        for (size_t j = 0; j < event->n_attributes; j++)
            used += (size_t)snprintf(text + used, sizeof(text) - used, "%s%s=%s", j > 0 ? ", " : "",
                                     event->attributes[j]->key, event->attributes[j]->value);
        used += (size_t)snprintf(text + used, sizeof(text) - used, ")\n");
    }
    return text;
}

static void setup(void)
{
    fixture_init(&f, 7);
    skep__events_request__init(&req);
}

static void teardown(void)
{
    fixture_deinit(&f);
}

FIXTURE(setup, teardown);

TEST(changes_name_old_and_new)
{
    Skep__Node *n = fixture_node(&f, "node1", "host-1");
    Skep__Service *s = fixture_service(&f, "web01", "web", 2);

    ck_assert_str_eq(ask(), "");
    ck_assert(ready); /* the first question: from here */
    ck_assert_int_eq(fixture_add(&f, n), 0);
    req.since = answer.version;
    ck_assert_str_eq(ask(), req.since == 0 ? "" : "node create node (name=host-1)\n");
    ck_assert(ready);

    req.since = store_version(f.s);
    ck_assert_str_eq(ask(), "");
    ck_assert(!ready);
    ck_assert_int_eq(fixture_add(&f, s), 0);
    s->spec->replicated->replicas = 3;
    s->spec->task->container->image = (char *)"app:2";
    ck_assert_int_eq(fixture_update(&f, s), 0);
    n->spec->availability = SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN;
    n->status->state = SKEP__NODE_STATE__NODE_DOWN;
    ck_assert_int_eq(fixture_update(&f, n), 0);
    ck_assert_int_eq(fixture_remove(&f, SKEP__KIND__KIND_SERVICE, "web01"), 0);
    const char *text = ask();
    ck_assert_ptr_nonnull(strstr(text, "service create web0 (name=web)\n"));
    ck_assert_ptr_nonnull(strstr(text, "image.new=app:2, image.old="));
    ck_assert_ptr_nonnull(strstr(text, "name=web, replicas.new=3, replicas.old=2"));
    ck_assert_ptr_nonnull(strstr(text, "node update node (availability.new=drain, "
                                       "availability.old=active, name=host-1, state.new=down, "
                                       "state.old=ready)\n"));
    ck_assert_ptr_nonnull(strstr(text, "service remove web0 (name=web)\n"));
    ck_assert_uint_eq(answer.version, store_version(f.s));
}

static const struct {
    const char *key[3], *value[3];
    const char *want;
} filters[] = {
    { { "type" }, { "node" }, "node create node (name=host-1)\n" },
    { { "type", "type" }, { "node", "secret" }, "node create node (name=host-1)\n" },
    { { "service" }, { "we" }, "service create web0 (name=web)\n" },
    { { "event" }, { "remove" }, "" },
    { { "event", "event", "type" },
      { "remove", "create", "service" },
      "service create web0 (name=web)\n" },
    { { "label" }, { "name=web" }, "service create web0 (name=web)\n" },
    { { "label", "label" }, { "name=web", "name=other" }, "" },
    { { "scope" }, { "local" }, "" },
    { { "unknown", "type" }, { "x", "service" }, "service create web0 (name=web)\n" },
};

TEST_LOOP(filters_are_dockers, 0, ARRAY_LEN(filters))
{
    Skep__KeyValue pairs[3], *list[3];

    ck_assert_int_eq(fixture_add(&f, fixture_node(&f, "node1", "host-1")), 0);
    ck_assert_int_eq(fixture_add(&f, fixture_service(&f, "web01", "web", 1)), 0);
    for (size_t i = 0; i < 3 && filters[_i].key[i] != NULL; i++) {
        skep__key_value__init(&pairs[i]);
        pairs[i].key = (char *)(uintptr_t)filters[_i].key[i];
        pairs[i].value = (char *)(uintptr_t)filters[_i].value[i];
        list[req.n_filters++] = &pairs[i];
    }
    req.filters = list;
    req.since_ns = 1; /* all that is known */
    ck_assert_str_eq(ask(), filters[_i].want);
    ck_assert(ready);
}

/* More than an answer takes, and more than is kept. */
TEST(long_answers_go_on)
{
    size_t count = 0, wanted = CONTROL_EVENTS_MAX + 100;
    char id[16];

    for (size_t i = 0; i < wanted; i++) {
        (void)snprintf(id, sizeof(id), "node%05zu", i);
        ck_assert_int_eq(fixture_add(&f, fixture_node(&f, id, id)), 0);
    }
    struct core_env core = { .store = f.s };
    struct control_env env = { .core = &core, .arena = &f.arena };
    req.since_ns = 1;
    do {
        control_events(&env, &req, &ready, &answer);
        ck_assert(!answer.missed);
        count += answer.n_events;
        req.since = answer.version;
    } while (answer.n_events > 0);
    ck_assert_uint_eq(count, wanted);
}

TEST(explained_events_name_a_failure_once_and_omit_bare_updates)
{
    Skep__Service *s = fixture_service(&f, "web01", "web", 2);

    ck_assert_int_eq(fixture_add(&f, fixture_node(&f, "node1", "host-1")), 0);
    ck_assert_int_eq(fixture_add(&f, s), 0);
    Skep__Task *t = fixture_task(&f, "task1", "web01", 2);

    t->node_id = (char *)"node1";
    ck_assert_int_eq(fixture_add(&f, t), 0);
    req.since = store_version(f.s);
    ck_assert_int_eq(fixture_update(&f, s), 0);
    t->status->state = SKEP__TASK_STATE__TASK_FAILED;
    t->status->error = (char *)"killed";
    t->status->reason = REASON(OUT_OF_MEMORY);
    ck_assert_int_eq(fixture_update(&f, t), 0);
    t->desired_state = SKEP__TASK_STATE__TASK_SHUTDOWN;
    ck_assert_int_eq(fixture_update(&f, t), 0);
    ck_assert_str_eq(ask(), "service update web0 (name=web)\n");
    req.explained = true;
    ck_assert_str_eq(ask(), "task fail task (message=killed, name=web.2, node=host-1, "
                            "reason=out-of-memory, service=web, service.id=web01)\n");
}

TEST(a_mirror_has_events_for_its_hosts_and_none_for_its_usage)
{
    Skep__Mirror m = SKEP__MIRROR__INIT;

    spec_set_all(&m.base, &f.arena,
                 "id=m spec.annotations.name=shop active_node_id=a sides[0].node_id=a "
                 "sides[0].hostname=a sides[0].state=CURRENT sides[1].node_id=b "
                 "sides[1].hostname=b sides[1].state=CURRENT");
    ck_assert_int_eq(fixture_add(&f, &m), 0);
    req.since = store_version(f.s);
    m.used_bytes = 5;
    ck_assert_int_eq(fixture_update(&f, &m), 0);
    spec_set_all(&m.base, &f.arena, "active_node_id=b sides[0].state=STALE");
    ck_assert_int_eq(fixture_update(&f, &m), 0);
    ck_assert_str_eq(ask(), "mirror update m (active.new=b, active.old=a, copies.new=1, "
                            "copies.old=2, name=shop, second.new=a, second.old=b)\n");
}
