#!/bin/bash
# Docker's clients at `ctl api`, on the leader of three managers: what 20 progress loops cost it, `docker service ls`
# with 1 000 services beside Docker's own swarm on the same host, and `docker cp` and `ctl cp` of 100 MB from and to another
# host beside its engine alone, after a check of their checksums.
# The last two take turns, ROUNDS (20) times; medians.
# The arguments name the parts to run: progress, cp and ls. The default is all of them.
set -u
cd "$(dirname "$0")/../.." || exit 1
rounds=${ROUNDS:-20} seconds=${SECONDS_EACH:-15}
PATH=$PWD/test/cluster:$PATH
export SKEP_LAB_DIR=${SKEP_LAB_DIR:-/run/skep-bench}
. test/cluster/lib/ask.sh
. test/bench/medians.sh
trap 'lab down' EXIT
lab up -m 3 -w 1 || exit 1

die() { echo "bench_api: $*" >&2 && exit 1; }
skep=unix:///run/skep/docker.sock engine=unix:///run/docker.sock
on() { lab exec "$1" docker -H "${@:2}"; } # HOST SOCKET ARGS...
at=$(leader)
start_api "$at" || die "no endpoint"
on "$at" $skep service create -q --no-resolve-image --name web --constraint node.hostname==w1 busybox sleep 100000 \
    >/dev/null || die "no service"

# Processor time of the leader's managerd in ms.
used() {
    # shellcheck disable=SC2016
    lab exec "$at" sh -c 'awk -v hz="$(getconf CLK_TCK)" "{ print (\$14 + \$15) * 1000 / hz }" "/proc/$(pidof managerd)/stat"'
}
part_progress() {
    before=$(used)
    sleep "$seconds"
    idle=$(used)
    rate=$(lab exec "$at" python3 "$PWD/test/bench/progress.py" /run/skep/docker.sock web 20 "$seconds")
    after=$(used)
    awk -v a="$before" -v b="$idle" -v c="$after" -v s="$seconds" -v r="$rate" 'BEGIN {
        printf "20 progress loops, %.0f requests/s: the leader has %.1f %% of a core (goal < 5), idle %.1f %%\n",
            r, (c - b) / s / 10, (b - a) / s / 10 }'
}

# in_turns NAME COMMAND_A COMMAND_B: medians in ms, and their ratio.
in_turns() {
    local i a b c first=() second=()
    for ((i = 0; i < rounds; i++)); do
        { a=$(now_ms) && $2 >/dev/null && b=$(now_ms) && $3 >/dev/null && c=$(now_ms); } || die "$1"
        first+=($((b - a))) second+=($((c - b)))
    done
    show_medians "$1" "${first[*]}" "${second[*]}"
}

out_api() { on "$at" $skep cp "$container:/big" -; }
out_ctl() { lab exec "$at" ctl cp web.1:/big -; }
out_engine() { on w1 $engine cp "$container:/big" -; }
in_api() { on "$at" $skep cp - "$container:/in" <"$archive"; }
in_ctl() { lab exec "$at" ctl cp - web.1:/in <"$archive"; }
in_engine() { on w1 $engine cp - "$container:/in" <"$archive"; }
first_api() { out_api 2>/dev/null | head -c 1; }
first_engine() { out_engine 2>/dev/null | head -c 1; }
read_slowly() { for _ in {1..10}; do head -c 9000000 && sleep 0.2; done && cat; }
in_container() { lab docker w1 exec "$container" sh -c "$1"; }
check_copies() {
    local way sum
    sum=$(in_container 'sha256sum </big')
    for way in api ctl; do
        [ "$("out_$way" | tar -xO | sha256sum)" = "$sum" ] || die "out_$way: the copy differs"
        [ "$("out_$way" | read_slowly | tar -xO | sha256sum)" = "$sum" ] || die "out_$way: a slow reader's copy differs"
        "in_$way" && [ "$(in_container 'sha256sum </in/big && rm /in/big')" = "$sum" ] && continue
        die "in_$way: the copy differs"
    done
}
stalls() { lab exec "$at" ctl metrics | sed -n 's/^skep_loop_stalls_total //p'; }
part_cp() {
    local goal="its engine alone (goal: ratio <= 2)" archive=$SKEP_LAB_DIR/data/big.tar
    container=$(lab docker w1 ps -q --no-trunc --filter label=com.docker.swarm.service.name=web)
    { in_container 'mkdir /in && head -c 100000000 /dev/urandom >/big' && out_engine >"$archive"; } || die "no file"
    check_copies
    before=$(stalls)
    in_turns "docker cp of 100 MB through Skep from another host, $goal" out_api out_engine
    in_turns "ctl cp from there, $goal" out_ctl out_engine
    in_turns "docker cp through Skep to there, $goal" in_api in_engine
    in_turns "ctl cp to there, $goal" in_ctl in_engine
    in_turns "the first byte of docker cp through Skep, of its engine alone" first_api first_engine
    echo "meanwhile the leader's loop was late by more than 50 ms $(($(stalls) - before)) times (goal: 0)"
}

fill() { # SOCKET: by 8 at a time
    lab exec "$at" sh -c "seq 1000 | xargs -P 8 -I % curl -sf -o /dev/null --unix-socket ${1#unix://} \
        -H 'Content-Type: application/json' http://docker/v1.41/services/create -d '{\"Name\":\"service-%\",
        \"Labels\":{\"a\":\"b\"},\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"busybox:latest\",\"Env\":[\"A=B\"]},
        \"Placement\":{\"Constraints\":[\"node.labels.none==here\"]}},\"Mode\":{\"Replicated\":{\"Replicas\":1}}}'"
}
ls_skep() { on "$at" $skep service ls; }
ls_engine() { on "$at" $engine service ls; }
part_ls() {
    on "$at" $engine swarm init --listen-addr 127.0.0.1:2399 --advertise-addr 127.0.0.1:2399 --data-path-port 4790 >/dev/null ||
        die "no swarm of Docker's"
    { fill $skep && fill $engine; } || die "no 1 000 services"
    in_turns "docker service ls with 1 000 services: Skep, Docker's own (goal: ratio <= 1)" ls_skep ls_engine
}

[ $# -gt 0 ] || set -- progress cp ls
for part; do "part_$part" || exit 1; done
