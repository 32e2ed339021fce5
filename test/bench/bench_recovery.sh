#!/bin/bash
# Power of a host cut → all replicas run again on the others, over ROUNDS cuts: every second one hits the leader's
# host. Docker's own swarm runs on the same hosts and loses the same ones. Then 0.2.0 does the same in a new lab.
# Prints each cut, because the loss of a leader takes longer, and then median and maximum of all three, as the engines see it.
# The swarm's leader is hit only by chance, so compare with the swarm by like cuts, and not by the medians.
set -u
cd "$(dirname "$0")/../.." || exit 1
PATH=$PWD/test/cluster:$PATH
. test/cluster/lib/ask.sh
. test/bench/released.sh
rounds=${ROUNDS:-10}
export SKEP_LAB_DIR=${SKEP_LAB_DIR:-/run/skep-bench}
trap 'lab down' EXIT

now_ms() { echo $((${EPOCHREALTIME/./} / 1000)); }
fail() { echo "recovery: $*" >&2 && exit 1; }
# wait_for SECONDS WHAT COMMAND...
wait_for() {
    local end=$((SECONDS + $1)) what=$2
    shift 2
    until "$@" >/dev/null 2>&1; do
        [ $SECONDS -lt $end ] || fail "$what: not in time"
        sleep 0.1
    done
}

# Docker's swarm, on ports that Skep leaves free. swarm ARGS...: docker on a manager that answers.
hosts=(m1 m2 m3 w1 w2)
swarm() {
    local h
    for h in m1 m2 m3; do
        timeout 5 test/cluster/lab docker $h "$@" 2>/dev/null && return
    done
    return 1
}
address() { case $1 in m*) echo "10.77.0.1${1#m}" ;; *) echo "10.77.0.10${1#w}" ;; esac; }
join() { # HOST ROLE
    lab docker "$1" swarm join --token "$(swarm swarm join-token -q "$2")" --listen-addr "$(address "$1"):2387" \
        --advertise-addr "$(address "$1"):2387" 10.77.0.11:2387 >/dev/null || fail "$1 does not join Docker's swarm"
}
swarm_start() {
    lab docker m1 swarm init --listen-addr 10.77.0.11:2387 --advertise-addr 10.77.0.11:2387 --data-path-port 4790 \
        >/dev/null || fail "no Docker swarm"
    join m2 manager && join m3 manager && join w1 worker && join w2 worker
}
swarm_ready() { [ "$(swarm node ls --format '{{.Status}}' | grep -c Ready)" = 5 ]; }

# cut_power ROUND NAME: appends the times to `skep` and `docker`.
cut_power() {
    local i=$1 victim begin running a b leaders
    victim=${hosts[i / 2 % 5]}
    [ $((i % 2)) = 0 ] || victim=$(leader)
    ctl service create -q --detach --no-resolve-image --name skep --replicas 10 --stop-grace-period 1s \
        busybox:latest sleep 100000 >/dev/null || fail "no service"
    swarm service create -q --detach --no-resolve-image --name docker --replicas 10 --stop-grace-period 1s \
        busybox:latest sleep 100000 >/dev/null || fail "no service of Docker's"
    wait_for 120 "20 containers" engines_run skep 10
    wait_for 120 "20 containers" engines_run docker 10
    leaders="$(leader) and $(swarm node ls --format '{{.ManagerStatus}} {{.Hostname}}' | sed -n 's/^Leader //p')"
    sleep 3
    begin=$(now_ms) a='' b=''
    lab kill "$victim" &
    wait $!
    while [ -z "$a" ] || [ -z "$b" ]; do
        running=$(lab containers)
        [ -n "$a" ] || [ "$(grep -c ' skep\.' <<<"$running")" -lt 10 ] || a=$(($(now_ms) - begin))
        [ -n "$b" ] || [ "$(grep -c ' docker\.' <<<"$running")" -lt 10 ] || b=$(($(now_ms) - begin))
        [ $(($(now_ms) - begin)) -lt 120000 ] || fail "not recovered within 120 s of round $i ($victim)"
    done
    skep+=("$a") docker+=("$b")
    echo "$victim: $2 $a ms, Docker's swarm $b ms; their leaders were $leaders"
    [ $((i + 1)) -lt "$rounds" ] || return 0
    ctl service rm skep >/dev/null
    swarm service rm docker >/dev/null
    lab start "$victim" >/dev/null || fail "$victim does not start"
    wait_for 60 "5 nodes" all_ready 5
    wait_for 60 "5 nodes of Docker's swarm" swarm_ready
}
measure() { # NAME
    local round
    skep=()
    lab up -m 3 -w 2 || exit 1
    swarm_start
    for ((round = 0; round < rounds; round++)); do cut_power $round "$1"; done
    lab down
}
docker=()
measure Skep
current=("${skep[@]}")
for host in "${hosts[@]}"; do export "SKEP_BUILD_$host=$released"; done
measure "Skep 0.2.0"

median() { printf '%s\n' "$@" | sort -n | sed -n "$((($# + 1) / 2))p"; }
show() { # NAME TIMES...
    local name=$1
    shift
    echo "$name: power cut to all replicas running: $# cuts, median $(median "$@") ms, max $(printf '%s\n' "$@" | sort -n | tail -n 1) ms"
}
show "Skep" "${current[@]}"
show "Skep 0.2.0" "${skep[@]}"
show "Docker's swarm" "${docker[@]}"
awk -v now="$(median "${current[@]}")" -v released="$(median "${skep[@]}")" \
    'BEGIN { printf "ratio to 0.2.0: %.2f (goal: 1.1)\n", now / released }'
