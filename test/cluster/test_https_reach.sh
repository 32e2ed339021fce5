#!/bin/bash
# A routed task gets requests only once its port is open, and other tasks do not reach it over the ingress network.
# lab: -m 1 -w 1 --acme
# seconds: 90
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/https.sh"
files=$(mktemp -d -p /tmp)
trap 'rm -rf "$files"' EXIT

# serve NAME SCRIPT OPTION...
serve() { ctl service create -d --no-resolve-image --stop-signal KILL --name "$1" "${@:3}" busybox sh -c "$2"; }
update() { ctl service update -d --no-resolve-image "$@"; }
tasks_show() { ctl service ps --no-trunc --format '{{.CurrentState}} {{.Error}}' "$1" | tee /dev/stderr | grep -E "$2" >/dev/null; }
wget_in() { ctl exec "$1" sh -c 'timeout 3 busybox wget -qO- "$0" || { [ $? = 143 ] && echo timed out; exit 1; }' "${@:2}"; }
ingress_address() { ctl inspect "$(ctl service ps -q -f desired-state=running "$1")" | jq -r '.[0].NetworksAttachments[0].Addresses[0] | split("/")[0]'; }
why() { ctl service why "$1" || true; }
update_is() { ctl service inspect --format '{{.UpdateStatus.State}}' "$1" | grep -x "$2"; }
# Fails at the first request that fails.
serves_until_replaced() {
    local now end=$((SECONDS + 180))
    while now=$(request -f https://web.test/hostname) && [ $SECONDS -lt $end ]; do
        [ "$now" = "$1" ] || return 0
        sleep 0.2
    done
    return 1
}

for name in {web,two,dead,never,lock}.test; do lab acme dns "$name" m1 w1; done
# shellcheck disable=SC2016 # the container expands it
check "a service with a route" serve web 'httpd -p 9999 -h /etc; sleep ${SLOW:-0}; exec httpd -f -p ${AT:-80} -h /etc' \
    --https web.test:80 --update-order start-first --update-monitor 1s --constraint node.hostname==w1
check "a service that publishes a port" serve plain 'exec httpd -f -h /etc' --publish 8080:80 --constraint node.hostname==m1
check "a service whose routed port never opens" serve never 'exec httpd -f -h /etc' --https never.test:81 --publish 8081:80
eventually 30 "its published port answers" request -f http://10.77.0.11:8081/hostname
check "while its task waits" tasks_show never '^Starting'
check "a server that listens only while it has a lock" ctl service create -q --no-resolve-image --name lock --https lock.test:80 \
    --update-order start-first --update-monitor 1s --mount "type=bind,src=$files,dst=/shared" busybox sh -c \
    'until mkdir /shared/lock; do sleep 1; done; trap "rmdir /shared/lock; exit" TERM; httpd -f -h /etc & wait'
check "is updated" update --force lock

cat >"$files/compose.yaml" <<'YAML'
services:
  two:
    image: busybox
    pull_policy: never
    command: sh -c 'httpd -p 127.0.0.1:81 -h /etc; exec httpd -f -h /etc'
    stop_signal: SIGKILL
    x-skep: {https: ["two.test:80", "dead.test:81"]}
YAML
says "compose up ends although a routed port stays closed, and says why" 'port 81 is open only at localhost' \
    ctl compose -p site -f "$files/compose.yaml" up -d
eventually 30 "the other route works" all_serve 'm1 w1' https://two.test/hostname
check "ps names the port" tasks_show site_two '^Running.*port 81 is open only at localhost'

# ---- isolation --------------------------------------------------------------------------------------

eventually 30 "both hosts serve the route" all_serve 'm1 w1' https://web.test/hostname || finish
eventually 30 "a routed task reaches one that only publishes a port" wget_in web.1 "http://$(ingress_address plain)/hostname"
for port in 80 9999; do
    refuses "another task does not reach its port $port" 'timed out' wget_in plain.1 "http://$(ingress_address web):$port/hostname"
done
says "but reaches the host's proxy" '308' ctl exec plain.1 sh -c \
    "(printf 'GET / HTTP/1.0\r\nHost: web.test\r\n\r\n'; sleep 1) | nc 10.77.0.11 80"
check "network check finds no difference" ctl network check

# ---- updates ----------------------------------------------------------------------------------------

old=$(request -f https://web.test/hostname)
check "an update to a slow starter" update --env-add SLOW=8 web
check "loses no request" serves_until_replaced "$old"
eventually 30 "and completes" update_is web completed
old=$(request -f https://web.test/hostname)
check "an update to a version that listens only at localhost" update --env-rm SLOW --env-add AT=127.0.0.1:80 \
    --update-progress-deadline 15s web
eventually 30 "ps says why its task waits" tasks_show web '^Starting.*port 80 is open only at localhost'
says "and so does why" 'port 80 is open only at localhost' why web
eventually 60 "the update fails at its deadline" update_is web paused
same "while the old task serves" "$old" "$(request -f https://web.test/hostname)"
eventually 60 "the task that never listens has come to run" tasks_show never '^Running.*nothing listens on the routed port 81'
same "and was never replaced" 1 "$(ctl service ps -q never | wc -l)"
eventually 30 "the server with the lock has been replaced" update_is lock completed
eventually 30 "and serves" all_serve 'm1 w1' https://lock.test/hostname
finish
