#!/bin/bash
# Runs a command with cgroup v2 in /sys/fs/cgroup, also on a machine that has version 1 there and version 2 in
# /sys/fs/cgroup/unified. The controllers then stay with version 1, so containers can be frozen but have no limits.
set -eu
[ ! -e /sys/fs/cgroup/cgroup.controllers ] || exec "$@"
group=/sys/fs/cgroup/unified/skep-cgroup2-$$
mkdir $group
trap 'find $group -depth -type d -delete' EXIT
(
    echo 0 >$group/cgroup.procs
    exec unshare --cgroup --mount --propagation private \
        sh -ec 'umount -l /sys/fs/cgroup; mount -t cgroup2 cgroup2 /sys/fs/cgroup; exec "$@"' sh "$@"
)
