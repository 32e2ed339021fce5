#!/bin/bash
# PostgreSQL under pgbench, with a health check every 200 ms and a loop of execs, is paused for 200 refreshes of its standby
# copy and 50 backups. It never stays frozen, and is never replaced or reported as unhealthy. No row is lost in the database,
# nor in the last standby copy and the last backup up to their times. REFRESHES and BACKUPS change the numbers.
# lab: own
# seconds: 2400
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/postgres.sh"
trap 'rm -rf "$work"; lab down' EXIT
: "${REFRESHES:=200}" "${BACKUPS:=50}"

refreshes() { lab logs "$standby" agentd | grep 'volume.step.*action=FETCH' | grep -vc error=; }
refreshed() { [ "$(refreshes)" -ge "$1" ]; }
pause_lengths() { lab logs "$source" agentd | sed -n 's/.*volume.pause.*took_ms=\([0-9]*\).*/\1/p' | sort -n; }

check "a cluster" lab up -m 1 -w 2 || finish
start_db_and_client --health-cmd 'pg_isready -h 127.0.0.1' --health-interval 200ms --health-start-period 10m
source=$(holder) standby=$(other "$source") container=$(task_on db "$source")
echo "  engine $(lab docker "$source" info --format '{{.ServerVersion}}, cgroup v{{.CgroupVersion}}')"
lab exec "$source" sh -c "until [ -e /run/enough ]; do docker exec $container echo ran; done" >"$work/execs" 2>&1 &
check "a standby copy" ctl service update -d --volume-standby 1s db

for ((round = 1; round <= BACKUPS; round++)); do
    eventually 60 "$((round * REFRESHES / BACKUPS)) refreshes" refreshed $((round * REFRESHES / BACKUPS)) || finish
    backed_up=$(date +%s.%N)
    check "backup $round" lab exec m1 timeout 300 ctl volume backup pgdata "$work/pgdata.tar" || finish
    flows || finish
done
lab exec "$source" touch /run/enough
wait
check "execs ran: $(grep -cx ran "$work/execs")" grep -qx ran "$work/execs"
pause_lengths | awk '{ ms[NR] = $1 } END { print "  " NR " pauses: median " ms[int((NR + 1) / 2)] " ms, longest " ms[NR] " ms" }'
same "the database has its first container" "$container" "$(task_on db "$source")"
says_not "it never stayed frozen or was unhealthy" 'volume.resume|unhealthy' lab logs "$source" agentd
says_not "no refresh failed" 'action=FETCH.*error=' lab logs "$standby" agentd

# The queries are execs, which a pause would refuse.
check "no more refreshes" ctl service update -d --volume-standby 12h db
eventually 60 "the last one ends" lacks '"Operation"' volume '{{json .}}'
verify

echo "  ---- the standby copy"
check "the holder loses power" lab kill "$source"
eventually 60 "it is down" node_is "$source" Down
check "fail over" ctl volume failover pgdata
eventually 120 "the database serves" serves || finish
verify "$(date -d "$(volume '{{.LastMove.CopyTakenAt}}')" +%s.%N)"

echo "  ---- the backup"
check "remove the database" ctl service rm db
eventually 60 "its task is gone" engines_run db 0
eventually 60 "remove its volume" ctl volume rm --force pgdata
eventually 60 "restore it" lab exec m1 ctl volume restore --node "$standby" pgdata "$work/pgdata.tar"
check "the database again" start_db
eventually 120 "it serves" serves || finish
verify "$backed_up"
finish
