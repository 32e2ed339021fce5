#!/bin/bash
# Nodes that were down together keep their tasks, also if one returns later than the other.
# lab: -m 1 -w 1
# seconds: 30
# failover: yes
. "$(dirname "$0")/lib/test.sh"

wanted() { ctl service ps -q -f desired-state=running back | sort; }
unchanged() { [ "$(wanted)" = "$before" ]; }
replacement_starts() { [ "$(lab docker m1 ps -q -f name=back. | wc -l)" = 2 ]; }

ctl swarm update --dispatcher-heartbeat 2s >/dev/null
for host in m1 w1; do lab exec "$host" sh -c 'mkdir /run/back && touch /run/back/open'; done
check "a service runs on both nodes" ctl service create -q --no-resolve-image --name back --replicas 2 --init \
    --mount type=bind,src=/run/back,dst=/gate,ro --health-interval 1s --health-start-period 10m \
    --health-cmd 'test -e /well || cp /gate/open /well' busybox sleep 9999
before=$(wanted)
lab exec m1 rm /run/back/open # No new task becomes healthy there.
for host in m1 w1; do lab stop "$host" agentd; done
eventually 40 "one node is down" node_is m1 'Down Leader'
eventually 40 "so is the other" node_is w1 Down
lab start m1 agentd >/dev/null
eventually 40 "the first one back starts a replacement" replacement_starts
lab start w1 agentd >/dev/null
eventually 30 "the second one returns" node_is w1 Ready
eventually 20 "both have kept their tasks" unchanged
ctl service rm back >/dev/null
ctl swarm update --dispatcher-heartbeat 5s >/dev/null
for host in m1 w1; do lab exec "$host" rm -r /run/back; done
finish
