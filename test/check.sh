#!/bin/bash
# Runs every kind of test there is, all of them even if one fails; the last line sums them up.
# The cluster tests mostly wait, so the parts that only compute run beside them, at the lowest priority. The parts
# with deadlines (unit tests, torture, the virtual machine) run after the cluster tests.
set -u
cd "$(dirname "$0")/.." || exit 1
. test/parts.sh
jobs=$(nproc)
idle=(nice -n 19)

# Everything in build/release is built here, so that no two parts write to it at the same time.
part build make -s -j"$jobs" all vm-tests benches sim torture

part releases bash -c 'here=$PWD/test/cluster && . "$here/lib/releases.sh" && build_latest_release' >"$logs/aside.0" 2>&1 &
releases=$!
part "unit build" "${idle[@]}" make -s -j"$jobs" unit-programs >"$logs/aside.1" 2>&1 &
unit_build=$!
{
    part tidy "${idle[@]}" test/tidy.sh
    part install "${idle[@]}" deploy/test_install.sh
    part runners "${idle[@]}" test/test_runners.sh
} >"$logs/aside.2" 2>&1 &
{
    part sim "${idle[@]}" build/release/sim --seeds 1..5000 -j"$jobs"
    # The same inputs every time, so that a change is judged by itself. `make fuzz` looks for new ones, and
    # `make proofs` gives the slow targets the full count.
    part fuzz "${idle[@]}" env FUZZ_RUNS=50000 FUZZ_SLOW_RUNS=5000 test/fuzz/run.sh
} >"$logs/aside.3" 2>&1 &

# The shop's customers and health checks use processor time for as long as these two tests last, and beside five other
# tests they last three times as long.
part shop test/cluster/run.sh test_demo.sh test_shop.sh
# Several cluster tests need the releases, and would hold their places while one of them builds at a fraction of a core.
wait $releases
mapfile -t others < <(basename -a test/cluster/test_*.sh | grep -vxE 'test_(demo|shop)\.sh')
part cluster test/cluster/run.sh "${others[@]}"
part torture test/torture/short.sh 1 >"$logs/aside.4" 2>&1 & # the same rounds every time, too
SKEP_VM_WAIT_S=1800 part vm test/vm/run.sh >"$logs/aside.5" 2>&1 &
wait $unit_build
part unit env UNIT_JOBS=$((2 * jobs)) make -s unit # The slowest of them mostly wait.
wait
cat "$logs"/aside.*
summary
