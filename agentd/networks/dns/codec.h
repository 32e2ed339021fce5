/* Decodes DNS queries and upstream answers strictly, and builds answers (RFC 1035 §4, RFC 6891).
 * Pure; the input may be anything. Compressed names may only point backwards and have at most 255
 * bytes, so that no input causes a loop or a huge name. */
#ifndef SKEP_AGENTD_NETWORKS_DNS_CODEC_H
#define SKEP_AGENTD_NETWORKS_DNS_CODEC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/ip.h"

enum {
    DNS_HEADER_BYTES = 12,
    DNS_NAME_BYTES_MAX = 255, /* on the wire; 253 characters in text */
    DNS_NAME_CHARS_MAX = 253,
    DNS_LABEL_BYTES_MAX = 63,
    DNS_QUESTION_BYTES_MAX = DNS_NAME_BYTES_MAX + 4,
    DNS_UDP_BYTES_MIN = 512,       /* the size that every client accepts */
    DNS_UDP_BYTES_MAX = 1232,      /* the size that passes every network unfragmented */
    DNS_MESSAGE_BYTES_MAX = 65535, /* over TCP */
    DNS_OPT_BYTES = 11,
};

/* Record types: RFC 1035 §3.2.2, 3596, 6891. */
enum dns_type {
    DNS_TYPE_A = 1,
    DNS_TYPE_PTR = 12,
    DNS_TYPE_AAAA = 28,
    DNS_TYPE_OPT = 41,
    DNS_TYPE_ANY = 255,
};
enum { DNS_CLASS_IN = 1 };

enum dns_rcode {
    DNS_NOERROR = 0,
    DNS_FORMERR = 1,
    DNS_SERVFAIL = 2,
    DNS_NXDOMAIN = 3,
    DNS_NOTIMP = 4,
    DNS_REFUSED = 5,
    DNS_BADVERS = 16, /* needs an OPT record, which holds the upper bits */
};

struct dns_query {
    uint16_t id;
    bool recursion_desired, checking_disabled;
    bool edns, dnssec_ok;
    uint16_t udp_bytes_max; /* the largest answer that the client accepts: 512 … 1232 */
    uint16_t type, class;   /* of the question */
    bool plain;             /* all labels have only printable bytes, and no dots */
    char name[DNS_NAME_CHARS_MAX + 1]; /* as in the query, without a final dot; "" = the root */
    /* The question's bytes, which the answer repeats. 0 bytes: the question was incomplete. */
    uint8_t question[DNS_QUESTION_BYTES_MAX];
    uint16_t question_bytes;
};

/* Decodes a query. Returns DNS_DROP for a message that is no query (too short, or a response) and
 * must not be answered. Any other value but DNS_NOERROR is the rcode to reply with; *ret then has
 * what could be decoded. */
enum { DNS_DROP = -1 };
int dns_decode_query(const uint8_t *message, size_t size, struct dns_query *ret);

/* Decodes the name at *at inside message and moves *at past it, or returns -ERR_PROTO. ret_name has
 * at least DNS_NAME_CHARS_MAX + 1 bytes. Unprintable bytes and dots inside labels become '?' and
 * clear *ret_plain. */
int dns_decode_name(const uint8_t *message, size_t size, size_t *at, char *ret_name,
                    bool *ret_plain) MUST_CHECK;

/* Reads the rcode of a message that has at least a header. */
enum dns_rcode dns_rcode_of(const uint8_t *message);

/* Checks an upstream server's answer; returns -ERR_PROTO when it does not belong to this question
 * and id. Walks through every record. Cuts off what libc ignores too: bytes after the last record,
 * damaged records outside the answer section, and, in a truncated answer, whatever is incomplete
 * (RFC 2181 §9). The message is well-formed afterwards. */
struct dns_answer_info {
    enum dns_rcode rcode;
    bool truncated;
    bool failed; /* this server could not answer; another one may */
    uint16_t answer_count;
};
int dns_check_answer(uint8_t *message, size_t *size, const struct dns_query *asked, uint16_t id,
                     struct dns_answer_info *ret) MUST_CHECK;

/* Writes the query for an upstream server: the same question under another id, with the client's
 * EDNS unless plain. Returns its size; mem has at least DNS_HEADER_BYTES + DNS_QUESTION_BYTES_MAX +
 * DNS_OPT_BYTES. */
size_t dns_encode_query(uint8_t *mem, const struct dns_query *asked, bool plain, uint16_t id);

/* ---- the agent's own lookups ---- */

/* Writes a query for the IPv4 addresses of a name. It does not ask for recursion, so the server
 * forwards it to no other. mem has DNS_HEADER_BYTES + DNS_QUESTION_BYTES_MAX. Returns the size, or
 * 0 if the name is invalid in DNS. */
size_t dns_encode_lookup(uint8_t *mem, const char *name, uint16_t id);

struct dns_lookup {
    enum dns_rcode rcode;
    struct ip addresses[16];
    size_t count;
    bool incomplete; /* the name has more addresses */
};
/* Returns -ERR_PROTO when the message is malformed, or is no answer with this id. */
int dns_decode_lookup(const uint8_t *message, size_t size, uint16_t id,
                      struct dns_lookup *ret) MUST_CHECK;

/* ---- answers ---- */

struct dns_builder {
    uint8_t *data;
    size_t size;
    size_t size_max; /* without the room for OPT */
    bool edns, dnssec_ok;
    uint16_t answer_count;
};

/* Begins an answer with header and question. max: what data and the client allow, at least
 * DNS_UDP_BYTES_MIN. */
void dns_build(struct dns_builder *b, uint8_t *data, size_t max, const struct dns_query *q);
/* Adds an address record for the name in the question. Returns false, and writes nothing, when
 * there is no room. */
bool dns_build_address(struct dns_builder *b, uint32_t ttl_s, const struct ip *ip);
/* Adds a PTR record. Returns -ERR_INVALID when name is invalid in DNS. */
int dns_build_ptr(struct dns_builder *b, uint32_t ttl_s, const char *name);
/* Returns the size of a record that dns_build_address() writes. */
size_t dns_address_bytes(uint8_t family);
/* Completes the header and appends OPT. Returns the size of the message. */
size_t dns_build_end(struct dns_builder *b, enum dns_rcode rcode, bool authoritative,
                     bool truncated);

/* Writes an answer without records. */
size_t dns_encode_refusal(uint8_t *data, size_t max, const struct dns_query *q,
                          enum dns_rcode rcode);

#endif
