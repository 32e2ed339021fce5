#!/bin/bash
# Nodes: drain, pause, labels, promote, demote, leave, removal.
# lab: own
# seconds: 400
# gate: nodes and managers
. "$(dirname "$0")/lib/test.sh"
stolen=$(mktemp -d)
trap 'lab down; rm -rf "$stolen"' EXIT
check "a lab" lab up -m 3 -w 2
says_not "no manager calls another one unreachable" unreachable on_each "m1 m2 m3" ctl info
says "a worker knows the managers" "^ +10.77.0.13:2377" lab exec w1 ctl info

check "a service of 6" create steady 6
eventually 30 "6 tasks run" engines_run steady 6
refuses "--wait needs a drain" "add --availability drain" ctl node update --wait w1
says "drain w1" "Node w1 is empty" ctl node update --availability drain --wait --wait-timeout 120s w1
check "it is empty" none_on steady w1 6
eventually 30 "6 containers run" engines_run steady 6
check "pause w2" ctl node update --availability pause w2
before=$(containers w2)
check "scale up" ctl service scale --detach steady=9
eventually 30 "9 tasks run" engines_run steady 9
same "none of the new ones on w2" "$before" "$(containers w2)"
check "activate both" ctl node update --availability active w1
check "activate both" ctl node update --availability active w2
check "a global service" ctl service create --detach --name everywhere --mode global --stop-grace-period 2s busybox sh -c "$TALK"
eventually 30 "runs once on each node" engines_run everywhere 5
check "label a node" ctl node update --label-add zone=a w1
says "the label is kept" "zone" ctl node inspect w1

x=$(printf '%0100000d' 0) # with three of them the log does not fit one message
check "a long history" ctl service create --detach --name long --replicas 0 --env "A=$x" --env "B=$x" --env "C=$x" busybox
check "promote w1" ctl node promote w1
eventually 20 "it is a manager" node_is w1 "Ready Reachable"
answers() { lab exec "$1" timeout 5 ctl node ls -q; }
eventually 10 "it answers" answers w1
check "somebody keeps m2's key" lab exec m2 cp -r /var/lib/skep/identity "$stolen/m2"
rules() { lab exec w2 timeout 60 ctl --host "$1" --identity "$stolen/m2" "${@:2}"; }
check "which is a manager's" rules 10.77.0.11 node ls -q
check "demote m2" ctl node demote m2
not_manager() { nodes | grep -qx "$1 Ready *"; }
eventually 20 "it is a worker" not_manager m2
silent() { ! lab exec "$1" timeout 5 ctl node ls && lab exec "$1" timeout 5 ctl node ls 2>&1 | grep 'not a swarm manager. Worker'; }
eventually 20 "it does not answer for the cluster any more" silent m2
for to in 10.77.0.11 10.77.0.13; do
    refuses "its old key rules nothing at $to" "does not allow" rules $to node ls
    refuses "nor gets it the cluster's secrets" "does not allow" rules $to cluster backup --stale "$stolen/backup"
done
eventually 20 "its tasks run on" engines_run everywhere 5
check "its agent stops" lab stop m2 agentd
check "promote it again" ctl node promote m2
eventually 30 "it hears of it without an agent" node_is m2 "[A-Z][a-z]* Reachable"
check "start the agent" lab start m2 agentd
check "the cluster settles" lab settle
old=$(leader)
check "demote the leader $old" ctl node demote "$old"
asked_often() { for _ in {1..15}; do lab exec "$old" timeout 5 ctl node ls 2>&1; done; }
says_not "it does not call for a new cluster" force-new-cluster grep -E 'HOSTNAME|Error|force-new-cluster' <(asked_often)
eventually 20 "another one leads" has_leader
eventually 20 "it is a worker" not_manager "$old"
eventually 20 "it does not answer for the cluster any more" silent "$old"

# leads HOST: demotes one leader after another until that manager leads.
leads() {
    local now
    now=$(leader)
    [ "$now" = "$1" ] || { [ -z "$now" ] || ctl node demote "$now"; false; }
}
votes() { node_is "$1" "Ready Reachable" || node_is "$1" "Ready Leader"; }

# A manager that joins replays the log from its start. There it finds the leader m2 under its first Raft id.
eventually 20 "m2 is a manager" ctl node promote m2
eventually 20 "and votes" votes m2
eventually 60 "m2 leads" leads m2
for m in m1 m3 w1; do
    eventually 20 "promote $m" ctl node promote $m
done
for m in m1 m3 w1; do
    eventually 20 "$m is a manager again" votes $m
done

# Here it finds the leader w1 as the worker that it was.
eventually 60 "w1 leads" leads w1
for m in m1 m2 m3; do
    eventually 20 "promote $m" ctl node promote $m # asks a member that has just been taken out, perhaps
    eventually 20 "it answers" answers $m
done
check "the cluster settles" lab settle

# A manager that started without its identity, which comes back under it.
dir=/var/lib/skep/identity old=$(ctl node inspect -f '{{.ID}}' m3)
check "m3 has lost its identity" lab stop m3 managerd
check "and starts" lab exec m3 mv $dir $dir.away
check "without it" lab start m3 managerd
refuses "it says so" "its identity is gone" lab exec m3 ctl node ls
says "the folder is put back, and it leaves at once" "left the swarm" lab exec m3 sh -c "mv $dir.away $dir && ctl swarm leave --force"
# It could hardly tell anybody.
its_place_is_gone() { ctl node demote "$old"; ctl node rm --force "$old"; lacks "$old" ctl node ls -q; }
eventually 20 "its place is taken away" its_place_is_gone
check "it joins again" lab exec m3 ctl swarm join --token "$(ctl swarm join-token -q manager)" 10.77.0.11
eventually 30 "and is a manager again" answers m3
check "the cluster settles" lab settle

# A container of somebody's own stays.
on_w2() { lab exec w2 docker -H unix:///run/skep/docker.sock "$@"; }
check "an attachable network" ctl network create --attachable back
check "Docker's API on w2" start_api w2
check "a container of its own" on_w2 run -d --name own --network back busybox sleep 600
check "a network that stays" ctl network create --attachable front
check "and one in it" on_w2 run -d --name kept --network front busybox sleep 600
check "w2 leaves" lab exec w2 ctl swarm leave
eventually 60 "it is seen as down" node_is w2 Down
says "on purpose" "left the swarm" ctl node inspect w2
check "its own container is in the network no more" ctl network rm back
# The agent follows the leave a moment later, when its tasks have stopped. Until then a restart still gets the network.
eventually 30 "it loses its interface" fails_with "can't find device" on_w2 exec own ip addr show eth0
says "but runs on" "^true" on_w2 inspect -f '{{.State.Running}}' own
refuses "and does not start again" "this host is in no swarm" on_w2 restart -t 0 own
check "it goes" on_w2 rm -f own
eventually 30 "its containers are gone or elsewhere" engines_run steady 9
eventually 20 "a manager gives its token" ctl swarm join-token -q manager # one may still end its former part
token=$(ctl swarm join-token -q manager)
refuses "it cannot listen at another's address" "listen-addr: 10.99.9.9 is not an address of this host" \
    lab exec w2 ctl swarm join --token "$token" --listen-addr 10.99.9.9 10.77.0.11
same "nobody came" 5 "$(ctl node ls -q | wc -l)"
token=$(ctl swarm join-token -q worker)
check "it joins again" lab exec w2 ctl swarm join --token "$token" --advertise-addr 10.77.0.102 10.77.0.11:2377
eventually 20 "it is ready" node_is w2 Ready
same "its former entry has made way" 5 "$(ctl node ls -q | wc -l)"
eventually 30 "and runs its part" engines_run everywhere 5
connected() { on_w2 exec kept ip addr show eth0; }
eventually 30 "its own container is in its network again" connected
check "it goes" on_w2 rm -f kept

says "w2 is part of the swarm" "Swarm: active" lab exec w2 ctl info
check "remove it while it runs" ctl node rm --force w2
idle() { no_output lab docker "$1" ps -q; }
eventually 20 "what it ran is stopped, since it runs elsewhere now" idle w2
check "remove the services" ctl service rm steady everywhere long
eventually 30 "no container is left" no_containers
says_so() { lab exec w2 ctl info | grep "was removed from the cluster. Run 'ctl swarm leave'"; }
eventually 10 "it knows that it was removed" says_so
check "it leaves" lab exec w2 ctl swarm leave
check "down" lab down
check "nothing is left" lab leftovers
finish
