#!/bin/bash
# Moves a PostgreSQL database of 1 GB under load, and a volume with 100 000 small files, each beside plain rsync over ssh
# between the same two hosts. Goals: the downtime beyond a restart is at most rsync's second pass; the whole move takes at most
# 1.5 times its first pass; agentd stays under 30 MB; no heartbeat is missed. It also measures the pauses in which the database's
# standby copy is refreshed. rsync and the move take turns, ROUNDS (3) times; medians. SCALE and FILES make the volumes smaller.
set -u
cd "$(dirname "$0")/../.." || exit 1
scale=${SCALE:-60} files=${FILES:-100000} rounds=${ROUNDS:-3}
export SKEP_LAB_DIR=${SKEP_LAB_DIR:-/run/skep-bench}
lab=test/cluster/lab
. test/bench/medians.sh
trap '$lab down' EXIT
$lab up -m 1 -w 2 && $lab debian-images || exit 1

fail() { echo "$1" >&2 && exit 1; }
container() { $lab docker "$2" ps -q --filter "label=com.docker.swarm.service.name=$1"; }
in_task() { $lab docker w1 exec "$(container "$1" w1)" "${@:2}"; }
wait_until() {
    for _ in $(seq 240); do
        "$@" >/dev/null 2>&1 && return
        sleep 0.5
    done
    fail "waited in vain for: $*"
}
runs_on() { [ -n "$(container "$1" "$2")" ]; }
# event_ms SERVICE HOST EVENT: when its container there last started or ended, by the engine.
event_ms() {
    $lab docker "$2" events --since 1 --until "$(date +%s.%N)" --filter "event=$3" \
        --filter "label=com.docker.swarm.service.name=$1" --format '{{.TimeNano}}' | tail -n 1 | sed 's/......$//'
}

declare -A address=([w1]=10.77.0.101 [w2]=10.77.0.102) other=([w1]=w2 [w2]=w1)
start_sshd() {
    local keys=$SKEP_LAB_DIR/ssh
    mkdir "$keys" && ssh-keygen -q -t ed25519 -N '' -f "$keys/key" || exit 1
    for host in w1 w2; do
        tar -C "$keys" -c key key.pub | $lab exec "$host" tar -C /run -x || exit 1
        echo "* $(cat "$keys/key.pub")" | $lab exec "$host" tee /run/known_hosts >/dev/null
        $lab exec "$host" mkdir -p /run/sshd
        $lab exec "$host" /usr/sbin/sshd -f /dev/null -h /run/key -o AuthorizedKeysFile=/run/key.pub -o StrictModes=no \
            -o "ListenAddress=${address[$host]}" || exit 1
    done
}
# plain_ms VOLUME FROM TO: how long one pass of rsync takes, and then the sync of its copy to disk.
plain_ms() {
    local begin copied
    begin=$(now_ms)
    $lab exec "$2" rsync -aHAX --numeric-ids --inplace --delete \
        -e 'ssh -F /dev/null -i /run/key -o UserKnownHostsFile=/run/known_hosts' \
        "/var/lib/docker/volumes/$1/_data/" "${address[$3]}:/var/lib/docker/plain/" || [ $? -eq 24 ] || return
    copied=$(now_ms)
    $lab exec "$3" sync -f /var/lib/docker/plain
    echo "$((copied - begin)) $(($(now_ms) - copied))"
}

# create NAME PATH ARGUMENTS...: a service with a volume of the same name, on w1.
create() {
    $lab ctl node update --availability pause w2 >/dev/null
    $lab ctl service create -q --no-resolve-image --name "$1" --constraint node.role==worker \
        --mount "type=volume,src=$1,dst=$2" "${@:3}" >/dev/null || exit 1
    $lab ctl node update --availability active w2 >/dev/null
}

holds_no_copy() { $lab ctl volume prune -f && [ -z "$($lab exec "$1" find /var/lib/docker -maxdepth 2 \
    -path '*/skep-copies/[!.]*' -o -path "*/volumes/$2")" ]; }
# round NAME LOAD: rsync copies the volume from $holder to the other host, and then it moves there. Adds to the lists of measure().
round() {
    local name=$1 from=$holder to=${other[$holder]} begin restart gap first first_sync second second_sync started
    begin=$(now_ms)
    $lab ctl service update -q --force "$name" >/dev/null || exit 1
    started=$(event_ms "$name" "$from" start)
    restart=$((started - begin)) gap=$((started - $(event_ms "$name" "$from" die)))
    "$2" "$from"
    $lab exec "$from" sync -f /var/lib/docker
    read -r first first_sync < <(plain_ms "$name" "$from" "$to") || fail "rsync failed"
    read -r second second_sync < <(plain_ms "$name" "$from" "$to") || fail "rsync failed"
    begin=$(now_ms)
    $lab ctl volume move "$name" "$to" >/dev/null || fail "the move failed"
    wait_until runs_on "$name" "$to"
    started=$(event_ms "$name" "$to" start)
    wholes+=($((started - begin - restart))) stops+=($((started - $(event_ms "$name" "$from" die) - gap)))
    firsts+=("$first") seconds+=("$second") holder=$to
    echo "$name: stopped ${stops[-1]} ms longer than in a restart; whole move ${wholes[-1]} ms;" \
        "rsync's passes $first and $second ms, and $first_sync and $second_sync ms to sync"
    $lab exec "$to" rm -r /var/lib/docker/plain
    wait_until holds_no_copy "$from" "$name" # or the next move would start from that data
}

# measure NAME LOAD: `LOAD HOST` waits until the task serves, and starts to write in the background.
measure() {
    local i size wholes=() stops=() firsts=() seconds=()
    holder=w1
    size=$($lab exec w1 du -sm "/var/lib/docker/volumes/$1" | cut -f 1)
    for ((i = 0; i < rounds; i++)); do round "$@"; done
    show_medians "$1, $size MiB: downtime beyond a restart, rsync's second pass without its sync (goal: ratio <= 1)" \
        "${stops[*]}" "${seconds[*]}"
    show_medians "$1, $size MiB: the whole move, rsync's first pass without its sync (goal: ratio <= 1.5)" \
        "${wholes[*]}" "${firsts[*]}"
}

pauses_ms() { $lab logs "$holder" agentd | sed -n 's/.*volume\.pause.* took_ms=\([0-9]*\).*/\1/p'; }
has_paused() { sleep 2 && [ "$(pauses_ms | wc -l)" -ge "$1" ]; }
measure_pauses() {
    start_pgbench "$holder"
    $lab ctl service update -d --volume-standby 15s database >/dev/null || exit 1
    wait_until has_paused 5
    echo "database: the pauses of its refreshes took $(pauses_ms | xargs) ms"
}

start_pgbench() {
    wait_until $lab docker "$1" exec "$(container database "$1")" pg_isready -h 127.0.0.1
    $lab docker "$1" exec -d "$(container database "$1")" pgbench -U postgres -n -c 2 -R 100 -T 3600 postgres
}
start_writer() {
    # shellcheck disable=SC2016
    $lab docker "$1" exec -d "$(container files "$1")" sh -c 'n=0; while sleep 0.1; do n=$((n + 1)); date >/data/0/$n; done'
}

start_sshd
if [ "$scale" -gt 0 ]; then
    create database /var/lib/postgresql/data --env POSTGRES_PASSWORD=bench postgres:lab postgres -c max_wal_size=128MB
    wait_until in_task database pg_isready -h 127.0.0.1
    said=$(in_task database pgbench -U postgres -q -i -s "$scale" postgres 2>&1) || fail "$said"
    in_task database psql -U postgres -qc CHECKPOINT
    measure database start_pgbench
    measure_pauses
    $lab ctl service rm database >/dev/null
    wait_until $lab ctl volume rm database # with its standby copy, which holds_no_copy would find
fi
if [ "$files" -gt 0 ]; then
    create files /data busybox sh -c 'trap exit TERM; sleep 86400 & wait'
    # shellcheck disable=SC2016
    $lab exec w1 sh -ec 'cd /var/lib/docker/volumes/files/_data; for d in $(seq 0 $(($1 / 1000 - 1))); do
        mkdir $d; head -c 2000000 /dev/urandom | split -b 2000 -a 3 - $d/; done' sh "$files" || exit 1
    measure files start_writer
fi
for host in w1 w2; do
    # shellcheck disable=SC2016
    $lab exec "$host" sh -c 'cat /proc/$(pidof -s agentd)/status' |
        awk -v host="$host" '/^VmHWM/ { printf "agentd on %s: at most %.1f MB resident (goal 30)\n", host, $2 / 1000 }'
done
echo "nodes that missed heartbeats: $($lab logs m1 managerd | grep -c 'node\.disconnected') (goal 0)"
