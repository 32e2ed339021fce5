#!/bin/bash
# A service with the default update order loses no request in a drain; deadlines, waits and calling off.
# lab: -m 1 -w 2
# seconds: 60
. "$(dirname "$0")/lib/test.sh"

drain() { ctl node update --availability drain "$@"; }
exit_code() {
    "$@" >/dev/null 2>&1
    echo $?
}

check "pause w2" ctl node update --availability pause w2
check "all replicas on w1" web web 3 --publish 8080:80 --constraint node.role==worker \
    --health-cmd '/bin/wget -q -O /dev/null http://127.0.0.1/' --health-interval 500ms --health-retries 5
check "a global service" ctl service create -q --no-resolve-image --name logs --mode global \
    --constraint node.hostname==w1 --stop-signal KILL busybox sleep 600

same "with a deadline and no other node, the wait times out" 4 \
    "$(exit_code drain --deadline 10m --wait-timeout 2s --detailed-exit-code w1)"
says "the deadline shows" '^20' ctl node inspect --format '{{.DrainDeadline}}' w1
refuses "the reason shows" '"Message":"waiting for its replacement: no suitable node' \
    ctl node update --progress json --wait-timeout 1s w1
check "call it off" ctl node update --availability active w1
eventually 30 "the tasks stay" only_on web w1 3

check "activate w2" ctl node update --availability active w2
load_start drain client 10.77.0.11:8080 10.77.0.101:8080 10.77.0.102:8080
says "drain w1" "logs: stops last" drain --wait --wait-timeout 120s w1
check "0 failed requests" load_end drain
check "all replicas run on w2" only_on web w2 3

says "a deadline empties a node whose tasks find no other" "Warning: web.[1-3] has stopped" \
    drain --deadline 2s --wait --wait-timeout 120s w2
prints_nothing "no container runs there" task_on web w2

finish
