#!/bin/bash
# `make check`: the tests to run after a change, the cheapest first. It builds twice, with and without sanitizers.
# Only a build that fails ends it early. test/README.md says what the other runs add.
set -u
cd "$(dirname "$0")/.." || exit 1
. test/parts.sh
jobs=$(nproc)

part tidy test/tidy.sh &
part images test/cluster/images/build.sh & # mostly waits for downloads
part build make -s -j"$jobs" all sim mix || summary
part sim build/release/sim --seeds 1..1000 -j"$jobs" &
part mix build/release/mix --seeds 1..5000 -j"$jobs" &
part "unit build" make -s -j"$jobs" unit-programs || summary
wait
part "fuzz corpus" make -s fuzz-corpus &
part unit make -s unit
wait
part cluster test/cluster/run.sh check
summary
