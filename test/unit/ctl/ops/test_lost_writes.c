/* Checks that commands say which writes they give up. The manager refuses most of these requests,
 * so a statement that came after its request would be missing. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/message.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define AT "1767366125000000000"
#define AGO " 2 minutes ago (2026-01-02T15:02:05Z). "
#define COPY(kind)                                                                                 \
    "volume.copies[0].id=c0ffee volume.copies[0].host.hostname=w2 "                                \
    "volume.copies[0].host.node_id=w2 "                                                            \
    "volume.copies[0].taken_at=" AT " volume.copies[0].role=" kind
#define SIDE(n, name)                                                                              \
    " mirror.sides[" #n "].node_id=" name " mirror.sides[" #n "].hostname=" name                   \
    " mirror.sides[" #n "].state=CURRENT mirror.sides[" #n "].whole=true"
#define MIRRORED "volume.mirror_id=m " COPY("MOVED_AWAY")
#define STALE "mirror.sides[1].state=STALE mirror.sides[1].since=" AT
#define HALF STALE " mirror.sides[1].whole=false"
#define FORMER                                                                                     \
    " mirror.former_sides[0].node_id=w3 mirror.former_sides[0].hostname=w3 "                       \
    "mirror.former_sides[0].whole=true mirror.former_sides[0].since=" AT
#define FOR_GOOD "which was noticed" AGO "A failover to it loses them for good, in all volumes"

static const struct {
    const char *volume, *mirror, *args[6];
    const char *said; /* NULL: no write is lost */
} cases[] = {
    { COPY("SUPERSEDED"),
      "",
      { "volume", "prune", "-f" },
      AGO "If it is pruned, the writes to data" },
    { COPY("STANDBY"), "", { "volume", "prune", "-f" }, NULL },
    { "volume.backed_up_at=" AT, "", { "volume", "release", "data" }, "last backed up" AGO },
    { "", "", { "node", "rm", "-f", "w1" }, "Volume data on w1 has no known backup" },
    { "", "", { "node", "rm", "w1" }, NULL },
    { COPY("STANDBY"), "", { "node", "rm", "-f", "w1" }, "was taken" AGO },
    { COPY("STANDBY"), "", { "node", "rm", "-f", "w2" }, NULL },
    { COPY("SUPERSEDED"), "", { "node", "rm", "-f", "w2" }, "only the removed host has" },
    { MIRRORED, STALE, { "node", "rm", "-f", "w1" }, FOR_GOOD },
    { MIRRORED, HALF, { "node", "rm", "-f", "w1" }, "db on w2 is not whole" },
    { MIRRORED, HALF FORMER, { "node", "rm", "-f", "w3" }, NULL },
    { MIRRORED,
      HALF FORMER " mirror.sides[0].whole=false",
      { "node", "rm", "-f", "w3" },
      "Writes that only the removed host has" },
    { MIRRORED, "", { "node", "rm", "-f", "w1" }, NULL },
    { MIRRORED, "mirror.obstacle=memory", { "node", "rm", "-f", "w1" }, NULL },
};

static void add(struct fake *k, const char *common, const char *own)
{
    Skep__Object *o = MESSAGE_NEW(&k->arena, object);

    spec_set_all(&o->base, &k->arena, common);
    spec_set_all(&o->base, &k->arena, own);
    k->objects[k->object_count++] = o;
}

TEST(a_command_says_first_which_writes_it_gives_up)
{
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct fake k = { 0 };

        fake_fill(&k);
        add(&k, "cluster.feature_level=6", "cluster.spec.annotations.name=c");
        add(&k, "node.status.state=NODE_READY", "node.id=w1 node.spec.annotations.name=w1");
        add(&k, "node.status.state=NODE_READY", "node.id=w2 node.spec.annotations.name=w2");
        add(&k, "node.status.state=NODE_READY", "node.id=w3 node.spec.annotations.name=w3");
        add(&k,
            "volume.id=data volume.spec.annotations.name=data volume.holder.node_id=w1 "
            "volume.holder.hostname=w1 volume.claims[0].service=web",
            cases[i].volume);
        add(&k,
            "mirror.id=m mirror.spec.annotations.name=db mirror.formatted=true "
            "mirror.active_node_id=w1" SIDE(0, "w1") SIDE(1, "w2"),
            cases[i].mirror);
        struct result r = fake_run(&k, cases[i].args);

        ck_assert_msg(cases[i].said != NULL ? strstr(r.err, cases[i].said) != NULL
                                            : strcasestr(r.err, "writes") == NULL,
                      "case %zu: %s", i, r.err);
        ck_assert_ptr_null(strcasestr(r.out, "writes"));
        result_free(&r);
        fake_deinit(&k);
    }
}

static const struct {
    const char *volume, *option, *answer;
    bool terminal, asks, removes;
    Skep__Kind unlisted;
} removals[] = {
    { COPY("SUPERSEDED"), NULL, "n\n", .terminal = true, .asks = true },
    { COPY("SUPERSEDED"), NULL, "y\n", .terminal = true, .asks = true, .removes = true },
    { COPY("SUPERSEDED"), "--force", "n\n", .terminal = true, .removes = true },
    { COPY("SUPERSEDED"), NULL, "n\n", .removes = true },
    { COPY("MOVED_AWAY"), NULL, "n\n", .terminal = true, .removes = true },
    { COPY("MOVED_AWAY"), NULL, "n\n", .terminal = true, .asks = true,
      .unlisted = SKEP__KIND__KIND_VOLUME },
    { COPY("MOVED_AWAY"), NULL, "n\n", .removes = true, .unlisted = SKEP__KIND__KIND_VOLUME },
};

TEST_LOOP(a_person_is_asked_before_the_removal_of_a_node_gives_up_writes, 0, ARRAY_LEN(removals))
{
    struct fake k = { .terminal = removals[_i].terminal, .unlisted = removals[_i].unlisted };
    const int keyboard = posix_openpt(O_RDWR | O_NOCTTY), former = dup(STDIN_FILENO);

    ck_assert(keyboard >= 0 && unlockpt(keyboard) == 0);
    const int input = open(ptsname(keyboard), O_RDONLY | O_NOCTTY);

    ck_assert(dup2(input, STDIN_FILENO) == STDIN_FILENO &&
              write(keyboard, removals[_i].answer, 2) == 2);
    clearerr(stdin);
    fake_fill(&k);
    add(&k, "cluster.feature_level=8", "cluster.spec.annotations.name=c");
    add(&k, "node.status.state=NODE_DOWN", "node.id=w2 node.spec.annotations.name=w2");
    add(&k, "volume.id=data volume.spec.annotations.name=data volume.holder.node_id=w1",
        removals[_i].volume);
    struct result r =
        fake_run(&k, (const char *const[]){ "node", "rm", "w2", removals[_i].option, NULL });

    ck_assert(dup2(former, STDIN_FILENO) == STDIN_FILENO && close(former) == 0 &&
              close(input) == 0 && close(keyboard) == 0);
    ck_assert_msg((strstr(r.out, "[y/N]") != NULL) == removals[_i].asks, "%s%s", r.out, r.err);
    ck_assert_int_eq(k.mutations, removals[_i].removes);
    result_free(&r);
    fake_deinit(&k);
}

/* The fake manager accepts the prune, and leaves the copy as it is. */
TEST_LOOP(a_prune_fails_only_on_the_word_of_a_ready_host, 0, 2)
{
    const bool is_ready = _i == 0;
    struct fake k = { 0 };

    fake_fill(&k);
    add(&k, "cluster.feature_level=8", "cluster.spec.annotations.name=c");
    add(&k, is_ready ? "node.status.state=NODE_READY" : "node.status.state=NODE_DOWN",
        "node.id=w2 node.spec.annotations.name=w2");
    add(&k, "volume.id=data volume.spec.annotations.name=data volume.holder.node_id=w1",
        COPY("MOVED_AWAY") " volume.copies[0].removing=true volume.copies[0].error=stuck");
    struct result r = fake_run(&k, (const char *const[]){ "volume", "prune", "-f", NULL });

    ck_assert_msg(r.status == is_ready && (strstr(r.err, "stuck") != NULL) == is_ready, "%s",
                  r.err);
    ck_assert_str_eq(r.out, is_ready ? "" : "Deleted Copies:\ndata on w2\n");
    result_free(&r);
    fake_deinit(&k);
}

TEST(the_help_names_the_loss_on_a_mirror)
{
    const char *const commands[][4] = { { "volume", "--help" },
                                        { "volume", "failover", "--help" },
                                        { "node", "rm", "--help" } };

    for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
        struct result r = fake_run(NULL, commands[i]);

        ck_assert_msg(strstr(r.out, "mirror") != NULL && strstr(r.out, "the writes") != NULL, "%s",
                      r.out);
        result_free(&r);
    }
}

TEST_LOOP(a_copy_on_a_removed_node_is_called_neither_deleted_nor_kept, 0, 2)
{
    const bool removed = _i == 1;
    struct fake k = { 0 };

    fake_fill(&k);
    add(&k, "cluster.feature_level=8", "cluster.spec.annotations.name=c");
    if (!removed)
        add(&k, "node.status.state=NODE_DOWN", "node.id=w2 node.spec.annotations.name=w2");
    add(&k, "volume.id=data volume.spec.annotations.name=data volume.holder.node_id=w1",
        COPY("SUPERSEDED"));
    struct result list = fake_run(&k, (const char *const[]){ "volume", "ls", "--aside", NULL }),
                  prune = fake_run(&k, (const char *const[]){ "volume", "prune", "-f", NULL });

    ck_assert_msg(strstr(list.out, removed ? "(node removed)" : "the next prune") != NULL, "%s",
                  list.out);
    ck_assert_ptr_nonnull(strstr(prune.out, "data on w2\n"));
    ck_assert_msg((strstr(prune.err, "only the record") != NULL) == removed, "%s", prune.err);
    result_free(&list);
    result_free(&prune);
    fake_deinit(&k);
}
