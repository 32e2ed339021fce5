#!/bin/bash
# Tests the runners with small tests that pass, fail, or fail only the first time: what counts, and what is printed.
# The runners are copied to a temporary tree, so the logs of these failures do not stay in build/cluster.
. "$(dirname "$0")/cluster/lib/test.sh"
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
mkdir "$tree/test"
cp -r "$here" "$here"/../{run_unit,parts}.sh "$tree/test"
cd "$tree" || exit 1
unset CI SKEP_LAB_DIR

# run COMMAND...: sets `out` and `status`. A test that fails only the first time starts afresh.
run() {
    rm -f tried
    out=$("$@" 2>&1)
    status=$?
}
last_lines() { tail -n "$1" <<<"$out"; }

# ---- unit tests -------------------------------------------------------------------------------------

cat >program.c <<'END'
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char *name;

START_TEST(first)
{
    if (strstr(name, "flaky") != NULL && access("tried", F_OK) != 0) {
        fclose(fopen("tried", "w"));
        ck_abort_msg("the first try fails");
    }
    ck_assert_msg(strstr(name, "bad") == NULL, "the assertion that matters");
}
END_TEST

START_TEST(second)
{
    if (strstr(name, "crash") != NULL)
        abort();
}
END_TEST

int main(int argc, char **argv)
{
    Suite *s = suite_create("runner");
    TCase *tc = tcase_create("all");

    name = argv[0];
    tcase_add_test(tc, first);
    tcase_add_test(tc, second);
    suite_add_tcase(s, tc);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    for (int i = 0; strstr(name, "noisy") != NULL && i < 500; i++)
        fprintf(stderr, "    #%d 0x1234 in a long report\n", i);
    return srunner_ntests_failed(r) != 0;
}
END
check "a check program builds" gcc -o test_good program.c $(pkg-config --cflags --libs check)
for name in flaky bad_noisy bad_crash; do cp test_good test_$name; done

run test/run_unit.sh ./test_good
same "a unit test passes" "0 2 passed, 0 failed" "$status $(last_lines 1)"
run test/run_unit.sh ./test_good ./test_flaky
same "a unit test gets a second try, and the last lines name it" \
    "0 passed only on the second try: test_flaky"$'\n'"4 passed, 0 failed" "$status $(last_lines 2)"
run env CI=true test/run_unit.sh ./test_good ./test_flaky
same "with CI=true a unit test gets no second try" "1 3 passed, 1 failed" "$status $(last_lines 1)"
run test/run_unit.sh ./test_bad_noisy
same "a unit test that fails twice has failed" "1 1 passed, 1 failed" "$status $(last_lines 1)"
says "its assertion is printed although 500 lines follow it" "the assertion that matters" echo "$out"
run env CI=true test/run_unit.sh ./test_bad_crash
says "an assertion is printed although a crash follows it" "the assertion that matters" echo "$out"
run test/run_unit.sh ./test_missing
same "a program that is missing has failed" "1 0 passed, 1 failed" "$status $(last_lines 1)"

# ---- cluster tests ----------------------------------------------------------------------------------

# cluster_test NAME COMMANDS: writes a cluster test that needs no lab.
cluster_test() {
    printf '#!/bin/bash\n# A test.\n# lab: own\n# seconds: 60\n. test/cluster/lib/test.sh\n%s\nfinish\n' "$2" >"test_$1.sh"
}
cluster_test good 'check "it holds" true'
cluster_test flaky 'check "it was tried before" test -e tried; touch tried'
cluster_test noisy 'check "a long output" sh -c "seq 100; echo FAILED in the middle; seq 100; echo the reason; false"'
cluster_test busy 'pgrep -f "skep-busy $(cat runner)\$" >busy; check "it holds" true'

run test/cluster/run.sh -j 1 test_good.sh test_flaky.sh
same "a cluster test gets a second try, and the last lines name it" \
    "0 passed only on the second try: test_flaky"$'\n'"2 passed, 0 failed" "$status $(last_lines 2)"
run env CI=true test/cluster/run.sh -j 1 test_good.sh test_flaky.sh
same "with CI=true a cluster test gets no second try" "1 1 passed, 1 failed" "$status $(last_lines 1)"
run test/cluster/run.sh -j 1 -o test_noisy.sh
same "a cluster test that fails has failed" "1 0 passed, 1 failed" "$status $(last_lines 1)"
says "a failure in the middle of a long output is printed" "^FAILED in the middle" echo "$out"
says "the end of a long output is printed" "^the reason" echo "$out"
run test/cluster/run.sh -j 1 -r 3 test_flaky.sh
same "with -r every run counts" "1 failed: test_flaky.1"$'\n'"2 passed, 1 failed" "$status $(last_lines 2)"
# shellcheck disable=SC2016
run sh -c 'echo $$ >runner && exec test/cluster/run.sh -j 1 -b 2 test_busy.sh'
same "with -b busy processes run beside the test" 2 "$(wc -l <busy)"
same "they end with the runner" "" "$(xargs -r ps -o pid= -p <busy)"
refuses "-r wants a number" "take a number" test/cluster/run.sh -r many test_good.sh

# ---- the summary of make check ----------------------------------------------------------------------

parts='. test/parts.sh; part unit test/run_unit.sh ./test_flaky; part other true; summary'
run bash -c "$parts"
same "the last lines of the summary name a second try" \
    "0 passed only on the second try: test_flaky"$'\n'"3 passed, 0 failed" "$status $(last_lines 2)"
run env CI=true bash -c "$parts"
same "with CI=true the summary has a failure" "1 2 passed, 1 failed" "$status $(last_lines 1)"
says "the summary repeats the assertion" "the first try fails" echo "$(last_lines 6)"
run bash -c '. test/parts.sh; part crash sh -c "echo 5 passed, 0 failed; exit 1"; summary'
same "a part that exits with an error has failed" "1 5 passed, 1 failed" "$status $(last_lines 1)"
run bash -c '. test/parts.sh; part outer bash -c ". test/parts.sh; part one true; part two true; summary"; summary'
same "the summary lists the parts of a part" "outer one two" "$(last_lines 5 | awk 'NR <= 3 { print $1 }' | xargs)"
same "they count once" "0 2 passed, 0 failed" "$status $(last_lines 1)"
finish
