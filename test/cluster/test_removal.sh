#!/bin/bash
# A node that is removed while it cannot hear of it stops its tasks as soon as it reaches a manager.
# lab: own
# seconds: 150
. "$(dirname "$0")/lib/test.sh"
trap 'lab down' EXIT

runs_nothing() { no_output lab docker "$1" ps -aq; }
no_networks() { no_output lab exec "$1" find /run/skep -path '/run/skep/netns/*'; }
told() { lab logs "$1" agentd | grep -c 'warn node.removed'; }
told_times() { [ "$(told "$1")" -eq "$2" ]; }
# Prints what the agent has warned of since it heard of the removal.
later_warnings() { lab logs "$1" agentd | sed '1,/warn node.removed/d' | matches 'warn session'; }
cut_off() { for h in m1 m2; do lab partition "$1" $h || return 1; done; }

check "a lab" lab up -m 3 -w 2
check "a task on each node" ctl service create --detach --name everywhere --mode global --publish 8080:80 \
    --stop-grace-period 2s busybox sh -c "$TALK"
eventually 40 "five run" tasks_run everywhere 5
before=$(containers m1 m2)

check "cut off the worker w1" cut_off w1
check "from m3 too" lab partition w1 m3
check "and the manager m3" cut_off m3
check "kill the agent of w2" lab kill w2 agentd
eventually 20 "demote m3" ctl node demote m3
for h in w1 w2 m3; do
    eventually 20 "remove $h" ctl node rm --force $h
done
same "their tasks still run" 5 "$(engine_count everywhere)"

check "restore the links" lab heal
check "start the agent of w2" lab start w2 agentd
for h in w1 w2 m3; do
    eventually 30 "$h removes its containers" runs_nothing $h
    eventually 20 "and its networks" no_networks $h
done
for h in w1 w2 m3; do
    same "$h says so once" 1 "$(told $h)"
    prints_nothing "and then keeps quiet" later_warnings $h
done
same "the other nodes keep their containers" "$before" "$(containers m1 m2)"

check "w1 loses power" lab kill w1
check "and boots" lab start w1
eventually 30 "its agent is told again" told_times w1 2
check "it runs nothing" runs_nothing w1

token=$(ctl swarm join-token -q worker)
for h in w1 m3; do
    check "$h leaves" lab exec $h ctl swarm leave --force
    check "and joins again" lab exec $h ctl swarm join --token "$token" 10.77.0.11
done
eventually 40 "both run a task again" tasks_run everywhere 4
check "down" lab down
check "nothing is left" lab leftovers
finish
