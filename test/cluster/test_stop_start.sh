#!/bin/bash
# Services stop and start without losing their scale.
# lab: -m 1 -w 1
# seconds: 40
. "$(dirname "$0")/lib/test.sh"

replicas() { ctl service ls --filter "name=$1" --format '{{.Replicas}}'; }

check "a replicated service" create web 2 --update-monitor 1s
check "a global one" ctl service create --detach --no-resolve-image --name agent --mode global --update-monitor 1s \
    busybox sh -c "$TALK"
eventually 60 "the first runs" engines_run web 2
eventually 60 "the second runs" engines_run agent 2
refuses "stop names a service that does not exist" "nothing" timeout 120 lab ctl service stop web nothing agent
check "and has stopped the others when it returns" engines_run web 0
check "the global one too" engines_run agent 0
says "ls shows the scale" '^0/2 \(stopped\)$' replicas web
says "and that the global service is stopped" '^0/[0-9] \(stopped\)$' replicas agent
check "a second stop changes nothing" timeout 120 lab ctl service stop web
check "a stopped service can be scaled" timeout 120 lab ctl service scale web=3
check "and stays stopped" engines_run web 0
check "start" timeout 120 lab ctl service start web agent
check "returns when the replicas run" engines_run web 3
check "and the global tasks" engines_run agent 2
says "ls no longer says stopped" '^3/3$' replicas web

check "a service that ignores its stop signal" ctl service create --detach --no-resolve-image --name slow \
    --stop-grace-period 10m busybox sleep 600
eventually 60 "runs" engines_run slow 1
refuses "--wait-timeout ends the wait for it" "has not stopped within --wait-timeout" \
    timeout 120 lab ctl service stop --wait-timeout 1s slow
check "--detach does not wait" timeout 120 lab ctl service stop --detach slow
kill_slow() {
    local host name
    read -r host name < <(lab containers | grep ' slow\.') && lab docker "$host" kill "$name"
}
check "kill it" kill_slow
check "remove all" ctl service rm web agent slow
eventually 60 "no container is left" no_containers
finish
