#!/bin/bash
# A service with `image` and `build` runs what was last built or pulled. A pull policy has its period, and a build can use
# another service's image.
# lab: -m 1 -w 1 --registry
# seconds: 60
. "$(dirname "$0")/lib/test.sh"
dir=/run/compose-images

in_project() { lab exec m1 env -C $dir "$@"; }
compose() { in_project timeout 240 ctl compose "$@"; }
# shellcheck disable=SC2016 # the inner shell expands it
put() { in_project sh -c 'cat >"$1"' sh "$1"; }
version() { compose exec "$1" cat /version; }
# make_image NAME VERSION
make_image() { printf 'FROM busybox\nRUN echo %s >/version\n' "$2" | lab docker m1 build -q -t "$1" -; }
# publish VERSION NAME: as a CI system would, so m1's engine does not keep the name.
publish() { make_image "$2" "$1" && lab docker m1 push "$2" && lab docker m1 rmi "$2"; }
# deploys WHY VERSION ARGS...: `up` leaves the service app at that version.
deploys() { check "up ${*:3}" compose up -d "${@:3}" && same "$1" "$2" "$(version app)"; }
# project KEYS: starts afresh with one service.
project() {
    check "down" compose down
    put compose.yaml <<<"services: {app: {command: sleep 10000, stop_signal: KILL, network_mode: none, $1}}"
}
source_is() { printf 'FROM busybox\nRUN echo %s >/version\n' "$1" | put Dockerfile; }

lab exec m1 mkdir -p $dir
check "an image of no project" eval 'make_image other 1 && lab exec m1 ctl image push other'
put compose.yaml <<<'services: {app: {image: busybox}}'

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
says "other images stay" other ctl image ls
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
finish
