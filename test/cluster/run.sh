#!/bin/bash
# Runs cluster tests, each once, with a time limit, and in a new lab. What a failed test said, with the time, and the logs
# of its hosts stay in build/cluster. build/times/cluster.tsv gets the latest processor time and duration of each test, with
# its lab's daemons and containers. Closes with the machine's load, the tests that were skipped or failed, and the totals.
#   test/cluster/run.sh [-h] [-c FILE] [-j JOBS] [-k] [-l] [-r TIMES] [-b PROCESSES] [test_x.sh | slow/x.sh | SUITE ...]
#     -c  for check_all.sh: records the results in this file, and leaves out what has passed on this source (test/results.sh)
#     -j  tests at a time (default: three for two cores)
#     -k  stops at the first test that fails and keeps its lab, unless the test has removed that itself
#     -l  only lists the tests, with their subjects
#     -r  runs the tests this many times; every run counts
#     -b  keeps this many busy processes running beside the tests
# The suites are `check` and `gate` (the tests with such a header), `rest` (the other test_*.sh) and `slow` (that folder).
# Without an argument, the first three run.
set -u
here=$(cd "$(dirname "$0")" && pwd)
. "$here/lib/usage.sh"
. "$here/../results.sh"
root=${here%/*/*}
times=$root/build/times/cluster.tsv
base=${SKEP_LAB_DIR:-/run/skep-test-$$}
jobs=$(($(nproc) * 3 / 2)) keep='' list='' rounds=1 busy=0
memory_gb=$(awk '/^MemTotal:/ { print int($2 / 1048576) + 1 }' /proc/meminfo)
[ "$jobs" -le 6 ] || jobs=6
[ "$jobs" -le "$memory_gb" ] || jobs=$memory_gb
while getopts hc:j:klr:b: option; do
    case $option in
    c) results_open "$OPTARG" || { echo "-c needs a writable file, and the top of a clone as the current folder" >&2 && exit 2; } ;;
    j) jobs=$OPTARG ;;
    k) keep=1 && jobs=1 ;;
    l) list=1 ;;
    r) rounds=$OPTARG ;;
    b) busy=$OPTARG ;;
    h) sed -n '2,/^set/s/^# \?//p' "$0" && exit ;;
    *) echo "$0 -h lists the options" >&2 && exit 2 ;;
    esac
done
shift $((OPTIND - 1))
if ! [[ $jobs =~ ^[1-9][0-9]*$ && $rounds =~ ^[1-9][0-9]*$ && $busy =~ ^(0|[1-9][0-9]*)$ ]]; then
    echo "-j and -r take a number from 1, and -b takes a number from 0" >&2
    exit 2
fi

header() { sed -n "s/^# $1: *//p" "$2" | head -n 1; }

is_slow() { [ "$(dirname "$1")" -ef "$here/slow" ]; }

# suite_of FILE: prints the suite of a test_*.sh.
suite_of() { sed -nE 's/^# (check|gate): .*/\1/p; $s/.*/rest/p' "$1" | head -n 1; }

# tests_of NAME: prints the files of a suite, or the file of that name.
tests_of() {
    local file
    case $1 in
    slow) printf '%s\n' "$here"/slow/*.sh ;;
    check | gate | rest) for file in "$here"/test_*.sh; do [ "$(suite_of "$file")" != "$1" ] || echo "$file"; done ;;
    *) if [ -f "$1" ]; then echo "$1"; else echo "$here/$1"; fi ;;
    esac
}

# ---- one worker: takes tests off the queue, and has one lab at a time ---------------------------------

# stamp: the text on stdin, each line with its time, as logs have it.
stamp() {
    local line now
    while IFS= read -r line; do
        now=$EPOCHREALTIME
        TZ=UTC printf '%(%H:%M:%S)T.%s %s\n' "${now%.*}" "${now: -6:3}" "$line"
    done
}

# worker_ms: prints the processor time of this worker and all its labs so far.
worker_ms() {
    { usage_ms "$cgroup" && usage_ms "${SKEP_LAB_DIR##*/}" && cat "$SKEP_LAB_USAGE"; } | awk '{ ms += $1 } END { print ms }'
}

# record PASSED FAILED: notes the result and the times of the test in run_test.
record() {
    local ms=$(($(worker_ms) - start_ms))
    local processor=$((ms / 1000)).$((ms % 1000 / 100))
    echo "  $((SECONDS - start)) s with its lab, $processor s of processor time"
    echo "$1 $2" >>"$queue.totals"
    results_add "$name" "$1" "$2" "$(grep -c "^skipped: $name:" "$queue.skipped")"
    [ "$2" -eq 0 ] || echo "failed: $name; run it alone with: ${SKIPS_FAIL:+env SKIPS_FAIL=1 }test/cluster/run.sh ${test#"$here"/}" >>"$queue.failed"
    {
        flock 9 && touch "$times"
        printf 'test\tprocessor_s\twall_s\n' >"$times.new"
        { printf '%s\t%s\t%s\n' "$name" $processor $((SECONDS - start)) && awk -v name="$name" 'NR > 1 && $1 != name' "$times"; } |
            sort -k 2,2nr >>"$times.new"
        mv "$times.new" "$times"
    } 9>"$times.lock"
}

# run_test ROUND FILE: its output and its verdict go to stdout; "PASSED FAILED" to the totals.
run_test() {
    local round=$1 test=$2 name wants seconds logs out rc line ok=0 bad=0 start=$SECONDS start_ms
    start_ms=$(worker_ms)
    name=$(basename "$test" .sh)
    [ "$rounds" -eq 1 ] || name+=.$round
    if [ -z "${AGAIN:-}" ] && line=$(results_passed "$name"); then
        echo "== $name has passed in an earlier run"
        echo "$line 0" >>"$queue.totals"
        return
    fi
    wants=$(header lab "$test")
    # Slow tests run alone, and so they keep Skep's default timeouts too.
    export LAB_PATIENT=''
    is_slow "$test" || [ "$(header failover "$test")" = yes ] || LAB_PATIENT=1
    if [ "$(header vm "$test")" = yes ]; then local -x LAB_VM=1 LAB_ENCRYPT=1 LAB_PATIENT=1; fi
    # The limit only ends a test that hangs. A short test that mostly computes needs many times as long on a busy machine.
    seconds=$(($(header seconds "$test") * 3))
    [ "$seconds" -ge 900 ] || seconds=900
    [ -z "${LAB_VM:-}" ] || seconds=$((seconds * 2))
    echo "== $name: $(sed -n 2p "$test" | sed 's/^# *//')"
    logs=$root/build/cluster/$name.$(date +%H%M%S)
    mkdir -p "$logs"
    # shellcheck disable=SC2086 # the header has several arguments
    if [ "$wants" != own ] && ! SKEP_LAB_LOGS=$logs "$here/lab" up $wants; then
        echo "  FAILED  no lab to run in; its logs: build/cluster/${logs##*/}"
        record 0 1
        return 1
    fi
    # The kernel may share the processors out by session. Every daemon has its own, so all tests in one would starve.
    # That also hides the test from a ^C, so it leaves its process ID for `cleanup`.
    out=$(set -o pipefail && SKEP_LAB_LOGS=$logs setsid -w sh -c 'echo $$ >"$0" && exec "$@"' "$pid_file" \
        timeout -k 60 "$seconds" bash "$test" 2>&1 | tee >(stamp >"$logs/output"))
    rc=$?
    rm -f "$pid_file"
    grep -av '^skipped: ' <<<"$out"
    sed -n "s/^skipped: [^:]*:/skipped: $name:/p" <<<"$out" >>"$queue.skipped"
    line=$(grep -aE '^[0-9]+ passed, [0-9]+ failed(, [0-9]+ skipped)?$' <<<"$out" | tail -n 1)
    if [ -n "$line" ]; then
        ok=${line%% *}
        bad=${line#*, }
        bad=${bad%% *}
    elif [ $rc -eq 0 ]; then
        echo "  FAILED  it ended without its totals"
        bad=1
    fi
    [ $rc -ne 124 ] && [ $rc -ne 137 ] || echo "  FAILED  took longer than $seconds s"
    [ $rc -eq 0 ] || [ "$bad" -gt 0 ] || bad=1
    if [ "$bad" -eq 0 ] || [ -z "$keep" ]; then
        [ ! -e "$SKEP_LAB_DIR" ] || SKEP_LAB_LOGS=$logs "$here/lab" down || { echo "  FAILED  its lab was not removed" && bad=$((bad + 1)); }
    elif [ -e "$SKEP_LAB_DIR" ]; then
        "$here/lab" save-logs "$logs"
        echo "  its lab is kept; remove it with: SKEP_LAB_DIR=$SKEP_LAB_DIR $here/lab down"
    fi
    record "$ok" "$bad"
    [ "$bad" -gt 0 ] || { rm -r "$logs" && return; }
    echo "  its logs: build/cluster/${logs##*/}"
    return 1
}

# next_entry: takes "ROUND FILE" off the queue into `entry`, and a share of the machine on descriptor 8. A test that runs
# alone waits for the whole machine, and keeps the queue locked meanwhile so that no other test overtakes it.
next_entry() {
    local share=--shared
    flock --unlock 8 && flock 9 && read -r entry <"$queue" && sed -i 1d "$queue" || return
    ! is_slow "${entry#* }" && [ "$(header alone "${entry#* }")" != yes ] || share=--exclusive
    flock $share 8
} 9>"$queue.lock"

worker() {
    local entry log=$queue.log.$1 pid_file=$queue.pid.$1 rc cgroup=skep-runner-$$-$1
    export SKEP_LAB_DIR=$base-$1 SKEP_LAB_USAGE=$queue.usage.$1
    touch "$SKEP_LAB_USAGE"
    usage_enter "$cgroup" || echo "processor times are not measured: cannot create a cgroup in $USAGE_ROOT"
    trap 'exit 130' INT TERM HUP
    exec 8>"$queue.machine"
    while next_entry; do
        run_test "${entry%% *}" "${entry#* }" >"$log" 2>&1 8>&-
        rc=$?
        flock "$queue.print" cat "$log"
        [ $rc -eq 0 ] || [ -z "$keep" ] || return
    done
}

# machine_load: prints the time in milliseconds, the processors' busy and total ticks, and the microseconds in which a
# process waited for a processor, if the kernel counts these.
machine_load() {
    awk -v now="${EPOCHREALTIME/./}" '$1 == "cpu" { busy = $2 + $3 + $4 + $7 + $8 + $9; all = busy + $5 + $6 }
        $1 == "some" { waited = substr($5, 7) }
        END { printf "%.0f %.0f %.0f %.0f\n", now / 1000, busy, all, waited }' /proc/stat $(ls /proc/pressure/cpu 2>/dev/null)
}

# ---- all of them ------------------------------------------------------------------------------------

[ $# -gt 0 ] || set -- check gate rest
mapfile -t tests < <(for name; do tests_of "$name"; done)
[ ${#tests[@]} -gt 0 ] || { echo "no test is in: $*" >&2; exit 2; }
for f in "${tests[@]}"; do
    [ -f "$f" ] || { echo "no such test or suite: ${f#"$here"/}; this lists the tests: $0 -l check gate rest slow" >&2; exit 2; }
    [[ $(header seconds "$f") =~ ^[1-9][0-9]*$ ]] || { echo "$f needs a line '# seconds: N' with its expected duration" >&2; exit 2; }
    [ -n "$(header lab "$f")" ] || { echo "$f needs a line '# lab: ARGUMENTS' or '# lab: own' (see lib/test.sh)" >&2; exit 2; }
    [ -z "$list" ] || printf '%-32s %s\n' "${f#"$here"/}" "$(header '\(check\|gate\)' "$f")"
done
[ -z "$list" ] || exit 0

queue=$(mktemp)
workers=()
cleanup() {
    local i
    trap '' INT TERM HUP
    # shellcheck disable=SC2046
    kill $(jobs -p) $(cat "$queue".pid.* 2>/dev/null) 2>/dev/null
    wait
    for ((i = 0; i < jobs; i++)); do
        [[ -n $keep && -s $queue.failed ]] || SKEP_LAB_DIR=$base-$i "$here/lab" down
        usage_remove "skep-runner-$$-$i"
    done
    rm -f "$queue" "$queue".*
}
trap cleanup EXIT
trap 'echo "interrupted; removing the labs" >&2; exit 130' INT TERM HUP

# Those that run alone come first, because later all workers would wait for the slowest. Then the longest come, so that the
# workers end together.
for f in "${tests[@]}"; do echo "$(grep -c '^# alone: yes' "$f") $(header seconds "$f") $f"; done | sort -k1,1nr -k2,2nr |
    cut -d ' ' -f 3- >"$queue.order"
for ((i = 1; i <= rounds; i++)); do sed "s/^/$i /" "$queue.order"; done >"$queue"
touch "$queue".{totals,print,failed,skipped}
mkdir -p "${times%/*}"
# Each has a session of its own, like the labs' daemons: the kernel may share the processors out by session. Each
# also ends by itself when this runner is killed.
for ((i = 0; i < busy; i++)); do
    # shellcheck disable=SC2016
    setsid bash -c 'while kill -0 "$1"; do :; done' skep-busy $$ >/dev/null 2>&1 &
done
load_before=$(machine_load)
for ((i = 0; i < jobs; i++)); do
    worker $i &
    workers+=($!)
done
wait "${workers[@]}"
awk -v jobs="$jobs" '{ ms = $5 - $1 + 1
    printf "%d s with up to %d at a time; the processors were busy for %d %% of it", ms / 1000, jobs, 100 * ($6 - $2) / ($7 - $3 + 1)
    print $8 ? sprintf(", and a process waited for one for %d %%", ($8 - $4) / ms / 10) : "" }' <<<"$load_before $(machine_load)"
cat "$queue.skipped" "$queue.failed"
# A test without a result has failed.
awk -v tests=$((${#tests[@]} * rounds)) -v skipped="$(wc -l <"$queue.skipped")" '{ passed += $1; failed += $2 }
    END { failed += tests - NR
          printf "%d passed, %d failed%s\n", passed, failed, (skipped ? ", " skipped " skipped" : ""); exit (failed > 0) }' "$queue.totals"
