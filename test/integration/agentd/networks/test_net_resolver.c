/* Tests the name server at 127.0.0.11 in a task's network namespace. Needs root. */
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agentd/networks/linux/netns.h"
#include "test/lib/nethosts.h"
#include "test/lib/unit.h"

FILE_NEEDS("root ip busybox");

/* The task's first network is internal, and the service is in its second one. */
static const char networks[] = "network n1 front 10.10.1.0/24 vni=4097\n"
                               "network n2 back 10.10.2.0/24 vni=4098 internal\n"
                               "peer m1 one 192.168.77.1\n"
                               "service s1 web vip n1=10.10.1.2/24\n"
                               "endpoint t1 web.1 s1 m1 UP n2=10.10.2.5/24 n1=10.10.1.5/24\n"
                               "complete";

static struct nethosts h;
static struct nettask *task;
static struct err e;

static void setup(void)
{
    ck_assert(nethosts_begin(&h, 1));
    nethost_start(&h, 1);
    nethosts_apply(&h, networks);
    task = nettask_start(&h);
    ck_assert_int_eq(nettask_attach(&h, 1, task, "t1", "n2=10.10.2.5/24 n1=10.10.1.5/24", &e), 0);
}

static void teardown(void)
{
    nethosts_end(&h);
}

struct child {
    pid_t pid;
    int status;
};

static bool has_ended(void *ctx)
{
    struct child *c = ctx;

    if (c->pid > 0 && waitpid(c->pid, &c->status, WNOHANG) == c->pid)
        c->pid = 0;
    return c->pid == 0;
}

/* Runs a command in a task while the host's loop answers queries. Returns 0 if it succeeded. */
static int run_in(const struct nettask *t, const char *command)
{
    struct child c = { .pid = fork() };

    ck_assert_int_ge(c.pid, 0);
    if (c.pid == 0)
        _exit(netns_sh(t->ns, "%s", command));
    ck_assert(nethosts_until(&h, has_ended, &c));
    return c.status;
}

#define ASK_BY_UDP                                                                                 \
    "busybox nslookup -retry=1 -timeout=50 -type=a web. 127.0.0.11 2>&1 | grep -q 10.10.1.2"
/* Sends the query for "web" and looks for 10.10.1.2 in the answer's bytes. */
#define ASK_BY_TCP                                                                                 \
    "bash -c 'exec 3<>/dev/tcp/127.0.0.11/53 && "                                                  \
    "printf \"\\0\\25ID\\1\\0\\0\\1\\0\\0\\0\\0\\0\\0\\3web\\0\\0\\1\\0\\1\" >&3 && "              \
    "head -c 39 <&3 | od -An -w64 -tx1 | grep -q \"0a 0a 01 02\"'"

/* Binds 0.0.0.0:53 in a task as a name server would, without SO_REUSEADDR. */
static int bind_port_53(const struct nettask *t, int type)
{
    struct sockaddr_in any = { .sin_family = AF_INET, .sin_port = htons(53) };
    int own;

    ck_assert_int_eq(netns_enter(t->ns, &own, &e), 0);
    int fd = socket(AF_INET, type, 0);
    netns_leave(own);
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&any, sizeof(any)), 0);
    ck_assert(type != SOCK_STREAM || listen(fd, 1) == 0);
    return fd;
}

FIXTURE(setup, teardown);

TEST(names_are_answered_at_dockers_address)
{
    char byte;
    int udp = bind_port_53(task, SOCK_DGRAM), tcp = bind_port_53(task, SOCK_STREAM);

    ck_assert_int_eq(netns_sh(task->ns, "echo 1 >/proc/sys/net/ipv4/conf/all/rp_filter"), 0);
    ck_assert_int_eq(run_in(task, ASK_BY_UDP), 0);
    ck_assert_int_eq(run_in(task, ASK_BY_TCP), 0);
    ck_assert_int_lt(recv(udp, &byte, 1, MSG_DONTWAIT), 0);

    ck_assert_int_eq(run_in(task, "bash -c 'echo x >/dev/udp/127.0.0.1/53'"), 0);
    ck_assert_int_eq(recv(udp, &byte, 1, 0), 1);
    ck_assert_int_eq(run_in(task, "bash -c ': </dev/tcp/10.10.1.5/53'"), 0);
    ck_assert_int_eq(close(udp), 0);
    ck_assert_int_eq(close(tcp), 0);
}

static uint64_t repairs(void)
{
    return net_repair_count(h.hosts[0].net);
}

static bool is_repaired(void *ctx)
{
    const uint64_t *before = ctx;

    return repairs() > *before;
}

TEST_LOOP(dockers_address_is_repaired, 0, 2)
{
    static const char *const commands[] = {
        "ip route del 127.0.0.11 table local",
        "echo 0 >/proc/sys/net/ipv4/conf/eth0/route_localnet",
    };
    uint64_t before = repairs();

    ck_assert_int_eq(netns_sh(task->ns, "%s", commands[_i]), 0);
    ck_assert(nethosts_until(&h, is_repaired, &before));
    ck_assert_int_eq(run_in(task, ASK_BY_UDP), 0);
}
