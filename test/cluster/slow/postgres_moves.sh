#!/bin/bash
# PostgreSQL under pgbench moves while the source, the target or the leader is killed at a random point. No
# committed transaction is lost and pg_amcheck finds nothing. The same holds after a restore and after a failover, up to the
# time of the copy. SEED=N repeats the choice of points. ROUNDS=9, instead of 3, kills each victim in each phase.
# lab: own
# seconds: 120
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/postgres.sh"
trap 'rm -rf "$work"; lab down' EXIT
RANDOM=${SEED:=$$}
echo "  SEED=$SEED"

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
start_db_and_client

# ---- moves ---------------------------------------------------------------------------------------------
victims=(source target leader) phases=('copying' 'stopping tasks|last changes' 'last changes|switching')
shift_by=$((RANDOM % 3))
for ((round = 0; round < ${ROUNDS:-3}; round++)); do
    echo "  ---- move $((round + 1))"
    move_and_kill "${victims[round % 3]}" "${phases[(round + round / 3 + shift_by) % 3]}"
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
