#!/bin/bash
# What .ci/run adds to `make check`: the linters, the sanitizers, further seeds, and one cluster test of each subject. All
# that compiles has ended before the first lab starts. The linters and the seeds fill the time in which the tests wait.
set -u
cd "$(dirname "$0")/.." || exit 1
. test/parts.sh
jobs=$(nproc)
# `make check` has run these, and only `make check-all` has the time to repeat them under the sanitizers.
without='UNIT_WITHOUT=test/integration/% %/test_mix.c'

part "gate build" make -s -j"$jobs" all sim mix torture || summary
{
    part tidy test/when_idle.sh test/tidy.sh
    part analyze test/when_idle.sh make -s analyze
    part "mix mirrors" test/when_idle.sh build/release/mix --mirrors --seeds 1..300 -j"$jobs"
    part "mix releases" test/when_idle.sh build/release/mix --releases --seeds 1..50 -j"$jobs"
    part "mix joined" test/when_idle.sh build/release/mix --seeds 200001..200600 -j"$jobs"
} &
part release test/cluster/prepare.sh & # waits for downloads at times
prepared=$!
part "asan build" make -s -j"$jobs" unit-programs "$without" || summary
wait $prepared
part "fuzz corpus" make -s fuzz-corpus
part "search rules" test/search/test_search.py
part repositories make -s unit-repositories &
repositories=$!
part "asan unit" make -s unit "$without"
wait $repositories
part gate test/cluster/run.sh gate
summary
