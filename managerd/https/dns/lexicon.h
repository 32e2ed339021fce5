/* Asks a DNS provider through the program lexicon, which gets the credentials in its environment.
 * No error quotes them. The calls block. Any thread. */
#ifndef SKEP_MANAGERD_HTTPS_DNS_LEXICON_H
#define SKEP_MANAGERD_HTTPS_DNS_LEXICON_H

#include "managerd/https/dns/provider.h"

/* Checks that this host has lexicon, and what the provider needs besides. */
int lexicon_check_installed(const char *provider, struct err *e) MUST_CHECK;
struct provider_answer lexicon_call(const struct provider *p, const struct provider_call *call);
/* Returns a variable of valid settings for which the provider's help has no option, or NULL. */
const char *lexicon_unknown_variable(const struct provider *p);
/* Turns the exit status and the standard error of a failed call into a message. */
const char *lexicon_explain(const struct provider *p, int status, const char *errors);

#endif
