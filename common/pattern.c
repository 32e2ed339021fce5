#include "common/pattern.h"

#include <assert.h>
#include <stdatomic.h>
#include <string.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "common/hash.h"

enum {
    CODE_BYTES_MAX = 4096, /* counted repeats of groups are compiled to copies */
    NESTING_MAX = 16,
    HEAP_KIB_MAX = 1024,
    BYTES_PER_STEP = 8,
    CACHE_ENTRIES = 1 << 17,
    RESULT_BITS = 2,
    OUTCOME_MASK = (1 << 14) - 1, /* a search's steps, and its result in the lowest bits */
    COMPILE_STEPS = 64,           /* what compiling costs, and as much again for every 16 bytes */
};

static pcre2_code *compile(const char *pattern, int *ret_error, size_t *ret_offset)
{
    pcre2_compile_context *context = pcre2_compile_context_create(NULL);
    size_t size = 0;

    (void)pcre2_set_max_pattern_length(context, PATTERN_BYTES_MAX);
    (void)pcre2_set_parens_nest_limit(context, NESTING_MAX);
    pcre2_code *code = pcre2_compile((PCRE2_SPTR)pattern, PCRE2_ZERO_TERMINATED,
                                     PCRE2_CASELESS | PCRE2_AUTO_CALLOUT | PCRE2_NEVER_UTF |
                                         PCRE2_NEVER_UCP | PCRE2_NO_AUTO_POSSESS,
                                     ret_error, ret_offset, context);

    pcre2_compile_context_free(context);
    if (code == NULL)
        return NULL;
    if (pcre2_pattern_info(code, PCRE2_INFO_SIZE, &size) == 0 && size <= CODE_BYTES_MAX)
        return code;
    pcre2_code_free(code);
    *ret_error = PCRE2_ERROR_PATTERN_TOO_LARGE;
    *ret_offset = 0;
    return NULL;
}

int pattern_check(const char *pattern, size_t *ret_offset, struct err *e)
{
    PCRE2_UCHAR text[128] = "";
    int error = 0;

    *ret_offset = PATTERN_BYTES_MAX;
    if (strlen(pattern) > PATTERN_BYTES_MAX)
        return err_set(e, ERR_INVALID, "longer than %d bytes", PATTERN_BYTES_MAX);
    pcre2_code *code = compile(pattern, &error, ret_offset);

    if (code != NULL) {
        pcre2_code_free(code);
        return 0;
    }
    (void)pcre2_get_error_message(error, text, sizeof(text));
    return err_set(e, ERR_INVALID, "%s", (const char *)text);
}

struct budget {
    size_t steps, position;
};

/* Counts the work of a search. PCRE2's own match limit starts anew at each starting position, and
 * does not count the bytes that a repeat passes over. */
static int count_step(pcre2_callout_block *block, void *arg)
{
    struct budget *b = arg;

    if (block->current_position > b->position)
        b->steps += (block->current_position - b->position) / BYTES_PER_STEP;
    b->position = block->current_position;
    return ++b->steps > PATTERN_STEPS_MAX ? PCRE2_ERROR_CALLOUT : 0;
}

static enum pattern_result search(const char *pattern, const char *subject, struct budget *budget)
{
    size_t offset = 0;
    int rc = 0;
    pcre2_code *code = compile(pattern, &rc, &offset);

    if (code == NULL)
        return PATTERN_UNDECIDED;
    pcre2_match_context *context = pcre2_match_context_create(NULL);
    pcre2_match_data *data = pcre2_match_data_create(1, NULL);

    (void)pcre2_set_callout(context, count_step, budget);
    (void)pcre2_set_match_limit(context, 2 * PATTERN_STEPS_MAX);
    (void)pcre2_set_depth_limit(context, PATTERN_STEPS_MAX);
    (void)pcre2_set_heap_limit(context, HEAP_KIB_MAX);
    rc = pcre2_match(code, (PCRE2_SPTR)subject, PCRE2_ZERO_TERMINATED, 0, 0, data, context);
    pcre2_match_data_free(data);
    pcre2_match_context_free(context);
    pcre2_code_free(code);
    if (rc >= 0)
        return PATTERN_MATCHES;
    return rc == PCRE2_ERROR_NOMATCH ? PATTERN_DIFFERS : PATTERN_UNDECIDED;
}

enum pattern_result pattern_search(const char *pattern, const char *subject, size_t *work)
{
    /* Many nodes and services have the same values. An entry is a hash of both strings, with the
     * outcome in place of the bits that its index repeats. The thread of plans shares the cache. */
    static _Atomic uint64_t cache[CACHE_ENTRIES];
    static_assert(OUTCOME_MASK < CACHE_ENTRIES, "the index has the bits that an entry lacks");
    static_assert(PATTERN_STEPS_MAX <= OUTCOME_MASK >> RESULT_BITS, "the steps fit");

    if (strnlen(subject, PATTERN_SUBJECT_BYTES_MAX + 1) > PATTERN_SUBJECT_BYTES_MAX)
        return PATTERN_UNDECIDED;
    uint64_t hash = hash_str(subject, hash_str(pattern, 0));
    uint64_t entry = atomic_load(&cache[hash % CACHE_ENTRIES]);

    if ((entry | OUTCOME_MASK) != (hash | OUTCOME_MASK)) {
        struct budget budget = { 0 };

        entry = (hash & ~(uint64_t)OUTCOME_MASK) | search(pattern, subject, &budget);
        entry |= MIN(budget.steps, (size_t)PATTERN_STEPS_MAX) << RESULT_BITS;
        atomic_store(&cache[hash % CACHE_ENTRIES], entry);
    }
    *work += COMPILE_STEPS * (1 + strlen(pattern) / 16) + ((entry & OUTCOME_MASK) >> RESULT_BITS);
    return (enum pattern_result)(entry % (1 << RESULT_BITS));
}
