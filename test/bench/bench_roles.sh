#!/bin/bash
# What roles and the audit log cost of the commit rate. Goal: less than 5 %. The load is that of
# bench_rpc_commit.sh, from an admin on the leader's socket. The three managers alternate between the real
# program and one without both (without_roles.c). SKEP_BENCH_ROUNDS=7 pairs of SKEP_BENCH_SECONDS=3.
set -u
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
BIN=$(cd "$root" && realpath "${SKEP_BUILD:-build/release}")
. "$root/test/torture/lib.sh"
go_inside "$@"
plain_disk=1
seconds=${SKEP_BENCH_SECONDS:-3}

# measure FOLDER: restarts the managers from that folder, and sets rate to their commits per second.
measure() {
    local n socket jobs=() services
    for n in 1 2 3; do manager_kill "$n" KILL; done
    for n in 1 2 3; do BIN=$1 manager_start "$n"; done
    for n in 1 2 3; do wait_for 60 ctl "$n" node ls >/dev/null 2>&1 || die "m$n has no leader"; done
    socket=$W/m$(leader)/run/control.sock
    for ((n = 0; n < 8; n++)); do
        "$BIN/torture/load" "$seconds" 8 "$socket" >"$W/load$n" &
        jobs+=($!)
    done
    for n in "${jobs[@]}"; do wait "$n" || die "a client failed"; done
    rate=$(awk -v seconds="$seconds" '{ n += $1 } END { print n / seconds }' "$W"/load?)
    mapfile -t services < <(ctl 1 service ls -q)
    ctl 1 service rm "${services[@]}" >/dev/null || die "the services stay"
}

newest_record() { ctl 1 audit -n 1 --format '{{.Version}}'; }

cluster_up 3
for ((round = 0; round < ${SKEP_BENCH_ROUNDS:-7}; round++)); do
    measure "$BIN"
    with=$rate
    record=$(newest_record)
    measure "$BIN/bench/without_roles"
    [[ -n $record && $record == "$(newest_record)" ]] || die "only the real program should record changes"
    echo "$with $rate" >>"$W/rates"
done
awk '{ printf "%.1f %s\n", 100 * (1 - $1 / $2), $0 }' "$W/rates" | sort -n | awk '
    { cost[NR] = $1; with[NR] = $2; without[NR] = $3 }
    END { m = int((NR + 1) / 2)
          printf "roles and audit: %s %% of the commit rate (goal below 5), %.0f /s against %.0f /s; ", cost[m], with[m], without[m]
          printf "median of %d pairs, from %s to %s %%\n", NR, cost[1], cost[NR] }'
