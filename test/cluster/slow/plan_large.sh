#!/bin/bash
# Plans on a store with 100 000 tasks leave the leader in office and responsive, end even if the update would take days, and
# do not keep a manager from stopping.
# lab: -m 3 -w 0
# seconds: 900
. "$(dirname "$0")/../lib/test.sh"

on_leader() { lab exec "$head" timeout 150 ctl --timeout 120s "$@"; }
term() { on_leader metrics | sed -n 's/^skep_raft_term //p'; }
pending() { [ "$(on_leader metrics | sed -n 's/^skep_tasks{.*pending.*} //p' | head -n 1)" = "$1" ]; }
long_plan() { on_leader service create --dry-run --name batch --mode replicated-job --replicas 150000 --max-concurrent 1 --no-resolve-image busybox true; }

eventually 60 "there is a leader" has_leader || finish
head=$(leader)
check "a service whose tasks fit nowhere" create big 100000 --constraint node.labels.none==yes || finish
eventually 300 "the store has 100 000 tasks" pending 100000 || finish
head=$(leader) before=$(term)

out=$(mktemp)
long_plan >"$out" 2>&1 &
planner=$!
check "a write during a plan" on_leader node update --label-add during=plan m1
wait $planner
report $? "the plan succeeds"
says "and says that it is incomplete" 'ran out' cat "$out"
says "a plan that removes all tasks" '100000 to stop' on_leader service scale --dry-run big=0
same "the leader has kept its term" "$before" "$(term)"
check "the tasks are still there" pending 100000

long_plan >"$out" 2>&1 &
planner=$!
sleep 2
check "the leader stops during a plan" lab stop "$head" managerd
wait $planner
rm "$out"
check "and starts again" lab start "$head" managerd
eventually 120 "there is a leader again" has_leader
head=$(leader)
check "the service is removed" on_leader service rm big
eventually 300 "and its tasks are" pending 0
check "the label is removed" on_leader node update --label-rm during m1
finish
