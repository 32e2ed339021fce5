/* Sends generic netlink messages, to families that are found by name, on the sockets of nl.h
 * (opened with NETLINK_GENERIC). */
#ifndef SKEP_AGENTD_NETWORKS_LINUX_GENL_H
#define SKEP_AGENTD_NETWORKS_LINUX_GENL_H

#include "agentd/networks/linux/nl.h"

struct genl {
    struct nl nl;
    uint16_t family;
    uint8_t version;
};

/* Opens a socket in the namespace and finds the family; the kernel loads the family's module if it
 * can. Returns -ERR_UNSUPPORTED when this kernel has none. */
int genl_open(struct genl *g, const char *family, uint8_t version, int netns_fd,
              struct err *e) MUST_CHECK;
void genl_close(struct genl *g);

/* Work like nl_message() and nl_request(), for the family, except that objects that exist already,
 * or are missing, count as errors. */
struct nlmsghdr *genl_message(struct genl *g, uint8_t command, uint32_t tag);
struct nlmsghdr *genl_request(const struct genl *g, struct nl_request *r, uint8_t command,
                              uint16_t flags);

#endif
