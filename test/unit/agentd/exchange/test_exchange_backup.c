/* Checks that a host's engine-calls setting limits backups and restores. This file plays the
 * manager. The engine answers every call with an error. */
#include "agentd/exchange/internal.h"

#include <stdlib.h>
#include <string.h>

#include "common/log.h"
#include "test/lib/fake_engine.h"
#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

/* ---- the manager, in place of common/rpc/rpc_client.c ---- */

struct rpc_client {
    rpc_done_fn *read_done;
    void *read_ctx;
    uint32_t code; /* with which the agent has closed the exchange */
    char reason[ERR_MESSAGE_BYTES_MAX];
};

int rpc_call_start(struct rpc_client *c, const struct rpc_request *r, rpc_done_fn *done, void *ctx,
                   struct err *e)
{
    (void)e;
    if (r->method == SKEP__METHOD__METHOD_EXCHANGE_READ) {
        c->read_done = done;
        c->read_ctx = ctx;
        return 0;
    }
    ck_assert_int_eq(r->method, SKEP__METHOD__METHOD_EXCHANGE_CLOSE);
    const Skep__ExchangeCloseRequest *m = (const Skep__ExchangeCloseRequest *)r->body;

    c->code = m->code;
    (void)snprintf(c->reason, sizeof(c->reason), "%s", m->reason);
    return 0;
}

/* ---- the tests ---- */

static const struct {
    enum engine_calls setting;
    bool restore;
    const char *refusal; /* NULL: the call reaches the engine */
} calls[] = {
    { ENGINE_CALLS_NONE, false, "would need \"engine-calls exec\", and has \"none\"" },
    { ENGINE_CALLS_READ, false, "would need \"engine-calls exec\", and has \"read\"" },
    { ENGINE_CALLS_EXEC, false, NULL },
    { ENGINE_CALLS_ALL, false, NULL },
    { ENGINE_CALLS_NONE, true, "would need \"engine-calls all\", and has \"none\"" },
    { ENGINE_CALLS_EXEC, true, "would need \"engine-calls all\", and has \"exec\"" },
    { ENGINE_CALLS_CONTAINERS, true, "would need \"engine-calls all\", and has \"containers\"" },
    { ENGINE_CALLS_ALL, true, NULL },
};

static void on_done(void *ctx)
{
    *(bool *)ctx = true;
}

static void run_call(struct exchange *x, struct rpc_client *manager, bool restore)
{
    Skep__ExchangeArchive archive = SKEP__EXCHANGE_ARCHIVE__INIT;
    Skep__ExchangeRequest request = SKEP__EXCHANGE_REQUEST__INIT;
    Skep__ExchangeOffer offer = SKEP__EXCHANGE_OFFER__INIT;
    struct err e = { 0 };
    bool done = false;

    archive.volume = (char *)"db";
    archive.restore = restore;
    request.archive = &archive;
    offer.request = &request;
    offer.exchange_id = (char *)"exchange00000000000000001";
    (void)exchange_backup_start(&(struct exchange_call_options){
        .x = x, .client = manager, .offer = &offer, .done = on_done, .ctx = &done });
    while (!done)
        ck_assert_int_eq(loop_run_once(x->ag->loop, 10, &e), 0);
    manager->read_done(manager->read_ctx, err_set(&e, ERR_CANCELED, "closed"), NULL, &e);
}

TEST_LOOP(the_hosts_setting_limits_backup_and_restore, 0, ARRAY_LEN(calls))
{
    NEEDS("/usr/bin/rsync");
    char *dir = tmpdir_new();
    CLEANUP_FREE char *socket = xasprintf("%s/engine", dir);
    struct err e = { 0 };
    struct loop *loop = loop_new(&e);
    struct fake_engine *engine = fake_engine_new(loop, socket);
    const struct volumes_options o = {
        .loop = loop, .pauses = pauses_new(dir), .engine_socket = socket, .state_dir = dir
    };
    struct agent ag = { .loop = loop,
                        .volumes = volumes_new(&o, &e),
                        .o.engine_calls = calls[_i].setting };
    struct exchange x = { .ag = &ag };
    struct rpc_client manager = { 0 };

    log_set_level(LOG_ERROR);
    run_call(&x, &manager, calls[_i].restore);
    ck_assert_int_eq(fake_engine_count(engine, "GET /") > 0, calls[_i].refusal == NULL);
    ck_assert_int_eq(manager.code == ERR_PERMISSION, calls[_i].refusal != NULL);
    if (calls[_i].refusal != NULL)
        ck_assert_msg(strstr(manager.reason, calls[_i].refusal) != NULL, "%s", manager.reason);
    fake_engine_free(engine);
    volumes_free(ag.volumes);
    pauses_free(o.pauses);
    loop_free(loop);
    tmpdir_remove(dir);
}
