#!/bin/bash
# The only manager answers nothing for a while. Its agents keep their sessions, and catch up afterwards.
# lab: -m 1 -w 1
# seconds: 30
. "$(dirname "$0")/lib/test.sh"

sessions() { lab logs w1 agentd | grep -c ' session\.open '; }

check "a service of 2" create steady 2
eventually 30 "2 tasks run" engines_run steady 2
before=$(sessions)
check "pause the manager" lab pause m1 managerd
sleep 17 # longer than other connections may be silent
check "wake it" lab resume m1 managerd
check "remove the service" ctl service rm steady
eventually 30 "no container is left" no_containers
same "the worker has kept its session" "$before" "$(sessions)"
finish
