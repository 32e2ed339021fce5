#!/bin/bash
# A routed task finishes the proxies' requests before its stop signal, and no stop makes a request run twice.
# lab: -m 1 -w 1 --acme
# seconds: 100
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/https.sh"
files=$(mktemp -d -p /tmp)
trap 'rm -rf "$files"' EXIT
touch "$files/runs"

update() { ctl service update -q --no-resolve-image --wait-timeout 120s "$@"; }
runs_of() { grep -cx "$1" "$files/runs"; }
# post NAME SECONDS HOST [CURL-OPTION...]: returns when the request has begun. It reuses a connection, as browsers do,
# and curl then repeats a request that gets no answer.
post() {
    local options=(-sS -m 900 --noproxy '*' --connect-to "::$3:" -o /dev/null "${@:4}")
    lab exec client curl "${options[@]}" https://app.test --next "${options[@]}" -w '%{http_code}' -d honey \
        "https://app.test/work/$1/${2}000" >"$files/$1" &
    posts+=($!)
    eventually 20 "the request '$1' has begun" runs_of "$1"
}
# ran_once STATUS NAME...
ran_once() {
    local name
    wait "${posts[@]}"
    posts=()
    for name in "${@:2}"; do same "'$name' ran once, with status $1" "1 $1" "$(runs_of "$name") $(<"$files/$name")"; done
}
agent_has_ended() { lab exec "$1" sh -c '! pgrep -x agentd'; }

lab acme dns app.test m1 w1
check "a server that exits at once" python_service app websockets --https app.test:8000 --https app.test/socket:8001 \
    --ready-tcp 8001 --ready-interval 300ms --update-order start-first --update-monitor 1s --stop-grace-period 10m \
    --mount "type=bind,src=$files,dst=/files" --env RUNS=/files/runs --constraint node.hostname==m1
eventually 60 "both hosts serve it" all_serve 'm1 w1' https://app.test || finish

# The update would time out if an open WebSocket, or an idle connection of a proxy, counted as a request.
client websocket wss://app.test/socket "$files/runs" >"$files/messages" 2>&1 &
eventually 20 "a WebSocket is open" grep -q 'echo 1' "$files/messages"
post near 8 m1 --http1.1
post far 8 w1 --http2
check "a reload leaves them to old workers" update --https-redirect-add old.test=app.test app
check "an update" update --force app
eventually 30 "the old task ends" engines_run app 1
ran_once 200 near far

post stopped 5 w1 --http2
check "the service stops" ctl service stop app
ran_once 200 stopped
check "and starts" ctl service start app

eventually 20 "both hosts serve it again" all_serve 'm1 w1' https://app.test
post passing 6 w1 --http2
# shellcheck disable=SC2016
check "w1 shuts down" lab exec w1 sh -c 'kill -USR1 "$(pgrep -ox agentd)"'
eventually 60 "its agent ends" agent_has_ended w1
lab kill w1
ran_once 200 passing

check "a short grace period" update --stop-grace-period 2s app
post endless1 600 m1 --http1.1
post endless2 600 m1 --http2
check "an update does not wait for ever" update --force app
ran_once 502 endless1 endless2

check "a long one" update --stop-grace-period 10m app
post removed 5 m1 --http2
check "the service is removed" ctl service rm app
ran_once 200 removed

cat >"$files/compose.yaml" <<EOF
name: shop
services:
  app:
    image: busybox
    pull_policy: never
    command: [/usr/bin/python3, /app/server.py]
    environment: {RUNS: /files/runs}
    volumes: ['/usr:/usr:ro', '$here/https:/app:ro', '$files:/files']
    stop_grace_period: 10m
    x-skep: {https: 'app.test:8000'}
EOF
compose() { ctl compose -f "$files/compose.yaml" "$@"; }
check "a project" compose up -d
eventually 20 "it is served" all_serve m1 https://app.test
post composed 4 m1 --http2
check "it restarts" compose restart
ran_once 200 composed
eventually 20 "it is served again" all_serve m1 https://app.test
post cut 600 m1 --http2
check "--timeout shortens the wait" compose stop --timeout 2
ran_once 502 cut
says "the program had its stop signal, and was not killed" 'Exited \(0\)' compose ps -a
finish
