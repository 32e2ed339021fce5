/* Tests how an agent measures its host, and what the leader keeps of that. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "agentd/session/host_usage.h"
#include "managerd/https/core/proxy_version.h"
#include "test/lib/dispatcher_rig.h"
#include "test/lib/spec_text.h"
#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

#define SOME_ID "abcdefghijklmnopqrstuvwxy"

static void write_proc(const char *proc, const char *name, const char *text)
{
    CLEANUP_FREE char *path = xasprintf("%s/%s", proc, name);
    FILE *f = fopen(path, "we");

    ck_assert_ptr_nonnull(f);
    ck_assert_int_ge(fputs(text, f), 0);
    ck_assert_int_eq(fclose(f), 0);
}

/* Each follows the sample "cpu  100 0 100 700 100 0 0 0". -1: the usage is not known. */
static const struct {
    const char *stat;
    int cpu_ppm;
} second_samples[] = {
    { "cpu  110 5 105 755 120 1 2 2 10 0\ncpu0 1 1 1 1 1 1 1 1\n", 250000 },
    { "cpu  200 0 100 700 90 0 0 0\n", 1000000 },
    { "cpu  100 0 100 700 100 0 0 0\n", -1 },
    { "cpu  1 0 1 7000 1 0 0 0\n", -1 },
    { "cpu  200 0\n", -1 },
    { "", -1 },
};

TEST_LOOP(usage_is_the_difference_of_two_samples, 0, ARRAY_LEN(second_samples))
{
    char *proc = tmpdir_new_in_memory();
    struct host_usage u = { 0 };

    write_proc(proc, "meminfo", "MemTotal:   1000 kB\nMemFree:  100 kB\nMemAvailable:   600 kB\n");
    write_proc(proc, "stat", "cpu  100 0 100 700 100 0 0 0\n");
    ck_assert_ptr_null(host_usage_get(&u, proc, 0));
    write_proc(proc, "stat", second_samples[_i].stat);
    ck_assert_ptr_null(host_usage_get(&u, proc, HOST_USAGE_INTERVAL_MS - 1));
    const Skep__HostUsage *usage = host_usage_get(&u, proc, HOST_USAGE_INTERVAL_MS);

    ck_assert_int_eq(usage != NULL ? (int)usage->cpu_ppm : -1, second_samples[_i].cpu_ppm);
    ck_assert(usage == NULL || usage->memory_bytes == UINT64_C(400) * 1024);
    tmpdir_remove(proc);
}

/* Returns whether memory is short after so many minutes with so many of 4000 MiB available. */
static bool is_short_after(struct host_usage *u, const char *proc, unsigned minutes, unsigned mib)
{
    static uint64_t now_ms;
    CLEANUP_FREE char *memory = xasprintf("MemTotal: 4096000 kB\nMemAvailable: %u kB\n", mib << 10);
    const Skep__HostUsage *usage = NULL;

    write_proc(proc, "meminfo", memory);
    for (unsigned i = 0; i < minutes * 12; i++) {
        CLEANUP_FREE char *stat = xasprintf("cpu  %" PRIu64 " 0 0 0 0 0 0 0\n", now_ms += 5000);

        write_proc(proc, "stat", stat);
        usage = host_usage_get(u, proc, now_ms);
    }
    ck_assert_ptr_nonnull(usage);
    ck_assert_uint_eq(usage->memory_available_bytes, (uint64_t)mib << 20);
    return usage->memory_short;
}

TEST(memory_is_short_only_after_longer_than_a_build)
{
    char *proc = tmpdir_new_in_memory();
    struct host_usage u = {};

    ck_assert(!is_short_after(&u, proc, 60, 450));
    for (int build = 0; build < 3; build++) {
        ck_assert(!is_short_after(&u, proc, 25, 20));
        ck_assert(!is_short_after(&u, proc, 10, 2000));
    }
    ck_assert(is_short_after(&u, proc, 31, 350));
    ck_assert(is_short_after(&u, proc, 2, 2000)); /* as after a kill, before it grows again */
    ck_assert(is_short_after(&u, proc, 1, 350));
    ck_assert(!is_short_after(&u, proc, 5, 2000));
    tmpdir_remove(proc);
}

TEST(the_cache_of_zfs_counts_as_available)
{
    static const char *const folders[] = { "spl", "spl/kstat", "spl/kstat/zfs" };
    char *proc = tmpdir_new_in_memory();
    CLEANUP_FREE char *arc =
        xasprintf("%2500s\nc_min    4    1024\nsize     4    1049600\ndata_size 4    7\n", "");
    struct host_usage u = {};

    for (size_t i = 0; i < ARRAY_LEN(folders); i++) {
        CLEANUP_FREE char *path = xasprintf("%s/%s", proc, folders[i]);

        ck_assert_int_eq(mkdir(path, 0700), 0);
    }
    write_proc(proc, "spl/kstat/zfs/arcstats", arc);
    write_proc(proc, "meminfo", "MemTotal: 2000 kB\nMemAvailable: 6 kB\n");
    write_proc(proc, "stat", "cpu  1 0 0 0 0 0 0 0\n");
    (void)host_usage_get(&u, proc, 0);
    write_proc(proc, "stat", "cpu  2 0 0 0 0 0 0 0\n");
    ck_assert_uint_eq(host_usage_get(&u, proc, 5000)->memory_available_bytes, 1030 << 10);
    tmpdir_remove(proc);
}

static void send_health(struct dispatcher_rig *r, struct net_agent *a, Skep__NodeHealth *health)
{
    const struct core_env env = { .store = r->core.f.s,
                                  .now_ms = r->core.now_ms,
                                  .prng = &r->core.f.prng };
    const struct dispatcher_call c = { .env = &env, .node_id = a->node_id, .address = "10.1.1.1" };
    Skep__HeartbeatRequest req = SKEP__HEARTBEAT_REQUEST__INIT;
    uint32_t beat_ms = 0;
    struct err e = { 0 };

    req.session_id = a->session;
    req.health = health;
    ck_assert_int_eq(dispatcher_beat(r->d, &c, &req, &beat_ms, &e), 0);
}

TEST(the_leader_keeps_a_bounded_report_and_stores_nothing)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    Skep__ClusterHealthResponse all = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    Skep__NodeHealth sent = SKEP__NODE_HEALTH__INIT;
    Skep__HostUsage usage = SKEP__HOST_USAGE__INIT;
    Skep__SilentPath good = SKEP__SILENT_PATH__INIT, bad = good, *paths[100];
    Skep__HostDisk disk = SKEP__HOST_DISK__INIT;
    Skep__TaskFault fault = SKEP__TASK_FAULT__INIT, *faults[100];
    struct dispatcher_rig r;

    fault.task_id = (char *)SOME_ID;
    for (size_t i = 0; i < ARRAY_LEN(faults); i++)
        faults[i] = &fault;
    disk.size_bytes = 10;
    disk.free_bytes = 11;
    sent.disk = &disk;
    sent.tasks_checked = true;
    sent.task_faults = faults;
    sent.n_task_faults = ARRAY_LEN(faults);
    sent.task_faults_omitted = 1;
    good.network_id = good.node_id = bad.node_id = (char *)SOME_ID;
    bad.network_id = (char *)SOME_ID SOME_ID;
    for (size_t i = 0; i < ARRAY_LEN(paths); i++)
        paths[i] = i == 0 ? &bad : &good;
    usage.cpu_ppm = UINT32_MAX;
    usage.memory_bytes = 7;
    sent.node_id = (char *)"another";
    sent.usage = &usage;
    sent.silent_paths = paths;
    sent.n_silent_paths = ARRAY_LEN(paths);
    dispatcher_rig_init(&r);
    dispatcher_rig_node(&r, "n1", 1);
    struct net_agent *agent = dispatcher_rig_agent(&r, "n1");
    uint64_t version = store_version(r.core.f.s);

    send_health(&r, agent, &sent);
    (void)core_rig_run(&r.core);
    ck_assert_uint_eq(store_version(r.core.f.s), version);
    dispatcher_health(r.d, &arena, &all);
    ck_assert_uint_eq(all.n_nodes, 1);
    ck_assert_str_eq(all.nodes[0]->node_id, "n1");
    ck_assert_uint_eq(all.nodes[0]->usage->cpu_ppm, 1000000);
    ck_assert_uint_eq(all.nodes[0]->usage->memory_bytes, 7);
    ck_assert_uint_eq(all.nodes[0]->n_silent_paths, DISPATCHER_NODE_FINDINGS_MAX - 1);
    ck_assert_uint_eq(all.nodes[0]->disk->free_bytes, 10);
    ck_assert(all.nodes[0]->tasks_checked);
    ck_assert_uint_eq(all.nodes[0]->n_task_faults, DISPATCHER_NODE_FINDINGS_MAX);
    ck_assert_uint_eq(all.nodes[0]->task_faults_omitted, 101 - DISPATCHER_NODE_FINDINGS_MAX);
    ck_assert_str_eq(all.nodes[0]->task_faults[0]->task_id, SOME_ID);

    send_health(&r, agent, NULL); /* as an older agent does */
    dispatcher_health(r.d, &arena, &all);
    ck_assert_ptr_null(all.nodes[0]->usage);
    ck_assert(!all.nodes[0]->tasks_checked);
    ck_assert_uint_eq(all.nodes[0]->n_silent_paths, 0);
    send_health(&r, agent, &sent);
    dispatcher_rig_deinit(&r);
}

TEST(the_leader_keeps_the_symptoms_of_a_check_within_bounds)
{
    struct dispatcher_rig r;
    Skep__NodeHealth sent = SKEP__NODE_HEALTH__INIT;
    Skep__HostCheck check = SKEP__HOST_CHECK__INIT;
    Skep__Symptom symptom = SKEP__SYMPTOM__INIT, *many[100];

    symptom.port = 443;
    for (size_t i = 0; i < ARRAY_LEN(many); i++)
        many[i] = &symptom;
    check.symptom = &symptom;
    check.excused = many;
    check.n_excused = ARRAY_LEN(many);
    sent.checks = (Skep__HostCheck *[]){ &check };
    sent.n_checks = 1;
    dispatcher_rig_init(&r);
    dispatcher_rig_node(&r, "n1", 1);
    send_health(&r, dispatcher_rig_agent(&r, "n1"), &sent);
    symptom.port = 0;
    const Skep__HostCheck *kept = dispatcher_heartbeat(r.d, "n1", &(uint64_t){ 0 })->checks[0];

    ck_assert_uint_eq(kept->symptom->port, 443);
    ck_assert_uint_eq(kept->n_excused, 16);
    ck_assert_uint_eq(kept->excused[15]->port, 443);
    dispatcher_rig_deinit(&r);
}

static void send_usage(struct dispatcher_rig *r, struct net_agent *a, uint64_t seconds,
                       uint64_t bytes)
{
    Skep__NodeHealth sent = SKEP__NODE_HEALTH__INIT;
    Skep__ServiceUsage u = SKEP__SERVICE_USAGE__INIT;

    u.service_id = (char *)SOME_ID;
    u.cpu_us = seconds * 1000000;
    u.memory_bytes = bytes;
    sent.services = (Skep__ServiceUsage *[]){ &u, &u }; /* the repetition must not count */
    sent.n_services = 2;
    send_health(r, a, &sent);
}

static void usage_is(struct dispatcher_rig *r, int seconds, int bytes)
{
    ck_assert_int_eq((int)dispatcher_cpu_seconds(r->d, SOME_ID), seconds);
    ck_assert_int_eq((int)dispatcher_memory_bytes(r->d, r->core.f.s, SOME_ID), bytes);
}

static void start_two_nodes(struct dispatcher_rig *r)
{
    const char *const tasks[] = { SOME_ID, "t2", "t3" };

    dispatcher_rig_init(r);
    dispatcher_rig_node(r, "n1", 1);
    dispatcher_rig_node(r, "n2", 2);
    dispatcher_rig_service(r, SOME_ID, "", false);
    for (size_t i = 0; i < ARRAY_LEN(tasks); i++) {
        dispatcher_rig_task(r, tasks[i], SOME_ID, i < 2 ? "n1" : "n2", "");
        dispatcher_rig_task_state(r, tasks[i], SKEP__TASK_STATE__TASK_RUNNING);
    }
}

TEST(processor_time_neither_falls_nor_jumps_and_memory_is_whole_or_absent)
{
    struct dispatcher_rig r;

    start_two_nodes(&r);
    struct net_agent *one = dispatcher_rig_agent(&r, "n1"), *two = dispatcher_rig_agent(&r, "n2");

    usage_is(&r, -1, 0);
    send_usage(&r, one, 500, 10);
    usage_is(&r, 0, 0);
    send_usage(&r, two, 700, 20);
    send_usage(&r, two, 703, 20);
    send_usage(&r, one, 501, 10);
    usage_is(&r, 4, 30);
    one = dispatcher_rig_agent(&r, "n1");
    usage_is(&r, 4, 0);
    send_usage(&r, one, 900, 10);
    send_usage(&r, one, 1, 10);
    dispatcher_rig_node_state(&r, "n2", SKEP__NODE_STATE__NODE_DOWN);
    usage_is(&r, 4, 10);
    dispatcher_rig_new_leader(&r);
    one = dispatcher_rig_agent(&r, "n1");
    send_usage(&r, one, 50, 10);
    usage_is(&r, 0, 10);
    core_rig_remove(&r.core, SKEP__KIND__KIND_SERVICE, SOME_ID);
    send_usage(&r, one, 60, 10);
    usage_is(&r, -1, 0);
    dispatcher_rig_deinit(&r);
}

static const Skep__NodeHealth *heartbeat_of(void *ctx, const char *id, uint64_t *ret_ms)
{
    return dispatcher_heartbeat(ctx, id, ret_ms);
}

static const char *advice_on(struct arena *a, struct dispatcher_rig *r, struct net_agent *agent,
                             const char *version)
{
    const struct core_env env = { .store = r->core.f.s,
                                  .heartbeat = heartbeat_of,
                                  .dispatcher_ctx = r->d };
    Skep__NodeHealth sent = SKEP__NODE_HEALTH__INIT;

    sent.proxy = MESSAGE_NEW(a, proxy_health);
    sent.proxy->version = (char *)version;
    send_health(r, agent, &sent);
    return proxy_version_advice(a, &env);
}

TEST(the_leader_warns_of_an_haproxy_that_loses_answers)
{
    static const char *const right[] = {
        "", "2.6.12-1+deb12u4", "2.8.15", "2.8.16-0ubuntu0.24.04.1", "3.0.11-1", "3.2.0", "3.10.1"
    };
    static const char *const faulty[] = { "2.8.0", "2.8.14", "2.9.0", "3.0.8", "2.8.5-1ubuntu3" };
    CLEANUP_ARENA struct arena a = { 0 };
    struct dispatcher_rig r;

    start_two_nodes(&r);
    struct net_agent *first = dispatcher_rig_agent(&r, "n1");
    struct net_agent *second = dispatcher_rig_agent(&r, "n2");

    for (size_t i = 0; i < ARRAY_LEN(right); i++)
        ck_assert_ptr_null(advice_on(&a, &r, first, right[i]));
    for (size_t i = 0; i < ARRAY_LEN(faulty); i++) {
        const char *advice = advice_on(&a, &r, first, faulty[i]);

        ck_assert(advice != NULL && strstr(advice, faulty[i]) != NULL);
    }
    ck_assert_ptr_nonnull(strstr(advice_on(&a, &r, second, "2.8.5"), "one of 2 such nodes"));
    dispatcher_rig_deinit(&r);
}

TEST(kills_are_bounded_and_of_the_nodes_own_tasks_and_stay_on_the_leader)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__ClusterHealthResponse all = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    Skep__NodeHealth sent = SKEP__NODE_HEALTH__INIT;
    struct dispatcher_rig r;
    uint64_t heard_ms;

    start_two_nodes(&r);
    spec_set_all(&sent.base, &a, "unbounded_logs=3 services[0].service_id=" SOME_ID);
    for (uint32_t i = 0; i < 100; i++) {
        Skep__MemoryKill *k = MESSAGE_NEW(&a, memory_kill);

        k->service_id = (char *)SOME_ID;
        k->task_id = (char *)(i == 1 ? "no id" : SOME_ID);
        k->age_ms = i == 2 ? UINT64_MAX : 0;
        k->count = i;
        LIST_ADD(&a, sent.n_memory_kills, sent.memory_kills, k);
    }
    send_health(&r, dispatcher_rig_agent(&r, "n1"), &sent);
    send_health(&r, dispatcher_rig_agent(&r, "n2"), &sent);
    ck_assert_uint_eq(dispatcher_heartbeat(r.d, "n1", &heard_ms)->n_memory_kills, 61);
    ck_assert_uint_eq(dispatcher_heartbeat(r.d, "n2", &heard_ms)->n_memory_kills, 0);
    dispatcher_health(r.d, &a, &all);
    ck_assert_uint_eq(all.nodes[0]->n_memory_kills + all.nodes[0]->n_services, 0);
    ck_assert_uint_eq(all.nodes[0]->unbounded_logs, 3);
    dispatcher_rig_deinit(&r);
}
