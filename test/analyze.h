/* Tells clang's analyzer what it cannot see in one file. Included before every file by
 * test/analyze.sh. */
#ifndef SKEP_TEST_ANALYZE_H
#define SKEP_TEST_ANALYZE_H

#include <uthash.h>
#include <utlist.h>

#include "common/err.h"
#include "common/folder.h"
#include "agentd/networks/linux/pairs.h"

/* These return negative numbers, always. */
#define err_set(...) (err_set(__VA_ARGS__), -1)
#define err_errno(...) (err_errno(__VA_ARGS__), -1)
#define err_wrap(...) (err_wrap(__VA_ARGS__), -1)

/* This returns its last argument. */
#define err_because(e, reason, rc) ((void)err_because(e, reason, 0), (rc))

/* One of the two is there. */
#define pairs_next(p) (pairs_next(p) && ((p)->have != NULL || (p)->want != NULL))

/* A folder that could not be opened has no entries, and any other has a descriptor. */
#define folder_next(dir) ((dir) != NULL ? folder_next(dir) : NULL)
#define dirfd(dir) (dirfd(dir) & __INT_MAX__)

/* The analyzer does not know that a key's length lies within its array. */
#undef HASH_FUNCTION
#define HASH_FUNCTION(key, length, hash) ((hash) = analyze_hash(key, length))
unsigned analyze_hash(const void *key, size_t length);

/* What was taken out of a list or a table is in there no more: the analyzer does not follow the
 * links that say so. */
#undef DL_DELETE
#define DL_DELETE(head, del) ((head) = (del)->next)
#undef HASH_DEL
#define HASH_DEL(head, del) ((head) = (del)->hh.next)

#endif
