/* Matches Perl-compatible regular expressions (PCRE2) with hard limits on time and memory. */
#ifndef SKEP_COMMON_PATTERN_H
#define SKEP_COMMON_PATTERN_H

#include <stddef.h>

#include "common/err.h"

enum {
    PATTERN_BYTES_MAX = 256,
    PATTERN_SUBJECT_BYTES_MAX = 256,
    PATTERN_STEPS_MAX = 2000, /* of one search, over all its starting positions */
};

enum pattern_result { PATTERN_DIFFERS, PATTERN_MATCHES, PATTERN_UNDECIDED };

/* Refuses a pattern that is wrong or too large. *ret_offset is then where the error is. */
int pattern_check(const char *pattern, size_t *ret_offset, struct err *e) MUST_CHECK;
/* Searches subject for the pattern, ignoring case. The result is PATTERN_UNDECIDED when the pattern
 * is invalid or a limit is reached. Adds the search's steps to *work, also if its result was
 * cached. Any thread. */
enum pattern_result pattern_search(const char *pattern, const char *subject, size_t *work);

#endif
