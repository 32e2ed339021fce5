#!/bin/bash
# The command lines of the latest release give the same values and exit statuses as with that release's own programs.
# FROM_RELEASE names the commit of another release.
# lab: own
# seconds: 400
# alone: yes
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/releases.sh"
raise_session_priority
release=${FROM_RELEASE:-$LATEST_RELEASE}
needs_release "$release"
root=$(cd "$here/../.." && pwd)
new=${SKEP_BUILD:-$root/build/release}
base=${SKEP_LAB_DIR:-/run/skep-lab}
files=$(mktemp -d -p "$root/build")
trap 'rm -rf "$files"; for dir in "$base"{,-old,-mix}; do SKEP_LAB_DIR=$dir lab down; done 2>/dev/null' EXIT

# drained_cluster LAB BUILD: few of the lines need a container.
drained_cluster() (
    export SKEP_LAB_DIR=$1 SKEP_BUILD=$2
    lab up -m 1 -w 1 && ctl node update --availability drain m1 && ctl node update --availability drain w1
)
check "a cluster of the release" drained_cluster "$base-old" "$old"
check "a cluster of this version" drained_cluster "$base" "$new"
check "a cluster of this version for the release's ctl" drained_cluster "$base-mix" "$new"
git -C "$root" archive "$release" test/compat | tar x -C "$files"
out=$(SKEP_BUILD=$new "$root/test/compat/released.py" "$files/test/compat" "$old/ctl" "$base-old" "$base" "$base-mix")
status=$?
echo "  ${out//$'\n'/$'\n'  }"
report $status "every value and exit status of the release holds, or is listed as corrected"
finish
