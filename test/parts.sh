# Runs the parts of `make check` and `make quick`, and sums them up. Sourced. Each part ends with the line
# `N passed, N failed`, or counts as one test.
export LC_ALL=C.UTF-8
logs=$(mktemp -d)
trap 'rm -rf "$logs"' EXIT

# part NAME COMMAND...: runs the command, shows its output, and records a line for the summary.
part() {
    local name=$1 log=$logs/${1// /-}.log start=$SECONDS rc line ok bad
    shift
    [ -d "$logs" ] || exit 130 # the script was interrupted, and this is one of its background jobs
    echo "==== $name: $*"
    # A background job ignores ^C unless it is told otherwise.
    env --default-signal=INT "$@" 2>&1 | tee "$log"
    rc=${PIPESTATUS[0]}
    line=$(grep -aE '^[0-9]+ passed, [0-9]+ failed$' "$log" | tail -n 1)
    read -r ok _ bad _ <<<"${line:-0 passed, 0}"
    if [ "$rc" -ne 0 ]; then
        [ "$bad" -gt 0 ] || bad=1
    elif [ -z "$line" ]; then
        ok=1
    fi
    # The parts of a part follow it, indented. They are written at once, because other parts may end at the same time.
    line=$(printf '%-16s %6d passed %4d failed %5d s, from %4d s\n' "${name// /-}" "$ok" "$bad" $((SECONDS - start)) "$start"
        sed -nE 's/^([^ ]+) {2}( *[0-9]+ passed +[0-9]+ failed +[0-9]+ s, from +[0-9]+ s)$/  \1\2/p' "$log")
    echo "$line" >>"$logs/sum"
    [ "$bad" -eq 0 ]
}

# summary: repeats what failed, which is hard to find in thousands of lines, and prints the totals. The lines
# before the last name every test that needed a second try. Fails if a part failed.
summary() {
    echo "===="
    awk 'FNR == 1 { test = ""; more = 0 } /^== / { test = $2 " " }
         /^ *FAILED/ || /^seed [0-9]+ failed/ || /^(failed|problem): / { print test $0; more = 4; next }
         /^  ok/ { more = 0 }
         /^          / && more-- > 0' "$logs"/*.log | cut -c 1-300 | head -n 60
    cat "$logs/sum"
    echo "all parts together took $SECONDS s"
    grep -ah '^passed only on the second try: ' "$logs"/*.log
    awk '!/^ / { passed += $2; failed += $4 } END { printf "%d passed, %d failed\n", passed, failed; exit (failed > 0) }' "$logs/sum"
}
