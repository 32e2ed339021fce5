#!/bin/bash
# After all hosts have lost power, each gets its own tasks back, in whatever order the hosts and their engines start.
# lab: -m 1 -w 1
# seconds: 60
# failover: yes
# gate: power cuts
. "$(dirname "$0")/lib/test.sh"

# An engine does not start with a broken configuration, so after the next boot it is certainly later than the agent.
hold_engine() { lab exec "$1" sh -ec 'cd /etc/docker; mv daemon.json good.json; echo broken >daemon.json'; }
start_engine() { lab exec "$1" mv /etc/docker/good.json /etc/docker/daemon.json && lab start "$1" dockerd; }
awaits_engine() { ctl node inspect --format '{{.Description.Degraded}}' "$1" | grep engine; }
wanted() { ctl service ps -q -f desired-state=running web; }
# replaced COUNT: so many tasks have been replaced since $before, and all four run.
replaced() { [ "$(wanted | grep -cvxF "$before")" = "$1" ] && tasks_run web 4; }
once_replaced() { lacks "$once" ctl service ps -q -f desired-state=running once_app && tasks_run once_app 1; }
spread() { running web | sort | uniq -c | xargs; }

# The leader then waits two minutes for hosts, which is enough on a busy machine too.
check "a longer heartbeat period" ctl swarm update --dispatcher-heartbeat 10s
check "a service" create web 4 || finish
eventually 60 "its tasks run" tasks_run web 4 || finish
same "each host has two" '2 m1 2 w1' "$(spread)" || finish
check "a project on m1 whose restart condition is none" lab exec m1 sh -ec 'mkdir /run/once; cd /run/once
    echo "services: {app: {image: busybox, command: sleep 9999, network_mode: none}}" >compose.yaml
    ctl compose up -d --pull never --node m1' || finish

echo "  ---- the worker is late, and its engine is later still"
before=$(wanted)
check "w1's engine is held" hold_engine w1
check "all hosts lose power" lab kill m1 w1
check "m1 boots" lab start m1
eventually 60 "it restarts its own tasks" replaced 2
eventually 60 "the leader misses w1" node_is w1 Disconnected
refuses "w1 boots without its engine" 'dockerd on w1 does not serve' lab start w1
eventually 30 "its agent connects" awaits_engine w1
check "its engine starts" start_engine w1
eventually 60 "its tasks are replaced" replaced 4
same "each host has two again" '2 m1 2 w1' "$(spread)" || finish
eventually 60 "the project runs" tasks_run once_app 1

echo "  ---- the manager is late, and its engine is later still"
before=$(wanted)
once=$(ctl service ps -q -f desired-state=running once_app)
check "m1's engine is held" hold_engine m1
check "all hosts lose power" lab kill m1 w1
check "w1 boots" lab start w1
refuses "m1 boots without its engine" 'dockerd on m1 does not serve' lab start m1
eventually 30 "its agent connects" awaits_engine m1
eventually 60 "w1 restarts its own tasks" replaced 2
check "m1's agent stops" lab stop m1 agentd
check "and starts again" lab start m1 agentd
check "m1's engine starts" start_engine m1
eventually 60 "the project's task is replaced" once_replaced
eventually 60 "its tasks are replaced" replaced 4
same "each host has two again" '2 m1 2 w1' "$(spread)"
finish
