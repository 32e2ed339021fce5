/* Tests how an agent measures its host, and what the leader keeps of that. */
#include <stdio.h>
#include <stdlib.h>

#include "agentd/session/host_usage.h"
#include "test/lib/dispatcher_rig.h"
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
