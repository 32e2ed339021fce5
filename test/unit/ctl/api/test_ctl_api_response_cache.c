/* Checks that requests which arrive together share one answer. */
#include "ctl/api/cache/response_cache.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "test/lib/ctl_fake.h"
#include "test/lib/unit.h"

enum { READERS = 8 };

static struct response_cache *responses;
static _Atomic int builds;

struct reader {
    pthread_t thread;
    struct fake fake;
    struct arena arena;
    struct context c;
    struct api_answer answer;
    int rc;
};

/* Makes a list that is too long for the cache, slowly enough for all readers to arrive. */
static int long_list(struct api_request *r, struct api_answer *a, struct err *e)
{
    const size_t size = RESPONSE_CACHE_BYTES_MAX / 4;

    (void)r;
    (void)e;
    builds++;
    while (response_cache_waiting(responses) + (size_t)builds < READERS)
        (void)usleep(1000);
    a->status = 200;
    a->list.size_max = API_LIST_BYTES_MAX;
    memset(buf_reserve(&a->list, size), ' ', size);
    buf_commit(&a->list, size);
    return 0;
}

static void *ask(void *ctx)
{
    struct reader *reader = ctx;
    struct api_request r = {
        .c = &reader->c, .tail = "/tasks", .responses = responses, .requester = reader
    };
    struct err e = { 0 };

    reader->rc = response_cache_answer(&r, &reader->answer, long_list, &e);
    return NULL;
}

TEST(concurrent_readers_share_one_answer)
{
    static struct reader readers[READERS];
    Skep__Changes changes = SKEP__CHANGES__INIT;

    responses = response_cache_new();
    for (size_t i = 0; i < READERS; i++) {
        fake_fill(&readers[i].fake);
        readers[i].fake.changes = &changes;
        readers[i].c.arena = &readers[i].arena;
        readers[i].c.client = fake_client(&readers[i].fake);
        ck_assert_int_eq(pthread_create(&readers[i].thread, NULL, ask, &readers[i]), 0);
    }
    for (size_t i = 0; i < READERS; i++)
        (void)pthread_join(readers[i].thread, NULL);
    ck_assert_int_eq(builds, 1);
    ck_assert_ptr_nonnull(readers[0].answer.shared);
    for (size_t i = READERS; i-- > 0;) {
        ck_assert_int_eq(readers[i].rc, 0);
        ck_assert_int_eq(readers[i].answer.status, 200);
        ck_assert_ptr_eq(readers[i].answer.shared, readers[0].answer.shared);
        api_answer_deinit(&readers[i].answer);
        client_close(readers[i].c.client);
        arena_deinit(readers[i].c.arena);
        fake_deinit(&readers[i].fake);
    }
    response_cache_free(responses);
}
