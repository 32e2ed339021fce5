#!/bin/bash
# Runs the agent's integration tests against the libraries and programs of Debian testing, which the package of `make dist`
# meets there. It uses the programs that `run.sh build` has made for Debian 13.
set -u
cd "$(dirname "$0")/../.." || exit 1
. test/parts.sh
on14="deploy/debian_root.sh debian14"

part_always=1 part_in "$on14" "14 packages" make -s deps-platform || summary
part_always=1 part "14 node" test/platforms/lend_node.sh debian14 || summary
part_always=1 part "14 programs" sh -ec 'rm -rf build/debian14/from13; cp -al build/debian13/release build/debian14/from13' || summary
# Some files have a program of their own. That of mirrored volumes needs a Docker Engine, which this system lacks.
read -ra programs < <(make -s unit-names)
part_in "$on14 env UNIT_ONLY=test/integration/agentd" "14 integration" test/run_unit.sh "${programs[@]/#/build/from13/unit/}"
summary
