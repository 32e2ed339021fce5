/* Measures how long other hosts' kernels have been silent, not only their agents. A kernel
 * acknowledges what arrives however busy its host is. So a host that owes an acknowledgement and
 * sends nothing has lost its power or its network. Reads this host's TCP connections (sock_diag(7))
 * and sends no packets itself. Runs on the loop thread. */
#ifndef SKEP_MANAGERD_CONSENSUS_REPLICA_SILENCE_H
#define SKEP_MANAGERD_CONSENSUS_REPLICA_SILENCE_H

#include <stdint.h>

struct silence;

struct silence *silence_new(void);
void silence_free(struct silence *s);
/* Lets only later retransmissions count. A connection from a partition that has ended may wait a
 * minute for its next one, and be the only one that a new leader has to that host. */
void silence_begin(struct silence *s, uint64_t now_ms);
/* Returns for how long no connection has heard from the host at this address while it owed an
 * acknowledgement; 0: it answers, or no connection can tell. Reads the connections a few times a
 * second at most. */
uint64_t silence_ms(struct silence *s, const char *address, uint64_t now_ms);

#endif
