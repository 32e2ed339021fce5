#!/bin/bash
# A host that shuts down loses no request, and its tasks stop with their grace period and their names, also without a leader.
# lab: -m 1 -w 1
# seconds: 90
. "$(dirname "$0")/lib/test.sh"

project=$(mktemp -d)
trap 'rm -r "$project"' EXIT
cat >"$project/compose.yaml" <<'EOF'
name: off
services:
  db:
    image: busybox
    pull_policy: never
    volumes: [data:/d]
    command: [sh, -c, 'trap "sleep 2; nslookup -type=a peer. && echo clean >>/d/ends; exit" TERM; httpd; sleep 9999 & wait']
    stop_grace_period: 1m
    deploy: {placement: {constraints: [node.hostname==w1]}}
  app:
    image: busybox
    pull_policy: never
    command: [sh, -c, 'trap "sleep 2; wget -O /dev/null db/etc/hostname && echo reached >>/ends; exit" TERM; sleep 9999 & wait']
    stop_grace_period: 1m
    deploy: {placement: {constraints: [node.hostname==w1]}}
  peer:
    image: busybox
    pull_policy: never
    init: true
    command: [sleep, '9999']
    deploy: {placement: {constraints: [node.hostname==m1]}}
volumes: {data: {}}
EOF
compose() { ctl compose -f "$project/compose.yaml" "$@"; }
# shellcheck disable=SC2016
announce() { lab exec w1 sh -c 'kill -USR1 "$(pgrep -ox agentd)"'; }
agent_has_ended() { lab exec w1 sh -c '! pgrep -x agentd'; }
is_empty() { lab exec w1 sh -c 'docker ps -q >/run/left && ! grep . /run/left'; }
is_back() { node_is w1 Ready && engines_run off_db 1 && engines_run off_app 1 && tasks_run off_db 1 && tasks_run off_app 1; }

check "a project runs" compose up -d --wait || finish
ctl node update --availability pause m1 >/dev/null
check "a server's only replica is on w1" web front 1 --init -p 8093:80 --ready-tcp 80
ctl node update --availability active m1 >/dev/null
eventually 20 "it answers through m1" lab exec client curl -sfm 2 "$(host_address m1):8093"

load_start shutdown client "$(host_address m1):8093"
check "w1 shuts down" announce
eventually 40 "its agent ends" agent_has_ended
check "after all tasks" is_empty
says "the node says why it is not ready" '^(disconnected|down) the host .* shut' \
    ctl node inspect -f '{{.Status.State}} {{.Status.Message}}' w1
check "the host is switched off" lab stop w1
check "the server has moved" only_on front m1 1
check "no request has failed" load_end shutdown
check "the host boots" lab start w1
eventually 30 "its tasks start again" is_back
says "the application has reached the database while it stopped, and has its container again" reached in_task off_app w1 cat /ends
says "the database has resolved a name while it stopped" clean in_task off_db w1 cat /d/ends
story=$(ctl status --since 1h)
says "the story has the shutdown" 'node w1 began to shut down' echo "$story"
says "and the return" 'node w1 came back' echo "$story"
says_not "but no loss" 'was lost' echo "$story"

check "the only manager ends" lab kill m1 managerd
check "w1 shuts down without a leader" announce
eventually 40 "its agent ends" agent_has_ended
check "after all tasks" is_empty
check "the manager starts" lab start m1 managerd
check "the host is switched off" lab stop w1
check "the host boots" lab start w1
eventually 30 "its tasks start again, although they have no restart policy" is_back
says "the database has stopped cleanly again" '^2$' in_task off_db w1 grep -c clean /d/ends

check "the server is removed" ctl service rm front
check "the project is removed" compose down -v
finish
