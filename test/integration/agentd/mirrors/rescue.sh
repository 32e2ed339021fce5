#!/bin/bash
# Follows docs/how-to/rescue-a-mirror.md for test_mirror_rescue.c, in its mount namespace: rescue.sh HEADING END
set -u
here=test/cluster printed=$HOME/printed passed=0
. test/cluster/lib/page.sh

check() { "${@:2}" >"$HOME/said" && passed=$((passed + 1)) && return; echo "$1" | cat - "$HOME/said" >&2; exit 1; }
run() { bash -c "$2"; }
follow how-to/rescue-a-mirror.md "$@"
