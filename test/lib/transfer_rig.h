/* Helps tests of transfers between nodes on the loopback interface. Aborts on failure. */
#ifndef SKEP_TEST_LIB_TRANSFER_RIG_H
#define SKEP_TEST_LIB_TRANSFER_RIG_H

#include "agentd/transfer/transfer.h"
#include "test/lib/pki.h"

/* Returns a socket that keeps a free port from other processes, but not from a transfer. */
int transfer_rig_port(uint16_t *ret_port);
/* Returns the transfers of the worker pki_id(node). */
struct transfer *transfer_rig_node(const struct pki *p, uint64_t node,
                                   const struct transfer_options *o);

struct rig_grant {
    Skep__TransferGrant grant;
    struct id source, target;
};
void transfer_rig_grant(struct rig_grant *g, const char *id, uint64_t source, uint64_t target);

#endif
