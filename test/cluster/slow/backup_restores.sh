#!/bin/bash
# Restores of volumes and folders that meet trouble: a cancel, crashes, a drain, no room, snapshots with the wrong content, a
# failed activation, a removed volume and a lost host.
# lab: own
# seconds: 120
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/backups.sh"
trap 'lab down; rm -rf "$outside"' EXIT

in_db() { ctl exec db.1 sh -ec "$1"; }
write() { check "db writes $1" in_db "echo $1 | tee /data/note /wal/note"; }
reads() { in_db 'cat /data/note /wal/note' | xargs | grep -x -- "$1"; }
task_of() { ctl service ps -q --filter desired-state=running "$1"; }
is_idle() { ctl backup restore --volume data --dry-run; }
web_reads() { ctl exec site_web.1 cat /files/note | grep -x -- "$1"; }
# create NAME OPTION...
create() {
    ctl service create -d --no-resolve-image --name "$@" busybox sh -c 'trap exit TERM; sleep 3600 & wait'
}
create_db() { create db --mount source=data,target=/data,volume-label=team=shop --mount source=wal,target=/wal; }

# forge SCRIPT: stores what the script makes of /skep as the newest backup of the folder.
forge() {
    local tags
    tags=$(plain_restic snapshots --json --path "$folder_path" latest | jq -r '.[0].tags | join(",")') || return
    lab exec client unshare -m sh -ec "mkdir -p /run/forged; mount -t tmpfs none /run/forged; cd /run/forged
        mkdir -p usr proc tmp dev .${folder_path%/*}; for d in usr proc tmp dev; do mount --rbind /\$d \$d; done
        ln -s usr/lib usr/lib64 usr/bin .; $1
        chroot . restic -q --no-cache -r $repository -p $outside/password backup --host skep --tag '$tags' $folder_path"
}

check "a lab" lab up -m 1 -w 1 || finish
check "a small disk on w1" lab exec w1 sh -ec 'mkdir /opt/disk; mount -t tmpfs -o size=8m none /opt/disk; cd /opt/disk
    mkdir files; echo saved >files/note; ln -s /etc files/link; head -c 2000000 /dev/urandom >files/big'
ctl node update --availability pause m1 >/dev/null
check "a service with two volumes" create_db
mkdir "$outside/site"
cat >"$outside/site/compose.yaml" <<'END'
services:
  web:
    image: busybox
    command: sh -c 'trap exit TERM; sleep 3600 & wait'
    network_mode: none
    volumes: ["/opt/disk/files:/files"]
END
check "a project with a folder" lab exec m1 env -C "$outside/site" ctl compose up -d --pull never --node w1
eventually 60 "db runs on w1" only_on db w1 1
ctl node update --availability active m1 >/dev/null
write saved
check "configure" ctl backup configure "${access[@]}" --schedule @yearly
check "a backup" ctl backup run || finish
# A backup whose manifest is removed counts only if there is a later one.
check "another one of the volumes" ctl backup run data
says "a check restores a sample" 'Verify .*: done' ctl backup check

echo "  ---- there and back"
write later
check "restore one volume" ctl backup restore --volume data
eventually 30 "the other one has come along" reads 'saved saved'
says "the volume has its label" team:shop lab docker w1 volume inspect --format '{{.Labels}}' data
check "go back to the data that was set aside" ctl volume failover data --from w1
eventually 30 "both volumes have it" reads 'later later'

echo "  ---- folders"
task=$(task_of site_web)
lab exec w1 sh -c 'echo later >/opt/disk/files/note; fallocate -l 5M /opt/disk/filler'
refuses "no room" 'space|room' ctl backup restore --stack site
lab exec w1 rm /opt/disk/filler
pack=$(find "$repository/data" -type f -size +500k -print -quit)
cp "$pack" "$outside/pack"
check "damage the backup" dd if=/dev/zero of="$pack" bs=1k seek=100 count=1 conv=notrunc
refuses "a damaged snapshot" damaged ctl backup restore --stack site
cp "$outside/pack" "$pack"
same "the task keeps running" "$task" "$(task_of site_web)"
check "on its data" web_reads later
check "restore the project" ctl backup restore --stack site
eventually 30 "it has the backup" web_reads saved
same "the former folder is kept" later "$(lab exec w1 sh -c 'cat /opt/disk/files.before-restore-*/note')"
folder_path=$(plain_restic snapshots --json | jq -r '.[].paths[0]' | grep /folders/)
genuine=$(plain_restic snapshots --json --path "$folder_path" | jq -r '.[0].id')
check "a snapshot in which the folder is a link" forge "ln -s /opt/disk .$folder_path"
check "it takes the place of the real one" plain_restic forget "$genuine"
refuses "it does not count, because no manifest names it" 'has no backup' ctl backup restore --stack site
run_tag=$(plain_restic snapshots --json --path "$folder_path" | jq -r '.[0].tags[]' | grep ^run=)
check "its manifest is removed too" plain_restic forget "$(plain_restic snapshots --json --path /skep-manifest --tag "$run_tag" | jq -r '.[0].id')"
refuses "it is not restored" 'does not contain' ctl backup restore --stack site
check "the folder is untouched" web_reads saved
says_not "nothing is left behind" skep-restore lab exec w1 ls -A /opt/disk
check "remove the project" ctl service rm site_web

echo "  ---- a failed activation"
write later
check "a container of the host uses the second volume" lab docker w1 run -d --name other --network none -v wal:/wal busybox sleep 3600
refuses "the restore fails halfway" 'stays stopped' ctl backup restore --volume data
refuses "the service cannot be started" 'not completely restored' ctl service start db
lab docker w1 rm -f other >/dev/null
check "restore again" ctl backup restore --volume data
eventually 30 "the service runs on the backup" reads 'saved saved'

echo "  ---- a cancel"
write later
task=$(task_of db)
lab pause w1 agentd
check "begin a restore" ctl backup restore -d --volume data
refuses "the volume cannot move" 'being restored' ctl volume move data m1
check "cancel it" ctl backup run -d --cancel
lab resume w1 agentd
eventually 60 "it ends" is_idle
same "the task keeps running" "$task" "$(task_of db)"

echo "  ---- removed volumes"
check "remove the service" ctl service rm db
eventually 30 "and its volume" ctl volume rm -f wal
check "restore the volume" ctl backup restore --volume wal
check "create the service" create_db
eventually 60 "it finds the whole group restored" reads 'saved saved'

echo "  ---- crashes and a drain"
write later
check "begin a restore" ctl backup restore -d --volume data
check "drain the node" ctl node update --availability drain w1
lab kill w1 agentd
lab kill m1 managerd
lab start m1 managerd
lab start w1 agentd
eventually 120 "the service leaves the node" only_on db m1 1
eventually 30 "with the backup" reads 'saved saved'

echo "  ---- a lost host"
write later
ctl node update --availability active w1 >/dev/null
check "move the volumes back" ctl volume move data w1
lab kill w1
eventually 90 "w1 is down" node_is w1 Down
says "restore" 'Node w1 keeps its data' ctl backup restore --volume data
eventually 60 "the service runs on the backup" reads 'saved saved'
lab start w1
eventually 90 "w1 sets its data aside" no_output lab docker w1 volume ls -q
finish
