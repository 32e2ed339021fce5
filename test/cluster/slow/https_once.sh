#!/bin/bash
# Each of 10 000 slow POSTs runs exactly once, through rolling updates, a drain and a reboot.
# lab: own
# seconds: 400
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/https.sh"
HOSTS=(m1 m2 m3)
COUNT=10000
CLIENTS=60
files=$(mktemp -d -p /tmp)
trap 'rm -rf "$files"; lab down' EXIT
touch "$files/runs" "$files/results"

update() { ctl service update -q --no-resolve-image --wait-timeout 180s "$@"; }
answered() { wc -l <"$files/results"; }
have_ended() { [ "$(answered)" -ge "$1" ]; }
agent_has_ended() { lab exec "$1" sh -c '! pgrep -x agentd'; }
repeated() { sort "$files/runs" | uniq -d; }
failed_except() { awk -v host="$1" '$4 != 200 && $2 != host' "$files/results"; }
answered_without_a_run() { awk 'NR == FNR { ran[$1]; next } $4 == 200 && !($1 in ran)' "$files/runs" "$files/results"; }

# Sends a client's share over one connection, and prints `NUMBER HOST VERSION STATUS ERROR`. curl repeats a request
# whenever the proxy invites that. A client whose host refuses the connection tries the next, as with several DNS records.
send() {
    local host=${HOSTS[$1 % 3]} other=${HOSTS[($1 + 1) % 3]} version=http1.1 number
    (($1 % 2)) || version=http2
    RANDOM=$1
    for ((number = $1; number < COUNT; number += CLIENTS)); do
        ((number < CLIENTS)) || echo next
        printf '%s\n' "$version" 'noproxy *' 'data honey' 'max-time 60' 'output /dev/null' \
            "resolve app.test:443:$(<"$files/$host"),$(<"$files/$other")" \
            "url https://app.test/work/$number/$((RANDOM % 3001))" \
            "write-out \"%{stderr}$number $host %{http_version} %{http_code} %{errormsg}\\n\""
    done | lab exec client curl -s -K - 2>&1 | grep --line-buffered . >>"$files/results"
}

check "three hosts and a certificate authority" lab up -m 3 -w 0 --acme || finish
lab acme dns app.test "${HOSTS[@]}"
for host in "${HOSTS[@]}"; do host_address "$host" >"$files/$host"; done
check "a server that exits at once, without any check" python_service app '' --https app.test:8000 --replicas 3 \
    --update-monitor 1s --mount "type=bind,src=$files,dst=/files" --env RUNS=/files/runs
eventually 60 "every host serves it" all_serve "${HOSTS[*]}" https://app.test || finish
eventually 30 "by three tasks" tasks_run app 3

for ((client = 0; client < CLIENTS; client++)); do send $client & done
eventually 60 "the requests flow" have_ended 100
for order in start-first stop-first start-first; do
    check "a $order update" update --update-order $order --force app
done
host=$(hosts_of app | head -n 1)
check "$host is drained" ctl node update --availability drain --wait "$host"
check "and active again" ctl node update --availability active "$host"
check "the tasks spread" ctl service rebalance app
prints_nothing "none of $(answered) requests has failed" failed_except none

rebooted=$(leader)
# shellcheck disable=SC2016
check "the leader $rebooted shuts down" lab exec "$rebooted" sh -c 'kill -USR1 "$(pgrep -ox agentd)"'
eventually 120 "its agent ends" agent_has_ended "$rebooted"
lab kill "$rebooted"
check "it boots" lab start "$rebooted"
eventually 60 "and serves" all_serve "$rebooted" https://app.test
at_most "requests were still to come" $((COUNT - CLIENTS)) "$(answered)"
while ! have_ended $((COUNT * 9 / 10)) && [ -n "$(jobs -r)" ]; do
    check "another update" update --force app || break
done
wait

same "every request has a result" $COUNT "$(answered)"
same "by both protocols" '1.1 2' "$(awk '$4 == 200 { print $3 }' "$files/results" | sort -u | xargs)"
prints_nothing "none ran twice" repeated
prints_nothing "each success ran" answered_without_a_run
prints_nothing "none failed, except $(failed_except none | wc -l) through $rebooted" failed_except "$rebooted"
finish
