#include "common/backoff.h"

#include "common/mem.h"

enum { DOUBLINGS_MAX = 32, ELAPSED_PER_PAUSE = 16 };

uint32_t backoff_ms(uint32_t retries, uint32_t first_ms, uint32_t max_ms)
{
    uint64_t pause_ms = (uint64_t)first_ms << MIN(retries, (uint32_t)DOUBLINGS_MAX);

    return (uint32_t)MIN(pause_ms, (uint64_t)max_ms);
}

uint32_t backoff_elapsed_ms(uint64_t failing_ms, uint32_t first_ms, uint32_t max_ms)
{
    uint64_t pause_ms = MAX(failing_ms / ELAPSED_PER_PAUSE, (uint64_t)first_ms);

    return (uint32_t)MIN(pause_ms, (uint64_t)max_ms);
}

uint32_t backoff_jitter_ms(uint32_t pause_ms, uint64_t random_bits)
{
    return pause_ms / 2 + (uint32_t)(random_bits % pause_ms);
}
