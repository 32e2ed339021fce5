#!/bin/bash
# 200 agents with real sessions, TLS and reports on an engine of a few lines: none is declared dead while a service is
# removed, or when the leader dies. Then they come back to the next one, and no task is replaced.
# lab: own
# seconds: 60
# failover: yes
. "$(dirname "$0")/lib/test.sh"
cd "$(dirname "$0")/../.." || exit 1
trap - EXIT
raise_session_priority

# The managers listen on fixed loopback addresses, so each run needs a network namespace of its own.
apart() { unshare --net sh -c 'ip link set lo up && exec "$@"' sh "$@"; }
check "200 agents outlive a removal, restarts and their leader" \
    apart env PARTS="join connect remove churn leader" AGENTS=200 TASKS=4000 PATIENCE=120 test/bench/agents/run.sh
finish
