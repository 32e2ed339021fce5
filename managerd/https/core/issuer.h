/* Takes every routed name through its check and its order while this manager leads. It is driven
 * like a core (managerd/model/core.h), and has its caller do the work. Pure. */
#ifndef SKEP_MANAGERD_HTTPS_CORE_ISSUER_H
#define SKEP_MANAGERD_HTTPS_CORE_ISSUER_H

#include "managerd/https/core/advice.h"
#include "managerd/https/core/check.h"
#include "managerd/https/core/record.h"
#include "managerd/model/core.h"

enum { ISSUER_CHECKS_MAX = 32, ISSUER_ORDERS_MAX = 8, ISSUER_QUESTIONS_MAX = 2 };

enum issuer_job_kind { JOB_CHECK, JOB_ORDER, JOB_QUESTION /* for renewal information */ };

struct issuer_job {
    enum issuer_job_kind kind;
    const char *name, *directory, *hook;
    const Skep__AcmeAccount *account;
    const Skep__AcmeBinding *binding; /* may be NULL */
    const Skep__DnsSettings *dns;     /* NULL unless this provider answers the challenge */
    ProtobufCBinaryData chain_pem;    /* that a question is about */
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
/* Returns the moment of the renewal if the advice has changed it to an early one, or else 0. */
int64_t issuer_on_advice(struct issuer *is, const struct core_env *env, const char *name,
                         const struct advice *advice);

#endif
