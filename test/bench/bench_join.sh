#!/bin/bash
# The time until AGENTS (5 000) agents have joined and connected, with these managers and with those of 0.2.0. The agents are
# the same. Each cluster is new and runs alone, and they take turns for ROUNDS (3) rounds.
set -u -o pipefail
cd "$(dirname "$0")/../.." || exit 1
. test/bench/released.sh
. test/bench/medians.sh
export AGENTS=${AGENTS:-5000} PATIENCE=${PATIENCE:-900} SHARES=1 PARTS=join KEEP=''

join_ms() { MANAGERD=$1 test/bench/agents/run.sh | awk '/agents join/ { printf " %d", $(NF - 1) * 1000 }'; } # MANAGERD

former='' now=''
for ((round = 0; round < ${ROUNDS:-3}; round++)); do
    former+=$(join_ms "$released/managerd") && now+=$(join_ms '') || exit 1
done
show_medians "$AGENTS agents join: now, 0.2.0 (goal: ratio <= 1.1)" "$now" "$former"
