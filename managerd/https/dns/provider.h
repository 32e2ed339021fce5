/* Asks the cluster's DNS provider: three of them directly, and the others through lexicon. No error
 * quotes the credentials. The calls block. Any thread. */
#ifndef SKEP_MANAGERD_HTTPS_DNS_PROVIDER_H
#define SKEP_MANAGERD_HTTPS_DNS_PROVIDER_H

#include "common/arena.h"
#include "common/err.h"
#include "common/mem.h"
#include "managerd/model/dns_call.h"

struct provider {
    struct arena *arena;
    const Skep__DnsSettings *settings;
    const int *cancel_fd; /* may be NULL */
};

/* Checks that this host has the programs that the provider needs. */
int provider_check_installed(const char *name, struct err *e) MUST_CHECK;
/* The call's name must be in one of the zones. A change may be answered with a ticket. */
struct provider_answer provider_ask(const struct provider *p, const struct provider_call *call);
/* Waits for a change's end, and asks again if the provider wants short pauses. It is for callers
 * without a pace. */
struct provider_answer provider_insist(const struct provider *p, const struct provider_call *call);
/* Lists the name a few times until it shows a change that was made, and returns the last list. */
struct provider_answer provider_confirm(const struct provider *p, const struct provider_call *made);
/* Returns false if the work was canceled. */
bool provider_pause(const struct provider *p, uint32_t ms);

/* Returns the last line of a text, without the variables' values and the queries of URLs. */
char *provider_quote(const struct provider *p, const char *text);
/* Adds a listed value to an answer, and returns it as the answer has it. */
char *provider_add_value(struct arena *a, const char *text, struct provider_answer *answer);

#endif
