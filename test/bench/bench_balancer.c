/* Balancing a network of 1 000 services with 10 backends each: how long until a router has it all,
 * and until it has one change. Goals: 1 s and 5 ms (median; the making of the plan is not in it).
 * And what a comparison with the kernel costs. In a namespace of its own; needs root. With IPVS
 * too, where this kernel has it. Times are processor time of the one thread, with the kernel's work
 * for it, so that neighbours disturb them less. */
#include <fcntl.h>
#include <inttypes.h>
#include <sched.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agentd/networks/overlay/balancer.h"
#include "agentd/networks/linux/netns.h"
#include "common/assert.h"
#include "common/clock.h"

enum { SERVICES = 1000, BACKENDS = 10, CHANGES = 41 };

static struct plan_backend backends[SERVICES][BACKENDS];
static struct plan_service services[SERVICES];
static struct plan_endpoint endpoints[10];
static const struct plan_subnet subnet = { { { IP_V4, { 10, 0, 0, 0 } }, 12 },
                                           { IP_V4, { 10, 0, 0, 1 } } };
static struct net_plan plan = {
    .id = "net", .name = "bench", .subnets = &subnet, .subnet_count = 1
};

static void make_plan(void)
{
    const struct ip base = { IP_V4, { 10, 0, 0, 0 } };

    for (uint32_t i = 0; i < SERVICES; i++) {
        for (uint32_t k = 0; k < BACKENDS; k++) {
            backends[i][k].address = ip_add(&base, 2000 + i * BACKENDS + k);
            backends[i][k].local = i == 0;
        }
        services[i] = (struct plan_service){ "service", "service", ip_add(&base, 100 + i),
                                             backends[i], BACKENDS };
    }
    for (size_t i = 0; i < ARRAY_LEN(endpoints); i++)
        endpoints[i] =
            (struct plan_endpoint){ "task",  "service", backends[0][i].address, { 0 }, -1,
                                    PLAN_UP, false };
    plan.services = services;
    plan.service_count = SERVICES;
    plan.endpoints = endpoints;
    plan.endpoint_count = ARRAY_LEN(endpoints);
}

static int compare(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return x < y ? -1 : x > y;
}

static uint64_t timed_apply(const struct balancer_ops *ops, struct balancer *b)
{
    uint64_t began = clock_thread_ns();
    struct err e = { 0 };

    if (ops->apply(b, &plan, &e) < 0) {
        (void)fprintf(stderr, "%s\n", e.message);
        abort();
    }
    return clock_thread_ns() - began;
}

static uint64_t timed_check(const struct balancer_ops *ops, struct balancer *b, bool repair)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct differences d = { .arena = &a, .repair = repair };
    uint64_t began = clock_thread_ns();

    ASSERT(ops->check(b, &plan, &d, NULL) == 0);
    ASSERT(d.count == 0);
    return clock_thread_ns() - began;
}

static void measure(const struct balancer_ops *ops, struct balancer *b)
{
    uint64_t samples[CHANGES], all, full, quick;

    make_plan();
    all = timed_apply(ops, b);
    for (int i = 0; i < CHANGES; i++) { /* a backend drains, comes back, goes, comes back */
        struct plan_service *s = &services[(i / 4) * 7];

        if ((i & 1) != 0)
            backends[(i / 4) * 7][3].draining = (i & 2) == 0;
        else
            s->backend_count = (i & 2) == 0 ? BACKENDS : BACKENDS - 1;
        samples[i] = timed_apply(ops, b);
    }
    qsort(samples, CHANGES, sizeof(samples[0]), compare);
    full = timed_check(ops, b, false);
    quick = timed_check(ops, b, true);
    (void)printf(
        "%-9s %d services x %d backends programmed in %.0f ms (goal 1000); one change %.2f ms, "
        "worst %.2f (goal 5)\n",
        ops->name, SERVICES, BACKENDS, (double)all / 1e6, (double)samples[CHANGES / 2] / 1e6,
        (double)samples[CHANGES - 1] / 1e6);
    (void)printf("%-9s comparison with the kernel %.0f ms; when nobody changed anything %.2f ms\n",
                 ops->name, (double)full / 1e6, (double)quick / 1e6);
}

static int in_router(void *ctx, struct err *e)
{
    const struct balancer_ops *ops = ctx;
    CLEANUP_CLOSE int ns = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
    const struct balancer_router router = { "net", ns, "/run/netns" };
    struct balancer *b = ops->open(&router, e);

    if (b == NULL)
        return -ERR_IO;
    measure(ops, b);
    ops->close(b, false);
    return 0;
}

int main(void)
{
    const struct balancer_ops *all[] = { &balancer_nft, &balancer_ipvs };
    struct err e = { 0 };
    int rc = 0;

    ASSERT(unshare(CLONE_NEWNS) == 0);
    ASSERT(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0);
    (void)mkdir("/run/netns", 0755);
    ASSERT(mount("none", "/run/netns", "tmpfs", 0, NULL) == 0);
    for (size_t i = 0; i < ARRAY_LEN(all) && rc == 0; i++) {
        if (all[i]->probe(&e) < 0)
            (void)printf("%-9s not here: %s\n", all[i]->name, e.message);
        else
            rc = netns_scratch(in_router, (void *)(uintptr_t)all[i], &e);
    }
    if (rc < 0)
        (void)fprintf(stderr, "%s\n", e.message);
    return rc < 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}
