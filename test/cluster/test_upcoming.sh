#!/bin/bash
# A pending reboot and a disk that fills reach status, a receiver and the metrics, and change no exit status.
# lab: own
# seconds: 200
. "$(dirname "$0")/lib/test.sh"
trap 'lab down 2>/dev/null' EXIT

fill() { lab exec m1 "$here/../search/fill.sh" "$@"; }
status_has() { ctl status | grep -E -- "$1"; }
heard() { lab exec client cat /run/inbox/json | grep -E -- "$1"; }
notices() { ctl status --format '{{range .Upcoming}}{{println .Code .Explanation}}{{end}}'; }
logs_grow() { notices | grep "docker/containers will be full .*, mostly from containers' logs"; }
restart_agent() { lab stop m1 agentd && lab start m1 agentd && lab settle; }
grows='docker/volumes will be full .*, mostly from volume shop_data\.'

check "a lab" lab up -m 1 -w 0 || finish
lab exec client sh -c "mkdir /run/inbox; setsid /usr/bin/python3 $here/notify/server.py /run/inbox >/dev/null 2>&1 </dev/null &"
eventually 30 "the receiver listens" listens_on client 8080
check "it is added" ctl notify add --after 4s http://10.77.0.200:8080/json/hush
says_not "no reboot is pending" reboot notices

check "an update asks for one" lab exec m1 sh -c 'echo libc6 >/run/reboot-required.pkgs; sleep 2; touch /run/reboot-required'
eventually 10 "status says so" status_has 'notice +node m1 waits for a reboot \(began'
says "with the package" "not in use yet: libc6\." ctl status
says "and the command" "Next: ctl cluster patch --dry-run" ctl status
says "the cluster stays healthy, and status exits with 0" "^The cluster is healthy" ctl status
same "scripts see no problem" "true 0" "$(ctl status --format '{{.Healthy}} {{len .Problems}}')"
eventually 10 "a metric has the time" eval "ctl metrics | grep '^skep_node_reboot_needed_timestamp_seconds{node=\"m1\".*} 1'"
says "the memory has one too" '^skep_node_memory_available_bytes\{node="m1".*\} [1-9]' ctl metrics
eventually 30 "the receiver hears of it" heard '"node-reboot-pending"'
since=$(ctl status --format '{{range .Upcoming}}{{.StartedAt}}{{end}}')

check "a small disk, on which an hour takes a second" fill begin
check "and one for the containers" lab exec m1 mount -t tmpfs -o size=100m logs /var/lib/docker/containers
check "the agent restarts" restart_agent
says "the reboot keeps its time" "$since" ctl status --format json
check "the marker goes" lab exec m1 rm /run/reboot-required
eventually 10 "and so does the notice" lacks reboot notices

check "a service that logs without a limit" ctl service create -d --name chatty --log-driver json-file --log-opt max-size=1g \
    --stop-grace-period 0s busybox:latest sh -c 'while :; do seq 100000 101500; sleep 0.25; done'
eventually 90 "the logs are named" logs_grow
check "that service goes" ctl service rm chatty
eventually 30 "and so does the notice" lacks docker/containers notices

check "a volume" lab docker m1 volume create shop_data
check "it grows" fill grow shop_data
eventually 90 "status names it" status_has "$grows"
check "and exits with 0" ctl status
says "a metric has the forecast" '^skep_node_disk_full_in_seconds\{node="m1".*folder="/var/lib/docker/volumes",mirror=""\} [1-9]' ctl metrics
says "another one has the notice" '^skep_upcoming\{code="node-disk-filling"' ctl metrics
eventually 30 "the receiver hears of a disk" heard '"node-disk-filling"'
check "the manager restarts" eval 'lab stop m1 managerd && lab start m1 managerd'
check "hours get their real length" lab exec m1 sed -i /^forecast-hour/d /etc/skep/agentd.conf
check "the agent restarts" restart_agent
eventually 20 "its history has lasted" status_has 'docker/volumes will be full in about [0-9]+ (days|hours)'
check "space is freed" fill delete shop_data
eventually 40 "the notice ends" lacks docker/volumes notices
finish
