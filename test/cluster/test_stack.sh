#!/bin/bash
# A stack from its Compose file: made, found by name, changed only where the file changed, and removed.
# lab: -m 1 -w 1
# seconds: 90
# gate: stacks
. "$(dirname "$0")/lib/test.sh"

put() { lab exec m1 sh -c "mkdir -p /run/shop && cat >/run/shop/$1"; }
stack() { lab exec m1 timeout 60 ctl stack "$@"; }
deploy() { stack deploy --resolve-image never -c /run/shop/shop.yml "$@"; }
with() { lab exec m1 env "$1" timeout 60 ctl stack deploy --resolve-image never -c /run/shop/shop.yml shop; }
versions() { ctl service inspect --format '{{.Spec.Name}} {{.Version.Index}}' shop_web shop_api; }

put key <<<"sesame"
put site.conf <<<"color = blue"
put shop.yml <<'YAML'
version: "3.8"
x-common: &common
  image: busybox:latest
  stop_grace_period: 1s
services:
  web:
    <<: *common
    command: sleep 3600
    ports: ["8098:80"]
    networks: [front]
    deploy: {replicas: "${REPLICAS:-2}"}
  api:
    <<: *common
    command: sh -c 'until nslookup web; do sleep 1; done; cat /run/secrets/key /etc/site.conf; echo $$SIZE; sleep 3600'
    environment: {SIZE: large}
    networks: [front]
    secrets: [key]
    configs: [{source: site, target: /etc/site.conf}]
networks:
  front: {attachable: true}
secrets:
  key: {file: ./key}
configs:
  site: {file: ./site.conf}
YAML
put bad.yml <<<'services: {web: {image: busybox, replicas: 2}}'

refuses "a key that is none, with its line" "bad.yml:1: services.web: unknown key \"replicas\"" \
    stack deploy -c /run/shop/bad.yml shop
made=$(deploy shop)
same "made in this order" "network shop_front secret shop_key config shop_site service shop_web service shop_api" \
    "$(sed -n 's/^Creating //p' <<<"$made" | xargs)"
heard() { ctl service logs --raw shop_api | tr '\n' ' ' | grep 'sesame color = blue large'; }
eventually 30 "the services find each other, and their files" heard
says "listed" "^shop +2$" stack ls
served() { stack services shop | grep -E 'shop_web .* 2/2 .*\*:8098->80/tcp'; }
eventually 30 "its services" served
same "its tasks" "shop_api.1 shop_web.1 shop_web.2" "$(stack ps --format '{{.Name}}' shop | xargs)"
into_full() { lab exec m1 sh -c 'timeout 60 ctl "$@" >/dev/full' - "$@"; }
refuses "logs that cannot be written" "cannot write the output" into_full service logs shop_api
refuses "an answer that cannot be written" "standard output" into_full service update -q shop_web

before=$(versions)
says "the same file again" "Unchanged service shop_api" deploy shop
same "changes nothing" "$before" "$(versions)"
says "another number" "Updating service shop_web" with REPLICAS=3
same "changes one service" "$(grep api <<<"$before")" "$(versions | grep api)"
says "waits when asked to" "Service .* converged" deploy --detach=false shop
ended_by() { lab exec m1 timeout --preserve-status -s "$@" ctl service update --force shop_web; }
ended_by TERM 2 >/dev/null 2>&1
same "a wait that is ended says so" 143 $?
says "nohup keeps it waiting" "Service .* converged" ended_by HUP 2 nohup
put site.conf <<<"color = red"
says "a changed file is the next version" "Updating config shop_site \(version 2\)" deploy shop
# The network exists already, so the next deployment is a single write, which is not checked in advance.
put idle.yml <<<'services: {idle: {image: "busybox:latest", deploy: {replicas: 0}}}'
check "another stack" stack deploy --resolve-image never -c /run/shop/idle.yml taken
put taken.yml <<<'services: {web: {image: "busybox:latest", ports: ["8098:80"]}}'
same "what was done is said before what failed" "Creating service taken_web" \
    "$(stack deploy --resolve-image never -c /run/shop/taken.yml taken 2>&1 | sed -n 1p)"
check "that stack goes" stack rm taken
put shop.yml <<<'services: {web: {image: "busybox:latest", command: sleep 3600, stop_grace_period: 1s}}'
says "what the file lacks is pruned" "Removing service shop_api" deploy --prune shop
put missing.yml <<<'{services: {a: {image: box, networks: [n], secrets: [x, y]}}, networks: {n: {external: true}},
    secrets: {x: {external: true}, y: {external: true}}}'
missing() { stack deploy -c /run/shop/missing.yml missing 2>&1 | grep -c "could not be found"; }
same "all that is missing is named at once" 3 "$(missing)"
put unused.yml <<<'secrets: {unused: {external: true}}'
says "an external secret that no service uses may be missing" "Unchanged service shop_web" \
    deploy -c /run/shop/unused.yml shop

same "removed in this order" "service secret config network network" \
    "$(stack rm -d=false shop | sed -nE 's/^Removing ([a-z]+) shop_.*/\1/p' | xargs)"
prints_nothing "nothing is left" eval 'ctl service ls -q && ctl secret ls -q && ctl config ls -q &&
    ctl network ls -q -f label=com.docker.stack.namespace'
says "nothing to remove" "Nothing found in stack: shop" stack rm shop
refuses "nothing to show" "nothing found in stack: shop" stack ps shop
finish
