#!/bin/bash
# The tests of upgrades, from the releases before the latest.
# lab: own
# seconds: 3200
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/releases.sh"

check "a rolling upgrade from 0.1.0" env FROM_RELEASE="$RELEASE_0_1" "$here/test_upgrade.sh"
check "a rolling upgrade from 0.2.0" env FROM_RELEASE="$RELEASE_0_2" "$here/test_upgrade.sh"
check "a rolling upgrade from 0.3.0" env FROM_RELEASE="$RELEASE_0_3" "$here/test_upgrade.sh"
check "a rolling upgrade from 0.4.0" env FROM_RELEASE="$RELEASE_0_4" "$here/test_upgrade.sh"
check "a stack of 0.2.0 keeps its tasks and gets a history" env FROM_RELEASE="$RELEASE_0_2" "$here/test_released.sh"
check "a stack of 0.3.0 keeps its tasks and its history" env FROM_RELEASE="$RELEASE_0_3" "$here/test_released.sh"
check "a stack of 0.4.0 keeps its tasks and its history" env FROM_RELEASE="$RELEASE_0_4" "$here/test_released.sh"
check "the shop takes orders through an upgrade from 0.3.0" env FROM_RELEASE="$RELEASE_0_3" LAB_PATIENT=1 "$here/test_shop.sh"
check "the shop takes orders through an upgrade from 0.4.0" env FROM_RELEASE="$RELEASE_0_4" LAB_PATIENT=1 "$here/test_shop.sh"
check "the values and exit statuses of 0.3.0 hold" env FROM_RELEASE="$RELEASE_0_3" LAB_PATIENT=1 "$here/test_interface_values.sh"
check "the values and exit statuses of 0.4.0 hold" env FROM_RELEASE="$RELEASE_0_4" LAB_PATIENT=1 "$here/test_interface_values.sh"
check "agents of 0.4.0 send and take single layers" env FROM_RELEASE="$RELEASE_0_4" LAB_PATIENT=1 "$here/test_image_layers.sh"
finish
