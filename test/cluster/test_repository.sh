#!/bin/bash
# A project is backed up to a folder. A volume comes back from an earlier backup, and then the whole cluster on one new host.
# lab: own
# seconds: 120
# gate: backups
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/backups.sh"
trap 'lab down; rm -rf "$outside"' EXIT

in_app() { ctl exec notes_app.1 sh -ec "$1"; }
app_reads() { in_app "cat $1" | xargs | grep -x -- "$2"; }
is_healthy_with() (set -o pipefail && ctl status | tee /dev/stderr | grep -- "$1")

mkdir "$outside/notes"
echo hush-token >"$outside/notes/token"
printf '%s\n' 'FROM busybox' 'RUN echo built >/built' >"$outside/notes/Dockerfile"
cat >"$outside/notes/compose.yaml" <<'END'
services:
  app:
    build: .
    command: sh -c 'cat /data/note /files/note >/tmp/at-start; trap exit TERM; sleep 3600 & wait'
    restart: always
    network_mode: none
    secrets: [token]
    volumes: ["data:/data", "cache:/cache", "/var/lib/notes:/files"]
    x-skep: {backup_before: "cp /data/note /data/flushed", backup_dump: "sed s/^/dumped-/ /data/note"}
volumes:
  data:
  cache:
    x-skep: {backup: "off"}
secrets:
  token: {file: ./token}
END

check "a lab" lab up -m 1 -w 1 || finish
lab exec w1 mkdir /var/lib/notes
check "a project with its data on w1" lab exec m1 env -C "$outside/notes" ctl compose up -d --pull never --node w1 || finish
check "it writes" in_app 'echo first | tee /data/note /files/note /cache/note; chown 7:8 /data/note; chmod 640 /data/note'
eventually 30 "its volume is known" node_of notes_data
eventually 60 "status says that there are no backups" is_healthy_with 'ctl backup configure'

echo "  ---- backups"
ctl backup configure --repository "$repository" --schedule off >"$outside/password"
report $? "configure prints a password"
check "a backup" ctl backup run || finish
listed=$(ctl backup ls --format '{{.ID}} {{.Contents}}')
same "it has everything but the cache" "state, 1 volume, 1 folder, 1 dump, 1 image" "${listed#* }"
same "plain restic reads what the first command wrote" first "$(stored /skep/volumes/notes_data /flushed)"
same "and the dump" dumped-first "$(stored /skep/dumps/notes_app)"
for host in m1 w1; do
    prints_nothing "no file of $host has the password" files_with "$(<"$outside/password")" "$host" /var/lib/skep /run/skep
done
check "a change" in_app 'echo second | tee /data/note /files/note'
check "another backup" ctl backup run || finish
says "a check restores a sample" 'Verify .*: done' ctl backup check

echo "  ---- a restore"
check "a change that no backup has" in_app 'echo unsaved >/data/note'
says "restore the first backup" 'set aside' ctl backup restore --volume notes_data --at "${listed%% *}"
eventually 30 "the service runs on its data" app_reads /data/note first
says "the replaced data is kept" /note files_with unsaved w1 /var/lib/docker /var/lib/skep

echo "  ---- a recovery"
check "one empty host replaces both" lab replace 1 0 || finish
refuses "a wrong password" password ctl backup restore --repository "$repository" --password-file "$outside/notes/token"
check "recover" ctl backup restore "${access[@]}" || finish
eventually 30 "the service had its data when it started" app_reads /tmp/at-start 'second second'
check "it has its image and its secret" app_reads '/built /run/secrets/token' 'built hush-token'
same "files keep their owners and modes" '7:8 640' "$(in_app 'stat -c "%u:%g %a" /data/note')"
prints_nothing "the cache is empty" in_app 'ls /cache'
check "the new cluster continues the backups" ctl backup run
finish
