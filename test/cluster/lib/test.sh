# The statements of cluster tests, sourced by each of them. A test states what must hold, and closes with `finish`.
# Its second line says what it shows, and these header lines follow:
#   # lab: -m 3 -w 2   the runner makes a new lab with these arguments of `lab up`; with `own`, the test makes its hosts itself
#   # seconds: 90      its expected duration. The longest tests start first, and a test is ended after three times that, or 15 minutes
#   # failover: yes    its labs keep Skep's default timeouts. The labs of the other tests are patient (LAB_PATIENT in `lab help`)
#   # vm: yes          its hosts are virtual machines, and its labs are patient and encrypt (LAB_VM in `lab help`)
#   # alone: yes       it needs the whole machine, so no other test runs beside it. The tests in slow/ always run alone
#   # gate: SUBJECT    it is the test of that subject in .ci/run; with `# check: SUBJECT`, in `make check`
set -u
here=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
PATH=$here:$PATH
. "$here/lib/ask.sh"
passed=0 failed=0 skipped=0
PATIENCE=3
[ -z "${LAB_VM:-}" ] || PATIENCE=12 # an emulated processor is slow

# raise_session_priority: for a test that does all its work in the session that the runner made for it. The kernel may share
# the processors out by session, and each of the other tests' daemons has its own.
raise_session_priority() {
    [ "$(ps -o sid= -p $$)" -ne "$PPID" ] || { echo -10 >/proc/self/autogroup; } 2>/dev/null
}

# report STATUS WHY: counts one statement.
report() {
    if [ "$1" -eq 0 ]; then
        passed=$((passed + 1))
        echo "  ok      $2"
    else
        failed=$((failed + 1))
        echo "  FAILED  $2"
    fi
}

# excerpt: shortens the text on stdin to its first and last 15 lines, and the lines between them that report a failure.
excerpt() {
    awk '{ line[NR] = $0 }
         END { for (i = 1; i <= NR; i++) {
                   if (i <= 15 || i > NR - 15 || (line[i] ~ /FAILED|[Aa]ssertion/ && kept++ < 30)) { print line[i]; gap = 0 }
                   else if (!gap++) print "[...]" } }'
}

# check WHY COMMAND...: the command succeeds. Its output is shown only if it does not.
check() {
    local why=$1 out rc
    shift
    out=$("$@" 2>&1)
    rc=$?
    report $rc "$why"
    [ $rc -eq 0 ] || printf '          %s: exit %s\n%s\n' "$*" $rc "$out" | excerpt
    return $rc
}

# refuses WHY TEXT COMMAND...: the command fails, and says TEXT (extended regular expression).
refuses() {
    local why=$1 text=$2 out rc
    shift 2
    out=$("$@" 2>&1)
    rc=$?
    if [ $rc -ne 0 ] && [ -n "$text" ] && grep -qiE -- "$text" <<<"$out"; then
        report 0 "$why"
    else
        report 1 "$why"
        printf '          %s: exit %s, wanted a failure that says /%s/:\n%s\n' "$*" $rc "$text" "$out" | excerpt
        return 1
    fi
}

# says WHY TEXT COMMAND...: the command succeeds and prints TEXT (extended regular expression).
says() {
    local why=$1 text=$2 out rc
    shift 2
    out=$("$@" 2>&1)
    rc=$?
    if [ $rc -eq 0 ] && [ -n "$text" ] && grep -qE -- "$text" <<<"$out"; then
        report 0 "$why"
    else
        report 1 "$why"
        printf '          %s: exit %s, wanted /%s/:\n%s\n' "$*" $rc "$text" "$out" | excerpt
        return 1
    fi
}

# says_not WHY TEXT COMMAND...: the command succeeds and does not print TEXT.
says_not() { check "$1" lacks "${@:2}"; }

# prints_nothing WHY COMMAND...: the command succeeds and prints nothing, not even on standard error.
prints_nothing() { check "$1" no_output "${@:2}"; }

# at_most WHY LIMIT VALUE: a number that has a limit; says both.
at_most() {
    if [ -n "$3" ] && [ "$3" -le "$2" ]; then
        report 0 "$1: $3 of at most $2"
    else
        report 1 "$1: ${3:-nothing}, more than $2"
    fi
}

# eventually SECONDS WHY COMMAND...: the command succeeds within that time, as it takes on a quiet machine;
# a busy one may need PATIENCE times as long, and one that stood still gets an attempt after that.
# Says how long it took. The pause between attempts grows from 0.1 s to 1 s, and is never shorter than the last
# attempt: a test that waits must leave the processors to the other tests.
eventually() {
    local seconds=$1 why=$2 start=${EPOCHREALTIME/./} began took pause out
    shift 2
    until began=${EPOCHREALTIME/./} && out=$("$@" 2>&1); do
        took=$(((began - start) / 1000))
        if [ $took -ge $((seconds * PATIENCE * 1000)) ]; then
            report 1 "$why (not within $((seconds * PATIENCE)) s)"
            printf '          %s:\n%s\n' "$*" "$out" | excerpt
            return 1
        fi
        pause=$((took < 7200 ? 100 + took / 8 : 1000))
        took=$(((${EPOCHREALTIME/./} - began) / 1000))
        [ -z "${LAB_VM:-}" ] || took=$((took * 2 + 1000))
        sleep "$((took > pause ? took : pause))e-3"
    done
    took=$(((${EPOCHREALTIME/./} - start) / 1000))
    report 0 "$why ($took ms)"
}

# same WHY WANT GOT: WANT must not be blank, because a command that fails prints nothing either.
same() {
    if [[ $2 != *[![:space:]]* ]]; then
        report 1 "$1: the expected value is empty (prints_nothing checks for no output)"
        return 1
    elif [ "$2" = "$3" ]; then
        report 0 "$1"
    else
        report 1 "$1"
        printf '          wanted: %s\n          got:    %s\n' "$2" "$3"
        return 1
    fi
}

# skip REASON: says that the test, or a part of it, cannot run here. With SKIPS_FAIL=1, as in the gate, that
# is a failure, also in a test that another one runs.
skip() {
    [ -z "${SKIPS_FAIL:-}" ] || { report 1 "this run may skip nothing, but: $1" && return; }
    skipped=$((skipped + 1))
    echo "skipped: $(basename "$0" .sh): $1"
}

finish() {
    [ $((passed + failed + skipped)) -gt 0 ] || report 1 "the test checks something"
    echo "$passed passed, $failed failed$([ $skipped -eq 0 ] || echo ", $skipped skipped")"
    [ $failed -eq 0 ]
    exit
}
