#!/bin/busybox sh
# shellcheck shell=dash
# The first process of a virtual machine. It does what a provider would: it configures the network, and at the first boot
# it copies the machine's own files from /seed. The kernel's command line sets `address` and `gateway`.
set -e
/bin/busybox --install -s /bin
mkdir -p /dev /new /debug
mount -t devtmpfs devtmpfs /dev
while read -r module; do insmod "/modules/$module"; done </modules/order
mount -t ext4 -o noinit_itable /dev/vda /new
if [ ! -e /new/etc/seeded ]; then
    cp -a /seed/. /new/
    sync
    touch /new/etc/seeded
    sync
fi
ip link set lo up
ip address add "${address:?}/24" dev eth0
ip link set eth0 up
ip route add default via "${gateway:?}"
# An emulated processor gets little done in the usual time slice.
mount -t debugfs debugfs /debug
[ ! -e /debug/sched/base_slice_ns ] || echo 20000000 >/debug/sched/base_slice_ns
umount /dev /debug
exec switch_root /new /usr/bin/env -i /sbin/init
