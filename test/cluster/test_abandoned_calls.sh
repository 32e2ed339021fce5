#!/bin/bash
# A call to an engine whose client has given up leaves nothing at the manager or the agent, whichever message was lost.
# lab: -m 1 -w 1
# seconds: 150
# shellcheck disable=SC2317,SC2016 # the conditions are called by name, and the hosts expand their commands
. "$(dirname "$0")/lib/test.sh"

control=/run/skep/control.sock
asks() { lab exec m1 curl -s -m 30 --unix-socket /run/skep/docker.sock "http://d$1"; }
works() { asks "$container/top" | grep "sleep 3600"; }
figure() { ctl metrics | awk -v f="$1" '$1 == f { print $2 }'; }
is() { figure "$1" | tee /dev/stderr | grep -x "$2"; }

check "a quiet task on w1" ctl service create -q --no-resolve-image --name quiet --constraint node.hostname==w1 busybox sleep 3600
container=/containers/$(lab docker w1 ps -q --filter name=quiet.1)
with_few_descriptors() (ulimit -Sn 128 && "$@")
check "Docker's API on m1" with_few_descriptors start_api m1
says "it raises a limit that is too low to watch its clients" '^Max open files +[0-9]{4}' \
    lab exec m1 sh -c 'cat "/proc/$(pgrep -f "^ctl api --listen")/limits"'

# The server opens a call on a connection of its pool. It reads and closes it on another, which the first call makes.
says "the pool has a connection" '"Hostname"' asks /nodes
check "the manager takes no further one, as with a full backlog" lab exec m1 mv $control $control.away
says "a call fails" '"message"' asks "$container/top"
check "the manager takes connections again" lab exec m1 mv $control.away $control
check "it has opened the call" is skep_exchanges_total 1
eventually 10 "and nothing is left of it" is skep_exchanges 0

eventually 10 "the next call works" works
opened=$(figure skep_exchanges_total)
check "the manager stalls" lab pause m1 managerd
says "the server gives a call up" "No answer from managerd" asks "$container/top"
check "the manager goes on" lab resume m1 managerd
eventually 10 "it opens the call too late" is skep_exchanges_total $((opened + 1))
eventually 10 "and nothing is left of it" is skep_exchanges 0
check "the cluster settles" lab settle

agent_sockets() { lab exec w1 ss -Hxp | grep -c '"agentd"'; }
sockets_are() { test "$(agent_sockets)" "$@"; }
for call in "GET logs?follow=1&stdout=1" "POST wait"; do
    threshold=$(($(agent_sockets) + 10))
    lab exec m1 sh -c 'for _ in $(seq 20); do curl -s -X "$1" --unix-socket /run/skep/docker.sock "$2" & echo $!; done >/run/clients; wait' \
        - "${call% *}" "http://d$container/${call#* }" >/dev/null 2>&1 &
    eventually 10 "20 clients wait for $call" is skep_exchanges 20
    eventually 10 "the agent has called its engine" sockets_are -gt $threshold
    check "the clients give up" lab exec m1 sh -c 'xargs kill </run/clients'
    wait $!
    eventually 10 "and the agent ends their calls" sockets_are -lt $threshold
done
finish
