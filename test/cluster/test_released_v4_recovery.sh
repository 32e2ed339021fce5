#!/bin/bash
# A cluster of 0.4.0 is recovered from its repository alone, and from the file of `ctl cluster backup` (test/data/v4).
# lab: own
# seconds: 300
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/released_v4.sh"

# ---- two empty hosts and the repository ----------------------------------------------------------------
other_machines
check "the cluster is recovered" recover || finish
await_cluster
routes_serve
# A recovery makes new objects, and ties the folder to the new m1. It does not resume the updates of stuck and app.
recovered='^(service|secret) [^ ]* Spec\.|^network [^ ]* (Name|Labels|Driver)|^(receiver|backup|backup-setting|snapshot|route) |^node (m1|w1) Spec.Labels'
check "the facts of what was recovered hold" facts_hold \
    "$changing|^service shop_uploads .*(compose.node|Constraints)|^service (stuck|app) .*\\.Env\\." "$recovered"
data_is_there
receivers_work
certificates_go_on
backups_go_on shop
lab down

# ---- the hosts' disks, but only the file instead of the manager's state ---------------------------------
is_down() { prints down ctl node inspect -f '{{.Status.State}}' "$1"; }
is_ready() { prints ready ctl node inspect -f '{{.Status.State}}' "$1"; }

stored_disks
check "only the file is left" m1 sh -c 'find /var/lib/skep -mindepth 1 -delete && cat >/run/backup' <"$data/backup"
says "it is restored" restored m1 managerd restore /run/backup --advertise 10.77.0.11:2377
start_on_disks
eventually 30 "m1 is another node" is_ready self
check "which gets the former one's label" ctl node update --label-add zone=a self
eventually 60 "the former one is down" is_down "$former_m1"
await_cluster
says "the service with the tied folder has followed its host" '^Unchanged service shop_uploads' shop up -d uploads
routes_serve
check "all facts hold, except that m1 is another node" facts_hold \
    "$changing|^node m1 |^volume .*NodeID = \"$former_m1|^image .* Nodes = |^service shop_uploads |^history shop .* Current "
check "no volume has an earlier generation" no_generation_fell
data_is_there
receivers_work
messages_go_on
access_holds
certificates_go_on
backups_go_on blog
deployer_goes_on
releases_go_on
identities_hold
worker_is_lost
finish
