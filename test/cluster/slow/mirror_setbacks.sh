#!/bin/bash
# A mirror serves no older data unsaid when its hosts return from snapshots, leaves a disk that hangs, and repairs a changed block.
# It leaves an active host that fails by halves, with every acknowledged write and without a command. A former side outlasts a move.
#   PROOF_PARTS         the names of other part_ functions than those at the end of this file
# lab: -m 1 -w 2
# vm: yes
# seconds: 1450
# shellcheck disable=SC2317,SC2016 # the parts are called by name, and the hosts expand their commands
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/mirror.sh"
mirror=books
work=$(mktemp -d -p /srv) # the managers' unit hides /tmp
trap 'writers_stop; rm -rf "$work"' EXIT
[ -n "${LAB_VM:-}" ] || { skip "only a virtual machine's disk may be filled" && finish; }

status_has() { ctl status --format json | jq .Problems | tee /dev/stderr | grep "$1" >/dev/null; }
setbacks() { lab logs m1 managerd | grep -c mirror.went_back; }
renewals() { lab logs "$1" agentd | grep -c action=renew; }
# The stamps and the leader's record of them follow a write by some seconds.
write_a_while() { writes_go_on && sleep 8 && writes_go_on; }
loses_nothing() { writes_go_on && prints_nothing "no acknowledged write is lost ($(wc -l <"$work/acknowledged"))" lost_lines; }
is_whole() { eventually 40 "the mirror has two copies" mirror_is 'two copies' && loses_nothing; }

# go_back disk|memory HOST
go_back() {
    local before renewed
    before=$(setbacks) renewed=$(renewals "$2")
    check "a snapshot of the $1 of $2" lab "$1" "$2" save && is_whole && write_a_while && check "it is restored" lab "$1" "$2" restore || return
    [ "$1" = memory ] || check "$2 boots" lab start "$2"
    writes_go_on && is_whole && same "the leader has said so" $((before + 1)) "$(setbacks)" &&
        check "and the copy has caught up by checksums" test "$(renewals "$2")" -gt "$renewed" &&
        check "the volume moves to that copy" ctl volume move books_data "$2"
}
part_second_disk() { go_back disk "$(second)"; }
part_active_disk() { go_back disk "$(active)"; }
part_second_memory() { go_back memory "$(second)"; }
part_active_memory() { go_back memory "$(active)"; }

part_cut() {
    local lost before
    lost=$(active) before="$(setbacks) $(renewals "$lost")"
    check "an upload without fsync" in_ledger sh -c 'echo photo >/data/upload' && sleep 3
    check "cut $lost" lab kill "$lost" && check "it boots" lab start "$lost" && is_whole || return
    same "the upload has survived" photo "$(in_ledger cat /data/upload)"
    same "a power cut is no setback, and needs no checksums" "$before" "$(setbacks) $(renewals "$lost")"
}

# hang HOST
hang() {
    check "the disk of $1 hangs" lab disk "$1" hang && eventually 20 "status says so" status_has mirror-disk-hangs && loses_nothing &&
        check "it works again" lab disk "$1" work
}
part_active_hangs() { hang "$(active)"; }
part_second_hangs() { hang "$(second)"; }

part_slow() {
    local host
    host=$(active)
    check "the disk of $host is slow" lab disk "$host" slow && sleep 30 && check "it stays active" is_active "$host" &&
        check "an operator leaves it" ctl volume failover --force books_data && same "for the other" "$host" "$(second)" &&
        check "it works again" lab disk "$host" work
}

part_block() {
    check "a file" in_ledger sh -c 'yes invoice | head -c 4096 >/data/invoice && sync -f /data' &&
        check "the copies are equal" ctl volume verify books_data || return
    check "a block changes behind DRBD's back" lab exec "$(second)" sh -ec 'cd /var/lib/docker/skep-mirrors/*/
        at=$(grep -abm1 "^invoice$" data | cut -d: -f1)
        dd if=/dev/urandom of=data bs=4096 seek=$((at / 4096)) count=1 conv=notrunc,fsync oflag=direct' </dev/null
    says "a comparison fails, and names the file" invoice sh -c '! lab ctl volume verify books_data 2>&1 </dev/null'
    is_whole && check "the volume moves to that copy" ctl volume move books_data "$(second)" &&
        same "the file is whole" 512 "$(in_ledger grep -cx invoice /data/invoice)"
}

part_both() {
    cp "$work/acknowledged" "$work/earlier"
    check "snapshots of both" sh -c 'lab disk w1 save && lab disk w2 save' && write_a_while || return
    check "both are restored" sh -c 'lab kill w1 w2 && lab disk w1 restore && lab disk w2 restore'
    : >"$work/acknowledged"
    check "they boot" lab start w1 w2 && eventually 20 "status says so" status_has 'Every current copy has gone back' || return
    prints_nothing "nothing was served" cat "$work/acknowledged"
    cat "$work/earlier" >>"$work/acknowledged"
    check "an operator goes on" ctl volume failover books_data --from "$(active)"
}

# The manager becomes the third host, so this part comes last. Its closed port makes the new copy last.
part_former() {
    local lost former
    lost=$(active) former=$(second)
    check "any host may hold the mirror" ctl service update --constraint-rm node.role==worker books_ledger && write_a_while &&
        check "the third host's port is closed" lab exec m1 nft 'add table inet fault
            add chain inet fault in { type filter hook input priority -5; }; add rule inet fault in tcp dport 7800-7899 drop
            add rule inet fault in tcp sport 7800-7899 drop' </dev/null || return
    says "the dry run names the risk" "only one current copy" ctl volume move --dry-run books_data m1
    cp "$work/acknowledged" "$work/earlier"
    check "the move begins" ctl volume move --detach books_data m1 && write_a_while &&
        says "the former copy is listed" "$former" ctl volume ls --aside && check "cut $lost" lab kill "$lost" &&
        eventually 60 "the mirror is unavailable" mirror_is unavailable || return
    refuses "a failover says what that copy lacks" "the copy on $former lacks the writes since" ctl volume failover books_data
    cp "$work/earlier" "$work/acknowledged"
    check "an operator takes it" ctl volume failover books_data --from "$former" && loses_nothing &&
        check "$lost boots" lab start "$lost" && is_whole && check "the copies are equal" ctl volume verify books_data &&
        check "the volume moves back" ctl volume move books_data "$lost" && prints_nothing "nothing is left aside" ctl volume ls --aside -q
}

# ---- an unfit host -------------------------------------------------------------------------------------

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
part_overlay() { survive overlay; }
part_engine() { survive engine; }
part_engine_and_task() { survive engine_and_task; }
part_space() { survive space; }

mkdir "$work/books" && ledger_file >"$work/books/compose.yaml" && touch "$work/acknowledged"
echo 'x-skep: {mirror: 64M}
services: {ledger: {deploy: {placement: {constraints: [node.role==worker]}}}}' >"$work/books/compose.override.yaml"
check "a mirrored project" lab exec m1 env -C "$work/books" ctl compose up --wait </dev/null || finish
writers_start m1
is_whole || finish
for part in ${PROOF_PARTS:-block both active_disk engine_and_task former}; do
    echo "  -- $part"
    { "part_$part" && is_whole; } || { report 1 "the part $part runs to its end" && finish; }
done
finish
