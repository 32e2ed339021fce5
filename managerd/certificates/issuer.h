/* Takes every routed name through its check and its order while this manager leads. It is driven
 * like a core (managerd/store/core.h), and has its caller do the work. Pure. */
#ifndef SKEP_MANAGERD_CERTIFICATES_ISSUER_H
#define SKEP_MANAGERD_CERTIFICATES_ISSUER_H

#include "managerd/certificates/check.h"
#include "managerd/certificates/record.h"
#include "managerd/store/core.h"

enum { ISSUER_CHECKS_MAX = 32, ISSUER_ORDERS_MAX = 8 };

struct issuer_job {
    bool is_order; /* otherwise it is a check */
    const char *name, *directory, *hook;
    const Skep__AcmeAccount *account;
};

struct issuer_ops {
    /* Returns a new account, or NULL. */
    Skep__AcmeAccount *(*create_account)(struct arena *a);
    /* The job is valid during the call. Its result must come after issuer_run() has returned. */
    void (*start)(void *ctx, const struct issuer_job *job);
};

/* An issuer lasts for one leadership. */
struct issuer;
struct issuer *issuer_new(const struct issuer_ops *ops, void *ctx);
void issuer_free(struct issuer *is);

void issuer_on_event(struct issuer *is, const struct store_event *ev);
/* Returns the monotonic time of the next run; CORE_NEVER while a transaction is in flight. */
uint64_t issuer_due_ms(const struct issuer *is);
/* If this adds to tx, issuer_on_result() must follow. */
void issuer_run(struct issuer *is, const struct core_env *env, struct store_tx *tx);
void issuer_on_result(struct issuer *is, int rc);
void issuer_on_check(struct issuer *is, const struct core_env *env, const char *name,
                     const struct check_result *r);
void issuer_on_order(struct issuer *is, const struct core_env *env, const char *name,
                     const struct order_result *r);

#endif
