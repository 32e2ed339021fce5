#!/bin/bash
# `make check-all`: the tests that test/check.sh leaves out, in three stages. Everything that compiles or analyzes is in
# the first, so that the tests of failover never run beside it.
set -u
cd "$(dirname "$0")/.." || exit 1
. test/parts.sh
export DEBUG_INFO=${DEBUG_INFO:--g1}
jobs=$(nproc)
idle=(nice -n 19)
mapfile -t patient < <(cd test/cluster && grep -Lx '# failover: yes' test_*.sh | grep -vx test_repository.sh)
mapfile -t failover < <(cd test/cluster && grep -lx '# failover: yes' test_*.sh | grep -vx test_demo.sh)

# Everything in build/release is built here, so that no two parts write to it at the same time.
part build make -s -j"$jobs" all vm-tests benches sim torture || summary

# The cluster tests mostly wait, and the parts that only compute take the processor time that they leave.
parts_of test/platforms/run.sh build &
{
    part install deploy/test_install.sh
    part runners test/test_runners.sh
    part analyze "${idle[@]}" make -s analyze
} &
# Several cluster tests need the release, and would hold their places while one of them builds it.
part release bash -c 'here=$PWD/test/cluster && . "$here/lib/releases.sh" && build_latest_release'
# The same inputs every time, so that a change is judged by itself. `make fuzz` looks for new ones.
part fuzz "${idle[@]}" env FUZZ_RUNS=50000 FUZZ_SLOW_RUNS=5000 test/fuzz/run.sh &
part cluster test/cluster/run.sh "${patient[@]}"
mapfile -t compiling < <(jobs -p)
# The virtual machine uses one core for longer than the next stage lasts.
part vm env SKEP_VM_WAIT_S=1800 test/vm/run.sh &
[ ${#compiling[@]} -eq 0 ] || wait "${compiling[@]}"

# These would starve beside labs: the kernel may share the processors out by session, and each daemon of a lab has its own.
part torture test/torture/short.sh 1 & # the same rounds every time, too
part "more seeds" "${idle[@]}" build/release/sim --seeds 1001..5000 -j"$jobs" &
parts_of test/platforms/run.sh unit
wait

parts_of test/platforms/run.sh clusters &
part failover test/cluster/run.sh -j 4 "${failover[@]}"
summary
