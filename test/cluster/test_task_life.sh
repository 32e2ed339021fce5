#!/bin/bash
# Tasks survive what is not their fault: a prune, a restart of the engine, an image that cannot be pulled, a host
# that is off the network for a while, and a crash while there is no leader.
# lab: -m 1 -w 1
# seconds: 400
# failover: yes
. "$(dirname "$0")/lib/test.sh"

on_w1=(--constraint node.hostname==w1)
history() { ctl service ps "$1" --no-trunc --format '{{.CurrentState}} {{.Error}}'; }
history_has() { history "$1" | grep -q "$2"; }
waiting() { lab docker w1 ps -aq --no-trunc --filter status=created --filter "label=com.docker.swarm.service.name=$1"; }
waits_in_another() { [ -n "$(waiting "$1")" ] && [ "$(waiting "$1")" != "$2" ]; }
process() { lab docker w1 inspect --format '{{.Id}} {{.State.Pid}}' "$(task_on "$1" w1)"; }
runs_anew() { [ -n "$(task_on "$1" w1)" ] && [ "$(process "$1")" != "$2" ] && tasks_run "$1" 1; }
update_is() { [ "$(ctl service inspect "$1" --format '{{.UpdateStatus.State}}')" = "$2" ]; }

check "a service that waits an hour between its runs" ctl service create --detach --no-resolve-image --name hourly \
    "${on_w1[@]}" --restart-delay 1h busybox true
eventually 60 "it has run" history_has hourly '^Complete'
eventually 60 "its next task waits" history_has hourly '^Ready'
before=$(waiting hourly)
check "prune the containers" lab docker w1 container prune --force
eventually 60 "the task has a new container" waits_in_another hourly "$before"
says_not "and has not failed" "Rejected|Failed" history hourly
check "remove it" ctl service rm hourly

check "a service that ends with 0 on SIGTERM" ctl service create --detach --no-resolve-image --name polite "${on_w1[@]}" \
    --restart-condition on-failure --restart-max-attempts 1 busybox sh -c 'trap "exit 0" TERM; sleep 9999 & wait'
eventually 60 "it runs" tasks_run polite 1
for round in 1 2; do
    before=$(process polite)
    check "stop the engine ($round)" lab stop w1 dockerd
    check "start it" lab start w1 dockerd
    eventually 90 "the service runs again" runs_anew polite "$before"
done
says "its history says why" "the engine was restarted" history polite

before=$(process polite)
check "update it to an image that cannot be pulled" ctl service update --detach --no-resolve-image \
    --image 10.77.0.200:5000/app:2 polite
eventually 90 "the update pauses" update_is polite paused
same "the old task runs on" "$before" "$(process polite)"
check "remove it" ctl service rm polite

check "a network" ctl network create life
check "a secret" ctl secret create life-key /etc/hostname
check "a service with both" web pinned 1 "${on_w1[@]}" --network life --secret life-key --restart-delay 1s
before=$(process pinned)
check "cut w1 off" lab partition m1 w1
eventually 90 "it is down" node_is w1 Down
check "its task is not listed as running" tasks_run pinned 0
check "mend the link" lab heal
eventually 90 "w1 is back" node_is w1 Ready
eventually 60 "the task is listed again" tasks_run pinned 1
same "and is the same process" "$before" "$(process pinned)"

check "stop the only manager" lab stop m1 managerd
check "kill the container" lab docker w1 kill "$(task_on pinned w1)"
eventually 90 "it serves again at its service's name" in_task pinned w1 wget -q -T 2 -O - http://pinned/
check "and has its secret" in_task pinned w1 test -s /run/secrets/life-key
before=$(process pinned)
reported() { ctl inspect --format '{{.Status.ContainerStatus.ContainerID}} {{.Status.ContainerStatus.PID}}' \
    "$(ctl service ps -q pinned)" | grep -x "$before"; }
check "start the manager" lab start m1 managerd
eventually 90 "it hears of the new process, in the one task" reported
same "which runs on" "$before" "$(process pinned)"

check "switch fast failover off" ctl swarm update --fast-failover=false
same "scripts can read the settings back" "false spread default" "$(ctl info --format '{{with .Swarm.Cluster}}{{.FastFailover}} {{.Strategy}} {{.VolumePolicy}}{{end}}')"
says "ctl info shows it" "Fast Failover: false" ctl info
check "and on again" ctl swarm update --fast-failover
says_not "as by default" "Fast Failover" ctl info
finish
