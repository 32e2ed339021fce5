#!/bin/bash
# Whichever manager leads hardly runs during a rolling update, an update that rolls back, and a drain that moves PostgreSQL.
# All three end by themselves. No node is Down, no other task is replaced, and no acknowledged row is lost.
# lab: own
# failover: yes
# seconds: 600
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/postgres.sh"
trap 'rm -rf "$work"; wait; lab down' EXIT

manager_logs() { for host in m1 m2 m3; do lab logs $host managerd | sed "s/^/$host /"; done; }
# This reads the logs, because a paused leader does not answer.
last_leader() { manager_logs | sed -n 's/^\(m.\) .* leader\.start term=\([0-9]*\).*/\2 \1/p' | sort -n | tail -n 1 | cut -d ' ' -f 2; }

# Lets the leader run only from one command of the lab to the next. On an idle machine, most pauses are too short for an election.
# Every twentieth is longer than a node may be silent.
throttle() {
    local host next pauses=0 seconds
    host=$(last_leader)
    while [ -e "$work/throttled" ]; do
        seconds=0.7
        ((++pauses % 20)) || seconds=7
        lab pause "$host" managerd || return
        sleep $seconds
        next=$(last_leader)
        lab resume "$host" managerd || return
        host=$next
    done
    echo "  $pauses pauses, $(manager_logs | grep -c ' leader\.start ') leaderships"
}
update_is() { ctl service inspect --format '{{.UpdateStatus.State}}' "$1" | grep -qx "$2"; }
standby_on() { [ "$(volume '{{range .Copies}}{{if eq .Role "standby"}}{{if .TakenAt}}{{.Node}}{{end}}{{end}}{{end}}')" = "$1" ]; }
bystanders() { containers m1 m2 m3 w1 w2 | grep -E ' /(steady|client)\.'; }
task_count() { ctl service ps -q "$1" | wc -l; }

check "a cluster" lab up -m 3 -w 2 || finish
start_db_and_client --volume-standby 10s
source=$(holder) target=$(other "$source")
for service in steady rolling failing; do
    check "the service $service" web $service 4 --constraint "node.hostname!=$source" --update-failure-action rollback
done
eventually 60 "a standby copy" standby_on "$target"
before=$(bystanders)

touch "$work/throttled"
throttle &
throttler=$!
check "begin an update" ctl service update -d --env-add VERSION=2 rolling
check "begin an update that fails" ctl service update -d --entrypoint /missing failing
check "drain the database's node" ctl node update --availability drain "$source"
eventually 60 "the update completes" update_is rolling completed
eventually 60 "the other one is rolled back" update_is failing rollback_completed
eventually 60 "the database has moved" only_on db "$target" 1
flows
rm "$work/throttled"
wait $throttler
report $? "the leader was throttled throughout"

eventually 60 "all nodes are ready" all_ready 5
says_not "none was Down" ' node\.down ' manager_logs
same "the other services have their first containers" "$before" "$(bystanders)"
same "the update replaced each task once" 8 "$(task_count rolling)"
for service in rolling failing; do
    eventually 30 "4 containers of $service run" engines_run $service 4
done
eventually 60 "no move is under way" rests
eventually 60 "exactly one engine has the volume" one_owner
verify
finish
