/* Runs every row of test/lib/data_situations.c through the verdict on a volume's state and
 * protection, and through all that print it. */
#include "test/lib/data_situations.h"

#include <string.h>

#include "common/json_member.h"
#include "common/message.h"
#include "common/model/compose_rules.h"
#include "ctl/ops/mirror_view.h"
#include "ctl/ops/volume_view.h"
#include "ctl/ui/mirror.h"
#include "managerd/health/core/problems/problems.h"
#include "managerd/model/volume_use.h"
#include "managerd/plans/core/dry_run.h"
#include "test/lib/unit.h"

static struct fixture f;
static struct fake manager;
static const struct data_situation *s;

static void setup(void)
{
    fixture_init(&f, 1);
    manager = (struct fake){ 0 };
}

static void teardown(void)
{
    fake_deinit(&manager);
    fixture_deinit(&f);
}

FIXTURE(setup, teardown);

/* Returns the situation's volume, or NULL. */
static const Skep__Volume *enter(const struct data_situation *situation)
{
    s = situation;
    data_situation_store(&f, s);
    data_situation_serve(&f, &manager);
    ck_assert_uint_le(manager.object_count, FAKE_OBJECTS_MAX);
    return volume_first_named(f.s, "shop_data");
}

static void same(const char *found, const char *expected)
{
    expected = expected != NULL ? expected : "";
    ck_assert_msg(strcmp(found, expected) == 0, "%s: '%s' instead of '%s'", s->name, found,
                  expected);
}

TEST_LOOP(the_verdict, 0, data_situation_count)
{
    const Skep__Volume *v = enter(&data_situations[_i]);
    struct volume_view view = { 0 };

    if (v == NULL)
        return;
    struct context c = { .client = fake_client(&manager), .arena = &f.arena };

    ck_assert_int_eq(object_list(&c, SKEP__KIND__KIND_NODE, NULL, &view.nodes, &f.e), 0);
    ck_assert_int_eq(object_list(&c, SKEP__KIND__KIND_SERVICE, NULL, &view.services, &f.e), 0);
    ck_assert_int_eq(mirror_view_list(&c, &view.mirrors, &f.e), 0);
    client_close(c.client);
    const struct data_facts d = volume_view_facts(&view, v, NULL);
    const struct volume_settings leader = volume_settings_of(f.s, v);

    same(data_state_str(data_state_of(&d)), data_state_str(s->state));
    ck_assert_msg(data_protection_of(&d) == s->protection, "%s", s->name);
    ck_assert_msg(d.mounted == leader.in_use && d.wants_mirror == (leader.mirror != NULL), "%s",
                  s->name);
}

TEST_LOOP(the_problems_of_status, 0, data_situation_count)
{
    Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    const struct problem_facts facts = { .store = f.s, .health = &health, .now_ns = FAKE_NOW_NS };
    struct problems p = { 0 };
    struct strings codes = { 0 };

    (void)enter(&data_situations[_i]);
    problems_check(&p, &facts);
    for (size_t i = 0; i < p.list->n_open; i++) {
        const Skep__Problem *found = p.list->open[i];

        if (strcmp(found->kind, "volume") == 0 || strcmp(found->kind, "mirror") == 0)
            strings_add(&f.arena, &codes, found->code);
    }
    same(strings_join(&f.arena, &codes, " "), s->problems);
    problems_deinit(&p);
}

TEST_LOOP(the_leader_can_plan_a_loss, 0, data_situation_count)
{
    (void)enter(&data_situations[_i]);
    char *lost = fixture_str(&f, store_node(f.s, "n1") != NULL ? "n1" : "n2");
    struct store_snapshot *snapshot = store_snapshot_take(f.s);
    const struct dry_run run = { .sandbox = { .snapshot = snapshot, .wall_ns = f.wall_ns },
                                 .lost_nodes = &lost,
                                 .lost_count = 1 };
    Skep__PlanResponse plan;

    ck_assert_msg(dry_run(&run, &f.arena, &plan, &f.e) == 0, "%s: %s", s->name, f.e.message);
    store_snapshot_free(snapshot);
}

static const char *output_of(const char *const args[])
{
    struct result r = fake_run(&manager, args);
    const char *out = fixture_str(&f, r.out);

    same(r.err, "");
    result_free(&r);
    return out;
}
#define CTL(...) output_of((const char *const[]){ __VA_ARGS__, NULL })

static void says_if(bool expected, const char *text, const char *part)
{
    ck_assert_msg((strstr(text, part) != NULL) == expected, "%s: '%s' in %s", s->name, part, text);
}

TEST_LOOP(volume_ls_and_inspect, 0, data_situation_count)
{
    const Skep__Volume *v = enter(&data_situations[_i]);

    says_if(s->mirror_column != NULL, CTL("volume", "ls"), "MIRROR");
    if (v == NULL)
        return;
    json_t *row = json_loads(CTL("volume", "ls", "--format", "json"), 0, NULL);
    const char *inspected = CTL("volume", "inspect", v->id);

    same(json_member_text(row, "Status"), data_state_str(s->state));
    same(json_member_text(row, "Standby"), s->standby_column);
    same(json_member_text(row, "Mirror"), s->mirror_column);
    ck_assert((json_object_get(row, "Mirror") != NULL) == (s->mirror_column != NULL));
    json_decref(row);
    says_if(true, inspected,
            arena_printf(&f.arena, "\"Status\": \"%s\"", data_state_str(s->state)));
    says_if(s->protection == PROTECTION_MIRROR, inspected, "\"Safe\": true");
}

#define COPY(n, role)                                                                              \
    " copies[" #n "].id=c" #n " copies[" #n "].host.hostname=n2 copies[" #n "].role=" role

TEST(what_is_set_aside)
{
    static const struct data_situation kept = {
        .name = "copies and sides are set aside",
        .volume = "copies[0].spared_until=1767452645s copies[0].taken_at=1767366125s "
                  "copies[0].size_bytes=2MiB "
                  "copies[2].kept_until=1767452645s copies[4].removing=true" COPY(0, "MOVED_AWAY")
                      COPY(1, "SUPERSEDED") COPY(2, "SUPERSEDED") COPY(3, "STANDBY")
                          COPY(4, "MOVED_AWAY"),
        .mirror =
            "former_sides[0].hostname=n4 former_sides[1].hostname=n3 former_sides[1].whole=true "
            "former_sides[1].since=1767366125s",
    };
    const Skep__Volume *v = enter(&kept);

    same(CTL("volume", "ls", "--aside",
             "--format={{.Name}},{{.Kind}},{{.Node}},{{.Size}},{{.Taken}},{{.Until}}"),
         "shop_data,moved away,n2,2MiB,2 minutes ago,2026-01-03T15:04:05Z\n"
         "shop_data,superseded,n2,,,the next prune\n"
         "shop_data,former side,n3,1GiB,2 minutes ago,its host deletes it after the catch-up\n");
    same(CTL("volume", "ls", "--aside", "-q", "--filter=name=other"), "");
    says_if(true, CTL("volume", "ls", "--aside"), "KEPT UNTIL");
    says_if(true, CTL("volume", "inspect", v->id), "\"Whole\": true");
}

TEST_LOOP(why, 0, data_situation_count)
{
    (void)enter(&data_situations[_i]);
    if (store_service(f.s, "db") == NULL)
        return;
    Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    struct problems p = { 0 };

    problems_check(
        &p, &(struct problem_facts){ .store = f.s, .health = &health, .now_ns = FAKE_NOW_NS });
    manager.problems = &p.list->base;
    const char *answer = CTL("service", "why", "--format=json", "db");

    for (size_t i = 0; i < p.list->n_open; i++) {
        const Skep__Problem *found = p.list->open[i];

        if (strcmp(found->kind, "mirror") == 0 && store_service(f.s, "db")->spec->mirror != NULL)
            says_if(true, answer, found->code);
    }
    says_if(s->protection == PROTECTION_MIRROR && s->problems == NULL, answer, "would survive");
    says_if(s->protection == PROTECTION_MIRROR_COMING, answer, "is not mirrored yet");
    problems_deinit(&p);
}

TEST(why_names_a_volume_that_has_opted_out_of_its_mirror)
{
    static const struct data_situation opted_out = {
        .name = "opted out",
        .spec = "mirror.name=shop task.container.mounts[0].volume_unmirrored=true",
        .mirror = ""
    };

    (void)enter(&opted_out);
    says_if(true, CTL("service", "why", "--format=json", "db"), "shop_data is leaving its mirror");
}

TEST(why_names_a_volume_beside_the_mirror)
{
    static const struct data_situation both = {
        .name = "a second volume",
        .spec =
            "mirror.name=shop task.container.mounts[1].type=VOLUME "
            "task.container.mounts[1].source=off task.container.mounts[1].volume_unmirrored=true",
        .mirror = ""
    };
    Skep__Object *off = MESSAGE_NEW(&f.arena, object);

    object_wrap(message_clone_arena(&f.arena, &enter(&both)->base), SKEP__KIND__KIND_VOLUME, off);
    off->volume->id = (char *)"zzz"; /* lists are in the order of ids */
    off->volume->spec->annotations->name = (char *)"off";
    off->volume->mirror_id = (char *)"";
    manager.objects[manager.object_count++] = off;
    says_if(true, CTL("service", "why", "--format=json", "db"), "volume off is not on the mirror");
}

static const struct data_situation staying[] = {
    { .name = "only a run mounts it",
      .spec = "annotations.labels[3].value=True annotations.labels[3].key=" COMPOSE_LABEL_ONE_OFF,
      .mirror = "" },
    { .name = "a template names other volumes",
      .spec = "mirror.name=shop task.container.mounts[0].source=other{{.Task.Slot}}",
      .mirror = "" },
};

TEST_LOOP(a_volume_that_the_leader_keeps_on_its_mirror_is_not_leaving, 0, ARRAY_LEN(staying))
{
    const struct volume_settings leader = volume_settings_of(f.s, enter(&staying[_i]));

    ck_assert(!leader.in_use || leader.mirror != NULL);
    same(CTL("volume", "ls", "--format", "{{.Mirror}}"), "two copies (n1, n2)\n");
}

/* The volume is published first, so its row has to follow the changes of the other objects. */
static json_t *snapshot_of_page(void)
{
    enum { BYTES = 1 << 16 };
    struct ui_mirror *copy = ui_mirror_new();
    struct ui_feed *feed = ui_feed_new(false);
    char *event = arena_alloc(&f.arena, BYTES);

    for (size_t i = 1; i <= manager.object_count; i++) {
        ui_mirror_put(copy, manager.objects[manager.object_count - i]);
        ui_mirror_publish(copy, feed, i, FAKE_NOW_NS);
    }
    struct api_stream *page = ui_feed_open(feed);

    ck_assert_int_gt(page->read(page, event, BYTES - 1), 0);
    page->free(page);
    ui_feed_free(feed);
    ui_mirror_free(copy);
    return json_loads(strchr(event, '{'), 0, NULL);
}

TEST_LOOP(the_row_of_the_page, 0, data_situation_count)
{
    if (enter(&data_situations[_i]) == NULL)
        return;
    json_t *snapshot = snapshot_of_page();
    const json_t *row = json_array_get(json_object_get(snapshot, "volumes"), 0);
    const json_t *mirror = json_object_get(row, "mirror");

    same(json_member_text(row, "state"), data_state_str(s->state));
    same(json_member_text(row, "standby"), s->standby_column != NULL ? "n2" : "");
    same(json_member_text(mirror, "state"),
         s->protection != PROTECTION_MIRROR_COMING ? s->mirror_column : "");
    ck_assert(json_is_true(json_object_get(row, "missing")) == (s->state == DATA_MISSING));
    ck_assert(json_is_true(json_object_get(row, "standbyReachable")) ==
              (s->protection == PROTECTION_STANDBY));
    ck_assert(json_is_true(json_object_get(mirror, "safe")) ==
              (s->protection == PROTECTION_MIRROR));
    json_decref(snapshot);
}
