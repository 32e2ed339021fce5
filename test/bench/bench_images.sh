#!/bin/bash
# The time until a new image of MEGABYTES (300) runs on five nodes: by `ctl image push`, and by `docker push` to the lab's
# registry, from which each node pulls for itself. Then the same after a change of one line, with the build. Then that
# change, and no change, as a Compose project: by `ctl compose up -d --build`, and by a build, a push and `up -d --pull always`.
# The two ways take turns on the same hosts: once with the new image, and ROUNDS (5) times in the other cases; medians.
# Goal: a new image is no slower than through the registry, and a changed line takes 0.8 of that time and sends one layer.
set -u
cd "$(dirname "$0")/../.." || exit 1
export SKEP_LAB_DIR=${SKEP_LAB_DIR:-/run/skep-bench} PATH=$PWD/test/cluster:$PATH
. test/cluster/lib/ask.sh
. test/bench/medians.sh
die() { echo "bench_images: $*" >&2 && exit 1; }
megabytes=${MEGABYTES:-300} hosts=(m1 w1 w2 w3 w4) source=/var/lib/docker/bench
trap 'lab down' EXIT
lab up -m 1 -w 4 --registry || exit 1
for host in "${hosts[@]}"; do
    lab exec "$host" sh -c 'echo "share-images cluster" >>/etc/skep/agentd.conf' && lab stop "$host" agentd &&
        lab start "$host" agentd || exit 1
done
for _ in {1..100}; do all_ready 5 && break; sleep 0.3; done

# Random text, which compresses to about half as the files of real images do.
new_source() {
    lab exec m1 sh -ec "mkdir -p $source/$1; cd $source/$1; head -c $((megabytes * 500000)) /dev/urandom | basenc --base16 -w 0 >data
        echo 0 >line; printf 'FROM busybox\nCOPY data /\nCOPY line /\nCMD sleep 100000\n' >Dockerfile"
}
# new_project WAY KEY: the same source as a Compose project, whose service has that key.
new_project() {
    lab exec m1 sh -c "cat >$source/$1/compose.yaml" <<EOF
name: shop-$1
services:
  app:
    $2
    stop_signal: SIGKILL
    deploy: {mode: global, update_config: {parallelism: 0, monitor: 1ms}}
EOF
}
# Each way has its own source, image and service. These functions take the way's name.
declare -A image=([skep]=app:1 [registry]=10.77.0.250:5000/app:1) ms=()
shop=10.77.0.250:5000/shop:1
build() { lab exec m1 env DOCKER_BUILDKIT=0 docker build -q -t "${image[$1]}" "$source/$1"; }
push() {
    if [ "$1" = skep ]; then lab exec m1 ctl image push "${image[$1]}"; else lab docker m1 push -q "${image[$1]}"; fi
}
create() {
    lab exec m1 ctl service create -q --wait-timeout 15m --name "$1" --mode global --stop-signal KILL \
        --update-parallelism 0 --update-monitor 1ms "${image[$1]}"
}
update() { lab exec m1 ctl service update -q --wait-timeout 15m --image "${image[$1]}" "$1"; }
# `ctl` builds with the first client that has BuildKit, and so does the other way.
for docker in $(type -ap docker); do
    DOCKER_BUILDKIT=1 "$docker" build --help 2>/dev/null | grep -q -e --secret && break
done
up() {
    local option=--build
    if [ "$1" = registry ]; then
        lab exec m1 sh -c "DOCKER_BUILDKIT=1 $docker build -q -t $shop $source/$1 && $docker push -q $shop" || return
        option=--pull=always
    fi
    lab exec m1 ctl compose -f "$source/$1/compose.yaml" up -d "$option"
}

# timed ROW WAY STEP...: adds the time of each step, and of all together, to the lists in ms.
timed() {
    local step began step_began output
    began=$(now_ms)
    for step in "${@:3}"; do
        step_began=$(now_ms)
        output=$("$step" "$2" 2>&1) || die "$step by $2 failed: $output"
        ms[$1.$step.$2]+=" $(($(now_ms) - step_began))"
    done
    ms[$1.$2]+=" $(($(now_ms) - began))"
}
show() { show_medians "$2" "${ms[$1.skep]}" "${ms[$1.registry]}"; } # ROW WHAT
# rounds ROW CHANGES STEP...: CHANGES is true or false.
rounds() {
    local round way
    for ((round = 1; round <= ${ROUNDS:-5}; round++)); do
        for way in registry skep; do
            ! $2 || lab exec m1 sh -c "echo $1 $round >$source/$way/line"
            timed "$1" $way "${@:3}"
        done
    done
}

for way in registry skep; do
    new_source $way || die "no source"
    timed first $way build
    timed new $way push create
done
show new "a new image of $megabytes MB on five nodes: Skep, a registry (goal: ratio <= 1)"
rounds line true build push update
show line "one changed line, from the build to rolled out: Skep, a registry (goal: ratio <= 0.8)"
for step in build push update; do show "line.$step" "  the $step"; done
echo "sent to a node for that line (goal: one layer): $(lab logs w4 agentd | grep image.fetched | tail -n 1 | grep -o 'layers=.*')"

new_project skep 'build: .' || die "no project"
new_project registry "image: $shop" || die "no project"
for way in registry skep; do timed start $way up; done
rounds changed true up
show changed "one changed line by compose up -d --build: Skep, a registry (goal: ratio <= 0.8)"
rounds unchanged false up
show unchanged "the same command without a change: Skep, a registry"
