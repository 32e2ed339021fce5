#!/bin/bash
# A manager that leaves by force takes no majority with it, however young it is, and leaves no entry behind.
# lab: -m 1 -w 1
# seconds: 30
. "$(dirname "$0")/lib/test.sh"

joins_raft() { lab logs m1 managerd | grep -q "raft.join node=$id"; }
is_joining() { joins_raft && lab logs w1 managerd | grep -q "state=joining .*node=$id"; }
nodes_are() { [ "$(ctl node ls -q | wc -l)" = "$1" ]; }
door() { lab exec w1 iptables "$1" INPUT -p tcp --dport 2377 -j DROP; }
token=$(ctl swarm join-token -q worker)
# With the door closed, w1 is added to Raft and never hears of it.
for when in is_joining joins_raft "node_is w1 Ready.Reachable"; do
    eventually 20 "w1 is a worker" node_is w1 Ready
    id=$(lab exec w1 ctl info --format '{{.Swarm.NodeID}}')
    [ "$when" != is_joining ] || door -I
    check "w1 is promoted" ctl node promote "$id"
    # shellcheck disable=SC2086
    eventually 20 "$when" $when
    check "it leaves" lab exec w1 ctl swarm leave --force
    [ "$when" != is_joining ] || door -D
    check "m1 goes on" timeout 60 lab exec m1 ctl node update --label-add "left=$when" m1
    check "w1 comes back" lab exec w1 ctl swarm join --token "$token" 10.77.0.11:2377
    eventually 20 "alone" nodes_are 2
done
eventually 20 "and is a worker" node_is w1 Ready
check "m1 is as before" ctl node update --label-rm left m1
finish
