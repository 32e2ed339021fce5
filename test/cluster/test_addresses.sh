#!/bin/bash
# Hosts find their cluster again: after the manager has moved, and after all certificates have expired. The daemons
# run on the client's host without an engine, and with libfaketime where their clock has to be in the past.
# First, the lab's own manager works behind NAT.
# lab: own
# seconds: 200
. "$(dirname "$0")/lib/test.sh"
top=/run/addresses # The client's own /run goes with the lab, so no run finds another one's data.
faketime=$(echo /usr/lib/*/faketime/libfaketimeMT.so.1)
clock=()

on() { lab exec client "$@"; }
# start HOST DAEMON OPTION...
start() {
    local dir=$top/$1 daemon=$2
    shift 2
    [ "$daemon" = managerd ] || set -- --no-overlays --docker "unix://$dir/none" "$@"
    on sh -c "mkdir -p $dir; ${clock[*]} setsid $daemon --state-dir $dir/state --run-dir $dir $* >>$dir/$daemon.log 2>&1 &
        echo \$! >$dir/$daemon.pid"
}
# stop PATTERN: ends the daemons whose pid files match, and waits until they are gone.
stop() {
    on sh -c "pids=\$(cat $top/$1.pid) && rm $top/$1.pid && kill \$pids; for p in \$pids; do while [ -e /proc/\$p ]; do sleep 0.1; done; done"
} 2>/dev/null
clean() {
    stop '*/*'
    on sh -c "umount $top/*/tasks 2>/dev/null; rm -rf $top"
}
trap 'lab down 2>/dev/null' EXIT
ask() { on "${clock[@]}" ctl -H "unix://$top/$1/control.sock" "${@:2}"; }
logs() { on grep -q "$3" "$top/$1/$2.log"; }
id_of() { on openssl x509 -noout -subject -in "$top/$1/state/identity/node.pem" | sed 's/.*CN *= *\([a-z0-9]*\).*/\1/'; }
shows() { [ "$(ask a node inspect "$(id_of "$1")" --format "$2")" = "$3" ]; }
# Without an engine a node is never Ready, but it says so only while its agent is connected.
connected() {
    shows "$1" '{{.Status.Message}}' 'the Docker engine has not answered yet' ||
        shows "$1" '{{.Status.Message}}' 'no Docker engine runs on this node'
}
sessions() { ask a metrics | grep -qx "skep_agent_sessions $1"; }
managers() { [ "$(ask a node ls --format '{{.ManagerStatus}}' | grep -cE 'Leader|Reachable')" -eq "$1" ]; }
valid_for() { on openssl x509 -noout -checkend "$2" -in "$top/$1/state/identity/node.pem"; }
expired() { fails_with "will expire" valid_for "$1" 0; }
conf() { on sh -c "mkdir -p $top; printf '$1' >$top/conf"; }

# ---- a manager behind a one-to-one NAT that translates packets from outside only; the client's host is the router ----
public=10.77.0.150 private=10.78.0.2
serve() {
    ctl service create -d --name "on-$1" --network nat --constraint "node.hostname==$1" --no-resolve-image busybox:latest \
        sh -c "echo $1 >/index.html; exec httpd -f -h /"
}
reaches() { [ "$(lab exec m1 timeout 20 ctl exec "on-$1.1" wget -q -T 3 -O - "http://on-$2/")" = "$2" ]; }
check "a cluster" lab up -m 1 -w 1
for host in w1 m1; do check "$host leaves it" lab exec $host ctl swarm leave --force; done
check "a router" on sh -ec "ip addr add $public/24 dev eth0; ip addr add 10.78.0.1/24 dev eth0
    sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0
    nft 'table ip router {
        chain in { type nat hook prerouting priority dstnat; ip saddr != $private ip daddr $public dnat to $private; }
        chain out { type nat hook postrouting priority srcnat; ip saddr $private snat to $public; }
    }'"
check "m1 moves behind it" lab exec m1 sh -ec "ip addr flush dev eth0; ip addr add $private/24 dev eth0
    ip route add default via 10.78.0.1"
check "init takes public addresses" lab exec m1 ctl swarm init --fast-failover=false --listen-addr 0.0.0.0:2377 --advertise-addr $public \
    --data-path-addr $public
check "a worker joins" lab exec w1 ctl swarm join --token "$(ctl swarm join-token -q worker)" $public:2377
check "a network" ctl network create nat
for host in m1 w1; do check "a task on $host" serve $host; done
eventually 60 "exec works in the worker's task, which reaches the manager's" reaches w1 m1
eventually 30 "exec works in the manager's task, which reaches the worker's" reaches m1 w1
check "the tasks are removed" ctl service rm on-m1 on-w1

# ---- configuration files ----
conf '# a worker\njoin 127.0.0.1:1\njoin m1 m2\n'
refuses "a join that cannot work ends agentd" "conf:3: --join" on timeout 20 agentd --state-dir $top/none --config $top/conf
conf '\rlog-level DEBUG\r'
refuses "agentd names the line of a wrong value" "conf:2: " on agentd --config $top/conf
refuses "so does managerd" "conf:2: " on managerd --config $top/conf

# ---- a manager moves; nothing listens at 127.0.0.9:4399, as at a public address seen from behind its NAT ----
start a managerd --listen 127.0.0.2:4377 --init
eventually 20 "a cluster" managers 1
token=$(ask a swarm join-token -q worker)
start a agentd
start w agentd --join 127.0.0.2:4377 --token "$token"
eventually 30 "with two agents" sessions 2
stop a/managerd
start a managerd --listen 0.0.0.0:4387 --advertise 127.0.0.9:4399
eventually 30 "the manager's own agent finds it, though not at the advertised address" sessions 1
eventually 10 "which is the node's address all the same" shows a '{{.Status.Addr}}' 127.0.0.9
stop w/agentd
conf 'join localhost:4387  # the manager has moved\n'
start w agentd --config $top/conf
eventually 30 "a worker finds it by a name in join" sessions 2
clean

# ---- a cluster of a hundred days ago ----
# Files keep their real times, because a manager takes data with another time of creation for a copy.
clock=(env "LD_PRELOAD=$faketime" FAKETIME=-100d FAKETIME_DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1
    ASAN_OPTIONS=verify_asan_link_order=0)
start a managerd --listen 127.0.0.1:4377 --init
eventually 20 "a cluster" managers 1
token=$(ask a swarm join-token -q manager)
start b managerd --listen 127.0.0.1:4387 --join 127.0.0.1:4377 --token "$token"
start c managerd --listen 127.0.0.1:4397 --join 127.0.0.1:4377 --token "$token"
eventually 30 "of three managers" managers 3
token=$(ask a swarm join-token -q worker)
for host in w late gone; do start $host agentd --join 127.0.0.1:4377 --token "$token"; done
for host in w late gone; do eventually 30 "and the worker $host" connected $host; done
stop gone/agentd
check "one is removed" ask a node rm --force "$(id_of gone)"
before=$(ask a node ls -q | sort)
stop '*/agentd'
stop '*/*'

clock=()
for host in a b c; do start $host managerd; done
for host in w gone; do start $host agentd; done
eventually 20 "today the managers do not start" logs a managerd "host.expired.*ctl swarm renew"
eventually 20 "and the workers say what helps" logs w agentd "certificate.expired.*ctl swarm renew"
refuses "the time has a limit" "168h" ask a swarm renew --duration 200h
says "one command on one manager" "for the next 1h" ask a swarm renew
eventually 40 "brings all managers back" managers 3
for host in a b c w; do eventually 40 "$host has a certificate for months" valid_for $host 5000000; done
eventually 20 "the worker is connected" connected w
same "all nodes have their IDs" "$before" "$(ask a node ls -q | sort)"
eventually 30 "the removed node is refused" logs a managerd "recovery.refused.*$(id_of gone) is not part"
check "and has no certificate" expired gone
stop gone/agentd

check "a short time" ask a swarm renew --duration 1ms
eventually 10 "runs out" logs a managerd recovery.closed
start late agentd
eventually 20 "a node that comes too late is refused" logs late agentd "4377 does not accept expired"
check "and has no certificate" expired late
check "the command again, on another manager" ask b swarm renew
eventually 40 "brings it back too" valid_for late 5000000
finish
