#!/bin/bash
# Tasks cannot mount the data of the engine and of its containerd, wherever a host keeps it.
# lab: own
# seconds: 120
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/image.sh"
SKEP_BUILD=${SKEP_BUILD:-$here/../../build/release}
LAB=$(mktemp -d) # where images are made
trap 'lab down 2>/dev/null; rm -rf "$LAB"' EXIT
disk=/opt/disk

mounts() { # NAME MOUNT
    ctl service create -d --no-resolve-image --name "$1" --restart-condition none --stop-grace-period 1s \
        --mount "type=bind,target=/x,$2" busybox sleep 3600 >/dev/null
}
state() { ctl service ps --no-trunc --format '{{.CurrentState}} {{.Error}}' "$1"; }
is() { state "$1" | grep -E "$2" || { state "$1" && false; }; }
refused() { # PATH
    local name=refused$((++count))
    mounts $name "source=$1"
    eventually 20 "a task that mounts $1 is rejected" is $name '^Rejected.*allow-engine-access'
}
count=0

# restart_engine SETTINGS: the engine starts anew with more settings in its daemon.json, and gets its image again.
restart_engine() {
    lab stop m1 agentd && lab stop m1 dockerd &&
        lab exec m1 sh -c "jq '$1' /etc/docker/daemon.json >/run/daemon.json && cp /run/daemon.json /etc/docker/" &&
        lab start m1 dockerd && lab docker m1 load -q <"$LAB/busybox.tar" && lab start m1 agentd && lab settle
}
# A containerd that is a service of its own, as on most hosts. The lab's engines otherwise start theirs.
start_containerd() {
    lab exec m1 sh -c "mkdir -p $disk && mount -t tmpfs disk $disk &&
        printf 'version = 2\nroot = \"$disk/layers\"\ndisabled_plugins = [\"io.containerd.grpc.v1.cri\"]\n' >/run/containerd.toml &&
        { setsid containerd --config /run/containerd.toml >/run/containerd.log 2>&1 </dev/null & }"
}
hidden() { lab docker m1 exec "$(task_on watcher m1)" find "${@/#//x}" -mindepth 1 2>&1 | head -n 5; }

image_busybox "$LAB/busybox.tar"
check "a cluster" lab up -m 1 -w 0
check "a containerd with its data on another disk" start_containerd
eventually 20 "it listens" lab exec m1 test -S /run/containerd/containerd.sock
check "the engine moves to that disk" restart_engine \
    ". + {\"data-root\": \"$disk/engine\", containerd: \"/run/containerd/containerd.sock\"}"
private=("$disk/engine/network" "$disk/layers")
case $(lab docker m1 info -f '{{.Driver}}') in
overlay2) private+=("$disk/engine/image/overlay2/"{imagedb,layerdb/sha256} "$disk/engine/overlay2") ;;
overlayfs) private+=("$disk/engine/rootfs") ;;
esac
mounts logs "source=$disk/engine/containers,readonly"
eventually 30 "a task may read the containers' logs" is logs ^Running
# This folder exists from the first container on. It is readable only within a read-only mount of more.
[ "$(lab docker m1 info -f '{{.Driver}}')" != overlay2 ] || refused "$disk/engine/image/overlay2/layerdb/mounts"
for path in $disk "${private[@]}" "$disk/layers/io.containerd.metadata.v1.bolt" /run/containerd/containerd.sock; do
    refused "$path"
done
mounts watcher source=/,readonly
eventually 20 "a task may look at the whole host" is watcher ^Running
prints_nothing "it finds the private folders empty" hidden "${private[@]}"
says "it finds the logs" "$disk/engine/containers/." hidden "$disk/engine/containers"
check "remove the services" ctl service rm $(ctl service ls -q)
eventually 30 "no container is left" no_containers

# With vfs a container's own root lies among the guarded layers.
check "the engine changes to the storage driver vfs" restart_engine \
    ". + {\"data-root\": \"$disk/plain\", \"storage-driver\": \"vfs\", features: {\"containerd-snapshotter\": false}}"
mounts logs "source=$disk/plain/containers,readonly"
eventually 30 "a task with a harmless mount runs" is logs ^Running
# This folder exists from the first container on. It is readable only within a read-only mount of more.
[ "$(lab docker m1 info -f '{{.Driver}}')" != overlay2 ] || refused "$disk/engine/image/overlay2/layerdb/mounts"
refused "$disk/plain/vfs"
finish
