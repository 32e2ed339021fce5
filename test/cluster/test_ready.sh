#!/bin/bash
# Readiness checks decide which tasks get real traffic and whether an update goes on, and stop no task. They work on
# an overlay network, on none and on the host's, and survive restarts of the daemons.
# lab: -m 1 -w 1
# seconds: 60
. "$(dirname "$0")/lib/test.sh"

make_service() {
    ctl service create --no-resolve-image --stop-grace-period 0s --update-monitor 1s --wait-timeout 120s \
        --ready-interval 300ms --ready-retries 2 --ready-timeout 20s --constraint node.hostname==w1 --name "$@"
}
task_of() { ctl service ps -q --filter desired-state=running --filter "name=$1" "${1%.*}"; }
shows() { ctl service ps --no-trunc --format '{{.Name}} {{.CurrentState}} {{.Error}}' "$1" | grep -E "$2"; }
# answers WANTED FETCH COMMAND...: the slots that answer six requests are exactly these.
answers() {
    local got
    got=$("${@:3}" sh -c "for i in 1 2 3 4 5 6; do $2 || echo none; done" 2>/dev/null | sort -u | xargs)
    echo "$got"
    [ "$got" = "$1" ]
}
port_answers() { answers "$1" "curl -sf -m 3 http://10.77.0.11:8471/" lab exec client; }
name_answers() { answers "$2" "/bin/wget -qO- -T 3 http://$1/" ctl exec "$(task_of cmd)"; }
has_hung_twice() { [ "$(ctl exec "$(task_of cmd)" cat /hang | wc -l)" -ge 2 ]; }
has_no_leftover() { ctl exec "$(task_of cmd)" ps -o stat,args | awk '/^Z|sleep 777$/ { n++ } END { exit n || !NR }'; }
has_updated() { ctl service inspect -f '{{.UpdateStatus.State}}' "$1" | grep -x completed; }
# shellcheck disable=SC2016 # the container's shell expands it
server='mkdir /w; echo $SLOT >/w/index.html; [ -n "$COLD" ] || touch /w/up; httpd -p ${PORT:-80} -h /w; exec sleep 600'

refuses "a check cannot name a host" "no scheme or host" make_service bad --ready-http http://localhost/ busybox
refuses "there is one kind of check" "exactly one of" make_service bad --ready-tcp 80 --ready-cmd true busybox

ctl network create -d overlay ready >/dev/null
make_service cmd -d --network ready --ready-timeout 4s --ready-retries 1 \
    --ready-cmd 'if [ -e /hang ]; then echo >>/hang; /bin/sleep 777; fi
        test -e /up || { echo warming up >&2; exit 3; }' busybox sleep 600 >/dev/null
make_service alone -d --network none --ready-tcp 81 busybox sleep 600 >/dev/null
make_service onhost -d --network host -e PORT=8472 --ready-http 8472/up busybox sh -c "$server" >/dev/null
make_service other -d --network host --ready-tcp 8472 busybox sleep 600 >/dev/null
make_service side -d --network-of alone --ready-tcp 82 busybox httpd -f -p 82 >/dev/null
make_service hidden -d --network ready --ready-tcp 83 busybox httpd -f -p 127.0.0.1:83 >/dev/null
two_ports='httpd -p 80; exec httpd -f -p 127.0.0.1:83'
make_service closed -d -p mode=host,target=83 --ready-tcp 83 busybox sh -c "$two_ports" >/dev/null
make_service admin -d --network ready --ready-tcp 83 busybox sh -c "$two_ports" >/dev/null
check "create waits until the tasks are ready" make_service web --network ready -p 8471:80 --replicas 2 \
    -e 'SLOT={{.Task.Slot}}' --update-order start-first --ready-http /up busybox sh -c "$server"
eventually 60 "both get requests" port_answers "1 2"

eventually 60 "a failed command's output is shown" shows cmd "Starting .*not ready: exit code 3: warming up"
ctl exec "$(task_of cmd)" touch /up
eventually 60 "the task runs when it succeeds" shows cmd Running
eventually 60 "a check without a network fails" shows alone "not ready: connection refused on port 81"
eventually 60 "a service in its network does not wait for it" shows side Running
ctl exec "$(task_of alone)" httpd -p 127.0.0.1:81
eventually 60 "and passes" shows alone Running
eventually 60 "a check on the host's network passes" shows onhost Running
eventually 60 "another container's port does not count" shows other "Starting .*does not listen on port 8472"
eventually 60 "a program that no client can reach is not ready" shows hidden "Starting .*open only on 127.0.0.1"
eventually 60 "nor is one whose published port is closed" shows closed "Starting .*open only on 127.0.0.1"
eventually 60 "a health port on localhost counts beside an open port" shows admin Running
ctl service rm hidden closed admin >/dev/null

one=$(task_of web.1) two=$(task_of web.2)
ctl exec "$one" rm /w/up
eventually 60 "ps says why a task is unready" shows web "web.1 Unready .*not ready: HTTP status 404 from 80/up"
eventually 60 "it leaves the published port" port_answers 2
eventually 60 "and the virtual address" name_answers web 2
eventually 60 "and the names" name_answers tasks.web 2
says "ls does not count it" "^1/2$" ctl service ls --filter name=web --format '{{.Replicas}}'
same "proxies that read the API skip it" starting "$(ctl inspect "$one" | jq -r '.[0].Status.State')"

before=$(ctl inspect "$two" | jq -r '.[0].Version.Index')
lab stop m1 managerd
lab kill w1 agentd
lab start w1 agentd
lab start m1 managerd
check "the cluster settles" lab settle
eventually 90 "after restarts of the daemons it is still unready" shows web "web.1 Unready"
eventually 90 "and gets no requests" port_answers 2
check "its check can be repaired" ctl exec "$one" touch /w/up
eventually 90 "it returns to service" port_answers "1 2"
same "the ready task's status never changed" "$before" "$(ctl inspect "$two" | jq -r '.[0].Version.Index')"
same "no task was replaced" "$one $two" "$(task_of web.1) $(task_of web.2)"
says "the last failure is kept" '"ReadyFailure": "HTTP status 404' ctl inspect "$one"

ctl exec "$(task_of cmd)" touch /hang
ctl exec "$one" rm /w/up
ctl exec "$two" rm /w/up
eventually 60 "no request is answered when no task is ready" port_answers none
ctl exec "$one" touch /w/up
ctl exec "$two" touch /w/up
refuses "an update waits for readiness" "[Tt]ime|not converge" ctl service update --wait-timeout 5s --env-add COLD=1 web
eventually 60 "its first task says why" shows web "Starting .*not ready: HTTP status 404"
eventually 60 "the old tasks serve meanwhile" port_answers "1 2"
eventually 60 "a command that hangs fails" shows cmd "Unready .*did not end in time"
eventually 60 "it is ended, and the next one starts" has_hung_twice
ctl exec "$(task_of cmd)" rm /hang
eventually 60 "and checks go on" shows cmd Running
eventually 60 "no process or zombie is left" has_no_leftover

start_api m1
lab exec m1 docker -H unix:///run/skep/docker.sock service update -d --label-add by=docker alone >/dev/null
says "Docker's client keeps the check" "TCP port:.81" ctl service inspect --pretty alone
check "an update can remove the check" ctl service update --wait-timeout 120s --no-ready-check web
eventually 60 "and then completes" has_updated web

stack='{services: {app: {image: busybox, command: sleep 600, stop_grace_period: 0s, x-skep: {ready_tcp: 82}}}}'
ctl stack deploy -d --resolve-image never -c - ready <<<"$stack" >/dev/null
says "a stack file sets a check" "TCP port:.82" ctl service inspect --pretty ready_app
finish
