#!/bin/bash
# Builds that nothing needs go when the disk is short of space, or at once with `prune-builds`. All others stay.
# lab: -m 1 -w 0
# seconds: 200
. "$(dirname "$0")/lib/test.sh"
dir=/run/former-builds folder=/var/lib/docker/tmp

in_dir() { lab exec m1 env -C $dir "$@"; }
# shellcheck disable=SC2016 # the inner shell expands it
put() { in_dir sh -c 'cat >"$1"' sh "$1"; }
compose() { in_dir timeout 240 ctl compose -p shop "$@"; }
builds() { printf 'FROM busybox\nRUN echo %s >/version\nLABEL version=%s\n' "$1" "$1" | put Dockerfile && compose build; }
# Reads the steps' commands, so that the legacy builder's images without a name count too.
versions() {
    lab exec m1 sh -c 'docker images -aq | xargs -n 1 docker history --no-trunc' | sed -n 's/.*echo \(.*\) >.version.*/\1/p' | sort -u | xargs
}
has_versions() { [ "$(versions)" = "$1" ]; }
restart_with() { lab exec m1 sh -c "echo $1 >/etc/skep/agentd.conf" && lab stop m1 agentd && lab start m1 agentd && lab settle; }
serves() { compose exec app cat /version | grep -qx "$1"; }

lab exec m1 mkdir -p $dir
put compose.yaml <<<"services: {app: {image: app, build: ., command: sleep 10000, stop_signal: KILL, network_mode: none}}"
check "a first release" builds 1-former
check "is deployed" compose up -d
check "a second one" builds 2-serving
check "is deployed" compose up -d
check "the former container goes" lab docker m1 container prune -f
check "a build is never deployed" builds 3-unused
check "nor is one" builds 4-tagged
check "to which somebody gives a name" lab docker m1 tag app mine
check "nor is the one that is still listed" builds 5-listed
check "nor the latest" builds 6-latest
same "with room, all stay" "1-former 2-serving 3-unused 4-tagged 5-listed 6-latest" "$(versions)"

check "no inodes are left" lab exec m1 mount -t tmpfs -o size=1m,nr_inodes=1 full $folder
eventually 60 "only the build that nothing needs goes" has_versions "1-former 2-serving 4-tagged 5-listed 6-latest"
check "make room" lab exec m1 umount $folder

check "one more is built" builds 7-latest
check "the agent gets the option" restart_with "prune-builds true"
eventually 120 "the build that is no longer listed goes although there is room" has_versions "1-former 2-serving 4-tagged 6-latest 7-latest"
check "a rollback" ctl stack rollback shop
eventually 30 "finds its image" serves 1-former
check "so does the next up" compose up -d
eventually 30 "which has the latest build" serves 7-latest
finish
