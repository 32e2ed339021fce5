/* Limited join tokens: their list, and what a request to join with one does. */
#include <stdlib.h>
#include <string.h>

#include "managerd/host/core/ca/limited.h"
#include "managerd/model/control.h"
#include "managerd/model/limited_tokens.h"
#include "managerd/model/write_queue.h"
#include "managerd/requests/core/requests.h"
#include "managerd/store/levels.h"
#include "test/lib/fixture.h"
#include "test/lib/unit.h"

#define HOUR INT64_C(3600000000000)

static struct fixture f;
static struct core_env core;
static struct control_env env;
static struct err e;

static void setup(void)
{
    fixture_init(&f, 7);
    core = (struct core_env){ .store = f.s, .wall_ns = 1000 * HOUR, .prng = &f.prng };
    env = (struct control_env){ .core = &core, .arena = &f.arena };
    Skep__Cluster *c = fixture_cluster(&f, "c1");

    c->root_ca = ARENA_NEW(&f.arena, Skep__RootCa);
    skep__root_ca__init(c->root_ca);
    c->root_ca->digest = fixture_str(&f, "root");
    store_tx_create(f.tx, &c->base);
    store_tx_raise(f.tx, LEVEL_4);
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
}

static void teardown(void)
{
    fixture_deinit(&f);
}

static char *id_of(int n)
{
    return arena_printf(&f.arena, "t%03d%021d", n, 0);
}

static char *text_of(int n)
{
    return arena_printf(&f.arena, "SWMTKN-1-%050d-%025d", 0, n);
}

static Skep__TokenCreateRequest request(int n, int64_t lifetime, uint64_t max_uses)
{
    Skep__TokenCreateRequest r = SKEP__TOKEN_CREATE_REQUEST__INIT;

    r.id = id_of(n);
    r.hash = (ProtobufCBinaryData){ SHA256_BYTES, arena_alloc(&f.arena, SHA256_BYTES) };
    sha256_of(text_of(n), TOKEN_CHARS, r.hash.data);
    r.root_digest = fixture_str(&f, "root");
    r.lifetime = lifetime;
    r.max_uses = max_uses;
    r.n_labels = 1;
    r.labels = ARENA_NEW(&f.arena, Skep__KeyValue *);
    r.labels[0] = ARENA_NEW(&f.arena, Skep__KeyValue);
    skep__key_value__init(r.labels[0]);
    r.labels[0]->key = fixture_str(&f, "zone");
    r.labels[0]->value = fixture_str(&f, "b");
    return r;
}

static int change(control_change_fn *fn, const ProtobufCMessage *r)
{
    struct control_subject subject = { 0 };
    int rc = fn(&env, r, f.tx, &subject, &e);

    return rc < 0 ? rc : fixture_apply(&f, NULL, NULL);
}

static int create(int n, int64_t lifetime, uint64_t max_uses)
{
    Skep__TokenCreateRequest r = request(n, lifetime, max_uses);

    return change(control_token_create, &r.base);
}

static int revoke_token(const char *ref)
{
    Skep__TokenRevokeRequest r = SKEP__TOKEN_REVOKE_REQUEST__INIT;

    r.ref = fixture_str(&f, ref);
    return change(control_token_revoke, &r.base);
}

static const Skep__LimitedToken *token(int n)
{
    return ca_limited_find(store_cluster(f.s), text_of(n));
}

static int check(int n, int host, struct ca_limited_use *ret)
{
    Skep__EnrolRequest r = SKEP__ENROL_REQUEST__INIT;
    uint8_t join_id[16] = { (uint8_t)host };

    r.token = text_of(n);
    if (host != 0)
        r.join_id = (ProtobufCBinaryData){ sizeof(join_id), join_id };
    return ca_limited_check(&core, &r, ret, &e);
}

static void admit(const struct ca_limited_use *use, const char *node_id, struct store_tx *tx)
{
    Skep__Node *node = fixture_node(&f, node_id, node_id);

    node->description = NULL; /* its agent has not been heard */
    ca_limited_admit(&core, use, node, tx);
}

static void join(int n, int host, const char *node_id)
{
    struct ca_limited_use use;

    ck_assert_int_eq(check(n, host, &use), 0);
    ck_assert_ptr_null(use.earlier);
    admit(&use, node_id, f.tx);
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
}

static void assert_refused(int n, int host, const char *why)
{
    struct ca_limited_use use;

    ck_assert_int_eq(check(n, host, &use), -ERR_PERMISSION);
    ck_assert_msg(strstr(e.message, why) != NULL && strstr(e.message, "'ctl ") != NULL, "%s",
                  e.message);
}

FIXTURE(setup, teardown);

TEST(node_is_created_with_the_labels)
{
    ck_assert_int_eq(create(1, 0, 0), 0);
    join(1, 1, "n1");
    const Skep__Node *node = store_node(f.s, "n1");

    ck_assert_uint_eq(node->spec->annotations->n_labels, 1);
    ck_assert_str_eq(node->spec->annotations->labels[0]->value, "b");
    ck_assert_uint_eq(node->meta->version, store_cluster(f.s)->meta->version);
    ck_assert_uint_eq(token(1)->uses, 1);
}

TEST(ended_tokens_are_refused)
{
    ck_assert_int_eq(create(1, HOUR, 0), 0);
    ck_assert_int_eq(create(2, 0, 2), 0);
    ck_assert_int_eq(create(3, 0, 0), 0);
    core.wall_ns += HOUR - 1;
    join(1, 1, "n1");
    core.wall_ns++;
    assert_refused(1, 2, "is expired");
    join(2, 0, "n2"); /* hosts without a join id are never taken for one another */
    join(2, 0, "n3");
    assert_refused(2, 0, "is used up");
    ck_assert_int_eq(revoke_token("t00"), -ERR_INVALID);
    ck_assert_int_eq(revoke_token(""), -ERR_NOT_FOUND);
    ck_assert_int_eq(revoke_token("t003"), 0);
    assert_refused(3, 4, "is revoked");
    assert_refused(4, 4, "invalid join token");
}

/* Two leaders, or one that did not wait, compute a join from the same state. */
TEST(last_use_goes_to_one_host)
{
    struct store_tx *second = store_tx_new();
    struct ca_limited_use use;

    ck_assert_int_eq(create(1, 0, 1), 0);
    ck_assert_int_eq(check(1, 2, &use), 0);
    admit(&use, "n2", second);
    join(1, 1, "n1");
    store_tx_free(f.tx);
    f.tx = second;
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), -ERR_CONFLICT);
    ck_assert_ptr_null(store_node(f.s, "n2"));
    assert_refused(1, 2, "is used up");
}

TEST_LOOP(retry_finds_its_node, 0, 2)
{
    struct ca_limited_use use;

    ck_assert_int_eq(create(1, HOUR, 1), 0);
    ck_assert_int_eq(create(2, 0, 1), 0);
    join(1, 1, "n1");
    core.wall_ns += 2 * HOUR;
    ck_assert_int_eq(check(1, 1, &use), 0);
    ck_assert_ptr_eq(use.earlier, store_node(f.s, "n1"));
    join(2, 1, "n2"); /* the same join id with another token */
    ck_assert_int_eq(revoke_token("t002"), 0);
    assert_refused(2, 1, "is revoked");

    Skep__Node *node = fixture_edit(&f, SKEP__KIND__KIND_NODE, "n1");

    if (_i == 0) /* its agent was heard */
        node->description = fixture_node(&f, "n1", "n1")->description;
    else
        node->role = SKEP__NODE_ROLE__ROLE_MANAGER;
    ck_assert_int_eq(fixture_update(&f, node), 0);
    assert_refused(1, 1, "is used up");
}

TEST(list_is_bounded)
{
    for (int i = 0; i < LIMITED_TOKENS_MAX; i++)
        ck_assert_int_eq(create(i, i == 9 ? HOUR : i == 5 ? 2 * HOUR : 0, 0), 0);
    ck_assert_int_eq(create(900, 0, 0), -ERR_TOO_BIG);
    join(0, 1, "n1");
    core.wall_ns += 3 * HOUR;
    ck_assert_int_eq(create(900, 0, 0), 0);
    ck_assert_ptr_null(token(9));
    ck_assert_ptr_nonnull(token(5));
    core.wall_ns += HOUR * 24 * LIMITED_TOKEN_KEPT_DAYS;
    join(0, 2, "n2");
    ck_assert_ptr_null(token(5));
    ck_assert_uint_eq(store_cluster(f.s)->n_limited_tokens, LIMITED_TOKENS_MAX - 1);
}

TEST(bad_requests_are_refused)
{
    Skep__TokenCreateRequest r = request(1, 0, 0);

    ck_assert_int_eq(create(1, -1, 0), -ERR_INVALID);
    ck_assert_int_eq(create(1, INT64_MAX, 0), -ERR_INVALID);
    r.labels[0]->key = fixture_str(&f, "");
    ck_assert_int_eq(change(control_token_create, &r.base), -ERR_INVALID);
    r.labels[0]->key = arena_printf(&f.arena, "%02000d", 0);
    ck_assert_int_eq(change(control_token_create, &r.base), -ERR_TOO_BIG);
    r = request(1, 0, 0);
    r.root_digest = fixture_str(&f, "former");
    ck_assert_int_eq(change(control_token_create, &r.base), -ERR_PRECONDITION);
    r = request(1, 0, 0);
    r.hash.len--;
    ck_assert_int_eq(change(control_token_create, &r.base), -ERR_INVALID);
    ck_assert_int_eq(create(1, 0, 0), 0);
    ck_assert_int_eq(create(1, 0, 0), -ERR_EXISTS);
}

TEST(reads_omit_the_hash)
{
    ck_assert_int_eq(create(1, 0, 0), 0);
    const Skep__Cluster *shown = control_redacted(&env, &store_cluster(f.s)->base)->cluster;

    ck_assert_str_eq(shown->limited_tokens[0]->id, id_of(1));
    ck_assert_uint_eq(shown->limited_tokens[0]->hash.len, 0);
    ck_assert_ptr_nonnull(token(1));
}

TEST(revocation_gets_its_turn_among_joins)
{
    struct write_queue turns = { 0 };
    struct queued_write first, revocation, second;

    ck_assert(write_queue_enter(&turns, &first, SKEP__METHOD__METHOD_ENROL));
    ck_assert(!write_queue_enter(&turns, &revocation, SKEP__METHOD__METHOD_TOKEN_REVOKE));
    ck_assert(!write_queue_enter(&turns, &second, SKEP__METHOD__METHOD_ENROL));
    write_queue_leave(&turns, &first);
    ck_assert_ptr_eq(write_queue_next(&turns), &revocation);
    ck_assert_ptr_null(write_queue_next(&turns));
}
