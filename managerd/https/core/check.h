/* Judges what the leader found when it tried a name before an order. Pure. */
#ifndef SKEP_MANAGERD_HTTPS_CORE_CHECK_H
#define SKEP_MANAGERD_HTTPS_CORE_CHECK_H

#include "common/arena.h"
#include "common/ip.h"
#include "managerd/store/store.h"

enum { CHECK_ADDRESSES_MAX = 64 };

enum check_answer {
    ANSWER_NONE,
    ANSWER_NO_ROUTE, /* it is an IPv6 address, and this manager has no route there */
    ANSWER_OTHER,
    ANSWER_RIGHT,
};

struct check_result {
    struct err error; /* with a reason, if a program is missing or the name has no address */
    struct checked_address {
        struct ip ip;
        enum check_answer answer;
    } addresses[CHECK_ADDRESSES_MAX];
    size_t address_count;
};

enum check_outcome {
    CHECK_PASSED,
    CHECK_DOUBTFUL, /* it has failed, but the CA may reach what the leader does not */
    CHECK_FAILED,
};

struct check_verdict {
    enum check_outcome outcome;
    const char *error; /* this and the reason are set unless the check has passed */
    Skep__Reason reason;
};

struct check_verdict check_judge(struct arena *a, const struct store *s,
                                 const struct check_result *r);

#endif
