#!/bin/bash
# All managers are lost but a backup, and then two of them come back with what they knew: together they are a majority of
# what was. There is one cluster all the same, the restored one.
# lab: own
# seconds: 200
. "$(dirname "$0")/lib/test.sh"
trap 'lab down 2>/dev/null' EXIT

check "a cluster" lab up -m 3 -w 2 --dedicated-managers
check "a service of 4" create steady 4
eventually 30 "4 tasks run" engines_run steady 4
check "save it" lab exec m1 ctl cluster backup /run/backup
before=$(containers w1 w2)
for m in m1 m2 m3; do check "$m is lost" lab kill $m managerd; done
check "one with its disk" lab exec m1 sh -c 'rm -rf /var/lib/skep/*'
says "restore" "restored" lab exec m1 managerd restore /run/backup --advertise 10.77.0.11:2377
check "it starts" lab start m1 managerd
m1() { lab exec m1 timeout 60 ctl "$@"; }
leads() { m1 node ls | grep -q "m1 .*Leader"; }
eventually 20 "it leads" leads

back() { lab start m2 managerd & lab start m3 managerd & wait; }
check "the others come back" back
is_worker() { fails_with "not a swarm manager" lab exec "$1" timeout 5 ctl node ls && lab exec "$1" test ! -e /var/lib/skep/raft/member; }
eventually 40 "m2 is a worker" is_worker m2
eventually 40 "m3 is a worker" is_worker m3
workers_ready() { [ "$(m1 node ls --format '{{.Hostname}} {{.Status}}' | grep -c '^w[12] Ready')" -eq 2 ]; }
eventually 60 "the workers have found m1" workers_ready
prints_nothing "no container was touched" lost "$before" w1 w2

check "promote both again" m1 node promote m2 m3
reachable() { [ "$(m1 node ls --format '{{.ManagerStatus}}' | grep -c Reachable)" -eq 2 ]; }
eventually 40 "both are managers of this cluster" reachable
check "a secret" lab exec m2 sh -c 'echo x | ctl secret create s -'
says "is seen everywhere" "^s$" m1 secret ls --format '{{.Name}}'
check "m1 goes" lab kill m1 managerd
eventually 30 "the others go on" lab exec m2 timeout 5 ctl service scale --detach steady=5
eventually 60 "5 tasks run" engines_run steady 5
finish
