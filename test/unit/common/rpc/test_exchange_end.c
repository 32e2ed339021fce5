/* One end of an exchange against a manager that this file plays: common/rpc/exchange_end.c. */
#include "common/rpc/exchange_end.h"

#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "test/lib/unit.h"

/* ---- the manager, in place of common/rpc/rpc_client.c ---- */

enum { CALLS_MAX = 4 };

static struct flight {
    Skep__Method method; /* 0: free */
    ProtobufCMessage *body;
    rpc_done_fn *done;
    void *ctx;
} flights[CALLS_MAX];
static unsigned closes;
static int refuse; /* the next call cannot be made */

int rpc_call_start(struct rpc_client *c, const struct rpc_request *r, rpc_done_fn *done, void *ctx,
                   struct err *e)
{
    (void)c;
    if (refuse != 0)
        return err_set(e, ERR_UNAVAILABLE, "no connection");
    if (r->method == SKEP__METHOD__METHOD_EXCHANGE_CLOSE)
        closes++;
    for (size_t i = 0; i < CALLS_MAX; i++) {
        if (flights[i].method == 0) {
            flights[i] = (struct flight){ r->method, message_clone(r->body), done, ctx };
            return 0;
        }
    }
    ck_abort_msg("more calls at a time than one each way");
    return 0;
}

static struct flight *flight(Skep__Method method)
{
    struct flight *found = NULL;

    for (size_t i = 0; i < CALLS_MAX; i++) {
        if (flights[i].method == method) {
            ck_assert_msg(found == NULL, "two calls at a time");
            found = &flights[i];
        }
    }
    return found;
}

static void finish(Skep__Method method, int rc, const ProtobufCMessage *answer)
{
    struct flight *at = flight(method), f;
    Skep__Response response = SKEP__RESPONSE__INIT;
    struct err e = { 0 };
    uint8_t body[256];

    ck_assert_ptr_nonnull(at);
    f = *at;
    free(at->body);
    at->method = 0;
    if (answer != NULL) {
        ck_assert_uint_le(protobuf_c_message_get_packed_size(answer), sizeof(body));
        response.body = (ProtobufCBinaryData){ protobuf_c_message_pack(answer, body), body };
    }
    if (rc < 0)
        (void)err_set(&e, (enum err_code) - rc, "as the test wants it");
    f.done(f.ctx, rc, rc == 0 ? &response : NULL, &e);
}

static void written(int rc)
{
    Skep__ExchangeWriteResponse r = SKEP__EXCHANGE_WRITE_RESPONSE__INIT;

    finish(SKEP__METHOD__METHOD_EXCHANGE_WRITE, rc, &r.base);
}

static void read_gives(const char *data, bool end)
{
    Skep__ExchangeReadResponse r = SKEP__EXCHANGE_READ_RESPONSE__INIT;

    r.data = (ProtobufCBinaryData){ strlen(data), (uint8_t *)(uintptr_t)data };
    r.end = end;
    finish(SKEP__METHOD__METHOD_EXCHANGE_READ, 0, &r.base);
}

static const Skep__ExchangeWriteRequest *write_in_flight(void)
{
    struct flight *f = flight(SKEP__METHOD__METHOD_EXCHANGE_WRITE);

    return f != NULL ? (const Skep__ExchangeWriteRequest *)f->body : NULL;
}

static const Skep__ExchangeReadRequest *read_in_flight(void)
{
    struct flight *f = flight(SKEP__METHOD__METHOD_EXCHANGE_READ);

    return f != NULL ? (const Skep__ExchangeReadRequest *)f->body : NULL;
}

/* ---- the owner ---- */

static struct loop *loop;
static struct exchange_end *x;
static char got[256];
static bool got_end, close_on_read;
static unsigned sent, failed;

static void on_read(void *ctx, const Skep__ExchangeReadResponse *r)
{
    (void)ctx;
    (void)strncat(got, (const char *)r->data.data, r->data.len);
    got_end |= r->end;
    if (close_on_read)
        exchange_end_close(TAKE_PTR(x), 0, NULL);
}

static void on_sent(void *ctx)
{
    (void)ctx;
    sent++;
}

static void on_failed(void *ctx, int rc, const struct err *why)
{
    (void)ctx;
    ck_assert_int_lt(rc, 0);
    ck_assert_str_ne(why->message, "");
    failed++;
    loop_stop(loop);
}

static const struct exchange_end_ops ops = { on_read, on_sent, on_failed };

static void stop(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    loop_stop(ctx);
}

static void run_for(uint64_t ms)
{
    struct loop_timer t = { 0 };

    loop_timer_set(loop, &t, loop_now_ms(loop) + ms, stop, loop);
    ck_assert_int_eq(loop_run(loop, NULL), 0);
    loop_timer_cancel(loop, &t);
}

static void setup(void)
{
    struct err e = { 0 };

    /* One process may run all of them. */
    memset(got, 0, sizeof(got));
    got_end = close_on_read = false;
    sent = failed = closes = 0;
    refuse = 0;
    loop = loop_new(&e);
    ck_assert_ptr_nonnull(loop);
    x = exchange_end_new(&(struct exchange_end_options){ .loop = loop,
                                                         .client = (struct rpc_client *)&ops,
                                                         .id = "x1",
                                                         .probes = true,
                                                         .ops = &ops });
}

/* Whatever happened, nothing is left: the sanitizer looks. */
static void teardown(void)
{
    refuse = 0;
    exchange_end_close(x, 0, NULL);
    for (size_t i = 0; i < CALLS_MAX; i++) {
        if (flights[i].method != 0)
            finish(flights[i].method, -ERR_CANCELED, NULL);
    }
    loop_free(loop);
}

FIXTURE(setup, teardown);

TEST(bytes_come_in_order_each_once)
{
    ck_assert_uint_eq(read_in_flight()->offset, 0);
    read_gives("hel", false);
    ck_assert_uint_eq(read_in_flight()->offset, 3);
    read_gives("lo", true);
    ck_assert_str_eq(got, "hello");
    ck_assert(got_end);
    ck_assert_ptr_null(read_in_flight());
}

TEST(who_pauses_is_sent_nothing_more)
{
    exchange_end_pause(x, true);
    read_gives("a", false);
    ck_assert_ptr_null(read_in_flight());
    exchange_end_pause(x, false);
    ck_assert_uint_eq(read_in_flight()->offset, 1);
}

TEST(one_write_at_a_time_and_the_end_with_the_last)
{
    exchange_end_write(x, "one", 3);
    exchange_end_write(x, "two", 3);
    exchange_end_finish(x);
    ck_assert_uint_eq(write_in_flight()->data.len, 3);
    ck_assert(!write_in_flight()->end);
    ck_assert_uint_eq(exchange_end_unsent(x), 6);
    written(0);
    ck_assert_mem_eq(write_in_flight()->data.data, "two", 3);
    ck_assert(write_in_flight()->end);
    ck_assert(!exchange_end_settled(x));
    written(0);
    ck_assert(exchange_end_settled(x));
    ck_assert_uint_eq(sent, 2);
}

TEST(what_a_busy_manager_did_not_take_comes_again)
{
    exchange_end_write(x, "one", 3);
    exchange_end_finish(x);
    ck_assert_ptr_nonnull(write_in_flight());
    written(-ERR_BUSY);
    ck_assert_ptr_null(write_in_flight());
    ck_assert(!exchange_end_settled(x));
    run_for(100);
    ck_assert_mem_eq(write_in_flight()->data.data, "one", 3);
    ck_assert(write_in_flight()->end);
    ck_assert_uint_eq(failed, 0);
}

TEST(retries_get_rarer_while_the_manager_is_busy)
{
    exchange_end_write(x, "one", 3);
    for (int i = 0; i < 200 && write_in_flight() != NULL; i++) {
        written(-ERR_BUSY);
        run_for(25);
    }
    ck_assert_ptr_null(write_in_flight());
    run_for(501);
    ck_assert_ptr_nonnull(write_in_flight());
}

TEST(a_retry_does_not_hide_a_failure)
{
    refuse = 1;
    exchange_end_write(x, "one", 3);
    finish(SKEP__METHOD__METHOD_EXCHANGE_READ, -ERR_BUSY, NULL);
    run_for(100);
    ck_assert_uint_eq(failed, 1);
}

TEST(a_failure_is_told_once)
{
    exchange_end_write(x, "one", 3);
    written(-ERR_UNAVAILABLE);
    finish(SKEP__METHOD__METHOD_EXCHANGE_READ, -ERR_UNAVAILABLE, NULL);
    ck_assert_uint_eq(failed, 1);
    exchange_end_write(x, "two", 3);
    ck_assert_ptr_null(write_in_flight());
}

TEST(a_call_that_cannot_be_made_is_told_later)
{
    refuse = 1;
    exchange_end_write(x, "one", 3);
    ck_assert_uint_eq(failed, 0); /* the owner is on the stack */
    run_for(100);
    refuse = 0;
    ck_assert_uint_eq(failed, 1);
}

TEST(the_owner_may_close_while_it_reads)
{
    close_on_read = true;
    read_gives("a", false);
    ck_assert_ptr_null(x);
    ck_assert_uint_eq(closes, 1);
    ck_assert_ptr_null(read_in_flight());
}

TEST(a_close_is_repeated_until_the_manager_has_it)
{
    static const int results[] = { -ERR_UNAVAILABLE, -ERR_BUSY, -ERR_TIMEOUT, 0 };

    refuse = 1;
    exchange_end_close(TAKE_PTR(x), 0, NULL);
    refuse = 0;
    for (size_t i = 0; i < ARRAY_LEN(results); i++) {
        run_for(1000);
        finish(SKEP__METHOD__METHOD_EXCHANGE_CLOSE, results[i], NULL);
    }
    run_for(1000);
    ck_assert_uint_eq(closes, ARRAY_LEN(results));
}

TEST(a_close_is_not_repeated_for_ever)
{
    exchange_end_close(TAKE_PTR(x), 0, NULL);
    run_for(61000);
    finish(SKEP__METHOD__METHOD_EXCHANGE_CLOSE, -ERR_TIMEOUT, NULL);
    run_for(1000);
    ck_assert_uint_eq(closes, 1);
}

TEST(an_end_that_has_read_all_learns_that_the_other_is_gone)
{
    read_gives("a", true);
    got_end = false;
    run_for(6000);
    read_gives("", true);
    ck_assert(!got_end);
    run_for(6000);
    finish(SKEP__METHOD__METHOD_EXCHANGE_READ, -ERR_BUSY, NULL);
    run_for(6000);
    ck_assert_uint_eq(failed, 0);
    finish(SKEP__METHOD__METHOD_EXCHANGE_READ, -ERR_CANCELED, NULL);
    ck_assert_uint_eq(failed, 1);
}
