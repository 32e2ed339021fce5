#!/bin/bash
# With cgroup v2, systemd's driver and the package's unit, the agent gives the steps of both builders the highest OOM score.
# lab: own
# vm: yes
# alone: yes
# seconds: 200
. "$(dirname "$0")/lib/test.sh"

# build BUILDKIT: the step waits for its score, and fails without it.
build() {
    printf '%s\n' 'FROM busybox' 'RUN for i in $(seq 60); do grep -qx 1000 /proc/self/oom_score_adj && exit; sleep 1; done; exit 1' |
        lab exec m1 env "DOCKER_BUILDKIT=$1" docker build --no-cache --network none -
}
# A client of version 23 or later needs buildx for BuildKit.
has_buildkit() { lab docker m1 buildx version || lab docker m1 version --format '{{.Client.Version}}' | grep '^20\.'; }

[ "$(dpkg --print-architecture)" = amd64 ] || { skip "the lab has virtual machines only on amd64" && finish; }
check "a virtual machine" lab up -m 1 -w 0 || finish
says "its engine uses systemd's driver and cgroup v2" '^systemd 2' lab docker m1 info --format '{{.CgroupDriver}} {{.CgroupVersion}}'
check "a step of the legacy builder gets the score" build 0
if has_buildkit >/dev/null 2>&1; then
    check "a step of BuildKit gets the score" build 1
else
    skip "a step of BuildKit gets the score" "docker has no buildx"
fi
says "the engine has kept its own" '^(0|-[0-9]+)' lab exec m1 sh -c 'cat "/proc/$(pidof dockerd)/oom_score_adj"'
finish
