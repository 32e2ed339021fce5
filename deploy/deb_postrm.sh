#!/bin/sh
# Runs after a package is removed. Even a purge deletes no data, which may be the cluster's last copy.
set -e
stays() { [ -z "$(ls -A "$1" 2>/dev/null)" ] || echo "skep: $1 stays. It contains $2."; }

if [ "$1" = remove ] || [ "$1" = purge ]; then
    engine=$(timeout 10 docker info --format '{{.DockerRootDir}}' 2>/dev/null) || engine=
    engine=${engine:-/var/lib/docker}
    rm -rf "$engine/skep-copies/.reserve" "$engine/volumes/.skep-copies/.reserve" # only empty files
    stays /var/lib/skep "this node's keys and, on a manager, the cluster's state and secrets"
    stays /etc/skep "the daemons' options"
    stays "$engine/volumes" "the engine's volumes"
    stays "$engine/skep-copies" "copies of volumes"
    stays "$engine/volumes/.skep-copies" "copies of volumes"
    stays "$engine/skep-mirrors" "the disks of mirrors"
fi
[ "$1" != purge ] || rm -rf /etc/systemd/system/skep-metrics.socket.d/10-port.conf /var/lib/skep-ui /var/lib/skep-patch
[ ! -d /run/systemd/system ] || systemctl daemon-reload
