#!/bin/bash
# Measures kept logs: reading one service's latest lines against `docker logs`, the programs' memory, and whether a large log delays
# a replacement or a move. Ten services write MEGABYTES (1000) together, so the lab's disk must be over twenty times that.
set -u
cd "$(dirname "$0")/../.." || exit 1
PATH=$PWD/test/cluster:$PATH
. test/bench/medians.sh
export SKEP_LAB_DIR=${SKEP_LAB_DIR:-/run/skep-bench-logs} LAB_PATIENT=1
lines=$((${MEGABYTES:-1000} * 500)) rounds=${ROUNDS:-3}
declare -A before times

fail() { echo "logs: $*" >&2 && exit 1; }
ctl() { lab exec m1 ctl "$@"; }
await() {
    for _ in $(seq 600); do "$@" &>/dev/null && return; sleep 0.5; done
    fail "never: $*"
}
container() { lab docker m1 ps -q --filter "name=^$1\\."; }
has_written() { lab docker m1 logs --tail 1 "$(container "$1")" | grep -qx end; }
is_gone() { [ -z "$(lab docker m1 ps -aq --filter "name=^$1\\.")" ]; }
is_kept() { ctl service logs --raw --since 1h --tail 1 "$1" | grep -qx end; }
remove() { ctl service rm "$1" >/dev/null && await is_gone "$1"; }
# writer NAME LINES: only its first container writes these lines, of 200 bytes each.
writer() {
    ctl service create --detach --no-resolve-image --name "$1" --stop-signal KILL --update-monitor 1ms --mount "src=$1,dst=/data" \
        --log-driver json-file --log-opt max-size=20m --log-opt max-file=100 busybox \
        sh -c "mkdir /data/once 2>/dev/null && yes $(printf %0199d 0) | head -n $2; echo end; exec sleep 1d" >/dev/null || fail "cannot create $1"
    await has_written "$1"
    sync # or the next write to the disk would wait for these lines, with or without a copy
}
timed() {
    local start
    start=$(now_ms)
    "${@:2}" >/dev/null || fail "failed: ${*:2}"
    times[$1]+=" $(($(now_ms) - start))"
}
peak_kib() { lab exec m1 sh -c "grep VmHWM /proc/\$(pidof -s $1)/status" | tr -dc 0-9; }
ctl_peak_kib() {
    lab exec m1 python3 -c 'import resource, subprocess, sys
subprocess.run(sys.argv[1:], stdout=subprocess.DEVNULL, check=True)
print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)' ctl "$@"
}

trap 'lab down >/dev/null' EXIT
lab up -m 1 -w 1 >/dev/null || fail "no lab"
ctl node update --availability pause w1 >/dev/null
for daemon in managerd agentd; do
    lab exec m1 sh -c "echo 5 >/proc/\$(pidof -s $daemon)/clear_refs" # the peak of its start would hide a growth
    before[$daemon]=$(peak_kib $daemon)
done
for n in $(seq 10); do
    writer "s$n" $lines
    remove "s$n"
    await is_kept "s$n"
done
echo "kept: $(lab exec m1 du -sm /var/lib/skep/kept-logs | cut -f 1) MiB"
got=$(ctl service logs --raw --since 1h s10 | wc -l)
[ "$got" -eq $((lines + 1)) ] || fail "$got of $((lines + 1)) lines came back"
writer live $lines
id=$(container live)
for _ in $(seq "$rounds"); do
    timed kept ctl service logs --since 1h s10
    timed docker lab docker m1 logs --since 1h "$id"
done
show_medians "$lines kept lines against docker logs (goal: 2)" "${times[kept]}" "${times[docker]}"
echo "peak memory of ctl: $(ctl_peak_kib service logs --since 1h s10) KiB (goal: grows by under 20 MB)"
for daemon in managerd agentd; do echo "peak memory of $daemon: grew by $(($(peak_kib $daemon) - ${before[$daemon]})) KiB (goal: 20 MB)"; done
remove live

for n in $(seq "$rounds"); do
    for size in $lines 0; do
        writer "r$n-$size" "$size"
        timed "replace$size" ctl service update --quiet --force "r$n-$size"
        remove "r$n-$size"
        await is_kept "r$n-$size"
        writer "v$n-$size" "$size"
        ctl node update --availability active w1 >/dev/null
        timed "move$size" ctl volume move "v$n-$size" w1
        ctl node update --availability pause w1 >/dev/null
        remove "v$n-$size"
        [ "$(ctl service logs --raw --since 1h "v$n-$size" | grep -c ^0)" -eq "$size" ] || fail "a move lost lines"
    done
done
show_medians "a replacement with a large against an empty log (goal: 1)" "${times[replace$lines]}" "${times[replace0]}"
show_medians "a move with a large against an empty log (goal: 1)" "${times[move$lines]}" "${times[move0]}"
