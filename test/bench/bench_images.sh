#!/bin/bash
# The time until a new image of MEGABYTES (300) runs on five nodes: by `ctl image push`, and by `docker push` to the lab's
# registry, from which each node pulls for itself. Then the same after a change of one line, with the build. The two ways
# take turns on the same hosts, ROUNDS (1) times. Goal: no slower than the registry, and only the changed layer is sent.
set -u
cd "$(dirname "$0")/../.." || exit 1
export SKEP_LAB_DIR=${SKEP_LAB_DIR:-/run/skep-bench} PATH=$PWD/test/cluster:$PATH
. test/cluster/lib/ask.sh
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
    lab exec m1 sh -ec "mkdir -p $source; cd $source; head -c $((megabytes * 500000)) /dev/urandom | basenc --base16 -w 0 >data
        echo 1 >line; printf 'FROM busybox\nCOPY data /\nCOPY line /\nCMD sleep 100000\n' >Dockerfile"
}
build() { lab exec m1 env DOCKER_BUILDKIT=0 docker build -q -t "$1" $source; }
publish_skep() { lab exec m1 ctl image push "$1"; }
publish_registry() { lab docker m1 push -q "$1"; }
create() {
    lab exec m1 ctl service create -q --wait-timeout 15m --name app --mode global --stop-signal KILL \
        --update-parallelism 0 --update-monitor 1ms "$1"
}
update() { lab exec m1 ctl service update -q --wait-timeout 15m --image "$1" app; }
clean() {
    local host
    ctl service rm app
    until no_containers; do sleep 0.5; done
    for host in "${hosts[@]}"; do
        lab exec "$host" sh -c 'docker container prune -f; docker images --format "{{.Repository}} {{.ID}}" | grep -v "^busybox " |
            cut -d " " -f 2 | xargs -r docker rmi -f' 2>&1
    done
}
now_ms() { echo $((${EPOCHREALTIME/./} / 1000)); }

declare -A image=([skep]=app:1 [registry]=10.77.0.250:5000/app:1) new_ms=([skep]=0 [registry]=0) change_ms=([skep]=0 [registry]=0)
for ((round = 0; round < ${ROUNDS:-1}; round++)); do
    for way in registry skep; do
        { new_source && build "${image[$way]}"; } >/dev/null || die "the build failed"
        began=$(now_ms)
        { "publish_$way" "${image[$way]}" && create "${image[$way]}"; } >/dev/null || die "$way failed"
        new_ms[$way]=$((new_ms[$way] + $(now_ms) - began))
        lab exec m1 sh -c "echo 2 >$source/line"
        began=$(now_ms)
        { build "${image[$way]}" && "publish_$way" "${image[$way]}" && update "${image[$way]}"; } >/dev/null 2>&1 ||
            die "the update by $way failed"
        change_ms[$way]=$((change_ms[$way] + $(now_ms) - began))
        clean >/dev/null
    done
done

# show WHAT SKEP REGISTRY
show() {
    awk -v what="$1" -v a="$2" -v b="$3" -v n="${ROUNDS:-1}" \
        'BEGIN { printf "%s: Skep %.1f s, registry %.1f s, ratio %.2f\n", what, a / n / 1000, b / n / 1000, a / b }'
}
show "a new image of $megabytes MB on five nodes (goal: at most 1)" "${new_ms[skep]}" "${new_ms[registry]}"
show "one changed line, from the build to rolled out" "${change_ms[skep]}" "${change_ms[registry]}"
echo "sent to a node for that line (goal: one layer): $(lab logs w4 agentd | grep image.fetched | tail -n 1 | grep -o 'layers=.*')"
