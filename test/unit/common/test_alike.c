/* common/alike: what somebody meant who typed a word that is none. */
#include "common/alike.h"

#include <stdlib.h>
#include <string.h>

#include "test/lib/unit.h"

static const char *const words[] = {
    "ls",
    "ps",
    "rm",
    "create",
    "update",
    "rollback",
    "replicas",
    "replicas-max-per-node",
    "restart-max-attempts",
    "limit-memory",
    "limit-cpu",
    "update-order",
    "env",
    "env-add",
};

static const struct {
    const char *typed, *meant; /* NULL: who knows */
} cases[] = {
    { "lst", "ls" },
    { "sl", "ls" },
    { "craete", "create" },
    { "udpate", "update" },
    { "replica", "replicas" },
    { "repl", "replicas" },
    { "max-replicas-per-node", "replicas-max-per-node" },
    { "max-attempts-restart", "restart-max-attempts" },
    { "limit-mem", "limit-memory" },
    { "limit", "limit-cpu" },
    { "env_add", "env-add" },
    { "x", NULL },
    { "foo", NULL },
    { "restart", "restart-max-attempts" },
    { "memory", NULL },
    { "a-word-that-is-longer-than-all-that-there-are", NULL },
    { "", NULL },
};

TEST_LOOP(the_word_that_was_meant, 0, sizeof(cases) / sizeof(*cases))
{
    struct alike a = { .typed = cases[_i].typed, .size = strlen(cases[_i].typed) };

    for (size_t i = 0; i < sizeof(words) / sizeof(*words); i++)
        alike_try(&a, words[i]);
    ck_assert_pstr_eq(a.best, cases[_i].meant);
}
