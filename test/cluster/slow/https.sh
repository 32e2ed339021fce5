#!/bin/bash
# No HTTPS request fails, and a WebSocket stays open, while tasks, routes, certificates, agents and leaders change.
# lab: own
# seconds: 600
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/https.sh"
HOSTS='m1 m2 m3 w1 w2'
NAMES=(app.test nginx.test chat.test)
export LAB_ACME_LIFETIME=300
RENEWAL_AGE_S=$((LAB_ACME_LIFETIME * 2 / 3))
ROLLING=(--replicas 2 --update-order start-first --rollback-order start-first --update-failure-action rollback
    --update-monitor 1s --rollback-monitor 1s --ready-interval 300ms --ready-retries 1 --ready-timeout 20s)
files=$(mktemp -d -p /tmp)
trap 'rm -rf "$files"; lab down' EXIT
judged=0

now_ms() { echo $((${EPOCHREALTIME/./} / 1000)); }
update() { ctl service update -q --no-resolve-image --wait-timeout 180s "$@"; }
update_is() { ctl service inspect --format '{{.UpdateStatus.State}}' app | grep -x "$1"; }
requests_since() { awk -v since="$1" '$1 >= since' "$files/requests"; }
all_clients_have_sent() { [ "$(requests_since "$1" | awk '$4 != "idle" { print $2, $3, $4 }' | sort -u | wc -l)" -eq 21 ]; }
task_serves() { [ "$(requests_since "$2" | awk -v task="$1" '$6 == task { print $2 }' | sort -u | xargs)" = "$HOSTS" ]; }
versions_are() { [ "$(grep ' app.test ' "$files/requests" | tail -n 100 | cut -d ' ' -f 7 | sort -u | xargs)" = "$1" ]; }
failures_except() { awk -v host="$1" '$5 != 200 && $2 != host' "$files/period"; }

# holds WHAT [HOST]: judges the requests that have ended since the last call, except those through the host.
holds() {
    local count
    eventually 20 "every client still sends" all_clients_have_sent "$(now_ms)"
    tail -n +$((judged + 1)) "$files/requests" >"$files/period"
    count=$(wc -l <"$files/period")
    judged=$((judged + count))
    prints_nothing "$1: none of $count requests failed" failures_except "${2:-}"
    check "the WebSocket is open" kill -0 "$websocket"
}

# Prints lines like those of `client load`, which has no HTTP/2.
post_by_http2() {
    while [ -e "$files/running" ]; do
        request --http2 --rate 20/s --connect-to ::m1: -d honey -o /dev/null 'https://app.test#[1-30]' \
            -w "$(now_ms) m1 app.test http2 %{http_code} %header{x-task} %header{x-version} %{errormsg}\n" |
            grep --line-buffered ' http2 '
    done
}

# Prints the serial number of each name's certificate on each host.
serials() {
    local host name
    for host in $HOSTS; do
        for name in "${NAMES[@]}"; do
            lab exec client openssl s_client -connect "$host:443" -servername "$name" </dev/null 2>/dev/null |
                openssl x509 -noout -serial || return
        done
    done
}

check "five hosts and a certificate authority" lab up -m 3 -w 2 --acme || finish
check "the image of nginx" lab debian-images
# shellcheck disable=SC2086 # one record for each host
for name in app.test nginx.test; do lab acme dns "$name" $HOSTS; done
for name in chat.test stale.test; do lab acme dns "$name" m2; done
ctl config create site - <<<'server { listen 80; access_log off; return 200 "ok\n"; }' >/dev/null
first_order=$SECONDS
check "a server that exits at once" python_service app '' --https app.test:8000 --ready-http :8000/ready "${ROLLING[@]}"
check "nginx" ctl service create -d --no-resolve-image --name nginx --https nginx.test:80 --ready-tcp 80 "${ROLLING[@]}" \
    --config src=site,target=/etc/nginx/conf.d/default.conf nginx:lab
check "a WebSocket server" python_service chat websockets --https chat.test:8000 --https chat.test/socket:8001 \
    --https stale.test:8000 --ready-tcp 8001 --constraint node.hostname==m1
for name in "${NAMES[@]}" stale.test; do
    eventually 40 "every host serves $name" all_serve "$HOSTS" "https://$name" || finish
done
lab acme dns stale.test
first_serials=$(serials | sort -u)
same "all hosts share one certificate for each name" 3 "$(wc -l <<<"$first_serials")"

touch "$files/running"
client load "$files/running" 'app.test nginx.test' "$HOSTS" >>"$files/requests" &
post_by_http2 >>"$files/requests" &
client websocket wss://chat.test/socket "$files/running" >"$files/messages" &
websocket=$!
eventually 20 "the WebSocket answers" grep -q 'echo 1' "$files/messages"

# ---- managers and agents ----------------------------------------------------------------------------

all_managers_follow() { [ "$(followers | wc -l)" -eq 2 ] && all_ready 5; }
for _ in 1 2 3; do
    old=$(leader)
    lab kill "$old" managerd
    eventually 30 "another manager leads in place of $old" new_leader "$old"
    lab start "$old" managerd
    eventually 30 "$old is back" all_managers_follow
done
holds "three changes of leader"
same "each name was ordered once" 4 "$(lab acme orders)"

check "two managers end" kill_all managerd m1 m2
eventually 30 "there is no leader" fails_with leader lab exec m3 ctl service ls
check "an agent ends meanwhile" lab kill w1 agentd
check "and starts without a leader" lab start w1 agentd
sleep 5
holds "no leader"
check "the managers start" lab start m1 m2
eventually 30 "the cluster is whole" all_managers_follow
holds "the leader's return"

for step in kill:m1 stop:m2 kill:m3 stop:w1 kill:w2; do
    lab "${step%:*}" "${step#*:}" agentd && lab start "${step#*:}" agentd
    report $? "agentd restarts ($step)"
done
eventually 30 "all nodes are ready" all_ready 5
holds "restarts of agentd"

# ---- updates ----------------------------------------------------------------------------------------

check "a rolling update" update --env-add VERSION=2 app
eventually 10 "only the new version answers" versions_are 2
check "a rolling update of nginx" update --force nginx
holds "rolling updates"

old=$(leader)
check "another update" update --detach --force app
lab kill w2 agentd && lab start w2 agentd && lab kill "$old" managerd && lab start "$old" managerd
report $? "an agent and the leader restart during an update"
eventually 60 "the update completes" update_is completed
eventually 30 "the cluster is whole" all_managers_follow
holds "all three at once"

self_signed '*.own.test' "$files/own"
cat "$files"/own.{key,crt} | ctl secret create own - >/dev/null
check "another service" web other 1 --https 0.own.test:80 --https-certificate own
update --update-order stop-first --env-add VERSION=3 app >/dev/null &
updating=$!
for i in 1 2 3 4 5; do
    check "it gets another route" update --detach --https-add "$i.own.test:80" other
    eventually 20 "every host serves it" all_serve "$HOSTS" --cacert "$files/own.crt" "https://$i.own.test"
done
wait $updating
report $? "meanwhile, an update stopped each task before it started the next"
check "the other service is removed" ctl service rm other
holds "changes of other routes"

check "a canary" update --update-order start-first --update-canary 1 --env-add VERSION=4 app
eventually 10 "both versions answer" versions_are '3 4'
check "it is promoted" ctl service promote app
eventually 30 "only the new version answers" versions_are 4
holds "a canary"

check "a broken update" update --detach --update-canary 0 --env-add VERSION=broken app
eventually 40 "it is rolled back" update_is rollback_completed
holds "a failed update"

# ---- readiness --------------------------------------------------------------------------------------

host=$(hosts_of app | head -n 1)
task=$(in_task app "$host" hostname)
eventually 10 "a task gets requests through every host" task_serves "$task" "$(now_ms)"
in_task app "$host" touch /tmp/unready
limit=$(($(now_ms) + 2000))
eventually 20 "it has been unready for 10 s" all_clients_have_sent $((limit + 8000))
says_not "it got no request after 2 s" " $task " requests_since $limit
in_task app "$host" rm /tmp/unready
eventually 10 "it gets requests when it is ready again" task_serves "$task" "$(now_ms)"
holds "an unready task"

# ---- hosts ------------------------------------------------------------------------------------------

# The WebSocket goes through m2 to m1.
host=$({ hosts_of app && hosts_of nginx; } | grep -vx -m 1 'm[12]')
check "$host is drained" ctl node update --availability drain --wait "$host"
holds "a drain"
check "$host loses power" lab kill "$host"
check "and boots" lab start "$host"
for name in "${NAMES[@]}"; do eventually 40 "it serves $name again" all_serve "$host" "https://$name"; done
eventually 20 "its clients have noticed the reboot" all_clients_have_sent $(($(now_ms) + 8000))
holds "a reboot, through the other hosts" "$host"

# ---- renewals ---------------------------------------------------------------------------------------

sleep $((SECONDS < first_order + RENEWAL_AGE_S ? first_order + RENEWAL_AGE_S - SECONDS : 0))
eventually 40 "every host has renewed certificates" lacks "$first_serials" serials
# In the last sixth of its lifetime, the certificate of stale.test is ordered even without a DNS record.
orders=$(lab acme orders) age=$((SECONDS - first_order))
at_most "each renewal took one order" $((4 + 3 * (age / RENEWAL_AGE_S) + (age >= LAB_ACME_LIFETIME * 5 / 6))) "$orders"
eventually 20 "why and status name the renewal that fails without a DNS record" reports chat stale.test
lab acme dns stale.test m2
eventually 40 "it succeeds when the record is back" route_is stale.test ready
eventually 20 "idle connections have been used since" all_clients_have_sent $(($(now_ms) + 8000))
holds "renewals"

rm "$files/running"
wait $websocket
report $? "one WebSocket carried all $(wc -l <"$files/messages") messages"
wait
finish
