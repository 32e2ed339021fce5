#!/bin/bash
# Containers that people run in attachable networks: through Docker's API, on any host, with names both ways;
# gone without a trace.
# lab: -m 3 -w 2
# seconds: 70
. "$(dirname "$0")/lib/test.sh"

dk() { lab exec m1 docker -H unix:///run/skep/docker.sock "$@"; }
dk_port() { dk run -d --name all -P --expose 80 --network back busybox sleep 600 && dk port all && dk rm -f all; }
from_web() { in_task web w2 "$@"; }
check "Docker's API on m1" start_api m1
check "an attachable network" ctl network create --attachable back
check "one that is not" ctl network create closed
check "a service in it" web web 1 --network back --constraint node.hostname==w2

# ---- docker run -------------------------------------------------------------------------------------
says "docker run finds the service" "1 packets received" dk run --rm --network back busybox ping -c1 web
says "and its tasks, before its process starts" "^Address.*10\." dk run --rm --network back busybox nslookup tasks.web
says "also at 127.0.0.11" "^Address.*10\." dk run --rm --network back busybox nslookup -type=a web 127.0.0.11
check "a container that stays" dk run -d --name look --network back --network-alias eyes --restart always busybox sleep 3600
eventually 10 "the service's tasks find it by its name" from_web ping -c1 -w1 look
says "by its alias" "1 packets received" from_web ping -c1 eyes
says "docker shows its network and its own command" "^back 10\..* sleep" dk inspect look \
    -f '{{range $n, $e := .NetworkSettings.Networks}}{{$n}} {{$e.IPAddress}}{{end}} {{.Path}}'
check "one with a port of its host" dk run -d --name page --network back -p 8088:80 busybox sh -c 'echo hello >/tmp/index.html; exec httpd -f -h /tmp'
page() { lab exec w1 curl -s -m 2 http://10.77.0.11:8088/ | grep -qx hello; }
eventually 10 "which other hosts reach" page
refuses "a second one does not start" "8088 is already allocated" dk run --rm --network back -p 8088:80 busybox true
no_program() { dk run --rm -d --network back busybox nosuch; [ $? -eq 127 ]; }
check "nor one whose program is not there, with docker's status" no_program
says "all ports that it exposes are open with -P" "^80/tcp -> " dk_port
says "docker shows who is in the network" "page" dk network inspect back -f '{{range .Containers}}{{.Name}} {{end}}'
check "that one goes" dk rm -f page
eventually 10 "and leaves its port to others" dk run --rm -p 8088:80 busybox true
check "a second network" ctl network create --attachable front
check "a service there" web shop 1 --network front --constraint node.hostname==w1
check "a container that runs joins it" dk network connect --alias lens front look
in_shop() { in_task shop w1 ping -c1 -w1 lens; }
eventually 10 "and is found there" in_shop
check "it leaves the other" dk network disconnect back look
from_look() { dk exec look ping -c1 -w1 shop; }
eventually 10 "and finds its new neighbours" from_look
lost_back() { fails_with "bad address" from_web ping -c1 -w1 look; }
eventually 10 "the others do not find it any more" lost_back
check "it comes back" dk network connect --alias eyes back look
found_back() { from_web ping -c1 -w1 eyes; }
eventually 10 "and is found again" found_back
check "that service goes" ctl service rm shop
check "and it leaves" dk network disconnect front look
network_gone() { ctl network rm front; }
eventually 10 "with the network" network_gone
refuses "its network stays as long" "in use by" ctl network rm back
refuses "a network that is not attachable" "not manually attachable" dk run --rm --network closed busybox true
refuses "no such network" "network nowhere not found" dk run --rm --network nowhere busybox true
says "one without a network of the cluster is the engine's affair" "^hi$" dk run --rm busybox echo hi

# ---- local networks too ---------------------------------------------------------------------------------------
check "a local network" dk network create local
check "a container there" dk run -d --name near --network local busybox sleep 600
check "joins the cluster's network" dk network connect back near
check "and one of the cluster joins the local one" dk network connect local look
check "the first finds names of both" dk exec near sh -c 'ping -c1 web && ping -c1 look.local'
check "so does the second" dk exec look sh -c 'ping -c1 web && ping -c1 near.local'
says "docker shows both addresses" "^10\..* 172\." dk inspect near -f '{{range .NetworkSettings.Networks}}{{.IPAddress}} {{end}}'
check "the second leaves it" dk network disconnect local look

# ---- ctl run ----------------------------------------------------------------------------------------
run() { lab exec m2 ctl run --rm --network back "$@"; }
says "ctl run has a look from any manager" "1 packets received" run busybox ping -c1 look
there() { lab docker w1 ps -aq --filter name=^/there$ | grep -q .; }
lab exec m2 ctl run --network back --node w1 --name there busybox sleep 600 &
eventually 20 "on the node that it is told" there
by_name() { dk exec there ping -c1 look; }
eventually 5 "where any manager finds it by its name" by_name
check "it ends" lab docker w1 kill there
wait $!
same "by its signal" 137 $?
prints_nothing "and leaves nothing" lab docker w1 ps -aq --filter name=^/there$
exits() { echo in | run -i busybox sh -c 'read a; [ $a = in ] && exit 7'; [ $? -eq 7 ]; }
check "with input and exit status" exits
terminal() { lab exec m2 script -qec "stty rows 33 cols 101; ctl run --rm -it --network back busybox sh -c '$AWAIT_SIZE'" /dev/null </dev/null; }
says "a terminal of the same size" "33 101" terminal
# shellcheck disable=SC2016
interrupted() { # when it has begun
    lab exec m2 timeout 60 bash -c 'set -m; out=$(mktemp)
        ctl run --rm --network back busybox ping look >"$out" 2>&1 &
        until grep -q "bytes from" "$out"; do sleep 0.1; done
        kill -INT $! && wait $!; cat "$out"; rm "$out"'
}
says "^C ends what runs there" "packets transmitted" interrupted

# ---- on a worker ----------------------------------------------------------------------------------------
check "Docker's API on w1" start_api w1
on_w1() { lab exec w1 docker -H unix:///run/skep/docker.sock "$@"; }
says "its own endpoint runs one, too" "1 packets received" on_w1 run --rm --network back busybox ping -c1 look
stays() { on_w1 run -d --name stays busybox sleep 600 && on_w1 exec stays echo hi && on_w1 cp stays:/etc/hostname - | tar xO; on_w1 rm -f stays; }
says "with commands, and files" "^hi$" stays

# ---- docker compose -----------------------------------------------------------------------------------
compose() {
    lab exec m1 env DOCKER_HOST=unix:///run/skep/docker.sock docker-compose -p app -f - "$@" <<'APP'
version: "3.8"
services:
  db:
    image: busybox
    command: httpd -f -p 80 -h /tmp
    networks: {back: {aliases: [store]}, own: {}}
  app:
    image: busybox
    command: sh -c "ping -c1 store && ping -c1 web && exec sleep 3600"
    depends_on: [db]
    networks: [back]
networks:
  back: {external: true}
  own: {driver: overlay, attachable: true}
APP
}
check "compose starts an application" compose up -d
both() { compose logs app | grep -c "1 packets received" | grep -qx 2; }
eventually 10 "whose parts find each other, and the service" both
says "it knows that all is up to date" "up-to-date|app-db-1 +Running" compose up -d
check "and takes it down" compose down -t 0

# ---- whatever restarts --------------------------------------------------------------------------------
check "its agent is killed" lab kill m1 agentd
check "and is back" lab start m1 agentd
check "the cluster settles" lab settle
check "the container starts anew" dk restart -t 0 look
found() { from_web ping -c1 -w1 look; }
eventually 10 "it is found again" found
check "the one from the local network starts anew" dk restart -t 0 near
eventually 10 "and is found too" from_web ping -c1 -w1 near
check "it goes, and its network" eval "dk rm -f near && dk network rm local"
check "the other goes" dk rm -f look
eventually 10 "so does its name" lost_back
no_gates() { no_output lab exec m1 ls /var/lib/skep/attached; }
eventually 10 "and what its host had for it" no_gates
check "the service goes" ctl service rm web
gone() { ctl network rm back; }
eventually 10 "the network goes" gone
check "and the other" ctl network rm closed
for host in m1 w1; do lab exec $host sh -c 'kill $(pgrep -f "^ctl api --listen"); rm -f /run/skep/docker*.sock'; done
finish
