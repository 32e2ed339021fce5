#!/bin/bash
# lexicon, and a floating address's hook that calls curl, work inside the sandbox of managerd's unit.
# lab: own
# seconds: 300
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/../lib/test.sh"
command -v lexicon >/dev/null || { skip "lexicon is not installed; Debian 13 has no package of it" && finish; }
raise_session_priority
. "$here/lib/machines.sh"
SKEP_BUILD=${SKEP_BUILD:-$here/../../build/release}
MACHINES=$(mktemp -d -p /run)
LAB=$MACHINES
trap '[ "$failed" -eq 0 ] || on m1 "ctl status; journalctl -n 40 -u skep-\*"; machines_down' EXIT

start_cluster() {
    make -s -C "$here/../.." install PREFIX=/usr DESTDIR="$MACHINES/m1/root" && on m1 sh -e <<'SCRIPT'
systemctl daemon-reload
systemctl start skep-managerd skep-agentd
ctl swarm init --advertise-addr 10.78.0.1
ctl swarm update --acme-directory https://127.0.0.1:14000/dir
SCRIPT
}

# The machine is its own name server, and its own cloud provider with an API over HTTPS.
start_providers() {
    on m1 sh -e <<'SCRIPT'
mkdir /srv/providers
cd /srv/providers
key=$(openssl rand -base64 32)
cat >knot.conf <<CONF
server:
  listen: 10.78.0.1@53
  rundir: $PWD
database:
  storage: $PWD
key:
  - id: skep
    algorithm: hmac-sha256
    secret: $key
acl:
  - id: update
    key: skep
    action: update
zone:
  - domain: example.com
    file: $PWD/zone
    acl: update
CONF
printf '%s\n' '@ 300 SOA ns admin 1 3600 600 86400 60' '@ 300 NS ns' 'ns 300 A 10.78.0.1' >zone
printf '%s\n' "LEXICON_DDNS_AUTH_TOKEN=hmac-sha256:skep:$key" LEXICON_DDNS_DDNS_SERVER=10.78.0.1 >env
echo nameserver 10.78.0.1 >/etc/resolv.conf
systemd-run knotd -c "$PWD/knot.conf"

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=cloud \
    -addext subjectAltName=DNS:ns.example.com -keyout api.key -out api.pem
cat api.pem >/etc/ssl/certs/ca-certificates.crt
systemd-run openssl s_server -www -accept 10.78.0.1:8443 -cert "$PWD/api.pem" -key "$PWD/api.key"
install -D /dev/stdin /etc/skep/floating-hooks/cloud <<'HOOK'
#!/bin/sh
exec curl -fsS -o "$(mktemp)" "https://ns.example.com:8443/assign/$1/$2"
HOOK

# For a shipped hook, files say that the address is at this host.
mkdir -p v2/reserved_ips
echo '{"droplets": [{"id": 1, "name": "m1", "networks": {}}]}' | tee 'v2/droplets?per_page=1' >'v2/droplets?per_page=50&page=1'
echo '{"reserved_ip": {"droplet": {"id": 1}}}' >v2/reserved_ips/10.78.0.50
systemd-run --same-dir openssl s_server -WWW -accept 10.78.0.1:8444 -cert api.pem -key api.key
printf 'lab\nhttps://ns.example.com:8444/v2\n' | install -m 600 /dev/stdin /etc/skep/floating-hooks/digitalocean.token
SCRIPT
}

has_record() { on m1 knotc -c /srv/providers/knot.conf zone-read example.com "$1" A | grep " A $2\$"; }
hook_succeeded() { on m1 journalctl -u skep-managerd | grep 'floating.hook address=10.78.0.50 node=m1$'; }

machines_up m1
report $? "a machine boots"
check "the providers start" start_providers || finish
check "a cluster starts" start_cluster || finish
eventually 30 "Knot serves the zone" has_record ns 10.78.0.1 || finish
check "lexicon tries the settings" on m1 ctl dns configure --provider ddns --zone example.com --env-file /srv/providers/env
check "a floating address with a hook" on m1 ctl cluster update --floating-address 10.78.0.50 --floating-hook cloud
eventually 60 "the hook calls the provider" hook_succeeded
check "a shipped hook" on m1 ctl cluster update --floating-hook digitalocean
eventually 60 "succeeds too" on m1 "ctl status | grep '10.78.0.50 is held by m1'"
check "the host has a public address" on m1 ctl node update --label-add public-address=10.78.0.1 m1
check "a route" on m1 ctl service create -d --no-resolve-image --name web --replicas 0 --https web.example.com:80 busybox
eventually 60 "lexicon makes its record" has_record web '10.78.0.[0-9]*'

check "the state is saved" on m1 ctl backup export-state /srv/state
said=$(on m1 managerd restore /srv/state --state-dir /srv/copy --advertise 10.78.0.1:3377)
says "a copy warns of the floating address" 'claims the floating address 10.78.0.50' echo "$said"
says "and says how it gets the records" 'dns configure --take-over' echo "$said"
finish
