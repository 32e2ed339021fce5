# Runs the parts of a check, and sums them up. Sourced. A part's output goes to a file in build/logs. It ends with the
# line `N passed, N failed[, N skipped]`, or the part counts as one test.
export LC_ALL=C.UTF-8 PATH=$PATH:/usr/sbin:/sbin
logs=${PARTS_LOGS:-build/logs/$(basename "$0" .sh)}
if [ -z "${PARTS_LOGS:-}" ]; then
    rm -rf "$logs" && mkdir -p "$logs" && touch "$logs"/{sum,skipped,excerpts,failed} || exit 1
    echo "$EPOCHSECONDS" >"$logs/began"
    . test/owner.sh
    trap return_build_folder EXIT
fi
began=$(<"$logs/began")
. test/results.sh
[ ! -e "$logs/results" ] || . "$logs/results"

# resumable: from here on, a part that has passed on this source does not run again, unless AGAIN or part_always is set.
resumable() {
    results_open "build/results/${logs##*/}.tsv" || { echo "git cannot name this source, so every part runs" && return; }
    rm -f "$results.changed"
    declare -p results results_tree results_began tested >"$logs/results" # for parts_of
    echo "Testing $tested. What has passed on it does not run again, unless you add AGAIN=1."
    trap 'echo "==== interrupted; the same command continues here"; results_report "${expected_parts[@]}"; exit 130' INT
}
expected_parts=()

# failure_excerpt LOG: prints the failed statements with the lines that follow them, or else the end of the log.
failure_excerpt() {
    {
        awk '/^== / { test = $2 " " }
             /^ *(demo: )?FAILED|^seed [0-9]+ failed|^problem: |^[^ ]+:[0-9]+: (fatal error|error|warning|note): / {
                 print test $0; found = 1; more = 4; next }
             /^ *ok |^(failed|skipped): |^[0-9]+ passed/ { more = 0 }
             more-- > 0
             END { exit !found }' "$1" || tail -n 15 "$1"
    } | cut -c 1-240 | sed -n '1,25s/^/    /p'
}

# part NAME COMMAND...: runs the command and prints one line. A failure is explained at once, and again in the summary.
part() {
    local name=${1// /-} log=$logs/${1// /-}.log start=$EPOCHSECONDS rc line ok bad skips alone
    shift
    kill -0 $$ 2>/dev/null || exit 130 # the script was interrupted, and this is one of its background jobs
    if [ -z "${AGAIN:-}${part_always:-}" ] && ok=$(results_passed "$name"); then
        printf '%-14s %6d passed   0 failed   0 skipped in an earlier run\n' "$name" "$ok" | tee -a "$logs/sum"
        return
    fi
    # A background job ignores ^C unless it is told otherwise.
    env --default-signal=INT -u PARTS_LOGS "$@" >"$log" 2>&1
    rc=$?
    line=$(grep -aE '^[0-9]+ passed, [0-9]+ failed(, [0-9]+ skipped)?$' "$log" | tail -n 1)
    read -r ok _ bad _ skips _ <<<"${line:-$((rc == 0)) passed, 0}"
    if [ "$bad" -eq 0 ] && ((rc != 0 || ok + ${skips:-0} == 0)); then bad=1; fi
    if [ -n "${SKIPS_FAIL:-}" ] && [ "${skips:-0}" -gt 0 ]; then
        bad=$((bad + skips)) skips=0
        sed -i 's/^skipped: /FAILED this run may skip nothing, but: /' "$log"
    fi
    [ $rc -eq 130 ] || results_add "$name" "$ok" "$bad" "${skips:-0}"
    printf '%-14s %6d passed %3d failed %3d skipped %5d s, from %4d s\n' "$name" "$ok" "$bad" "${skips:-0}" \
        $((EPOCHSECONDS - start)) $((start - began)) | tee -a "$logs/sum"
    grep -a '^skipped: ' "$log" >>"$logs/skipped"
    [ "$bad" -gt 0 ] || return 0
    printf '%s\n%s\n' "---- $name, from $log:" "$(failure_excerpt "$log")" | tee -a "$logs/excerpts"
    alone=$(sed -n "s|^failed: .*; run it alone with: |&${part_prefix:+$part_prefix }|p" "$log")
    [ -n "$alone" ] || alone="failed: $name; run it alone with:$(printf ' %q' "$@")"
    awk -v file="$log" 'NR <= 15; END { if (NR > 15) print "and " NR - 15 " more in " file }' <<<"$alone" | tee -a "$logs/failed"
    return 1
}

# skip_part NAME REASON: a part that cannot run here.
skip_part() { part "$1" printf 'skipped: %s: %s\n0 passed, 0 failed, 1 skipped\n' "$1" "${2//$'\n'/ }"; }

# skips_by_reason: prints each reason once, with the files or parts in which it has skipped tests.
skips_by_reason() {
    sort -u "$logs/skipped" | awk '{ name = $2; sub(/:$/, "", name); sub(/^skipped: /, ""); reason = substr($0, index($0, ": ") + 2) }
        !seen[reason, name]++ { names[reason] = names[reason] " " name }
        END { for (reason in names) print "skipped:" names[reason] ": " reason }' | sort
}

# part_in "PREFIX" NAME COMMAND...: a part whose tests need this prefix, such as another system, also when they run alone.
part_in() {
    local part_prefix=$1
    # shellcheck disable=SC2086
    part "$2" $part_prefix "${@:3}"
}

# parts_of COMMAND...: runs another script of parts, whose parts count as those of this one.
parts_of() {
    PARTS_LOGS=$logs "$@" && return
    echo "script 0 passed 1 failed 0 skipped" >>"$logs/sum"
    echo "failed: $* ended before its summary; run it alone with: $*" | tee -a "$logs/failed"
}

# summary: ends the script with what was skipped, what failed, and the totals. The outermost script prints them.
summary() {
    wait
    [ -z "${PARTS_LOGS:-}" ] || exit 0
    echo "==== all parts took $((EPOCHSECONDS - began)) s; their output is in $logs"
    results_report "${expected_parts[@]}"
    skips_by_reason
    cat "$logs"/{excerpts,failed}
    awk '{ passed += $2; failed += $4; skipped += $6 }
         END { printf "%d passed, %d failed%s\n", passed, failed, (skipped ? ", " skipped " skipped" : ""); exit (failed > 0) }' "$logs/sum"
    exit
}
