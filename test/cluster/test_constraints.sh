#!/bin/bash
# Constraint expressions and a node's limit of tasks work through ctl and through Docker's client.
# lab: -m 1 -w 1
# seconds: 40
. "$(dirname "$0")/lib/test.sh"

client() { lab exec m1 docker -H unix:///run/skep/docker.sock "$@"; }
tasks_say() { ctl service ps --no-trunc --format '{{.Node}} {{.CurrentState}} {{.Error}}' web | grep -E "$1"; }
shows() { ctl "${@:2}" | grep -F "$1"; }

check "Docker's API on m1" start_api m1
check "a limit" ctl node update --max-tasks 1 --label-add cores=16 w1
check "docker updates the node" client node update --label-add zone=a w1
check "the limit is kept" shows '"MaxTasks": 1' node inspect w1
check "and shown" shows 'Max Tasks:' node inspect --pretty w1
check "docker creates a service with an expression" client service create -d --no-resolve-image --name web --replicas 2 \
    --stop-grace-period 0s --constraint 'node.labels.cores>9 or node.hostname=~^db' busybox:latest sleep 600
eventually 60 "one task runs" tasks_say 'w1 Running'
eventually 60 "the other waits for the limit" tasks_say 'max-tasks\) reached on 1 node'
check "a plan shows a soft constraint" shows '5:node.labels.zone in (a,b)' \
    service update --dry-run --soft-constraint-add '5:node.labels.zone in (a,b)' web
check "it is added" ctl service update -d --soft-constraint-add '5:node.labels.zone in (a,b)' web
check "docker updates the service" client service update -d --no-resolve-image --label-add a=b web
check "the soft constraint is kept" shows '5:node.labels.zone in (a,b)' service inspect web
refuses "docker is told the column" "column 12" client service update -d --constraint-add 'node.id in a' web
check "no limit" ctl node update --max-tasks 0 --label-rm cores --label-rm zone w1
eventually 60 "the enforcer removes the tasks" tasks_say 'no node has node.labels.cores>9'
finish
