#!/bin/bash
# Services start and are updated in the order of their dependencies, a failed migration leaves the old version
# running, and a service can run in the network of another, of the host, or in none.
# lab: -m 1 -w 1
# seconds: 70
. "$(dirname "$0")/lib/test.sh"

make_service() {
    ctl service create --no-resolve-image --stop-grace-period 0s --update-monitor 1s --wait-timeout 120s --name "$@"
}
change() { ctl service update --wait-timeout 120s "$@"; }
waits_for() { ctl service ps --no-trunc --format '{{.Error}}' "$1" | grep "waiting for service $2"; }
task_of() { ctl service ps -q --filter desired-state=running "$1"; }
runs_version() { ctl exec "$(task_of api)" env | grep -x "VERSION=$1"; }
serves() { ctl exec "$(task_of "$1")" wget -qO- -T 3 "http://$2/" | grep -x "$3"; }
is_replaced() { [ "$(task_of "$1")" != "$2" ] && tasks_run "$1" 1; }
interfaces() { ctl exec "$(task_of "$1")" ls /sys/class/net | tr '\n' ' '; }

ctl network create -d overlay order >/dev/null
says "a missing dependency is named" "service migrate does not exist" \
    make_service api -d --network order -e VERSION=1 --depends-on migrate:completed busybox sleep 600
make_service migrate -d --restart no --depends-on db:healthy busybox true >/dev/null 2>&1
make_service db -d --network order --health-cmd 'test -e /tmp/up' --health-interval 500ms --health-start-period 10m \
    busybox sleep 600 >/dev/null
eventually 90 "the migration says what it waits for" waits_for migrate "db to be healthy"
eventually 60 "so does the application" waits_for api "migrate to complete"
refuses "a cycle is refused by name" "cycle: db -> api -> migrate -> db" change --depends-on-add api db

# The database has started, but is not healthy yet.
check "a service in its network starts" make_service side --restart no --network-of db \
    busybox sh -c 'mkdir /w; echo side >/w/index.html; exec httpd -f -h /w'
check "the owner reaches it on localhost" serves db 127.0.0.1 side
check "the migration still waits" waits_for migrate "db to be healthy"
ctl exec "$(task_of db)" touch /tmp/up
eventually 90 "the application starts after the migration" runs_version 1
eventually 60 "the name of the service in the shared network resolves" serves api side side
check "it resolves the owner's names" serves side db side

old=$(task_of api)
refuses "a failed migration prints its last lines" "\| no such column" \
    change --args 'sh -c "echo no such column; exit 3"' migrate
refuses "the update of its dependent ends with them too" "\| no such column" change --env-add VERSION=2 api
says "ps says why the update waits" "update of api is waiting for service migrate .* has failed" ctl service ps api
same "the old version keeps running" "$old" "$(task_of api)"
says "a one-shot service is awaited until it completes" "Service .* completed" change --args 'sleep 2' migrate
eventually 90 "the update then goes on" runs_version 2

start_api m1
lab exec m1 docker -H unix:///run/skep/docker.sock service update -d --label-add by=docker migrate >/dev/null
lab exec m1 docker -H unix:///run/skep/docker.sock service update -d --label-add by=docker side >/dev/null
same "Docker's client keeps the settings that it does not know" "docker db true |docker - true db" "$(
    ctl service inspect migrate side | jq -r 'map(.Spec | "\(.Labels.by) \(.DependsOn[0].Service // "-") \(
        .TaskTemplate | "\(.RestartPolicy.MayExit) \(.NetworkOf // "")")") | join("|")')"

old=$(task_of side)
change -d --force db >/dev/null
eventually 90 "a task is replaced with the one whose network it shares" is_replaced side "$old"
eventually 60 "and shares the new one" serves db 127.0.0.1 side

make_service alone -d --network none busybox sleep 600 >/dev/null
make_service onhost -d --network host --constraint node.hostname==w1 busybox sleep 600 >/dev/null
eventually 60 "a service runs without a network" tasks_run alone 1
says_not "it has no interface" "eth" interfaces alone
eventually 60 "a service runs in the host's network" tasks_run onhost 1
same "it has the host's namespace" "$(lab exec w1 readlink /proc/self/ns/net)" \
    "$(ctl exec "$(task_of onhost)" readlink /proc/self/ns/net)"
finish
