#!/bin/bash
# The tests of upgrades, from the releases before the latest.
# lab: own
# seconds: 4200
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/releases.sh"

# from TEST MINOR...: runs the test from each of the releases 0.MINOR.0.
from() {
    local minor release
    for minor in "${@:2}"; do
        release=RELEASE_0_$minor
        check "$1 from 0.$minor.0" env FROM_RELEASE="${!release}" "$here/$1"
    done
}

from test_upgrade.sh 1 2 3 4 5
from test_released.sh 2 3 4 5
export LAB_PATIENT=1
from test_shop.sh 3 4 5
from test_interface_values.sh 3 4 5
from test_image_layers.sh 4 5
finish
