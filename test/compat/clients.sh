#!/bin/bash
# Clients of Docker's API against a real Docker Swarm and against Skep, and what differs (test/compat/clients.py, which gets
# the arguments). Gets those that a machine does not have into build/clients: Debian's, from conda-forge, and from npm.
# Nothing is installed or started; the clients run in the lab. Without micromamba, those from conda-forge are skipped.
. "$(dirname "$0")/../cluster/lib/test.sh"
trap 'lab down 2>/dev/null' EXIT
clients=$(realpath "$here/../../build")/clients

get_debian() { # unpacked only: installed, Prometheus would run
    [ -x "$clients/debian/usr/bin/prometheus" ] && return
    mkdir -p "$clients/debian" && cd "$clients" && apt-get download prometheus ansible python3-jsondiff || return
    for package in ./*.deb; do dpkg -x "$package" debian && rm "$package" || return; done
}
get_conda() { # FOLDER PACKAGE...
    [ -e "$clients/$1" ] || micromamba create -y -q -p "$clients/$1" -c conda-forge "${@:2}"
}
get_npm() {
    "$here/../needs_node.sh" || return
    [ -e "$clients/node/node_modules/dockerode" ] ||
        { mkdir -p "$clients/node" && npm install --prefix "$clients/node" --no-audit --no-fund --ignore-scripts dockerode; }
}

asked=" $* " absent=''
wanted() { # CLIENT...: tells whether one of them will run
    local client
    [[ $asked =~ ^\ *(-v)?\ *$ ]] && return
    for client; do [[ $asked == *" $client"[\ /]* ]] && return; done
    return 1
}
from_conda() { # CLIENT FOLDER PACKAGE...
    wanted "$1" || return 0
    if [ -e "$clients/$2" ] || command -v micromamba >/dev/null; then
        check "${*:3} from conda-forge" get_conda "${@:2}"
    else
        absent+=" $1"
        skip "$1 comes from conda-forge, and micromamba is not installed"
    fi
}

mkdir -p "$clients"
if wanted ansible prometheus outside; then check "Ansible's modules and Prometheus" get_debian; fi
if wanted dockerode; then check "dockerode" get_npm; fi
from_conda docker-new docker docker-cli
from_conda compose compose docker-compose
from_conda traefik traefik traefik
from_conda traefik-2 traefik-2 traefik=2.11
from_conda opentofu opentofu opentofu terraform-provider-docker
check "a cluster" lab up -m 1 -w 1
check "its endpoint" start_api m1
check "a Docker Swarm beside it" lab docker m1 swarm init --advertise-addr 10.77.0.11 --listen-addr 0.0.0.0:2387 --data-path-port 4790
check "w1 joins it" lab docker w1 swarm join --listen-addr 0.0.0.0:2387 \
    --token "$(lab docker m1 swarm join-token -q worker)" 10.77.0.11:2387

# compare HOST WHY ARGS...: by clients.py there.
compare() {
    local host=$1 why=$2 out rc
    out=$(lab exec "$host" env CLIENTS="$clients" SKIPPED="$absent" SWARM_docker="10.77.0.11:2387 ${tokens[0]}" SWARM_skep="10.77.0.11:2377 ${tokens[1]}" \
        "$(realpath "$here/../compat")/clients.py" /run/docker.sock /run/skep/docker.sock "${@:3}")
    rc=$?
    echo "$out"
    report $rc "$why"
}
# Checked without a comparison, because Compose 5 fails at this with engine 20.10 alone.
two_networks() {
    local compose=(lab exec m1 env DOCKER_HOST=unix:///run/skep/docker.sock "$clients/compose/bin/docker-compose" -p two)
    echo '{services: {both: {image: busybox, command: sleep 1000, stop_grace_period: 0s, networks: [front, back]}},
        networks: {front: {}, back: {}}}' | "${compose[@]}" -f - up -d &&
        lab docker m1 inspect -f 'networks: {{len .NetworkSettings.Networks}}' two-both-1 && "${compose[@]}" down
}
if wanted compose && [ -e "$clients/compose" ]; then
    check "ctl compose config prints the models of Compose 5" "$here/../compat/compose_model.py" \
        --ctl "${SKEP_BUILD:-$here/../../build/release}/ctl" --compose "$clients/compose/bin/docker-compose" "$here/../data/compose"
    check "ctl compose knows every command and option of Compose 5" "$here/../compat/compose_options.py" \
        --ctl "${SKEP_BUILD:-$here/../../build/release}/ctl" --compose "$clients/compose/bin/docker-compose"
    says "Compose 5 starts a service in two networks" "^networks: 2$" two_networks
fi
tokens=('' '')
if [[ $* != *outside/* ]]; then
    compare m1 "clients find the same, but for what test/compat/clients/differences.txt lists" "$@"
fi
if [ $# -eq 0 ] || [[ $* == *outside/* ]]; then
    tokens=("$(lab docker m1 swarm join-token -q worker)" "$(ctl swarm join-token -q worker)")
    check "w1 leaves the Docker Swarm" lab docker w1 swarm leave
    check "and Skep's cluster" lab exec w1 ctl swarm leave
    check "its endpoint" start_api w1
    compare m1 "Ansible's modules remove what has left alike" outside/remove
    compare w1 "they join and leave" outside/join
    check "m1 leaves the Docker Swarm" lab docker m1 swarm leave --force
    check "and Skep's cluster" lab exec m1 ctl swarm leave --force
    compare m1 "they make a swarm, and end it" outside/init
fi
finish
