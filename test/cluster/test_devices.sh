#!/bin/bash
# Devices, privileges and namespaces of the host reach a task, and only on hosts whose agentd.conf allows them.
# lab: -m 1 -w 1
# seconds: 60
. "$(dirname "$0")/lib/test.sh"

create() { ctl service create -d --no-resolve-image --stop-grace-period 0s --name "$@" busybox sleep 600 >/dev/null; }
shows() { ctl service ps --no-trunc --format '{{.Node}} {{.CurrentState}} {{.Error}}' "$1" | grep -E -- "$2"; }
has_kib() { ctl exec plain.1 grep -q " /dev/shm .*size=$1k" /proc/mounts; }
configure_w1() { lab stop w1 agentd && printf '%s\n' "$@" | lab exec w1 tee /etc/skep/agentd.conf && lab start w1 agentd && lab settle; }

ctl network create -d overlay devices >/dev/null
create plain --shm-size 5m --device /dev/zero:/dev/nothing:r --security-opt no-new-privileges:true --ipc shareable
create strong --privileged --restart-condition none
create watcher --pid host --network devices
create serial --device /dev/ttySKEP0
create gpu --gpus 100

eventually 60 "/dev/shm has the size from create" has_kib 5120
check "a harmless device needs no permission" ctl exec plain.1 test -c /dev/nothing
says "a security option applies" 'NoNewPrivs:\s1' ctl exec plain.1 cat /proc/1/status
check "an update with Docker's client" lab exec m1 sh -c 'ctl api --listen unix:///run/devices.sock >/dev/null 2>&1 &
    for i in $(seq 300); do [ -S /run/devices.sock ] || sleep 0.1; done
    docker -H unix:///run/devices.sock service update -d --label-add by=docker plain; rc=$?
    kill $!; rm -f /run/devices.sock; exit $rc'
same "it keeps the settings that it does not know" "docker /dev/zero:/dev/nothing:r 5242880 shareable" \
    "$(ctl service inspect plain | jq -r '.[0].Spec | "\(.Labels.by) \(.TaskTemplate.ContainerSpec | "\(.Devices[0]) \(.ShmSize) \(.IpcMode)")"')"
ctl service update -d --shm-size 7m --device-rm /dev/zero --security-opt no-new-privileges=false plain >/dev/null
eventually 60 "/dev/shm has the size from update" has_kib 7168
check "the device is removed" ctl exec plain.1 test ! -e /dev/nothing
says "and so is the security option" 'NoNewPrivs:\s0' ctl exec plain.1 cat /proc/1/status
same "inspect shows the size" 7340032 "$(ctl service inspect -f '{{.Spec.TaskTemplate.ContainerSpec.ShmSize}}' plain)"

eventually 30 "a privileged task names the line to add" shows strong 'Pending.*not allowed on 2 nodes: add the line .*allow privileged'
eventually 30 "so does a task with another device" shows serial 'Pending.*allow device=/dev/ttySKEP0'
eventually 30 "a task waits for its GPUs" shows gpu 'Pending.*missing device on 2 nodes: 100 GPUs'
refuses "a wrong security option is named" 'security-opt' ctl service update -d --security-opt secomp=unconfined plain
refuses "a profile that is no JSON is named" '/etc/passwd:1' ctl service update -d --security-opt seccomp=/etc/passwd plain
refuses "so is a wrong key of --gpus" 'unknown key "cuont"' ctl service update -d --gpus cuont=1 gpu

check "one host allows the device" configure_w1 'allow device=/dev/ttySKEP*'
eventually 60 "but does not have it" shows serial 'missing device on 1 node: /dev/ttySKEP0'
trap 'rm -f /dev/ttySKEP0' EXIT # The hosts share this machine's /dev.
lab exec w1 mknod /dev/ttySKEP0 c 1 3
check "that host allows privileged tasks" configure_w1 'allow privileged'
eventually 60 "the task starts where the device is" shows serial '^w1 Running'
# A machine that runs the lab in a container may lack a capability, and then no privileged container starts in it.
is_privileged() { [ "$(lab docker w1 inspect -f '{{.HostConfig.Privileged}}' "$(lab docker w1 ps -aqf name=strong)")" = true ]; }
eventually 60 "the engine there is asked for a privileged container" is_privileged
eventually 60 "the permission includes the host's processes" shows watcher '^w1 Running'
says "the task sees them" dockerd ctl exec watcher.1 ps
check "a host that allows everything still has no GPU" shows gpu 'Pending.*missing device on 2 nodes'
finish
