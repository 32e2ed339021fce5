/* Makes the short-lived TXT records that answer an ACME challenge or try a provider's settings.
 * The calls block. Any thread. */
#ifndef SKEP_MANAGERD_HTTPS_DNS_TEXT_RECORD_H
#define SKEP_MANAGERD_HTTPS_DNS_TEXT_RECORD_H

#include "managerd/https/dns/provider.h"

/* Makes the record, and checks that the provider lists it. A failure leaves none behind. */
int text_record_add(const struct provider *p, const char *name, const char *value,
                    struct err *e) MUST_CHECK;
/* Waits until each name server of the zone has the record, but for three minutes at most, because
 * the leader may be unable to ask them. */
void text_record_await(const struct provider *p, const char *name, const char *value);
/* Is not canceled, so that a leader that steps down still removes its record. */
int text_record_remove(const struct provider *p, const char *name, const char *value,
                       struct err *e) MUST_CHECK;

/* A leader that is lost during an order leaves its challenge behind. A second record, the mark,
 * lets the next one tell that from other people's. `owner` stands for the account and the order. */
int text_record_add_marked(const struct provider *p, const char *name, const char *value,
                           const char *owner, struct err *e) MUST_CHECK;
int text_record_remove_marked(const struct provider *p, const char *name, const char *value,
                              const char *owner, struct err *e) MUST_CHECK;
/* Removes the owner's marked records and marks. After a failure, the next call tries again. */
void text_record_sweep(const struct provider *p, const char *name, const char *owner);

/* These two are pure. */
char *text_record_mark(struct arena *a, const char *owner, const char *value);
/* Returns the values that a sweep removes, with the marks last. */
size_t text_record_leftovers(struct arena *a, const char *owner,
                             const struct provider_answer *listed, char ***ret_values);

#endif
