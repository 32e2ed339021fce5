#!/bin/bash
# Tests the runners with small tests that pass, fail, or fail only the first time: what counts, and what is printed.
# The runners are copied to a temporary tree, so the logs of these failures do not stay in build/cluster.
. "$(dirname "$0")/cluster/lib/test.sh"
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
mkdir "$tree/test"
cp -r "$here" "$here"/../{run_unit,parts,results,owner}.sh "$tree/test"
cd "$tree" || exit 1
unset AGAIN CI SKEP_LAB_DIR SKIPS_FAIL "${!PROOF_@}"

# run COMMAND...: sets `out` and `status`. A test that fails only the first time starts afresh.
run() {
    rm -f tried
    out=$("$@" 2>&1)
    status=$?
}
last_lines() { tail -n "$1" <<<"$out"; }

# ---- unit tests -------------------------------------------------------------------------------------

# unit_file NAME SOURCE: writes a file of unit tests.
unit_file() { printf '#include <unistd.h>\n#include "test/lib/unit.h"\n%s\n' "$2" >"test_$1.c"; }
unit_file good 'static int files, open_fixtures;
static void once(void) { files++; }
static void up(void) { open_fixtures++; }
static void down(void) { open_fixtures--; }
FILE_FIXTURE(once, NULL);
FIXTURE(up, down);
TEST_LOOP(inside, 0, 2 * files) { ck_assert(open_fixtures == 1); }
FIXTURE(NULL, NULL);
TEST(outside) { ck_assert(open_fixtures == 0 && files == 1); }'
unit_file flaky 'TEST(first) { ck_assert_msg(fopen("tried", "wx") == NULL, "the first try fails"); }
TEST(second) { ck_assert(1); }'
unit_file skip 'TEST(moon) { SKIP_UNLESS(0, "it needs a moon"); abort(); }'
unit_file needs 'TEST(present) { NEEDS("sh /etc"); ck_assert(1); }
TEST(absent) { NEEDS("sh no-such-program"); abort(); }
TEST(rights) { NEEDS("root"); ck_assert(1); }'
unit_file unfit 'FILE_NEEDS("/no/such/file");
FILE_FIXTURE(abort, NULL);
TEST(never) { abort(); }'
unit_file idle 'static void up(void) { ck_assert(1); }
FIXTURE(up, up);
TEST(silent) {}
TEST_LOOP(empty, 0, 0) { ck_assert(1); }'
unit_file crash 'TEST(first) { ck_abort_msg("the assertion that matters"); }
TEST(second) { for (int i = 0; i < 500; i++) puts("noise"); abort(); }'
unit_file exit 'TEST(leaves) { exit(0); }'
unit_file leak 'static void complain(void) { _exit(23); }
TEST(passes) { ck_assert(atexit(complain) == 0); }'
unit_file hang 'TEST(waits) { pause(); }'
build_unit_programs() {
    local name libs
    read -ra libs < <(pkg-config --libs check)
    gcc -c -D_GNU_SOURCE -I"$here/../.." test_*.c "$here"/../{unit/main,lib/expect,lib/machine}.c || return
    for name in test_*.o; do gcc -o "${name%.o}" "$name" main.o expect.o machine.o "${libs[@]}" || return; done
    gcc -o several test_{exit,good,skip}.o main.o expect.o machine.o "${libs[@]}"
}
check "programs of unit tests build" build_unit_programs

run test/run_unit.sh ./test_good
same "unit tests pass, each in its fixture" "0 3 passed, 0 failed" "$status $out"
check "their processor time is recorded" grep -qP '^test_good\t[0-9.]+\t[0-9.]+\t3$' build/times/unit.tsv
run test/run_unit.sh ./test_good ./test_flaky
same "a unit test gets no second try" \
    "1 failed: test_flaky first; run it alone with: ./test_flaky test_flaky first"$'\n'"4 passed, 1 failed" "$status $(last_lines 2)"
run test/run_unit.sh ./several
same "an early exit fails only its own file, and a skipped test is named" "1 skipped: test_skip moon: it needs a moon
failed: test_exit leaves; run it alone with: ./several test_exit leaves
3 passed, 1 failed, 1 skipped" "$status $(last_lines 3)"
echo "test_exit has a reason" >not_here
run env UNIT_SKIP=not_here test/run_unit.sh ./several
same "a whole file can be skipped" "0 3 passed, 0 failed, 2 skipped" "$status $(last_lines 1)"
run test/run_unit.sh ./test_needs ./test_unfit
same "a test and a file name what they lack" "0 skipped: test_needs absent: it needs no-such-program
skipped: test_unfit: it needs /no/such/file
2 passed, 0 failed, 2 skipped" "$status $out"
says "root without privileges runs the tests that need none" '^1 passed, 0 failed, 2 skipped' \
    setpriv --bounding-set -sys_admin test/run_unit.sh ./test_needs
run ./several test_good inside:1
same "one round of a loop runs alone" "0 1 passed, 0 failed" "$status $out"
refuses "a misspelt unit test does not pass" "has no test" ./test_good insid
run test/run_unit.sh ./test_idle
same "a test without an assertion and an empty loop have failed" "1 0 passed, 2 failed" "$status $(last_lines 1)"
run test/run_unit.sh ./test_crash
says "an assertion is printed although 500 lines and a crash follow it" "the assertion that matters" echo "$out"
says "the test that crashed is named" "^failed: test_crash second;" echo "$out"
run test/run_unit.sh ./test_leak
same "an error after the last test, such as a leak, is a failure" "1 1 passed, 1 failed" "$status $(last_lines 1)"
run env UNIT_SECONDS=1 test/run_unit.sh ./test_hang
same "a test that hangs has failed" "1 0 passed, 1 failed" "$status $(last_lines 1)"
run test/run_unit.sh ./test_missing
same "a program that is missing has failed" "1 0 passed, 1 failed" "$status $(last_lines 1)"

# ---- the statements of shell tests ------------------------------------------------------------------

# verdict STATEMENT ARGUMENT...: prints ok or FAILED.
verdict() { "$1" why "${@:2}" | awk 'NR == 1 { print $1 }'; }
holds() { same "this holds: $*" ok "$(verdict "$@")"; }
fails() { same "this fails: $*" FAILED "$(verdict "$@")"; }
broken_pipeline() { false | sort; }

holds says_not secret echo public
fails says_not secret echo a secret
fails says_not secret no-such-program
fails says_not secret broken_pipeline
fails says_not '(' echo public
fails says_not '' true
holds prints_nothing true
fails prints_nothing echo something
fails prints_nothing false
fails prints_nothing broken_pipeline
fails prints_nothing eval 'cat <(no-such-program)'
holds prints_nothing matches secret /dev/null
fails prints_nothing matches -s secret no-such-file
holds same a a
fails same a b
fails same "$(false)" "$(false)"
fails same "$(false) $(false)" ' '
fails says '' true
fails refuses '' no-such-program
holds check fails_with 'no such file' cat no-such-file
fails check fails_with denied no-such-program
fails check fails_with denied echo denied
# No lab is up in this folder, so none of these questions gets an answer.
for question in no_containers is_clean 'engines_run web 0' 'tasks_run web 0' 'none_on web w1 0' 'no_output lost nothing w1' \
    'no_output files_with secret w1 /etc'; do
    SKEP_LAB_DIR=$tree/no-lab fails check eval "$question"
done

# ---- cluster tests ----------------------------------------------------------------------------------

# cluster_test NAME COMMANDS: writes a cluster test that needs no lab.
cluster_test() {
    printf '#!/bin/bash\n# A test.\n# lab: own\n# seconds: 60\n. test/cluster/lib/test.sh\n%s\nfinish\n' "$2" >"test_$1.sh"
}
cluster_test good 'same "its lab is patient" 1 "$LAB_PATIENT"'
cluster_test failover $'# failover: yes\ncheck "its lab has the defaults" test -z "$LAB_PATIENT"'
cluster_test flaky 'check "it was tried before" test -e tried; touch tried'
cluster_test noisy 'check "a long output" sh -c "seq 100; echo FAILED in the middle; seq 100; echo the reason; false"'
cluster_test busy 'pgrep -f "skep-busy $(cat runner)\$" >busy; check "it holds" true'
cluster_test skips 'skip "a program is missing"'
cluster_test nested 'check "another test" bash test_skips.sh'
cluster_test empty ''
cluster_test early 'check "it holds" true; exit 0'
cluster_test daemon 'check "an orphan computes for a second" setsid -f sh -c "ulimit -t 1; while :; do :; done"'
alone='run it alone with: test/cluster/run.sh test_flaky.sh'

run test/cluster/run.sh -j 1 test_good.sh test_failover.sh test_skips.sh test_daemon.sh
same "only a test of failover has the default timeouts, and a skipped test is named" \
    "0 skipped: test_skips: a program is missing"$'\n'"3 passed, 0 failed, 1 skipped" "$status $(last_lines 2)"
says "the processor time of a test includes its daemons" $'^test_daemon\t(0\\.[5-9]|[1-9])' cat build/times/cluster.tsv
run test/cluster/run.sh -j 1 test_good.sh test_flaky.sh
same "a cluster test gets no second try" "1 failed: test_flaky; $alone"$'\n'"1 passed, 1 failed" "$status $(last_lines 2)"
run test/cluster/run.sh -j 1 test_empty.sh test_early.sh
same "tests that check nothing or end early have failed" "1 0 passed, 2 failed" "$status $(last_lines 1)"
run test/cluster/run.sh -j 1 test_noisy.sh
says "a failure in the middle of a long output is printed" "^FAILED in the middle" echo "$out"
says "the end of a long output is printed" "^the reason" echo "$out"
run test/cluster/run.sh -j 1 -r 3 test_flaky.sh
same "with -r every run counts" "1 failed: test_flaky.1; $alone"$'\n'"2 passed, 1 failed" "$status $(last_lines 2)"
# shellcheck disable=SC2016
run sh -c 'echo $$ >runner && exec test/cluster/run.sh -j 1 -b 2 test_busy.sh'
same "with -b busy processes run beside the test" 2 "$(wc -l <busy)"
says_not "they end with the runner" "skep-busy $(<runner)\$" ps -eww -o args
says "the runner reports the machine's load" '^[0-9]+ s with up to 1 at a time; the processors were busy for [0-9]+ %' echo "$out"
run env SKIPS_FAIL=1 test/cluster/run.sh -j 1 test_skips.sh test_nested.sh
same "where skips fail, they also do in a test that another one runs" "1 0 passed, 2 failed" "$status $(last_lines 1)"
refuses "a misspelt suite does not pass" "no such test or suite: gait" test/cluster/run.sh gait
refuses "-r wants a number" "take a number" test/cluster/run.sh -r many test_good.sh

# Each of these notes its start and its end, and gives the others a second in which to start.
for name in one two; do cluster_test $name 'echo start >>order; check "it waits" sleep 1; echo end >>order'; done
cluster_test solo $'# alone: yes\necho START >>order; check "it waits" sleep 1; echo END >>order'
run test/cluster/run.sh -j 3 test_one.sh test_solo.sh test_two.sh
same "nothing runs beside a test that wants to be alone" "START END" "$(head -n 2 order | xargs)"

cluster_test endless 'echo $$ >began; sleep 600; touch ended'
test/cluster/run.sh test_endless.sh >interrupted 2>&1 &
eventually 10 "a test has begun" test -s began
kill $!
wait $!
same "an interrupt ends the runner" "130 interrupted; removing the labs" "$? $(<interrupted)"
check "and its test" test ! -e ended -a ! -e "/proc/$(<began)"
grep -v '^# lab:' test_good.sh >test_headless.sh
refuses "a test must say which lab it wants" "needs a line '# lab:" test/cluster/run.sh test_headless.sh

listed() { test/cluster/run.sh -l "$@" | cut -d ' ' -f 1 | sort; }
same "each cluster test is in exactly one suite" "$(cd test/cluster && printf '%s\n' test_*.sh slow/*.sh | sort)" \
    "$(listed check gate rest slow)"
repeated_subjects() { test/cluster/run.sh -l check gate | sed 's/^[^ ]* *//' | sort | uniq -d; }
prints_nothing "the gate has one test of each subject" repeated_subjects

# This lab only notes its commands.
cat >test/cluster/lab <<'END'
#!/bin/bash
echo "$*" >>lab_calls
if [ "$1" = up ]; then mkdir "$SKEP_LAB_DIR"; else rm -rf "$SKEP_LAB_DIR"; fi
END
sed 's/^# lab: own/# lab: -m 1/' test_good.sh | tee test_first.sh >test_second.sh
run env SKEP_LAB_DIR="$tree/lab" test/cluster/run.sh -j 1 test_first.sh test_second.sh
same "tests that want the same hosts do not share a lab" "0 up -m 1 down up -m 1 down" "$status $(head -n 4 lab_calls | xargs)"

# ---- make proofs ------------------------------------------------------------------------------------

mkdir bin
ln -s /bin/true bin/make
cp "$here/../proofs.sh" test
run env PATH="$tree/bin:$PATH" test/proofs.sh test_good.sh
same "make proofs can run chosen tests" "0 2 passed, 0 failed" "$status $(last_lines 1)"
run env PATH="$tree/bin:$PATH" test/proofs.sh test_good.sh test_skips.sh
same "it fails if one of them skips itself" "1 2 passed, 1 failed" "$status $(last_lines 1)"
says "and so does the command that it advises" "alone with: env SKIPS_FAIL=1 test/cluster/run.sh test_skips.sh$" echo "$out"
rm bin/make

# ---- parts and their summary ------------------------------------------------------------------------

parts() { run bash -c ". test/parts.sh; $1; summary"; }

parts 'part one seq 100; part two bash test_skips.sh'
same "a passing run prints a line per part, and names what was skipped" "0 one two ==== skipped: 1" \
    "$status $(cut -d ' ' -f 1 <<<"$out" | xargs)"
same "it counts what was skipped" "1 passed, 0 failed, 1 skipped" "$(last_lines 1)"
parts 'part_in "env A=b" cluster test/cluster/run.sh -j 1 test_flaky.sh; part other true'
same "a failing run ends with the command for the test" \
    "1 failed: test_flaky; ${alone/: /: env A=b }"$'\n'"1 passed, 1 failed" "$status $(last_lines 2)"
same "the failed statement is printed at once and at the end" 2 "$(grep -c 'test_flaky: *FAILED  it was tried' <<<"$out")"
parts 'part crash sh -c "echo 5 passed, 0 failed; exit 1"'
same "a part that exits with an error has failed" "1 5 passed, 1 failed" "$status $(last_lines 1)"
parts 'part idle echo 0 passed, 0 failed'
same "a part that has run no test has failed" "1 0 passed, 1 failed" "$status $(last_lines 1)"
parts 'parts_of false'
same "a script of parts that breaks off has failed" "1 0 passed, 1 failed" "$status $(last_lines 1)"
SKIPS_FAIL=1 parts 'part unit test/run_unit.sh ./test_skip'
same "where nothing may be skipped, a skipped unit test fails" "1 0 passed, 1 failed" "$status $(last_lines 1)"

# ---- continuing a run -------------------------------------------------------------------------------

commit() { git -c user.name=test -c user.email=test@skep.invalid commit -qam change && git rev-parse --short=8 HEAD; }
# continued: a run with a part and a cluster test that pass, a part that skips, and a cluster test that fails the first time.
continued() {
    : >ran
    out=$(bash -c '. test/parts.sh; resumable; expected_parts=(one other)
        part one sh -c "echo one >>ran; ${EDIT:-}"; part skips sh -c "echo skips >>ran; ${UNDO:-:}; bash test_skips.sh"
        part cluster test/cluster/run.sh -j 1 -c "$results" test_noted.sh test_flaky.sh; summary' 2>&1)
    status="$? $(xargs <ran)"
}
cluster_test noted 'check "it runs" sh -c "echo noted >>ran"'
git init -q && printf '%s\n' '*' '!*.source' >.gitignore && echo 1 >a.source && git add a.source && first=$(commit)
rm -f tried
continued
same "the first run tries everything" "1 one skips noted" "$status"
says "it says what has passed on which commit" "^passed on $first \(2\): one test_noted$" echo "$out"
says "and what has never run" "^never run in this clone \(1\): other$" echo "$out"
continued
same "the second leaves out what has passed, and counts it" "0 skips 3 passed, 0 failed, 1 skipped" "$status $(last_lines 1)"
says "it does not hide the earlier failure" "^passed only at a later attempt on $first .*test_flaky" echo "$out"
AGAIN=1 continued
same "AGAIN runs everything" "0 one skips noted" "$status"
for change in 'echo 2 >a.source' 'echo 1 >b.source' 'echo 2 >b.source' 'export PROOF_PARTS=some' commit 'unset PROOF_PARTS'; do
    eval "$change" >/dev/null
    continued
    same "so does a run after: $change" "0 one skips noted" "$status"
done
echo 3 >a.source && EDIT='echo 4 >a.source' continued && echo 3 >a.source && continued
same "a run during an edit does not count" "0 one skips noted" "$status"
echo 5 >a.source && EDIT='echo 6 >a.source' UNDO='echo 5 >a.source' continued && continued
same "nor does the rest of it after the edit is undone" "0 one skips noted" "$status"
rm -rf .git

# ---- .ci/run and make check-all, with programs that only note their start and their end -------------

mkdir -p .ci build/release deploy test/{platforms,fuzz,search,torture,vm}
for file in .ci/run test/{check,gate,check_all,when_idle,platforms/run}.sh; do cp "$here/../../$file" "$file"; done
cat >bin/make <<'END'
#!/bin/bash
case "$*" in
'-s check') exec test/check.sh ;;
esac
echo "start $0 $*" >>calls
[[ "$0 $*" != *@(analyze|fuzz/run|-programs|cluster/run|prepare)* ]] || sleep 0.5
echo "end $0 $*" >>calls
[ "$*" != "${BROKEN:-none}" ]
END
chmod +x bin/make
for file in build/release/{sim,mix} deploy/{test_install,debian_root}.sh test/{build,tidy,test_runners,test_makefile,test_pins,torture/short,platforms/{bundle,lend_node}}.sh \
    test/{cluster,fuzz,vm}/run.sh test/cluster/{images/build,prepare}.sh test/search/test_search.py; do cp bin/make "$file"; done
for file in test/platforms/{macos,mbedtls4,testing}.sh; do
    printf '%s\n' '#!/bin/bash' '. test/parts.sh' "part ${file##*/} true" summary | install /dev/stdin "$file"
done
mkdir -p build/debian13 build/debian12/bundle

run env PATH="$tree/bin:$PATH" BROKEN='-s unit-few' .ci/run
same "CI ends with a failure of make check" "1 failed: unit; run it alone with: make -s unit-few" "$status $(last_lines 2 | head -n 1)"
suites() { sed -n 's|^start test/cluster/run.sh ||p' calls | xargs; }
same "it runs the cluster tests of two suites" "check gate" "$(suites)"
check "make check-all passes" env PATH="$tree/bin:$PATH" test/check_all.sh
same "it adds the third, and a test that needs another kernel" "check gate rest test/platforms/test_network_ports.sh" "$(suites)"
prints_nothing "no lab runs beside a compiler, the analyzer or a fuzzer" awk '
    /make -s -j|test\/build|analyze|fuzz\/run|prepare|test_install|test_runners/ { compilers += $1 == "start" ? 1 : -1 }
    /demo|cluster\/run|short\.sh/ { labs += $1 == "start" ? 1 : -1 }
    compilers && labs' calls
cp --remove-destination "$here/lab" test/cluster/lab
unprivileged=(env PATH="$tree/bin:$PATH" setpriv --bounding-set -sys_admin)
says "without namespaces, make check passes and names the cluster test" '^skipped: cluster: .*forbids namespaces' "${unprivileged[@]}" test/check.sh
refuses "the gate fails there" 'may skip nothing, but: cluster' "${unprivileged[@]}" .ci/run
finish
