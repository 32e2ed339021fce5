#include "common/rpc/rpc_fd.h"

#include <netinet/in.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "common/assert.h"
#include "common/mem.h"

/* Limits the search to FOREIGN_MAX unknown descriptors. The kernel hands out the lowest free
 * number, so the wanted one is rarely behind more, except while thousands of connections open and
 * close in one process: then a full search would cost more than nng's threads do. */
enum { BITS = 64, FOREIGN_MAX = 64 };

void rpc_fds_deinit(struct rpc_fds *f)
{
    free(f->taken);
    *f = (struct rpc_fds){ 0 };
}

static bool same_address(const struct sockaddr_storage *a, const nng_sockaddr *b)
{
    const struct sockaddr_in *in = (const struct sockaddr_in *)a;
    const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)a;

    if (a->ss_family == AF_INET)
        return b->s_family == NNG_AF_INET && in->sin_port == b->s_in.sa_port &&
               in->sin_addr.s_addr == b->s_in.sa_addr;
    return a->ss_family == AF_INET6 && b->s_family == NNG_AF_INET6 &&
           in6->sin6_port == b->s_in6.sa_port &&
           memcmp(&in6->sin6_addr, b->s_in6.sa_addr, sizeof(in6->sin6_addr)) == 0;
}

static bool has_addresses(int fd, const nng_sockaddr *local, const nng_sockaddr *remote)
{
    struct sockaddr_storage a = { 0 };
    socklen_t size = sizeof(a);

    if (getsockname(fd, (struct sockaddr *)&a, &size) < 0 || !same_address(&a, local))
        return false;
    size = sizeof(a);
    return getpeername(fd, (struct sockaddr *)&a, &size) == 0 && same_address(&a, remote);
}

static void grow(struct rpc_fds *f)
{
    int count = MAX(2 * f->count, BITS);

    f->taken = xrealloc_array(f->taken, (size_t)count / BITS, sizeof(*f->taken));
    memset(f->taken + f->count / BITS, 0, (size_t)(count - f->count) / BITS * sizeof(*f->taken));
    f->count = count;
}

int rpc_fd_take(struct rpc_fds *f, nng_stream *nng)
{
    nng_sockaddr local, remote;
    int foreign = 0;

    if (nng_stream_get_addr(nng, NNG_OPT_LOCADDR, &local) != 0 ||
        nng_stream_get_addr(nng, NNG_OPT_REMADDR, &remote) != 0 ||
        (remote.s_family != NNG_AF_INET && remote.s_family != NNG_AF_INET6))
        return -1;
    for (int fd = 0; foreign < FOREIGN_MAX; fd++) {
        if (fd == f->count)
            grow(f);
        uint64_t *word = &f->taken[fd / BITS], bit = UINT64_C(1) << fd % BITS;

        if (*word == UINT64_MAX) {
            fd |= BITS - 1;
            continue;
        }
        if (*word & bit)
            continue;
        if (has_addresses(fd, &local, &remote)) {
            *word |= bit;
            return fd;
        }
        foreign++;
    }
    return -1;
}

void rpc_fd_release(struct rpc_fds *f, int fd)
{
    if (fd >= 0)
        f->taken[fd / BITS] &= ~(UINT64_C(1) << fd % BITS);
}
