#!/bin/bash
# Two projects build the same `image`, and each keeps its own build. A push or a build by hand reaches both.
# lab: -m 1 -w 0 --registry
# seconds: 90
. "$(dirname "$0")/lib/test.sh"
dir=/run/project-builds
image=10.77.0.250:5000/app:1

in_dir() { lab exec m1 env -C $dir "$@"; }
# shellcheck disable=SC2016 # the inner shell expands it
put() { in_dir sh -c 'cat >"$1"' sh "$1"; }
compose() { in_dir timeout 240 ctl compose -p "$@"; }
source_is() { printf 'FROM busybox\nRUN echo %s >/version\n' "$1" | put Dockerfile; }
builds() { source_is "$2" && check "$1 builds $2" compose "$1" build; }
up_and_read() { compose "$1" up -d && compose "$1" exec app cat /version; }
# gets WHY PROJECT VERSION: a plain `up` leaves the project at that version.
gets() { says "$1" "^$3\$" up_and_read "$2"; }

lab exec m1 mkdir -p $dir
put compose.yaml <<<"services: {app: {image: '$image', build: ., command: sleep 10000, stop_signal: KILL, network_mode: none}}"

builds try one
gets "a project that has never built takes another's build" shop one
builds try two
gets "and its next one" shop two

builds shop two
builds try three
gets "the identical build counts as its own" shop two
check "down" compose shop down
builds try four
builds try five
check "a prune" ctl image prune -f
gets "its build outlasts down, further builds and a prune" shop two
gets "the other project has its own" try five
says "run uses it" '^two' compose shop run --rm -T app cat /version

builds shop six
check "the other project pushes to a registry, which moves the name on the engine" compose try push
gets "that changes nothing" shop six
builds try seven
check "push" compose shop push
check "the engine forgets the name" lab docker m1 rmi $image
says "the registry has got the project's own build" '^six' lab docker m1 run --rm --network none $image cat /version
check "the engine forgets it again" lab docker m1 rmi $image

builds try earlier
earlier=$(lab docker m1 image inspect -f '{{.Id}}' $image)
builds try eight
check "the name stays on the earlier build, as if another node had built since" lab docker m1 tag "$earlier" $image
check "the other project goes" compose try down
check "with its images" ctl image prune -f --all
gets "the name that its build left on the engine is not taken" shop six

builds try nine
says "up says that it passes over the engine's image" "^Warning: .*$image.*up --build.*ctl image push" compose shop up -d
check "down" compose shop down
check "a stack of that name" in_dir ctl stack deploy --detach=false -c compose.yaml shop
says "has the project's build" '^six' ctl exec shop_app.1 cat /version
check "it goes" ctl stack rm --detach=false shop

says_not "up --build passes over nothing" "image push" compose shop up -d --build

source_is by-hand
check "an image is pushed by hand" eval "in_dir docker build -q -t $image . && in_dir ctl image push $image"
builds try ten
gets "it reaches the project, although the other has built since" shop by-hand
source_is on-engine
check "an image is built on the engine" in_dir docker build -q -t $image .
gets "it reaches the project too" shop on-engine
finish
