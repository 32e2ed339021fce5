#!/bin/bash
# Overloads one cluster of 5 000 agents in several ways (agents/overload.sh), and compares the start of 100 000 tasks with 0.2.0.
# Fails when a healthy node is Down or a task is replaced. AGENTS and TASKS set another size.
set -u -o pipefail
cd "$(dirname "$0")/../.." || exit 1
. test/bench/released.sh
export AGENTS=${AGENTS:-5000} TASKS=${TASKS:-300000} PATIENCE=${PATIENCE:-900} SHARES=1
figures=$(mktemp -d)
trap 'rm -r "$figures"' EXIT

echo "-- $AGENTS agents"
PARTS="join starve connect many remove throttle" test/bench/agents/run.sh | tee "$figures/now"
rc=$?
echo "-- the same agents with the managers of 0.2.0, whose faults do not count"
KEEP='' MANAGERD=$released/managerd PARTS="join many" test/bench/agents/run.sh | tee "$figures/released"

median() { awk '/^100000 tasks created and running/ { print $6 }' "$figures/$1" | sort -n | sed -n 2p; }
awk -v now="$(median now)" -v released="$(median released)" 'BEGIN {
    if (now && released)
        printf "100 000 tasks, medians: %s s; 0.2.0: %s s; ratio %.2f (goal: 6 s or 1.1)\n", now, released, now / released
    else
        print "100 000 tasks: no comparison, because a run did not finish" }'
exit $rc
