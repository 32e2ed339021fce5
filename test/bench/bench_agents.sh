#!/bin/bash
# Prints the table "Many hosts" of test/bench/README.md, in about five minutes. agents/run.sh runs single parts, at any size.
set -u
cd "$(dirname "$0")" || exit 1
rc=0
# table HEADING VARIABLE=VALUE...
table() {
    echo "-- $1"
    env "${@:2}" agents/run.sh || rc=1
}
table "50 agents (goal: 5 000 tasks in 100 ms)" AGENTS=50 TASKS=5000 PARTS="join rounds"
table "2 000 agents (goal: all back in 8 s)" AGENTS=2000 PARTS="join connect leader"
table "5 000 agents (goals: connect in 30 s; 10 000 tasks in 500 ms; lists in 1 s; all back in 20 s)" \
    AGENTS=5000 PARTS="join connect rounds list churn update leader"
table "5 000 agents beside a busy process for each core" AGENTS=5000 BURNERS="$(nproc)" PARTS="join connect leader"
table "5 000 agents, one manager (goal: idle with 10 % of a core and 200 MB)" AGENTS=5000 MANAGERS=1 PARTS="join connect idle"
exit $rc
