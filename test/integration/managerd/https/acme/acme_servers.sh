#!/bin/bash
# Runs the servers of test_acme.c in its namespaces: a name server, pebble, and HAProxy, which answers challenges at
# 127.0.0.1 and ::1, and something else at 127.0.0.2. The CA is at port 14000, behind newer_ca.py at 14001, and with
# external account bindings at 14002. Prints a line when they are ready.
#   acme_servers.sh FOLDER THUMBPRINT
set -eu
newer_ca=$PWD/test/cluster/https/newer_ca.py
cd "$1"
PATH=$PATH:/usr/sbin:/sbin
ip link set lo up
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=acme \
    -addext subjectAltName=IP:127.0.0.1 -keyout api.key -out api.pem 2>/dev/null
echo nameserver 127.0.0.1 >resolv.conf
echo hosts: dns >nsswitch.conf
mount --bind resolv.conf /etc/resolv.conf
mount --bind nsswitch.conf /etc/nsswitch.conf
mount -t tmpfs tmpfs /etc/ssl/certs
cp api.pem /etc/ssl/certs/ca-certificates.crt
cat >pebble.json <<JSON
{"pebble": {"listenAddress": "127.0.0.1:14000", "certificate": "api.pem", "privateKey": "api.key", "httpPort": 80,
            "tlsPort": 443, "domainBlocklist": ["refused.test"],
            "certificateValidityPeriod": 9000, "profiles": {"default": {"validityPeriod": 9000}}}}
JSON
cat >bound.json <<JSON
{"pebble": {"listenAddress": "127.0.0.1:14002", "certificate": "api.pem", "privateKey": "api.key", "httpPort": 80, "tlsPort": 443,
            "externalAccountBindingRequired": true, "externalAccountMACKeys": {"customer": "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY"}}}
JSON
cat >haproxy.cfg <<CONFIG
global
    maxconn 100
frontend challenges
    mode http
    timeout client 1m
    bind 127.0.0.1:80,127.0.0.2:80,[::1]:80
    http-request return content-type text/plain string other if { dst 127.0.0.2 } || !{ hdr_sub(host) .test }
    http-request return content-type text/plain lf-string %[path,field(-1,/)].$2
CONFIG
# Newer versions have renamed the option, and need a certificate for DNS over HTTPS unless that is off.
dns=(-dnsserver 127.0.0.1:53 -doh '')
pebble-challtestsrv -h 2>&1 | grep -q -e -dnsserver || dns=(-dns01 127.0.0.1:53)
{
    haproxy -db -f haproxy.cfg &
    pebble-challtestsrv "${dns[@]}" -management 127.0.0.1:8055 -defaultIPv4 '' -defaultIPv6 '' \
        -http01 '' -https01 '' -tlsalpn01 '' &
    for config in pebble.json bound.json; do
        PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 PEBBLE_AUTHZREUSE=0 pebble -config $config -dnsserver 127.0.0.1:53 &
    done
    /usr/bin/python3 "$newer_ca" 127.0.0.1 . &
} >servers.log 2>&1

request() { curl -fs -o /dev/null --noproxy '*' --retry 60 --retry-delay 1 --retry-connrefused "$@"; }
record() { request -d "{\"host\": \"$2\", \"addresses\": [\"$3\"]}" "http://127.0.0.1:8055/add-$1"; }

for port in 14000 14001 14002; do request --cacert api.pem https://127.0.0.1:$port/dir; done
request http://127.0.0.1/
record a good.test 127.0.0.1
record a other.test 127.0.0.2
for address in 127.0.0.3 127.0.0.1 127.0.0.2; do record a mixed.test $address; done
for address in ::1 fd00::1; do record aaaa mixed.test $address; done
echo ready
wait
