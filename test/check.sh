#!/bin/bash
# `make check`: the tests to run after a change, the cheapest first. It builds twice, with and without sanitizers.
# Only a build that fails ends it early. test/check_all.sh has the other tests.
set -u
cd "$(dirname "$0")/.." || exit 1
. test/parts.sh
export DEBUG_INFO=${DEBUG_INFO:--g1}
jobs=$(nproc)

part tidy test/tidy.sh &
part images test/cluster/images/build.sh & # mostly waits for downloads
part build make -s -j"$jobs" all sim mix || summary
part sim build/release/sim --seeds 1..1000 -j"$jobs" &
part mix build/release/mix --seeds 1..5000 -j"$jobs" &
part "unit build" make -s -j"$jobs" unit-programs || summary
wait
part "fuzz corpus" make -s fuzz-corpus &
part backups test/cluster/run.sh test_repository.sh &
part unit make -s unit
wait
# A real application loses a worker and the leader, and its database moves. As a test of failover it runs alone.
part demo test/cluster/run.sh test_demo.sh
summary
