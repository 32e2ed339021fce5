#!/bin/bash
# Every host serves a service by HTTPS, with pebble as the certificate authority: protocols, options, refusals and faults.
# lab: own
# seconds: 90
# gate: HTTPS
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/https.sh"
files=$(mktemp -d -p /tmp)
trap 'rm -rf "$files"; lab down' EXIT

update() { ctl service update --detach --no-resolve-image "$@"; }
compose() { ctl compose -p site -f "$files/compose.yaml" "$@"; }
secret() { cat "${@:2}" | ctl secret create "$1" - >/dev/null; }
no_proxy_runs() { lacks haproxy on_each 'm1 w1' ps -e -o comm; }
# sees 'ADDRESS SCHEME' CURL-ARGUMENT...: the application is told this about its client.
sees() { request "${@:2}" | jq -r '."x-forwarded-for" + " " + ."x-forwarded-proto"' | tee /dev/stderr | grep -Ex "$1"; }
route_is_refused() { fails_with "$1" create bad 0 --dry-run --https bad.test:80; }
FORGED=(-H 'X-Forwarded-For: 192.0.2.1' -H 'X-Forwarded-Proto: http' -H 'X-Real-IP: 192.0.2.1' -H 'Forwarded: for=192.0.2.1')

check "two hosts and a certificate authority" lab up -m 1 -w 1 --acme || finish
for name in {site,app,www.app,grpc,label,own,refused,any.wild}.test; do lab acme dns "$name" m1 w1; done
check "no proxy runs without a route" no_proxy_runs

# ---- hosts that cannot serve ------------------------------------------------------------------------

check "a service publishes port 443" create holder 0 --publish 443:80
refuses "so a route is refused" holder create bad 0 --https bad.test:80
check "the service is removed" ctl service rm holder

# shellcheck disable=SC2016 # the host expands it
listener=$(lab exec w1 sh -c 'busybox httpd -f -p 80 -h /mnt >/dev/null 2>&1 & echo $!')
eventually 20 "a route is refused while a host's port 80 is in use" route_is_refused 'w1.*80'
lab exec w1 kill "$listener"
lab exec w1 mount --bind /dev/null /usr/sbin/haproxy
eventually 20 "and while a host lacks HAProxy" route_is_refused 'w1.*haproxy'
lab exec w1 umount /usr/sbin/haproxy
eventually 20 "but not when the host is repaired" create bad 0 --dry-run --https bad.test:80

# ---- one line ---------------------------------------------------------------------------------------

cat >"$files/compose.yaml" <<'YAML'
services:
  web:
    image: busybox
    pull_policy: never
    command: httpd -f -p 8000 -h /etc
    stop_signal: SIGKILL
    x-skep: {https: site.test:8000}
YAML
says "compose up prints the address" https://site.test compose up -d
eventually 30 "both hosts serve it with a valid certificate" all_serve 'm1 w1' https://site.test/hostname || finish
eventually 20 "route ls shows it" route_is site.test ready
eventually 20 "service why finds no fault" ctl service why site_web
check "HTTP redirects to HTTPS" answers '30[18] https://site.test/a\?b=c' 'http://site.test/a?b=c'
check "compose down" compose down
eventually 20 "the proxies end with the last route" no_proxy_runs
eventually 10 "and leave no key behind" no_output files_with 'PRIVATE KEY' w1 /run/skep/proxy
check "the certificate is kept" route_is site.test unused
check "compose up again" compose up -d
eventually 30 "both hosts serve it again" all_serve 'm1 w1' https://site.test/hostname
same "without a new order" 1 "$(lab acme orders)"

# ---- protocols --------------------------------------------------------------------------------------

check "a service with three ports" python_service app 'websockets grpc' --https app.test:8000 --https app.test/socket:8001 \
    --https grpc.test:8002 --https-redirect www.app.test=app.test
eventually 30 "both hosts serve it" all_serve 'm1 w1' https://app.test || finish
check "it sees the client's address and scheme" sees '10.77.0.200 https' "${FORGED[@]}" https://app.test
says_not "and no forged address" 192.0.2.1 request -f "${FORGED[@]}" https://app.test
if [ -e /proc/net/if_inet6 ]; then
    check "over IPv6 too" sees 'fd77::200 https' --connect-to '::[fd77::101]:' https://app.test
    check "also on port 80" answers '30[18] https://app.test/' --connect-to '::[fd77::11]:' http://app.test
else
    skip "this kernel has no IPv6"
fi
same "HTTP/2" '200 2' "$(request -o /dev/null -w '%{http_code} %{http_version}' https://app.test)"
eventually 20 "the WebSocket server has started" answers 426 https://app.test/socket
says "a WebSocket under a path" '^echo 1$' client websocket wss://app.test/socket/room
says "a path matches whole segments" '"path": "/sockets"' request https://app.test/sockets
eventually 20 "the name for gRPC is ready" route_is grpc.test ready
eventually 20 "the gRPC server has started" all_serve 'm1 w1' -H 'Content-Type: application/grpc' -H 'TE: trailers' -d '' https://grpc.test/a/b
says "gRPC streams both ways, and has trailers" '^one two OUT_OF_RANGE no more messages$' client grpc_echo grpc.test
says "a response is streamed" '^first second$' client stream app.test
head -c 50M /dev/urandom >"$files/upload"
digest=$(sha256sum <"$files/upload")
for version in 1.1 2; do
    says "50 MiB arrive by HTTP/$version" "${digest%% *}" request -m 120 "--http$version" --data-binary "@$files/upload" https://app.test
done
eventually 20 "one name redirects to another" answers '30[18] https://app.test/a\?b=c' 'https://www.app.test/a?b=c'
check "an unknown name reaches no service" answers '4..' -H 'Host: unknown.test' https://app.test

# ---- refusals ---------------------------------------------------------------------------------------

self_signed own.test "$files/own"
self_signed own.test "$files/other"
secret own "$files"/own.{key,crt}
secret mixed "$files"/{other.key,own.crt}
refuses "a name has one owner" site_web create bad 0 --https site.test:80
refuses "port 80 cannot be published beside routes" 'HTTPS|route' create bad 0 --publish 80:80
refuses "a certificate must fit its key" 'does not fit' create bad 0 --https own.test:80 --https-certificate mixed
refuses "and its name" 'not for bad.test' create bad 0 --https bad.test:80 --https-certificate own
refuses "a path cannot hold configuration" 'path' create bad 0 --https $'bad.test/a\n  http-request deny:80'
says_not "none of them has created a service" bad ctl service ls --format '{{.Name}}'

# ---- options ----------------------------------------------------------------------------------------

orders=$(lab acme orders)
check "a service with an own certificate" web own 1 --https own.test:80 --https-certificate own --stop-signal SIGKILL
OWN=(--cacert "$files/own.crt" https://own.test)
eventually 20 "both hosts present it" all_serve 'm1 w1' "${OWN[@]}"
same "and nothing is ordered" "$orders" "$(lab acme orders)"
OWN+=(--connect-to ::w1:)
tasks=$(ctl service ps -q own)
echo "admin:$(openssl passwd -5 honey)" | secret users
check "basic authentication and allowed addresses" update --https-basic-auth users --https-allow-add 10.77.0.192/28 own
eventually 20 "a login is required" answers 401 "${OWN[@]}"
check "a wrong password is refused" answers 401 -u admin:wax "${OWN[@]}"
check "the right one is admitted" answers 200 -u admin:honey "${OWN[@]}"
lab exec client ip addr add 10.77.0.222/24 dev eth0
check "but not from another address, even with a forged header" \
    answers 403 --interface 10.77.0.222 -H 'X-Forwarded-For: 10.77.0.200' -u admin:honey "${OWN[@]}"
same "the options have replaced no task" "$tasks" "$(ctl service ps -q own)"

OUTER=(--interface 10.77.0.222 --connect-to ::w1:)
check "an outer proxy is trusted" ctl swarm update --https-trusted-proxy 10.77.0.222
eventually 20 "it states its client's address" sees '192.0.2.1.* https' "${OUTER[@]}" -H 'X-Forwarded-For: 192.0.2.1' https://app.test
check "which counts for allowed addresses" answers 200 "${OUTER[@]}" -H 'X-Forwarded-For: 10.77.0.200' -u admin:honey "${OWN[@]}"
check "others still cannot" sees '10.77.0.200 https' --connect-to ::w1: "${FORGED[@]}" https://app.test
check "it uses the PROXY protocol" ctl swarm update --https-proxy-protocol
eventually 20 "and then its headers do not count" sees '10.77.0.222 https' "${OUTER[@]}" --haproxy-protocol "${FORGED[@]}" https://app.test
says "the protocol states the address" '"x-forwarded-for": "192.0.2.7"' client proxied app.test w1 10.77.0.222 192.0.2.7
check "others connect without it" all_serve 'm1 w1' https://app.test
check "the outer proxy is removed" ctl swarm update --https-proxy-protocol=false --https-trusted-proxy ''

check "Docker's API" start_api m1
check "Docker's client gives a route by a label" lab exec m1 docker -H unix:///run/skep/docker.sock service create -d \
    --no-resolve-image --name label --label io.skep.https=label.test:80 busybox sh -c "$SERVE"
eventually 30 "both hosts serve it" all_serve 'm1 w1' https://label.test

# ---- faults -----------------------------------------------------------------------------------------

orders=$(lab acme orders)
lab acme dns wrong.test client
lab acme dns closed.test w1
lab exec w1 nft 'add table inet closed; add chain inet closed input { type filter hook input priority -10; };
    add rule inet closed input tcp dport 80 reject with tcp reset'
lab acme dns refused.test m1
check "a service gets three names that cannot work" update --https-add={wrong,closed,refused}.test:8000 app
eventually 30 "why and status name a wrong DNS record" reports app 'DNS record .* leads to 10.77.0.200'
eventually 30 "a closed port 80" reports app 'port 80 of w1 .* cannot be reached'
eventually 30 "and the CA's refusal" reports app 'refused the order.*forbidden by policy'
same "names that fail the check are not ordered" "$orders" "$(lab acme orders)"
check "the service's other routes work" all_serve 'm1 w1' https://app.test
lab exec w1 nft delete table inet closed
check "the names are removed" update --https-rm={wrong,closed,refused}.test app

# ---- a wildcard -------------------------------------------------------------------------------------

refuses "a wildcard needs a DNS hook" acme-dns-hook update --https-add '*.wild.test:8000' app
lab exec m1 install -D /dev/stdin /etc/skep/acme-hooks/lab <<'HOOK'
#!/bin/sh
[ "$1" = begin ] && action=set || action=clear
curl -fsS --noproxy '*' -d "{\"host\": \"_acme-challenge.$3.\", \"value\": \"$5\"}" "http://acme:8055/$action-txt"
HOOK
check "the cluster gets one" ctl swarm update --acme-dns-hook lab
check "a wildcard" update --https-add '*.wild.test:8000' app
eventually 30 "both hosts serve any name under it" all_serve 'm1 w1' https://any.wild.test

# A change of the CA renews the certificates at once.
check "the cluster changes to a directory that does not exist" ctl swarm update --acme-directory https://acme:14000/typo
eventually 30 "why and status name the failing renewal" reports site_web 'cannot renew the certificate for site.test'
check "the old certificate still serves" all_serve 'm1 w1' https://site.test/hostname
finish
