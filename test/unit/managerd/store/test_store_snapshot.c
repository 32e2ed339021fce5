/* managerd/store/snapshot.c: what was taken is what is loaded, in any cut; damage is refused. */
#include <string.h>

#include "common/buf.h"
#include "common/hash.h"
#include "test/lib/fixture.h"
#include "test/lib/unit.h"

enum { TASKS = 300 };

static struct fixture f;

static void setup(void)
{
    fixture_init(&f, 7);
    ck_assert_int_eq(fixture_add(&f, fixture_cluster(&f, "c1")), 0);
    ck_assert_int_eq(fixture_add(&f, fixture_node(&f, "n1", "alpha")), 0);
    ck_assert_int_eq(fixture_add(&f, fixture_service(&f, "s1", "web", 3)), 0);
    for (int i = 0; i < TASKS; i++) {
        struct id id = id_from_prng(&f.prng);

        store_tx_create(f.tx, &fixture_task(&f, id.s, "s1", (uint64_t)i / 2)->base);
    }
    const uint8_t request[16] = "request";
    Skep__Transaction t = *store_tx_message(f.tx);
    t.request_id = (ProtobufCBinaryData){ 16, (uint8_t *)(uintptr_t)request };
    ck_assert_int_eq(store_apply(f.s, ++f.index, &t, NULL, &f.e), 0);
    store_tx_clear(f.tx);
}

static void teardown(void)
{
    fixture_deinit(&f);
}

static void pack(struct buf *b, struct store_snapshot *snap, size_t max)
{
    uint8_t mem[4096];

    ck_assert_uint_le(max, sizeof(mem));
    for (size_t size; (size = store_snapshot_next(snap, mem, max)) > 0;)
        ck_assert_int_eq(buf_append(b, mem, size), 0);
}

static int load(const uint8_t *mem, size_t size, size_t cut, struct store *s, struct err *e)
{
    struct store_loader *l = store_loader_new();
    int rc = 0;

    for (size_t at = 0; at < size && rc == 0; at += cut) {
        /* A copy of its own size, so that the sanitizer sees any step beyond it. */
        uint8_t *chunk = xmemdup(mem + at, MIN(cut, size - at));

        rc = store_loader_feed(l, chunk, MIN(cut, size - at), e);
        free(chunk);
    }
    if (rc == 0)
        rc = store_loader_finish(l, f.index, s, e);
    store_loader_free(l);
    return rc;
}

static const size_t cuts[] = { 1, 2, 3, 5, 7, 64, 997, 4096 };

FIXTURE(setup, teardown);

TEST_LOOP(loading_gives_the_same_store, 0, ARRAY_LEN(cuts))
{
    CLEANUP_BUF struct buf b = BUF_INIT(1 << 20);
    struct store *s = store_new();
    struct store_snapshot *snap = store_snapshot_take(f.s);
    struct store_iter it;
    struct store_result r;
    uint64_t hash = store_hash(f.s);

    /* The store goes on; the snapshot does not. */
    ck_assert_uint_eq(store_snapshot_version(snap), f.index);
    ck_assert_int_eq(fixture_remove(&f, SKEP__KIND__KIND_NODE, "n1"), 0);
    f.index--;
    pack(&b, snap, cuts[_i]);
    store_snapshot_free(snap);
    ck_assert_int_eq(load(b.data, b.size, cuts[ARRAY_LEN(cuts) - 1 - (size_t)_i], s, &f.e), 0);
    f.index++;

    ck_assert_uint_eq(store_hash(s), hash);
    ck_assert_ptr_nonnull(store_node(s, "n1"));
    ck_assert_uint_eq(store_count(s, SKEP__KIND__KIND_TASK), TASKS);
    ck_assert_ptr_nonnull(store_find_name(s, SKEP__KIND__KIND_SERVICE, "Web"));
    ck_assert(store_find_result(s, (const uint8_t *)"request\0\0\0\0\0\0\0\0", &r));
    uint64_t slot = 0;
    for (const Skep__Task *t = store_service_tasks(s, "s1", &it); t; t = store_iter_next(&it)) {
        ck_assert_uint_ge(t->slot, slot);
        slot = t->slot;
        ck_assert_ptr_nonnull(store_task_revision(s, t));
    }
    ck_assert_uint_eq(slot, (TASKS - 1) / 2);
    /* What is derived is right, too: revisions go with the last task. */
    struct store_event ev;
    ck_assert_int_eq(store_history(s, f.index - 2, &ev, 1), -ERR_STALE);
    ck_assert_int_eq(store_history(s, f.index - 1, &ev, 1), 0);
    ck_assert_uint_eq(store_changed(s, SKEP__KIND__KIND_NODE), store_version(s)); /* nobody knows */
    store_free(s);
}

static uint64_t hash_of(struct store_snapshot *snap)
{
    CLEANUP_BUF struct buf b = BUF_INIT(1 << 20);

    pack(&b, snap, 4096);
    return hash_bytes(b.data, b.size, 0);
}

/* Replaces every task often enough that history lets go of what it replaced. */
static void churn(int rounds)
{
    for (int round = 0; round < rounds; round++) {
        struct store_iter it;

        for (const Skep__Task *t = store_service_tasks(f.s, "s1", &it); t;
             t = store_iter_next(&it)) {
            Skep__TaskDelta d = SKEP__TASK_DELTA__INIT;
            Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;

            d.task_id = t->id;
            status = *t->status;
            status.timestamp++;
            d.status = &status;
            store_tx_task(f.tx, &d);
        }
        ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
    }
}

enum { CHURN_ROUNDS = STORE_HISTORY_EVENTS / TASKS + 2 };

/* Snapshots that overlap in time keep what they have, whoever goes first, and nothing leaks. */
TEST_LOOP(snapshots_keep_their_objects, 0, 3)
{
    struct store_snapshot *snaps[3], *twins[3];
    uint64_t hashes[3];

    for (int i = 0; i < 3; i++) {
        snaps[i] = store_snapshot_take(f.s);
        twins[i] = store_snapshot_take(f.s);
        hashes[i] = hash_of(twins[i]);
        churn(CHURN_ROUNDS / 2 + 1);
        if (i == 1)
            store_snapshot_free(twins[0]);
    }
    churn(CHURN_ROUNDS);
    for (int i = 0; i < 3; i++) {
        int at = (i + _i) % 3;

        ck_assert_uint_eq(hash_of(snaps[at]), hashes[at]);
        store_snapshot_free(snaps[at]);
        churn(2);
    }
    store_snapshot_free(twins[1]);
    store_snapshot_free(twins[2]);
}

TEST(a_snapshot_outlives_its_store)
{
    struct store_snapshot *first = store_snapshot_take(f.s), *second;
    uint64_t hash;

    churn(1);
    second = store_snapshot_take(f.s);
    struct store_snapshot *twin = store_snapshot_take(f.s);
    hash = hash_of(twin);
    store_free(f.s);
    f.s = store_new();
    store_snapshot_free(first);
    ck_assert_uint_eq(hash_of(second), hash);
    store_snapshot_free(twin);
    store_snapshot_free(second);
}

TEST(damage_is_refused_or_seen)
{
    CLEANUP_BUF struct buf b = BUF_INIT(1 << 20);
    struct store_snapshot *snap = store_snapshot_take(f.s);
    struct store *s = store_new();

    pack(&b, snap, 4096);
    store_snapshot_free(snap);
    /* Cut anywhere inside a record: finish refuses. */
    ck_assert_int_eq(load(b.data, b.size - 1, 4096, s, &f.e), -ERR_CORRUPT);
    ck_assert_str_eq(f.e.message, "snapshot: the last record is cut off");
    /* A record twice. */
    size_t first = 4 + b.data[0] + ((size_t)b.data[1] << 8);
    uint8_t *twice = xmalloc(b.size + first);
    memcpy(twice, b.data, first);
    memcpy(twice + first, b.data, b.size);
    ck_assert_int_eq(load(twice, b.size + first, 4096, s, &f.e), -ERR_CORRUPT);
    ck_assert_str_eq(f.e.message, "snapshot: cluster c1 comes twice");
    free(twice);
    /* An absurd length. */
    ck_assert_int_eq(load((const uint8_t *)"\xff\xff\xff\x7f", 4, 4096, s, &f.e), -ERR_CORRUPT);
    ck_assert_int_eq(load((const uint8_t *)"\xff\xff\xff\x7f", 4, 1, s, &f.e), 0 - ERR_CORRUPT);
    ck_assert_int_eq(load((const uint8_t *)"\0\0\0\0", 4, 4096, s, &f.e), -ERR_CORRUPT);
    /* Field 15: of a newer version. */
    ck_assert_int_eq(load((const uint8_t *)"\2\0\0\0\x78\1", 6, 4096, s, &f.e), -ERR_UNSUPPORTED);
    /* Any flipped byte either fails or loads; it never crashes. */
    for (size_t at = 0; at < MIN(b.size, (size_t)2000); at++) {
        b.data[at] ^= 0x55;
        (void)load(b.data, b.size, 4096, s, &f.e);
        b.data[at] ^= 0x55;
    }
    store_free(s);
}

static void fill_to(struct fixture *x, uint64_t index)
{
    while (x->index < index)
        ck_assert_int_eq(fixture_update(x, fixture_edit(x, SKEP__KIND__KIND_SERVICE, "s1")), 0);
}

/* Managers compare what they hold, whether they have it from the log or from a snapshot. */
TEST(a_store_that_went_wrong_knows_it)
{
    struct fixture other = { .tx = store_tx_new(), .s = store_new() };
    CLEANUP_BUF struct buf b = BUF_INIT(1 << 20);

    fill_to(&f, STORE_CHECK_VERSIONS + 5);
    ck_assert_uint_eq(store_newest_check(f.s).number, 1);
    struct store_snapshot *snap = store_snapshot_take(f.s);
    pack(&b, snap, 4096);
    store_snapshot_free(snap);
    ck_assert_int_eq(load(b.data, b.size, b.size, other.s, &f.e), 0);
    ck_assert_uint_eq(store_newest_check(other.s).number, 0); /* it was not there */
    other.index = f.index;
    other.wall_ns = f.wall_ns;
    fill_to(&f, 2 * STORE_CHECK_VERSIONS);
    fill_to(&other, 2 * STORE_CHECK_VERSIONS);
    struct store_check check = store_newest_check(f.s);
    ck_assert_uint_eq(check.number, 2);
    ck_assert_uint_eq(check.digest, store_newest_check(other.s).digest);
    ck_assert_uint_eq(store_hash(f.s), store_hash(other.s)); /* in one order, too */

    store_tx_check(other.tx, &check);
    ck_assert_int_eq(fixture_apply(&other, NULL, NULL), 0);
    ck_assert_uint_eq(store_differs(other.s), 0);
    check.digest ^= 1;
    store_tx_check(other.tx, &check);
    ck_assert_int_eq(fixture_apply(&other, NULL, NULL), 0);
    ck_assert_uint_eq(store_differs(other.s), 2 * STORE_CHECK_VERSIONS);
    fixture_deinit(&other);
}
