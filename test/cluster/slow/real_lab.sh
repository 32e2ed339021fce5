#!/bin/bash
# A lab of virtual machines takes the lab's commands, reaches nothing else, and loses in a power cut what was not flushed.
# lab: -m 1 -w 1 --acme
# vm: yes
# seconds: 600
. "$(dirname "$0")/../lib/test.sh"
shared=$(mktemp -d -p /tmp)
trap 'rm -rf "$shared"' EXIT

state() { lab ps | awk -v host="$1" '$1 == host { print $4, $5, $6, $7 }'; }
reach() { lab exec "$1" timeout 5 bash -c "echo >/dev/tcp/$2/22" || { echo unreachable && false; }; }
size_on_w1() { lab exec w1 stat -c %s "$1"; }

says "w1 has Debian's kernel" 'Debian' lab exec w1 uname -v
same "and its own name" w1 "$(lab exec w1 hostname)"
same "arguments arrive as they are" "a  b|\$c|'" "$(lab exec w1 printf '%s|%s|%s' 'a  b' "\$c" "'")"
check "it shares /tmp" lab exec w1 touch "$shared/file"
check "with this machine" test -e "$shared/file"
refuses "it cannot change the checkout" "Read-only" lab exec w1 touch "$here/file"
same "it has one way out, to the lab's switch" "default via 10.77.0.1 dev eth0" "$(lab exec w1 ip route show default | xargs)"
check "it trusts the lab's certificate authority" lab exec w1 curl -fsS https://10.77.0.251:14000/dir
says "a daemon has its log" 'session\.open' lab logs w1 agentd
says "the page opens on this machine" . curl -fsSL -m 60 --noproxy '*' -b '' "$(lab ui m1)"

check "cut a link" lab partition m1 w1
refuses "nothing passes" unreachable reach w1 m1
check "heal" lab heal
eventually 10 "all is well again" reach w1 m1
check "pause an engine" lab pause w1 dockerd
same "only that is paused" "up paused running running" "$(state w1)"
check "resume it" lab resume w1 dockerd
check "kill it" lab kill w1 dockerd
check "start it" lab start w1 dockerd
check "kill a daemon" lab kill w1 agentd
check "stop another" lab stop w1 managerd
same "their units do not restart them" "up running dead dead" "$(state w1)"
refuses "twice is refused" "does not run" lab kill w1 agentd
check "start both" lab start w1
check "an agent with failure points" lab failpoints w1
check "holds its work" lab hold image.fetch w1

check "write two files, and flush one" lab exec w1 sh -c 'echo text >/opt/unflushed && echo text >/opt/flushed && sync /opt/flushed'
check "power cut" lab kill w1
same "the host is down" "down dead dead dead" "$(state w1)"
check "boot" lab start w1
same "the flushed file is whole" 5 "$(size_on_w1 /opt/flushed)"
same "the other one is empty" 0 "$(size_on_w1 /opt/unflushed)"
check "the host rejoins" lab settle

check "a task on w1" ctl service create -q --no-resolve-image --name talk --constraint node.hostname==w1 \
    --mount type=bind,src="$shared",dst=/shared busybox sh -c 'trap "touch /shared/stopped; exit" TERM; sleep 3600 & wait'
says "the lab lists its container" '^w1 talk\.1' lab containers
check "the host shuts down" lab stop w1
check "after its task has stopped in order" test -e "$shared/stopped"

check "pause a host" lab pause m1
same "all of it is paused" "paused paused paused paused" "$(state m1)"
check "resume it" lab resume m1
check "a new cluster" lab replace 1 0
same "has one node" "m1 Ready Leader" "$(nodes)"
check "down" lab down
check "nothing is left" lab leftovers
finish
