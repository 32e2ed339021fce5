#!/bin/bash
# `make check-all`: the tests that .ci/run leaves out, but for the slow ones. All that compiles or fuzzes has ended before
# the first real manager starts, and the runs of labs follow one another. A second run on the same source continues the first.
set -u
cd "$(dirname "$0")/.." || exit 1
. test/parts.sh
jobs=$(nproc)
export WERROR=1
resumable

# Everything in build/release is built here, so that no two parts write to it at the same time.
part_always=1 part build make -s -j"$jobs" all vm-tests benches sim mix torture build/release/unit/test_{mirrored_volumes,proxy_transfers} || summary
parts_of test/platforms/run.sh build &
part_always=1 part release test/cluster/prepare.sh
part install deploy/test_install.sh
part makefile test/test_makefile.sh
part pins test/test_pins.sh
# The same inputs every time, so that a change is judged by itself. `make fuzz` looks for new ones.
part fuzz env FUZZ_RUNS=50000 FUZZ_SLOW_RUNS=5000 test/fuzz/run.sh
part "asan build" make -s -j"$jobs" unit-programs
part "more seeds" build/release/sim --seeds 101..5000 -j"$jobs"
part "more mix" build/release/mix --seeds 501..5000 -j"$jobs"
part "mix mirrors" build/release/mix --mirrors --seeds 301..1000 -j"$jobs"
part "mix releases" build/release/mix --releases --seeds 51..150 -j"$jobs"
part "mix joined" build/release/mix --seeds 200001..202000 -j"$jobs"
part "mix unfit" build/release/mix --unfit --seeds 430001..430700 -j"$jobs"
part macos test/platforms/macos.sh
parts_of test/platforms/mbedtls4.sh build
wait

part "asan unit" make -s unit

# The virtual machine uses one core, and the parts beside it mostly wait.
part vm test/vm/run.sh &
part "long unit tests" make -s unit-long &
part runners test/test_runners.sh
parts_of test/platforms/run.sh unit
parts_of test/platforms/testing.sh
part torture test/torture/short.sh 1 # the same rounds every time, too
wait

# The runner itself leaves out each test that has passed.
part_always=1 part cluster test/cluster/run.sh ${results:+-c "$results"} rest
part_in 'env LAB_VM=1' "vm tunnel ports" test/cluster/run.sh test/platforms/test_network_ports.sh
parts_of test/platforms/mbedtls4.sh test
parts_of test/platforms/run.sh clusters
summary
