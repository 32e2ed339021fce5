/* The verdict, `up`, `node what-if` and `cluster remove` agree on what the loss of a host does to
 * data, in each situation of data_situations.h, with the leader's real plans. */
#include <string.h>

#include "ctl/cmd/cluster/removal.h"
#include "ctl/compose/needed_hosts.h"
#include "ctl/show/what_if.h"
#include "managerd/plans/core/dry_run.h"
#include "test/lib/data_situations.h"
#include "test/lib/spec_text.h"
#include "test/lib/store_objects.h"
#include "test/lib/unit.h"

#define ALL(kind) store_objects(&f.arena, f.s, SKEP__KIND__KIND_##kind)

static struct fixture f;
static const struct data_situation *s;

static void set_up(void)
{
    fixture_init(&f, 1);
}

static void tear_down(void)
{
    fixture_deinit(&f);
}

static int plan(void *ctx, const char *node_id, const Skep__PlanResponse **ret)
{
    char *lost = arena_strdup(&f.arena, node_id);
    Skep__PlanResponse *answer = ARENA_NEW(&f.arena, Skep__PlanResponse);
    struct store_snapshot *snapshot = store_snapshot_take(f.s);
    const struct dry_run run = { .sandbox = { .snapshot = snapshot, .wall_ns = f.wall_ns },
                                 .lost_nodes = &lost,
                                 .lost_count = 1 };
    int rc = dry_run(&run, &f.arena, answer, &f.e);

    (void)ctx;
    store_snapshot_free(snapshot);
    *ret = answer;
    return rc;
}

static struct what_if lose(const char *node_id)
{
    struct what_if w = { .loss = { &store_node(f.s, node_id)->id, 1, NULL },
                         .view = { ALL(NODE), ALL(SERVICE), ALL(MIRROR) },
                         .volumes = ALL(VOLUME) };

    if (strcmp(node_id, "n1") == 0)
        w.tasks = ALL(TASK);
    ck_assert_int_eq(plan(NULL, node_id, &w.plan), 0);
    w.loss.planned = w.plan->loss;
    return w;
}

static const char *report_of(const struct what_if *w, bool majority)
{
    json_auto_t *report = what_if_report(&f.arena, w);
    CLEANUP_FREE char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);

    (void)json_object_set_new(json_object_get(report, "Managers"), "KeepMajority",
                              json_boolean(majority));
    what_if_print(out, report);
    ck_assert_int_eq(fclose(out), 0);
    return arena_strdup(&f.arena, text);
}

static void says(const char *text, const char *part)
{
    ck_assert_msg(part != NULL ? strstr(text, part) != NULL : text[0] == '\0', "%s: \"%s\"",
                  s->name, text);
}

FIXTURE(set_up, tear_down);

TEST_LOOP(what_if_prints_the_fate, 0, data_situation_count)
{
    const Skep__PlanResponse *none = NULL;
    const char *paths = "";

    data_situation_store(&f, s = &data_situations[_i]);
    if (s->what_if == NULL) {
        ck_assert_int_eq(plan(NULL, "n1", &none), -ERR_NOT_FOUND);
        return;
    }
    const struct what_if w = lose("n1");
    const struct data_facts d =
        volume_view_facts(&w.view, w.volumes.count > 0 ? w.volumes.items[0]->volume : NULL, NULL);
    enum data_fate fate =
        d.volume != NULL ? data_fate_of(&d, &w.loss)
                         : what_if_folders(&f.arena, &w, w.view.services.items[0]->service, &paths);

    says(report_of(&w, true), s->what_if);
    ck_assert_ptr_null(strstr(report_of(&w, true), "NODE"));
    ck_assert_msg(fate == s->fate, "%s: %d", s->name, (int)fate);
    if (fate == IF_LOST_FOLLOWS)
        says(report_of(&w, true), "No volume or image");
    if (s->protection != PROTECTION_MIRROR)
        return;
    const struct what_if second = lose("n2");

    says(report_of(&second, true), "shop would stay on n1");
    says(report_of(&second, false), "until there is a majority, and then stay on n1");
}

/* A drain leaves such a copy behind, on a host that has no volume any more. */
TEST_LOOP(a_copy_that_was_set_aside_is_named_before_its_host_goes, 0, 2)
{
    const bool is_aside = _i == 0;

    data_situation_store(&f, s = &data_situations[0]);
    struct what_if w = lose("n2");
    Skep__Object *o = MESSAGE_NEW(&f.arena, object);

    spec_set_all(&o->base, &f.arena,
                 "volume.spec.annotations.name=db volume.holder.node_id=n1 volume.copies[0].id=c0 "
                 "volume.copies[0].host.node_id=n2 volume.copies[0].host.hostname=n2");
    o->volume->copies[0]->role =
        is_aside ? SKEP__VOLUME_COPY__ROLE__SUPERSEDED : SKEP__VOLUME_COPY__ROLE__MOVED_AWAY;
    w.volumes = (struct objects){ .count = 1, .items = &o };
    says(report_of(&w, true), is_aside ? "db on n2, copy c0" : "No volume or image");
    ck_assert_int_eq(strstr(report_of(&w, true), "No volume or image") == NULL, is_aside);
    ck_assert_uint_eq(removal_set_aside(&f.arena, &w).count, is_aside);
}

TEST_LOOP(up_prints_the_fate, 0, data_situation_count)
{
    data_situation_store(&f, s = &data_situations[_i]);
    struct needed_hosts q = { &f.arena,  "shop",      { ALL(NODE), ALL(SERVICE), ALL(MIRROR) },
                              ALL(TASK), ALL(VOLUME), plan,
                              NULL,      true,        "host",
                              false,     true };
    struct strings lines = needed_hosts_describe(&q);
    bool survives = s->up != NULL && strcmp(s->up, "survives") == 0;

    says(strings_join(&f.arena, &lines, "\n"), s->up);
    ck_assert((strstr(strings_join(&f.arena, &lines, ""), "survives") != NULL) == survives);
    q.at_terminal = false;
    lines = needed_hosts_describe(&q);
    if (s->up != NULL)
        says(lines.items[lines.count - 1],
             survives ? "shop can lose any one host" : "shop cannot lose n");
}

TEST_LOOP(cluster_remove_prints_the_fate, 0, data_situation_count)
{
    const char *text = "";

    data_situation_store(&f, s = &data_situations[_i]);
    const struct objects nodes = ALL(NODE);

    for (size_t i = 0; i < nodes.count; i++) {
        const struct what_if w = lose(nodes.items[i]->node->id);
        const struct strings said[] = { removal_folders(&f.arena, &w),
                                        removal_last_copies(&f.arena, &w),
                                        removal_lone_copies(&f.arena, &w) };

        for (size_t k = 0; k < ARRAY_LEN(said); k++) {
            if (said[k].count > 0)
                text = arena_printf(&f.arena, "%s%s: %s\n", text, w.loss.node_ids[0],
                                    said[k].items[0]);
        }
    }
    says(text, s->removal);
}

TEST(what_if_warns_of_the_next_kernel_of_the_host_in_question)
{
    static const struct data_situation unsafe = { .name = "",
                                                  .spec = "mirror.name=shop mirror.size_bytes=1000",
                                                  .mirror = "",
                                                  .n3 = "description.mirrors.boot_lack=oops" };

    data_situation_store(&f, s = &unsafe);
    const struct what_if other = lose("n1"), own = lose("n3");
    json_auto_t *quiet = what_if_report(&f.arena, &other);
    json_auto_t *report = what_if_report(&f.arena, &own);

    ck_assert_ptr_null(json_object_get(quiet, "RebootWarnings"));
    ck_assert_pstr_eq(
        json_string_value(json_array_get(json_object_get(report, "RebootWarnings"), 0)),
        "n3 could hold no mirror after a reboot. oops");
}
