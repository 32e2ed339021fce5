#!/bin/bash
# After a power cut, tasks wait for hosts that boot later than the manager's, but not for ever. `node what-if` foresees the loss of
# a host.
# lab: -m 1 -w 2
# seconds: 400
. "$(dirname "$0")/../lib/test.sh"

count_on() { lab docker "$1" ps -q -f label=com.docker.swarm.service.name=web | wc -l; }
runs() { [ "$(count_on "$1")" = "$2" ]; }
spread() { runs m1 "$1" && runs w1 "$2" && runs w2 "$3"; }
state_is() { [ "$(ctl node inspect --format '{{.Status.State}}' "$1")" = "$2" ]; }
taken_over() { runs m1 3 && runs w1 3; }

check "a service" create web 6 || finish
eventually 90 "each host runs two tasks" spread 2 2 2 || finish

check "all hosts lose power" lab kill m1 w1 w2
check "the manager's host boots" lab start m1
eventually 60 "the leader misses w1" state_is w1 disconnected
eventually 60 "m1 restarts its own tasks" runs m1 2
sleep 10 # by now a host that failed alone would be down
check "and gets no others" runs m1 2
check "the other hosts boot" lab start w1 w2
eventually 90 "each host runs two tasks again" spread 2 2 2

says "what-if foresees that the tasks of w2 move" '2 tasks would move' ctl node what-if w2
says "and that the only manager is needed" 'LOSE their majority' ctl node what-if self w2
same "it has a JSON form" 'true 2' "$(ctl node what-if --format json w2 | jq -r '"\(.Managers.KeepMajority) \(.Services[0].TaskCounts.Replace)"')"
refuses "an unknown node is named" 'w9' ctl node what-if w1 w9
check "nothing has changed" spread 2 2 2

check "all hosts lose power again" lab kill m1 w1 w2
check "only two of them boot" lab start m1 w1
eventually 150 "the wait for w2 ends" state_is w2 down
eventually 60 "the others take its tasks" taken_over
check "w2 boots" lab start w2
check "the service is removed" ctl service rm web
finish
