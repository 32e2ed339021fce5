#!/bin/bash
# `ctl compose` changes a service's image only when it is told to: after `pull`, after `build`, or with --build. A failed
# build changes nothing, a failed update is rolled back, and an image of the local engine reaches other hosts. A name
# stands for what was last built, tagged, loaded or pulled.
# lab: -m 1 -w 1 --registry
# seconds: 600
. "$(dirname "$0")/../lib/test.sh"
dir=/run/compose-images remote=10.77.0.250:5000/remote:1

in_project() { lab exec m1 env -C $dir "$@"; }
compose() { in_project timeout 240 ctl compose "$@"; }
# shellcheck disable=SC2016 # the inner shell expands it
put() { in_project sh -c 'cat >"$1"' sh "$1"; }
version() { compose exec "$1" cat /version; }
has_version() { [ "$(version "$1")" = "$2" ]; }
# make_image NAME VERSION
make_image() { printf 'FROM busybox\nRUN echo %s >/version\n' "$2" | lab docker m1 build -q -t "$1" -; }
# publish VERSION [NAME]: as a CI system would, so m1's engine does not keep the name.
publish() { make_image "${2:-$remote}" "$1" && lab docker m1 push "${2:-$remote}" && lab docker m1 rmi "${2:-$remote}"; }
# deploys WHY VERSION ARGS...: `up` leaves the service app at that version.
deploys() { check "up ${*:3}" compose up -d "${@:3}" && same "$1" "$2" "$(version app)"; }
# project KEYS: starts afresh with one service.
project() {
    check "down" compose down
    put compose.yaml <<<"services: {app: {command: sleep 10000, stop_signal: KILL, network_mode: none, $1}}"
}
source_is() { printf 'FROM busybox\nRUN echo %s >/version\n' "$1" | put Dockerfile; }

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

# ---- a rebuilt local image ----
project 'image: only-here, pull_policy: never'
check "a rebuild" make_image only-here 2
deploys "it takes effect after down" 2
check "another" make_image only-here 3
same "run takes it" 3 "$(compose run -q app cat /version </dev/null)"
deploys "so does up" 3
says_not "and only once" 'Pushing|Updating' compose up -d

project 'image: everywhere, pull_policy: never'
check "an image that all nodes have" eval 'make_image everywhere 1 && lab docker m1 save everywhere | lab docker w1 load'
says_not "is not pushed" Pushing compose up -d
check "w1 makes an image that will be older" eval "printf 'FROM busybox\nRUN echo old >/version' | lab docker w1 build -q -t everywhere -"
check "a rebuild" make_image everywhere 2
deploys "it takes effect" 2
check "the older image is loaded" eval 'lab docker w1 save everywhere | lab docker m1 load'
deploys "that takes effect too" old

project "image: '$remote'"
deploys "the registry's image runs" 3
check "a local build of that name, and its push" eval "make_image $remote 4 && lab docker m1 push $remote"
deploys "it takes effect" 4
check "one without a push" make_image $remote 5
deploys "it takes effect" 5

# ---- image together with build ----
both=10.77.0.250:5000/both:1
project "image: '$both', build: {context: ., tags: ['$both-too'], extra_hosts: ['db=10.77.0.9'], ulimits: {nofile: 999}}"
printf 'FROM busybox\nRUN grep db /etc/hosts && echo built >/version\n' | put Dockerfile
says "pull only warns of an image that can be built" Warning compose pull
deploys "up builds what the registry lacks" built
check "CI publishes a version" publish ci-1 $both
check "pull" compose pull
deploys "it replaces the build" ci-1
check "down" compose down
deploys "also after down" ci-1
check "build" compose build
deploys "an unchanged build replaces the pull" built
deploys "and --pull always the build" ci-1 --pull always
source_is pushed
check "build and push" eval 'compose build && compose push'
same "the registry has the further tag" pushed "$(lab docker w1 run --rm --network none "$both-too" cat /version 2>/dev/null)"
check "down --rmi all" compose down --rmi all
says_not "the cluster's image is gone" both ctl image ls
says "those of other projects stay" everywhere ctl image ls
in_project rm Dockerfile
deploys "without the source, up pulls" pushed

project "image: '$both', pull_policy: '\${POLICY:-daily}'"
deploys "a daily pull" pushed
check "a new version" publish ci-2 $both
deploys "is not due again" pushed
put .env <<<POLICY=every_1s
deploys "until its period has passed" ci-2

# ---- a build that uses another service's image; this needs buildx and Docker Engine 23 ----
project 'build: {context: ., additional_contexts: {base: "service:app"}}'
refuses "a cycle of contexts" 'needs its own image' compose build
if lab docker m1 buildx version >/dev/null 2>&1; then
    project 'build: {dockerfile_inline: FROM base, additional_contexts: {base: "service:base"}}}, base: {build: ., scale: 0'
    source_is base-1
    deploys "the other service is built first" base-1 app
    source_is base-2
    deploys "and again with --build" base-2 --build app
fi

current_holders() { lab ctl image ls --format '{{.Name}} {{.Current}} {{.Nodes}}' | awk '/-app:latest yes/ { print $3 }'; }
project 'build: ., deploy: {placement: {constraints: [node.hostname == m1]}}}, bad: {image: busybox, pull_policy: never, command: "false"'
source_is alone-1
check "a build" compose build
same "two nodes hold its image" m1,w1 "$(current_holders)"
source_is alone-2
refuses "an up fails for another service" 'bad cannot start' compose up -d --build
same "two nodes hold that image too" m1,w1 "$(current_holders)"

check "down" compose down
check "prune" ctl image prune --all --force
lab exec m1 rm -r $dir
finish
