#!/bin/bash
# The user data in deploy/cloud-init is valid, and its files and commands make a cluster of fresh hosts with systemd.
# The hosts have no network beyond their own and already have what `packages` lists, so that key is only validated.
# SKEP_PACKAGE may name a package that is already built.
# lab: own
# seconds: 60
. "$(dirname "$0")/../lib/test.sh"
raise_session_priority
. "$here/lib/machines.sh"
. "$here/lib/image.sh"
. "$here/lib/unpack.sh"
root=$here/../..
SKEP_BUILD=${SKEP_BUILD:-$root/build/release}
MACHINES=$(mktemp -d -p /run) # out of sight of other tests: their tasks mount /
LAB=$MACHINES # where images are made
work=$(mktemp -d) server=
trap '[ -z "$server" ] || kill "$server"; machines_down; rm -rf "$work"' EXIT

# Only the validator of cloud-init runs, and without a network.
schema() {
    unshare --net env PYTHONPATH="$work/cloud-init/usr/lib/python3/dist-packages" \
        /usr/bin/python3 "$work/cloud-init/usr/bin/cloud-init" schema --config-file "$1"
}
# fill FILE CHECKSUM [TOKEN]: prints the user data as the README fills it in.
fill() {
    sed "s|<PACKAGE_URL>|http://10.78.0.254:8000/skep.deb|; s|<PACKAGE_SHA256>|$2|; s|<MANAGERS>|10.78.0.1|
         ${3:+s|<JOIN_TOKEN>|$3|}" "$root/deploy/cloud-init/$1.yml"
}
# boot HOST FILE CHECKSUM [TOKEN]: writes the files, and runs the commands as one script of sh, as cloud-init does.
boot() {
    fill "${@:2}" | /usr/bin/python3 -c '
import shlex, sys, yaml
data = yaml.safe_load(sys.stdin)
for f in data["write_files"]:
    print("printf %s", shlex.quote(f["content"]), "| install -D -m", f["permissions"], "/dev/stdin", f["path"])
print("\n".join(data["runcmd"]))' | on "$1" 'cat >/root/user-data.sh && sh /root/user-data.sh </dev/null'
}

check "the libraries of cloud-init" "$root/deploy/deps.sh" python3-{configobj,jinja2,jsonpatch,jsonschema,netifaces,oauthlib,requests,serial,yaml}
check "cloud-init is unpacked" unpack_package cloud-init "$work/cloud-init"
for file in "$root"/deploy/cloud-init/*.yml; do
    says "${file##*/} is valid" '^Valid' schema "$file"
done
sed 's/permissions:/mode:/' "$root/deploy/cloud-init/worker.yml" >"$work/wrong.yml"
refuses "the validator notices a wrong key" "'mode' was unexpected" schema "$work/wrong.yml"

if [ -z "${SKEP_PACKAGE:-}" ]; then
    check "a package" make -s -C "$root" deb
    SKEP_PACKAGE=$(echo "$root"/build/skep_*_"$(dpkg --print-architecture)".deb)
fi
install -D -m 0644 "$SKEP_PACKAGE" "$work/served/skep.deb"
sum=$(sha256sum <"$SKEP_PACKAGE" | cut -d ' ' -f 1)
machines_up m1 m2 m3 w1 >"$work/machines.log" 2>&1
report $? "four fresh hosts boot"
[ "$failed" -eq 0 ] || { tail -n 20 "$work/machines.log"; finish; }
ip netns exec "$NETS-switch" python3 -m http.server -b 10.78.0.254 -d "$work/served" 8000 >/dev/null 2>&1 &
server=$!

refuses "a forgotten placeholder is named" '<JOIN_TOKEN>' boot w1 worker "$sum"
refuses "a package with another checksum is refused" 'did NOT match' boot w1 worker "$(sha256sum </dev/null | cut -d ' ' -f 1)" unused
check "and not installed" on w1 test ! -e /usr/bin/agentd

check "the first manager creates the cluster" boot m1 first-manager "$sum" || finish
managers=$(on m1 ctl token create -q --role manager --uses 2 --expires 1h)
workers=$(on m1 ctl token create -q --label zone=a --uses 1 --expires 1h)
fill worker "$sum" "$workers" >"$work/filled.yml"
says "a filled file is valid" '^Valid' schema "$work/filled.yml"
boot m2 manager "$sum" "$managers" >"$work/m2.log" 2>&1 &
m2=$!
boot m3 manager "$sum" "$managers" >"$work/m3.log" 2>&1 &
m3=$!
check "a worker joins" boot w1 worker "$sum" "$workers"
wait $m2 && wait $m3
report $? "two managers join at the same time"
[ "$failed" -eq 0 ] || tail -n 20 "$work"/m[23].log

is_whole() {
    [ "$(on m1 "ctl node ls --format '{{.Hostname}} {{.Status}} {{.ManagerStatus}}'" | sed 's/Leader\|Reachable/manager/' | sort | xargs)" = \
        "m1 Ready manager m2 Ready manager m3 Ready manager w1 Ready" ]
}
eventually 60 "three managers and a worker are ready" is_whole
same "the tokens are used up" 2 "$(on m1 ctl token ls | grep -cE ' (2/2|1/1) ')"
for host in m2 w1; do
    check "$host has deleted its token" on $host test ! -e /etc/skep/token
    check "and its daemons restart without it" on $host systemctl restart skep-managerd skep-agentd
done
eventually 60 "the cluster is whole again" is_whole
image_busybox "$MACHINES/busybox.tar"
on w1 docker load -q <"$MACHINES/busybox.tar"
check "a service runs on the node with the token's label" \
    on m1 "ctl service create -q --no-resolve-image --wait-timeout 120s --name web --constraint node.labels.zone==a busybox sleep 3600"
says "which is the worker" '^web\.1\.' on w1 "docker ps --format '{{.Names}}'"
finish
