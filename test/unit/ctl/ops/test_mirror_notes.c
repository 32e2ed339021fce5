/* Checks what ctl says of mirrors and volumes after something was removed or changed. */
#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "ctl/ops/mirror_notes.h"
#include "ctl/ops/mirror_view.h"
#include "proto/volume_moves.pb-c.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define SIDE(n, name)                                                                              \
    " mirror.sides[" #n "].node_id=" name " mirror.sides[" #n "].hostname=" name                   \
    " mirror.sides[" #n "].state=CURRENT mirror.sides[" #n "].whole=true"
#define VOLUME(called)                                                                             \
    "volume.holder.node_id=w1 volume.id=" called " volume.spec.annotations.name=" called " "
#define HAS(text, part) ck_assert_msg(strstr(text, part) != NULL, "no '%s' in %s", part, text)

static struct fake manager;
static Skep__Mirror *mirror;
static Skep__Node *first;

static Skep__Object *add(const char *assignments)
{
    Skep__Object *o = MESSAGE_NEW(&manager.arena, object);

    spec_set_all(&o->base, &manager.arena, assignments);
    return manager.objects[manager.object_count++] = o;
}

static void setup(void)
{
    manager = (struct fake){ 0 };
    fake_fill(&manager);
    (void)add("cluster.feature_level=6 cluster.spec.annotations.name=c");
    first = add("node.id=w1 node.status.state=NODE_READY node.spec.annotations.name=w1")->node;
    mirror = add("mirror.id=m mirror.spec.annotations.name=web mirror.stack=p "
                 "mirror.formatted=true mirror.active_node_id=w1" SIDE(0, "w1") SIDE(1, "w2"))
                 ->mirror;
}

static void teardown(void)
{
    fake_deinit(&manager);
}

FIXTURE(setup, teardown);

/* Returns the notes of the stack, or with NULL those of the nodes. */
static const char *notes(const char *stack)
{
    struct context c = { .client = fake_client(&manager), .arena = &manager.arena };
    CLEANUP_FREE char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);

    if (stack != NULL)
        mirror_notes_of_stack(&c, stack, out);
    else
        mirror_notes_of_nodes(&c, out);
    ck_assert_int_eq(fclose(out), 0);
    client_close(c.client);
    return arena_strdup(&manager.arena, text);
}

TEST(a_mirror_that_has_lost_a_node_is_named)
{
    HAS(notes(NULL), "Warning: mirror web has only one copy: node w2 was removed");
    (void)add("node.id=w2 node.status.state=NODE_READY node.spec.annotations.name=w2");
    ck_assert_str_eq(notes(NULL), "");
}

static void expect_verify(const char *fields, int status, const char *text)
{
    Skep__VolumeVerifyResponse *begun = MESSAGE_NEW(&manager.arena, volume_verify_response);

    spec_set_all(&begun->base, &manager.arena, "mirror_id=m started_at=2h");
    spec_set_all(&mirror->base, &manager.arena, fields);
    manager.backup_answer = &begun->base;
    struct result r = fake_run(&manager, (const char *const[]){ "volume", "verify", "v", NULL });

    HAS(status == 0 ? r.out : r.err, text);
    ck_assert_int_eq(r.status, status);
    result_free(&r);
}

TEST(verify_tells_the_result_of_its_own_comparison)
{
    expect_verify("compared.started_at=1h", 1, "given up");
    expect_verify("compared.started_at=2h compared.findings.free_bytes=4096", 0, "harmless");
    expect_verify("compared.findings.used_bytes=1 difference.findings.files[0]=x", 1, "in \"x\"");
    expect_verify("comparing.started_at=2h comparing.findings.error=oops", 1, "oops");
    struct result r = fake_run(
        &manager, (const char *const[]){ "inspect", "--type=mirror", "-f",
                                         "{{.LastComparison.DifferentFree}} {{.Comparison.Error}}",
                                         "web", NULL });

    ck_assert_str_eq(r.out, "4096 oops\n");
    result_free(&r);
}

TEST(an_absent_node_comes_first_and_hides_no_error)
{
    Skep__Node *second = add("node.id=w2 node.status.state=NODE_DOWN")->node;

    mirror->sides[0]->error = (char *)"it has no link to w2";
    ck_assert_str_eq(mirror_safety_cause(&manager.arena, mirror, first, second),
                     "node w2 is down, and node w1 reports: it has no link to w2");
    ck_assert_str_eq(mirror_safety_cause(&manager.arena, mirror, first, first),
                     "node w1 reports: it has no link to w2");
    mirror->sides[0]->error = (char *)"damaged";
    ck_assert_str_eq(mirror_safety_cause(&manager.arena, mirror, first, NULL),
                     "node w2 was removed, and node w1 reports: damaged");
}

TEST(a_fault_of_the_second_host_comes_before_the_missing_link)
{
    Skep__Node *bare =
        add("node.status.state=NODE_READY node.description.mirrors.lack=modprobe")->node;

    mirror->sides[0]->error = (char *)"no link";
    mirror->sides[1]->state = MIRROR_STATE(STALE);
    ck_assert_str_eq(mirror_safety_cause(&manager.arena, mirror, first, bare),
                     "node w2 reports: modprobe, and node w1 reports: no link");
    mirror->sides[1]->error = (char *)"its disk has failed";
    ck_assert_str_eq(mirror_safety_cause(&manager.arena, mirror, first, first),
                     "node w2 reports: its disk has failed, and node w1 reports: no link");
}

TEST(the_volumes_that_keep_a_mirror_are_named)
{
    (void)add(VOLUME(
        "gone") "volume.mirror_id=m volume.released=true volume.missing=true volume.seen_on=w1");
    (void)add(VOLUME("old") "volume.mirror_id=m");
    (void)add(VOLUME("plain"));
    ck_assert_str_eq(notes("p"), "Keeping mirror web on its hosts, until 'ctl volume rm old'\n");
    ck_assert_str_eq(notes("q"), "");
}

TEST(an_update_that_asks_for_a_mirror_fails_if_the_data_does_not_get_there)
{
    Skep__ServiceSpec *spec = fake_service(&manager, FAKE_WEB)->spec;

    spec_set_all(&spec->base, &manager.arena,
                 "mirror.size_bytes=1 task.container.mounts[0].type=VOLUME "
                 "task.container.mounts[0].source=v task.container.mounts[0].target=/v");
    (void)add(VOLUME("v") "volume.claims[0].service=api9 volume.mirror_error=oops");
    struct result r =
        fake_run(&manager, (const char *const[]){ "service", "update", "-q", "--volume-mirror",
                                                  "1G", "web", NULL });

    ck_assert_int_eq(r.status, 1);
    HAS(r.err, "volume v has not reached its mirror: oops");
    result_free(&r);
}

TEST(copies_that_differ_are_no_copy_under_way)
{
    const struct data_facts d = { .mirror = mirror, .active = first, .second = first };

    spec_set_all(&mirror->base, &manager.arena, "comparing.differs=true");
    ck_assert_int_eq(mirror_view_state_of(&manager.arena, &d).safety, MIRROR_SYNCING);
    ck_assert(!mirror_view_state_of(&manager.arena, &d).advances);
    mirror->sides[1]->state = MIRROR_STATE(STALE);
    ck_assert(mirror_view_state_of(&manager.arena, &d).advances);
}

TEST(a_pull_is_no_copy_under_way)
{
    const struct data_facts d = { .mirror = mirror, .active = first, .second = first };

    spec_set_all(&mirror->base, &manager.arena, "obstacle=image pulling=true");
    ck_assert_int_eq(mirror_view_state_of(&manager.arena, &d).safety, MIRROR_PULLING);
    ck_assert(!mirror_view_state_of(&manager.arena, &d).advances);
}
