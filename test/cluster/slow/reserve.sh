#!/bin/bash
# One manager, and then three, handle failures while another process takes every free byte of their state directories.
# lab: own
# seconds: 300
. "$(dirname "$0")/../lib/test.sh"
trap 'lab down 2>/dev/null' EXIT

state=/var/lib/skep
ctl() { lab exec m1 ctl "$@"; }
make_service() {
    ctl service create -q --no-resolve-image --stop-grace-period 0s --restart-delay 1s --name "$@" busybox sleep 900
}
prints() { grep -E -- "$1" <<<"$(ctl "${@:2}" 2>&1)"; }
runs_on() { prints "^$2 Running" service ps "$1" --filter desired-state=running --format '{{.Node}} {{.CurrentState}}'; }
restart() { lab kill "$1" managerd && lab start "$1" managerd; }
uses_reserve() {
    [ "$(lab exec "$1" ctl metrics | grep -cE '^skep_log_(short_of_space 1|reserve_bytes [0-9]{8})$')" = 2 ]
}
# A restart begins the last log file that the manager has.
fill() {
    lab exec "$1" sh -c "cat /dev/zero >$state/fill; touch /run/eat
        while [ -e /run/eat ]; do cat /dev/zero >>$state/fill; sleep 0.05; done &" >/dev/null 2>&1
    restart "$1"
}
start_host() {
    lab exec "$1" sh -c "mkdir -p $state && mount -t tmpfs -o size=100m,mode=700 tmpfs $state" &&
        lab start "$1" managerd && lab start "$1" agentd
}
join() { lab exec "$1" ctl swarm join --token "$(ctl swarm join-token -q "$2")" 10.77.0.11:2377; }

# prove ROLE: m2 and m3 join with this role.
prove() {
    local host managers=(m1)
    [ "$1" = worker ] || managers+=(m2 m3)
    LAB_NO_CLUSTER=1 check "hosts for ${managers[*]}" lab up -m 3 -w 0 || finish
    for host in m1 m2 m3; do
        check "$host has a small disk" start_host $host
        eventually 60 "and answers" lab exec $host ctl info
    done
    check "a cluster" ctl swarm init --advertise-addr 10.77.0.11 || finish
    check "m3 joins" join m3 "$1"
    check "a service" make_service web --constraint node.hostname!=m1
    check "one with data" make_service db --constraint node.hostname!=m1 --mount src=data,dst=/d --volume-standby 5s
    check "m2 joins" join m2 "$1"
    eventually 90 "and gets a standby copy" prints '^skep_volume_standby_timestamp_seconds.* [1-9]' metrics

    for host in "${managers[@]}"; do
        check "$host's disk fills up" fill "$host"
        eventually 60 "it uses its reserve" uses_reserve "$host"
        check "it crashes" restart "$host"
        eventually 60 "and still has the reserve" uses_reserve "$host"
    done
    eventually 60 "status says so" prints "Failures are still handled" status
    refuses "new work" "full" ctl network create -d overlay new
    check "the service is still on m3" runs_on web m3
    lab kill m3
    eventually 90 "a dead host is Down" prints "m3 +Down" node ls
    eventually 60 "its task is replaced" runs_on web m2
    check "its volume fails over" ctl volume failover data
    eventually 60 "and is used again" runs_on db m2
    check "a removal" ctl service rm db
    check "a drain" ctl node update --availability drain m2
    eventually 90 "both take effect" no_output lab docker m2 ps -q --filter name=web --filter name=db

    for host in m1 m2; do lab exec $host sh -c "rm -f /run/eat; sleep 1; rm -f $state/fill"; done
    eventually 60 "with space, new work is accepted" ctl network create -d overlay new
    lab down
}

prove worker
prove manager
finish
