#!/bin/bash
# Leader killed → next acknowledged write, through another manager, over ROUNDS kills of a three-manager
# lab. Prints median, p99 and maximum in milliseconds. Goal: median <= 1500, p99 <= 3000 (SwarmKit
# measured the same way: 11 100 to 14 100).
# Then the power of a floating address's holder is cut → the address answers again, CUTS (5) times each for a holder that leads
# and one that does not. Goal: 8 000.
set -u
cd "$(dirname "$0")/../.." || exit 1
rounds=${ROUNDS:-20}
export SKEP_LAB_DIR=${SKEP_LAB_DIR:-/run/skep-bench}
lab=test/cluster/lab
trap '$lab down' EXIT
$lab up -m 3 -w 0 --dedicated-managers || exit 1

leader() { # the host whose own manager says that it leads
    local h
    for h in m1 m2 m3; do
        $lab exec $h ctl node ls --format '{{.Hostname}} {{.ManagerStatus}}' 2>/dev/null |
            awk '$2 == "Leader" { print $1; found = 1 } END { exit !found }' && return
    done
    return 1
}

now_ms() { echo $(($(date +%s%N) / 1000000)); }

samples=()
for ((i = 1; i <= rounds; i++)); do
    old=$(leader) || { echo "no leader before round $i" >&2 && exit 1; }
    other=m1
    [ "$old" = m1 ] && other=m2
    begin=$(now_ms)
    $lab kill "$old" managerd || exit 1
    until $lab exec $other timeout 5 ctl node update --label-add "round=$i" "$other" >/dev/null 2>&1; do
        [ $(($(now_ms) - begin)) -lt 60000 ] || { echo "no write within 60 s in round $i" >&2 && exit 1; }
    done
    samples+=($(($(now_ms) - begin)))
    $lab start "$old" managerd || exit 1
    for ((w = 0; w < 100; w++)); do # until the old leader is a reachable member again
        [ "$($lab exec $other ctl node ls --format '{{.ManagerStatus}}' | grep -cE 'Leader|Reachable')" = 3 ] && break
        sleep 0.1
    done
done
printf '%s\n' "${samples[@]}" | sort -n | awk '{ v[NR] = $1 } END {
    p99 = int(NR * 0.99 + 0.999999)
    printf "leader killed to next acknowledged write: %d kills, median %d ms, p99 %d ms, max %d ms\n",
        NR, v[int((NR + 1) / 2)], v[p99], v[NR] }'
$lab down

# ---- the floating address ----
PATH=$PWD/test/cluster:$PATH
. test/cluster/lib/ask.sh
. test/bench/medians.sh
ADDRESS=10.77.0.50

is_held_by() { ctl info --format '{{range .Swarm.Cluster.FloatingAddresses}}{{.Node}} {{.State}}{{end}}' | grep -x "$1 held"; }
answers() { lab exec client curl -fs -m 0.2 --noproxy '*' "http://$ADDRESS:8080/"; }
set_availability() { for host in "${@:2}"; do ctl node update --availability "$1" "$host" || return; done; }
# give_to HOST: a paused host is the last choice for a new address.
give_to() {
    ctl cluster update --floating-address '' && set_availability pause m1 m2 m3 && set_availability active "$1" &&
        ctl cluster update --floating-address $ADDRESS && await_success is_held_by "$1" && set_availability active m1 m2 m3 &&
        await_success answers
} >/dev/null

# cut_power HOST: prints the time until a published port answers again at the address.
cut_power() {
    local begin
    give_to "$1" || return
    sleep "3.$((RANDOM % 10))" # the announcements end, and the cut falls anywhere between two heartbeats
    begin=$(now_ms)
    lab kill "$1" >&2 || return
    until answers >/dev/null; do
        [ $(($(now_ms) - begin)) -lt 60000 ] || { echo "no answer within 60 s of the loss of $1" >&2 && return 1; }
    done
    echo $(($(now_ms) - begin))
    lab start "$1" >&2 && lab settle >&2
}
show_cuts() {
    echo "floating address, $1: power cut to next answer: $(wc -w <<<"$2") cuts, median $(median "$2") ms," \
        "max $(xargs -n 1 <<<"$2" | sort -n | tail -n 1) ms (goal 8000)"
}

lab up -m 3 -w 1 && web web 1 --constraint node.hostname==w1 --publish 8080:80 >/dev/null && set_availability pause w1 >/dev/null || exit 1
leading='' following=''
for ((i = 0; i < ${CUTS:-5}; i++)); do
    leading+=" $(cut_power "$(leader)")" && following+=" $(cut_power "$(followers | head -n 1)")" || exit 1
done
show_cuts "held by the leader" "$leading"
show_cuts "held by another host" "$following"
