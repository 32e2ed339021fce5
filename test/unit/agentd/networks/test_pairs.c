#include "agentd/networks/linux/pairs.h"

#include <stdio.h>
#include <string.h>

#include "common/mem.h"
#include "test/lib/unit.h"

static int compare(const void *a, const void *b)
{
    return *(const char *)a - *(const char *)b;
}

/* What is there, what is wanted, and the walk: `a-` too many, `-a` missing, `aa` both. */
static const struct walk_case {
    const char *have, *want, *walk;
} walk_cases[] = {
    { "", "", "" },         { "abc", "abc", "aa bb cc " }, { "ace", "bcd", "a- -b cc -d e- " },
    { "", "ab", "-a -b " }, { "ab", "", "a- b- " },
};

TEST_LOOP(walks, 0, ARRAY_LEN(walk_cases))
{
    const struct walk_case *c = &walk_cases[_i];
    struct pairs p = PAIRS(c->have, strlen(c->have), c->want, strlen(c->want), compare);
    char walk[64] = "";

    while (pairs_next(&p)) {
        size_t n = strlen(walk);

        (void)snprintf(walk + n, sizeof(walk) - n, "%c%c ",
                       p.have != NULL ? *(const char *)p.have : '-',
                       p.want != NULL ? *(const char *)p.want : '-');
    }
    ck_assert_str_eq(walk, c->walk);
    p = (struct pairs)PAIRS(c->have, strlen(c->have), c->want, strlen(c->want), compare);
    ck_assert_int_eq(pairs_have_all(p), strstr(walk, " -") == NULL && walk[0] != '-');
}

/* An array that does not exist is an empty one. */
TEST(nothing_is_an_empty_array)
{
    struct pairs p = PAIRS(NULL, 0, "a", 1, compare);

    ck_assert(pairs_next(&p));
    ck_assert_ptr_null(p.have);
    ck_assert(!pairs_next(&p));
}
