/* Measures how long agentd's proxy and the real HAProxy take to load 1 000 routes, each with a
 * service of its own, and HAProxy's memory afterwards. No manager takes part. Needs root. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/buf.h"
#include "common/clock.h"
#include "test/lib/proxy_rig.h"

enum { ROUTES = 1000, ROUNDS = 3, ROLLUP_BYTES_MAX = 65536 };

static struct proxy_rig rig;

static double memory_mb(int pid, const char *field)
{
    CLEANUP_BUF struct buf text = BUF_INIT(ROLLUP_BYTES_MAX);

    ASSERT(buf_read_file(&text, arena_printf(&rig.arena, "/proc/%d/smaps_rollup", pid), NULL) == 0);
    const char *line = strstr(buf_str(&text), field);

    ASSERT(line != NULL);
    return strtod(line + strlen(field), NULL) * 1024 / 1e6;
}

/* A CA sends an intermediate certificate, which HAProxy reads again for each name. */
static void add_certificate(const char *name)
{
    Skep__ProxyCertificate *c = proxy_rig_certificate(&rig, name);
    const char *pem = (const char *)c->pem.data;
    const char *intermediate = strstr(pem, "-----BEGIN CERTIFICATE");

    ASSERT(intermediate != NULL);
    char *chain = arena_printf(&rig.arena, "%s%s", pem, intermediate);

    c->pem = (ProtobufCBinaryData){ strlen(chain), (uint8_t *)chain };
}

/* Returns the time until the routes are served. The first of them get new certificates. */
static uint64_t load_ms(int routes, int certificates)
{
    const struct proxy_request request = { .url = "https://r0.test" };

    proxy_rig_clear(&rig);
    for (int i = 0; i < routes; i++) {
        (void)proxy_rig_service(&rig, arena_printf(&rig.arena, "r%d.test:8000", i), 1);
        if (i < certificates)
            add_certificate(arena_printf(&rig.arena, "r%d.test", i));
    }
    uint64_t begin_ms = clock_now_ms();
    const Skep__ProxyHealth *health = proxy_rig_apply(&rig);

    ASSERT(health->error[0] == '\0' && health->n_refused == 0);
    ASSERT(strstr(proxy_rig_request(&rig.arena, &request), "task=") != NULL);
    return clock_now_ms() - begin_ms;
}

static int compare_times(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left;
    uint64_t b = *(const uint64_t *)right;

    return (a > b) - (a < b);
}

static void measure(int certificates)
{
    uint64_t times_ms[ROUNDS];

    for (int round = 0; round < ROUNDS; round++) {
        (void)load_ms(1, 1);
        times_ms[round] = load_ms(ROUTES, certificates);
    }
    qsort(times_ms, ROUNDS, sizeof(*times_ms), compare_times);
    struct proxy_processes p = proxy_rig_processes(&rig);

    printf("%d services, %d with a new certificate: loaded in %" PRIu64
           " ms (goal: at most 2000)\n",
           ROUTES, certificates, times_ms[ROUNDS / 2]);
    printf("  resident memory of the proxy: %.0f MB, without program files %.0f MB"
           " (goal: under 50)\n",
           memory_mb(p.master, "\nRss:") + memory_mb(p.worker, "\nRss:"),
           memory_mb(p.master, "\nAnonymous:") + memory_mb(p.worker, "\nAnonymous:"));
}

int main(void)
{
    if (!proxy_rig_init(&rig)) {
        printf("skipped: needs root, haproxy and Node.js 26\n");
        return 0;
    }
    measure(1);
    measure(ROUTES);
    proxy_rig_deinit(&rig);
    return 0;
}
