#!/bin/bash
# The disks that 0.4.0 wrote open whole and serve (test/data/v4).
# What takes longer is in test_released_v4_changes.sh and test_released_v4_recovery.sh.
# lab: own
# seconds: 60
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/released_v4.sh"

open_disks
routes_serve
check "all $(stored_facts | wc -l) facts hold" facts_hold "$changing"
check "no volume has an earlier generation" no_generation_fell
data_is_there
same "an update waits for a migration that was rolled back" 1 "$(edition app.1)"
receivers_work
messages_go_on
access_holds
finish
