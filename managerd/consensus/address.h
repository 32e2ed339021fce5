/* Chooses where a manager listens and where others reach it (HOST:PORT), from what operators type.
 * Asks the kernel for this host's interfaces and routes; never waits for a name server when an
 * address or an interface was given. */
#ifndef SKEP_MANAGERD_CONSENSUS_ADDRESS_H
#define SKEP_MANAGERD_CONSENSUS_ADDRESS_H

#include <stdbool.h>

#include "common/err.h"
#include "managerd/consensus/raft/raft.h"

enum { MANAGER_ADDRESS_MAX = RAFT_ADDRESS_BYTES_MAX };

/* Splits "HOST:PORT". Refuses port 65535: enrolment listens on the next one. */
int address_split(const char *text, char ret_host[MANAGER_ADDRESS_MAX], unsigned *ret_port,
                  struct err *e) MUST_CHECK;
/* Returns the host of an address as resolvers take it: without port and brackets. */
void address_host(const char *address, char ret_host[MANAGER_ADDRESS_MAX]);
/* Recognises an IPv6 address, with or without brackets and port. */
bool address_is_v6(const char *address);
/* Recognises 0.0.0.0 and [::]: addresses to listen at, which lead nowhere from another host. */
bool address_is_any(const char *address);
/* Completes "IP|INTERFACE[:PORT]" to "IP:PORT". An interface must have one IPv4 address. */
int address_complete(const char *given, unsigned port, char ret[MANAGER_ADDRESS_MAX],
                     struct err *e) MUST_CHECK;
/* Turns "IP|INTERFACE" into an IP that other hosts can send to. Behind NAT this host does not have
 * it. */
int address_data_path(const char *given, char ret_ip[MANAGER_ADDRESS_MAX],
                      struct err *e) MUST_CHECK;
/* Tells whether one of this host's interfaces has the IP. */
bool address_is_own(const char *ip);
/* Writes the IP of HOST:PORT. Returns false, and writes nothing, if HOST is a name. */
bool address_ip(const char *address, char ret_ip[MANAGER_ADDRESS_MAX]);
/* Returns the address by which programs of this host reach a listener: `listen` itself, or ret. */
const char *address_local(const char *listen, char ret[MANAGER_ADDRESS_MAX]);
/* Finds the local IP for packets toward a host (HOST or HOST:PORT). */
int address_toward(const char *toward, char ret_host[MANAGER_ADDRESS_MAX],
                   struct err *e) MUST_CHECK;

enum { ADDRESS_PORT = 2377 };
/* Fills in listen and advertise where they are "". listen: all addresses of toward's family.
 * advertise: the address in listen if it is a single one, else the source address of packets toward
 * it. */
int address_settle(char listen[MANAGER_ADDRESS_MAX], char advertise[MANAGER_ADDRESS_MAX],
                   const char *toward, struct err *e) MUST_CHECK;
/* Checks that managerd can listen there, on both of its ports; e says what to do if not. */
int address_check_listen(const char *listen, struct err *e) MUST_CHECK;

#endif
