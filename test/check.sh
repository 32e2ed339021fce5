#!/bin/bash
# Runs every kind of test there is, cheapest first, all of them even if one fails. Each part ends with
# `N passed, N failed`, or counts as one; the last line sums them up.
set -u
cd "$(dirname "$0")/.." || exit 1
. test/parts.sh
jobs=$(nproc)

part build make -s -j"$jobs" all vm-tests benches
part tidy test/tidy.sh
part runners test/test_runners.sh
# The virtual machine has one processor: it runs beside the others, and is shown when it is done.
SKEP_VM_WAIT_S=1800 part vm test/vm/run.sh >"$logs/aside" 2>&1 &
part unit make -s -j"$jobs" unit
part "sim build" make -s -j"$jobs" sim
part sim build/release/sim --seeds 1..5000 -j"$jobs"
# The same inputs every time, as many as there is time for: a change is judged by itself. `make fuzz` looks on.
part fuzz env FUZZ_RUNS=50000 test/fuzz/run.sh
part install deploy/test_install.sh
part "torture build" bash -c "make -s -j$jobs torture && make -s -j$jobs FAILPOINTS=1 torture"
wait
cat "$logs/aside"
part torture test/torture/short.sh 1 # the same rounds every time: a change is judged by itself
part cluster test/cluster/run.sh
summary
