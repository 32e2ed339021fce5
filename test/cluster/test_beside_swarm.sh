#!/bin/bash
# Skep beside Docker Swarm on the same hosts, as while services move over: other ports, and both work.
# lab: own
# seconds: 120
. "$(dirname "$0")/lib/test.sh"
shown=$(mktemp)
trap 'lab down 2>/dev/null; rm -f "$shown"' EXIT
swarm() { lab docker m1 "$@"; }
answers() { lab exec client curl -sf -m 3 "http://$1/hostname"; }

check "a cluster" lab up -m 1 -w 1
check "that its worker leaves" lab exec w1 ctl swarm leave
check "and its manager" lab exec m1 ctl swarm leave --force

check "a Docker Swarm on both hosts" swarm swarm init --advertise-addr 10.77.0.11
check "w1 joins it" lab docker w1 swarm join --token "$(swarm swarm join-token -q worker)" 10.77.0.11:2377
check "a network there" swarm network create -d overlay old
check "a service there" swarm service create -d --no-resolve-image --name old --mode global --network old \
    --publish mode=host,published=9500,target=80 busybox:latest httpd -f -p 80 -h /etc
eventually 30 "answers on m1" answers 10.77.0.11:9500
eventually 30 "and on w1" answers 10.77.0.101:9500

refuses "the usual port is taken" "port 2377 is in use on this host \(by a Docker Swarm" \
    lab exec m1 ctl swarm init --advertise-addr 10.77.0.11
check "Skep takes others" lab exec m1 ctl swarm init --fast-failover=false --advertise-addr 10.77.0.11 --listen-addr 0.0.0.0:2387 --data-path-port 4790
check "w1 joins it too" lab exec w1 ctl swarm join --token "$(ctl swarm join-token -q worker)" \
    --listen-addr 0.0.0.0:2387 10.77.0.11:2387
eventually 30 "both nodes are ready" all_ready 2
check "a network" ctl network create new
check "a service" ctl service create -q --no-resolve-image --wait-timeout 60s --name new --mode global --network new \
    --publish 9600:80 --stop-grace-period 2s busybox httpd -f -p 80 -h /etc
eventually 10 "answers on m1" answers 10.77.0.11:9600
eventually 10 "and on w1" answers 10.77.0.101:9600
check "the old one still does" answers 10.77.0.101:9500
says "every kernel is as planned" "no differences" ctl network check

# What the Docker Swarm shows of its objects makes the same ones here; the data of secrets it does not show.
check "a config there" swarm config create colour - <<<"blue"
check "a secret" swarm secret create key - <<<"there"
check "a service with both" swarm service create -d --no-resolve-image --name moving --replicas 2 --label team=a --network old \
    --config source=colour,target=/colour --secret key --stop-grace-period 2s busybox:latest sleep 3600
swarm network inspect $(swarm network ls -q) >"$shown"
swarm config inspect colour >>"$shown"
swarm secret inspect key >>"$shown"
swarm service inspect moving >>"$shown"
check "a node with a label" swarm node update --label-add disk=ssd w1
swarm node inspect w1 m1 >>"$shown"
import() { ctl import "$@" - <"$shown"; }
refuses "a dry run tells what is missing" "ctl secret create key FILE" import --dry-run
prints_nothing "and makes nothing" eval 'ctl config ls -q && ctl network ls -q -f name=old'
check "the secret" ctl secret create key - <<<"here"
check "the rest is imported" import
says "once" "service moving is here already" import
says "the node has its label" '^ssd$' ctl node inspect -f '{{.Spec.Labels.disk}}' w1
two_run() { ctl service ls -f name=moving --format '{{.Replicas}}' | grep -x 2/2; }
eventually 30 "its tasks run" two_run
same "with this swarm's secret" "$(printf 'blue\nhere')" "$(ctl exec moving.1 cat /colour /run/secrets/key)"
spec() { jq -cS '.[0].Spec | del(.TaskTemplate.Networks, .TaskTemplate.ContainerSpec.Secrets[].SecretID, .TaskTemplate.ContainerSpec.Configs[].ConfigID)'; }
same "as it was there" "$(swarm service inspect moving | spec)" "$(ctl service inspect moving | spec)"
check "remove it" ctl service rm moving

check "an attachable network there" swarm network create -d overlay --attachable proxy
check "and here" ctl network create --attachable --subnet 10.99.0.0/24 proxy
says "a container of one's own is in this one" "inet 10\.99\.0\." ctl run --rm --network proxy busybox ip addr

check "remove the service" ctl service rm new
check "the Docker Swarm goes" swarm swarm leave --force
finish
