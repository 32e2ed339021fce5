#!/bin/bash
# `ctl route logs` shows the requests of all hosts in order, follows them, keeps to a deployer's routes, and names a missing host.
# lab: own
# seconds: 60
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/https.sh"
dir=$(mktemp -d -p /tmp)
trap 'rm -rf "$dir"; lab down' EXIT

web() {
    ctl service create --detach --no-resolve-image --name "${3:-$1_web}" --label "com.docker.stack.namespace=$1" --https "$2" \
        --stop-signal KILL busybox httpd -f -p 8000 -h /etc
}
get() { request -o /dev/null --connect-to "::$1:" "${@:2}"; }
as_user() { lab exec m1 ctl --identity "$dir/$1" --host 10.77.0.11 "${@:2}"; }
paths() { "$@" --format '{{.Path}}' | xargs; }
shows() { [ "$(paths "${@:2}" | tee /dev/stderr)" = "$1" ]; }
followed() { [ "$(xargs <"$dir/${2:-followed}" | tee /dev/stderr)" = "$1" ]; }

check "two hosts and a certificate authority" lab up -m 1 -w 1 --acme || finish
lab acme dns a.test m1 w1
check "a service" web blog a.test:8000
eventually 60 "both hosts serve it" all_serve 'm1 w1' https://a.test/hostname || finish

for n in 1 2 3 4; do get "$([ $((n % 2)) = 1 ] && echo m1 || echo w1)" "https://a.test/n/$n?token=secret"; done
get w1 http://other.test/unrouted
eventually 10 "the hosts' requests are merged by time" shows '/n/1 /n/2 /n/3 /n/4' ctl route logs a.test/n
check "--tail counts all hosts together" shows '/n/3 /n/4' ctl route logs --tail 2 blog_web
says "a line has the host, the client and the task" \
    '^20[-0-9T:.]+Z w1 10\.77\.0\.200 GET a\.test/n/4 404 [0-9]+ms blog_web\.1\.[a-z0-9]{12}$' ctl route logs https://a.test/n/4
says "or the proxy's reason" 'other\.test/unrouted 404 [0-9]+ms - no route has this name and path$' ctl route logs
says "also as JSON" '"Status":404,.*"Reason":"no-route"' ctl route logs --format json other.test
says_not "and no query" secret ctl route logs
prints_nothing "--since leaves out earlier ones" ctl route logs --since 2100-01-01
refuses "a misspelled name is an error" "b.test has no route" ctl route logs b.test

check "another stack's service" web bank b.test:8000
check "a deployer" ctl user create -o "$dir/ci" --role deployer --stack bank ci
check "a viewer" ctl user create -o "$dir/vic" --role viewer vic
eventually 30 "its route is loaded" answers '308 .*' --connect-to ::w1: http://b.test/own
get m1 https://a.test/foreign
get m1 http://other.test/unrouted
eventually 10 "the deployer sees its own requests" shows /own as_user ci route logs --tail 1
says_not "and no others" 'a\.test|other\.test| 404 ' as_user ci route logs
refuses "neither by their name" "no route that you can see" as_user ci route logs a.test
refuses "nor by their service" "blog_web.*not found|no such service" as_user ci route logs blog_web
says "the viewer sees all" 'other\.test/unrouted' as_user vic route logs

lab exec m1 timeout 120 ctl --identity "$dir/ci" --host 10.77.0.11 route logs -f --tail 1 --format '{{.Path}}' >"$dir/own" &
eventually 10 "the deployer follows its requests" followed /own own
check "its stack gets another service" web bank c.test:8000 bank_new
eventually 30 "whose route is loaded" answers '308 .*' --connect-to ::w1: http://c.test/new
get w1 https://a.test/foreign
get w1 http://b.test/last
eventually 10 "and is followed too" followed '/own /new /last' own

lab exec m1 timeout 120 ctl route logs -f --tail 1 --format '{{.Path}}' a.test/n >"$dir/followed" &
eventually 10 "-f begins with the tail" followed /n/4
get w1 https://a.test/n/5
get m1 https://a.test/n/6
eventually 10 "and goes on" followed '/n/4 /n/5 /n/6'

lab stop w1 agentd
check "the proxy serves without its agent" answers 404 --connect-to ::w1: https://a.test/n/7
refuses "the host is named" "requests are missing: node w1 is not available" ctl route logs
lab start w1 agentd
eventually 20 "the follower gets what it has missed, and nothing twice" followed '/n/4 /n/5 /n/6 /n/7'
says "the new agent says since when it has requests" "node w1 no longer has all requests before" ctl route logs
finish
