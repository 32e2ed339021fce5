/* Brings a cluster back that was off for longer than its certificates last.
 *
 * `ctl swarm renew` makes this manager issue itself a certificate from the CA on its disk. For a
 * limited time it then issues one to each node that shows an expired certificate and proves that it
 * has the key (common/identity/expiry.h). That needs no leader, because there can be none before
 * the other managers have certificates. So nothing is stored, and these certificates are
 * provisional: they are so short-lived that their holders renew them at once, by the leader and
 * with a new key.
 *
 * The permission is kept in memory only: a restart of managerd ends it. */
#ifndef SKEP_MANAGERD_HOST_EXPIRED_H
#define SKEP_MANAGERD_HOST_EXPIRED_H

#include "managerd/host/host.h"

/* Ends the permission, if there is one. */
void recovery_close(struct host *host);

#endif
