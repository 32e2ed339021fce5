#!/bin/bash
# PostgreSQL is backed up under load while its host is drained, beside a volume that fails, and on a host without room for a
# second copy. The backups restore, and the disk never fills.
# lab: own
# seconds: 1800
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/postgres.sh"
. "$here/lib/backups.sh"
trap 'lab down; rm -rf "$work" "$outside"' EXIT
ROOM_MB=150 BALLAST_MB=200

disk_mb() { lab exec w2 df -m "--output=$1" /var/lib/docker | tail -n 1 | xargs; }
resize_disk() { lab exec w2 mount -o "remount,size=$1" /var/lib/docker; }
is_on() { [ "$(holder)" = "$1" ] && rests && serves; }
watch_disk() { while [ -e "$work/watching" ]; do disk_mb avail && sleep 0.05; done; }

use_resizable_disk() {
    lab stop w2 agentd && lab stop w2 dockerd &&
        lab exec w2 sh -ec 'mount -t tmpfs -o size=20g tmpfs /mnt; cp -a /var/lib/docker/. /mnt; mount --bind /mnt /var/lib/docker' &&
        lab start w2
}

# newest_restores TIME: it has the rows up to that time. Later checks leave out the rows that this restore drops.
newest_restores() {
    check "the backup restores" ctl backup restore --volume pgdata || finish
    eventually 120 "the database serves" serves || finish
    verify "$1"
    # shellcheck disable=SC2034 # verify uses it
    since=$EPOCHSECONDS
    check "remove the replaced data" ctl volume prune --force
}

check "a lab" lab up -m 1 -w 2 || finish
check "w2 has a disk of its own" use_resizable_disk || finish
ctl node update --availability pause w2 >/dev/null
start_db_and_client --stop-grace-period 1m
ctl node update --availability active w2 >/dev/null
check "more data" in_db sh -c "head -c ${BALLAST_MB}000000 /dev/urandom >/var/lib/postgresql/data/ballast"
receiver_start
check "configure" ctl backup configure "${access[@]}" --schedule @yearly || finish

echo "  ---- a drain during a run"
began=$EPOCHSECONDS
ctl backup run >"$work/run" 2>&1 &
run=$!
eventually 60 "w1 runs restic" runs_restic w1
check "drain it" ctl node update --availability drain w1
wait "$run"
report $? "the backup succeeds: $(tail -n 1 "$work/run")"
eventually 120 "the database is on w2" is_on w2 || finish
verify
newest_restores "$began"

echo "  ---- a volume that fails"
check "a service whose first command fails" create bad 1 --constraint node.hostname==w2 --mount type=volume,src=bad,dst=/data \
    --backup-before false
eventually 60 "it runs" tasks_run bad 1 && eventually 30 "its volume is known" node_of bad
before=$(newest_backup pgdata)
refuses "the run names it" 'volume bad.*failed' ctl backup run
says_not "the database has a new backup" "^$before\$" newest_backup pgdata
eventually 60 "a message names it" got_message '"bad".*has a failed backup'
check "it opts out" ctl service update -d --backup-schedule off bad

echo "  ---- a host without room"
check "$ROOM_MB MB are left" resize_disk "$(($(disk_mb used) + ROOM_MB))m"
eventually 120 "status reports it before a run" fails_with 'w2 has no room' ctl status
task=$(task_on db w2) began=$EPOCHSECONDS
touch "$work/watching"
watch_disk >"$work/free" &
watcher=$!
check "it is backed up without a copy" ctl backup run
rm "$work/watching"
wait "$watcher"
at_most "MB that were used meanwhile" $((ROOM_MB / 2)) $((ROOM_MB - $(sort -n "$work/free" | sed -n 1p)))
same "the database has kept running" "$task" "$(task_on db w2)"
flows && verify
check "the disk grows" resize_disk 20g
newest_restores "$began"
finish
