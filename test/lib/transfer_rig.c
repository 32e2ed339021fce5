#include "test/lib/transfer_rig.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include "test/lib/expect.h"

int transfer_rig_port(uint16_t *ret_port)
{
    struct sockaddr_in address = { .sin_family = AF_INET };
    socklen_t size = sizeof(address);
    const int on = 1, fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    EXPECT(fd >= 0 && bind(fd, (struct sockaddr *)&address, size) == 0 &&
               setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
               getsockname(fd, (struct sockaddr *)&address, &size) == 0,
           "no free port");
    *ret_port = ntohs(address.sin_port);
    return fd;
}

struct transfer *transfer_rig_node(const struct pki *p, uint64_t node,
                                   const struct transfer_options *o)
{
    struct tls_context *tls = pki_context(p, pki_id(node), TLS_ROLE_WORKER);
    struct transfer *t = transfer_new(o);

    transfer_set_tls(t, tls);
    tls_context_free(tls);
    return t;
}

void transfer_rig_grant(struct rig_grant *g, const char *id, uint64_t source, uint64_t target)
{
    skep__transfer_grant__init(&g->grant);
    g->source = pki_id(source);
    g->target = pki_id(target);
    g->grant.id = (char *)id;
    g->grant.source_node_id = g->source.s;
    g->grant.source_address = (char *)"127.0.0.1";
    g->grant.target_node_id = g->target.s;
}
