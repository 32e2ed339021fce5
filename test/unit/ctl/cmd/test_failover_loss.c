/* `volume failover` names what the copy lacks that the leader has taken. The decisions and answers
 * are the leader's real ones. */
#include <string.h>

#include "common/message.h"
#include "ctl/ops/lost_writes.h"
#include "managerd/model/control.h"
#include "managerd/store/volume_index.h"
#include "proto/volume_moves.pb-c.h"
#include "test/lib/data_situations.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define DOWN "status.state=NODE_DOWN"
#define PROVES "description.mirrors.proves=true"
#define MIRRORED "mirror.name=shop mirror.size_bytes=1GiB"
#define COPY(n, kind, host_name, at)                                                               \
    " copies[" #n "].id=copy" #n " copies[" #n "].role=" kind " copies[" #n "].taken_at=" at       \
    " copies[" #n "].host.node_id=" host_name " copies[" #n "].host.hostname=" host_name
#define NEWER "1767366125s"
#define OLDER "1767362645s"
#define AGO " 2 minutes ago (2026-01-02T15:02:05Z). "
#define TWO_COPIES COPY(0, "MOVED_AWAY", "n3", OLDER) COPY(1, "STANDBY", "n2", NEWER)
#define STALE "sides[1].state=STALE sides[1].since=" NEWER
#define FORMER                                                                                     \
    " sides[1].whole=false former_sides[0].node_id=n3 former_sides[0].hostname=n3 "                \
    "former_sides[0].disk_id=old former_sides[0].state=STALE former_sides[0].created=true "        \
    "former_sides[0].whole=true former_sides[0].since=" NEWER
#define REFUSED "Error"
#define FOR_GOOD " may lack the writes since it fell behind, which was noticed" AGO

static const struct {
    struct data_situation situation;
    const char *from, *said, *not_said;
} cases[] = {
    { { .n1 = DOWN, .volume = TWO_COPIES }, "", "standby copy on n2 was taken" AGO, "n3" },
    { { .n1 = DOWN, .volume = TWO_COPIES }, "n3", "former copy on n3 was taken", "n2" },
    { { .volume = COPY(0, "SUPERSEDED", "n2", NEWER) },
      "n2",
      "set aside, found or cut off" AGO,
      "backup" },
    { { .n1 = DOWN, .volume = TWO_COPIES " backed_up_at=1767366126s" },
      "",
      "backup may have later",
      "n3" },
    { { .volume = TWO_COPIES }, "", REFUSED, "writes" },
    { { .n1 = DOWN, .spec = MIRRORED, .mirror = STALE }, "n2", "on n2" FOR_GOOD, "n1" },
    { { .n1 = DOWN, .spec = MIRRORED, .mirror = STALE }, "", REFUSED, "writes" },
    { { .n1 = DOWN " " PROVES, .n3 = PROVES, .spec = MIRRORED, .mirror = STALE FORMER },
      "n3",
      "on n3" FOR_GOOD,
      "n2" },
    { { .n1 = DOWN, .spec = MIRRORED, .mirror = "", .volume = TWO_COPIES }, "n2", "", "writes" },
    { { .n2 = DOWN, .spec = MIRRORED, .mirror = "in_doubt=true" }, "n1", "managers' backup", "n2" },
    { { .spec = MIRRORED,
        .mirror = "",
        .volume = "missing=true" COPY(0, "MOVED_AWAY", "n3", NEWER) },
      "",
      "former copy on n3 was taken" AGO,
      "mirror" },
};

static struct fixture f;
static struct fake manager;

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

/* Returns NULL if the leader refuses. */
static Skep__VolumeMoveResponse *decide(const char *from)
{
    Skep__VolumeFailoverRequest request = SKEP__VOLUME_FAILOVER_REQUEST__INIT;
    const struct core_env core = { .store = f.s, .wall_ns = f.wall_ns, .prng = &f.prng };
    const struct control_env env = { .core = &core, .arena = &f.arena };
    struct control_subject subject = { .warning_count = 0 };
    ProtobufCMessage *answer = NULL;

    request.ref = (char *)"shop_data";
    request.from = fixture_str(&f, from);
    if (control_volume_failover(&env, &request.base, f.tx, &subject, &f.e) < 0)
        return NULL;
    ck_assert_msg(fixture_apply(&f, NULL, NULL) == 0, "%s", f.e.message);
    ck_assert_int_eq(control_volume_moving(&env, &request.base, &subject, &answer, &f.e), 0);
    return (Skep__VolumeMoveResponse *)message_clone_arena(&f.arena, answer);
}

static void expect(size_t i, const Skep__VolumeMoveResponse *answer)
{
    manager.backup_answer = (const ProtobufCMessage *)answer;
    struct result r =
        fake_run(&manager, (const char *const[]){ "volume", "failover", "-qd", "--from",
                                                  cases[i].from, "shop_data", NULL });

    ck_assert_msg(r.status == (strcmp(cases[i].said, REFUSED) == 0), "%s%s", r.err, f.e.message);
    ck_assert_msg(strstr(r.err, cases[i].said) != NULL && strstr(r.err, cases[i].not_said) == NULL,
                  "%s", r.err);
    result_free(&r);
}

TEST_LOOP(only_the_copy_that_is_taken_is_named, 0, ARRAY_LEN(cases))
{
    data_situation_store(&f, &cases[_i].situation);
    data_situation_serve(&f, &manager);
    expect((size_t)_i, decide(cases[_i].from));
}

/* No task uses both volumes. In the second case, another restore has set the queue aside. */
TEST_LOOP(a_volume_of_the_same_restore_that_stays_is_named, 0, 2)
{
    Skep__Volume *queue = MESSAGE_NEW(&f.arena, volume);

    data_situation_store(&f, &cases[2].situation);
    spec_set_all(&queue->base, &f.arena,
                 "spec.annotations.name=shop_queue stack=shop holder.node_id=n3 "
                 "holder.hostname=n3" COPY(0, "SUPERSEDED", "n3", NEWER));
    queue->id = fixture_str(&f, volume_new_id("shop_queue", &f.prng).s);
    queue->copies[0]->taken_at += _i;
    ck_assert_int_eq(fixture_add(&f, queue), 0);
    data_situation_serve(&f, &manager);
    manager.backup_answer = &decide("n2")->base;
    struct result r =
        fake_run(&manager, (const char *const[]){ "volume", "failover", "-qd", "--from", "n2",
                                                  "shop_data", NULL });

    ck_assert_msg((strstr(r.err, "failover shop_queue@n3 --from copy0'") != NULL) == (_i == 0) &&
                      strstr(r.err, "shop_data does not") == NULL,
                  "%s", r.err);
    result_free(&r);
}

TEST(a_repeated_request_may_find_the_failover_ended)
{
    data_situation_store(&f, &cases[0].situation);
    data_situation_serve(&f, &manager);
    Skep__VolumeMoveResponse *answer = decide("");

    answer->volume->last_move = answer->volume->operation;
    answer->volume->operation = NULL;
    answer->volume->n_copies = 0;
    expect(0, answer);
}

/* The volume has come from n2, and the manager has finished the move. */
TEST_LOOP(a_move_says_what_has_become_of_the_former_data, 0, 2)
{
    Skep__VolumeMoveResponse answer = SKEP__VOLUME_MOVE_RESPONSE__INIT;
    Skep__VolumeOperation move = SKEP__VOLUME_OPERATION__INIT;

    data_situation_store(
        &f, &(struct data_situation){ .volume = _i == 0 ? COPY(0, "STANDBY", "n2", NEWER)
                                                        : COPY(0, "MOVED_AWAY", "n2", NEWER) });
    data_situation_serve(&f, &manager);
    Skep__Volume v = *(const Skep__Volume *)store_first(f.s, SKEP__KIND__KIND_VOLUME);

    move.id = (char *)"move";
    move.source = v.copies[0]->host;
    move.target = v.holder;
    v.operation = &move;
    answer.volume = &v;
    manager.backup_answer = &answer.base;
    struct result r =
        fake_run(&manager, (const char *const[]){ "volume", "move", "shop_data", "n1", NULL });

    ck_assert_msg(
        strstr(r.out, _i == 0 ? "has become its standby copy" : "until 'ctl volume prune'") != NULL,
        "%s%s", r.out, r.err);
    result_free(&r);
}

static int lose_answer(void *ctx, const struct client_request *r, ProtobufCMessage **ret,
                       struct err *e)
{
    (void)ctx;
    (void)r;
    (void)ret;
    return err_set(e, ERR_TIMEOUT, "no answer");
}

TEST(a_failover_without_an_answer_may_have_lost_writes)
{
    char text[512] = "";
    ProtobufCMessage *answer = NULL;

    data_situation_store(&f, &cases[0].situation);
    data_situation_serve(&f, &manager);
    struct context c = { .client = fake_client(&manager),
                         .arena = &f.arena,
                         .warnings = fmemopen(text, sizeof(text) - 1, "w") };
    const struct failover_wish wish = { "shop_data", "", false };

    client_divert_writes(c.client, lose_answer, NULL);
    ck_assert_int_eq(lost_writes_fail_over(&c, wish, &answer, &f.e), -ERR_TIMEOUT);
    (void)fclose(c.warnings);
    client_close(c.client);
    ck_assert_ptr_nonnull(strstr(text, "writes that its copy lacks"));
}
