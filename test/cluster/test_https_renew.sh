#!/bin/bash
# Certificates are replaced before their time: on the advice of a CA that lists a challenge without a token first, and by `route renew`.
# lab: own
# seconds: 80
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/https.sh"
files=$(mktemp -d -p /tmp)
trap 'rm -rf "$files"; lab down' EXIT
KEY=aHVzaC1odXNoLWh1c2gtaHVzaC1odXNoLWh1c2g

route() { ctl service create --detach --no-resolve-image --name "$1" --replicas 0 --https "$1.test:80" "${@:2}" busybox; }
orders_are() { [ "$(lab acme orders)" = "$1" ]; }
served_key() { lab exec client openssl s_client -connect "$1:443" -servername "$2" </dev/null 2>/dev/null | openssl x509 -noout -pubkey; }
has_other_key() { served_key "$1" "$2" >"$files/now" && ! cmp "$files/now" "$files/$2"; }
keep_key() { served_key m1 "$1" >"$files/$1"; }
binding() { printf '%b' "$1" >"$files/binding" && ctl swarm update --acme-eab-file "$files/binding"; }
leader() { ctl node ls --format '{{.Hostname}} {{.ManagerStatus}}' | awk '$2 == "Leader" { print $1 }'; }
everything() { ctl info && ctl info --format json && ctl audit && ctl route ls && lab logs m1 managerd; }
issued() { [ "$(lab logs "$(leader)" managerd | grep -c certificate.issued)" = "$1" ]; }

check "three managers and a certificate authority" lab up -m 3 -w 0 --acme || finish
ca=10.77.0.251
for name in web other; do lab acme dns $name.test m1; done
printf '200 3600\n{"suggestedWindow": {"start": "2020-01-01T00:00:00Z", "end": "2020-01-02T00:00:00Z"}}' >"$files/advice"
lab exec acme sh -c "cd /etc/skep; setsid /usr/bin/python3 $here/https/newer_ca.py $ca $files >/dev/null 2>&1 </dev/null &"
eventually 30 "the newer CA listens" listens_on acme 14001

# ---- the binding, which pebble checks in test_acme.c ------------------------------------------------

check "the cluster uses it" ctl swarm update --acme-directory "https://$ca:14001/dir"
refuses "a binding needs an ID" KEYID:KEY binding "$KEY"
refuses "and a whole key" 'copy both again' binding id:aHVzaA
says_not "a binding in place of the file is not repeated" "$KEY" sh -c "! lab ctl swarm update --acme-eab-file id:$KEY 2>&1"
check "a binding as an editor saves it" binding "\xef\xbb\xbfid:$KEY= \r\n"
says_not "nothing shows it" "$KEY|hush" everything
check "it is removed" ctl swarm update --acme-eab-file ''

# ---- renewal information ----------------------------------------------------------------------------

check "a route" route web
eventually 60 "a window in the past causes a second order" orders_are 2 || finish
eventually 30 "which succeeds" issued 2
printf '404 3600\n' >"$files/advice"
eventually 30 "the route is ready" route_is web.test ready

# ---- route renew ------------------------------------------------------------------------------------

keep_key web.test
says "route renew waits for the certificate" 'web.test is served with a new key' ctl route renew Web.test
for host in m1 m2 m3; do check "$host has the new key" has_other_key $host web.test; done
says "the audit log has it" 'route renew +web.test' ctl audit
refuses "an unknown name" 'no route has this name' ctl route renew none.test

self_signed own.test "$files/own"
cat "$files/own.key" "$files/own.crt" | ctl secret create own - >/dev/null
check "a route with an own certificate" route own --https-certificate own
check "another route" route other
eventually 60 "it is ready" route_is other.test ready
keep_key other.test
refuses "--all says what to do for the own certificate" "own.test: .*ctl secret update own FILE" ctl route renew --all
check "but renews the others" has_other_key m1 other.test
refuses "a fifth certificate is refused" 'try again after 20' ctl route renew web.test
check "each certificate took one order" orders_are 6

# ---- a host is lost ---------------------------------------------------------------------------------

lost=$(leader)
left=$(printf '%s\n' m1 m2 m3 | grep -vx "$lost" | head -1)
keep_key other.test
lab acme dns other.test
refuses "a failure is reported" 'no new certificate yet: .*DNS record' ctl route renew other.test
same "the former certificate goes on serving" "$(cat "$files/other.test")" "$(served_key "$left" other.test)"
lab kill "$lost"
lab acme dns other.test "$lost" "$left"
eventually 90 "a host that is down is named" route_is other.test "renewal-failing .*$lost .*is down"
lab acme dns other.test "$left"
eventually 60 "the new leader completes the renewal" has_other_key "$left" other.test
finish
