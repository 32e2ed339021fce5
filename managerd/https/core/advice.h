/* Says what follows from the CA's renewal information for a certificate (RFC 9773). Pure. */
#ifndef SKEP_MANAGERD_HTTPS_CORE_ADVICE_H
#define SKEP_MANAGERD_HTTPS_CORE_ADVICE_H

#include "managerd/https/core/record.h"

struct advice {
    int64_t start_ns, end_ns; /* the window; there is none unless it ends after its start */
    int64_t retry_after_s;    /* 0: not stated */
    bool unreachable;         /* the CA did not answer, or has a passing fault */
    const char *explanation;  /* a URL; may be NULL */
};

/* Tells whether the CA's advice could change when the name is ordered next. */
bool advice_matters(const Skep__Certificate *c, const struct acme_settings *s, int64_t now_ns);
/* Returns what advised_at becomes. The same window gives the same moment on every leader. */
int64_t advice_moment_ns(const Skep__Certificate *c, const struct advice *advice, int64_t now_ns);
/* Returns the pause before the next question. `misses` counts the questions in a row before this
 * one that found the CA unreachable. */
uint32_t advice_pause_ms(const struct advice *advice, uint32_t misses);

#endif
