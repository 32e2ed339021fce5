#!/bin/bash
# Published ports: beside a program that has them on the host, and in ranges of ten thousand.
# lab: -m 1 -w 1
# seconds: 150
. "$(dirname "$0")/lib/test.sh"
m1=10.77.0.11 w1=10.77.0.101 holders=()

# hold ADDRESS PORT: starts a program on w1 that answers "host" there, and prints its pid.
hold() {
    lab exec w1 python3 -c '
import os, socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind((sys.argv[1], int(sys.argv[2])))
pid = os.fork()
if pid: sys.exit(print(pid))
os.close(1); os.close(2)
while True: s.sendto(b"host", s.recvfrom(99)[1])' "$@"
}
# answers WANT FROM ADDRESS PORT: a task echoes "task".
answers() {
    [ "$1" = "$(lab exec "$2" python3 -c '
import socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.settimeout(2)
s.sendto(b"task", (sys.argv[1], int(sys.argv[2]))); print(s.recv(99).decode())' "$3" "$4")" ]
}
create() { ctl service create -q --wait-timeout 120s --no-resolve-image --stop-grace-period 1s --name "$@"; }
warns() { ctl service ps taken 2>&1 | grep 'service taken on node w1: port 5300/udp is in use on this host'; }
no_warning() { lacks 'port 5300/udp is in use' ctl service ps taken; }
deploy() {
    ctl stack deploy --resolve-image never -c - phone <<'END'
services:
  rtp:
    image: busybox
    command: sh -c 'udp_echo 10000 & udp_echo 15000 & udp_echo 20000'
    stop_grace_period: 1s
    ports: ["10000-20000:10000-20000/udp"]
END
}

holders=("$(hold 127.0.0.53 53)" "$(hold 0.0.0.0 5300)")
check "a name server" create dns -p 53:53/udp busybox udp_echo 53
eventually 20 "clients reach it on a host with a stub resolver" answers task client $w1 53
check "that host still reaches its stub" answers host w1 127.0.0.53 53
eventually 20 "nothing is reported" ctl network check

check "a service whose port one host has" create taken --constraint node.hostname==m1 -p 5300:53/udp busybox udp_echo 53
eventually 20 "service ps names the host" warns
refuses "network check does too" "w1 .*5300/udp .*in use" ctl network check
check "the host's program ends" lab exec w1 kill "${holders[1]}"
eventually 20 "the service gets the port" answers task client $w1 5300
eventually 20 "and the warning ends" no_warning

check "a stack with 10 001 ports" deploy
for port in 10000 15000 20000; do
    for host in $m1 $w1; do eventually 30 "$host answers on port $port" answers task client "$host" $port; done
done
says "service ls shows one range" '^\*:10000-20000->10000-20000/udp$' ctl service ls -f name=phone_rtp --format '{{.Ports}}'
refuses "a range that overlaps is refused" "port '20000' is already in use" create other -p 20000-29000:20000-29000/udp busybox true
check "the range moves" ctl service update -d --publish-rm 10000-20000/udp --publish-add 40000-50000:10000-20000/udp phone_rtp
eventually 30 "a new port leads to its target" answers task client $w1 45000
check "a range in host mode" create direct --network phone_default --constraint node.hostname==w1 \
    -p published=10000-20000,target=10000-20000,protocol=udp,mode=host busybox udp_echo 20000
eventually 30 "its last port answers" answers task client $w1 20000
says "service ps shows all of it" '^\*:10000-20000->10000-20000/udp$' ctl service ps direct --format '{{.Ports}}'
eventually 30 "the kernels are as planned with both ranges" ctl network check
says_not "no node is down" Down ctl node ls
check "the ranges are removed" ctl service rm phone_rtp direct
eventually 30 "the kernels are as planned" ctl network check
finish
