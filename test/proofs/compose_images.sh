#!/bin/bash
# `ctl compose` changes a service's image only when it is told to: after `pull`, after `build`, or with --build. A failed
# build changes nothing, a failed update is rolled back, and an image of the local engine reaches other hosts.
# lab: -m 1 -w 1 --registry
# seconds: 240
. "$(dirname "$0")/../cluster/lib/test.sh"
dir=/run/compose-images remote=10.77.0.250:5000/remote:1

in_project() { lab exec m1 env -C $dir "$@"; }
compose() { in_project timeout 240 ctl compose "$@"; }
# shellcheck disable=SC2016 # the inner shell expands it
put() { in_project sh -c 'cat >"$1"' sh "$1"; }
version() { compose exec "$1" cat /version; }
has_version() { [ "$(version "$1")" = "$2" ]; }
# make_image NAME VERSION
make_image() { printf 'FROM busybox\nRUN echo %s >/version\n' "$2" | lab docker m1 build -q -t "$1" -; }
publish() { make_image $remote "$1" && lab docker m1 push $remote; }

lab exec m1 mkdir -p $dir
printf 'FROM busybox\nRUN echo 1 >/version\n' | put Dockerfile
put compose.yaml <<YAML
x-idle: &idle
  command: [sh, -c, 'test -e /version || { echo no version; exit 1; }; trap exit TERM; sleep 10000 & wait']
  restart: always
  deploy:
    placement: {constraints: [node.hostname == w1]}
    update_config: {order: start-first, failure_action: rollback}
services:
  pulled: {<<: *idle, image: "$remote"}
  built: {<<: *idle, build: .}
  local: {<<: *idle, image: only-here, pull_policy: never}
YAML
check "an image in the registry, and one in m1's engine" eval 'publish 1 && make_image only-here 1' || finish

says "up pushes the image that only this host has" 'Pushing only-here' compose up -d || finish
same "all three run on the other host" "1 1 1" "$(for s in pulled built local; do version $s; done | xargs)"

check "a new version in the registry" publish 2
printf 'FROM busybox\nRUN echo 2 >/version\n' | put Dockerfile
says_not "up alone changes nothing" 'Updating|Building' compose up -d
check "pull" compose pull
check "build" compose build
same "neither changes a service" "1 1" "$(version pulled) $(version built)"
check "up" compose up -d --wait
same "rolls both out" "2 2" "$(version pulled) $(version built)"
check "a third version" publish 3
check "up --pull always" compose up -d --pull always pulled
check "up" compose up -d
same "does not go back to the version of the last pull" 3 "$(version pulled)"

printf 'FROM busybox\nRUN false\n' | put Dockerfile
refuses "a build that fails" 'service built' compose up -d --build
echo 'FROM busybox' | put Dockerfile
refuses "a version that exits is rolled back" 'built cannot start: .*rolled back' compose up -d --wait --build
eventually 30 "the version before it runs again" has_version built 2

check "down" compose down
check "prune" ctl image prune --all --force
lab exec m1 rm -r $dir
finish
