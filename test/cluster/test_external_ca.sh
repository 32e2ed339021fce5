#!/bin/bash
# CFSSL signs the cluster's certificates, and no manager has the root CA's key.
# lab: own
# seconds: 400
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/cfssl.sh"
files=$(mktemp -d)
trap 'lab down; rm -rf "$files"' EXIT
check "a lab" lab up -m 2 -w 1

cat >"$files/config.json" <<'EOF'
{"signing": {"default": {"expiry": "720h", "usages": ["signing", "server auth", "client auth"]},
             "profiles": {"web": {"expiry": "720h", "usages": ["signing", "server auth"]}}}}
EOF
as_ann() { m1 env DOCKER_HOST=tcp://m1:2376 DOCKER_TLS_VERIFY=1 DOCKER_CERT_PATH="/run/skep/$1" docker "${@:2}"; }
ann_is_refused() { fails_with "certificate|revoked" as_ann ann node ls; }

check "a root CA" make_root first
check "another one" make_root second
{ m1 ctl swarm ca && cat "$files/first.pem"; } >"$files/clients.pem"
serve 8001 first first -mutual-tls-ca "$files/clients.pem"
serve 8002 second first
serve 8003 second second

rotate() { m1 ctl swarm ca --rotate --ca-cert "$files/$1.pem" "${@:2}"; }
refuses "a wrong port" "8009.*check the URL" rotate first --external-ca "$(at 8009)"
refuses "a wrong path" "HTTP 404" rotate first --external-ca "$(at 8001)x"
refuses "a CA with another root" "signs with another root" rotate first --external-ca "$(at 8002)"
refuses "a server of another root" "TLS certificate must be signed" rotate first --external-ca "$(at 8003)"
refuses "a profile for servers" "client auth" rotate first --external-ca "$(at 8001),profile=web"
same "nothing has changed" false "$(ctl info --format '{{.Swarm.Cluster.RootRotationInProgress}}')"

says "rotate to a CA that demands client certificates" "rotated CA certificates: 3/3" rotate first --external-ca "$(at 8001)"
for h in m1 m2 w1; do check "it has signed for $h" has $h "issuer=.*CN=first"; done
check "demote m2" ctl node demote m2
eventually 90 "it has a worker's certificate" has m2 OU=skep-worker
check "promote it" ctl node promote m2
eventually 90 "it is a manager again" node_is m2 "Ready Reachable"

check "the Docker API" start_api m1
check "a user" m1 ctl user create -o /run/skep/ann ann
eventually 30 "whose certificate works" as_ann ann node ls
says "Docker shows the CA" "cfssl: https://10.77.0.200:8001" as_ann ann info
serve 8004 first first
check "Docker sets two URLs" as_ann ann swarm update --external-ca "$(at 8001)" --external-ca "$(at 8004)"
check "revoke the user" ctl user rm ann
eventually 30 "her certificate is refused" ann_is_refused
refuses "the last CA cannot be removed" "need an external CA" ctl swarm update --external-ca ""
refuses "no recovery without the key" "must leave and join again" m1 ctl swarm renew

check "the first server stops" lab exec client kill "$(cat "$files/8001.pid")"
check "the second one signs" m1 ctl user create -o /run/skep/ann-again ann
eventually 30 "a certificate that is newer than the revocation" as_ann ann-again node ls
check "it stops too" lab exec client kill "$(cat "$files/8004.pid")"
check "the cluster works on" create steady 2
eventually 60 "its tasks run" engines_run steady 2
check "settings can be changed" ctl swarm update --task-history-limit 4
check "w1 leaves" lab exec w1 ctl swarm leave
check "it is removed" ctl node rm --force w1
refuses "a join says why it fails" "no certificate yet: external CA https" join_w1 "$(ctl swarm join-token -q worker)"
check "and leaves no node behind" all_ready 2
same "not even one that is unknown" 2 "$(nodes | wc -l)"
token=$(ctl token create -q --uses 1)
join_w1 "$token" >"$files/join.log" 2>&1 &
joining=$!
serve 8004 first first
wait "$joining" || check "a slow machine joins again" join_w1 "$token"
eventually 60 "w1 has joined with a limited token" all_ready 3

refuses "the next root has to be cross-signed" "cross-signed by the present one" rotate second --external-ca "$(at 8003)"
check "cross-sign it" openssl x509 -in "$files/second.pem" -CA "$files/first.pem" -CAkey "$files/first.key" -days 3650 -out "$files/cross.pem"
cat "$files/second.pem" "$files/cross.pem" >"$files/both.pem"
says "rotate to another external CA" "rotated CA certificates: 3/3" rotate both --external-ca "$(at 8003)"
for h in m1 m2 w1; do check "it has signed for $h" has $h "issuer=.*CN=second"; done

check "a backup" m1 ctl cluster backup /run/backup
says "it has the root's certificate" "^[1-9]" m1 grep -ac "BEGIN CERTIFICATE" /run/backup
refuses "and no key" "^0$" m1 grep -ac "PRIVATE KEY" /run/backup

for h in w1 m2 m1; do check "$h leaves" lab exec $h ctl swarm leave --force; done
refuses "a new swarm needs the root" "cacert=FILE" m1 ctl swarm init --external-ca "$(at 8003)"
refuses "the right one" "signs with another root" m1 ctl swarm init --external-ca "$(at 8002),cacert=$files/first.pem"
check "a new swarm" m1 ctl swarm init --fast-failover=false --advertise-addr 10.77.0.11 --external-ca "$(at 8004),cacert=$files/first.pem"
same "its root is the CA's" "$(cat "$files/first.pem")" "$(m1 ctl swarm ca)"
check "w1 joins" join_w1 "$(m1 ctl swarm join-token -q worker)"
eventually 60 "both are ready" all_ready 2

check "m1 stops" lab stop m1 managerd
check "its agent too" lab stop m1 agentd
check "its data is lost" m1 rm -r /var/lib/skep/raft /var/lib/skep/identity
check "the backup is restored" m1 managerd restore /run/backup --advertise 10.77.0.11:2377
check "with a certificate from the CA" has m1 "issuer=.*CN=second"
check "start it" lab start m1 managerd
eventually 60 "it has the service" m1 ctl service inspect steady
finish
