#!/bin/bash
# `cluster patch` updates and reboots three virtual machines while the shop on a mirror takes orders, and none is lost. That holds
# when the laptop is lost halfway, and when a host does not come back. Each part prints how many requests have failed.
#   PROOF_PARTS         some of the parts at the end of this file
# lab: own
# vm: yes
# seconds: 2400
# shellcheck disable=SC2317,SC2016 # the parts are called by name, and the hosts expand their commands
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/mirror.sh"
. "$here/lib/shop.sh"
ENTRANCE=10.77.0.50 NEXT_KERNEL=9.9.0-1-amd64
mirror=shop
work=$(mktemp -d -p /srv) orders=$work/orders
. "$here/lib/patch.sh"
trap 'customers_stop; power_stop; cat "$work"/*.log; lab down; rm -rf "$work"' EXIT

on() { lab exec "$1" sh -c "$2"; }
is_off() { ! pgrep -f -- "^qemu-system.* -pidfile [^ ]*/$(basename "${SKEP_LAB_DIR:-skep-lab}")/[^ ]*machines/$1/pid" >/dev/null; }
switch_on() { lab start "$1"; }
laptop() { lab exec client env -C "$work" HOME="$work" bash -c "$1"; }
# The lab would choose a manager, which may be the one that reboots.
shop_sql() { laptop "ctl exec shop_db.1 psql -U shop -Atc ${1@Q}" </dev/null; }
up() { lab exec m1 env -C "$work/shop" ctl compose up -d --pull never --wait-timeout 900 "$@" </dev/null; }

# As in mirror_shop.sh, the shop has no health checks.
set_up_shop() {
    cp -r "$SHOP" "$work/shop" && sed -i "$SHOP_UNPROTECTED" "$work/shop/compose.yaml" &&
        printf '%s\n' "${SHOP_IMAGES[@]}" >"$work/shop/.env" &&
        sed -i 's/# x-skep: {https:/x-skep: {https:/; s/service_healthy/service_started/' "$work/shop/compose.yaml" &&
        printf '%s\n' 'x-skep: {mirror: 1G}' services: '  '{front,api,redis,db}': {healthcheck: {disable: true}}' \
            >"$work/shop/compose.override.yaml" &&
        lab acme dns shop.example.com "$ENTRANCE" && ctl cluster update --floating-address "$ENTRANCE" && up db &&
        until ctl exec shop_db.1 pg_isready -h 127.0.0.1 </dev/null; do sleep 3; done && up --scale front=2
}

set_up_laptop() {
    local host
    ssh-keygen -q -t ed25519 -N '' -f "$work/key" || return
    for host in "${HOSTS[@]}"; do on "$host" 'cat >>/root/.ssh/authorized_keys && sync' <"$work/key.pub" || return; done
    printf '%s\n' "IdentityFile $work/key" 'StrictHostKeyChecking no' "UserKnownHostsFile $work/known" 'LogLevel ERROR' 'BatchMode yes' |
        laptop 'cat >/etc/ssh/ssh_config' && laptop 'ctl context create prod root@10.77.0.1{1,2,3} && ctl context use prod' </dev/null
}

# The machines boot a kernel from outside their disks, so these files only stand for a new one. kernel VERSION [drbd]
kernel() {
    local modules=$work/tree/usr/lib/modules/$NEXT_KERNEL
    mkdir -p "$modules" "$work/tree/boot" && touch "$work/tree/boot/vmlinuz-$NEXT_KERNEL" "$modules"/modules.{order,builtin,builtin.modinfo} &&
        { [ -z "${2:-}" ] || cp "$(find "$("$here/machines/vm_disk.sh" kernel)" -name drbd.ko)" "$modules"; } &&
        package kernel "$1" "depmod $NEXT_KERNEL"
}

# period NAME: the requests from now on are counted under this name.
period() { customers_begin "$1" && period=$1; }

nothing_is_lost() {
    customers_begin "after-$period"
    eventually 30 "the shop sells" orders_flow && eventually 30 "the mirror has two copies" mirror_is 'two copies'
    customers_stop
    prints_nothing "none of $(orders_taken) acknowledged orders is lost" orders_lost
    prints_nothing "no two hosts were ever off together" cat "$work/overlaps"
    echo "  $(orders_failed "$period") requests have failed in this part, and $(orders_taken "$period") have succeeded:"
    orders_failures "$period" | cut -d ' ' -f 1,2 | sort | uniq -c
    customers_start between "$ENTRANCE"
}

part_bad_kernel() {
    period bad-kernel && kernel 2 && publish
    refuses "no host reboots into a kernel without DRBD" "not rebooted.*$NEXT_KERNEL, has no module drbd" patch
    prints_nothing "no host has rebooted" cat "$work/boots"
    same "and only one has that kernel" '1 1 2' "$(versions_of kernel | xargs -n 1 | sort | xargs)"
}

part_all() {
    period all && kernel 3 drbd && publish
    says "the patching installs a good kernel" 'All hosts are patched' patch
    same "every host has it" '3 3 3' "$(versions_of kernel)"
    same "and has rebooted once" 'm1 m2 m3' "$(boots)"
    nothing_is_lost
}

# Only the host with the database gets this update.
part_accidents() {
    local host
    host=$(active) && period accidents && touch "$work/$host.stays-off" && package system 2 'touch /run/reboot-required' && publish "$host"
    patch_start lost "$(printf '%s\n' "${HOSTS[@]}" | sed "/$host/d; s/^/--skip /" | xargs)"
    eventually 120 "$host, which has the database, is told to reboot" grep 'It reboots' "$work/lost.log" &&
        eventually 60 "it shuts down" test -e "$work/$host.off" || return
    check "the laptop is lost meanwhile" kill -9 -- "-$(pgrep -f -o '^ctl cluster patch --skip')"
    refuses "the host does not come back, so the next run stops" "node $host is not ready" patch --force --wait-timeout 20s
    period without-host
    eventually 30 "the shop sells without it" orders_flow
    rm "$work/$host.stays-off"
    says "when it is back, the patching goes on" 'All hosts are patched' patch
    same "no other host has rebooted" "$host" "$(boots)"
    period=accidents && nothing_is_lost
}

LAB_VM_IMAGES=$("$here/images/build.sh") && export LAB_VM_IMAGES
shop_url=https://shop.example.com
{
    mkdir "$orders" && check "three virtual machines" lab up -m 3 -w 0 --acme && check "the shop" set_up_shop &&
        check "a laptop" set_up_laptop && check "a repository" install_first kernel system &&
        eventually 60 "the mirror has two copies" mirror_is 'two copies' && customers_start first "$ENTRANCE" &&
        eventually 60 "the shop sells" orders_flow
} || finish
power_start
for part in ${PROOF_PARTS:-bad_kernel all accidents}; do
    echo "  -- $part"
    "part_$part" || break
done
finish
