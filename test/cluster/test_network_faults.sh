#!/bin/bash
# Networks under faults: what is removed by hand comes back, what dies leaves names and balancers.
# lab: own
# seconds: 360
# failover: yes
. "$(dirname "$0")/lib/test.sh"
trap 'lab down' EXIT
check "a lab" lab up -m 1 -w 3

check "a network" ctl network create back
check "web on the workers" web web 6 --network back --publish 8080:80 --constraint node.role==worker
check "a client task" ctl service create -q --wait-timeout 120s --name shell --network back --constraint node.hostname==m1 --stop-grace-period 1s busybox sleep 3600
ask() { in_task shell m1 sh -c "for i in \$(seq $1); do /bin/wget -q -T 2 -O - http://web/ || echo failed; done" | sort | uniq -c; }
all_answer() { slots "$1" < <(ask 24) && slots "$1" < <(fetch client 10.77.0.11:8080 24); }
eventually 10 "all six answer" all_answer 6

# ---- by hand ----------------------------------------------------------------------------------------
in_router() { lab exec "$1" nsenter --net="/run/skep/netns/$(ctl network inspect --format '{{.Id}}' back)" "${@:2}"; }
for what in "nft flush ruleset in the router|in_router m1 nft flush ruleset" \
    "nft flush ruleset on the host|lab exec m1 nft flush ruleset" \
    "the forwarding entries|in_router m1 sh -c 'bridge fdb show dev vxlan0 | while read -r mac rest; do bridge fdb del \$mac dev vxlan0 self; done'" \
    "the routes|in_router m1 ip route flush proto 77" \
    "the VXLAN device|in_router m1 ip link del vxlan0"; do
    check "remove ${what%%|*}" eval "${what#*|}"
    eventually 10 "it is healed, all six answer" all_answer 6
done
eventually 10 "nothing differs in the end" ctl net check
# Healing takes a moment: whoever asks sees a difference only while somebody makes it again and again.
broken() {
    local i
    lab exec w1 touch /run/flushing
    in_router w1 sh -c 'while [ -e /run/flushing ]; do ip route flush proto 77; done' &
    for ((i = 0; i < 20; i++)); do
        ctl net check || break
    done
    lab exec w1 rm /run/flushing
    wait $!
}
says "a difference is told" "missing|unexpected|differs" broken
eventually 10 "and mended" ctl net check

# ---- the operator's firewall ------------------------------------------------------------------------
# The client may neither reach w1's ports nor be reached by its tasks; everybody else may.
firewall() {
    lab exec w1 sh -ec 'iptables -N DOCKER-USER 2>/dev/null || iptables -F DOCKER-USER
        iptables -A DOCKER-USER -i eth0 -s 10.77.0.200 -j DROP
        iptables -A DOCKER-USER -d 10.77.0.200 -j DROP
        iptables -A DOCKER-USER -j RETURN'
}
decided() {
    slots 1 < <(fetch m1 10.77.0.101:8080 1) && ! slots 1 < <(fetch client 10.77.0.101:8080 1) &&
        in_task web w1 ping -c 1 -W 2 10.77.0.11 && ! in_task web w1 ping -c 1 -W 1 10.77.0.200
}
check "rules in DOCKER-USER" firewall
check "they decide who reaches w1, and whom its tasks reach" decided
check "w1's agentd starts anew" eval "lab stop w1 agentd && lab start w1 agentd"
eventually 20 "nothing differs" ctl net check
check "they decide" decided
check "the rules are flushed and loaded again" eval "lab exec w1 iptables -F && firewall"
eventually 10 "they decide" decided
check "as at a boot: rules, then the engine, then the agent" eval "lab stop w1 agentd && lab stop w1 dockerd &&
    lab exec w1 nft flush ruleset && firewall && lab start w1 dockerd && lab start w1 agentd"
eventually 60 "web runs again" engines_run web 6
# An engine that took long to stop has lost its tasks to other hosts.
check "some of it on w1" eval "in_task web w1 true || ctl service update -q --force --update-parallelism 0 --update-monitor 1s web"
eventually 20 "they decide" decided
check "no rules" lab exec w1 iptables -F DOCKER-USER
client_reaches() { slots 1 < <(fetch client 10.77.0.101:8080 1); }
eventually 10 "everybody reaches w1" client_reaches

# Rules of another kind, which ours cannot undo.
check "iptables-legacy forwards nothing" lab exec w1 iptables-legacy -P FORWARD DROP
refuses "a check tells it, and the cure" "iptables-legacy drops.*-A FORWARD -i sk\+ -j ACCEPT" ctl net check
degraded() { ctl node inspect --pretty w1 | grep -q "Degraded.*iptables-legacy"; }
eventually 40 "so does the node" degraded
check "the cure" lab exec w1 sh -ec 'for way in -i -o; do iptables-legacy -A FORWARD $way sk+ -j ACCEPT; done'
check "the client reaches w1" client_reaches
well() { lacks "Degraded.*iptables-legacy" ctl node inspect --pretty w1 && ctl net check; }
eventually 40 "all is well" well

# ---- daemons and hosts ------------------------------------------------------------------------------
times_down() { lab logs m1 managerd | grep -c 'node\.down .*host=w1 '; }
before=$(containers $(engines)) downs=$(times_down)
check "kill agentd of w1" lab kill w1 agentd
# The balancers leave a node that has fallen silent: all six answer before, and the others' four then.
nobody_fails() { lacks failed ask 24 && lacks failed fetch client 10.77.0.11:8080 24; }
eventually 10 "nobody's request fails" nobody_fails
check "start it" lab start w1 agentd
eventually 30 "w1 is ready" node_is w1 Ready
# On a busy machine the requests above outlast the heartbeats. Then w1 is declared down, and its tasks must move.
kept=$(engines)
[ "$(times_down)" -eq "$downs" ] || kept=$(engines_but w1)
# shellcheck disable=SC2086 # a list of hosts
prints_nothing "no container was restarted on ${kept//$'\n'/ }" lost "$before" $kept
eventually 10 "all six answer" all_answer 6
eventually 10 "nothing differs" ctl net check

id=$(task_on web w2)
check "kill a task" lab docker w2 kill "$id"
eventually 30 "six run again" engines_run web 6
eventually 10 "all six answer, none fails" all_answer 6

check "the power of w3 goes" lab kill w3
eventually 60 "w3 is seen as down" node_is w3 Down
eventually 30 "six run elsewhere" none_on web w3 6
eventually 10 "all six answer, none fails" all_answer 6
check "w3 boots" lab start w3
eventually 30 "w3 is ready" node_is w3 Ready
w3_answers() { slots 6 < <(fetch client 10.77.0.103:8080 24); }
eventually 10 "w3 answers for the published port" w3_answers

check "the manager restarts" lab kill m1 managerd
eventually 10 "tasks answer without it" all_answer 6
check "start it" lab start m1 managerd
eventually 30 "it answers" ctl node ls -q
eventually 20 "all six answer" all_answer 6
eventually 20 "nothing differs" ctl net check
finish
