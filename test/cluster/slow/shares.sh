#!/bin/bash
# A viewer who opens logs and event streams until refused leaves room for another viewer.
# lab: -m 1 -w 0
# seconds: 300
. "$(dirname "$0")/../lib/test.sh"
dir=$(mktemp -d -p /tmp)
trap 'rm -rf "$dir"' EXIT
manager=$(host_address m1)
PORTS=(2381 2382 2383 2384 2385) # five API servers carry more watches than one user's share

ctl_as() { lab exec client timeout 20 ctl --identity "$dir/$1" --host "$manager" "${@:2}"; }
docker_as() { lab exec client env DOCKER_CERT_PATH="$dir/$1" timeout 20 docker --tlsverify -H "tcp://$manager:$2" "${@:3}"; }
# shellcheck disable=SC2016 # the inner shell expands it
start() { lab exec "$1" sh -c 'echo $$ >>"$0"; exec "$@"' "$dir/$1.pids" "${@:2}" & }
stop_all() { xargs lab exec "$1" kill <"$dir/$1.pids" && rm "$dir/$1.pids"; }
# hold PORT PATH: opens as many streams as one user gets, one after another, and keeps them open.
hold() {
    start client env -C "$dir/busy" python3 -c '
import http.client, signal, ssl, sys
host, port, path = sys.argv[1:]
tls = ssl.create_default_context(cafile="ca.pem")
tls.load_cert_chain("cert.pem", "key.pem")
streams = []
for _ in range(128):
    connection = http.client.HTTPSConnection(host, int(port), context=tls)
    connection.request("GET", "/" + path)
    streams.append((connection, connection.getresponse()))
    assert streams[-1][1].status == 200, streams[-1][1].read()
open("held", "w").close()
signal.pause()' "$manager" "$@"
}
reached() { ctl metrics | grep "limit=\"$1\"} [1-9]"; }

check "a service" ctl service create -q --name web --stop-signal KILL busybox sh -c 'echo hello; exec sleep 600'
for user in busy other; do check "the viewer $user" ctl user create -o "$dir/$user" --role viewer "$user"; done
for port in "${PORTS[@]}"; do
    start m1 ctl api --listen "tcp://0.0.0.0:$port"
    eventually 10 "an API server at port $port" docker_as other "$port" service ls
done

hold 2381 'services/web/logs?stdout=1&follow=1'
eventually 20 "one viewer follows many logs" test -e "$dir/busy/held"
refuses "the leader refuses more" "kept for others" ctl_as busy service logs web
check "and counts that" reached log_readers
refuses "the API server refuses more requests" "being answered already" docker_as busy 2381 service ls
says "the other viewer reads the same log through it" hello docker_as other 2381 service logs web
check "the logs end" stop_all client

for port in "${PORTS[@]}"; do hold "$port" 'events?filters=%7B%22type%22:%5B%22service%22%5D%7D'; done
eventually 50 "the manager refuses more watches" reached watches
start client sh -c "exec ctl --identity $dir/other --host $manager events --since 1h >$dir/events"
eventually 10 "the other viewer follows events" grep "service create" "$dir/events"
check "a change" ctl service rm web
eventually 10 "reaches that viewer" grep "service remove" "$dir/events"
check "the streams end" stop_all client
eventually 20 "the first viewer is served again" docker_as busy 2381 service ls

check "the API servers end" stop_all m1
check "the users are removed" ctl user rm busy other
finish
