#!/bin/bash
# A Compose project is placed as a whole, siblings part again after a drain, and `up` and `what-if` say what a lost host would cost.
# lab: -m 1 -w 2
# seconds: 90
# shellcheck disable=SC2016 # the containers' shells expand these variables
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/project.sh"
hosts_are() { [ "$(compose ps --format '{{.Node}}' | sort | xargs)" = "$1" ]; }
last_line() { compose "$@" 2>&1 | tail -1; }

check "other work loads m1" ctl service create -q --name filler --replicas 3 --constraint node.hostname==m1 --init busybox sleep 999
dir=/run/compose-placement/quorum
{
    echo services:
    for i in 1 2 3; do echo "  member$i: {image: busybox, init: true, command: sleep 999, volumes: [/data]}"; done
} | put compose.yaml
says "up ends with the hosts that three members need" "^Project quorum can lose any one host, if .* member1, member2, member3\.$" last_line up -d
check "each member has its own host" hosts_are "m1 w1 w2"
member=$(compose ps --format '{{.Node}} {{.Service}}' | sed -n 's/^w1 //p')
check "the member on w1 stores a row" inside "$member" 'echo row >/data/row'
check "w1 is drained" ctl node update --availability drain --wait w1
says "up names the host that has two members" "^Project quorum cannot lose (m1|w2) \(member., member.\); it can lose another host if" last_line up -d
says "w1 is active again, and the command waits for a move" "0 volumes left to move" ctl node update --availability active --wait --wait-timeout 3m w1
check "the members have parted" hosts_are "m1 w1 w2"
check "the member has its row" inside "$member" 'grep row /data/row'
refuses "a plain --wait is still only for a drain" "apply to a drain" ctl node update --wait w1
says "an attached up names the hosts too" "^Project quorum can lose any one host" in_project sh -c '
    timeout -s INT 60 ctl compose up >log 2>&1 &
    while kill -0 $! && ! grep -q " lose " log; do sleep 0.3; done
    kill -INT $!; wait; cat log'
compose down -v -t 0 >/dev/null 2>&1

dir=/run/compose-placement/site
echo hello | put index.html
server=$(in_project sh -c 'busybox httpd -f -p 7403 -h . >/dev/null 2>&1 </dev/null & echo $!')
put compose.yaml <<'YAML'
services:
  db: {build: {dockerfile_inline: "FROM busybox\nVOLUME /data"}, init: true, command: sleep 999}
  app: {image: busybox, init: true, command: sleep 999, extra_hosts: ["host.docker.internal:host-gateway"]}
  notes: {image: busybox, init: true, command: sleep 999, deploy: {placement: {constraints: [node.role==worker]}}}
YAML
says "up ties the user of host-gateway" "app is bound to m1: it uses host-gateway" compose up -d
same "it reaches the host's server" hello "$(inside app 'wget -qO- http://host.docker.internal:7403/')"
lab exec m1 kill "$server"
says "the image's volume lies on the same host, which is the only one needed" "^Project site cannot lose m1 \(app, db\)\.$" last_line up -d
says "up says what would happen" "^If m1 fails, app, db will be down; volume .* will be out of reach" compose up -d
check "a container writes a lock" inside notes 'mkdir -p /run/app && echo 1 >/run/app/lock'
says_not "what-if does not count it" "site_notes.1 on" ctl node what-if "$(node_of notes)"
check "a container writes outside its volumes" inside notes 'dd if=/dev/zero of=/state bs=1k count=3000'
says "what-if names it" "site_notes.1 on w. has written [23][.0-9]* ?Mi?B outside its volumes" ctl node what-if "$(node_of notes)"
says_not "what-if names no container that would wait for its host" "own files" ctl node what-if m1

dir=/run/compose-placement/plain
{
    echo services:
    printf '  %s: {build: {dockerfile_inline: "FROM busybox\\nENV N=%s"}, init: true, command: sleep 999}\n' a a b b c c
} | put compose.yaml
check "services whose images declare no volume" compose up -d
check "are spread" test "$(compose ps --format '{{.Node}}' | sort -u | wc -l)" -ge 2
compose down -t 0 >/dev/null 2>&1

dir=/run/compose-placement/probe
probe() { echo "services: {probe: {image: busybox, init: true, command: sleep 999, network_mode: host, $1}}" | put compose.yaml; }
probe ""
says "--node chooses the host of a service on the host's network" "probe is bound to w2: it uses the host's network" compose up -d --node w2
probe "deploy: {placement: {constraints: [node.hostname==w1]}}"
check "a constraint overrides the tie" compose up -d --wait
task=$(ctl service ps -q --filter desired-state=running probe_probe)
probe ""
says "a service that runs without a tie gets none" "probe uses the host's network on whichever host it runs" compose up -d --wait
same "and it stays where it is" "w1 $task" "$(node_of probe) $(ctl service ps -q --filter desired-state=running probe_probe)"
finish
