#!/bin/bash
# A name gets its first certificate behind an outer proxy that redirects to HTTPS, speaks TLS to the host and checks its health.
# lab: own
# seconds: 20
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/https.sh"
files=$(mktemp -d -p /tmp)
trap 'rm -rf "$files"; lab down' EXIT

check "a host and a certificate authority" lab up -m 1 -w 0 --acme || finish
self_signed edge.test "$files/edge"
cat "$files/edge.key" "$files/edge.crt" >"$files/edge.pem"
cat >"$files/edge.cfg" <<CONFIG
listen edge
  mode http
  timeout connect 3s
  timeout client 30s
  timeout server 30s
  bind 10.77.0.200:80
  bind 10.77.0.200:443 ssl crt $files/edge.pem
  http-request redirect prefix https://edge.test code 301 if !{ ssl_fc }
  option forwardfor
  option httpchk GET /.well-known/skep/health
  http-check expect status 200
  server m1 10.77.0.11:443 ssl verify none sni str(edge.test) check port 80 no-check-ssl inter 200ms rise 1
CONFIG
check "the outer proxy starts" lab exec client haproxy -D -f "$files/edge.cfg"
check "it is trusted" ctl swarm update --https-trusted-proxy 10.77.0.200
lab acme dns edge.test client
check "a service has its name, and one without a DNS record" ctl service create --detach --no-resolve-image --stop-signal KILL \
    --name web --https edge.test:80 --https lost.test:80 busybox httpd -f -h /etc
eventually 90 "the name leaves the state pending" route_is edge.test '\(ready\|failed\)'
check "and has its certificate, without an error before" route_is edge.test ready
eventually 20 "the outer proxy serves it" answers 200 --cacert "$files/edge.crt" https://edge.test/hostname
eventually 20 "the host presents the real certificate" all_serve m1 https://edge.test/hostname

says "the other name has the temporary one" "Skep temporary certificate" \
    request -k -o /dev/null -w '%{certs}' --connect-to ::m1: https://lost.test/hostname
check "which does not make it ready" route_is lost.test '\(pending\|failed\)'
refuses "a name without a route has none" 'unrecognized name' request -k --connect-to ::m1: https://other.test
finish
