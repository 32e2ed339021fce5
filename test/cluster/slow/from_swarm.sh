#!/bin/bash
# docs/how-to/from-swarm.md is true: a stack and a service move from a real Docker Swarm to Skep, with their data.
# lab: own
# seconds: 30
# shellcheck disable=SC2317 # page.sh calls run and prepare
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/page.sh"
printed=$(mktemp)
trap 'rm -f "$printed"; lab down 2>/dev/null' EXIT

# The lab has other addresses than the page, and no registry.
run() {
    local command=${2//10.0.0./10.77.0.}
    lab exec "$1" env -C /run timeout 120 bash -o pipefail -c "${command/stack deploy/stack deploy --resolve-image never}"
}
shop_has_started() { [ "$(lab exec client curl -sf -m 3 http://10.77.0.101:8080/starts | grep -c password)" -eq "$1" ]; }
prepare() {
    case $1 in
    ready) eventually 30 "both nodes are Ready" all_ready 2 ;;
    shop-answers) eventually 30 "the stack has its secret, and the data of its first start" shop_has_started 2 ;;
    *) false ;;
    esac
}

check "two hosts" lab up -m 1 -w 1 || finish
for host in w1 m1; do check "$host is in no cluster" run "$host" 'ctl swarm leave --force'; done
check "a Docker Swarm" run m1 'docker swarm init --advertise-addr 10.0.0.11'
check "w1 joins it" run w1 "docker swarm join --token $(run m1 'docker swarm join-token -q worker') 10.0.0.11:2377"
run m1 'cat >shop.yml' <<'END'
version: "3.8"
services:
  front:
    image: busybox:latest
    command: sh -c 'cat /run/secrets/db-password >>/data/starts && exec httpd -f -h /data'
    stop_grace_period: 1s
    ports: [{mode: host, published: 8080, target: 80}]
    networks: [proxy]
    configs: [app.conf]
    secrets: [db-password]
    volumes: ["data:/data"]
    deploy: {placement: {constraints: [node.labels.disk==ssd]}}
networks: {proxy: {external: true}}
configs: {app.conf: {external: true}}
secrets: {db-password: {external: true}}
volumes: {data: {}}
END
check "it has a stack and a service" run m1 'set -e
    echo password >db-password
    docker secret create db-password db-password
    echo setting | docker config create app.conf -
    docker network create -d overlay proxy
    docker node update --label-add disk=ssd w1
    docker stack deploy -c shop.yml shop
    docker service create -d --no-resolve-image --name web --stop-grace-period 1s busybox:latest sleep 3600'
eventually 30 "the stack answers" shop_has_started 1 || finish
follow how-to/from-swarm.md || finish
eventually 30 "the stack answers without Swarm" shop_has_started 2
eventually 30 "the service runs" engines_run web 1
finish
