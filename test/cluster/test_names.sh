#!/bin/bash
# Names and addresses with real engines: the ways to name a DNS server, a restart of agentd, empty entrypoints, sysctls
# of interfaces, addresses that stay, and networks that each host's engine creates.
# lab: -m 1 -w 1
# seconds: 180
. "$(dirname "$0")/lib/test.sh"

# service NAME HOST FLAGS...: one sleeping task.
service() {
    ctl service create --detach --no-resolve-image --name "$1" --constraint "node.hostname==$2" --stop-grace-period 0s "${@:3}" \
        busybox sleep 3600
}
# inside SERVICE HOST COMMAND...
inside() { lab docker "$2" exec "$(lab docker "$2" ps -q --filter "label=com.docker.swarm.service.name=$1")" "${@:3}"; }
# beside SERVICE HOST COMMAND...: runs a program of the host in the task's network namespace.
beside() {
    local id
    id=$(lab docker "$2" ps -q --filter "label=com.docker.swarm.service.name=$1")
    lab exec "$2" nsenter -t "$(lab docker "$2" inspect -f '{{.State.Pid}}' "$id")" -n "${@:3}"
}
prints() { "${@:2}" 2>&1 | grep -E -- "$1"; }
vips() { ctl service inspect --format '{{range .Endpoint.VirtualIPs}}{{$.Spec.Name}}={{.Addr}} {{end}}' "$@" | xargs -n 1 | sort; }
engine_networks() { lab docker "$1" network ls --format '{{.Name}}' | grep -c "^$2\$"; }
no_engine_network() { lacks "^$2\$" lab docker "$1" network ls --format '{{.Name}}'; }

# ---- fixed addresses, and virtual addresses across a redeploy ---------------------------------------

deploy() {
    ctl stack deploy --quiet --resolve-image never -c - nm <<YAML
x-service: &service {image: busybox, command: sleep 3600, stop_grace_period: 0s}
services:
  app: {<<: *service, entrypoint: [""], deploy: {placement: {constraints: [node.hostname==m1]}}, networks: [default, fixed]}
  db: {<<: *service, deploy: {placement: {constraints: [node.hostname==m1]}}, networks: {fixed: {ipv4_address: 10.66.0.2}}}
  dns: {<<: *service, deploy: {placement: {constraints: [node.hostname==m1]}}, networks: {fixed: {ipv4_address: 10.66.0.3}}}
networks:
  fixed: {internal: true, attachable: true, ipam: {config: [{subnet: 10.66.0.0/24}]}}
YAML
}
check "a stack with fixed addresses" deploy
eventually 40 "an empty entrypoint in a stack file means none" tasks_run nm_app 1
eventually 40 "a task has its fixed address" prints 10.66.0.2/24 inside nm_db m1 ip -4 addr
refuses "a second replica is refused" "only one task" ctl service scale -d nm_db=2
refuses "a taken address is refused" "in use by service nm_db" service taken m1 --network name=nm_fixed,ip=10.66.0.2
check "an update to another host" ctl service update -d --constraint-rm node.hostname==m1 --constraint-add node.hostname==w1 nm_db
eventually 40 "the new task has the same address" prints 10.66.0.2/24 inside nm_db w1 ip -4 addr
eventually 20 "and is reached there" inside nm_app m1 ping -c 1 -W 1 10.66.0.2

# ---- name servers -----------------------------------------------------------------------------------

# A name server on the given address that answers one query with 192.0.2.7, in the background.
SERVER='use IO::Socket::INET;
    $s = IO::Socket::INET->new(LocalAddr => "$ARGV[0]:53", Proto => "udp") or die $!;
    exit if fork;
    close STDOUT; close STDERR; alarm 10;
    $s->recv($q, 512);
    ($id, $question) = $q =~ /^(..).{10}([^\0]*\0....)/s;
    $s->send($id . pack("n5", 0x8180, 1, 1, 0, 0) . $question . pack("n3NnC4", 0xc00c, 1, 1, 60, 4, 192, 0, 2, 7))'
# resolves SERVICE HOST ADDRESS WHERE...: the task gets an answer from a server that the command WHERE starts.
resolves() {
    "${@:4}" perl -e "$SERVER" "$3"
    prints 192.0.2.7 inside "$1" "$2" nslookup -type=a outer.test.
}
service by-task w1 --network nm_fixed --dns 10.66.0.3 >/dev/null
service by-self w1 --network nm_default --dns 127.0.0.1 >/dev/null
for name in nm_dns by-task by-self; do eventually 40 "$name runs" tasks_run $name 1; done
eventually 10 "another task is a name server" resolves by-task w1 10.66.0.3 beside nm_dns m1
eventually 10 "127.0.0.1 is the task itself" resolves by-self w1 127.0.0.1 beside by-self w1

config=$(lab exec m1 cat /etc/docker/daemon.json)
restart_engine() { lab exec m1 sh -c 'echo "$1" >/etc/docker/daemon.json' - "$1" && lab stop m1 dockerd && lab start m1 dockerd && lab settle; }
check "the stack's tasks leave the engine" ctl service scale -d nm_app=0 nm_dns=0
check "daemon.json names a server" restart_engine \
    "${config%\}*}"', "dns": ["10.77.0.101"], "dns-search": ["corp.test"], "dns-opts": ["timeout:7"] }'
service by-engine m1 --network nm_default >/dev/null
eventually 40 "by-engine runs" tasks_run by-engine 1
eventually 10 "that server answers tasks" resolves by-engine m1 10.77.0.101 lab exec w1
says "dns-search applies" "search corp.test" inside by-engine m1 cat /etc/resolv.conf
says "dns-opts applies" "options timeout:7" inside by-engine m1 cat /etc/resolv.conf
ctl service rm by-engine by-task >/dev/null
check "daemon.json is restored" restart_engine "$config"

# ---- a restart of agentd ----------------------------------------------------------------------------

# Connects a UDP socket to the name server, as resolvers do, so that a refusal would end the read with an error.
check "agentd stops" lab stop w1 agentd
in_namespace() { beside by-self w1 timeout "$1" bash -c "$2" >/dev/null 2>&1; echo $?; }
same "a query by UDP is not refused" 124 "$(in_namespace 1 'exec 3<>/dev/udp/127.0.0.11/53; echo x >&3; cat <&3')"
same "nor is one by TCP" 124 "$(in_namespace 1 'exec 3<>/dev/tcp/127.0.0.11/53')"
same "other ports are" 1 "$(in_namespace 30 'exec 3<>/dev/udp/127.0.0.11/54; echo x >&3; cat <&3')"
says "resolvers ask again, although the host's would not" attempts:5 inside by-self w1 cat /etc/resolv.conf
check "agentd starts" lab start w1 agentd
eventually 20 "names are answered again" resolves by-self w1 127.0.0.1 beside by-self w1

before=$(vips nm_app nm_db nm_dns)
ctl service rm by-self >/dev/null
eventually 20 "the stack is removed" ctl stack rm nm
check "and deployed again" deploy
same_vips() { [ "$(vips nm_app nm_db nm_dns)" = "$before" ]; }
eventually 10 "its services have their virtual addresses back" same_vips

# ---- entrypoints and sysctls ------------------------------------------------------------------------

lab docker m1 create --name template busybox true >/dev/null
lab docker m1 commit -c 'ENTRYPOINT [""]' -c 'CMD ["sleep", "3600"]' template empty:entrypoint >/dev/null
ctl service create -d --no-resolve-image --name empty --network nm_default --constraint node.hostname==m1 --stop-grace-period 0s \
    empty:entrypoint >/dev/null
service tuned m1 --network nm_default --network nm_fixed --sysctl net.ipv4.conf.eth0.proxy_arp=1 \
    --sysctl net.ipv4.neigh.eth1.app_solicit=2 --sysctl net.ipv4.conf.all.arp_ignore=3 >/dev/null
service mistuned m1 --network nm_default --restart-condition none --sysctl net.ipv4.conf.eth7.proxy_arp=1 >/dev/null
eventually 40 "an empty entrypoint in an image means none" tasks_run empty 1
eventually 40 "sysctls of interfaces are set" prints '^1 2 3$' inside tuned m1 \
    sh -c 'cd /proc/sys/net/ipv4; cat conf/eth0/proxy_arp neigh/eth1/app_solicit conf/all/arp_ignore | xargs'
eventually 40 "one of a missing interface is named" prints 'sysctl net.ipv4.conf.eth7.proxy_arp' ctl service ps --no-trunc mistuned
api=$(lab exec m1 sh -c 'setsid ctl api --listen unix:///run/skep/names.sock >/dev/null 2>&1 </dev/null & echo $!')
eventually 10 "Docker's API is served" api_answers m1 /run/skep/names.sock
says "both work in a container beside the services, too" '^1$' lab exec m1 timeout 60 docker -H unix:///run/skep/names.sock run --rm \
    --network nm_fixed --sysctl net.ipv4.conf.eth0.proxy_arp=1 empty:entrypoint cat /proc/sys/net/ipv4/conf/eth0/proxy_arp
lab exec m1 sh -c "kill $api"
ctl service rm empty tuned mistuned >/dev/null
eventually 20 "the stack is removed again" ctl stack rm nm

# ---- networks of the engines ------------------------------------------------------------------------

ctl network create -d bridge together >/dev/null 2>&1
service crowd w1 --network together --replicas 6 >/dev/null
eventually 40 "tasks that start together run" tasks_run crowd 6
same "in one bridge network" 1 "$(engine_networks w1 together)"

settings=(--config-only --subnet 172.31.9.0/24 --gateway 172.31.9.1 -o parent=eth0)
says_not "a configuration takes a parent" "no effect" ctl network create "${settings[@]}" one-range
says "one range for all hosts is warned of" "get the same address" ctl network create -d macvlan --config-from one-range risky
lab docker m1 network create "${settings[@]}" --ip-range 172.31.9.16/28 own-range >/dev/null
check "a network with each host's configuration" ctl network create -d macvlan --scope swarm --config-from own-range lan
service lan-m1 m1 --network lan >/dev/null
service lan-w1 w1 --network lan --restart-delay 1s >/dev/null
eventually 40 "a host without it says so" prints 'own-range on this node: not found' ctl service ps --no-trunc lan-w1
lab docker w1 network create "${settings[@]}" --ip-range 172.31.9.32/28 own-range >/dev/null
service lan-fixed m1 --network name=lan,ip=172.31.9.200 >/dev/null
eventually 40 "one host uses its range" prints 172.31.9.16/24 inside lan-m1 m1 ip -4 addr
eventually 40 "the other its own" prints 172.31.9.32/24 inside lan-w1 w1 ip -4 addr
eventually 40 "a fixed address on the LAN is reached from the other host" inside lan-w1 w1 ping -c 1 -W 1 172.31.9.200

ctl service rm crowd lan-m1 lan-w1 lan-fixed >/dev/null
eventually 30 "no container is left" no_containers
check "the networks are removed" ctl network rm together lan risky one-range
for host in m1 w1; do
    eventually 30 "$host removes its macvlan network" no_engine_network $host lan
    lab docker $host network rm own-range >/dev/null
done
lab docker m1 rm template >/dev/null
lab docker m1 rmi empty:entrypoint >/dev/null
finish
