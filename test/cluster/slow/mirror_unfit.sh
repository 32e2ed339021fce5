#!/bin/bash
# A mirror leaves an active host that fails by halves, with every acknowledged write and without a command.
#   PROOF_PARTS         some of the faults at the end of this file
# lab: -m 1 -w 2
# vm: yes
# seconds: 1500
# shellcheck disable=SC2317,SC2016 # the faults are called by name, and the hosts expand their commands
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/mirror.sh"
mirror=books
work=$(mktemp -d -p /srv) # the managers' unit hides /tmp
trap 'writers_stop; rm -rf "$work"' EXIT
[ -n "${LAB_VM:-}" ] || { skip "only a virtual machine's disk may be filled" && finish; }

status_has() { ctl status --format json | jq .Problems | tee /dev/stderr | grep "$1" >/dev/null; }
loses_nothing() { writes_go_on && prints_nothing "no acknowledged write is lost ($(wc -l <"$work/acknowledged"))" lost_lines; }
is_whole() { eventually 40 "the mirror has two copies" mirror_is 'two copies' && loses_nothing; }
is_unsafe() { [ "$(mirror_json .Safe)" = false ]; }
longest_pause() { awk -F - -v since="$1" '$2 > since && $2 - last > most { most = $2 - last } { last = $2 } END { printf "%.0f", most / 1e6 }' "$work/acknowledged"; }
verdicts_beside() { lab logs m1 managerd | grep 'node.verdict.*verdict=unfit' | grep -vc "node=$1 "; }

break_overlay() {
    lab exec "$1" nft 'add table inet fault; add chain inet fault in { type filter hook input priority -5; };
        add rule inet fault in udp dport != { 53, 67, 68, 7800-7899 } drop' </dev/null # also the encrypted tunnels' ports
}
mend_overlay() { lab exec "$1" nft delete table inet fault </dev/null; }

break_engine() { lab pause "$1" dockerd; }
mend_engine() { lab resume "$1" dockerd; }

break_engine_and_task() {
    local pid
    pid=$(lab exec "$1" sh -c 'docker inspect -f "{{.State.Pid}}" $(docker ps -qf name=books_ledger)' </dev/null) &&
        [ "$pid" -gt 1 ] && break_engine "$1" && lab exec "$1" kill -9 "$pid" </dev/null
}
mend_engine_and_task() { mend_engine "$1"; }

break_disk() { lab disk "$1" hang; }
mend_disk() { lab disk "$1" work; }

# The file keeps growing, as a log would, because a container that ends frees some blocks.
break_space() {
    lab exec "$1" sh -c 'cd /var/lib/docker || exit
        fallocate -l $(($(stat -fc "%f * %S" .))) fill; cat /dev/zero >>fill; [ "$(stat -fc %a .)" = 0 ]' </dev/null &&
        lab exec "$1" systemd-run --unit fill sh -c 'while sleep 1; do cat /dev/zero >>/var/lib/docker/fill; done 2>/dev/null' </dev/null
}
mend_space() { lab exec "$1" sh -c 'systemctl stop fill && rm /var/lib/docker/fill' </dev/null; }

# survive FAULT
survive() {
    local broken other verdicts began=${EPOCHREALTIME/./}
    broken=$(active) other=$(second)
    verdicts=$(verdicts_beside "$broken")
    check "$broken breaks" "break_$1" "$broken" && eventually 20 "the mirror goes to $other" is_active "$other" && writes_go_on || return
    echo "  time    the longest pause between acknowledged writes: $(longest_pause "$began") s"
    loses_nothing && eventually 20 "status names an unfit node" status_has node-unfit && eventually 10 "the mirror is not called safe" is_unsafe &&
        check "$broken is repaired" "mend_$1" "$broken" && is_whole && check "the mirror stays" is_active "$other" &&
        same "no other host was called unfit" "$verdicts" "$(verdicts_beside "$broken")"
}

mkdir "$work/books" && ledger_file >"$work/books/compose.yaml" && touch "$work/acknowledged"
echo 'x-skep: {mirror: 64M}
services: {ledger: {deploy: {placement: {constraints: [node.role==worker]}}}}' >"$work/books/compose.override.yaml"
check "a mirrored project" lab exec m1 env -C "$work/books" ctl compose up --wait </dev/null || finish
writers_start m1
is_whole || finish
for fault in ${PROOF_PARTS:-overlay engine_and_task disk space engine}; do
    echo "  -- $fault"
    survive "$fault" || { report 1 "the part $fault runs to its end" && finish; }
done
finish
