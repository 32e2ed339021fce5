#!/bin/bash
# PostgreSQL is backed up to S3 under load, while its host, the leader or the S3 server is killed at a random point of each run.
# Every listed backup restores with all rows up to its time, and pg_amcheck is clean. ROUNDS (3) and SEED change the runs.
# lab: own
# seconds: 200
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/postgres.sh"
. "$here/lib/backups.sh"
trap 'lab down; rm -rf "$work" "$outside"' EXIT
use_s3
: "${ROUNDS:=3}" "${SEED:=$RANDOM}"
RANDOM=$SEED
echo "  SEED=$SEED"
VICTIMS=(node leader repository)

now_ms() { echo $((${EPOCHREALTIME/./} / 1000)); }
# New data makes the upload a large part of each run.
add_data() { in_db sh -c 'head -c 50000000 /dev/urandom >/var/lib/postgresql/data/ballast'; }
kill_and_start() { check "kill $*" lab kill "$@" && check "start it" lab start "$@"; }

interrupt() {
    case $1:$old_leader in
    node:*) kill_and_start w1 ;;
    leader:m1) kill_and_start m1 managerd ;; # The host has the client's record of acknowledged rows.
    leader:*) kill_and_start "$old_leader" ;;
    repository:*) check "kill the S3 server" s3_kill && s3_start ;;
    esac
}

# interrupted_run VICTIM
interrupted_run() {
    local delay_ms=$((RANDOM * run_ms / 32768)) run status before
    echo "  ---- run $round: the $1 after $delay_ms of $run_ms ms"
    old_leader=$(leader) before=$(newest_backup pgdata)
    check "new data" add_data
    lab exec "$(followers | sed -n 1p)" timeout 900 ctl backup run >"$work/run.$round" 2>&1 &
    run=$!
    eventually 30 "the run begins" grep -s 'has begun' "$work/run.$round"
    sleep "${delay_ms}e-3"
    interrupt "$1"
    wait "$run"
    status=$?
    sed 's/^/          /' "$work/run.$round"
    if [ "$1" = leader ]; then same "the run survives" 0 "$status"; else at_most "the run ends with a status" 1 "$status"; fi
    eventually 60 "all nodes are ready" all_ready 4 || finish
    eventually 120 "the database serves" serves || finish
    flows || finish
    [ "$status" -ne 0 ] || says_not "the backup is listed" "^$before\$" newest_backup pgdata
}

check "a lab" lab up -m 3 -w 1 || finish
s3_start || finish
start_db_and_client --stop-grace-period 1m
check "configure" ctl backup configure "${access[@]}" --schedule off || finish
began_ms=$(now_ms)
check "an undisturbed backup" ctl backup run || finish
run_ms=$(($(now_ms) - began_ms))
for ((round = 1; round <= ROUNDS; round++)); do interrupted_run "${VICTIMS[round % 3]}"; done

echo "  ---- afterwards"
verify
check "the next backup needs no repair" ctl backup run
check "nor does a check, although a killed host has left its lock" ctl backup check
check "restic finds no damage" plain_restic check --read-data
mapfile -t backups < <(ctl backup ls --format '{{.ID}} {{.Time}}' pgdata)
check "backups are listed: ${#backups[@]}" test "${#backups[@]}" -ge $((2 + ROUNDS / 3))
for backup in "${backups[@]}"; do
    echo "  ---- backup $backup"
    check "it restores" ctl backup restore --volume pgdata --at "${backup% *}" || continue
    eventually 120 "the database serves" serves && verify "$(date -d "${backup#* }" +%s)"
    check "remove the replaced data" ctl volume prune --force
done
finish
