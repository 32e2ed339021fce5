/* Sends and receives netlink messages, on libmnl. A socket stays in the network namespace in which
 * it was opened, so one thread can work in many. Requests are synchronous: the kernel answers
 * without waiting for anyone.
 *
 * Changes are sent in batches of at most NL_BATCH_MESSAGES. Each message is acknowledged and has
 * its own sequence number, so an error names its message and does not stop the others. When
 * acknowledgements are lost (ENOBUFS), the outcome is unknown: compare with a dump. */
#ifndef SKEP_AGENTD_NETWORKS_LINUX_NL_H
#define SKEP_AGENTD_NETWORKS_LINUX_NL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h> /* before linux/ headers */

#include <libmnl/libmnl.h>

#include "common/err.h"
#include "common/mem.h"

enum {
    NL_BATCH_MESSAGES = 128,
    NL_BATCH_BYTES = 64 * 1024,
    NL_MESSAGE_BYTES = 4096, /* room for one message */
    NL_DUMP_TRIES = 5,       /* of a dump that changes interrupt; the last try is accepted */
    NL_TEXT_BYTES = 120,
};

/* The results of the messages since the last nl_commit(). */
struct nl_result {
    uint32_t sent, failed;
    bool unknown;             /* acknowledgements were lost */
    int error;                /* errno of the first failure */
    uint32_t tag;             /* tag of its message */
    char text[NL_TEXT_BYTES]; /* the kernel's error text, "" = none */
};

struct nl {
    int fd; /* -1: closed */
    uint32_t port;
    uint32_t seq;
    struct nl_slot {
        uint32_t tag;
        bool exists_ok, missing_ok;
    } slots[NL_BATCH_MESSAGES];
    uint32_t first_seq, count;
    struct nlmsghdr *last; /* the message being built */
    uint8_t *mem;          /* the batch */
    struct nl_result result;
};
#define NL_CLOSED                                                                                  \
    {                                                                                              \
        .fd = -1                                                                                   \
    }

/* Opens a socket in a namespace; -1 = the thread's own. */
int nl_open(struct nl *n, int protocol, int netns_fd, struct err *e) MUST_CHECK;
void nl_close(struct nl *n);

/* Begins the next message of the batch; attributes are added with mnl_attr_put* until the next
 * call. Deleting a missing object (RTM_DEL*) succeeds, and so does creating one that exists, unless
 * flags has NLM_F_EXCL. Errors are returned with tag. */
struct nlmsghdr *nl_message(struct nl *n, uint16_t type, uint16_t flags, const void *header,
                            size_t header_size, uint32_t tag);
/* Sends the rest of the batch. The result is valid until the next message. */
const struct nl_result *nl_commit(struct nl *n);
/* Commits like nl_commit(), for a few messages with one purpose. Returns 0, or -ERR_* with e set,
 * whose message begins with the formatted text. */
int nl_commit_all(struct nl *n, struct err *e, const char *format, ...) PRINTF(3, 4) MUST_CHECK;

/* Receives one message. NULL means that the dump begins, perhaps again: drop what came before. */
typedef void nl_message_fn(void *ctx, const struct nlmsghdr *nlh);

struct nl_request {
    _Alignas(8) uint8_t mem[NL_MESSAGE_BYTES];
};
/* Begins a request; attributes may follow. */
struct nlmsghdr *nl_request(struct nl_request *r, uint16_t type, uint16_t flags, const void *header,
                            size_t header_size);
/* Sends a request and passes every answer to fn. Repeats dumps (NLM_F_DUMP) that changes interrupt;
 * adds NLM_F_ACK to others. */
int nl_ask(struct nl *n, struct nl_request *r, nl_message_fn *fn, void *ctx,
           struct err *e) MUST_CHECK;

/* ---- attributes ---- */

/* Finds a message's attribute by its type, after a fixed part of this size; NULL = none. */
const struct nlattr *nl_attribute(const struct nlmsghdr *nlh, size_t header, uint16_t type);
/* Finds an attribute inside another one, which may be NULL; NULL = none. */
const struct nlattr *nl_inner(const struct nlattr *outer, uint16_t type);
/* Reads an attribute's first four bytes, or as many as it has; 0 when a is NULL. */
uint32_t nl_number(const struct nlattr *a);
/* Copies an attribute's first bytes; false when it is missing or shorter. */
bool nl_copy(const struct nlattr *a, void *to, size_t size);

/* ---- listening ---- */

/* Opens a non-blocking socket that receives the events of groups (RTNLGRP_*, NFNLGRP_*). */
int nl_monitor_open(struct nl *n, int protocol, int netns_fd, const unsigned *groups, size_t count,
                    struct err *e) MUST_CHECK;
/* Passes all waiting events to fn. Returns false when events may have been lost: compare
 * everything. */
bool nl_monitor_read(struct nl *n, nl_message_fn *fn, void *ctx);

#endif
