/* A node that is removed from its cluster stops its tasks, and only its managers can cause that. */
#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "test/lib/agent_rig.h"
#include "test/lib/pki.h"
#include "test/lib/unit.h"

enum { RUNNING = SKEP__TASK_STATE__TASK_RUNNING, ATTEMPTS = 3 };

static unsigned attempts; /* of the agent, at what has taken the manager's port */

static void setup(void)
{
    rig_start();
    attempts = 0;
    assign_task(1);
    assign_task(2);
    UNTIL(state(1) == RUNNING && state(2) == RUNNING);
}

static bool knows_it(void)
{
    char status[256];

    agent_describe(agent, status, sizeof(status));
    return strstr(status, "was removed from the cluster") != NULL;
}

FIXTURE(setup, rig_teardown);

TEST(removed_while_connected)
{
    fake_manager_remove_node(manager);
    UNTIL(fake_engine_existing(fake) == 0);
    ck_assert(knows_it());
}

TEST(removed_while_cut_off)
{
    fake_manager_down(manager);
    fake_manager_remove_node(manager);
    fake_manager_up(manager);
    UNTIL(fake_engine_existing(fake) == 0);
    ck_assert(knows_it());
}

TEST(removed_while_the_agent_is_down)
{
    agent_crash();
    fake_manager_remove_node(manager);
    agent_start();
    UNTIL(fake_engine_existing(fake) == 0);
    ck_assert(knows_it());
}

static void assert_unmoved(void)
{
    ck_assert(!knows_it());
    ck_assert(container(1)->running && container(2)->running);
}

/* Answers one connection with TLS's alert "certificate revoked". Returns the attempts so far. */
static unsigned send_alert(int listener)
{
    static const uint8_t alert[] = { 21, 3, 3, 0, 2, 2, 44 };
    int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);

    if (fd < 0)
        return attempts;
    ck_assert_int_eq(send(fd, alert, sizeof(alert), MSG_NOSIGNAL), sizeof(alert));
    return ++attempts; /* fd stays open: a reset could overtake the alert */
}

static bool binds(int fd, const struct sockaddr_in *address)
{
    return bind(fd, (const struct sockaddr *)address, sizeof(*address)) == 0 && listen(fd, 8) == 0;
}

/* An alert during the handshake is not authenticated. */
TEST(an_alert_stops_nothing)
{
    const struct sockaddr_in address = { .sin_family = AF_INET,
                                         .sin_port = htons((uint16_t)fake_manager_port(manager)),
                                         .sin_addr = { htonl(INADDR_LOOPBACK) } };
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), on = 1;

    ck_assert_int_ge(fd, 0);
    ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)), 0);
    fake_manager_down(manager);
    ck_assert(binds(fd, &address));
    UNTIL(send_alert(fd) >= ATTEMPTS || knows_it());
    assert_unmoved();
    ck_assert_int_eq(close(fd), 0);
}

static void say_removed(void *ctx, struct rpc_call *call, const struct rpc_peer *peer,
                        const Skep__Request *req)
{
    CLEANUP_FREE char *text = xasprintf(TLS_REMOVED_FORMAT, fake_manager_node_id(manager));

    (void)ctx, (void)peer, (void)req;
    rpc_reply_error(call, ERR_UNAUTHENTICATED, text);
}

static void count_attempt(void *ctx, const char *address, const struct err *why)
{
    (void)ctx, (void)address, (void)why;
    attempts++;
}

TEST(a_manager_of_another_cluster_stops_nothing)
{
    struct pki other = pki_new(8);
    CLEANUP_FREE char *pem = pki_node(&other, pki_id(9), TLS_ROLE_MANAGER);
    CLEANUP_FREE char *url = xasprintf("tls+tcp://127.0.0.1:%u", fake_manager_port(manager));
    struct tls_context_options o = { .check = TLS_CHECK_SERVER, /* takes every client */
                                     .root_ca_pem = other.root_pem,
                                     .node_pem = pem };
    struct tls_context *tls = tls_context_new(&o, NULL);
    struct rpc_listen_options listen = {
        .url = url, .tls = tls, .handler = say_removed, .refused = count_attempt
    };

    fake_manager_down(manager);
    struct rpc_server *server = rpc_listen(rpc, &listen, NULL);

    ck_assert_ptr_nonnull(server);
    UNTIL(attempts >= ATTEMPTS || knows_it());
    assert_unmoved();
    rpc_server_free(server);
    tls_context_free(tls);
    pki_free(&other);
}
