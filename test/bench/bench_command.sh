#!/bin/bash
# The time from a command to the container's process, for one container and for 30. The engine alone, Skep, Docker's
# swarm and Nomad take turns on one engine; the result is the median of ROUNDS (20) rounds, a quarter as many for 30.
# Nomad takes part if it is on the PATH. Goal: Skep within 1.1 of the engine alone.
# shellcheck disable=SC2317 # the start_ and stop_ functions are called by name
set -u
cd "$(dirname "$0")/../.." || exit 1
die() { echo "bench_command: $*" >&2 && exit 1; }

if [ "${1:-}" != --inside ]; then
    export SKEP_LAB_DIR=${SKEP_LAB_DIR:-/run/skep-bench}
    trap 'test/cluster/lab down' EXIT
    test/cluster/lab up -m 1 -w 0 || exit 1
    test/cluster/lab exec m1 "$PWD/test/bench/bench_command.sh" --inside "${ROUNDS:-20}" "$(command -v nomad)"
    exit
fi

rounds=$2 nomad=$3 dir=/run/bench
# Each container's process writes a line into this pipe as its first act.
program='echo >/bench/started; exec sleep 100000'
mkdir -p $dir/shared && mkfifo $dir/shared/started && exec 3<>$dir/shared/started || exit 1
docker tag busybox box:1 || exit 1 # Nomad pulls an image with the tag "latest" every time

# The engine gets four requests at a time, which is as fast as it goes.
start_engine() { seq "$1" | xargs -P 4 -I % docker run -d --label bench -v $dir/shared:/bench box:1 sh -c "$program"; }
stop_engine() { docker ps -q --filter label=bench | xargs docker rm -f; }
create_service() { # CLIENT REPLICAS
    "$1" service create --detach --no-resolve-image --name "by-$1" --replicas "$2" --stop-signal KILL \
        --mount type=bind,source=$dir/shared,target=/bench box:1 sh -c "$program"
}
start_skep() { create_service ctl "$1"; }
stop_skep() { ctl service rm by-ctl; }
start_swarm() { create_service docker "$1"; }
stop_swarm() { docker service rm by-docker; }
start_nomad() { "$nomad" job run -detach -var "count=$1" $dir/job.hcl; }
stop_nomad() { "$nomad" job stop -purge -detach bench; }

prepare_nomad() {
    local i
    cat >$dir/nomad.hcl <<'HCL'
disable_update_check = true
consul {
  auto_advertise   = false
  server_auto_join = false
  client_auto_join = false
}
client {
  cpu_total_compute = 4000
  options           = { "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault" }
}
plugin "docker" {
  config {
    volumes { enabled = true }
    gc { image = false }
  }
}
HCL
    cat >$dir/job.hcl <<HCL
variable "count" { type = number }
job "bench" {
  group "bench" {
    count = var.count
    task "box" {
      driver      = "docker"
      kill_signal = "SIGKILL"
      config {
        image   = "box:1"
        args    = ["sh", "-c", "$program"]
        volumes = ["$dir/shared:/bench"]
      }
      resources {
        cpu    = 20
        memory = 32
      }
    }
  }
}
HCL
    "$nomad" agent -dev -config $dir/nomad.hcl -data-dir $dir/nomad >$dir/nomad.log 2>&1 &
    for ((i = 0; i < 120; i++)); do
        "$nomad" node status -self 2>/dev/null | grep -q '^Driver Status.*docker' && return
        sleep 0.5
    done
    die "Nomad does not start: $(tail -n 5 $dir/nomad.log)"
}

# measure PEER COUNT: prints the milliseconds until COUNT processes run, and removes the containers.
measure() {
    local begin=${EPOCHREALTIME/./} i client
    "start_$1" "$2" >$dir/output 2>&1 &
    client=$!
    for ((i = 0; i < $2; i++)); do
        read -r -t 120 -u 3 || die "$1 started $i of $2 containers: $(cat $dir/output)"
    done
    echo $(((${EPOCHREALTIME/./} - begin) / 1000))
    wait $client
    "stop_$1" >/dev/null || die "$1 does not remove its containers"
    for ((i = 0; i < 600; i++)); do
        [ -n "$(docker ps -aq)" ] || break
        sleep 0.2
    done
    sleep 1 # the next peer finds an idle host
}

# compare COUNT ROUNDS
compare() {
    local round peer median engine=''
    for ((round = 0; round < $2; round++)); do
        for peer in "${peers[@]}"; do measure "$peer" "$1" >>"$dir/$peer.$1"; done
    done
    for peer in "${peers[@]}"; do
        median=$(sort -n "$dir/$peer.$1" | sed -n "$((($2 + 1) / 2))p")
        engine=${engine:-$median}
        awk -v n="$1" -v peer="$peer" -v ms="$median" -v engine="$engine" \
            'BEGIN { printf "%2d started by %-6s %6d ms, %.2f of the engine alone\n", n, peer, ms, ms / engine }'
    done
}

docker swarm init --listen-addr 127.0.0.1:2399 --advertise-addr 127.0.0.1:2399 --data-path-port 4790 >/dev/null ||
    die "Docker's swarm does not start"
peers=(engine skep swarm)
if [ -n "$nomad" ]; then
    prepare_nomad
    peers+=(nomad)
fi
compare 1 "$rounds"
compare 30 $(((rounds + 3) / 4))
