/* Says when a name's certificate is ordered, and what each step writes into its stored record.
 * README.md derives the delays from Let's Encrypt's limits. Pure. */
#ifndef SKEP_MANAGERD_HTTPS_CORE_RECORD_H
#define SKEP_MANAGERD_HTTPS_CORE_RECORD_H

#include "common/arena.h"
#include "managerd/store/store.h"

#define LETS_ENCRYPT "https://acme-v02.api.letsencrypt.org/directory"

/* With the first three delays, this spreads any six orders of a name over more than an hour. */
enum { RETRY_MINUTES = 20 };

/* A DNS hook waits until its record has spread, which can take minutes. */
enum { ORDER_HTTP_S_MAX = 120, ORDER_DNS_S_MAX = 600 };

/* Let's Encrypt issues so many certificates for one name in a row. */
enum { RECORD_CERTIFICATES_MAX = 5 };

struct acme_settings {
    const char *directory;
    const char *hook;                 /* "" = HTTP challenges */
    const char *both;                 /* as in Certificate.attempt_settings */
    const Skep__AcmeBinding *binding; /* NULL unless one was given for this directory */
    bool is_rehearsal;                /* nothing is ordered then */
};

enum order_outcome {
    ORDER_NOT_PLACED, /* it counts against no limit */
    ORDER_FAILED,     /* the CA has issued nothing */
    ORDER_LOST,       /* the CA may have issued a certificate */
    ORDER_ISSUED,
};

struct order_result {
    enum order_outcome outcome;
    Skep__Reason reason;
    const char *error;
    const char *directory, *key_pem, *chain_pem;
    int64_t not_before_ns, not_after_ns;
};

struct acme_settings record_settings(struct arena *a, const struct store *s);
/* Returns a shallow copy of a record, which may be NULL, without the failures of other settings. */
Skep__Certificate record_under(const Skep__Certificate *stored, const struct acme_settings *now);

/* Returns when the certificate's dates call for its renewal. */
int64_t record_renewal_ns(const Skep__Certificate *c);
/* Returns from when the CA's limit has room for an earlier renewal, besides the regular one. */
int64_t record_spare_ns(const Skep__Certificate *c, int64_t now_ns);
/* Returns the wall time of the next order. */
int64_t record_due_ns(const Skep__Certificate *c, const struct acme_settings *s, int64_t now_ns);
/* Returns what attempt_at becomes when an operator asks for a retry. */
int64_t record_retry_ns(const Skep__Certificate *c);
/* Tells whether an order may begin although the check of the name fails. */
bool record_allows_unchecked(const Skep__Certificate *c, bool check_is_doubtful, bool retry,
                             int64_t now_ns);
/* Returns when a record that no route needs is removed. */
int64_t record_kept_until_ns(const Skep__Certificate *c);

/* Notes that an operator wants a new key. Returns false if that changes nothing. */
bool record_request(Skep__Certificate *c, int64_t now_ns);

/* These borrow the texts. */
void record_set_error(Skep__Certificate *c, Skep__Reason reason, const char *error, int64_t now_ns);
/* Counts the order as lost, which it remains if the leader fails before record_end_order(). */
void record_begin_order(Skep__Certificate *c, bool checked, int64_t now_ns);
void record_end_order(Skep__Certificate *c, const struct order_result *r, bool checked,
                      int64_t now_ns);

#endif
