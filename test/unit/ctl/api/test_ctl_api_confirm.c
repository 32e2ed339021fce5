/* One question to the managers for all requests that wait: ctl/api/cache/confirm.c. */
#include "ctl/api/cache/confirm.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "test/lib/unit.h"

/* A manager that answers a question when it is told to, by the version that it has then. */
static struct {
    sem_t asked, may_answer;
    pthread_mutex_t lock; /* one connection each, one manager */
    uint64_t version;
    int questions;
} manager;
static struct confirm *f;

static int start(void *ctx, const struct client_wire *w, struct client_flight *flight,
                 struct err *e)
{
    Skep__ObjectGetResponse answer = SKEP__OBJECT_GET_RESPONSE__INIT;
    Skep__Changes changes = SKEP__CHANGES__INIT;

    (void)ctx;
    (void)e;
    ck_assert(((const Skep__ObjectGetRequest *)w->body)->changes);
    (void)pthread_mutex_lock(&manager.lock);
    manager.questions++;
    changes.version = manager.version; /* as early as it may be read */
    (void)pthread_mutex_unlock(&manager.lock);
    (void)sem_post(&manager.asked);
    (void)sem_wait(&manager.may_answer);
    answer.changes = &changes;
    flight->body_size = protobuf_c_message_get_packed_size(&answer.base);
    flight->body = xmalloc(flight->body_size);
    (void)protobuf_c_message_pack(&answer.base, flight->body);
    flight->done = flight->answered = true;
    return 0;
}

static uint64_t now_ms(void *ctx)
{
    (void)ctx;
    return 0;
}

/* A request: returns the version that it may answer from. */
static void *request(void *requester)
{
    const struct client_transport t = { .start = start, .now_ms = now_ms, .name = "fake" };
    struct arena arena = { 0 };
    struct context c = { .arena = &arena, .client = client_new(&t, 1000) };
    struct changes now = { 0 };
    struct err e = { 0 };

    ck_assert_int_eq(confirm_changes(f, &c, requester, &now, &e), 0);
    client_close(c.client);
    arena_deinit(c.arena);
    return (void *)(uintptr_t)now.version;
}

static uint64_t version_of(pthread_t thread)
{
    void *version;

    ck_assert_int_eq(pthread_join(thread, &version), 0);
    return (uintptr_t)version;
}

static void setup(void)
{
    memset(&manager, 0, sizeof(manager));
    (void)sem_init(&manager.asked, 0, 0);
    (void)sem_init(&manager.may_answer, 0, 0);
    (void)pthread_mutex_init(&manager.lock, NULL);
    f = confirm_new();
}

static void teardown(void)
{
    confirm_free(f);
}

FIXTURE(setup, teardown);

/* Two come while a question is under way. Its answer may be older than they are, so they wait for
 * another one, which they share. */
TEST(who_comes_later_shares_the_next_question)
{
    pthread_t first, later[2];
    char connections[3];

    manager.version = 5;
    ck_assert_int_eq(pthread_create(&first, NULL, request, &connections[2]), 0);
    (void)sem_wait(&manager.asked);
    manager.version = 6; /* acknowledged to somebody before the next two ask */
    for (int i = 0; i < 2; i++)
        ck_assert_int_eq(pthread_create(&later[i], NULL, request, &connections[i]), 0);
    while (confirm_waiting(f) < 2)
        sched_yield();
    (void)sem_post(&manager.may_answer);
    (void)sem_post(&manager.may_answer);
    ck_assert_uint_eq(version_of(first), 5);
    ck_assert_uint_eq(version_of(later[0]), 6);
    ck_assert_uint_eq(version_of(later[1]), 6);
    ck_assert_int_eq(manager.questions, 2);
}
