#!/bin/bash
# Measures Skep's proxy, a hand-configured HAProxy and Traefik as a task, in turns on one host, in front of two nginx
# tasks on another. Both HAProxys log every request. The rates are the medians of ROUNDS (11) rounds of SECONDS_EACH (2). It
# also measures the time to the first valid response, uploads from afar, the time to load 1 000 routes, and the proxy's
# memory. TRAEFIK names Traefik's program.
# bench_https.c measures routes that each have a service and a certificate.
set -u
cd "$(dirname "$0")/../.." || exit 1
rounds=${ROUNDS:-11} seconds=${SECONDS_EACH:-2} traefik=${TRAEFIK:-$(command -v traefik)}
export SKEP_LAB_DIR=${SKEP_LAB_DIR:-/run/skep-bench} LAB_PATIENT=1 LC_ALL=C
lab=test/cluster/lab dir=/run/bench
declare -A ports=([Skep]=443 [HAProxy]=8443) rates=() work=() pids=()

die() { echo "bench_https: $*" >&2 && exit 1; }
now_ms() { echo $((${EPOCHREALTIME/./} / 1000)); }
put() { $lab exec m1 sh -c "mkdir -p $dir && cat >$dir/$1"; }

# await CURL-ARGUMENT...: waits for a successful response from m1.
await() {
    local end=$((SECONDS + 40))
    until $lab exec client curl -sf -m 5 --noproxy '*' --connect-to ::10.77.0.11: -o /dev/null "$@"; do
        [ $SECONDS -lt $end ] || die "no response from ${*: -1}"
        sleep 0.05
    done
}

# addresses NETWORK: prints the addresses of the nginx tasks.
addresses() {
    $lab ctl service ps -q --filter desired-state=running bench_web | xargs $lab ctl inspect |
        jq -r --arg name "$1" '.[].NetworksAttachments[] | select(.Network.Spec.Name == $name).Addresses[0] | split("/")[0]'
}

# memory WHEN: sums the resident memory of the proxy's master and workers.
memory() {
    # shellcheck disable=SC2016 # the host's shell expands it
    $lab exec m1 sh -c 'for pid in $(pgrep -f "^[/a-z]*haproxy .*/run/skep/proxy"); do cat /proc/$pid/smaps_rollup; done' |
        awk -v when="$1" '/^Rss:/ { kib += $2 }
            END { printf "resident memory of the proxy %s: %.0f MB (goal: under 50)\n", when, kib * 1024 / 1e6 }'
}

# project SETTING: writes the Compose file.
project() {
    put compose.yaml <<YAML
services:
  web:
    image: nginx:lab
    command: [sh, -c, "echo 'server { listen 80; access_log off; client_max_body_size 0; location / { return 200 honey; }
                       location /upload { proxy_pass http://127.0.0.1/; } }' >/etc/nginx/conf.d/default.conf;
                       exec nginx -g 'daemon off;'"]
    deploy: {replicas: 2, placement: {constraints: [node.hostname==w1]}}
    $1
YAML
}

compose() {
    local output
    output=$($lab ctl compose -f $dir/compose.yaml "$@" 2>&1) || die "compose $1: $output"
}

measure_start() {
    local begin plain secure
    project 'ports: ["8080:80"]'
    begin=$(now_ms)
    compose up -d --pull never
    await http://web.test:8080/
    plain=$(($(now_ms) - begin))
    compose down
    project 'x-skep: {https: "web.test:80"}'
    begin=$(now_ms)
    compose up -d --pull never
    await https://web.test/
    secure=$(($(now_ms) - begin))
    echo "from up to the first response: $plain ms by a published port, $secure ms by HTTPS with a new certificate" \
        "(goal: at most 10000 more)"
}

# It takes the same network path as Skep's proxy, so only the configurations differ.
start_haproxy() {
    pids[HAProxy]=$($lab exec m1 python3 "$PWD/test/bench/https_helpers.py" syslog $dir/log.sock $dir/haproxy.log) ||
        die "the reader of HAProxy's log does not start"
    put haproxy.cfg <<CONFIG
global
    maxconn 1000
    log $dir/log.sock local0
defaults
    mode http
    log global
    option httplog
    timeout connect 5s
    timeout client 60s
    timeout server 60s
listen web
    bind :${ports[HAProxy]} ssl crt $dir/site.pem alpn h2,http/1.1
    option forwardfor
    source 169.254.7.10
$(addresses ingress | sed 's/.*/    server & &:80/')
CONFIG
    $lab exec m1 haproxy -D -p $dir/haproxy.pid -f $dir/haproxy.cfg || die "HAProxy does not start"
    pids[HAProxy]+=" $($lab exec m1 cat $dir/haproxy.pid)"
}

start_traefik() {
    ports[Traefik]=9443
    put traefik.yaml <<YAML
tls: {stores: {default: {defaultCertificate: {certFile: /site.pem, keyFile: /site.pem}}}}
http:
  routers: {web: {rule: "Host(\`web.test\`)", service: web, tls: {}}}
  services: {web: {loadBalancer: {servers: [$(addresses bench_default | sed 's,.*,{url: "http://&"},' | paste -s -d ,)]}}}
YAML
    $lab ctl service create -q --wait-timeout 40s --no-resolve-image --name traefik --network bench_default \
        --constraint node.hostname==m1 --publish "mode=host,published=${ports[Traefik]},target=443" \
        --mount "type=bind,src=$(realpath "$traefik"),dst=/traefik,ro" --mount type=bind,src=$dir/site.pem,dst=/site.pem,ro \
        --mount type=bind,src=$dir/traefik.yaml,dst=/routes.yaml,ro busybox /traefik --global.checkNewVersion=false \
        --global.sendAnonymousUsage=false --entryPoints.https.address=:443 --providers.file.filename=/routes.yaml \
        >/dev/null || die "Traefik does not start"
}

median() { sort -g | awk '{ value[NR] = $1 } END { print value[int((NR + 1) / 2)] }'; }

# busy_ns NAME: sums the processor time of a proxy and of the reader of its log, which for Skep is the whole agent.
busy_ns() {
    # shellcheck disable=SC2016 # the host's shell expands it
    $lab exec m1 sh -c 'for pid in $1; do cat /proc/$pid/task/*/schedstat; done' - "${pids[$1]-}" |
        awk '{ ns += $1 } END { printf "%.0f", ns }'
}

# compare UNIT FIGURES NAME GOAL: takes the ratio within each round, because the machine's speed drifts between rounds.
# On an overloaded machine, the peer may answer nothing in a round, which then has no ratio.
compare() {
    local -n figures=$2
    local ratios
    ratios=$(paste <(printf %s "${figures[Skep]}") <(printf %s "${figures[$3]}") | awk '$2 > 0 { print $1 / $2 }' | sort -g)
    printf '%s: Skep %.0f, %s %.0f, median ratio %.2f, from %.2f to %.2f (goal: %s)\n' "$1" \
        "$(printf %s "${figures[Skep]}" | median)" "$3" "$(printf %s "${figures[$3]}" | median)" \
        "$(median <<<"$ratios")" "$(head -n 1 <<<"$ratios")" "$(tail -n 1 <<<"$ratios")" "$4"
}

# Round 0 warms up, and each round begins with another proxy.
measure_rates() {
    local names=("${!ports[@]}") name round turn output busy
    pids[Skep]=$($lab exec m1 pgrep -f '^[/a-z]*haproxy .*/run/skep/proxy|^[^ ]*agentd( |$)') || die "the proxy does not run"
    for name in "${names[@]}"; do await -k "https://web.test:${ports[$name]}/"; done
    for ((round = 0; round <= rounds; round++)); do
        for turn in "${!names[@]}"; do
            name=${names[(round + turn) % ${#names[@]}]}
            busy=$(busy_ns "$name")
            output=$($lab exec client wrk -t 1 -c 32 -d "$seconds" --timeout 10 "https://web.test:${ports[$name]}/")
            [[ $output == *Requests/sec* && $output != *Non-2xx* && $output != *errors* ]] || die "$name: $output"
            [ "$round" -gt 0 ] || continue
            busy=$(($(busy_ns "$name") - busy))
            rates[$name]+=$(awk '/^Requests/ { print $2 }' <<<"$output")$'\n'
            work[$name]+=$(awk -v ns="$busy" '/requests in/ { print (ns > 0 ? $1 * 1e9 / ns : 0) }' <<<"$output")$'\n'
        done
    done
    $lab exec m1 grep -q '"GET / HTTP/1.1"' $dir/haproxy.log || die "the hand-configured HAProxy has logged nothing"
    compare "requests per second" rates HAProxy "at least 0.9"
    compare "requests per second of processor time, with the log's reader" work HAProxy "at least 0.9"
    [ -z "$traefik" ] || compare "requests per second" rates Traefik "above 1"
}

# upload OPTION: prints the bytes per second of an upload through the relay.
upload() {
    $lab exec client curl -sSf -m 120 --noproxy '*' --connect-to ::127.0.0.1:8443 "$1" -H Expect: -T $dir/upload -o /dev/null \
        -w '%{speed_upload}' https://web.test/upload
}

measure_uploads() {
    local round one two ratios=
    $lab exec client sh -c "mkdir -p $dir && truncate -s 32M $dir/upload"
    $lab exec client python3 "$PWD/test/bench/https_helpers.py" relay 8443 10.77.0.11 443 50 >/dev/null || die "the relay does not start"
    for round in 1 2 3; do
        { one=$(upload --http1.1) && two=$(upload --http2); } || die "an upload failed"
        ratios+=$(awk "BEGIN { print $two / $one }")$'\n'
    done
    printf 'uploads of 32 MiB at a round trip of 50 ms: HTTP/2 has %.2f of the rate of HTTP/1.1 (goal: at least 0.5)\n' \
        "$(printf %s "$ratios" | median)"
}

# The names have an own certificate, so the time includes no orders.
measure_routes() {
    local begin
    $lab ctl secret create site $dir/site.pem >/dev/null || die "the secret was refused"
    $lab ctl service create -q --wait-timeout 40s --no-resolve-image --name many --https r1.many.test:80 \
        --https-certificate site nginx:lab >/dev/null || die "the service many does not start"
    await -k https://r1.many.test/
    begin=$(now_ms)
    $lab ctl service update -d --https-add=r{2..1000}.many.test:80 many >/dev/null || die "the routes were refused"
    await -k https://r1000.many.test/
    echo "from the command until 1000 routes of one service and certificate answer: $(($(now_ms) - begin)) ms (goal: at most 2000)"
}

command -v wrk >/dev/null || die "wrk is missing; run: apt-get install wrk"
trap '$lab down' EXIT
$lab up -m 1 -w 1 --acme && $lab debian-images && $lab acme dns web.test m1 || exit 1
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 -subj /CN=bench \
    -addext 'subjectAltName=DNS:web.test,DNS:*.many.test' -keyout - 2>/dev/null | put site.pem
measure_start
start_haproxy
if [ -n "$traefik" ]; then
    start_traefik
else
    echo "skipped: Traefik; install conda-forge's package traefik, and name its program in TRAEFIK"
fi
measure_rates
measure_uploads
memory "after the load"
measure_routes
sleep 2 # the former worker ends
memory "with these routes"
