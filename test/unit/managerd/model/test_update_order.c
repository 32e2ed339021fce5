/* Tests which services the order auto starts first, and whose ports a new task awaits. */
#include "managerd/model/update_order.h"

#include <string.h>

#include "test/lib/fixture.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define RUNS "status.state=TASK_RUNNING running_at=1 "
#define LISTENS RUNS "status.open_ports[0]=80 "
#define MOUNT "task.container.mounts[0].source=/srv task.container.mounts[0].target=/data "
#define READ_ONLY "task.container.mounts[0].read_only=true"
#define SHARED "task.container.mounts[0].volume_shared=true "
#define VOLUME                                                                                     \
    "task.container.mounts[0].type=VOLUME task.container.mounts[0].source=up "                     \
    "task.container.mounts[0].target=/data "
#define SECOND "task.container.mounts[1].type=VOLUME task.container.mounts[1].target=/html "
#define HAS_HTML "status.volumes[0].key=/html"
#define PORT "endpoint.ports[0].published_port=80 "

static struct fixture f;

static void setup(void)
{
    fixture_init(&f, 1);
}

static void teardown(void)
{
    fixture_deinit(&f);
}

static void add_service(const char *name, const char *settings)
{
    Skep__Service *s = fixture_service(&f, name, name, 1);

    spec_set_all(&s->spec->base, &f.arena, "task.container.image=api:1");
    spec_set_all(&s->spec->base, &f.arena, settings);
    ck_assert_int_eq(fixture_add(&f, s), 0);
}

static void add_task(const char *id, const char *settings)
{
    Skep__Task *t = fixture_task(&f, id, "api", 1);

    spec_set_all(&t->base, &f.arena, settings);
    ck_assert_int_eq(fixture_add(&f, t), 0);
}

static const Skep__Service *update(const char *settings)
{
    Skep__Service *s = fixture_edit(&f, SKEP__KIND__KIND_SERVICE, "api");

    spec_set_all(&s->spec->base, &f.arena, settings);
    ck_assert_int_eq(fixture_update(&f, s), 0);
    return store_service(f.s, "api");
}

static const struct order_case {
    const char *spec, *task, *change, *neighbour, *why;
} cases[] = {
    { "", LISTENS, "", "", NULL },
    { PORT, RUNS, "", "", NULL },
    { MOUNT READ_ONLY, LISTENS, "", "", NULL },
    { "", RUNS, "", "", "worker" },
    { "", RUNS "awaited_ports[0]=80", "", "", "worker" },
    { "", LISTENS, MOUNT, "", "write to /data" },
    { MOUNT, LISTENS, READ_ONLY, "", "write to /data" },
    { "", LISTENS "status.volumes[0].key=/db", "", "", "volume at /db" },
    { MOUNT SHARED, LISTENS, "", "", NULL },
    { VOLUME, LISTENS, SHARED, "", NULL },
    { VOLUME SHARED, LISTENS, "task.container.mounts[0].volume_shared=false", "",
      "write to /data" },
    { VOLUME, LISTENS, SHARED "task.container.mounts[0].source=other", "", "write to /data" },
    { VOLUME SHARED SECOND, LISTENS, "", "", "write to /html" },
    { VOLUME SHARED, LISTENS HAS_HTML, "", "", "volume at /html" },
    { VOLUME SHARED, LISTENS HAS_HTML, SECOND "task.container.mounts[1].volume_shared=true", "",
      NULL },
    { VOLUME SHARED "task.stop_after_disconnect=30s", LISTENS, "", "", "only writer" },
    { PORT "endpoint.ports[0].publish_mode=PUBLISH_HOST", LISTENS, "", "", "port 80" },
    { "task.networks[0].ipv4_address=10.0.0.9", LISTENS, "", "", "fixed address" },
    { "task.container.devices[0]=/dev/ttyUSB0", LISTENS, "", "", "device" },
    { "task.stop_after_disconnect=30s", LISTENS, "", "", "only writer" },
    { "task.network_of=other", LISTENS, "", "", "network of other" },
    { "", LISTENS, "", "task.network_of=api", "shares its network" },
    { "task.placement.max_replicas=1", LISTENS, "", "", "no room" },
    { "task.placement.max_replicas=2", LISTENS, "", "", NULL },
};

FIXTURE(setup, teardown);

TEST_LOOP(a_server_starts_first_unless_it_cannot_run_twice, 0, ARRAY_LEN(cases))
{
    const struct order_case *c = &cases[_i];
    Skep__Node *n = fixture_node(&f, "n", "n");

    spec_set_all(&n->base, &f.arena, "status.state=NODE_READY");
    ck_assert_int_eq(fixture_add(&f, n), 0);
    add_service("api", c->spec);
    add_service("other", c->neighbour);
    add_task("t", c->task);
    const char *why = update_order_obstacle(&f.arena, f.s, update(c->change));

    ck_assert_msg(c->why == NULL ? why == NULL : why != NULL && strstr(why, c->why) != NULL, "%s",
                  why != NULL ? why : "it starts first");
}

TEST(a_dropped_port_is_awaited_again_only_by_a_rollback)
{
    add_service("api", "");
    add_task("old", LISTENS "status.state=TASK_SHUTDOWN");
    (void)update("task.container.image=api:2");
    add_task("new", RUNS);
    ck_assert_str_eq(update_order_witness(f.s, update("task.container.image=api:3"))->id, "new");
    ck_assert_str_eq(update_order_witness(f.s, update("task.container.image=api:1"))->id, "old");
}
