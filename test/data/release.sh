#!/bin/bash
# Keeps what this version writes, for all later ones to open (test_released.sh, test_levels.c). Run it from the root of
# the built tree when a version is released that has a new feature level or a new format:  test/data/release.sh v3
# It takes a lab with one host, whose cluster gets a bit of everything and certificates for 10 years.
set -eu
to=$PWD/test/data/$1
PATH=$PWD/test/cluster:$PATH
export SKEP_LAB_DIR=${SKEP_LAB_DIR:-/run/skep-release}
. test/cluster/lib/ask.sh
. test/cluster/lib/released.sh
services_run() { [ "$(m1 ctl service ps -f desired-state=running --format '{{.CurrentState}}' app every pinned web | grep -c '^Running')" -eq 6 ]; }
wait_for() { until "$@"; do sleep 0.3; done; }

make -s SAN=address,undefined build/asan/unit/test_levels
mkdir -p "$to"
trap 'lab down' EXIT
lab up -m 1 -w 0
m1 ctl swarm leave --force
wait_for m1 ctl swarm init --advertise-addr 10.77.0.11 --cert-expiry 87600h --task-history-limit 3 --snapshot-interval 40
wait_for m1 ctl node update --label-add zone=a --label-add rack=r1 self
m1 ctl network create --driver overlay --subnet 10.91.0.0/24 --label of="$1" back
m1 ctl network create --driver overlay --opt encrypted --attachable safe
printf swordfish-1 | m1 ctl secret create --label of="$1" db-password -
m1 ctl config create --label of="$1" app.conf - <<<'colour = blue'
m1 ctl config create page - <<<"page of $1"
m1 ctl config create --template-driver golang filled - \
    <<<'{{.Service.Name}}.{{.Task.Slot}} {{env "COLOR"}} {{secret "db-password"}}'
service() { m1 ctl service create --detach --no-resolve-image "$@"; }
service --name web --replicas 3 --network back --publish 8080:80 --label team=a --env COLOR=red \
    --config source=page,target=/www/index.html --update-parallelism 2 busybox:latest httpd -f -p 80 -h /www
service --name app --network back --secret db-password --env COLOR=green --config source=app.conf,target=/etc/app.conf \
    --config source=filled,target=/etc/filled busybox:latest sleep 1000000
service --name every --mode global --limit-memory 32M busybox:latest sleep 1000000
service --name pinned --constraint node.labels.zone==a --restart-max-attempts 5 busybox:latest sleep 1000000
service --name once --mode replicated-job busybox:latest true
wait_for services_run
m1 ctl service update -q --no-resolve-image --env-add COLOR=blue web
wait_for services_run

objects >"$to/objects.json"
m1 ctl cluster backup - >"$to/backup"
lab stop m1 managerd
m1 tar czS -C /var/lib/skep . >"$to/data.tar.gz"
LEVELS_WRITE=$to/fields build/asan/unit/test_levels
ls -l "$to"
