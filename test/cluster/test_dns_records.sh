#!/bin/bash
# The leader keeps the routes' records in a real Knot through lexicon, and gets a wildcard's certificate by a DNS challenge.
# lab: own
# seconds: 150
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/https.sh"
command -v lexicon >/dev/null || { skip "lexicon is not installed; Debian 13 has no package of it" && finish; }
files=$(mktemp -d -p /tmp)
trap 'rm -rf "$files"; lab down' EXIT
SERVER=10.77.0.251 M1=10.77.0.11 W1=10.77.0.101 W2=10.77.0.102
KEY=aHVzaC1odXNoLWh1c2gtaHVzaC1odXNoLWh1c2gtaHU= WRONG=d3Jvbmctd3Jvbmctd3Jvbmctd3Jvbmctd3Jvbmctd3I=

route() { ctl service create --detach --no-resolve-image --name "$1" --replicas 0 --https "$2:80" busybox; }
zone() { lab exec acme knotc -c "$files/knot.conf" zone-read example.com; }
records() { zone | awk -v name="$1.example.com." '$2 == name && $4 ~ /^A/ { print $5 }' | sort -V | xargs; }
points_at() { records "$1" | tee /dev/stderr | grep -qxF "${*:2}"; }
dns_is() { ctl route ls --format '{{.Route}} {{.DNS}} {{.DNSDetail}}' | tee /dev/stderr | grep -F "$1 $2" >/dev/null; }
credentials() { printf 'LEXICON_DDNS_AUTH_TOKEN=%s\nLEXICON_DDNS_DDNS_SERVER=%s\n' "hmac-sha256:$1" $SERVER >"$files/env"; }
configure() { ctl dns configure --env-file "$files/env" "$@"; }
everything() {
    ctl dns configure && ctl info --format json && ctl audit && ctl route ls --format json && lab logs m1 managerd
    ctl status --format json || :
}

check "three hosts and a certificate authority" lab up -m 1 -w 2 --acme || finish
cat >"$files/knot.conf" <<CONF
server:
  listen: $SERVER@53
  rundir: $files
  udp-workers: 1
  tcp-workers: 1
  background-workers: 1
database:
  storage: $files
key:
  - id: skep
    algorithm: hmac-sha256
    secret: $KEY
acl:
  - id: update
    key: skep
    action: update
zone:
  - domain: example.com
    file: $files/zone
    acl: update
CONF
cat >"$files/zone" <<ZONE
@ 300 SOA ns admin 1 3600 600 86400 60
@ 300 NS ns
ns 300 A $SERVER
mail 300 A 192.0.2.25
alias 300 CNAME mail
old 300 A $M1
old 300 A $W1
ZONE
check "the lab frees port 53" lab stop acme pebble-challtestsrv || finish
lab exec acme sh -c "setsid knotd -c $files/knot.conf >$files/log 2>&1 </dev/null &"
eventually 30 "Knot serves the zone" points_at mail 192.0.2.25 || finish

# ---- the setting ------------------------------------------------------------------------------------

refuses "a wildcard needs a provider" 'ctl dns configure' route any '*.apps.example.com'
credentials "skep:$WRONG"
refuses "a wrong key" 'cannot change the zone example.com' configure --provider ddns --zone example.com
credentials "skep:$KEY"
refuses "a zone that the server lacks" 'cannot change the zone example.org' configure --provider ddns --zone example.org
refuses "another provider's variables" LEXICON_GANDI_ configure --provider gandi --zone example.com
says "none of them is stored" 'no DNS records' ctl dns configure
check "the right settings" configure --provider ddns --zone Example.com. || finish

# ---- the first records ------------------------------------------------------------------------------

check "a route" route shop shop.example.com
eventually 30 "private addresses are not published unasked" dns_is shop.example.com 'failed no healthy host'
for host in m1=$M1 w1=$W1 w2=$W2; do ctl node update --label-add "public-address=${host#*=}" "${host%=*}" >/dev/null; done
eventually 30 "labels name them" points_at shop $M1 $W1 $W2
says "with a short TTL" "shop.example.com. 60 A" zone
check "a wildcard" route any '*.apps.example.com'
for name in mail alias old gone; do route $name $name.example.com >/dev/null; done
route other other.test >/dev/null
eventually 60 "the wildcard has records" points_at '*.apps' $M1 $W1 $W2
eventually 60 "a name that will go has them too" dns_is gone.example.com "kept $W1, $W2, $M1"
ctl service rm gone >/dev/null
eventually 30 "a foreign address is reported" dns_is mail.example.com foreign
eventually 30 "and an alias" dns_is alias.example.com foreign
eventually 30 "and records that were made by hand for these hosts" reports old take-over
check "and a name in another zone" dns_is other.test outside
eventually 60 "the wildcard gets its certificate" route_is '\*.apps.example.com' ready
eventually 60 "the other name gets one by HTTP" route_is shop.example.com ready
check "a client trusts the wildcard" answers 503 https://x.apps.example.com/
says_not "no TXT record is left" TXT zone
refuses "the wildcard needs the provider" 'needs the DNS provider' ctl dns configure --remove
check "an admin hands the records over" ctl dns configure --take-over
eventually 60 "and the third host joins them" points_at old $M1 $W1 $W2

# ---- hosts come and go ------------------------------------------------------------------------------

lab kill w1
for name in shop old '*.apps'; do eventually 60 "$name leaves a lost host" points_at "$name" $M1 $W2; done
lab start w1
eventually 60 "and returns with it" points_at shop $M1 $W1 $W2
ctl node update --availability drain w1 >/dev/null
eventually 60 "a drained host leaves" points_at shop $M1 $W2
ctl node update --label-add public-address=none m1 >/dev/null
eventually 60 "and one whose label says so" points_at shop $W2
ctl node update --availability drain w2 >/dev/null
eventually 60 "without a healthy host, the name is reported" dns_is shop.example.com 'failed no healthy host'
check "its last record stays" points_at shop $W2
eventually 90 "the records of a removed route go" lacks gone zone
check "the foreign record has stayed" points_at mail 192.0.2.25
says_not "nothing shows a key" "${KEY%=}|${WRONG%=}" everything
finish
