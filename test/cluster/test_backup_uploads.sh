#!/bin/bash
# Uploads from a real engine: a volume and a folder under one pause, with and without room for a copy, commands that succeed,
# fail and hang, and an agent that is killed.
# lab: -m 1 -w 0
# seconds: 120
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/backups.sh"

in_db() { ctl exec app_db.1 sh -ec "$1"; }
set_dump() { echo "$1" >"$outside/files/dump.sh"; }
dump_hangs() { in_db 'ps | grep "slee[p] 777"'; }
# stored TYPE [/FILE]: prints a file of the newest complete snapshot.
stored() {
    local id path
    read -r id path < <(plain_restic snapshots --json --tag "complete,type=$1" | jq -r '.[-1] | "\(.id) \(.paths[0])"')
    plain_restic dump "$id" "$path${2-}"
}
# The task appends each number to the volume, and then to the folder.
is_of_one_moment() {
    local first second
    first=$(stored volume /log | wc -l) second=$(stored folder /log | wc -l)
    echo "$first and $second lines"
    ((second > 0 && first >= second && first <= second + 1))
}

mkdir "$outside/app" "$outside/files"
cat >"$outside/app/compose.yaml" <<END
services:
  db:
    image: busybox
    command: sh -c 'trap exit TERM; while :; do echo >>/data/log; echo >>/files/log; usleep 2000; done'
    network_mode: none
    volumes: ["data:/data", "$outside/files:/files"]
    x-skep:
      backup_before: echo ran >>/data/before
      backup_dump: sh /files/dump.sh
volumes:
  data:
END
set_dump 'seq 200000; echo noise >&2; seq 200001 400000'
check "a project" lab exec m1 env -C "$outside/app" ctl compose up -d --pull never --node m1 || finish
eventually 60 "it runs" in_db 'head -c 3000000 /dev/urandom >/data/large'
copies=$(lab docker m1 info --format '{{.DockerRootDir}}')/skep-copies
check "configure" ctl backup configure "${access[@]}" --schedule @yearly
check "a backup" ctl backup run || finish
check "the volume and the folder are of one moment" is_of_one_moment
check "the command ran once before" test "$(stored volume /before)" = ran
check "the dump is the standard output" cmp <(stored dump) <(seq 400000)

check "a disk without room" lab exec m1 mount -t tmpfs -o size=2m none "$copies"
check "the dump does not fill it" fails_with "nearly full" ctl backup run
check "the volume is backed up again" test "$(stored volume /before | xargs)" = "ran ran"
check "at one moment with the folder" is_of_one_moment
lab exec m1 umount "$copies"

set_dump 'echo half; echo no such table >&2; exit 3'
check "a dump that fails" fails_with "status 3: no such table" ctl backup run

set_dump 'sleep 777 | cat'
check "a dump that hangs" ctl backup run -d
eventually 60 "it runs" dump_hangs
check "cancel" ctl backup run --cancel
eventually 30 "its processes are gone" lacks 777 in_db ps

eventually 30 "another run" ctl backup run -d
eventually 60 "its dump hangs" dump_hangs
lab kill m1 agentd
set_dump 'echo again'
lab start m1 agentd
dumped_again() { stored dump | grep -x again; }
eventually 90 "the next agent completes the run" dumped_again
eventually 30 "no temporary copy is left" no_output lab exec m1 ls -I tmp-placeholders "$copies"
eventually 60 "the next backup" ctl backup run
check "it keeps placeholders" lab exec m1 sh -c "ls $copies/tmp-placeholders/*/*/large"
check "it has the unchanged file" cmp <(stored volume /large) <(in_db 'cat /data/large')
check "and is of one moment" is_of_one_moment
eventually 30 "the end of backups" ctl backup configure --remove
eventually 120 "removes the placeholders" no_output lab exec m1 ls "$copies"
lab kill m1 # its task writes to the folder
rm -rf "$outside"
finish
