#!/bin/bash
# What .ci/run adds to `make check`: the linters, and one cluster test of each subject. All that compiles or analyzes has
# ended before the first lab starts.
set -u
cd "$(dirname "$0")/.." || exit 1
. test/parts.sh

part "gate build" make -s -j"$(nproc)" all torture || summary
part analyze make -s analyze &
part release test/cluster/prepare.sh
wait
part gate test/cluster/run.sh gate
summary
