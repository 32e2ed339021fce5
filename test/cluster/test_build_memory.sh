#!/bin/bash
# When memory runs out, the kernel ends a build first and a task with data last. A build can also avoid the hosts with data.
# lab: -m 1 -w 1
# seconds: 90
. "$(dirname "$0")/lib/test.sh"
dir=/run/build-memory

in_dir() { lab exec m1 env -C $dir "$@"; }
# shellcheck disable=SC2016 # the inner shell expands it
put() { in_dir sh -c 'cat >"$1"' sh "$1"; }
# holds MEGABYTES: prints a command whose one large process keeps that memory.
holds() { echo "dd if=/dev/zero bs=$1M count=1 | { head -c 1 >/tmp/full; sleep 10000; }"; }
# service NAME COMMAND [OPTION...]
service() {
    ctl service create -d --name "$1" --constraint node.hostname==m1 --restart-condition none --stop-signal KILL "${@:3}" busybox sh -c "$2"
}
inside() { lab docker m1 exec "$(task_on "$1" m1)" "${@:2}"; }
is_whole() { inside "$1" test -s /tmp/full && inside "$1" pidof dd; }
score() { inside "$1" cat /proc/1/oom_score_adj; }
was_killed() { ctl service ps --no-trunc --format '{{.Error}}' "$1" | grep '(137)'; }
build() { in_dir timeout 120 env "DOCKER_BUILDKIT=$1" ctl compose -p app build --progress plain "${@:2}"; }

# All of m1's containers and builds get 512 MiB. Nothing below takes more than 800 MiB, even if this limit fails.
limit_memory() {
    local group
    group=$(basename "${SKEP_LAB_DIR:-/run/skep-lab}")/m1
    if [ -d /sys/fs/cgroup/memory ]; then
        echo 512M >"/sys/fs/cgroup/memory/$group/memory.limit_in_bytes" && echo 0 >"/sys/fs/cgroup/memory/$group/memory.swappiness"
    else # the host's daemons are in its own cgroup too
        echo 512M >"/sys/fs/cgroup/$group/docker/memory.max" && echo 0 >"/sys/fs/cgroup/$group/docker/memory.swap.max"
    fi
}

check "a database" service db "$(holds 300)" --mount type=volume,src=data,dst=/data
check "a service without data" service web "$(holds 1)"
check "one with its own score" service own "$(holds 1)" --oom-score-adj 7
for name in db web own; do eventually 30 "$name has its memory" is_whole $name; done
same "their scores" "0 500 7" "$(score db) $(score web) $(score own)"
check "the host gets little memory" limit_memory || finish

lab exec m1 mkdir -p $dir
put compose.yaml <<<'services: {app: {build: {context: ., network: none}}}'
one_large='dd if=/dev/zero of=/dev/null bs=400M count=1'
# shellcheck disable=SC2016 # the step expands it
many_small='for i in $(seq 100); do { dd if=/dev/zero bs=8M count=1 || touch /killed; } | sleep 1000 & sleep 0.05; [ ! -e /killed ] || exit 137; done'
for buildkit in 1 0; do
    for step in one_large many_small; do
        # The pause gives the agent its turn on a starved machine.
        printf 'FROM busybox\nRUN sleep 2; %s\n' "${!step}" | put Dockerfile
        refuses "DOCKER_BUILDKIT=$buildkit: the build $step is killed" 'code: 137' build $buildkit
        for name in db web; do check "$name has not noticed" is_whole $name; done
    done
done
check "a container like the legacy builder's, but with a name for its image" lab docker m1 run -d --name plain --network none --log-driver none busybox sleep 10000

check "a smaller task without data takes the rest" service greedy "exec $one_large"
eventually 30 "it is killed" was_killed greedy
check "and not the database" is_whole db
says "the other container has kept its score" '^0$' lab docker m1 exec plain cat /proc/1/oom_score_adj

# ---- another host ----
built_on() { lab docker "$1" run --rm --network none app-app cat /version; }
source_is() { printf 'FROM busybox\nRUN echo %s >/version\n' "$1" | put Dockerfile; }
source_is one
check "a build that avoids data" build 1 --avoid-data
says "has run on the other host" '^one' built_on w1
source_is two
check "the next build" build 1
says "stays there" '^two' built_on w1
source_is three
check "with --node" build 1 --avoid-data --node m1
says "that node builds" '^three' built_on m1
check "the other host gets a written folder" ctl service create --name files --constraint node.hostname==w1 --stop-signal KILL \
    --mount type=bind,src=/opt/lasting,dst=/files busybox sleep 10000
says "then the build stays, with a warning" 'no node without data can build, so m1 does' build 1 --avoid-data

# ---- a leak ----
check "the database goes" ctl service rm db
eventually 30 "with its memory" no_output task_on db m1
check "a task with data leaks" service leak 'exec dd if=/dev/zero of=/dev/null bs=800M count=1' --mount type=volume,src=other,dst=/data
eventually 30 "it is killed" was_killed leak
check "and not the small task without data" is_whole web
finish
