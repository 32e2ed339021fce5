/* Declares what the parts of the DNS server share: a network's listeners (server.c), TCP
 * connections (tcp.c), and queries that are forwarded to resolvers (forward.c, resolvers.c). Runs
 * on the loop thread. */
#ifndef SKEP_AGENTD_NETWORKS_DNS_INTERNAL_H
#define SKEP_AGENTD_NETWORKS_DNS_INTERNAL_H

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "agentd/networks/dns/answer.h"
#include "agentd/networks/dns/codec.h"
#include "agentd/networks/dns/dns.h"
#include "common/id.h"
#include "common/prng.h"

enum {
    DNS_PORT = 53,
    UDP_BATCH = 64,         /* queries per read, answers per write */
    UDP_ROUNDS_MAX = 4,     /* batches per wake-up, so that other work gets its turn */
    QUERY_BYTES_MAX = 2048, /* per query, with its additional records */
    FORWARDS_MAX = 1024,    /* each has its own socket, hence a random port */
    FORWARDS_NETWORK_MAX = 512,
    FORWARDS_SOURCE_MAX = 128,
    FORWARD_MS_MAX = 4000, /* clients give a server up after 5 s, so answer before that */
    FORWARD_ATTEMPTS = 3,
    FORWARD_ATTEMPT_MS = FORWARD_MS_MAX / FORWARD_ATTEMPTS,
    FORWARD_BRIEF_MS = 1000, /* timeout for a silent server: clients ask again at once */
    SILENT_MS = 10000,
    SILENT_MAX = 16,           /* silent servers that are remembered */
    CLIENTS_NETWORK_MAX = 256, /* TCP connections */
    CLIENTS_SOURCE_MAX = 16,
    CLIENT_IDLE_MS = 10000,
    ACCEPT_PAUSE_MS = 1000, /* after running out of descriptors */
    AWAIT_MS = 2500,        /* wait for the managers' tables, then forward without them */
    RESTART_MS = 30000,     /* after a restart, a name that is not found may only be late */
};

#define ENGINE_RESOLVER ((struct ip){ .family = IP_V4, .bytes = { 127, 0, 0, 11 } })

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};
socklen_t address_bytes(const union address *a);
struct ip ip_of_address(const union address *a);
union address address_of(const struct ip *ip, uint16_t port);

struct listener {
    struct listener *next;
    struct dns_network *network;
    struct ip address;
    int udp, tcp;
    struct loop_timer accept_pause;
};

struct dns_network {
    struct dns_network *next;
    struct dns *dns;
    char id[ID_CHARS + 1];
    dev_t ns_device; /* of the namespace that the listeners are in */
    ino_t ns_inode;
    struct listener *listeners;
    size_t wanted; /* number of listeners that the network should have */
    struct client *clients;
    uint32_t client_count, forward_count;
    struct loop_timer await_timer;
    uint64_t restarted_until_ms;
};

struct client { /* a TCP connection; one question at a time */
    struct client *next;
    struct listener *listener;
    int fd;
    struct ip source;
    struct forward *forward; /* the client's query at a resolver; NULL: none */
    uint8_t in[2 + QUERY_BYTES_MAX];
    size_t in_bytes;
    uint8_t *out; /* bytes that the socket has not taken yet; NULL: none */
    size_t out_bytes, out_sent;
    bool closing; /* the peer has closed: close after the answer */
    struct loop_timer idle;
};

struct forward {
    struct forward *next;
    struct dns *dns;
    struct listener *listener;
    struct client *client; /* NULL: the answer goes to `from` by UDP */
    union address from;
    struct ip source;
    struct dns_query query;
    union address servers[DNS_SERVERS_MAX];
    size_t server_count;
    struct dns_asker asker;
    bool early;  /* the tables or the task's own servers are still missing after a restart */
    uint16_t id; /* id of this attempt's query */
    unsigned attempt, server, first;
    unsigned timeouts;   /* attempts without any answer */
    bool brief;          /* the servers were silent recently: each is asked once */
    bool at_engine;      /* the engine's name server is being asked; that counts as no attempt */
    bool plain;          /* without EDNS, which this server does not know */
    size_t engine_query; /* index in dns.engine_queries, while at_engine */
    int fd;
    uint8_t *stream; /* TCP: the answer so far, with its two bytes of length */
    size_t stream_bytes;
    bool sent;
    struct loop_timer timeout;
};

enum { OPTION_BYTES = 64 };
struct resolver_options { /* the "options" of resolv.conf */
    char list[DNS_OPTIONS_MAX][OPTION_BYTES];
    size_t count;
};

struct watched_file {
    char *path; /* NULL: none */
    struct stat seen;
};

struct resolvers {
    struct watched_file host, engine;
    struct resolver_options options;
    union address list[DNS_SERVERS_MAX];
    size_t count;
    bool read;
    uint64_t checked_ms;
    unsigned preferred; /* index of the last server that answered after others had failed */
    uint64_t preferred_until_ms;
};

struct udp_batch {
    struct mmsghdr in[UDP_BATCH], out[UDP_BATCH];
    struct iovec in_parts[UDP_BATCH], out_parts[UDP_BATCH];
    union address from[UDP_BATCH];
    uint8_t queries[UDP_BATCH][QUERY_BYTES_MAX];
    uint8_t answers[UDP_BATCH][DNS_UDP_BYTES_MAX];
};

struct silent_server {
    struct ip address;
    uint64_t until_ms; /* 0: unused slot */
};

struct dns {
    struct loop *loop;
    const struct tables *tables;
    struct prng random;
    struct dns_network *networks;
    struct forward *forwards;
    size_t forward_count;
    struct resolvers resolvers;
    struct silent_server silent[SILENT_MAX];
    size_t next_silent;
    uint64_t engine_queries[FORWARDS_MAX]; /* hashes of those that engines have not answered */
    size_t next_engine_query;
    bool never_withholds;
    struct dns_options options;
    struct udp_batch batch;
    uint8_t message[DNS_MESSAGE_BYTES_MAX];
};

/* What to do with a query. */
enum verdict { VERDICT_REPLY, VERDICT_FORWARD, VERDICT_DROP };
struct incoming {
    struct listener *listener;
    struct ip source;
    bool tcp;
    const uint8_t *bytes;
    size_t size;
};
/* Handles one query. Fills in *ret_query for VERDICT_FORWARD, and the answer for VERDICT_REPLY. */
enum verdict dns_handle(struct dns *d, const struct incoming *in, struct dns_query *ret_query,
                        uint8_t *answer, size_t answer_max, size_t *ret_size);

/* ---- tcp.c ---- */
void listener_on_tcp(void *ctx, int fd, uint32_t events);
void client_reply(struct client *c, const uint8_t *message, size_t size);
void clients_close(struct dns_network *n, const struct listener *only);

/* ---- forward.c ---- */
/* Forwards a query. Returns false when too many are under way, or there is no server; the caller
 * then refuses it. client NULL: the answer goes to from. */
struct forward_origin {
    struct listener *listener;
    struct client *client;
    union address from;
    struct ip source;
};
bool forward_start(struct dns *d, const struct forward_origin *o, const struct dns_query *q);
/* Drops a forwarded query without an answer. */
void forward_cancel(struct forward *f);
void forwards_cancel(struct dns *d, const struct listener *of);

/* ---- resolvers.c ---- */
/* Chooses the servers for f: its task's name servers, except this server's own listeners, else the
 * host's. */
void resolvers_choose(struct dns *d, struct forward *f);
/* Parses the name servers of a resolv.conf and returns their number. Without any it is the local
 * host (resolv.conf(5)). Pure. */
size_t resolvers_parse(const char *text, union address ret[DNS_SERVERS_MAX]);
void resolvers_parse_options(const char *text, struct resolver_options *ret);
/* Replaces r's servers by the `dns` of a daemon.json and its options by `dns-opts`, each if it has
 * any. Returns false when the text is no JSON object. Pure. */
bool resolvers_parse_engine(const char *text, struct resolvers *r);
/* Raises `attempts` if a resolver would give up sooner than libc's defaults do. Pure. */
void resolvers_raise_attempts(struct resolver_options *o);

#endif
