#!/bin/bash
# A cluster of 0.6.0 is recovered on empty hosts from its repository alone (test/data/v6).
# lab: own
# seconds: 90
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/released_v6.sh"

other_machines
check "the cluster is recovered" recover || finish
check "the admin gets a credential of the new cluster" ctl user renew -o "$outside/kept/ann" ann
await_cluster
eventually 60 "the route is ready" route_is shop.example.com ready
# A recovery makes new objects.
recovered='^service [^ ]* Spec\.|^(dns|backup|backup-setting|snapshot|route shop[^ ]*|protected [a-z]* Name|cluster default LogLimit) '
check "the facts of what was recovered hold" facts_hold "$changing" "$recovered"
check "the stored DNS token works" ctl dns configure --take-over
data_is_there early
same "the volume that was emptied later has its data" 'a key' "$(inside notes.1 cat /notes/key)"
check "the same shop is deployed" shop up -d
takes_further_backup notes 1
records_follow
finish
