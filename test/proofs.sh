#!/bin/bash
# `make proofs`: the run before a release. It has the slow cluster tests, one at a time, the simulator's planted bugs and
# more fuzzing. A test that cannot run here fails, so that a release does not rest on a test that never ran.
#   test/proofs.sh [slow/x.sh ...]     only these cluster tests
set -u
cd "$(dirname "$0")/.." || exit 1
. test/parts.sh

part build make -s -j"$(nproc)" all torture || summary
if [ $# -eq 0 ]; then
    part fuzz env FUZZ_RUNS=50000 test/fuzz/run.sh
    part mutants test/sim/mutants.sh
fi
# Each is a part of its own, so that a run of hours shows its progress.
slow=$(test/cluster/run.sh -l "${@:-slow}") || exit
while read -r -u 3 test _; do
    part "$(basename "$test" .sh)" env SKIPS_FAIL=1 test/cluster/run.sh "$test" 3<&-
done 3<<<"$slow"
summary
