/* Computes the pause before a retry. Pure. */
#ifndef SKEP_COMMON_BACKOFF_H
#define SKEP_COMMON_BACKOFF_H

#include <stdint.h>

/* Returns first_ms, doubled for each retry that was made since the last success, up to max_ms. */
uint32_t backoff_ms(uint32_t retries, uint32_t first_ms, uint32_t max_ms);
/* Returns a sixteenth of the time since the first failure, within the two limits. It suits retries
 * that somebody waits for: they keep their pace during an election, and add little to an outage. */
uint32_t backoff_elapsed_ms(uint64_t failing_ms, uint32_t first_ms, uint32_t max_ms);
/* Returns between a half and one and a half of a positive pause, so that hosts which failed
 * together do not retry together. */
uint32_t backoff_jitter_ms(uint32_t pause_ms, uint64_t random_bits);

#endif
