/* ctl ui: the rows and events that a page gets when objects change. */
#include "ctl/ui/mirror.h"

#include <stdlib.h>
#include <string.h>

#include "ctl/ui/rows.h"
#include "test/lib/situations.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

static struct arena arena;
static struct ui_mirror *mirror;
static struct ui_feed *feed;
static struct api_stream *page;
static Skep__Object *node, *service, *task;
static uint64_t version;

static void *make(const ProtobufCMessageDescriptor *d)
{
    void *m = arena_alloc(&arena, d->sizeof_message);

    protobuf_c_message_init(d, m);
    return m;
}
#define NEW(name) make(&skep__##name##__descriptor)

static char *text(const char *s)
{
    return arena_strdup(&arena, s);
}

static Skep__Object *object(Skep__Object__ObjectCase kind)
{
    Skep__Object *o = NEW(object);

    o->object_case = kind;
    return o;
}

static Skep__Object *make_task(const char *id)
{
    Skep__Object *o = object(SKEP__OBJECT__OBJECT_TASK);
    Skep__Task *t = o->task = NEW(task);

    t->id = text(id);
    t->meta = NEW(meta);
    t->service_id = text("s");
    t->node_id = text("n");
    t->spec_version = t->slot = 1;
    t->status = NEW(task_status);
    t->desired_state = t->status->state = SKEP__TASK_STATE__TASK_RUNNING;
    return o;
}

static void make_service(void)
{
    Skep__Object *revision = object(SKEP__OBJECT__OBJECT_REVISION);

    service = object(SKEP__OBJECT__OBJECT_SERVICE);
    Skep__Service *s = service->service = NEW(service);

    s->id = text("s");
    s->meta = NEW(meta);
    s->meta->spec_version = 1;
    s->spec = NEW(service_spec);
    s->spec->mode_case = SKEP__SERVICE_SPEC__MODE_REPLICATED;
    s->spec->replicated = NEW(replicated_mode);
    s->spec->replicated->replicas = 2;
    s->spec->task = NEW(task_spec);
    s->spec->task->container = NEW(container_spec);
    s->spec->task->resources = NEW(resource_requirements);
    s->spec->task->resources->reservations = NEW(resources);
    s->spec->task->resources->reservations->memory_bytes = 100;
    revision->revision = NEW(revision);
    revision->revision->id = text("s.1");
    revision->revision->service_id = s->id;
    revision->revision->spec = s->spec;
    ui_mirror_put(mirror, revision);
}

/* Returns the page's next event; the tests' events fit into one read. */
static const char *next(struct api_stream *p)
{
    enum { BYTES = 4 << 20 };
    char *data = arena_alloc(&arena, BYTES);

    ck_assert_int_gt(p->read(p, data, BYTES - 1), 0);
    json_t *parsed = json_loads(strchr(data, '{'), 0, NULL);

    ck_assert_ptr_nonnull(parsed);
    json_decref(parsed);
    return data;
}

static void publish(const Skep__Object *o)
{
    ui_mirror_put(mirror, o);
    ui_mirror_publish(mirror, feed, ++version, SITUATION_NOW_NS);
}

static const char *change(const Skep__Object *o)
{
    publish(o);
    return next(page);
}

static void has(const char *event, const char *part)
{
    ck_assert_msg(strstr(event, part) != NULL, "no %s in %.1800s", part, event);
}

static void lacks(const char *event, const char *part)
{
    ck_assert_msg(strstr(event, part) == NULL, "%s in %.1800s", part, event);
}

static void setup(void)
{
    mirror = ui_mirror_new();
    feed = ui_feed_new(false);
    page = ui_feed_open(feed);
    node = object(SKEP__OBJECT__OBJECT_NODE);
    node->node = NEW(node);
    node->node->id = text("n");
    node->node->spec = NEW(node_spec);
    node->node->status = NEW(node_status);
    make_service();
    task = make_task("t");
    ui_mirror_put(mirror, node);
    ui_mirror_put(mirror, service);
    const char *first = change(task);

    has(first, "event: snapshot\n");
    has(first, "\"write\":false");
    has(first, "\"wanted\":2,\"running\":1");
}

static void teardown(void)
{
    page->free(page);
    ui_feed_free(feed);
    ui_mirror_free(mirror);
    arena_deinit(&arena);
}

FIXTURE(setup, teardown);

TEST(unready_and_lost_tasks_do_not_count_as_running)
{
    task->task->status->unready = true;
    task->task->status->ready_failure = text("no answer");
    const char *event = change(task);

    has(event, "\"unready\":true,\"error\":\"no answer\"");
    has(event, "\"running\":0");
    lacks(event, "\"nodes\"");
    task->task->status->unready = false;
    has(change(task), "\"running\":1");
    node->node->status->state = SKEP__NODE_STATE__NODE_DOWN;
    event = change(node);
    has(event, "\"state\":\"down\"");
    has(event, "\"running\":0");
}

TEST(a_task_is_outdated_by_a_new_task_spec_but_not_by_scaling)
{
    Skep__Service *s = service->service;

    s->meta->spec_version++;
    s->spec->replicated->replicas = 3;
    lacks(change(service), "\"tasks\"");
    s->meta->spec_version++;
    s->spec->task->resources->reservations->memory_bytes = 700;
    const char *event = change(service);

    has(event, "\"outdated\":true");
    lacks(event, "\"nodes\""); /* the task keeps the reservation of its own spec */
    task->task->status->state = SKEP__TASK_STATE__TASK_FAILED;
    has(change(task), "\"reservedMemory\":0");
}

TEST(a_global_task_that_waits_beside_another_is_not_wanted_twice)
{
    Skep__Object *successor = make_task("u");

    service->service->spec->mode_case = SKEP__SERVICE_SPEC__MODE_GLOBAL;
    service->service->spec->global = NEW(global_mode);
    task->task->slot = successor->task->slot = 0;
    successor->task->attempt = 2;
    successor->task->desired_state = successor->task->status->state = SKEP__TASK_STATE__TASK_READY;
    ui_mirror_put(mirror, task);
    ui_mirror_put(mirror, successor);
    has(change(service), "\"wanted\":1,\"running\":1");
}

TEST(listing_again_sends_only_the_difference)
{
    ui_mirror_clear(mirror);
    ui_mirror_put(mirror, node);
    ui_mirror_put(mirror, service);
    const char *event = change(make_task("u"));

    has(event, "\"put\":{\"tasks\":[{\"id\":\"u\"");
    has(event, "\"removed\":{\"tasks\":[\"t\"]}");
}

TEST(tokens_keys_and_the_environment_stay_behind)
{
    Skep__Object *cluster = object(SKEP__OBJECT__OBJECT_CLUSTER);
    Skep__ContainerSpec *c = service->service->spec->task->container;
    char *env = text("PASSWORD=hidden");

    cluster->cluster = NEW(cluster);
    cluster->cluster->id = text("c");
    cluster->cluster->meta = NEW(meta);
    cluster->cluster->spec = NEW(cluster_spec);
    cluster->cluster->join_token_worker = cluster->cluster->join_token_manager = text("hidden");
    c->env = c->args = &env;
    c->n_env = c->n_args = 1;
    c->registry_auth = text("hidden");
    c->image = text("shown");
    ui_mirror_put(mirror, service);
    const char *event = change(cluster);

    has(event, "\"cluster\":{\"id\":\"c\"");
    has(event, "shown");
    lacks(event, "hidden");
}

TEST(text_cannot_break_an_event)
{
    task->task->status->error = text("a\n\nevent: b \xff \xc3\xa4");
    has(change(task), "\"error\":\"a\\n\\nevent: b \\\\xff \xc3\xa4\"");
}

TEST(a_volume_shows_its_standby_and_its_move)
{
    Skep__Object *o = object(SKEP__OBJECT__OBJECT_VOLUME);
    Skep__Volume *v = o->volume = NEW(volume);
    Skep__VolumeCopy *copy = NEW(volume_copy);

    v->id = text("v");
    v->spec = NEW(volume_spec);
    v->spec->annotations = NEW(annotations);
    v->holder = NEW(volume_host);
    v->operation = NEW(volume_operation);
    v->operation->target = copy->host = NEW(volume_host);
    copy->host->hostname = text("w2");
    copy->role = SKEP__VOLUME_COPY__ROLE__STANDBY;
    copy->id = text("c1");
    copy->taken_at = 5000000;
    v->copies = &copy;
    v->n_copies = 1;
    const char *event = change(o);

    has(event, "\"standby\":\"w2\",\"standbyId\":\"c1\",\"standbyAt\":5,");
    has(event, "\"move\":\"move\",\"movePhase\":\"copying\",\"moveTo\":\"w2\"");
    v->operation->type = SKEP__VOLUME_OPERATION__TYPE__REFRESH;
    has(change(o), "\"move\":\"\"");
}

static Skep__Object *object_of(const char *assignments)
{
    Skep__Object *o = NEW(object);

    spec_set_all(&o->base, &arena, assignments);
    return o;
}

TEST(a_mirrored_volume_is_not_safe_while_a_host_is_silent)
{
    Skep__Object *second =
        object_of("node.id=b node.spec.annotations.name=b node.status.state=NODE_READY");

    node->node->status->state = SKEP__NODE_STATE__NODE_READY;
    ui_mirror_put(mirror, node);
    ui_mirror_put(mirror, second);
    ui_mirror_put(mirror, object_of("mirror.id=m mirror.formatted=true mirror.active_node_id=n "
                                    "mirror.sides[0].node_id=n mirror.sides[0].state=CURRENT "
                                    "mirror.sides[0].whole=true mirror.sides[1].node_id=b "
                                    "mirror.sides[1].state=CURRENT mirror.sides[1].whole=true"));
    has(change(object_of("volume.id=v volume.spec.annotations.name=v volume.holder.node_id=n "
                         "volume.mirror_id=m")),
        "\"safe\":true");
    second->node->status->state = SKEP__NODE_STATE__NODE_DISCONNECTED;
    has(change(second), "\"safe\":false,\"state\":\"one copy\"");
}

TEST_LOOP(a_page_that_falls_behind_gets_a_snapshot, 0, 2)
{
    for (int i = 0; i < UI_FEED_CHANGES_MAX + _i; i++) {
        task->task->restarts++;
        publish(task);
    }
    const char *event = next(page);

    has(event, _i == 0 ? "event: change\n" : "event: snapshot\n");
    has(event, _i == 0 ? "\"restarts\":1}" : "\"restarts\":65}");
}

TEST(a_large_change_comes_as_a_snapshot)
{
    for (int i = 0; i < UI_FEED_CHANGE_BYTES_MAX / 90; i++)
        ui_mirror_put(mirror, make_task(arena_printf(&arena, "task-%d", i)));
    has(change(task), "event: snapshot\n");
}

TEST(without_a_leader_a_new_page_gets_the_reason_and_the_last_rows)
{
    struct ui_status lost = { .connected = true, .message = "no leader" };
    struct api_stream *late = ui_feed_open(feed);

    ui_feed_status(feed, &lost, 7000000);
    lost.message = "still no leader";
    ui_feed_status(feed, &lost, 9000000);
    has(next(late), "\"leader\":false,\"message\":\"still no leader\",\"since\":7}");
    has(next(late), "\"tasks\":[{\"id\":\"t\"");
    late->free(late);
}

TEST(the_page_gets_the_verdict_of_every_situation)
{
    for (const struct situation *s = situations; s < situations + situation_count; s++) {
        const struct situation_objects *o = situation_build(&arena, s);

        ui_mirror_clear(mirror);
        (void)change(node);
        for (size_t i = 0; i < o->count; i++)
            ui_mirror_put(mirror, o->all[i]);
        const char *event = change(node);
        const struct cause cause = situation_verdict(&arena, o).cause;
        json_t *sentence = json_string(cause.text);
        CLEANUP_FREE char *quoted = json_dumps(sentence, JSON_ENCODE_ANY);

        json_decref(sentence);
        ck_assert_int_eq(cause.reason, s->expected.reason);
        has(event, arena_printf(&arena, "\"state\":\"%s\",\"cause\":%s,",
                                verdict_state_name(s->expected.state), quoted));
        has(event, arena_printf(&arena, "\"wanted\":%d,\"running\":%d,", (int)s->expected.desired,
                                (int)s->expected.running));
    }
}

TEST(a_service_shows_its_routes)
{
    char *route = arena_strdup(&arena, "a.test:80/api");
    Skep__HttpsSpec *https = make(&skep__https_spec__descriptor);

    https->routes = arena_dup(&arena, &route, sizeof(route));
    https->n_routes = 1;
    service->service->spec->https = https;
    json_t *row = ui_service_row(service->service, &(struct verdict){ 0 });
    CLEANUP_FREE char *text = json_dumps(json_object_get(row, "routes"), JSON_COMPACT);

    json_decref(row);
    ck_assert_str_eq(text, "[{\"address\":\"a.test/api\",\"target\":\"80\"}]");
}
