#!/bin/bash
# `service why` and `task why` get their facts from the real scheduler and agents, and do not wait for a frozen agent.
# lab: -m 1 -w 1
# seconds: 60
. "$(dirname "$0")/lib/test.sh"

make_service() { ctl service create -d --no-resolve-image --stop-grace-period 0s --name "$@" >/dev/null; }
# answers KIND NAME STATUS TEXT...: the command exits with STATUS, and prints each text.
answers() {
    local out status text
    out=$(ctl "$1" why "$2")
    status=$?
    echo "$out"
    [ $status -eq "$3" ] || return 1
    for text in "${@:4}"; do grep -qE -- "$text" <<<"$out" || return 1; done
}
on_w1=(--constraint node.hostname==w1)

ctl network create -d overlay why >/dev/null
make_service zoned --constraint node.labels.zone==b busybox sleep 600
make_service big "${on_w1[@]}" --reserve-memory 4000G busybox sleep 600
make_service crash --restart-condition none busybox sh -c 'echo no database; exit 3'
make_service web "${on_w1[@]}" --network why -p 8481:80 busybox httpd -f -p 80
make_service wrong -p 8482:80 busybox httpd -f -p 8080
make_service local -p 8483:80 busybox httpd -f -p 127.0.0.1:80
make_service inner "${on_w1[@]}" --network why busybox httpd -f -p 127.0.0.1:80
make_service quiet "${on_w1[@]}" --network why busybox sleep 600
make_service near --affinity service==zoned busybox sleep 600
make_service later --depends-on zoned busybox sleep 600

eventually 60 "a missing label is named" answers service zoned 2 "^zoned does not work: .*no node has label zone=b"
eventually 60 "missing memory is measured" answers task big.1 2 "not placed: w1 is .*iB of memory short" \
    "constraints not satisfied on 1 node \(m1\)"
eventually 60 "a failed task's output is shown" answers service crash 2 "non-zero exit \(3\)" "^  \| no database"
eventually 60 "an affinity is named" answers service near 2 "affinity not satisfied.*no node has .*zoned"
eventually 60 "a dependency is named" answers service later 3 "waiting for service zoned"
eventually 60 "a good service works" answers service web 0 "^web works" "Listening +ok" "web resolves in network why on 1 node" \
    "tasks on 1 node connect to .*:80" "8481 is published on 2 nodes; connections succeed on 2"
eventually 60 "a wrong target port is found" answers service wrong 2 "nothing listens on .* 80/tcp.* listens on 8080/tcp"
eventually 60 "a server on localhost is found" answers task local.1 2 "80/tcp only at localhost"
eventually 60 "also without a published port" answers service inner 0 "on 80/tcp only at localhost"
eventually 60 "the name server is no socket of the task" answers service quiet 0 "on no TCP port"
ctl service rm inner quiet >/dev/null
says "the answer has a JSON form" '"Status":"ok"' ctl service why --format json web
says "templates work" '^ok 1$' ctl service why --format '{{.Status}} {{.Running}}' web
refuses "an unknown service is an error" "not found|no such" ctl service why nothing

# The agents' tables and the task's sockets show nothing of these two faults.
in_web() { lab exec w1 nsenter -t "$(lab docker w1 inspect -f '{{.State.Pid}}' "$(task_on web w1)")" -n "$@"; }
reject='add table ip fault; add chain ip fault out { type filter hook output priority -300; }; add rule ip fault out'
lab exec m1 nft "$reject tcp dport 8481 reject with tcp reset"
in_web nft "$reject meta l4proto { tcp, udp } th dport { 53, 80 } drop"
eventually 60 "firewall rules in a task and on a host are found" answers service web 2 \
    "Name +failed +w1: a query to the name server of network why" "Connection +failed +w1: a connection to .*: no answer" \
    "Ports +failed +m1: a connection to port 8481 failed"
eventually 60 "--no-connect makes no connection" ctl service why --no-connect web
lab exec m1 nft delete table ip fault

lab pause w1 agentd
ctl service why web >"$SKEP_LAB_DIR/why.out"
lab resume w1 agentd
says "a frozen agent is reported" "w1: |no contact|not placed" cat "$SKEP_LAB_DIR/why.out"
rm "$SKEP_LAB_DIR/why.out"

eventually 60 "the node is back" all_ready 2

# The lease keeps the lost task from being replaced.
make_service lone --constraint node.hostname==w1 --stop-after-disconnect 10m --mount type=volume,src=lone,dst=/data busybox sleep 1000
eventually 60 "a service with data works" answers service lone 0 "^lone works"
check "its host loses power" lab kill w1
eventually 60 "the lost task has the ways back to its data" answers service lone 2 "without a working node" "ctl volume release lone@w1"
check "the host boots" lab start w1
eventually 60 "the node is back again" all_ready 2
finish
