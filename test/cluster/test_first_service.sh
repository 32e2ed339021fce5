#!/bin/bash
# Real daemons and engines run a service on two hosts, connect its tasks, update them, and move them off a drained host.
# lab: -m 1 -w 1
# seconds: 30
# check: a first service
. "$(dirname "$0")/lib/test.sh"

# serves VERSION HOST...: requests to m1 are answered by this version, from exactly these hosts.
serves() {
    local answers
    answers=$(lab exec client curl -fsS -m 10 --noproxy '*' 'http://m1:8080/?[1-20]') && echo "$answers" &&
        [ "$(sort -u <<<"$answers")" = "$(printf "$1 %s\n" "${@:2}")" ]
}
finds_by_name() { ctl exec web.1 wget -q -O - http://web/ | grep '^one '; }

check "a network" ctl network create -d overlay front
check "a service" ctl service create -d --no-resolve-image --name web --replicas 2 --network front -p 8080:80 \
    --hostname '{{.Node.Hostname}}' --env VERSION=one --stop-signal KILL --update-monitor 1s \
    busybox sh -c 'echo "$VERSION $HOSTNAME" >/tmp/index.html; exec httpd -f -h /tmp' || finish
eventually 40 "one host's port reaches the tasks on both" serves one m1 w1 || finish
eventually 20 "a task reaches the service by its name" finds_by_name
check "an update" ctl service update -d --no-resolve-image --env-add VERSION=two web
eventually 40 "only the new version answers" serves two m1 w1
check "a drain" ctl node update --availability drain w1
eventually 40 "both tasks run on the other host" only_on web m1 2
eventually 20 "they answer" serves two m1
finish
