#!/bin/bash
# PostgreSQL under pgbench moves ten times while the source, the target or the leader is killed at a random point. No
# committed transaction is lost and pg_amcheck finds nothing. The same holds after a restore and after a failover, up to the
# time of the copy. SEED=N repeats the choice of victims and points.
# lab: own
# seconds: 1500
. "$(dirname "$0")/../cluster/lib/test.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"; lab down' EXIT
RANDOM=${SEED:=$$}
echo "  SEED=$SEED"

# The client runs pgbench, and beside it logs "number time" for each row whose commit the server has acknowledged.
# Its date is busybox's, which has only whole seconds.
# shellcheck disable=SC2016
CLIENT='while :; do pgbench -n -c 2 -R 20 -T 3600 >/dev/null 2>&1; sleep 0.5; done &
        n=0; while :; do
            n=$((n + 1))
            ! timeout 5 psql -qc "INSERT INTO acks VALUES ($n)" 2>/dev/null || echo "$n $(date +%s)" >>/tmp/acks
            sleep 0.3
        done'
BALANCED='SELECT (SELECT sum(abalance) FROM pgbench_accounts) = ALL (ARRAY[(SELECT sum(tbalance) FROM pgbench_tellers),
          (SELECT sum(bbalance) FROM pgbench_branches), (SELECT sum(delta) FROM pgbench_history)])'

volume() { ctl volume inspect --format "$1" pgdata; }
holder() { volume '{{.Node}}'; }
other() { if [ "$1" = w1 ]; then echo w2; else echo w1; fi; }
in_db() { in_task db "$(holder)" "$@"; }
sql() { in_db psql -U postgres -Atc "$1"; }
serves() { in_db pg_isready -h 127.0.0.1; }
acks() { in_task client m1 cat /tmp/acks; }
acks_beyond() { [ "$(acks | wc -l)" -gt "$1" ]; }
flows() { eventually 60 "the client commits" acks_beyond $(($(acks 2>/dev/null | wc -l) + 2)); }
rests() { [ "$(ctl volume ls --filter name=pgdata --format '{{.Status}}')" = claimed ]; }
owners() { for h in w1 w2; do ! lab docker "$h" volume inspect pgdata >/dev/null 2>&1 || echo "$h"; done; }
one_owner() { [ "$(owners)" = "$(holder)" ]; }
start_db() {
    ctl service create -d --no-resolve-image --name db --network pg --constraint node.role==worker --env POSTGRES_PASSWORD=secret \
        --restart-delay 1s --mount type=volume,src=pgdata,dst=/var/lib/postgresql/data "$@" postgres:lab
}

# verify [TIME]: the database has all rows that were acknowledged, or all up to that time.
verify() {
    acks | awk -v until="${1:-1e12}" -v from="${since:-0}" '$2 + 1 <= until && $2 > from { print $1 }' | sort >"$work/acked"
    sql 'SELECT n FROM acks' | sort >"$work/stored"
    check "rows were acknowledged: $(wc -l <"$work/acked")" test -s "$work/acked"
    same "none is lost" "" "$(comm -23 "$work/acked" "$work/stored" | head)"
    same "pgbench's balances agree" t "$(sql "$BALANCED")"
    check "pg_amcheck is clean" in_db pg_amcheck -U postgres --install-missing --heapallindexed postgres
}

# move_and_kill VICTIM PHASE: kills the source, the target or the leader shortly after the move has shown that phase.
move_and_kill() {
    local source target boss pause=0.0$((RANDOM % 10)) victim
    source=$(holder) target=$(other "$source") boss=$(leader)
    case $1 in
    source) victim=("$source") ;;
    target) victim=("$target") ;;
    *) victim=("$boss" managerd) ;;
    esac
    # The move's output is read to its end, so that ctl does not die of a closed pipe.
    lab exec "$(followers | head -n 1)" timeout 300 ctl volume move pgdata "$target" 2>&1 | tee "$work/move" | {
        grep -qE -m 1 "$2|is now on|failed"
        sleep "$pause"
        lab kill "${victim[@]}"
        cat >/dev/null
    }
    echo "  the $1 (${victim[*]}) was killed $pause s after \"$2\": $(grep -E 'is now on|failed' "$work/move")"
    check "the move has ended" grep -qE 'is now on|failed' "$work/move" || cat "$work/move"
    [ "$1" != leader ] || check "a new leader has finished it" grep -q 'is now on' "$work/move"
    check "start it again" lab start "${victim[@]}"
    eventually 60 "all nodes are ready" all_ready 5
    eventually 60 "no move is under way" rests
    eventually 60 "exactly one engine has the volume" one_owner
    eventually 60 "the database serves" serves || finish
}

check "a cluster" lab up -m 3 -w 2 || finish
check "images from Debian's packages" lab debian-images || finish
check "a network" ctl network create -d overlay pg
check "a database" start_db
eventually 120 "it serves" serves || finish
check "pgbench's tables" in_db pgbench -U postgres -q -i -s 2 postgres
check "a table for acknowledged rows" sql 'CREATE TABLE acks (n int PRIMARY KEY)'
check "a client" ctl service create -d --no-resolve-image --name client --network pg --constraint node.hostname==m1 \
    --env PGHOST=db --env PGUSER=postgres --env PGPASSWORD=secret --env PGCONNECT_TIMEOUT=2 postgres:lab sh -c "$CLIENT"
flows || finish

# ---- ten moves -----------------------------------------------------------------------------------------
victims=(source target leader) phases=('copying' 'stopping tasks|last changes' 'last changes|switching')
shift_by=$((RANDOM % 3))
for ((round = 0; round < 10; round++)); do
    echo "  ---- move $((round + 1))"
    move_and_kill "${victims[round % 3]}" "${phases[(round / 3 + shift_by) % 3]}"
    flows
    verify
done

# ---- a restore -----------------------------------------------------------------------------------------
echo "  ---- restore"
taken=$(date +%s.%N) target=$(other "$(holder)")
check "back up under load" lab exec m1 ctl volume backup pgdata "$work/pgdata.tar"
check "remove the database" ctl service rm db
eventually 60 "its task is gone" engines_run db 0
eventually 60 "remove its volume" ctl volume rm --force pgdata
eventually 60 "restore on the other node" lab exec m1 ctl volume restore --node "$target" pgdata "$work/pgdata.tar"
since_restore=$(date +%s.%N)
check "the database again, with a standby copy" start_db --volume-standby 10s
eventually 120 "it serves" serves || finish
same "on that node" "$target" "$(running db)"
verify "$taken"

# ---- a failover ----------------------------------------------------------------------------------------
echo "  ---- failover"
since=$since_restore
standby_time() { date -d "$(volume '{{range .Copies}}{{if eq .Role "standby"}}{{.TakenAt}}{{end}}{{end}}' | grep . || echo @0)" +%s; }
standby_after() { [ "$(standby_time)" -gt "$1" ]; }
flows
eventually 120 "a standby copy is taken under load" standby_after "$(date +%s)"
source=$(holder)
check "the holder loses power" lab kill "$source"
eventually 60 "it is down" node_is "$source" Down
says "fail over" "was taken .* ago" ctl volume failover pgdata
taken=$(date -d "$(volume '{{.LastMove.CopyTakenAt}}')" +%s.%N)
eventually 120 "the database serves" serves || finish
verify "$taken"
since=$(date +%s.%N)
check "the former holder returns" lab start "$source"
eventually 60 "it sets its data aside" one_owner
flows
verify
finish
