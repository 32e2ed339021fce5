#!/bin/bash
# --encrypt-networks covers ingress and a project's networks. On a kernel that cannot encrypt, `compose up` says so.
# lab: -m 1 -w 0
# seconds: 120
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/project.sh"
dir=/run/encrypt/site
encryption_of() { ctl network inspect -f '{{.Options.encrypted}}' "$@" | xargs; }

put compose.yaml <<'YAML'
services:
  web: {image: busybox, init: true, command: httpd -f, ports: ["8080:80"]}
YAML
check "a project runs" compose up -d
refuses "its plain network is in the way" "compose down.*site_default" ctl swarm update --encrypt-networks
says_not "so the cluster claims nothing" "Encrypt Networks" ctl info
check "the project is taken down" compose down
check "the setting is accepted" ctl swarm update --encrypt-networks
says "the cluster shows it" "Encrypt Networks: true" ctl info
if [ -n "$(ctl node inspect m1 | jq -r '.. | .Encryption? // empty')" ]; then
    check "the project runs again" compose up -d
else
    # real_machines.sh runs a project on a kernel that encrypts.
    refuses "up says why it cannot" "neither WireGuard nor ESP" compose up -d
    check "a service has only the ingress network" ctl service create -d --no-resolve-image --name alone -p 8081:80 busybox httpd -f
    alone_says_why() { ctl service ps --no-trunc alone | grep "neither WireGuard nor ESP"; }
    eventually 10 "it says why too" alone_says_why
fi
same "both networks are encrypted" "cluster cluster" "$(encryption_of ingress site_default)"
says_not "another up sees no change" "says otherwise|Update|Create" compose up -d --dry-run
check "the cluster is dissolved" ctl swarm leave --force
check "a new one has the setting" ctl swarm init --advertise-addr eth0 --encrypt-networks
same "its ingress network is encrypted" cluster "$(encryption_of ingress)"
finish
