#include "agentd/images/core/policy.h"

#include <stdlib.h>

#include "agentd/engine/docker/image.h"
#include "common/mem.h"
#include "managerd/tasks/core/dispatcher/images.h"
#include "test/lib/fixture.h"
#include "test/lib/unit.h"

#define MIB (UINT64_C(1) << 20)
#define GIB (UINT64_C(1) << 30)

enum { PULLED_MS = 1000, LATER_MS = PULLED_MS + OWNED_FRESH_MS };

static const struct {
    struct disk_space space;
    bool was_full;
    enum disk_state want;
} disks[] = {
    { { 100 * GIB, 50 * GIB, 1000000, 900000 }, false, DISK_OK },
    { { 100 * GIB, 3 * GIB, 1000000, 900000 }, false, DISK_LOW },
    { { 100 * GIB, 500 * MIB, 1000000, 900000 }, false, DISK_NO_BYTES },
    { { 100 * GIB, 600 * MIB, 1000000, 900000 }, false, DISK_LOW },
    { { 100 * GIB, 600 * MIB, 1000000, 900000 }, true, DISK_NO_BYTES },
    { { 100 * GIB, 800 * MIB, 1000000, 900000 }, true, DISK_LOW },
    { { 100 * GIB, 50 * GIB, 1000000, 9000 }, false, DISK_NO_INODES },
    { { 4000 * GIB, 40 * GIB, 0, 0 }, false, DISK_OK }, /* btrfs counts no inodes */
    { { GIB, 400 * MIB, 1000, 900 }, false, DISK_OK },
    { { 4096, 4096, 1, 0 }, false, DISK_NO_INODES },
};

TEST_LOOP(a_disk_is_judged, 0, ARRAY_LEN(disks))
{
    ck_assert_int_eq(disk_judge(&disks[_i].space, disks[_i].was_full), disks[_i].want);
}

/* The agent has pulled "a:1" as image "old" before each of these. */
static const struct {
    const char *why;
    struct owned_pull pull;
    bool want_own;
} pulls[] = {
    { "new, by digest", { "x", "b@d", true, false, true, 1 }, true },
    { "new, by tag", { "x", "b:1 b@d", false, false, true, 1 }, true },
    { "somebody had it under another name", { "x", "b:1 b@d", false, false, false, 1 }, false },
    { "it has somebody's tag too", { "x", "b:1 c:1", false, false, true, 1 }, false },
    { "somebody's tag has moved", { "x", "b:1 b@d", false, true, true, 1 }, false },
    { "the agent's tag has moved", { "x", "a:1 a@e", false, true, true, 1 }, true },
    { "pulled again", { "old", "a:1 a@d", false, true, false, 1 }, true },
    { "under a second name", { "old", "a:1 a:2 a@d", false, false, false, 1 }, true },
    { "somebody has tagged it meanwhile", { "old", "a:1 c:1 a@d", false, true, false, 1 }, false },
};

static struct owned owning_one(void)
{
    struct owned o = { .count = 0 };

    owned_note_pull(&o, &(struct owned_pull){ "old", "a:1 a@d", false, false, true, PULLED_MS });
    return o;
}

TEST_LOOP(only_what_the_agent_brought_is_its_own, 0, ARRAY_LEN(pulls))
{
    struct owned o = owning_one();

    owned_note_pull(&o, &pulls[_i].pull);
    ck_assert_msg((owned_find(&o, pulls[_i].pull.id) != NULL) == pulls[_i].want_own, "%s",
                  pulls[_i].why);
    owned_deinit(&o);
}

static const struct {
    const char *action, *subject;
    uint64_t at_ms;
    bool want_own;
} events[] = {
    { "pull", "a:1", PULLED_MS + 10, true }, { "pull", "a:1", LATER_MS, false },
    { "pull", "a:10", LATER_MS, true },      { "load", "old", LATER_MS, false },
    { "tag", "old", LATER_MS, false },       { "delete", "old", LATER_MS, false },
    { "untag", "old", LATER_MS, true },      { "load", "other", LATER_MS, true },
};

TEST_LOOP(what_others_touch_is_theirs, 0, ARRAY_LEN(events))
{
    struct owned o = owning_one();

    owned_note_event(&o, events[_i].action, events[_i].subject, events[_i].at_ms);
    owned_judge_events(&o, events[_i].at_ms + OWNED_SAME_PULL_MS);
    ck_assert_int_eq(o.count, events[_i].want_own);
    owned_deinit(&o);
}

TEST(the_oldest_unneeded_image_goes_first)
{
    char ids[][4] = { "new", "old", "any" }, names[] = "a:1 a@d", more[] = "a:1 mine:1",
         none[] = "";
    struct engine_image images[] = { { ids[0], none, false },
                                     { ids[1], names, false },
                                     { ids[2], none, false } };
    struct owned o = owning_one();

    owned_add(&o, "new", "", PULLED_MS);
    ck_assert_ptr_null(owned_choose(&o, images, 3, LATER_MS - 1));
    ck_assert_ptr_eq(owned_choose(&o, images, 3, LATER_MS), &images[1]);
    images[1].names = more;
    ck_assert_ptr_eq(owned_choose(&o, images, 3, LATER_MS), &images[0]);
    images[0].needed = true;
    ck_assert_ptr_null(owned_choose(&o, images, 3, LATER_MS));
    images[1].names = names;
    owned_find(&o, "old")->refused_ms = LATER_MS;
    ck_assert_ptr_null(owned_choose(&o, images, 3, LATER_MS));
    ck_assert_ptr_eq(owned_choose(&o, images, 3, LATER_MS + OWNED_REFUSED_MS), &images[1]);
    images[0].needed = false;
    ck_assert_ptr_eq(owned_choose(&o, images, 3, LATER_MS + OWNED_REFUSED_MS), &images[0]);
    owned_deinit(&o);
}

static const struct {
    const char *names;
    bool want_own;
} listed[] = {
    { "skep.internal/web:1", true },
    { "skep.internal/web:1 skep.internal/worker:1 skep.internal/web@d", true },
    { "skep.internal/web:1 web:latest", false },
    { "skep.internal/web:1 example.com/web@d", false },
    { "skep.internal.example.com/web:1", false },
    { "skep.internal/build:1", true },
    { "skep.internal/build:00000000000000001", false },
    { "", false },
};

TEST_LOOP(a_build_is_the_agents_own_once_it_has_lost_its_other_names, 0, ARRAY_LEN(listed))
{
    struct owned o = { .count = 0 };
    const struct engine_image image = { (char *)"x", (char *)listed[_i].names, false };

    owned_note_listed(&o, image.id, image.names, PULLED_MS);
    ck_assert_ptr_null(owned_choose(&o, &image, 1, LATER_MS - 1));
    owned_note_listed(&o, image.id, image.names, LATER_MS);
    ck_assert_int_eq(owned_choose(&o, &image, 1, LATER_MS) != NULL, listed[_i].want_own);
    owned_deinit(&o);
}

TEST(more_builds_than_the_list_holds_do_not_keep_each_other_fresh)
{
    struct owned o = { .count = 0 };
    const struct engine_image first = { (char *)"0", (char *)"skep.internal/web:1", false };

    for (int i = 0; i < 2 * (OWNED_MAX + 1); i++) {
        CLEANUP_FREE char *id = xasprintf("%d", i % (OWNED_MAX + 1));

        owned_note_listed(&o, id, first.names, i <= OWNED_MAX ? PULLED_MS : LATER_MS);
    }
    ck_assert_ptr_eq(owned_choose(&o, &first, 1, LATER_MS), &first);
    owned_deinit(&o);
}

TEST(a_pull_tells_whether_its_image_is_new)
{
    static const char layer[] = "{\"status\":\"Already exists\"}\n";
    static const char same[] = "{\"status\":\"Status: Image is up to date for a:1\"}\n";
    struct pull_stream s;

    pull_stream_init(&s);
    ck_assert_int_eq(pull_stream_feed(&s, layer, sizeof(layer) - 1), 0);
    ck_assert(s.downloaded);
    ck_assert_int_eq(pull_stream_feed(&s, same, sizeof(same) - 1), 0);
    ck_assert(!s.downloaded);
    pull_stream_deinit(&s);
}

static const struct {
    const char *in_spec, *on_host;
    bool want_needed;
} references[] = {
    { "nginx:1@sha256:aa", "sha256:0123456789abcdef nginx@sha256:aa", true },
    { "nginx:1@sha256:aa", "sha256:0123456789abcdef nginx:1 nginx@sha256:bb", false },
    { "docker.io/library/nginx", "sha256:0123456789abcdef nginx:latest", true },
    { "host:5000/app", "sha256:0123456789abcdef host:5000/app:latest", true },
    { "nginx:1", "sha256:0123456789abcdef nginx:2", false },
    { "0123456789ab", "sha256:0123456789abcdef", true },
};

TEST_LOOP(the_leader_keeps_what_a_rollback_needs, 0, ARRAY_LEN(references))
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__ImagesNeededRequest req = SKEP__IMAGES_NEEDED_REQUEST__INIT;
    Skep__ImagesNeededResponse answer;
    struct fixture f;

    fixture_init(&f, 1);
    Skep__Service *s = fixture_service(&f, "s1", "web", 1);
    char *image = fixture_str(&f, references[_i].on_host);

    s->previous_spec = fixture_service(&f, "s1", "web", 1)->spec;
    s->previous_spec->task->container->image = fixture_str(&f, references[_i].in_spec);
    s->spec->task->container->image = fixture_str(&f, "other:1");
    ck_assert_int_eq(fixture_add(&f, s), 0);
    req.images = &image;
    req.n_images = 1;
    ck_assert_int_eq(dispatcher_images_needed(f.s, "n1", &req, &a, &answer), 0);
    ck_assert_int_eq(answer.needed[0], references[_i].want_needed);
    fixture_deinit(&f);
}
