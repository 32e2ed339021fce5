#!/bin/bash
# Builds every test/fuzz/fuzz_X.c and runs each for a short while, one per core, starting from
# the corpus in test/fuzz/corpus/X. An input that crashes stays in build/fuzz/found/X; once fixed, it belongs
# in the corpus. Arguments: names of targets (default all).
#   FUZZ_SECONDS=10   per target
#   FUZZ_RUNS=N       N inputs per target however long they take, from a fixed seed and only the corpus
#   FUZZ_SLOW_RUNS=N  instead of FUZZ_RUNS for the targets that need half a millisecond or more per input
set -u
cd "$(dirname "$0")/../.." || exit 1
seconds=${FUZZ_SECONDS:-10} runs=${FUZZ_RUNS:--1} build=build/fuzz optimize=-O1
# Optimizing triples the time of the build, which only a long run earns back.
[ "$runs" -lt 0 ] || seconds=${FUZZ_SECONDS:-0} build=build/fuzz-quick optimize=-O0
fuzz() {
    local name=$1 corpus=test/fuzz/corpus/$1 work=build/fuzz/corpus/$1 found=build/fuzz/found/$1 log dict=''
    log=build/fuzz/$name.log
    local run=() seed=0 runs=$runs
    case $name in project | snapfile | stack | tar | transaction | wal) runs=${FUZZ_SLOW_RUNS:-$runs} ;; esac
    # Makes counted runs repeat: libFuzzer puts values that it saw compared, addresses among them, into
    # its inputs, so neither the layout of memory nor the environment on the stack may vary.
    if [ "$runs" -ge 0 ]; then
        work=build/fuzz/repeated/$name seed=1 run=(env -i PATH=/usr/bin:/bin)
        rm -rf "$work"
        ! setarch -R true 2>/dev/null || run+=(setarch -R)
    fi
    mkdir -p "$work" "$found"
    [ ! -e "$corpus.dict" ] || dict=-dict=$corpus.dict
    # shellcheck disable=SC2086
    if "${run[@]}" "$build/fuzz/fuzz_$name" -seed=$seed -runs="$runs" -max_total_time="$seconds" -reload=0 -timeout=60 \
        -rss_limit_mb=1024 -verbosity=1 -print_final_stats=1 -artifact_prefix="$found/" $dict "$work" "$corpus" >"$log" 2>&1; then
        echo "ok $name: $(sed -n 's/^stat::number_of_executed_units: *//p' "$log") inputs," \
            "$(grep -oE 'cov: [0-9]+' "$log" | tail -n 1)"
    else
        printf '%s\nFAILED %s; inputs: %s\n%s\n' "$(tail -n 60 "$log")" "$name" "$(find "$found" -type f | tr '\n' ' ')" \
            "$(grep -aE '^[^ ]+\.[ch]:[0-9]+:|ERROR: |^SUMMARY: |^assertion failed' "$log" | head -n 10 | sed 's/^/          /')"
    fi
}

if [ "${1-}" = --one ]; then
    fuzz "$2"
    exit
fi
make -s -j"$(nproc)" B=$build CC=clang-22 SAN=fuzzer-no-link,address,undefined SAN_OPTIMIZE=$optimize WARNINGS=-w fuzzers || {
    echo "the fuzz targets do not build"
    echo "0 passed, 1 failed"
    exit 1
}
if [ $# -gt 0 ]; then
    names=$*
else
    names=$(for f in test/fuzz/fuzz_*.c; do [ ! -e "$f" ] || basename "$f" .c | sed 's/^fuzz_//'; done)
fi
log=$(mktemp)
trap 'rm -f "$log"' EXIT
# shellcheck disable=SC2086
printf '%s\n' $names | xargs -P "$(nproc)" -n 1 "$0" --one | tee "$log"
failed=0
for name in $names; do
    grep -q "^ok $name: [1-9]" "$log" && continue
    failed=$((failed + 1))
    echo "failed: fuzz_$name; run it alone with: ${FUZZ_RUNS:+FUZZ_RUNS=$FUZZ_RUNS }test/fuzz/run.sh $name"
done
echo "$(($(wc -w <<<"$names") - failed)) passed, $failed failed"
[ "$failed" -eq 0 ]
