#!/bin/bash
# Starts and removes 100 000 tasks on AGENTS (5 000) agents, with these managers and with those of 0.2.0. The two clusters take
# turns for ROUNDS (5) rounds, because the speed of a shared machine changes within minutes.
set -u
cd "$(dirname "$0")/../.." || exit 1
. test/bench/released.sh
. test/bench/medians.sh
export AGENTS=${AGENTS:-5000} PATIENCE=${PATIENCE:-900} SHARES=1 PARTS="join many" KEEP=''
work=$(mktemp -d)
declare -A input output pid
trap 'jobs -p | xargs -r kill 2>/dev/null; wait; rm -r "$work"' EXIT

# await CLUSTER: shows and keeps what it prints until its next prompt.
await() {
    local line
    while IFS= read -r -u "${output[$1]}" line; do
        [ "$line" != ready ] || return 0
        printf '%-6s %s\n' "$1" "$line" | tee -a "$work/$1"
    done
    exit 1
}
# start CLUSTER MANAGERD: each has a network namespace, because both use the same addresses.
start() {
    local to from
    mkfifo "$work/$1".{in,out}
    MANAGERD=$2 unshare --net sh -c 'ip link set lo up && exec test/bench/agents/run.sh' <"$work/$1.in" >"$work/$1.out" &
    pid[$1]=$!
    exec {to}>"$work/$1.in" {from}<"$work/$1.out"
    input[$1]=$to output[$1]=$from
    await "$1"
}
times_ms() { sed -n "s/.* tasks $2  *\([0-9.]*\) s,.*/\1/p" "$work/$1" | awk '{ printf "%d ", $1 * 1000 }'; } # CLUSTER OUTCOME
show() { show_medians "100 000 tasks $1: now, 0.2.0${2:-}" "$(times_ms now "$1")" "$(times_ms 0.2.0 "$1")"; }

start 0.2.0 "$released/managerd"
start now ''
for ((round = 0; round < ${ROUNDS:-5}; round++)); do
    for cluster in 0.2.0 now; do
        echo >&"${input[$cluster]}"
        await $cluster
    done
done
show "created and running" " (goal: 6 s, or ratio <= 1.1)"
show gone

# The end of its input ends the cluster, whose status says whether a node was Down or a task was replaced.
last=${input[now]}
exec {last}>&-
wait "${pid[now]}"
