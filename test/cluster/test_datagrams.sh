#!/bin/bash
# UDP of every size reaches a task with a further network and comes back, with every source= mode.
# lab: -m 1 -w 1
# seconds: 60
. "$(dirname "$0")/lib/test.sh"
m1=10.77.0.11 w1=10.77.0.101 client=10.77.0.200

# calls FROM ADDRESS PORT SIZE...: each datagram comes back whole, from the address that was called.
calls() {
    lab exec "$1" python3 -c '
import os, socket, sys
for size in sys.argv[3:]:
    s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.settimeout(10)
    s.connect((sys.argv[1], int(sys.argv[2])))
    data = os.urandom(int(size))
    print(size, "bytes", flush=True)
    s.send(data)
    assert s.recv(65536) == data' "${@:2}"
}
# seen_as ADDRESS PORT OWN_PORT: prints the source that the task sees.
seen_as() {
    lab exec client python3 -c '
import socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.settimeout(10); s.bind(("", int(sys.argv[3])))
s.sendto(b"who", (sys.argv[1], int(sys.argv[2]))); print(s.recv(99).decode())' "$@"
}
in_task() { lab docker w1 exec "$(lab docker w1 ps -q -f name=echo)" "$@"; }
port() { echo "published=$1,target=$1,protocol=udp,source=$2"; }
# The sizes lie around the MTUs of an encrypted network, of a plain one and of the hosts.
sizes=(1 1342 1343 1422 1423 1472 1473 3000 65507)

check "a network" ctl network create -d overlay --subnet 10.9.0.0/24 back
check "a service in it, with a server on 0.0.0.0 for each mode" ctl service create -q --wait-timeout 120s --no-resolve-image \
    --stop-grace-period 1s --name echo --network back --constraint node.hostname==w1 \
    -p "$(port 7000 snat)" -p "$(port 7001 preserve)" -p "$(port 7002 local)" \
    busybox sh -c 'udp_echo 7000 & udp_echo 7001 & udp_echo 7002'
for way in "snat $m1 7000" "snat $w1 7000" "preserve $m1 7001" "preserve $w1 7001" "local $w1 7002"; do
    read -r mode host number <<<"$way"
    eventually 20 "source=$mode answers on $host" calls client "$host" "$number" 1
    check "and so it does for every size" calls client "$host" "$number" "${sizes[@]}"
done
same "source=preserve keeps the client's address and port" $client:45001 "$(seen_as $m1 7001 45001)"
same "so does source=local" $client:45002 "$(seen_as $w1 7002 45002)"
check "another node can call the port too" calls m1 $w1 7001 "${sizes[@]}"
says "the task's own traffic still leaves by its network" 'src 10\.9\.0\.' in_task ip route get $client
eventually 30 "the kernels are as planned" ctl network check
finish
