/* Declares unit tests, which assert with the check library. They register themselves, and
 * test/unit/main.c runs those of one file in one process and thread, from top to bottom. A test
 * fails if it evaluates no assertion. It has no time limit; test/run_unit.sh ends one that hangs.
 */
#ifndef SKEP_TEST_LIB_UNIT_H
#define SKEP_TEST_LIB_UNIT_H

#include <check.h>

#include "test/lib/expect.h"

#define TEST(id) TEST_LOOP(id, 0, 1)

/* Declares a test for each _i from first up to, but without, end. The bounds are evaluated after
 * the setup of the FILE_FIXTURE. */
#define TEST_LOOP(id, first, end)                                                                  \
    static void id##_body(int _i);                                                                 \
    static struct unit_range id##_range(void)                                                      \
    {                                                                                              \
        return (struct unit_range){ (int)(first), (int)(end) };                                    \
    }                                                                                              \
    UNIT_ENTRY(id, .kind = UNIT_TEST, .name = #id, .body = id##_body, .range = id##_range);        \
    static void id##_body(__attribute__((unused)) int _i)

/* Runs two functions around each test below it, up to the next FIXTURE. Either may be NULL. */
#define FIXTURE(before, after)                                                                     \
    UNIT_ENTRY(__LINE__, .kind = UNIT_FIXTURE, .setup = (before), .teardown = (after))

/* Runs two functions once around all tests of the file. */
#define FILE_FIXTURE(before, after)                                                                \
    UNIT_ENTRY(of_file, .kind = UNIT_FILE_FIXTURE, .setup = (before), .teardown = (after))

/* If the environment has the variable, the program passes its value to the function and exits with
 * the result. */
#define INSTEAD_OF_TESTS(variable, function)                                                       \
    UNIT_ENTRY(__LINE__, .kind = UNIT_TOOL, .name = (variable), .tool = (function))

/* Ends a test that cannot run on this machine. It is for the start of a test or of a FIXTURE's
 * setup, because it frees no local variables. */
#define SKIP_UNLESS(condition, reason) ((condition) ? (void)0 : unit_skip(reason))

/* Does the same unless this machine has all that the words name. A word is a program, a path, or
 * "root", which means the rights to create namespaces and to mount. */
#define NEEDS(words) unit_need(words)

/* Skips the whole file, with its FILE_FIXTURE, unless this machine has all that the words name. */
#define FILE_NEEDS(words) UNIT_ENTRY(file_needs, .kind = UNIT_FILE_NEEDS, .name = (words))

/* Chooses a number of seeds or rounds: few under sanitizers and with UNIT_FEW=1, as in `make
 * check`, and otherwise all. */
#ifdef __SANITIZE_ADDRESS__
#define FEW_OR_ALL(few, all) (few)
#else
#define FEW_OR_ALL(few, all) (unit_number_from("UNIT_FEW", 0) ? (few) : (all))
#endif

/* Returns the number in an environment variable, if that is set. */
int unit_number_from(const char *variable, int otherwise);

/* ---- used by the macros ---- */

struct unit_range {
    int first, end;
};

struct unit_entry {
    enum { UNIT_TEST, UNIT_FIXTURE, UNIT_FILE_FIXTURE, UNIT_FILE_NEEDS, UNIT_TOOL } kind;
    const char *path, *name;
    int line;
    void (*body)(int i);
    struct unit_range (*range)(void);
    void (*setup)(void), (*teardown)(void);
    int (*tool)(const char *value);
};

/* The linker collects the pointers of all files in one section. */
#define UNIT_ENTRY(id, ...) UNIT_ENTRY_EXPANDED(id, __VA_ARGS__)
#define UNIT_ENTRY_EXPANDED(id, ...)                                                               \
    static const struct unit_entry unit_entry_##id = { .path = __BASE_FILE__,                      \
                                                       .line = __LINE__,                           \
                                                       __VA_ARGS__ };                              \
    static const struct unit_entry *unit_pointer_##id                                              \
        __attribute__((used, section("unit_entries"))) = &unit_entry_##id

void unit_skip(const char *reason) __attribute__((noreturn));
void unit_need(const char *words);

/* The library's version writes to a file for every assertion that holds. All of its other
 * assertions expand to this one. */
#undef ck_assert_msg
#define ck_assert_msg(condition, ...)                                                              \
    ((condition) ? expect_held()                                                                   \
                 : _ck_assert_failed(__FILE__, __LINE__, "Assertion '" #condition "' failed",      \
                                     __VA_ARGS__))

#endif
