#!/bin/bash
# On Debian's kernel, with the package's units, requests reach a real task through IPVS and WireGuard.
# lab: own
# vm: yes
# alone: yes
# seconds: 150
# gate: Debian's kernel
. "$(dirname "$0")/lib/test.sh"

kernel_parts() { ctl node inspect --pretty "$1" | sed -nE 's/^ (Balancer|Encryption):\s*//p' | xargs; }
answers() { lab exec client curl -fsS -m 30 --noproxy '*' "http://$1:8080/hostname" | grep -x web; }
received() { lab exec "$1" wg show all transfer | awk '{ bytes += $3 } END { print bytes + 0 }'; }
download() { [ "$(lab exec client curl -fsS -m 120 --noproxy '*' http://m1:8080/big | wc -c)" -eq 1000000 ]; }

[ "$(dpkg --print-architecture)" = amd64 ] || { skip "the lab has virtual machines only on amd64" && finish; }
check "two virtual machines" lab up -m 1 -w 1 || finish
check "a server on w1" ctl service create -d --no-resolve-image --name web --hostname web -p 8080:80 --constraint node.hostname==w1 \
    busybox sh -c 'head -c 1000000 /dev/zero >/etc/big; exec httpd -f -h /etc' || finish
eventually 30 "it answers through m1" answers m1 || finish
eventually 10 "and through w1" answers w1
for host in m1 w1; do same "$host uses IPVS and WireGuard" "ipvs wireguard" "$(kernel_parts $host)"; done
says "the kernel of m1 has a virtual server" '^[1-9]' lab exec m1 cat /sys/module/ip_vs_rr/refcnt
before=$(received m1)
check "a download through m1 is whole" download
check "it has passed through the tunnel" test $(($(received m1) - before)) -gt 1000000
finish
