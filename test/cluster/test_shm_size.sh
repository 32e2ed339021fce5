#!/bin/bash
# --shm-size of `service create` and `service update` sets the size of /dev/shm in a task.
# lab: -m 1 -w 1
# seconds: 20
. "$(dirname "$0")/lib/test.sh"

has_kib() { ctl exec shm.1 grep -q " /dev/shm .*size=$1k" /proc/mounts; }

ctl service create -d --no-resolve-image --name shm --shm-size 5m --stop-grace-period 0s busybox sleep 600 >/dev/null
eventually 60 "/dev/shm has the size from create" has_kib 5120
ctl service update -d --shm-size 7m shm >/dev/null
eventually 60 "/dev/shm has the size from update" has_kib 7168
same "inspect shows it" 7340032 "$(ctl service inspect -f '{{.Spec.TaskTemplate.ContainerSpec.ShmSize}}' shm)"
ctl service rm shm >/dev/null
finish
