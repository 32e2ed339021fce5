/* Tests from this host whether a service can be reached, for `ctl why`. It looks up the
 * service's name and connects to its address from inside tasks' network namespaces, and connects to
 * its published ports from the host. It sends no data over a connection. Every destination comes
 * from the network tables or is an address of this host. Nothing here blocks. Loop thread. */
#ifndef SKEP_AGENTD_NETWORKS_REACH_REACH_H
#define SKEP_AGENTD_NETWORKS_REACH_REACH_H

#include "agentd/networks/core/tables.h"
#include "agentd/tasks/core/task_table.h"
#include "common/loop.h"

struct reach_options { /* pointers are used only during reach_start(), except loop and ctx */
    struct loop *loop;
    const struct task_table *table;
    const struct tables *tables; /* NULL: this host has no overlay networks */
    const char *service_id;
    uint16_t port;     /* on which the tasks listen; 0: do not connect to the service's address */
    bool ports_closed; /* another program has a published port, and must not be contacted */
    /* Gets the answer that EXCHANGE_REACH_PATH describes, within three seconds and never inside
     * reach_start(). It may free the test. */
    void (*done)(void *ctx, const char *json);
    void *ctx;
};

struct reach;
struct reach *reach_start(const struct reach_options *o);
/* Ends a test without done(). NULL is allowed. */
void reach_free(struct reach *r);

#endif
