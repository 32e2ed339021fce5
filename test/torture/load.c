/* Load for test/bench/bench_rpc_commit.sh: `load SECONDS CLIENTS SOCKET [BYTES]`. Each client has a
 * service (with BYTES more in its spec) of its own and changes a label of it, one acknowledged
 * change after the other, each a transaction that a majority has synced. Prints how many there were
 * and their latencies: one line `COUNT P50_US P99_US`. */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/assert.h"
#include "common/clock.h"
#include "common/loop.h"
#include "common/message.h"
#include "common/rpc/rpc.h"
#include "test/lib/value_service.h"

enum { CLIENTS_MAX = 256, CALL_MS = 10000, LATENCIES_MAX = 1 << 21, NAME_BYTES_MAX = 64 };

struct client {
    char name[NAME_BYTES_MAX];
    uint64_t counter, started_ns;
    ProtobufCMessage *answer;
    Skep__Service *service; /* in answer */
};

static struct loop *l;
static struct rpc *rpc;
static struct rpc_client *manager;
static uint32_t padding_bytes;
static struct client clients[CLIENTS_MAX];
static size_t busy;
static uint64_t begin_ns, end_ns; /* only what ends in between counts */
static uint64_t count;
static uint32_t latencies_us[LATENCIES_MAX];

static void change(struct client *c);

static void take_answer(struct client *c, int rc, const Skep__Response *response,
                        const ProtobufCMessageDescriptor *type, const struct err *e)
{
    struct err why = *e;

    message_free(c->answer);
    c->answer = NULL;
    if (rc == 0)
        rc = rpc_decode(&response->body, type, &c->answer, &why);
    if (rc < 0) {
        fprintf(stderr, "load: %s\n", err_message(&why, rc));
        exit(1);
    }
}

static void on_changed(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct client *c = ctx;
    uint64_t now = clock_now_ns();

    take_answer(c, rc, response, &skep__service_update_response__descriptor, e);
    c->service = ((Skep__ServiceUpdateResponse *)c->answer)->service;
    if (now >= begin_ns && now < end_ns && count < LATENCIES_MAX)
        latencies_us[count++] = (uint32_t)((now - c->started_ns) / 1000);
    if (now < end_ns)
        change(c);
    else
        busy--;
}

static void change(struct client *c)
{
    struct value_service_call call = { manager, CALL_MS, NULL, on_changed, c, 0 };

    c->started_ns = clock_now_ns();
    ASSERT(value_service_swap(&call, c->service, ++c->counter) == 0);
}

static void on_created(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct client *c = ctx;

    take_answer(c, rc, response, &skep__service_create_response__descriptor, e);
    c->service = ((Skep__ServiceCreateResponse *)c->answer)->service;
    change(c);
}

static void create(struct client *c)
{
    struct value_service_call call = { manager, CALL_MS, NULL, on_created, c, padding_bytes };

    ASSERT(value_service_create(&call, c->name) == 0);
}

static int compare(const void *a, const void *b)
{
    uint32_t x, y;

    memcpy(&x, a, sizeof(x));
    memcpy(&y, b, sizeof(y));
    return (x > y) - (x < y);
}

int main(int argc, char **argv)
{
    bool complete = argc == 4 || argc == 5;
    uint64_t seconds = complete ? strtoull(argv[1], NULL, 10) : 0;
    size_t number = complete ? strtoull(argv[2], NULL, 10) : 0;

    if (seconds == 0 || number == 0 || number > CLIENTS_MAX) {
        fputs("usage: load SECONDS CLIENTS SOCKET [BYTES]\n", stderr);
        return 2;
    }
    padding_bytes = argc == 5 ? (uint32_t)strtoul(argv[4], NULL, 10) : 0;
    (void)signal(SIGPIPE, SIG_IGN);
    l = loop_new(NULL);
    rpc = rpc_new(l, NULL);
    CLEANUP_FREE char *url = xasprintf("ipc://%s", argv[3]);
    struct rpc_client_options o = { .url = url };
    manager = rpc_client_new(rpc, &o, NULL);
    begin_ns = clock_now_ns() + 1000000000u; /* the first second is for warming up */
    end_ns = begin_ns + seconds * 1000000000u;
    for (busy = 0; busy < number; busy++) {
        (void)snprintf(clients[busy].name, NAME_BYTES_MAX, "load-%d-%zu", (int)getpid(), busy);
        create(&clients[busy]);
    }
    while (busy > 0)
        ASSERT(loop_run_once(l, 100, NULL) == 0);
    for (size_t i = 0; i < number; i++)
        message_free(clients[i].answer);
    rpc_client_free(manager);
    rpc_free(rpc);
    loop_free(l);
    if (count == 0)
        return 1;
    qsort(latencies_us, count, sizeof(latencies_us[0]), compare);
    printf("%" PRIu64 " %" PRIu32 " %" PRIu32 "\n", count, latencies_us[count / 2],
           latencies_us[count * 99 / 100]);
    return 0;
}
