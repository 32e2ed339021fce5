/* ctl/client/client_rpc: calls to a real socket, behind which a process of its own answers. */
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/loop.h"
#include "common/rpc/rpc.h"
#include "ctl/client/client.h"
#include "test/lib/unit.h"

enum { TIMEOUT_MS = 200 };

static void answer(void *ctx, struct rpc_call *call, const struct rpc_peer *peer,
                   const Skep__Request *req)
{
    (void)ctx;
    (void)peer;
    (void)req;
    rpc_reply(call, NULL);
}

static void serve(const char *path)
{
    CLEANUP_FREE char *url = xasprintf("ipc://%s", path);
    struct rpc_listen_options o = { .url = url, .handler = answer };
    struct loop *l = loop_new(NULL);
    struct rpc *rpc = rpc_new(l, NULL);

    (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* also when a check fails */
    _exit(rpc_listen(rpc, &o, NULL) == NULL || loop_run(l, NULL) < 0);
}

/* ctl asks a person or an engine between two calls, and that takes longer than a call may. */
TEST(time_between_calls_is_not_of_the_next_one)
{
    char dir[] = "/tmp/test_ctl_client_rpc.XXXXXX";
    struct client_request r = { .method = SKEP__METHOD__METHOD_INFO };
    struct err e = { 0 };

    ck_assert_ptr_nonnull(mkdtemp(dir));
    CLEANUP_FREE char *path = xasprintf("%s/sock", dir);
    CLEANUP_FREE char *host = xasprintf("unix://%s", path);
    pid_t pid = fork();

    if (pid == 0)
        serve(path);

    struct client_options o = { .host = host, .timeout_ns = TIMEOUT_MS * 1000000LL };
    struct client *c;

    for (int i = 0; (c = client_open(&o, &e)) == NULL && i < 1000; i++)
        (void)usleep(10000); /* until it listens */
    CLEANUP_ARENA struct arena a = { 0 };

    ck_assert_msg(c != NULL, "%s", e.message);
    for (int i = 0; i < 2; i++) {
        (void)usleep((TIMEOUT_MS + 100) * 1000);
        ck_assert_msg(client_call(c, &r, &a, NULL, &e) == 0, "call %d: %s", i, e.message);
    }
    client_close(c);
    (void)kill(pid, SIGKILL);
    ck_assert_int_eq(waitpid(pid, NULL, 0), pid);
    ck_assert_int_eq(unlink(path) | rmdir(dir), 0);
}
