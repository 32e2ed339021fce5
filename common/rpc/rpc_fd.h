/* Finds the descriptor of an nng TCP stream, so that short messages can be read and written without
 * nng's threads. nng has no option for that, but the addresses of both ends identify the
 * connection. Loop thread. */
#ifndef SKEP_COMMON_RPC_RPC_FD_H
#define SKEP_COMMON_RPC_RPC_FD_H

#include <nng/nng.h>
#include <stdint.h>

/* The descriptors known to belong to a stream, which later searches skip. Zero-initialise. */
struct rpc_fds {
    uint64_t *taken; /* one bit per descriptor */
    int count;       /* bits in `taken` */
};

void rpc_fds_deinit(struct rpc_fds *f);
/* Finds the stream's descriptor and marks it as taken. Returns -1 if it is not TCP or not found. */
int rpc_fd_take(struct rpc_fds *f, nng_stream *nng);
/* Unmarks fd; call it before the stream is freed. Does nothing for -1. */
void rpc_fd_release(struct rpc_fds *f, int fd);

#endif
