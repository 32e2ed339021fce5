#!/bin/bash
# With CFSSL as the CA: Docker's client rotates the root, nodes renew at their own time and retry while the CA is down, and
# --force-new-cluster recovers a cluster, also after its certificates have expired.
# lab: own
# seconds: 900
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/cfssl.sh"
files=$(mktemp -d)
trap 'lab down; rm -rf "$files"' EXIT
hosts=(m1 m2 w1)

# profile NAME EXPIRY BACKDATE
profile() {
    jq -n --arg expiry "$2" --arg backdate "$3" \
        '{signing: {default: {$expiry, $backdate, usages: ["signing", "server auth", "client auth"]}}}' >"$files/$1.json"
}
is_silent() { ! listens "$1"; }
stop_ca() { lab exec client kill "$(cat "$files/$1.pid")" && eventually 30 "the CA on port $1 is down" is_silent "$1"; }
docker_m1() { m1 docker -H unix:///run/skep/docker.sock "$@"; }
rotate() { docker_m1 swarm ca --rotate "$@"; }
# cross_sign NEW OLD: writes NEW-both.pem.
cross_sign() {
    { cat "$files/$1.pem" && openssl x509 -in "$files/$1.pem" -CA "$files/$2.pem" -CAkey "$files/$2.key" -days 3650; } >"$files/$1-both.pem"
}
all_signed_by() {
    local host
    for host in "${hosts[@]}"; do check "$1 has signed for $host" has "$host" "issuer=.*CN=$1"; done
}
external_cas() { docker_m1 info --format '{{range .Swarm.Cluster.Spec.CAConfig.ExternalCAs}}{{.URL}}{{end}}'; }
serial() { lab exec "$1" openssl x509 -in /var/lib/skep/identity/node.pem -noout -serial; }
renewed() { local now && now=$(serial "$1") && [ "$now" != "${serials[$1]}" ]; }
failures() { { lab logs "$1" agentd && lab logs "$1" managerd; } | grep -cE '(certificate|identity)\.renew .*external CA'; }
has_tried() { [ "$(failures "$1")" -gt 0 ]; }
force_new() { m1 ctl swarm init --force-new-cluster --advertise-addr 10.77.0.11; }

check "a lab" lab up -m 2 -w 1 || finish
check "the Docker API" start_api m1
check "a service" create steady 2 --constraint node.hostname==w1
eventually 60 "its tasks run" engines_run steady 2
before=$(containers w1)
for root in first second own last; do check "the root CA $root" make_root $root; done
profile config 720h 5m
profile backdated 10h 9h
# CFSSL counts the expiry from the backdated start. That leaves 12 minutes, and renewals are due after 0.5 to 7.4.
profile short 23m 11m

# ---- docker swarm ca --rotate ----
serve 8001 first first
serve 8002 second second
config=backdated serve 8003 first first
refuses "certificates that are due for renewal at once" backdate rotate --ca-cert "$files/first.pem" --external-ca "$(at 8003)"
check "Docker rotates to an external CA" rotate --ca-cert "$files/first.pem" --external-ca "$(at 8001)"
all_signed_by first
same "and shows its root" "$(cat "$files/first.pem")" "$(docker_m1 swarm ca)"
refuses "the managers cannot make the next root" "cross-signed by the present one" rotate
check "a cross-signed root" cross_sign second first
check "Docker rotates to another external CA" rotate --ca-cert "$files/second-both.pem" --external-ca "$(at 8002)"
all_signed_by second
check "other settings can be changed" docker_m1 swarm update --task-history-limit 4
same "only the new CA is listed" https://10.77.0.200:8002/api/v1/cfssl/sign "$(external_cas)"
check "another cross-signed root" cross_sign own second
check "Docker gives the managers a key again" rotate --ca-cert "$files/own-both.pem" --ca-key "$files/own.key"
all_signed_by own
prints_nothing "no external CA is left" external_cas

# ---- renewals ----
config=short serve 8004 last last
check "a CA with short certificates" rotate --ca-cert "$files/last.pem" --external-ca "$(at 8004)" || finish
stop_ca 8004
declare -A serials
for host in "${hosts[@]}"; do serials[$host]=$(serial "$host"); done
for host in "${hosts[@]}"; do eventually 160 "$host tries to renew, and logs the CA's error" has_tried "$host"; done
check "all nodes are still ready" all_ready 3
config=short serve 8004 last last
for host in "${hosts[@]}"; do eventually 90 "$host has renewed by itself" renewed "$host"; done
all_signed_by last
check "all nodes are ready" all_ready 3

# ---- --force-new-cluster ----
stop_ca 8004
check "m2 dies, and with it the majority" lab kill m2
check "a manager with a valid certificate recovers without the CA" force_new
eventually 60 "w1 is back" node_is w1 Ready
same "the tasks have run all the time" "$before" "$(containers w1)"

check "m1's agent stops" lab stop m1 agentd
check "and its manager" lab stop m1 managerd
# Files keep their real times, because a manager takes data with another time of creation for a copy.
check "it starts a day later" lab exec m1 env LD_PRELOAD="$(echo /usr/lib/*/faketime/libfaketimeMT.so.1)" FAKETIME=+1d \
    FAKETIME_DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1 ASAN_OPTIONS=verify_asan_link_order=0 \
    sh -c 'setsid managerd --state-dir /var/lib/skep --run-dir /run/skep --listen 10.77.0.11:2377 >/run/later.log 2>&1 </dev/null &'
eventually 30 "and its certificate has expired" m1 grep host.expired /run/later.log
refuses "the recovery names the CA that is down" "external CA https.*check the URL" force_new
serve 8004 last last
check "it succeeds with the CA" force_new
check "which has signed a new certificate" m1 openssl x509 -in /var/lib/skep/identity/node.pem -noout -checkend $((7 * 86400))
eventually 30 "the service is still there" m1 ctl service inspect steady
check "the CA signs for the recovered cluster" m1 ctl user create -o /run/skep/ann ann
finish
