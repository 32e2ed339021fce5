# shellcheck shell=bash
# Sets `released` to a folder with the optimized programs of 0.2.0, which benchmarks compare with. RELEASED names one that exists
# already. Sourced from the root of the repository.
. test/cluster/lib/releases.sh
# shellcheck disable=SC2034 # the benchmark reads it
released=${RELEASED:-$(here=$PWD/test/cluster release_build "$RELEASE_0_2" optimized)} || exit 1
