#!/bin/bash
# HTTPS works inside the sandboxes of the package's units, and through an upgrade, a crash, a reboot and a leave.
# lab: own
# seconds: 600
. "$(dirname "$0")/../lib/test.sh"
raise_session_priority
. "$here/lib/machines.sh"
. "$here/lib/image.sh"
root=$here/../..
SKEP_BUILD=${SKEP_BUILD:-$root/build/release}
MACHINES=$(mktemp -d -p /run)
LAB=$MACHINES
trap '[ "$failed" -eq 0 ] || on m1 "ctl route ls; journalctl -n 60 -u skep-\*"; machines_down' EXIT

# The machine is its own certificate authority and name server.
start_pebble() {
    on m1 sh -e <<'SCRIPT'
cd /srv
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=acme \
    -addext subjectAltName=IP:127.0.0.1 -keyout api.key -out api.pem
cat api.pem >/etc/ssl/certs/ca-certificates.crt
echo '{"pebble": {"listenAddress": "127.0.0.1:14000", "managementListenAddress": "127.0.0.1:15000",
       "certificate": "/srv/api.pem", "privateKey": "/srv/api.key", "httpPort": 80, "tlsPort": 443}}' >pebble.json
echo 10.78.0.1 web.test >>/etc/hosts
echo nameserver 10.78.0.1 >/etc/resolv.conf
systemd-run pebble-challtestsrv -dns01 10.78.0.1:53 -management 127.0.0.1:8055 -defaultIPv4 10.78.0.1 -defaultIPv6 '' \
    -http01 '' -https01 '' -tlsalpn01 ''
systemd-run -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 pebble -config /srv/pebble.json -dnsserver 10.78.0.1:53
curl -fsS --retry 30 --retry-delay 1 --retry-connrefused -o root.pem https://127.0.0.1:15000/roots/0
SCRIPT
}

serves() { on m1 curl -fsS -m 5 --cacert /srv/root.pem https://web.test/passwd; }
proxy_run() { on m1 systemctl show -P InvocationID skep-proxy.service; }
serves_anew() { [ "$(proxy_run)" != "$1" ] && serves; }
proxy_is_off() { [ "$(on m1 systemctl show -P ActiveState skep-proxy.service)" = inactive ]; }

check "the package builds" make -s -C "$root" deb || finish
machines_up m1
report $? "a machine boots"
printf '[managers]\nm1 ansible_user=root ansible_host=10.78.0.1\n' >"$MACHINES/hosts.ini"
check "pebble starts" start_pebble || finish
check "the playbook creates a cluster" play || finish
check "the cluster uses pebble" on m1 ctl swarm update --acme-directory https://127.0.0.1:14000/dir || finish
check "no proxy runs without routes" proxy_is_off
image_busybox "$MACHINES/busybox.tar"
check "the image loads" on m1 docker load -q <"$MACHINES/busybox.tar"
check "a service gets a route" on m1 ctl service create -d --no-resolve-image --name web --https web.test:80 \
    --stop-grace-period 1s busybox httpd -f -h /etc
eventually 15 "the proxy serves it with a valid certificate" serves || finish
check "its task resolves an outside name and connects to it" \
    on m1 "docker exec \$(docker ps -q) nc -w 5 outside.test 22 -e true"

run=$(proxy_run)
check "the package is upgraded" on m1 dpkg -i /var/cache/skep.deb
check "agentd stops" on m1 systemctl stop skep-agentd
check "the proxy serves without it" serves
check "agentd starts" on m1 systemctl start skep-agentd
check "the proxy reloads" on m1 systemctl reload skep-proxy.service
eventually 10 "it serves after the reload" serves
same "it was never restarted" "$run" "$(proxy_run)"
check "the proxy crashes" on m1 systemctl kill -s KILL --kill-who=main skep-proxy.service
eventually 10 "it starts again" serves_anew "$run"
run=$(proxy_run)
check "the proxy freezes" on m1 systemctl kill -s STOP skep-proxy.service
eventually 30 "it is restarted" serves_anew "$run"

on m1 systemctl poweroff
eventually 60 "the machine shuts down" machine_is_off m1
machine_cut m1
machine_start m1 10.78.0.1
check "it boots again" machine_ready m1
eventually 30 "the proxy serves after the reboot, without the certificate authority" serves

check "the route is removed" on m1 ctl service update -d --https-rm web.test:80 web
eventually 10 "the proxy ends with the last route" proxy_is_off
check "the route is added again" on m1 ctl service update -d --https-add web.test:80 web
eventually 15 "the proxy returns" serves
check "the host leaves the cluster" on m1 ctl swarm leave --force
eventually 10 "the proxy ends with the membership" proxy_is_off
prints_nothing "its keys are gone" on m1 "find /run/skep -path '/run/skep/proxy/*' -type f"
finish
