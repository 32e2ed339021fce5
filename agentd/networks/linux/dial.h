/* Opens IPv4 connections from inside a network namespace, without blocking. A socket stays in the
 * namespace in which it was created. Runs on the loop thread. */
#ifndef SKEP_AGENTD_NETWORKS_LINUX_DIAL_H
#define SKEP_AGENTD_NETWORKS_LINUX_DIAL_H

#include "common/ip.h"

/* Creates a non-blocking socket of a type such as SOCK_STREAM. ns -1 is the thread's own. */
int dial_socket(int ns, int type, int *ret_fd, struct err *e) MUST_CHECK;
/* Finds the first address of the socket's namespace that is no loopback address. */
bool dial_own_address(int fd, struct ip *ret);

/* These three return 0 or an errno value. */
/* Sets the source address. It fails if the socket's namespace does not have that address. */
int dial_from(int fd, const struct ip *address) MUST_CHECK;
/* Begins to connect. The socket becomes writable when the result is known. */
int dial_start(int fd, const struct ip *address, uint16_t port) MUST_CHECK;
/* Returns the result, once the socket is writable. */
int dial_result(int fd) MUST_CHECK;

/* A probe's mark is a segment size that firewalls admit, together with a TTL that no client's
 * packet arrives with: systems begin at 255, or at 128 or less. */
enum { DIAL_MARK_MSS = 537, DIAL_MARK_TTL = 176, DIAL_MARK_TTL_MIN = DIAL_MARK_TTL - 32 };
/* Begins a connection that never completes, so the listener does not learn of it.
 * Returns the socket, or -1. */
int dial_half(int ns, const struct ip *address, uint16_t port, bool marked);
/* Returns 0 if the port has accepted, ECONNREFUSED after a reset, EHOSTUNREACH after an ICMP error,
 * or EINPROGRESS. */
int dial_half_result(int fd) MUST_CHECK;

#endif
