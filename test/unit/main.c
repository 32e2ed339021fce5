/* Runs the tests of one file (test/lib/unit.h), and prints a line for each that does not pass.
 *   PROGRAM [FILE] [TEST[:NUMBER]]   FILE, such as test_map, may be left out if there is only one
 *   PROGRAM --list                   prints the files
 * If UNIT_CURRENT names a file, that holds the name of the running test, which a crash cannot
 * print. */
#include <fcntl.h>
#include <setjmp.h>
#include <string.h>
#include <unistd.h>

#include "test/lib/machine.h"
#include "test/lib/unit.h"
#include "test/unit/virtual_clock.h"

/* Programs without files from test/unit, such as that of the fuzz corpus, do not link the clock. */
#pragma weak virtual_clock_start

enum { NAME_BYTES = 256, EXIT_USAGE = 2 };

extern const struct unit_entry *entries[] __asm__("__start_unit_entries");
extern const struct unit_entry *entries_end[] __asm__("__stop_unit_entries");

static const struct unit_entry **begin, **end; /* the entries of the chosen file */
static const struct unit_entry no_fixture, *fixture = &no_fixture, *test;
static const char *program, *skip_reason;
static char file[NAME_BYTES];
static jmp_buf skip_point;
static int passed, failed, skipped, current_fd = -1;

int unit_number_from(const char *variable, int otherwise)
{
    const char *text = getenv(variable);

    return text != NULL ? (int)strtol(text, NULL, 10) : otherwise;
}

void unit_skip(const char *reason)
{
    skip_reason = reason;
    longjmp(skip_point, 1);
}

void unit_need(const char *words)
{
    const char *lack = machine_lacks(words);

    SKIP_UNLESS(lack == NULL, lack);
}

static void set_current(const char *name)
{
    if (current_fd >= 0)
        EXPECT(ftruncate(current_fd, 0) == 0 && pwrite(current_fd, name, strlen(name), 0) >= 0,
               "cannot write to UNIT_CURRENT");
}

START_TEST(test_in_fixture)
{
    if (setjmp(skip_point) != 0)
        return;
    if (fixture->setup != NULL)
        fixture->setup();
    (void)expect_any_held();
    if (setjmp(skip_point) == 0)
        test->body(_i);
    bool checked = expect_any_held();

    if (fixture->teardown != NULL)
        fixture->teardown();
    ck_assert_msg(checked || skip_reason != NULL, "%s evaluated no assertion", test->name);
}
END_TEST

static void report_failure(const char *name, const char *path, int line, const char *message)
{
    failed++;
    printf("%s:%d: %s\nfailed: %s %s; run it alone with: %s %s %s\n", path, line, message, file,
           name, program, file, name);
}

/* Each test gets a runner of its own, so that its failure is printed before a later one crashes. */
static void run_once(const char *name, int i)
{
    Suite *suite = suite_create(file);
    TCase *tc = tcase_create(name);

    tcase_add_loop_test(tc, test_in_fixture, i, i + 1);
    suite_add_tcase(suite, tc);
    SRunner *runner = srunner_create(suite);

    skip_reason = NULL;
    set_current(name);
    srunner_set_fork_status(runner, CK_NOFORK);
    srunner_run(runner, file, name, CK_SILENT);
    set_current("");
    EXPECT(srunner_ntests_run(runner) == 1, "the check library did not run %s", name);
    if (srunner_ntests_failed(runner) > 0) {
        TestResult **results = srunner_failures(runner);

        report_failure(name, tr_lfile(results[0]), tr_lno(results[0]), tr_msg(results[0]));
        free(results);
    } else if (skip_reason != NULL) {
        skipped++;
        printf("skipped: %s %s: %s\n", file, name, skip_reason);
    } else {
        passed++;
    }
    srunner_free(runner);
}

static void run_test(const char *wanted)
{
    bool whole = wanted == NULL || strcmp(wanted, test->name) == 0;
    struct unit_range range = test->range();
    char numbered[NAME_BYTES];

    if (whole && range.first >= range.end)
        report_failure(test->name, test->path, test->line, "the loop is empty");
    for (int i = range.first; i < range.end; i++) {
        (void)snprintf(numbered, sizeof(numbered), "%s:%d", test->name, i);
        if (whole || strcmp(wanted, numbered) == 0)
            run_once(range.end - range.first > 1 ? numbered : test->name, i);
    }
}

static int run_file(const char *wanted)
{
    const struct unit_entry *once = &no_fixture;
    const char *lack = NULL;

    for (const struct unit_entry **x = begin; x < end; x++) {
        if ((*x)->kind == UNIT_TOOL && getenv((*x)->name) != NULL)
            return (*x)->tool(getenv((*x)->name));
        if ((*x)->kind == UNIT_FILE_FIXTURE)
            once = *x;
        if ((*x)->kind == UNIT_FILE_NEEDS)
            lack = machine_lacks((*x)->name);
    }
    if (lack != NULL) {
        printf("skipped: %s: %s\n0 passed, 0 failed, 1 skipped\n", file, lack);
        return EXIT_SUCCESS;
    }
    if (strncmp((*begin)->path, "test/unit/", strlen("test/unit/")) == 0)
        virtual_clock_start();
    if (once->setup != NULL)
        once->setup();
    for (const struct unit_entry **x = begin; x < end; x++) {
        if ((*x)->kind == UNIT_FIXTURE) {
            fixture = *x;
        } else if ((*x)->kind == UNIT_TEST) {
            test = *x;
            run_test(wanted);
        }
    }
    if (once->teardown != NULL)
        once->teardown();
    if (passed + failed + skipped == 0) {
        (void)fprintf(stderr, "%s has no test %s\n", file, wanted != NULL ? wanted : "at all");
        return EXIT_USAGE;
    }
    printf("%d passed, %d failed", passed, failed);
    if (skipped > 0)
        printf(", %d skipped", skipped);
    printf("\n");
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

static int compare_places(const void *a, const void *b)
{
    const struct unit_entry *const *x = a, *const *y = b;
    int order = strcmp((*x)->path, (*y)->path);

    return order != 0 ? order : (*x)->line - (*y)->line;
}

static bool choose_next_file(void)
{
    if (end == entries_end)
        return false;
    begin = end;
    while (end < entries_end && strcmp((*end)->path, (*begin)->path) == 0)
        end++;
    const char *name = basename((*begin)->path);

    (void)snprintf(file, sizeof(file), "%.*s", (int)strcspn(name, "."), name);
    return true;
}

int main(int argc, char **argv)
{
    const char *current = getenv("UNIT_CURRENT");

    program = argv[0];
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    qsort(entries, (size_t)(entries_end - entries), sizeof(void *), compare_places);
    end = entries;
    if (argc == 2 && strcmp(argv[1], "--list") == 0) {
        while (choose_next_file())
            printf("%s\n", file);
        return EXIT_SUCCESS;
    }
    if (current != NULL)
        current_fd = open(current, O_WRONLY | O_CLOEXEC);
    while (choose_next_file()) {
        if ((argc == 2 || argc == 3) && strcmp(argv[1], file) == 0)
            return run_file(argv[2]);
    }
    if (begin == entries && argc <= 2)
        return run_file(argv[1]);
    (void)fprintf(stderr, "usage: %s FILE [TEST[:NUMBER]]; --list prints the files\n", program);
    return EXIT_USAGE;
}
