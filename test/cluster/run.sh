#!/bin/bash
# Runs the cluster tests (all, or those named), each with a time limit, several at a time in labs of their
# own. Tests that want the same lab share one, one after another; a test that fails, or leaves hosts down
# or links cut, costs its followers a fresh one. What a failed test said, with the time, and the logs of its hosts
# stay in build/cluster. build/times/cluster.tsv gets the latest processor time and duration of each test, with its
# lab's daemons and containers. Closes with the tests that were skipped or failed, and the totals.
#   test/cluster/run.sh [-j JOBS] [-k] [-r TIMES] [-b PROCESSES] [test_x.sh ...]
#     -j  tests at a time (default: three per core, because they mostly wait; at most 6, and one per GB of memory)
#     -k  stops at the first test that fails and keeps its lab
#     -r  runs the tests this many times; every run counts
#     -b  keeps this many busy processes running beside the tests
set -u
here=$(cd "$(dirname "$0")" && pwd)
PATH=$here:$PATH
. "$here/lib/ask.sh"
. "$here/lib/usage.sh"
root=${here%/*/*}
times=$root/build/times/cluster.tsv
base=${SKEP_LAB_DIR:-/run/skep-test-$$}
jobs=$(($(nproc) * 3)) keep='' rounds=1 busy=0
memory_gb=$(awk '/^MemTotal:/ { print int($2 / 1048576) + 1 }' /proc/meminfo)
[ "$jobs" -le 6 ] || jobs=6
[ "$jobs" -le "$memory_gb" ] || jobs=$memory_gb
while getopts j:kr:b: option; do
    case $option in
    j) jobs=$OPTARG ;;
    k) keep=1 && jobs=1 ;;
    r) rounds=$OPTARG ;;
    b) busy=$OPTARG ;;
    *) exit 2 ;;
    esac
done
shift $((OPTIND - 1))
if ! [[ $jobs =~ ^[1-9][0-9]*$ && $rounds =~ ^[1-9][0-9]*$ && $busy =~ ^(0|[1-9][0-9]*)$ ]]; then
    echo "-j and -r take a number from 1, and -b takes a number from 0" >&2
    exit 2
fi

header() { sed -n "s/^# $1: *//p" "$2" | head -n 1; }

# lab_of FILE: prints the arguments of the test's lab, and "patient" before them unless it tests failover. Proofs run alone
# and keep Skep's defaults.
lab_of() {
    local wants
    wants=$(header lab "$1")
    [[ ${1##*/} != test_* || $(header failover "$1") == yes ]] || printf 'patient '
    echo "${wants:-own}"
}

# ---- one worker: takes tests off the queue, has one lab at a time -----------------------------------

# Every node is ready, and every manager heard of.
all_is_well() {
    local now
    now=$(nodes) && grep -q ' Leader$' <<<"$now" && ! grep -qvE ' Ready ?(Leader|Reachable)?$' <<<"$now"
}

# The lab a test found must be the lab it leaves. Its containers may still be stopping, and nodes coming back.
lab_is_whole() {
    local i
    "$here/lab" ps >/dev/null 2>&1 && ! "$here/lab" ps | grep -qE '^cut|down|dead|paused' &&
        [ -z "$("$here/lab" ctl service ls -q 2>&1)" ] || return 1
    # Each host is listed once. One that left may be missing, or have an old node that never becomes ready.
    [ "$(nodes | cut -d ' ' -f 1 | sort)" = "$("$here/lab" ps | awk '$2 ~ /manager|worker/ { print $1 }' | sort)" ] || return 1
    for ((i = 0; i < 120; i++)); do
        no_containers >/dev/null && all_is_well && return 0
        sleep 0.5
    done
    return 1
}

get_lab() {
    [ "$1" = "$lab_args" ] && lab_is_whole && return 0
    [ ! -e "$SKEP_LAB_DIR" ] || "$here/lab" down
    lab_args=''
    [[ $1 != *own ]] || return 0
    lab_args=$1
    # shellcheck disable=SC2086
    SKEP_LAB_LOGS=$logs "$here/lab" up ${1#patient } && return 0
    lab_args=''
    return 1
}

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
    [ "$2" -eq 0 ] || echo "failed: $name; run it alone with: test/cluster/run.sh ${test#"$here"/}" >>"$queue.failed"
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
    wants=$(lab_of "$test")
    export LAB_PATIENT=''
    [[ $wants != patient* ]] || LAB_PATIENT=1
    # The limit only ends a test that hangs. A short test that mostly computes needs many times as long on a busy machine.
    seconds=$(($(header seconds "$test") * 3))
    [ "$seconds" -ge 900 ] || seconds=900
    echo "== $name: $(sed -n 2p "$test" | sed 's/^# *//')"
    logs=$root/build/cluster/$name.$(date +%H%M%S)
    mkdir -p "$logs"
    if ! get_lab "$wants"; then
        echo "  FAILED  no lab to run in; its logs: build/cluster/${logs##*/}"
        record 0 1
        return 1
    fi
    # The kernel may share the processors out by session. Every daemon has its own, so all tests in one would starve.
    out=$(set -o pipefail && SKEP_LAB_LOGS=$logs SKEP_LAB_DIR=$SKEP_LAB_DIR$([[ $wants != *own ]] || echo -own) \
        setsid -w timeout -k 60 "$seconds" bash "$test" 2>&1 | tee >(stamp >"$logs/output"))
    rc=$?
    # A test that was killed leaves its own lab behind.
    [ ! -e "$SKEP_LAB_DIR-own" ] || SKEP_LAB_LOGS=$logs SKEP_LAB_DIR=$SKEP_LAB_DIR-own "$here/lab" down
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
    record "$ok" "$bad"
    [ "$bad" -gt 0 ] || { rm -r "$logs" && return; }
    [[ $wants == *own ]] || "$here/lab" save-logs "$logs"
    echo "  its logs: build/cluster/${logs##*/}"
    return 1
}

# next_entry: takes "ROUND FILE" off the queue. A test that can use this worker's lab comes first, because a new lab
# costs as much processor time as a short test.
next_entry() {
    local line
    line=$(awk -F '\t' -v lab="$lab_args" 'NR == 1 { round = $1 } lab != "" && $1 == round && $2 == lab { print NR; exit }' "$queue")
    awk -F '\t' -v line="${line:-1}" 'NR == line { print $1, $3 }' "$queue"
    sed -i "${line:-1}d" "$queue"
}

worker() {
    local entry lab_args='' log=$queue.log.$1 rc cgroup=skep-runner-$$-$1
    export SKEP_LAB_DIR=$base-$1 SKEP_LAB_USAGE=$queue.usage.$1
    touch "$SKEP_LAB_USAGE"
    usage_enter "$cgroup" || echo "processor times are not measured: cannot create a cgroup in $USAGE_ROOT"
    trap 'exit 130' INT TERM HUP
    while entry=$({ flock 9 && next_entry; } 9>"$queue.lock") && [ -n "$entry" ]; do
        run_test "${entry%% *}" "${entry#* }" >"$log" 2>&1
        rc=$?
        flock "$queue.print" cat "$log"
        if [ $rc -ne 0 ] && [ -n "$keep" ]; then
            echo "the lab is kept: SKEP_LAB_DIR=$SKEP_LAB_DIR $here/lab ps"
            return
        fi
        [ $rc -eq 0 ] || lab_args='' # its followers get a fresh lab
    done
    [ ! -e "$SKEP_LAB_DIR" ] || "$here/lab" down
}

# ---- all of them ------------------------------------------------------------------------------------

queue=$(mktemp)
workers=()
cleanup() {
    local i
    trap '' INT TERM HUP
    # shellcheck disable=SC2046
    kill $(jobs -p) 2>/dev/null
    wait
    for ((i = 0; i < jobs; i++)); do
        [ -n "$keep" ] || SKEP_LAB_DIR=$base-$i "$here/lab" down
        SKEP_LAB_DIR=$base-$i-own "$here/lab" down
        usage_remove "skep-runner-$$-$i"
    done
    rm -f "$queue" "$queue".*
}
trap cleanup EXIT
trap 'exit 130' INT TERM HUP

# The longest first; of those, the ones with the same wish together.
[ $# -gt 0 ] || set -- "$here"/test_*.sh
tests=()
for f; do
    [ -e "$f" ] || f=$here/$f
    [ -e "$f" ] || { echo "no such test: $f" >&2; exit 2; }
    [[ $(header seconds "$f") =~ ^[1-9][0-9]*$ ]] || { echo "$f needs a line '# seconds: N' with its expected duration" >&2; exit 2; }
    tests+=("$f")
done
for f in "${tests[@]}"; do
    printf '%s\t%s\t%s\n' "$(header seconds "$f")" "$(lab_of "$f")" "$f"
done | sort -t "$(printf '\t')" -k1,1nr -k2,2 | cut -f 2,3 >"$queue.order"
for ((i = 1; i <= rounds; i++)); do sed "s/^/$i\t/" "$queue.order"; done >"$queue"
touch "$queue".{totals,print,failed,skipped}
mkdir -p "${times%/*}"
# Each has a session of its own, like the labs' daemons: the kernel may share the processors out by session. Each
# also ends by itself when this runner is killed.
for ((i = 0; i < busy; i++)); do
    # shellcheck disable=SC2016
    setsid bash -c 'while kill -0 "$1"; do :; done' skep-busy $$ >/dev/null 2>&1 &
done
for ((i = 0; i < jobs; i++)); do
    worker $i &
    workers+=($!)
done
wait "${workers[@]}"
cat "$queue.skipped" "$queue.failed"
# A test without a result has failed.
awk -v tests=$((${#tests[@]} * rounds)) -v skipped="$(wc -l <"$queue.skipped")" '{ passed += $1; failed += $2 }
    END { failed += tests - NR
          printf "%d passed, %d failed%s\n", passed, failed, (skipped ? ", " skipped " skipped" : ""); exit (failed > 0) }' "$queue.totals"
