#!/bin/bash
# Builds work with a client that speaks plain HTTP/2, and with an engine that lacks /grpc.
# lab: -m 1 -w 0
# seconds: 60
. "$(dirname "$0")/lib/test.sh"
dir=/run/build-http2
api=/run/skep/docker.sock

in_dir() { lab exec m1 env -C $dir "$@"; }
# shellcheck disable=SC2016 # the inner shell expands it
put() { in_dir sh -c 'cat >"$1"' sh "$1"; }
# The context is many times larger than the engine's window.
new_context() { in_dir sh -c 'head -c 20000000 /dev/urandom >large && sha256sum <large'; }
build() { in_dir timeout 120 ctl compose -p app build --progress plain; }
built_sum() { lab docker m1 run --rm --network none app-app sh -c 'sha256sum </large'; }
# workers SOCKET: calls BuildKit as a gRPC client does.
workers() {
    printf '\0\0\0\0\0' | lab exec m1 curl -sSi -m 30 --noproxy '*' --unix-socket "$1" --http2-prior-knowledge -H 'Content-Type: application/grpc' \
        -H 'TE: trailers' --data-binary @- http://d/moby.buildkit.v1.Control/ListWorkers | tr -cd '[:print:]\n'
    return "${PIPESTATUS[1]}"
}
# The driver `remote` of buildx speaks only plain HTTP/2, and has its session in there too.
remote() { in_dir env BUILDX_CONFIG=$dir/.buildx timeout 120 docker buildx "$@"; }
plain_http2_works() {
    says "$1: a gRPC call" 'linux' workers $api
    if lab docker m1 buildx version >/dev/null 2>&1; then
        local sum
        sum=$(new_context)
        says "$1: buildx builds" "${sum%% *}" remote build --builder plain --progress plain --network none -f Sum .
    else
        skip "$1: buildx builds" "docker has no buildx"
    fi
}

lab exec m1 mkdir -p $dir
put compose.yaml <<<'services: {app: {build: {context: ., network: none}}}'
printf 'FROM busybox\nCOPY large /\n' | put Dockerfile
printf 'FROM busybox\nCOPY large /\nRUN sha256sum /large\n' | put Sum
printf '*\n!large\n' | put .dockerignore
check "the API serves" start_api m1
remote create --name plain --driver remote unix://$api >/dev/null 2>&1

plain_http2_works "an engine with /grpc"
refuses "a read-only socket refuses HTTP/2" 'curl: \(' workers /run/skep/docker-read-only.sock

check "the engine's socket moves" lab exec m1 mv /run/docker.sock /run/older.sock
lab exec m1 sh -c "setsid python3 '$here/engine_30.py' /run/docker.sock /run/older.sock >$dir/filter.log 2>&1 &"
eventually 20 "a filter takes its place" lab docker m1 version
sum=$(new_context)
check "ctl builds without /grpc" build
same "the context has arrived" "$sum" "$(built_sum)"
plain_http2_works "an engine without /grpc"
says "the filter has refused /grpc" '^refused /grpc' in_dir cat filter.log

check "the host gets an image policy" lab exec m1 sh -c 'printf "allow-registry %s\n" docker.io skep.internal >>/etc/skep/agentd.conf'
check "its agent stops" lab stop m1 agentd
check "and starts" lab start m1 agentd
check "the cluster settles" lab settle
refuses "HTTP/2 would bypass the policy" 'image policy' lab exec m1 curl -sS --fail-with-body --noproxy '*' --unix-socket $api \
    -X POST -H 'Connection: Upgrade' -H 'Upgrade: h2c' -m 30 http://d/grpc
check "the legacy builder still works" in_dir env DOCKER_BUILDKIT=0 timeout 120 ctl compose -p app build
finish
