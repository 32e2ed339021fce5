#!/bin/bash
# Standalone containers in local and cluster networks at once: every order of create, connect and disconnect, Compose, and
# restarts. With the argument `swarm`, the same checks run against Docker's own swarm. COMPOSE names the program of Compose 5
# (default: the one that test/compat/clients.sh fetches). Swarm on engine 20.10 fails the six checks in "edge inner",
# because it resolves no external name there.
# lab: own
# seconds: 600
# shellcheck disable=SC2016,SC2317
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/releases.sh"
trap 'lab down 2>/dev/null' EXIT
subject=${1:-skep} socket=/run/skep/docker.sock
. "$here/lib/conda.sh"
need_compose
serve='echo hello >/tmp/index.html; exec httpd -f -h /tmp'
dk() { lab exec m1 docker -H "unix://$socket" "$@"; }
create() { dk create --name "$@" busybox sh -c "$serve"; }
run() { create "$@" && dk start "$1"; }

# has CONTAINER PORT NETWORK...: the container is in exactly these networks (sorted), and everything works there.
has() {
    local name=$1 port=$2 network address script='nslookup -type=a outside.test && ping -c1 -w2 10.77.0.200'
    shift 2
    [ "$(dk inspect "$name" -f '{{range $n, $e := .NetworkSettings.Networks}}{{$n}} {{end}}')" = "$* " ] ||
        { echo "inspect shows other networks" && return 1; }
    [ "$(dk ps -f "name=^$name$" --format '{{.Networks}}' | tr , '\n' | sort | xargs)" = "$*" ] ||
        { echo "ps shows other networks" && return 1; }
    for address in $(dk inspect "$name" -f '{{range .NetworkSettings.Networks}}{{.IPAddress}}/ {{end}}'); do
        script+=" && ip address | grep 'inet $address'"
    done
    for network in edge front inner local; do
        if [[ " $* " == *" $network "* ]]; then
            script+=" && ping -c1 -w2 in-$network && nslookup -type=a in-$network 127.0.0.11"
            dk exec "in-$network" ping -c1 -w2 "$name" >/dev/null || return
        else
            script+=" && ! nslookup -type=a in-$network | grep ^Name"
        fi
    done
    dk exec "$name" sh -xc "{ $script; } >/dev/null" && dk port "$name" | grep ":$port" &&
        lab exec client curl -sS -m 2 "http://10.77.0.11:$port/" | grep hello
}
# after COMMAND NETWORK...: runs a docker command on the container box, which must then be in these networks.
after() {
    local words
    read -ra words <<<"$1"
    check "$1" dk "${words[@]}" box
    eventually 5 "  it is in ${*:2}" has box 8080 "${@:2}"
}
fresh() {
    dk rm -f box >/dev/null 2>&1
    check "a container is created in $1" create box --network "$1" -p 8080:80
}

if [ "$subject" = swarm ]; then
    socket=/run/docker.sock
    check "a host" env LAB_NO_CLUSTER=1 lab up -m 1 -w 0
    check "with Docker's swarm" dk swarm init --advertise-addr 10.77.0.11
else
    needs_release "$RELEASE_0_3"
    check "a cluster of 0.3.0" env SKEP_BUILD="$old" lab up -m 1 -w 0
    check "with Docker's API" start_api m1
fi
# The name server knows outside.test only.
check "a name server outside" lab exec client setsid -f sh -c 'exec python3 -c "$0" >/dev/null 2>&1' '
import socket
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.bind(("10.77.0.200", 53))
while True:
    query, client = s.recvfrom(512)
    question = query[12:query.index(0, 12) + 5]
    head, record = "8183 0001 0000 0000 0000", ""
    if b"outside" in question:
        head, record = "8180 0001 0001 0000 0000", "c00c 0001 0001 00000001 0004 0a4d00c8"
    s.sendto(query[:2] + bytes.fromhex(head) + question + bytes.fromhex(record), client)'
check "which the host uses" lab exec m1 sh -c 'echo "nameserver 10.77.0.200" >/etc/resolv.conf'
for network in edge front; do check "a cluster network" dk network create -d overlay --attachable $network; done
check "a local network" dk network create local
check "an internal one" dk network create --internal inner
for network in edge front inner local; do check "a container in $network" run in-$network --network $network --restart always; done

fresh edge
after start edge
if [ "$subject" = skep ]; then
    for daemon in managerd agentd; do check "$daemon is upgraded" eval "lab stop m1 $daemon && lab start m1 $daemon"; done
    eventually 20 "the container of 0.3.0 keeps its network" has box 8080 edge
fi
after "network connect local" edge local
after "restart -t 0" edge local
after "network disconnect local" edge

# In the default bridge, the C library asks 127.0.0.11, and goes on to its search domains only after an answer.
if [ "$subject" = skep ]; then
    fresh edge
    check "start" dk start box
    after "network connect bridge" bridge edge
    check "agentd restarts without a leader" eval "lab stop m1 managerd && lab stop m1 agentd && lab start m1 agentd"
    says "  the first lookup of a short name is answered" SERVFAIL eval "lab docker m1 exec box nslookup -type=a -timeout=15 db || true"
    check "the leader returns" lab start m1 managerd
    eventually 30 "  names resolve again" has box 8080 bridge edge
fi

for order in "local edge" "edge local" "bridge edge" "edge bridge" "inner edge" "edge inner"; do
    read -r first second <<<"$order"
    mapfile -t both < <(printf '%s\n' "$first" "$second" | sort)
    fresh "$first"
    check "network connect $second" dk network connect "$second" box
    says "  inspect shows that before the start" "\"$second\"" dk inspect box -f '{{json .NetworkSettings.Networks}}'
    after start "${both[@]}"
    fresh "$first"
    check "start" dk start box
    after "network connect $second" "${both[@]}"
    after "restart -t 0" "${both[@]}"
    [ "$second" != inner ] || continue # no port and no way out would be left
    after "network disconnect $first" "$second"
    after "restart -t 0" "$second"
done

fresh bridge
after start bridge
after "network connect edge" bridge edge
after "network disconnect edge" bridge
after "network connect edge" bridge edge
after "network connect local" bridge edge local
after "network connect front" bridge edge front local
after "network disconnect edge" bridge front local
after "network disconnect front" bridge local
taken=$(dk inspect in-edge -f '{{.NetworkSettings.Networks.edge.IPAddress}}')
refuses "an address in use" "in use|deadline exceeded" dk network connect --ip "$taken" edge box
after "network connect front" bridge front local
check "one in the host's network" create hosted --network host
[ "$subject" = swarm ] || refuses "cannot be connected" "network mode host" dk network connect edge hosted
check "a second container" run other --network edge -p 8081:80 --restart always
refuses "an address outside the local network" "address|subnet" dk network connect --ip 192.0.2.1 local other
eventually 5 "  it keeps what it had" has other 8081 edge
check "network connect local" dk network connect local other

# project NETWORKS ARGUMENT...: the program looks up a name of each kind at once, and ends if that fails.
project() {
    lab exec m1 env "DOCKER_HOST=unix://$socket" "$COMPOSE" -p app -f - "${@:2}" <<PROJECT
services:
  proxy:
    image: busybox
    container_name: proxy
    command: [sh, -c, "ping -c1 in-edge && ping -c1 in-local || exit; $serve"]
    ports: ["8082:80"]
    networks: $1
networks: {edge: {external: true}, front: {external: true}, inner: {external: true}, default: {name: local, external: true}}
PROJECT
}
layout() {
    check "Compose starts a service in $1" project "$1" up -d
    eventually 5 "  it is in ${*:2}" has proxy 8082 "${@:2}"
    says "  a second up leaves it alone" Running project "$1" up -d
    check "  down" project "$1" down -t 0
}
layout "[default, edge]" edge local
layout "{default: {}, edge: {priority: 1}}" edge local
layout "[default, edge, front, inner]" edge front inner local
layout "{default: {}, inner: {}, edge: {priority: 1}}" edge inner local

check "a restart policy" dk update --restart always box
all_work() { has box 8080 bridge front local && has other 8081 edge local; }
if [ "$subject" = skep ]; then
    addresses=$(dk exec box ip -o -4 address)
    check "agentd is killed and starts again" eval "lab kill m1 agentd && lab start m1 agentd"
    eventually 20 "  both containers have their networks" all_work
    same "  with the same addresses" "$addresses" "$(dk exec box ip -o -4 address)"
fi
check "the engine restarts" eval "lab stop m1 dockerd && lab start m1 dockerd"
eventually 60 "  both containers have their networks" all_work
check "the containers of a network are removed" dk rm -f box in-front
eventually 10 "  which frees it" dk network rm front
if [ "$subject" = skep ]; then
    check "the host leaves the cluster" lab exec m1 ctl swarm leave --force
    eventually 10 "  local names still resolve" lab docker m1 exec other ping -c1 -w2 in-local
fi
finish
