/* Keeps the DNS records of all routed names while this manager leads (README.md). It is driven like
 * a core (managerd/model/core.h), and has its caller ask the provider. Pure. */
#ifndef SKEP_MANAGERD_ENTRANCE_CORE_DNS_H
#define SKEP_MANAGERD_ENTRANCE_CORE_DNS_H

#include "managerd/model/core.h"
#include "managerd/model/dns_call.h"

/* Each answer says what time its requests cost, and the keeper may be DNS_BURST_MS in debt. Those
 * of lexicon cannot be counted: it makes two or three, and providers allow a few thousand an hour.
 */
enum { DNS_BURST_MS = 360 * 1000, DNS_CALL_MS = 3000 };
/* For challenges and the owner's records, names take no record that would leave a zone fewer than
 * DNS_FREE_WANTED, and give records up below DNS_FREE_MIN. */
enum { DNS_FREE_WANTED = 30, DNS_FREE_MIN = 20, DNS_ZONES_MAX = 16 };

/* A keeper lasts for one leadership. */
struct dns_keeper;
struct dns_keeper *dns_keeper_new(void);
void dns_keeper_free(struct dns_keeper *k);

void dns_keeper_on_event(struct dns_keeper *k, const struct store_event *ev);
/* Returns the monotonic time of the next run; CORE_NEVER while a result or an answer is awaited. */
uint64_t dns_keeper_due_ms(const struct dns_keeper *k);
/* Either adds to tx, and then dns_keeper_on_result() must follow; or returns a call, which is valid
 * until dns_keeper_on_answer(); or does neither. */
const struct provider_call *dns_keeper_run(struct dns_keeper *k, const struct core_env *env,
                                           struct store_tx *tx);
void dns_keeper_on_result(struct dns_keeper *k, int rc);
void dns_keeper_on_answer(struct dns_keeper *k, const struct provider_answer *answer,
                          uint64_t now_ms);

#endif
