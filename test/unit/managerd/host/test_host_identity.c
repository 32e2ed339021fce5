/* managerd follows the identity files, which agentd may replace at any moment. */
#include "managerd/host/internal.h"

#include <string.h>

#include "managerd/host/swarm.h"
#include "managerd/parts.h"
#include "test/lib/pki.h"
#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

static struct pki cluster;
static char *newest_pem;
static unsigned renewals_left;

static void save_new_certificate(const char *dir)
{
    free(newest_pem);
    newest_pem = pki_node(&cluster, pki_id(2), TLS_ROLE_WORKER);
    ck_assert_int_eq(identity_save(dir, newest_pem, cluster.root_pem, NULL), 0);
}

int real_load(const char *dir, struct identity **ret,
              struct err *e) __asm__("__real_identity_load");
int load_and_renew(const char *dir, struct identity **ret,
                   struct err *e) __asm__("__wrap_identity_load");

int load_and_renew(const char *dir, struct identity **ret, struct err *e)
{
    int rc = real_load(dir, ret, e);

    if (renewals_left > 0) {
        renewals_left--;
        save_new_certificate(dir);
    }
    return rc;
}

static void ignore(void *ctx)
{
    (void)ctx;
}

/* Round 0 reads the identity as a tick does, and round 1 as a join does. */
TEST_LOOP(a_certificate_that_arrives_just_after_a_reading_is_read_too, 0, 2)
{
    static const struct replica_events replica_events = { .on_step_down = ignore };
    static const struct host_events events = { .on_leader = ignore, .on_deactivate = ignore };
    char *dir = tmpdir_new();
    const struct manager_options options = {
        .state_dir = dir, .run_dir = dir, .listen = "", .advertise = ""
    };
    struct err e = { 0 };
    struct host_setup s = { .options = &options, .loop = loop_new(&e), .events = &events };

    s.rpc = rpc_new(s.loop, &e);
    s.replica = replica_new(&(struct replica_options){
        .parts = manager_parts, .loop = s.loop, .state_dir = dir, .events = &replica_events });
    s.peers = peers_create(s.loop, s.rpc, s.replica, NULL, NULL);
    struct host *host = host_new(&s);

    cluster = pki_new(1);
    save_new_certificate(dir);
    renewals_left = 3;
    ck_assert_int_eq(host_start(host, &e), 0);
    if (_i == 1)
        ck_assert_int_eq(swarm_load_identity(host, &e), 0);
    renewals_left = 0;
    ck_assert(strcmp(host_identity(host)->node_pem, newest_pem) != 0);
    host_follow_soon(host);
    ck_assert_int_eq(loop_run_once(s.loop, 0, &e), 0);
    ck_assert(strcmp(host_identity(host)->node_pem, newest_pem) == 0);

    host_stop(host);
    host_free(host);
    peers_destroy(s.peers);
    replica_free(s.replica);
    rpc_free(s.rpc);
    loop_free(s.loop);
    free(TAKE_PTR(newest_pem));
    pki_free(&cluster);
    tmpdir_remove(dir);
}
