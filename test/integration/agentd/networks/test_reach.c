/* Checks what an agent tests for `service why`, and what it reports of real sockets. Each case has
 * a network namespace of its own for the host, and one for a task. It needs root. */
#include "agentd/networks/reach/internal.h"

#include <net/if.h>
#include <netinet/in.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agentd/networks/dns/codec.h"
#include "agentd/networks/linux/dial.h"
#include "agentd/networks/linux/netns.h"
#include "test/lib/networks_text.h"
#include "test/lib/unit.h"

FILE_NEEDS("root ip");

/* The whole subnet is on the task's loopback device, so that the test can serve its addresses. */
#define NETWORK "complete\nnetwork n1 back 10.5.0.0/24\n"
#define WEB "service s1 web vip n1=10.5.0.2/24"
#define TASK "\nendpoint t1 web.1 s1 m1 UP n1=10.5.0.5/24\n"

static struct arena arena;
static struct task_table table;
static struct tables *tables;
static struct reach_options options;
static const char *answer;
static pid_t task_pid;
static int task_ns;

static void enter_new_namespace(void)
{
    struct ifreq lo = { .ifr_name = "lo", .ifr_flags = IFF_UP };

    ck_assert(unshare(CLONE_NEWNET) == 0);
    CLEANUP_CLOSE int fd = socket(AF_INET, SOCK_DGRAM, 0);

    ck_assert_int_eq(ioctl(fd, SIOCSIFFLAGS, &lo), 0);
}

static void add_subnet(void)
{
    const struct sockaddr_in address = { .sin_family = AF_INET,
                                         .sin_addr.s_addr = htonl(0x0a050005) };
    struct ifreq lo = { .ifr_name = "lo:1" };
    CLEANUP_CLOSE int fd = socket(AF_INET, SOCK_DGRAM, 0);

    memcpy(&lo.ifr_addr, &address, sizeof(address));
    ck_assert_int_eq(ioctl(fd, SIOCSIFADDR, &lo), 0);
}

static void on_done(void *ctx, const char *json)
{
    (void)ctx;
    answer = arena_strdup(&arena, json);
    loop_stop(options.loop);
}

static void setup(void)
{
    answer = NULL;
    table = (struct task_table){ 0 };
    arena = (struct arena){ 0 };
    enter_new_namespace();
    add_subnet();
    ck_assert_int_eq(netns_open_own(&task_ns, NULL), 0);
    task_pid = fork();
    if (task_pid == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        (void)execlp("sleep", "sleep", "600", NULL);
        _exit(1);
    }
    ck_assert_int_gt(task_pid, 0);
    enter_new_namespace();
    tables = tables_new();
    options = (struct reach_options){ .loop = loop_new(NULL),
                                      .table = &table,
                                      .tables = tables,
                                      .service_id = networks_id(&arena, "s1"),
                                      .port = 80,
                                      .done = on_done };
}

static void teardown(void)
{
    if (task_pid <= 0)
        return;
    (void)kill(task_pid, SIGKILL);
    (void)waitpid(task_pid, NULL, 0);
    task_pid = 0;
    (void)close(task_ns);
    for (size_t i = 0; i < table.count; i++)
        table.entries[i]->assignment = NULL;
    task_table_deinit(&table);
    tables_free(tables);
    loop_free(options.loop);
    arena_deinit(&arena);
}

static void given(const char *text)
{
    ck_assert(tables_apply(tables, networks_parse(&arena, text)));
}

static struct task_entry *run_task(const char *id, const char *service_id, const char *name)
{
    struct task_entry *en = task_table_add(&table, networks_id(&arena, id));

    en->assignment = ARENA_NEW(&arena, Skep__TaskAssignment);
    skep__task_assignment__init(en->assignment);
    en->assignment->task = ARENA_NEW(&arena, Skep__Task);
    skep__task__init(en->assignment->task);
    en->assignment->spec = ARENA_NEW(&arena, Skep__ServiceSpec);
    skep__service_spec__init(en->assignment->spec);
    en->assignment->task->service_id = networks_id(&arena, service_id);
    en->assignment->service_name = arena_strdup(&arena, name);
    en->task.state = en->task.desired = SKEP__TASK_STATE__TASK_RUNNING;
    en->task.message = "started";
    en->task.container.pid = task_pid;
    return en;
}

/* ---- what is tested ---- */

static void expect_plan(const char *wanted)
{
    struct reach_plan plan;
    const char *text = "";
    char address[IP_CHARS + 1];

    reach_plan_make(&options, &arena, &plan);
    for (const struct reach_target *t = plan.targets; t < plan.targets + plan.count; t++)
        text = arena_printf(&arena, "%s%s>%s:%u*%zu ", text, t->asker != NULL ? t->asker : "",
                            ip_format(&t->to, address), t->port, t->tries);
    text = arena_printf(&arena, "%s%s", text, plan.incomplete ? "..." : "");
    ck_assert_str_eq(text, wanted);
}

FIXTURE(setup, teardown);

TEST(a_task_of_the_service_asks_or_else_a_client)
{
    given(NETWORK WEB TASK "endpoint t0 front.1 s2 m1 UP n1=10.5.0.6/24\n"
                           "endpoint t2 web.2 s1 w1 UP n1=10.5.0.7/24\n"
                           "endpoint t3 web.3 s1 w1 DRAINING n1=10.5.0.8/24\n");
    (void)run_task("t9", "s3", "outsider");
    expect_plan("");
    (void)run_task("t0", "s2", "front");
    expect_plan("front>10.5.0.1:53*1 front>10.5.0.2:80*2 ");
    (void)run_task("t1", "s1", "web");
    expect_plan("web>10.5.0.1:53*1 web>10.5.0.2:80*2 ");
    options.port = 0;
    expect_plan("web>10.5.0.1:53*1 ");
}

TEST(without_a_virtual_address_a_task_is_the_destination)
{
    given(NETWORK "service s1 web dnsrr n1=" TASK);
    (void)run_task("t1", "s1", "web");
    expect_plan("web>10.5.0.1:53*1 web>10.5.0.5:80*1 ");
}

/* A container does not have its task's own address, and cannot reach itself by it. */
TEST(a_replica_is_tested_at_its_own_address)
{
    given(NETWORK "service s1 web dnsrr n1=\n"
                  "endpoint t1 web.1 s1 m1 UP n1=10.5.0.5/24@10.5.0.9/24");
    (void)run_task("t1", "s1", "web");
    expect_plan("web>10.5.0.1:53*1 web>10.5.0.9:80*1 ");
}

TEST(only_ports_that_should_answer_here_are_tested)
{
    Skep__NetworksResponse *r =
        networks_parse(&arena, NETWORK WEB " publish=81:80/tcp/ingress publish=82:80/udp/ingress "
                                           "publish=83:80/tcp/host publish=84:80/tcp/ingress" TASK);

    r->records[1]->service->ports[3]->source = SKEP__SOURCE_POLICY__SOURCE_LOCAL;
    ck_assert(tables_apply(tables, r));
    expect_plan(">127.0.0.1:81*1 ");
    options.ports_closed = true;
    expect_plan("");
}

TEST(the_numbers_of_networks_and_ports_are_limited)
{
    const char *networks = "complete\n", *service = "service s1 web vip";
    const char *task = "endpoint t1 web.1 s1 m1 UP";
    struct reach_plan plan;

    for (int i = 1; i <= 5; i++) {
        networks = arena_printf(&arena, "%snetwork n%d net%d 10.%d.0.0/24\n", networks, i, i, i);
        service = arena_printf(&arena, "%s n%d=10.%d.0.2/24", service, i, i);
        task = arena_printf(&arena, "%s n%d=10.%d.0.5/24", task, i, i);
    }
    given(arena_printf(&arena, "%s%s\n%s\n", networks, service, task));
    (void)run_task("t1", "s1", "web");
    reach_plan_make(&options, &arena, &plan);
    ck_assert_uint_eq(plan.count, (size_t)2 * REACH_NETWORKS_MAX);
    ck_assert(plan.incomplete);
    service = "service s1 web vip n1=10.1.0.2/24";
    for (int i = 1; i <= 9; i++)
        service = arena_printf(&arena, "%s publish=8%d:80/tcp/ingress", service, i);
    given(service);
    reach_plan_make(&options, &arena, &plan);
    ck_assert_uint_eq(plan.count, 2 + REACH_PORTS_MAX);
    ck_assert(plan.incomplete);
}

/* ---- what is reported ---- */

static int serve(int ns, int type, const char *address, uint16_t port)
{
    struct sockaddr_in at = { .sin_family = AF_INET, .sin_port = htons(port) };
    struct ip ip;
    int fd = -1;

    ck_assert_int_eq(ip_parse(address, &ip, NULL), 0);
    at.sin_addr.s_addr = htonl(ip_number(&ip));
    ck_assert_int_eq(dial_socket(ns, type, &fd, NULL), 0);
    ck_assert_int_eq(bind(fd, (const struct sockaddr *)&at, sizeof(at)), 0);
    ck_assert(type != SOCK_STREAM || listen(fd, 8) == 0);
    return fd;
}

static void expect_answer(const char *text)
{
    if (answer == NULL) {
        struct reach *r = reach_start(&options);

        ck_assert_ptr_null(answer);
        ck_assert_int_eq(loop_run(options.loop, NULL), 0);
        reach_free(r);
    }
    ck_assert_msg(strstr(answer, text) != NULL, "wanted %s in %s", text, answer);
}

static const struct name_case {
    int rcode; /* -1: the server is silent */
    const char *address, *result;
} name_cases[] = {
    { DNS_NOERROR, "10.5.0.2", "0,\"Error\":\"\"" },
    { DNS_NOERROR, "10.5.0.9", "1,\"Error\":\"the answer has the wrong address 10.5.0.9" },
    { DNS_NOERROR, NULL, "1,\"Error\":\"the answer has no address" },
    { DNS_REFUSED, NULL, "1,\"Error\":\"the name is unknown" },
    { DNS_SERVFAIL, NULL, "1,\"Error\":\"the server has failed" },
    { -1, NULL, "1,\"Error\":\"no answer" },
};

static void on_query(void *ctx, int fd, uint32_t events)
{
    const struct name_case *c = ctx;
    uint8_t message[DNS_UDP_BYTES_MIN];
    struct sockaddr_in from = { 0 };
    socklen_t from_size = sizeof(from);
    ssize_t got = recvfrom(fd, message, sizeof(message), 0, (struct sockaddr *)&from, &from_size);
    struct dns_builder b;
    struct dns_query q;
    struct ip ip;

    (void)events;
    ck_assert_int_eq(dns_decode_query(message, (size_t)got, &q), DNS_NOERROR);
    ck_assert_str_eq(q.name, "web");
    ck_assert_msg(!q.recursion_desired, "the query must not leave the cluster");
    if (c->rcode < 0)
        return;
    dns_build(&b, message, sizeof(message), &q);
    ck_assert(c->address == NULL ||
              (ip_parse(c->address, &ip, NULL) == 0 && dns_build_address(&b, 1, &ip)));
    size_t size = dns_build_end(&b, (enum dns_rcode)c->rcode, true, false);

    /* A message that is cut off comes first, and must be ignored. */
    ck_assert_int_gt(sendto(fd, message, size - 1, 0, (struct sockaddr *)&from, from_size), 0);
    ck_assert_int_gt(sendto(fd, message, size, 0, (struct sockaddr *)&from, from_size), 0);
}

TEST_LOOP(the_name_is_looked_up_in_the_task, 0, ARRAY_LEN(name_cases))
{
    CLEANUP_CLOSE int server = serve(task_ns, SOCK_DGRAM, "10.5.0.1", 53);
    struct name_case c = name_cases[_i];

    given(NETWORK WEB TASK);
    (void)run_task("t1", "s1", "web");
    options.port = 0;
    ck_assert_int_eq(loop_watch_fd(options.loop, server, EPOLLIN, on_query, &c), 0);
    expect_answer(arena_printf(&arena, "\"Tried\":1,\"Failed\":%s", c.result));
    loop_unwatch_fd(options.loop, server);
}

TEST(a_task_of_a_compose_project_finds_its_own_address)
{
    CLEANUP_CLOSE int server = serve(task_ns, SOCK_DGRAM, "10.5.0.1", 53);
    struct name_case c = { .rcode = DNS_NOERROR, .address = "10.5.0.5" };

    given(NETWORK WEB "\nendpoint t1 web.1 s1 m1 UP n1=10.5.0.5/24 finds_itself\n");
    (void)run_task("t1", "s1", "web");
    options.port = 0;
    ck_assert_int_eq(loop_watch_fd(options.loop, server, EPOLLIN, on_query, &c), 0);
    expect_answer("\"Tried\":1,\"Failed\":0");
    loop_unwatch_fd(options.loop, server);
}

/* Each name server of such a task answers from its first network that has the service. */
static const struct {
    const char *asker, *address, *result;
} first_network_cases[] = {
    { "1", "10.4.0.5", "\"Tried\":1,\"Failed\":0" },
    { "2", "10.4.0.2", "\"Tried\":1,\"Failed\":0" },
    { "1", "10.4.0.9", "wrong address 10.4.0.9" },
};

TEST_LOOP(a_project_finds_the_address_in_its_first_network, 0, ARRAY_LEN(first_network_cases))
{
    CLEANUP_CLOSE int server = serve(task_ns, SOCK_DGRAM, "10.5.0.1", 53);
    struct name_case c = { .rcode = DNS_NOERROR, .address = first_network_cases[_i].address };
    const char *asker = first_network_cases[_i].asker;

    given(arena_printf(&arena,
                       NETWORK "network n0 own 10.4.0.0/24\n" WEB " n0=10.4.0.2/24\n"
                               "endpoint t0 web.2 s1 w1 UP n0=10.4.0.6/24 n1=10.5.0.6/24\n"
                               "endpoint t1 x.1 s%s m1 UP n0=10.4.0.5/24 n1=10.5.0.5/24 "
                               "finds_itself\n",
                       asker));
    (void)run_task("t1", arena_printf(&arena, "s%s", asker), "x");
    options.port = 0;
    ck_assert_int_eq(loop_watch_fd(options.loop, server, EPOLLIN, on_query, &c), 0);
    expect_answer(first_network_cases[_i].result);
    loop_unwatch_fd(options.loop, server);
}

static void expect_one_empty_connection(int server)
{
    CLEANUP_CLOSE int fd = accept(server, NULL, NULL);
    char byte = 0;

    ck_assert_int_eq(recv(fd, &byte, 1, 0), 0);
    ck_assert_int_eq(accept(server, NULL, NULL), -1);
}

TEST(connections_are_made_and_carry_no_data)
{
    CLEANUP_CLOSE int vip = serve(task_ns, SOCK_STREAM, "10.5.0.2", 80);
    CLEANUP_CLOSE int published = serve(-1, SOCK_STREAM, "127.0.0.1", 81);

    given(NETWORK WEB " publish=81:80/tcp/ingress publish=82:80/tcp/ingress" TASK);
    (void)run_task("t1", "s1", "web");
    expect_answer("\"Port\":80,\"Network\":\"back\",\"From\":\"web\",\"Tried\":1,\"Failed\":0");
    expect_answer("\"Port\":81,\"Tried\":1,\"Failed\":0");
    expect_answer("\"Port\":82,\"Tried\":1,\"Failed\":1,\"Error\":\"connection refused\"");
    expect_one_empty_connection(vip);
    expect_one_empty_connection(published);
}

/* These namespaces have no device but lo, so nothing could leave them. */
TEST(an_address_that_the_host_lacks_is_not_contacted)
{
    given(NETWORK WEB " publish=81:80/tcp/ingress/192.0.2.1" TASK);
    expect_answer("\"Results\":[]");
}

TEST(a_process_outside_the_task_is_not_used)
{
    given(NETWORK WEB TASK);
    run_task("t1", "s1", "web")->task.container.pid = getpid();
    expect_answer("\"Tried\":0,\"Failed\":0,\"Error\":\"the task's network namespace cannot");
}

TEST(a_namespace_without_the_address_is_not_used)
{
    given("complete\nnetwork n1 back 192.0.2.0/24\nservice s1 web vip n1=192.0.2.2/24\n"
          "endpoint t1 web.1 s1 m1 UP n1=192.0.2.5/24\n");
    (void)run_task("t1", "s1", "web");
    expect_answer("\"Tried\":0,\"Failed\":0,\"Error\":\"the task does not have its address");
}

static int sum_of_free_descriptors(void)
{
    int fds[8], sum = 0;

    for (size_t i = 0; i < ARRAY_LEN(fds); i++) {
        fds[i] = dup(task_ns);
        ck_assert_int_ge(fds[i], 0);
        sum += fds[i];
    }
    for (size_t i = 0; i < ARRAY_LEN(fds); i++)
        (void)close(fds[i]);
    return sum;
}

TEST(a_test_that_is_ended_leaves_nothing)
{
    int free_sum = sum_of_free_descriptors();

    given(NETWORK WEB " publish=81:80/tcp/ingress" TASK);
    (void)run_task("t1", "s1", "web");
    reach_free(reach_start(&options));
    ck_assert_int_eq(loop_run_once(options.loop, 10, NULL), 0);
    ck_assert_ptr_null(answer);
    ck_assert_int_eq(sum_of_free_descriptors(), free_sum);
}
