#!/bin/bash
# The counts of a route's requests reach the metrics, the page, `service why` and the list of problems.
# lab: own
# seconds: 70
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/https.sh"
trap 'lab down' EXIT

# send COUNT HOST URL [OPTION...]
send() { request --http1.1 --connect-to "::$2:" "${@:4}" "$3?[1-$1]" >/dev/null; }
metric() { ctl metrics | awk -v name="$1" 'index($1, name) == 1 { print $2 }'; }
answered() { metric 'skep_route_requests_total{route="web.test",service="web",status="2xx"}'; }
has_answered() { answered | tee /dev/stderr | grep -x "$1"; }
problem_is_listed() { ctl metrics | grep 'code="requests-failing".*name="tls"'; }
no_problem_is_listed() { lacks requests-failing ctl metrics; }
graph() { curl -s --noproxy '*' -m 60 -H "Authorization: Bearer ${page##*=}" "${page%%/\?*}/api/services/$1/traffic"; }

check "two hosts and a certificate authority" lab up -m 1 -w 1 --acme || finish
for name in web.test tls.test; do lab acme dns "$name" m1 w1; done
check "a service speaks HTTP" python_service web '' --https web.test:8000
check "another one speaks TLS" ctl service create --detach --no-resolve-image --init --name tls --https tls.test:8443 \
    --mount type=bind,src=/usr,dst=/usr,readonly busybox sh -c 'cd /tmp
    /usr/bin/openssl req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=x -keyout k -out c
    exec /usr/bin/openssl s_server -accept 8443 -key k -cert c -www'
for name in web tls; do eventually 90 "$name works before its first request" ctl service why "$name" || finish; done

check "requests go through one host" send 30 m1 https://web.test/
check "and through the other" send 12 w1 https://web.test/
eventually 30 "the metrics count both" has_answered 42
same "and their latencies" 42 "$(metric 'skep_route_latency_seconds_count{route="web.test"')"
check "the certificate's expiry is a metric" \
    test "$(metric 'skep_route_certificate_expiry_timestamp_seconds{route="web.test"')" -gt "$(date +%s)"
check "an agent stops" lab stop w1 agentd
check "and starts again" lab start w1 agentd
lab settle
check "more requests go through its host" send 8 w1 https://web.test/
eventually 30 "the count goes on" has_answered 50

check "the leader stops" lab stop m1 managerd
check "requests go on meanwhile" send 7 w1 https://web.test/
check "the leader starts again" lab start m1 managerd
lab settle
eventually 30 "it counts from zero, and gets what it has missed" has_answered 7

request --rate 20/s 'https://web.test/?[1-500]' >/dev/null 2>&1 &
load=$!
check "the only replica is replaced under load" ctl service update --no-resolve-image --force --quiet web
check "and the service is scaled to 0" ctl service scale web=0
wait "$load"
check "so requests have failed" test "$(metric 'skep_route_requests_total{route="web.test",service="web",status="5xx"}')" -ge 10
says_not "but that was never a problem" requests-failing ctl status --format json

check "POSTs go to the task that speaks TLS" send 20 w1 https://tls.test/ --data x
eventually 30 "service why counts the failures" fails_with '20 of the last 20 requests' ctl service why tls
refuses "and names the remedy" 'ctl service update --https-task-tls tls' ctl service why tls
says "so does the log" 'if tls speaks TLS.*--https-task-tls' ctl route logs --tail 1 tls
says_not "but not for other failures" TLS ctl route logs web
eventually 40 "they are a problem" problem_is_listed
page=$(lab ui m1 --listen 127.0.0.1:0)
says "the page gets them" '"route": *"tls.test", *"failing": *true' graph "$(ctl service inspect --format '{{.ID}}' tls)"

check "the remedy is applied" ctl service update --detach --no-resolve-image --https-task-tls tls
eventually 90 "the problem ends without a request" no_problem_is_listed
eventually 60 "the route answers" answers 200 https://tls.test/
eventually 30 "and the service works" ctl service why tls
finish
