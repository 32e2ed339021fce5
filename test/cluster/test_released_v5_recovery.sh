#!/bin/bash
# A cluster of 0.5.0 is recovered on empty hosts, from a backup that was made before the password changed (test/data/v5).
# lab: own
# seconds: 90
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/released_v5.sh"

other_machines
first=$(<"$outside/kept/first-backup")
check "m1 gets the floating address's hook" tar xzf "$data/data.tar.gz" -C "$disks" m1/etc-skep/floating-hooks
refuses "the recovery misses the folder that the backup left out" /opt/loose recover --at "$first"
check "an empty folder takes its place" m1 mkdir /opt/loose
check "its service is started" ctl service start -d loose
check "the recovery completes" recover --at "$first" || finish
check "the admin gets a credential of the new cluster" m1 ctl user renew -o "$outside/kept/ann" ann
await_cluster
check "the floating address is set again" ctl cluster update --floating-address "$floating" --floating-hook note
route_serves
# A recovery makes new objects.
recovered='^(service|secret) [^ ]* Spec\.|^network [^ ]* (Name|Labels|Driver)|^(replica|dns|backup|backup-setting|snapshot|route) |^node m1 Spec.Labels'
check "the facts of what was recovered hold" facts_hold "$changing" "$recovered"
address_changes
data_is_there 'sent early'
check "the volume that was emptied later has its data" notes_are_whole
expired_user_returns
takes_further_backup notes 2
records_follow
finish
