/* Makes the short-lived TXT records that answer an ACME challenge or try a provider's settings.
 * The calls block. Any thread. */
#ifndef SKEP_MANAGERD_HTTPS_DNS_TEXT_RECORD_H
#define SKEP_MANAGERD_HTTPS_DNS_TEXT_RECORD_H

#include "managerd/https/dns/lexicon.h"

/* Makes the record, and checks that the provider lists it. A failure leaves none behind. */
int text_record_add(const struct lexicon *l, const char *name, const char *value,
                    struct err *e) MUST_CHECK;
/* Waits until each name server of the zone has the record, but for three minutes at most, because
 * the leader may be unable to ask them. */
void text_record_await(const struct lexicon *l, const char *name, const char *value);
/* Is not canceled, so that a leader that steps down still removes its record. */
int text_record_remove(const struct lexicon *l, const char *name, const char *value,
                       struct err *e) MUST_CHECK;

#endif
