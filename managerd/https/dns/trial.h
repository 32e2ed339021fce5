/* Tries a provider's settings on names that nobody uses. It blocks. Any thread. */
#ifndef SKEP_MANAGERD_HTTPS_DNS_TRIAL_H
#define SKEP_MANAGERD_HTTPS_DNS_TRIAL_H

#include "managerd/https/dns/provider.h"

/* Fails unless each zone takes a TXT record. Whatever else does not work is added to the warnings,
 * because the cluster may never need it. `word` is random. */
int provider_try(const struct provider *p, const char *word, bool with_addresses,
                 Skep__DnsConfigureResponse *found, struct err *e) MUST_CHECK;

#endif
