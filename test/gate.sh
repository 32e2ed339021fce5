#!/bin/bash
# What .ci/run adds to `make check`: the linters, the sanitizers, further seeds, and one cluster test of each subject. All
# that compiles or analyzes has ended before the first lab starts.
set -u
cd "$(dirname "$0")/.." || exit 1
. test/parts.sh
jobs=$(nproc)

part "gate build" make -s -j"$jobs" all sim mix torture || summary
part release test/cluster/prepare.sh & # waits for downloads at times
part tidy test/tidy.sh
part analyze make -s analyze
part "asan build" make -s -j"$jobs" unit-programs || summary
wait
part "asan unit" make -s unit &
part "fuzz corpus" make -s fuzz-corpus
part "search rules" test/search/test_search.py
part "mix mirrors" build/release/mix --mirrors --seeds 1..300
part "mix releases" build/release/mix --releases --seeds 1..50
part "mix joined" build/release/mix --seeds 200001..200600
wait
part gate test/cluster/run.sh gate
summary
