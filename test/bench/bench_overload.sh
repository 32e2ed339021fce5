#!/bin/bash
# Overloads one cluster of 5 000 agents in several ways (agents/overload.sh).
# Fails when a healthy node is Down or a task is replaced. AGENTS and TASKS set another size.
set -u
cd "$(dirname "$0")/../.." || exit 1
export AGENTS=${AGENTS:-5000} TASKS=${TASKS:-300000} PATIENCE=${PATIENCE:-900} SHARES=1

echo "-- $AGENTS agents"
PARTS="join starve connect remove throttle" exec test/bench/agents/run.sh
