#!/bin/bash
# A drain names the files that a project's container leaves behind, and a volume that is no longer mounted stays claimed.
# lab: -m 1 -w 1
# seconds: 60
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/project.sh"
dir=/run/compose-left/left
lists() { ctl volume ls --format '{{.Name}} {{.Status}} {{.Users}}' | tee /dev/stderr | grep -x "$1"; }

put compose.yaml <<'YAML'
services:
  member:
    image: busybox
    stop_signal: KILL
    restart: always
    command: sh -c 'test -s /joined || timeout 3 wget -O /joined http://seed/etc/passwd && exec sleep 999'
    healthcheck: {test: test -s /joined, interval: 300ms}
  seed: {image: busybox, stop_signal: KILL, command: httpd -f -h /}
  db: {image: busybox, stop_signal: KILL, command: sleep 999, volumes: ["${VOLUME:-old}:/data"]}
volumes: {old: , new: }
YAML
check "the seed of a cluster" compose up -d --wait seed
check "its member joins" compose up -d --wait || finish
check "its database gets another volume" in_project env VOLUME=new ctl compose up -d --wait
eventually 20 "the former one stays claimed, for a rollback" lists 'left_old claimed left_db'
check "so is the new one" lists 'left_new claimed left_db'
table_of() { lab exec m1 script -qec "ctl volume ls --filter name=$1" /dev/null </dev/null; }
says "a terminal is told its user" 'left_new .* left_db' table_of left_new
says "a script is also told the former one's" left_db ctl volume ls --filter name=left_old
eventually 20 "but a terminal is not" lacks left_db table_of left_old
check "an update that cannot begin" ctl service update -d --update-order start-first --constraint-add node.hostname==none \
    --mount-add source=left_next,target=/data left_db
says_not "does not bring that back" left_db table_of left_old
says "and its former task still counts" left_db table_of left_new
check "its rollback" ctl service rollback left_db

host=$(node_of member)
check "the member cannot join a second time" compose stop seed
says "a drain's dry run names the member's files" "left_member.1 would start elsewhere without its own files; on $host it has written [0-9].*such as /joined" \
    ctl node update --availability drain --dry-run "$host"
refuses "the drain says how to get them back" "former container of left_member.1 stays on $host .*--availability active $host" \
    ctl node update --availability drain --wait --wait-timeout 2m "$host"
check "that advice" ctl node update --availability active "$host"
eventually 60 "starts the former container" inside member 'test -s /joined'
finish
