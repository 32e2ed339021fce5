/* Decides the next step for the records of one name. Only dns.c uses it. Pure. */
#ifndef SKEP_MANAGERD_ENTRANCE_CORE_DNS_NAME_H
#define SKEP_MANAGERD_ENTRANCE_CORE_DNS_NAME_H

#include "managerd/entrance/core/dns_hosts.h"
#include "managerd/model/dns_call.h"

enum {
    NAME_RECORDS_MAX = 8,           /* of each type, so that an answer fits into a datagram */
    NAME_UNROUTED_MS = 60 * 1000,   /* the records outlast a `down` that an `up` follows */
    NAME_REFRESH_MS = 900 * 1000,   /* they are listed again, because people change them too */
    NAME_FOREIGN_MS = 60 * 1000,    /* likewise, while somebody may be deleting theirs */
    NAME_RETRY_MS_MAX = 300 * 1000, /* after failed calls */
};

enum record_type { RECORD_A, RECORD_AAAA, RECORD_CNAME, RECORD_TYPES };

/* What this leader knows about a name besides its stored object. Zero-initialise it. */
struct name_memory {
    struct listed {
        bool known;
        bool spent; /* the name has needed no change since, so the next one needs a new list */
        uint64_t at_ms;
        struct arena arena;
        char **values;
        size_t count;
    } listed[RECORD_TYPES];
    struct record_change { /* one that no list has confirmed yet */
        char address[IP_CHARS + 1];
        enum provider_action action;
        struct provider_ticket ticket; /* while the provider is at work */
        uint64_t poll_ms;
    } changes[RECORD_CNAME];
    bool yields;               /* its last change was refused as locked, so other names go first */
    uint64_t wildcard_version; /* of the wildcard above it when the lists were made */
    bool must_create;          /* the listed records may only be a wildcard's */
    Skep__DnsTraits *traits;   /* the newest; NULL: none are known */
    uint32_t failures;
    uint64_t retry_ms;
    char *error;
    bool unrouted;
    uint64_t unrouted_ms;
};

/* When the provider's calls are scarce, they are made in this order. */
enum urgency {
    URGENT_CHANGE,
    URGENT_LIST,
    URGENT_CHECK,
    URGENT_SPARE, /* the name has records, and none of a lost address */
    URGENT_MORE,  /* it wants more records, for which other names may have to make room */
    URGENT_RETRY,
    URGENT_UNROUTED,
    URGENT_ROUTINE,
    NO_CALL,
};

/* Says how many records of each type the names of a zone may have, so that it keeps room. */
struct name_share {
    size_t grows_to, keeps; /* 1 to NAME_RECORDS_MAX, which takes no record from any name */
    uint32_t quota;
};

struct name_step {
    /* These are given. */
    struct arena *arena;
    const struct core_env *env;
    const struct dns_hosts *hosts;
    struct name_memory *memory;
    const Skep__DnsName *stored;
    struct name_share share;
    bool locked; /* no change may begin */
    /* These are the decision. If `next` differs from `stored`, it is stored before any call. */
    Skep__DnsName next;
    bool forgets; /* the object is removed */
    enum urgency urgency;
    struct provider_call call;
    uint64_t due_ms;
};

void name_decide(struct name_step *s, bool routed);
void name_on_answer(struct name_memory *m, const struct provider_call *call,
                    const struct provider_answer *answer, uint64_t now_ms);
/* Tells whether the provider is at work on a change. */
bool name_is_changing(const struct name_memory *m);
void name_memory_deinit(struct name_memory *m);

#endif
