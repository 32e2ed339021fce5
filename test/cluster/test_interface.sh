#!/bin/bash
# What programs rely on since a release is still there: test/data/interface/VERSION.txt has the facts that each
# added, taken from it by this script (`SKEP_BUILD=… test_interface.sh --print`); corrected.txt has what was a wrong
# result, with the reason.
# lab: -m 1 -w 1
# seconds: 90
# gate: the released interface
. "$(dirname "$0")/lib/test.sh"
export SKEP_BUILD=${SKEP_BUILD:-$(cd "$here/../.." && pwd)/build/release}
. "$here/lib/interface.sh"
data=$here/../data/interface

made=$(interface_objects 2>&1) || { echo "$made" && report 1 "one object of every kind"; }
runs() { ctl service ps --format '{{.CurrentState}}' face | grep -q Running; }
eventually 20 "the service runs" runs >&2
now=$(interface_facts | LC_ALL=C sort -u)
interface_objects_gone
if [ "${1:-}" = --print ]; then
    matches -vxFf <(cat "$data"/[0-9]*.txt) <<<"$now"
    exit
fi
missing() { LC_ALL=C comm -23 "$1" - <<<"$now" | matches -vxFf <(sed 's/ # .*//' "$data/corrected.txt"); }
for release in "$data"/[0-9]*.txt; do
    prints_nothing "all $(wc -l <"$release") facts that $(basename "$release" .txt) added hold" missing "$release"
done
finish
