#!/bin/bash
# Runs the given check programs, several at a time; prints each failing one's output and the totals.
# Up to four programs that fail get a second try when all others are done, because a busy machine can upset
# those with deadlines. The last lines name each program that needed it. With CI=true there is no second try.
#   test/run_unit.sh PROGRAM...
#   UNIT_JOBS=N   programs at a time (default: one per core)
set -u
SECOND_TRIES_MAX=4 # more failures than this are no accident
OUTPUT_LINES_MAX=60
SECONDS_MAX=900 # only ends a program that hangs; the simulations take minutes under sanitizers on a busy machine
[ "${CI:-}" != true ] || SECOND_TRIES_MAX=0

# Each program has a host's ports to itself, and a folder of its own for the names of network namespaces.
apart() {
    [ "$(id -u)" -eq 0 ] || { "$@"; return; }
    mkdir -p /run/netns
    # shellcheck disable=SC2016
    unshare --mount --net sh -c 'mount -t tmpfs none /run/netns && ip link set lo up && exec "$@"' sh "$@"
}

# failed_assertions CHECK-LOG OUTPUT: prints the lines that say why a program failed. The check library prints its
# failures only at the end of a run, which a crash or a hang never reaches, but it writes each to its log at once.
failed_assertions() {
    {
        awk '/^[^ ]+:[0-9]+:[PFE]:/ { show = ($0 !~ /^[^ ]+:[0-9]+:P:/) ? 20 : 0 }
             /^(Results for all suites run|Running suite|[0-9]+%: Checks)/ { show = 0 }
             show-- > 0' "$1"
        grep -aE '^[^ ]+\.[ch]:[0-9]+:|ERROR: [A-Za-z]+Sanitizer|^SUMMARY: |[Aa]ssertion.* failed' "$2" |
            grep -avE '^[^ ]+:[0-9]+:P:'
    } | awk '!seen[$0]++' | head -n 100
}

run_one() {
    local t=$1 dir rc line checks=0 bad=0 start=$SECONDS
    dir=$(mktemp -d)
    : >"$dir/check"
    (export ASAN_OPTIONS=detect_leaks=1 CK_FORK="${CK_FORK:-no}" CK_LOG_FILE_NAME=$dir/check &&
        apart timeout $SECONDS_MAX "$t") >"$dir/output" 2>&1
    rc=$?
    # check closes with "NN%: Checks: C, Failures: F, Errors: E"
    line=$(grep -aE '^[0-9]+%: Checks: ' "$dir/output" | tail -n 1)
    if [[ $line =~ Checks:\ ([0-9]+),\ Failures:\ ([0-9]+),\ Errors:\ ([0-9]+) ]]; then
        checks=${BASH_REMATCH[1]} bad=$((BASH_REMATCH[2] + BASH_REMATCH[3]))
    fi
    if [ $rc -eq 0 ] && [ -n "$line" ] && [ "$bad" -eq 0 ]; then
        echo "ok ${t##*/}: $checks in $((SECONDS - start)) s"
    else
        [ "$bad" -gt 0 ] || bad=1
        {
            tail -n $OUTPUT_LINES_MAX "$dir/output" | awk '{ print "  | " $0 }'
            echo "FAILED ${t##*/} (exit $rc): $bad of $checks"
            failed_assertions "$dir/check" "$dir/output" | sed 's/^/          /'
            [ $rc -ne 124 ] || echo "          it took longer than $SECONDS_MAX s"
        } >"$dir/report"
        flock "$0" cat "$dir/report" # in one piece: other programs report at the same time
    fi
    rm -rf "$dir"
}

if [ "${1-}" = --one ]; then
    run_one "$2"
    exit
fi
log=$(mktemp)
trap 'rm -f "$log"' EXIT
printf '%s\n' "$@" | xargs -P "${UNIT_JOBS:-$(nproc)}" -n 1 "$0" --one | tee "$log"
again=$(awk '/^FAILED test_/ { print $2 }' "$log")
if [ -n "$again" ] && [ "$(wc -l <<<"$again")" -le $SECOND_TRIES_MAX ]; then
    for name in $again; do
        echo "second try, alone: $name"
        "$0" --one "$(printf '%s\n' "$@" | grep "/$name\$")"
    done | tee -a "$log"
fi
# The last try of each program counts. A program without a result has failed.
awk -v missing=$# '/^ok test_/ { sub(":", "", $2); if ($2 in f) print "passed only on the second try: " $2; p[$2] = $3; f[$2] = 0 }
     /^FAILED test_/ { f[$2] = $(NF - 2); p[$2] = $NF > $(NF - 2) ? $NF - $(NF - 2) : 0 }
     END { for (t in p) { passed += p[t]; failed += f[t]; missing-- }
           failed += missing
           printf "%d passed, %d failed\n", passed, failed; exit failed > 0 }' "$log"
