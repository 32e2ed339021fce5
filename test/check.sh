#!/bin/bash
# `make check`: builds once, runs the tests that this user can run on this machine, and names the others.
# Only a build that fails ends it early. test/README.md says what the other runs add.
set -u
cd "$(dirname "$0")/.." || exit 1
. test/parts.sh

echo "Building Skep and its tests"
part build test/build.sh lab-programs sim mix unit-plain-programs 3>&1 || summary
echo "Running the tests; their output goes to $logs"
UNIT_PROGRESS=1 part unit make -s unit-few 7>&1 &
part sim build/release/sim --seeds 1..100
part mix build/release/mix --seeds 1..500
if obstacle=$(test/cluster/lab probe --tools 2>&1); then
    part cluster test/cluster/run.sh check
else
    skip_part cluster "${obstacle#lab: }"
fi
summary
