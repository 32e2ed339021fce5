#!/bin/bash
# A node is one machine: a clone stays refused, and a reinstalled manager adds no voter. Ready needs an engine.
# lab: -m 3 -w 1
# seconds: 70
. "$(dirname "$0")/lib/test.sh"

clones_are() { [ "$(ctl node ls -f "id=$id" --format '{{.Clones}}')" = "$1" ]; }
status_is() { ctl node inspect "$1" --format '{{.Status.State}} {{.Status.Addr}} {{.Status.Message}}' | grep -E "$2"; }
refusals() { lab logs w1 agentd | grep -c 'keep-machine 10.77.0.101'; }
refused_again() { [ "$(refusals)" -gt "$before" ]; }
wipe() { lab stop "$1" agentd && lab kill "$1" managerd && lab exec "$1" find /var/lib/skep -mindepth 1 -delete; }
join() { lab exec "$1" ctl swarm join --token "$token" 10.77.0.12:2377; }
token=$(ctl swarm join-token -q manager)
id=$(ctl node inspect m1 --format '{{.ID}}')

# w1 becomes a clone of the leader, with the same machine ID.
wipe w1
ctl node rm --force w1 >/dev/null
lab exec m1 tar -C /var/lib/skep -cS . 2>/dev/null | lab exec w1 tar -C /var/lib/skep -x
lab start w1 agentd >/dev/null
eventually 30 "the clone is listed" clones_are 10.77.0.101
says "node ls says what to do" "keep-machine ADDRESS $id" sh -c 'lab ctl node ls 2>&1'
lab kill m1 w1
lab start w1 >/dev/null
before=$(refusals)
eventually 60 "it is refused after its reboot, by another leader, while the original is off" refused_again
check "the node keeps its address" status_is "$id" ' 10.77.0.11 '
eventually 20 "the clone does not vote for it" node_is m1 ".* Unreachable"
refuses "an unknown machine cannot be chosen" "names 0 machines" ctl node update --keep-machine 10.77.0.9 "$id"
check "an operator chooses the clone" ctl node update --keep-machine 10.77.0.101 "$id"
eventually 30 "it becomes the node" status_is "$id" 'ready 10.77.0.101 '
check "the conflict is settled" clones_are ""
check "the operator goes back to the original" ctl node update --keep-machine 10.77.0.11 "$id"
lab start m1 >/dev/null
eventually 60 "the original is the node after its reboot" status_is "$id" 'ready 10.77.0.11 '
check "the clone leaves" lab exec w1 ctl swarm leave --force
says "that neither drains nor demotes the original" '^active manager$' ctl node inspect "$id" --format '{{.Spec.Availability}} {{.Spec.Role}}'
eventually 30 "the original takes part" node_is m1 'Ready \(Reachable\|Leader\)'

wipe m3
lab stop m3 dockerd
lab start m3 managerd >/dev/null
lab start m3 agentd >/dev/null
eventually 30 "the others have a leader" lab exec m2 ctl node update --label-add a=b m2
refuses "a reinstalled manager is refused" "another manager has the address" join m3
remedy=$(join m3 2>&1 | grep -o "ctl node demote [^']*")
check "the commands in the error work" lab exec m2 sh -c "${remedy:-false}"
check "then it joins" join m3
says "no node is left over" '^3$' sh -c 'lab ctl node ls -q | wc -l'
eventually 20 "it is not Ready without an engine" status_is m3 '^(unknown|down) .*engine'
lab start m3 dockerd >/dev/null
eventually 30 "it is Ready with one" status_is m3 '^ready'
finish
