#!/bin/bash
# On Debian's kernel, with the package's units, requests reach a task through IPVS and WireGuard, and its mirror survives a power cut.
# lab: own
# vm: yes
# alone: yes
# seconds: 200
# gate: Debian's kernel, mirrors
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/mirror.sh"
mirror=web ledger=web
work=$(mktemp -d -p /tmp)
trap 'writers_stop; rm -rf "$work"' EXIT

kernel_parts() { ctl node inspect --pretty "$1" | sed -nE 's/^ (Balancer|Encryption):\s*//p' | xargs; }
answers() { lab exec client curl -fsS -m 30 --noproxy '*' "http://$1:8081/hostname" | grep -x web; }
# Leaves out the mirror's own tunnel.
received() { lab exec "$1" wg show all transfer | awk '!/^skm/ { bytes += $3 } END { print bytes + 0 }'; }
download() { [ "$(lab exec client curl -fsS -m 120 --noproxy '*' http://m1:8081/big | wc -c)" -eq 1000000 ]; }
has_acknowledged() { [ "$(wc -l <"$work/acknowledged")" -ge "$1" ]; }

[ "$(dpkg --print-architecture)" = amd64 ] || { skip "the lab has virtual machines only on amd64" && finish; }
check "two virtual machines" lab up -m 1 -w 1 || finish
# One task is both web server and ledger, because a container takes long to start under emulation.
check "a server on a mirror" ctl service create -d --no-resolve-image --name web --hostname web -p 8080:80 -p 8081:81 \
    --mount source=data,target=/data --volume-mirror 64M \
    busybox sh -c 'head -c 1000000 /dev/zero >/etc/big; httpd -p 81 -h /etc; exec nc -ll -p 80 -e sh -c "$0"' "$LEDGER_SCRIPT" || finish
eventually 30 "it runs on w1, because a mirror prefers a worker" only_on web w1 1 || finish
eventually 30 "it answers through m1" answers m1 || finish
writers_start m1
eventually 10 "and through w1" answers w1
for host in m1 w1; do same "$host uses IPVS and WireGuard" "ipvs wireguard" "$(kernel_parts $host)"; done
says "the kernel of m1 has a virtual server" '^[1-9]' lab exec m1 cat /sys/module/ip_vs_rr/refcnt
before=$(received m1)
check "a download through m1 is whole" download
check "it has passed through the tunnel" test $(($(received m1) - before)) -gt 1000000

eventually 30 "the mirror has two copies" mirror_is 'two copies' || finish
eventually 30 "w1 has acknowledged five writes" has_acknowledged 5 || finish
check "w1 loses its power while the client writes" lab kill w1 || finish
writes_go_on || finish
eventually 10 "the task runs on m1" only_on web m1 1 || finish
prints_nothing "no acknowledged write is lost" lost_lines
finish
