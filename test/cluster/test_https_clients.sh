#!/bin/bash
# Routes as users write them: docs/how-to/https.md, options, projects, stack files and Docker's client.
# lab: own
# seconds: 30
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/page.sh"
printed=$(mktemp)
trap 'rm -f "$printed"; lab down 2>/dev/null' EXIT
check "a lab starts" lab up -m 1 -w 0 --acme || finish

run() { lab exec "$1" bash -ec "mkdir -p /run/site; cd /run/site; $2"; }
prepare() { lab "$@"; }
docker_api() { lab exec m1 timeout 60 docker -H unix:///run/skep/docker.sock "$@"; }
https_of() { ctl service inspect "$1" | jq -c '.[0].Spec.HTTPS'; }
update() { ctl service update -d "$@"; }

for name in one two; do lab acme dns "$name.example.com" m1; done
follow how-to/https.md || finish
says "a one-off command runs beside the routed service" hello run m1 "ctl compose run --rm -T web echo hello"
check "a changed password is deployed" run m1 "echo admin:$(printf %q "$(openssl passwd -5 other)") >users.txt; ctl compose up -d"
eventually 20 "and works" run m1 "curl -fsS -u admin:other https://shop.example.com"
check "the project is removed" run m1 "ctl compose down -t 0"
says "its certificate stays" "^shop.example.com unused" ctl route ls --format '{{.Route}} {{.State}}'

# ---- options ----

check "Docker's API starts" start_api m1
check "a service gets routes" ctl service create -d --no-resolve-image --name plain --replicas 0 --https A.example.com:80/api \
    --https b.example.com:80 --https-allow 10.0.0.0/8 --volume-failover-after 7m busybox
says "a plan shows a new route" '\+ https: c.example.com:80' update --dry-run --https-add c.example.com:80 plain
check "an update changes a port and removes a route" update --https-add a.example.com/api:81 --https-rm b.example.com plain
refuses "a mistyped removal is refused" "does not have 10.0.0.0/9" update --https-allow-rm 10.0.0.0/9 plain
check "Docker's client updates the service" docker_api service update -d --env-add A=1 plain
same "which keeps its routes" '{"Routes":["a.example.com/api:81"],"Allow":["10.0.0.0/8"]}' "$(https_of plain)"
says "and Skep's other settings" VolumeFailoverAfter ctl service inspect --format '{{json .Spec}}' plain
says "inspect --pretty shows them" 'Routes:.*a.example.com/api:81' ctl service inspect --pretty plain
check "a setting of the cluster changes" ctl swarm update --https-trusted-proxy 192.0.2.0/24
check "Docker's client updates the cluster" docker_api swarm update --task-history-limit 4
says "which keeps the setting" "Trusted Proxy: 192.0.2.0/24" ctl info

# ---- labels ----

for client in ctl docker_api; do
    check "$client sets a label" "$client" service create -d --no-resolve-image --name "$client" --replicas 0 \
        --label io.skep.https=label.example.com:80 busybox
    same "which makes a route" '{"Routes":["label.example.com:80"]}' "$(https_of "$client")"
    refuses "an option cannot contradict it" "the label io.skep.https sets" update --https-add x.example.com:80 "$client"
    refuses "a container's label is refused" "deploy.labels" "$client" service update -d --container-label-add io.skep.https=x "$client"
    check "$client removes the label" "$client" service update -d --label-rm io.skep.https "$client"
    same "and the route with it" null "$(https_of "$client")"
done

# ---- moves and refusals in a file ----

# deploy NAME_OF_A NAME_OF_B COMMAND...
deploy() {
    "${@:3}" <<EOF
version: '3.8'
services:
  a: &server
    image: busybox
    command: httpd -f
    stop_grace_period: 0s
    deploy: {update_config: {failure_action: rollback}}
    x-skep: {https: "$1.example.com:80"}
  b: {<<: *server, x-skep: {https: "$2.example.com:80"}}
EOF
}
stack=(stack deploy --resolve-image never -c - pair)
up=(compose -p pair -f - up -d)
check "a stack has two routes" deploy one two ctl "${stack[@]}"
# A name has no route for a moment while it moves, which would fail an order that is under way.
is_issued() { lab logs m1 managerd | grep "certificate.issued name=$1"; }
for name in one two; do eventually 60 "$name gets its certificate" is_issued "$name.example.com"; done
check "it swaps them" deploy two one ctl "${stack[@]}"
check "it rolls back" ctl stack rollback -d pair
same "to the former routes" '{"Routes":["one.example.com:80"]}' "$(https_of pair_a)"
check "it swaps them again" deploy two one ctl "${stack[@]}"
check "Docker's client deploys it without reading x-skep" deploy two one docker_api "${stack[@]}"
same "and the routes stay" '{"Routes":["two.example.com:80"]}' "$(https_of pair_a)"
says "compose up swaps them back" "^b: https://two.example.com$" deploy one two ctl "${up[@]}"
refuses "a name of another service is refused" "plain" deploy two a ctl "${up[@]}"
same "before anything has changed" '{"Routes":["two.example.com:80"]}' "$(https_of pair_b)"

# This comes last, because the kernel may be unable to encrypt.
check "all routes are removed" ctl service rm plain pair_a pair_b
eventually 30 "their tasks have ended" no_output lab exec m1 docker ps -aq
follow reference/security.md
finish
