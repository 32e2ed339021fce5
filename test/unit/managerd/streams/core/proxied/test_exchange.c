/* The exchanges of a manager: who gets which bytes, how many may wait, and what ends them. */
#include <stdlib.h>
#include <string.h>

#include "managerd/store/levels.h"
#include "managerd/streams/core/proxied/proxied.h"
#include "test/lib/fixture.h"
#include "test/lib/unit.h"

static const char node_a[] = "aaaaaaaaaaaaaaaaaaaaaaaaa", node_b[] = "bbbbbbbbbbbbbbbbbbbbbbbbb";
static const char service[] = "sssssssssssssssssssssssss", client[] = "ccccccccccccccccccccccccc";

struct world {
    struct fixture f;
    struct core_env env;
    struct exchanges *x;
    struct err e;
};

/* Calls are numbers here; this one has lost its caller. */
static void *gone;

static bool is_gone(void *call)
{
    return call == gone;
}

static void *call(uintptr_t number)
{
    return (void *)number;
}

static void add_node(struct world *w, const char *id, const char *name, uint32_t level)
{
    Skep__Node *n = fixture_node(&w->f, id, name);

    n->status->state = SKEP__NODE_STATE__NODE_READY;
    n->description->feature_level = level;
    ck_assert_int_eq(fixture_add(&w->f, n), 0);
}

static void add_task(struct world *w, const char *id, uint64_t attempt, const char *container)
{
    Skep__Task *t = fixture_task(&w->f, id, service, 1);
    Skep__ContainerStatus *c = ARENA_NEW(&w->f.arena, Skep__ContainerStatus);

    skep__container_status__init(c);
    c->container_id = (char *)container;
    t->attempt = attempt;
    t->node_id = (char *)node_a;
    t->status->container = container[0] != '\0' ? c : NULL;
    ck_assert_int_eq(fixture_add(&w->f, t), 0);
}

/* Run by people in an attachable network. */
static void add_attached(struct world *w, const char *id, const char *name, const char *container)
{
    Skep__Task *t = fixture_task(&w->f, id, "", 0);
    Skep__ContainerStatus *c = ARENA_NEW(&w->f.arena, Skep__ContainerStatus);

    skep__container_status__init(c);
    c->container_id = (char *)container;
    t->node_id = (char *)node_a;
    t->container_name = (char *)name;
    t->status->container = c;
    ck_assert_int_eq(fixture_add(&w->f, t), 0);
}

static struct world *world_new(void)
{
    struct world *w = calloc(1, sizeof(*w));

    gone = NULL;
    fixture_init(&w->f, 3);
    w->x = exchanges_new(is_gone);
    w->env = (struct core_env){ .store = w->f.s, .now_ms = 1000, .prng = &w->f.prng };
    add_node(w, node_a, "a", LEVEL_NEWEST);
    add_node(w, node_b, "b", LEVEL_1);
    ck_assert_int_eq(fixture_add(&w->f, fixture_service(&w->f, service, "web", 1)), 0);
    add_task(w, "t0", 0, "abcd0000"); /* t1 has inherited its container */
    add_task(w, "t1", 1, "abcd0000");
    add_task(w, "t2", 2, "abcd1111");
    add_task(w, "t3", 3, "");
    add_attached(w, "t4", "look", "abcd2222");
    add_attached(w, "t5", "eyes", "abcd3333");
    add_attached(w, "t6", "eyes", "abcd4444");
    return w;
}

static void world_free(struct world *w)
{
    struct exchange_stats s;

    while (exchanges_take_call(w->x) != NULL)
        ;
    exchanges_stats(w->x, &s);
    ck_assert_uint_eq(s.count, 0);
    ck_assert_uint_eq(s.bytes, 0);
    exchanges_free(w->x);
    fixture_deinit(&w->f);
    free(w);
}

static struct exchange_call from(struct world *w, const char *node, uintptr_t number)
{
    return (struct exchange_call){
        .env = &w->env, .node_id = node, .operator= node[0] == '\0', .call = call(number)
    };
}

static int find(struct world *w, const char *node, const char *container,
                struct exchange_target *ret)
{
    Skep__ExchangeOpenRequest req = SKEP__EXCHANGE_OPEN_REQUEST__INIT;

    req.node = (char *)node;
    req.container = (char *)container;
    return exchange_find(w->f.s, &req, &w->f.arena, ret, &w->e);
}

static struct id open_one(struct world *w, bool has_body)
{
    Skep__ExchangeOpenRequest req = SKEP__EXCHANGE_OPEN_REQUEST__INIT;
    Skep__ExchangeRequest request = SKEP__EXCHANGE_REQUEST__INIT;
    struct exchange_call c = from(w, "", 1);
    struct exchange_target to;
    struct id id;

    ck_assert_int_eq(find(w, "", "web.1", &to), 0);
    request.method = (char *)"POST";
    request.path = (char *)"/containers/{container}/exec?x=1";
    request.has_body = has_body;
    req.client_id = (char *)client;
    req.request = &request;
    ck_assert_msg(exchanges_open(w->x, &c, &req, &to, &id, &w->e) == 0, "%s", w->e.message);
    return id;
}

static void attend(struct world *w, const char *node, uintptr_t number)
{
    struct exchange_call c = from(w, node, number);
    Skep__ExchangeAttendRequest req = SKEP__EXCHANGE_ATTEND_REQUEST__INIT;

    req.client_id = (char *)(node[0] == '\0' ? client : "");
    req.wait_ms = 3000;
    ck_assert_int_eq(exchanges_attend(w->x, &c, &req, &w->e), 0);
}

/* offset: what this end says that it has. */
static void read_from(struct world *w, struct id id, const char *node, uintptr_t number,
                      uint64_t offset)
{
    struct exchange_call c = from(w, node, number);
    Skep__ExchangeReadRequest req = SKEP__EXCHANGE_READ_REQUEST__INIT;

    req.exchange_id = id.s;
    req.agent = node[0] != '\0';
    req.wait_ms = 30000;
    req.bytes_max = 1 << 20;
    req.offset = offset;
    ck_assert_int_eq(exchanges_read(w->x, &c, &req, &w->e), 0);
}

static void read_some(struct world *w, struct id id, const char *node, uintptr_t number)
{
    read_from(w, id, node, number, 0);
}

static int write_some(struct world *w, struct id id, const char *node, uintptr_t number,
                      size_t bytes)
{
    struct exchange_call c = from(w, node, number);
    Skep__ExchangeWriteRequest req = SKEP__EXCHANGE_WRITE_REQUEST__INIT;

    req.exchange_id = id.s;
    req.agent = node[0] != '\0';
    req.data = (ProtobufCBinaryData){ .len = bytes, .data = arena_alloc(&w->f.arena, bytes) };
    req.end = bytes == 0;
    return exchanges_write(w->x, &c, &req, &w->e);
}

/* What is due for this call; everything else that is due is let go. NULL: nothing. */
static const struct exchange_due *due(struct world *w, uintptr_t number)
{
    static struct exchange_due found, d;
    bool any = false;

    while (exchanges_next_call(w->x, &w->env, &w->f.arena, &d)) {
        if (d.call == call(number)) {
            found = d;
            any = true;
        }
    }
    return any ? &found : NULL;
}

static const Skep__ExchangeReadResponse *got(struct world *w, uintptr_t number)
{
    const struct exchange_due *d = due(w, number);

    ck_assert_ptr_nonnull(d);
    ck_assert_msg(d->rc == 0, "%s", d->why.message);
    return (const Skep__ExchangeReadResponse *)d->answer;
}

/* web.1 is the newest task there that has a container; ids and their beginnings do as well. */
TEST(containers_are_found)
{
    static const struct {
        const char *node, *container, *id, *error;
    } cases[] = {
        { "", "web.1", "abcd1111", NULL },
        { "", "t1", "abcd0000", NULL },
        { "", "abcd0", "abcd0000", NULL },
        { "a", "", "", NULL },
        { "", "abcd", NULL, "ambiguous" },
        { "", "t3", NULL, "has no container" },
        { "", "web.2", NULL, "No such container: web.2" },
        { "", "web", NULL, "No such container: web; that is a service: name one of its tasks" },
        { "", "look", "abcd2222", NULL },
        { "", "eyes", NULL, "several hosts have a container eyes" },
        { "c", "", NULL, "c" },
        { "", "", NULL, "name a node or a container" },
        { "b", "", NULL, "node b: its agent is too old" },
    };
    struct world *w = world_new();
    struct exchange_target to;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        int rc = find(w, cases[i].node, cases[i].container, &to);

        if (cases[i].error == NULL) {
            ck_assert_msg(rc == 0, "%s: %s", cases[i].container, w->e.message);
            ck_assert_str_eq(to.container_id, cases[i].id);
            ck_assert_str_eq(to.node->id, node_a);
        } else {
            ck_assert_int_lt(rc, 0);
            ck_assert_msg(strstr(w->e.message, cases[i].error) != NULL, "%s", w->e.message);
        }
    }
    world_free(w);
}

/* The agent is told once that it is waited for, gets the request with the container's id, and what
 * each end writes comes to the other. */
TEST(bytes_go_both_ways)
{
    struct world *w = world_new();
    struct id id = open_one(w, true), node;

    ck_assert(exchanges_next_invite(w->x, &w->env, &node));
    ck_assert_str_eq(node.s, node_a);
    ck_assert(!exchanges_next_invite(w->x, &w->env, &node));
    attend(w, node_a, 10);
    const Skep__ExchangeAttendResponse *offers =
        (const Skep__ExchangeAttendResponse *)due(w, 10)->answer;

    ck_assert_uint_eq(offers->n_offers, 1);
    ck_assert_str_eq(offers->offers[0]->request->path, "/containers/abcd1111/exec?x=1");
    read_some(w, id, node_a, 11);
    ck_assert_ptr_null(due(w, 11));
    ck_assert_int_eq(write_some(w, id, "", 12, 100), 0);
    ck_assert_uint_eq(got(w, 11)->data.len, 100);
    read_some(w, id, "", 13);
    ck_assert_int_eq(write_some(w, id, node_a, 14, 50), 0);
    ck_assert_uint_eq(got(w, 13)->data.len, 50);
    read_from(w, id, "", 15, 50);
    ck_assert_int_eq(write_some(w, id, node_a, 16, 0), 0);
    ck_assert(got(w, 15)->end);
    world_free(w);
}

/* A reader that stops holds up its writer, and memory stays within the window. */
TEST(a_slow_reader_stops_its_writer)
{
    struct world *w = world_new();
    struct id id = open_one(w, true);
    struct exchange_stats s;
    size_t writes = 0;

    while (write_some(w, id, "", 20 + writes, 256 << 10) == 0 && due(w, 20 + writes) != NULL)
        writes++;
    ck_assert_uint_gt(writes, 0);
    exchanges_stats(w->x, &s);
    ck_assert_uint_le(s.bytes, EXCHANGE_WINDOW_BYTES_MAX + (256 << 10));
    ck_assert_int_eq(write_some(w, id, "", 90, 1), -ERR_TOO_BIG); /* one at a time */
    read_some(w, id, node_a, 91);
    size_t size = got(w, 91)->data.len;

    ck_assert_uint_eq(size, 1 << 20);
    read_some(w, id, node_a, 92); /* the answer did not come: the same again */
    ck_assert_uint_eq(got(w, 92)->data.len, size);
    read_from(w, id, node_a, 93, size);
    ck_assert_ptr_nonnull(due(w, 20 + writes));
    world_free(w);
}

/* Another node, and a worker at the operators' end, get nothing. */
TEST(strangers_get_nothing)
{
    struct world *w = world_new();
    struct id id = open_one(w, true);
    struct exchange_call c = from(w, node_b, 5);
    Skep__ExchangeReadRequest req = SKEP__EXCHANGE_READ_REQUEST__INIT;

    req.exchange_id = id.s;
    ck_assert_int_lt(exchanges_read(w->x, &c, &req, &w->e), 0);
    req.agent = true;
    ck_assert_int_lt(exchanges_read(w->x, &c, &req, &w->e), 0);
    world_free(w);
}

static void check_end(struct world *w, struct id id, const char *text)
{
    read_some(w, id, "", 70);
    const struct exchange_due *d = due(w, 70);

    ck_assert_ptr_nonnull(d);
    ck_assert_int_eq(d->rc, -ERR_UNAVAILABLE);
    ck_assert_msg(strstr(d->why.message, text) != NULL, "%s", d->why.message);
}

/* Whoever waits for a node that is gone learns its name: when it never comes, when it falls silent,
 * and at once when its connection is cut. */
TEST(a_lost_node_is_named)
{
    struct world *w = world_new();
    struct id never = open_one(w, true);

    attend(w, "", 1);
    w->env.now_ms += EXCHANGE_ACCEPT_MS_MAX;
    check_end(w, never, "node a: its agent did not come");
    struct id silent = open_one(w, true);

    attend(w, node_a, 2);
    read_some(w, silent, node_a, 3);
    w->env.now_ms += 3000;
    ck_assert_ptr_nonnull(due(w, 2)); /* answered, and it does not ask again */
    w->env.now_ms += EXCHANGE_AGENT_MS_MAX;
    check_end(w, silent, "node a is gone");
    struct id cut = open_one(w, true);

    attend(w, node_a, 4);
    (void)due(w, 4);
    attend(w, node_a, 5);
    read_some(w, cut, node_a, 6);
    gone = call(5);
    w->env.now_ms += 100;
    check_end(w, cut, "node a is gone");
    world_free(w);
}

/* Nothing stays of an exchange whose client knows that it failed, whether that still attends or
 * not. */
TEST(a_failure_is_told_once)
{
    struct world *w = world_new();
    struct id id = open_one(w, true);
    struct exchange_stats s;

    attend(w, node_a, 1);
    read_some(w, id, node_a, 2);
    gone = call(1);
    w->env.now_ms += 100;
    check_end(w, id, "node a is gone");
    exchanges_stats(w->x, &s);
    ck_assert_uint_eq(s.count, 0);
    ck_assert_int_eq(write_some(w, id, "", 3, 1), -ERR_CANCELED);
    world_free(w);
}

/* An operator's process that ends leaves nothing behind, and the agent hears of it. */
TEST(a_lost_client_leaves_nothing)
{
    struct world *w = world_new();
    struct id id = open_one(w, true);
    struct exchange_stats s;

    attend(w, "", 1);
    read_some(w, id, node_a, 2);
    gone = call(1);
    w->env.now_ms += 100;
    ck_assert_int_eq(due(w, 2)->rc, -ERR_CANCELED);
    exchanges_stats(w->x, &s);
    ck_assert_uint_eq(s.count, 0);
    world_free(w);
}

TEST(an_exchange_belongs_to_its_user)
{
    struct world *w = world_new();
    struct id id = open_one(w, true);
    struct exchange_call other = from(w, "", 2);
    Skep__ExchangeReadRequest read = SKEP__EXCHANGE_READ_REQUEST__INIT;
    Skep__ExchangeWriteRequest write = SKEP__EXCHANGE_WRITE_REQUEST__INIT;
    Skep__ExchangeAttendRequest attend = SKEP__EXCHANGE_ATTEND_REQUEST__INIT;

    other.user = "ci";
    read.exchange_id = write.exchange_id = id.s;
    attend.client_id = (char *)client;
    ck_assert_int_eq(exchanges_read(w->x, &other, &read, &w->e), -ERR_CANCELED);
    ck_assert_int_eq(exchanges_write(w->x, &other, &write, &w->e), -ERR_CANCELED);
    ck_assert_int_eq(exchanges_attend(w->x, &other, &attend, &w->e), -ERR_PERMISSION);
    other.node_id = node_a; /* a user may be named like a node */
    read.agent = true;
    ck_assert_int_eq(exchanges_read(w->x, &other, &read, &w->e), -ERR_CANCELED);
    world_free(w);
}

static uint32_t count_after(struct world *w, uint64_t ms)
{
    struct exchange_stats s;

    w->env.now_ms += ms;
    (void)due(w, 0);
    exchanges_stats(w->x, &s);
    return s.count;
}

/* The client has given one OPEN up, and stays alive for its other exchange. */
TEST(an_exchange_that_its_client_never_uses_ends)
{
    struct world *w = world_new();
    struct id unknown = open_one(w, true), used = open_one(w, true);

    attend(w, "", 1);
    read_some(w, unknown, node_a, 2);
    ck_assert_int_eq(write_some(w, used, "", 3, 1), 0);
    ck_assert_uint_eq(count_after(w, EXCHANGE_CLAIM_MS_MAX - 100), 2);
    ck_assert_uint_eq(count_after(w, 100), 1);
    ck_assert_int_eq(write_some(w, used, "", 4, 1), 0);
    world_free(w);
}

/* An idle client does not attend, and does so again only after its next OPEN. */
TEST(opening_is_a_sign_of_life)
{
    struct world *w = world_new();

    attend(w, "", 1);
    (void)count_after(w, 3000);
    (void)count_after(w, EXCHANGE_CLIENT_MS_MAX - 1);
    (void)open_one(w, true);
    ck_assert_uint_eq(count_after(w, 100), 1);
    world_free(w);
}
