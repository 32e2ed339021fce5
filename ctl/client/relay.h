/* Carries many connections over one byte stream, the link. One end accepts the connections, and the
 * other end opens each of them to a socket. One thread, which ignores SIGPIPE.
 *
 * A frame has a connection's number and a size, each of 32 bits in network order, and then so many
 * bytes. The size 0 closes the connection, and RELAY_OPEN opens it. The ends may be of different
 * versions, so this format must stay. */
#ifndef SKEP_CTL_CLIENT_RELAY_H
#define SKEP_CTL_CLIENT_RELAY_H

#include <stdbool.h>
#include <stdint.h>

#define RELAY_OPEN UINT32_MAX

struct relay_options {
    int from_link, to_link;
    int listener;       /* at the accepting end; else -1 */
    const char *socket; /* at the other end; else NULL */
    int stop;           /* ends the relay when it becomes readable; may be -1 */
    /* Is asked every few seconds, and ends the relay by returning false. May be NULL. */
    bool (*is_wanted)(void *ctx);
    void *ctx;
};

/* Also returns when the link ends, a frame is invalid, or the socket refuses a connection. Closes
 * the connections, but none of o's descriptors. */
void relay_run(const struct relay_options *o);

#endif
