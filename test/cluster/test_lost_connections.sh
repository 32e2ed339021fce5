#!/bin/bash
# Idle clients of a task on a lost host are reset when the task is replaced, and not before.
# lab: -m 1 -w 2
# seconds: 60
# failover: yes
. "$(dirname "$0")/lib/test.sh"

check "a network" ctl network create back
check "w2 takes no task yet" ctl node update --availability pause w2
check "a server on w1 that echoes" ctl service create -q --wait-timeout 120s --name db --network back --publish 7000:7000 \
    --constraint node.role==worker --stop-grace-period 1s busybox nc -ll -p 7000 -e cat
check "a client task on m1" ctl service create -q --wait-timeout 120s --name shell --network back \
    --constraint node.hostname==m1 --stop-grace-period 1s busybox sleep 3600
check "w2 takes tasks" ctl node update --availability active w2

# Each client says one line, and then only waits for more. Its file says how the connection has ended.
logs=$(mktemp -d -p /tmp)
trap 'rm -rf "$logs"' EXIT
HOLD='exec 3<>"/dev/tcp/$1/7000" && echo hello >&3 && cat <&3'
# hold NAME HOST ADDRESS [PREFIX...]
hold() { lab exec "$2" "${@:4}" bash -c "$HOLD" hold "$3" >"$logs/$1" 2>&1 </dev/null & }
pid=$(lab docker m1 inspect -f '{{.State.Pid}}' "$(task_on shell m1)")
address_of() { in_task shell m1 nslookup -type=a "$1" | awk '/^Address/ && !/:53$/ { print $NF }'; }
hold virtual m1 "$(address_of db)" nsenter -n -t "$pid"
hold own m1 "$(address_of tasks.db)" nsenter -n -t "$pid"
hold published client 10.77.0.11
all_say() { [ "$(grep -l "$1" "$logs"/* | wc -l)" -eq 3 ]; }
eventually 10 "three clients are connected: by the virtual address, the task's own, and the published port" all_say hello

check "w1 takes no part for a moment" lab stall w1 1500
eventually 20 "nothing differs" ctl net check
says_not "no connection is reset" reset cat "$logs"/*

check "the power of w1 goes" lab kill w1
eventually 60 "the server runs on w2" in_task db w2 true
eventually 20 "all three are reset" all_say "reset by peer"
finish
