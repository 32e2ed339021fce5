#!/bin/bash
# A host's reboot prolongs the watch of a good release, but does not make `up --wait-timeout` fail.
# lab: -m 1 -w 1
# failover: yes
# seconds: 90
. "$(dirname "$0")/lib/test.sh"

write_project() {
    lab exec m1 sh -c 'mkdir -p /opt/lasting/site && cat >/opt/lasting/site/compose.yaml' <<'YAML'
x-skep: {protect: true}
services:
  worker:
    image: busybox
    restart: always
    stop_signal: KILL
    command: sleep $SECONDS_TO_SLEEP
    deploy: {placement: {constraints: [node.hostname==m1]}}
YAML
}
up() { lab exec m1 env -C /opt/lasting/site SECONDS_TO_SLEEP="$1" ctl compose up -d --pull never "${@:2}" 2>&1; }
is_updated() { ctl service inspect --format '{{.UpdateStatus.State}}' site_worker | grep -E 'updating|completed'; }
is_away() { ctl node inspect --format '{{.Status.State}}' w1 | grep -x down; }

check "a project" write_project
check "it runs" up 1000
up 2000 --wait --wait-timeout 38 &
client=$!
eventually 20 "a release begins" is_updated
check "another host loses power" lab kill w1
eventually 25 "the leader notices" is_away
check "and boots" lab start w1
wait $client
check "the command succeeds" test $? -eq 0
finish
