#!/bin/bash
# The reference has the commands and options of the programs as they are built. `make tidy` checks its other pages.
# lab: own
# seconds: 20
# gate: the reference
. "$(dirname "$0")/lib/test.sh"
build=$(realpath "${SKEP_BUILD:-$here/../../build/release}")
check "the generated pages are current" env -C "$here/../.." test/reference.pl check "$build"
check "ctl and the schema agree with the page of x-skep" env -C "$here/../.." /usr/bin/python3 test/compose/x_skep.py "$build/ctl"
finish
