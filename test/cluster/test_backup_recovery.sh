#!/bin/bash
# A recovery succeeds only with all data. A half-recovered cluster does not spoil the next attempt, and a service whose data is
# only a dump, or in no backup, stays stopped until the operator has followed the advice.
# lab: own
# seconds: 120
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/backups.sh"
trap 'lab down; rm -rf "$outside"' EXIT

recover() { remember ctl backup restore "${access[@]}"; }
said_of() { said | grep -F -- "$1"; }
load_dump() (set -o pipefail && take_advice 'ctl backup fetch' said | ctl exec -i ledger.1 sh -c 'cat >/data/note')

project_file site <<'END'
services:
  web: {<<: *keeper, volumes: ["uploads:/data"], deploy: {replicas: 2, placement: {constraints: [node.role==manager]}}}
  media: {<<: *keeper, volumes: ["/opt/media:/data"], deploy: {placement: {constraints: [node.role==manager]}}}
volumes: {uploads: }
END
check "a lab" lab up -m 1 -w 1 || finish
on_each "m1 w1" mkdir /opt/{loose,media}
check "a stack with a folder, and a volume that two replicas share" stack_deploy site
check "a database has only a dump" keeper ledger --mount src=ledger,dst=/data --backup-schedule off --backup-dump 'cat /data/note'
check "a folder is in no backup" keeper loose --mount type=bind,src=/opt/loose,dst=/data
for service in site_web site_media ledger loose; do give_note "$service" "real-$service"; done
check "the volume is large" in_keeper site_web 'head -c 30000000 /dev/urandom >/data/pictures'
check "so is the folder" in_keeper site_media 'head -c 30000000 /dev/urandom >/data/films'
eventually 30 "the volumes are known" ctl volume inspect site_uploads ledger
check "configure" ctl backup configure "${access[@]}" --schedule @yearly
check "a backup" ctl backup run || finish

echo "  ---- a host that is too small"
check "it replaces the cluster" lab replace 1 0 || finish
lab exec m1 mkdir -p /var/lib/docker/skep-copies
for disk in /var/lib/docker/skep-copies /opt; do lab exec m1 mount -t tmpfs -o size=16m none "$disk"; done
check "it has the folders, which are empty" lab exec m1 mkdir /opt/{loose,media}
refuses "the recovery fails" 'site_uploads.*(room|space)' recover
for service in site_web site_media ledger loose; do check "$service is stopped" is_stopped "$service"; done
before=$(newest_backup)
remember ctl backup run >/dev/null
says "this cluster's backup says what it lacks" '^Not backed up: volume site_uploads' said
says_not "but it is the newest one" "^$before\$" newest_backup

echo "  ---- the second attempt"
check "a larger host" lab replace 1 0 || finish
refuses "the recovery is not complete without the dump" 'only its dump' recover
says "nor without the folder" '/opt/loose.*provide the folder' said
eventually 60 "the volume is back from the earlier backup" started_with site_web real-site_web
eventually 30 "so is the folder" started_with site_media real-site_media
eventually 30 "both replicas run" tasks_run site_web 2
for service in ledger loose; do check "$service is stopped" is_stopped "$service"; done
same "no empty database was dumped" real-ledger "$(stored /skep/dumps/ledger)"

echo "  ---- the advice"
check "start the database" take_advice 'ctl service start' said_of 'only its dump'
eventually 30 "it runs" in_keeper ledger true
check "load the dump" load_dump
same "it has its data" real-ledger "$(note_of ledger)"
lab exec m1 sh -ec 'mkdir -p /opt/loose; echo provided >/opt/loose/note'
check "start the service with its folder" ctl service start -d loose
eventually 30 "it runs" started_with loose provided
says "the repeated command completes the recovery" 'is complete' recover
same "and leaves the loaded data alone" real-ledger "$(note_of ledger)"
says "the next backup lacks nothing" 'is complete' ctl backup run
eventually 30 "no problem is left" no_output problems
finish
