#!/bin/bash
# A running project gets a mirror, and loses no acknowledged write through power cuts, partitions, planned work and the mirror's end.
#   PROOF_PARTS         the names of other part_ functions than those at the end of this file
# lab: -m 3 -w 0
# vm: yes
# seconds: 1350
# shellcheck disable=SC2317 # the parts are called by name
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/mirror.sh"
mirror=books
work=$(mktemp -d -p /srv) # the managers' unit hides /tmp
trap 'writers_stop; rm -rf "$work"' EXIT

up() { lab exec m1 env -C "$work/books" ctl compose up --wait </dev/null; }
set_size() { echo "x-skep: {mirror: $1}" >"$work/books/compose.override.yaml" && up; }
others() { printf '%s\n' m1 m2 m3 | grep -vxF "$1"; }
status_of() { ctl status --format json; [ $? -ne 1 ]; }

# is_whole: ends every part.
is_whole() {
    eventually 60 "the mirror has two copies" mirror_is 'two copies' && writes_go_on &&
        prints_nothing "no acknowledged write is lost ($(wc -l <"$work/acknowledged"))" lost_lines
}

part_active_cut() {
    local lost heir
    lost=$(active) heir=$(second)
    check "cut the active host, $lost" lab kill "$lost"
    writes_go_on && same "on the other host" "$heir" "$(running books_ledger)" || return
    says "status warns of the single copy" mirror-one-copy status_of
    check "$lost boots" lab start "$lost"
}

part_second_cut() {
    local lost task
    lost=$(second) task=$(ctl service ps -q --filter desired-state=running books_ledger)
    check "cut the second host, $lost" lab kill "$lost"
    writes_go_on && same "in the same task" "$task" "$(ctl service ps -q --filter desired-state=running books_ledger)" || return
    check "$lost boots" lab start "$lost"
}

# partition [--one-way]
partition() {
    local lost heir host
    lost=$(active) heir=$(second)
    for host in $(others "$lost"); do check "$lost cannot reach $host $*" lab partition "$lost" "$host" "$@"; done
    writes_go_on "$heir" && check "the links return" lab heal && writes_go_on "$lost"
}
part_partition() { partition; }
part_one_way() { partition --one-way; }

part_both_cut() {
    local hosts=("$(active)" "$(second)")
    check "cut both holders" lab kill "${hosts[@]}"
    check "only the second one boots" lab start "${hosts[1]}" && writes_go_on && check "then the other" lab start "${hosts[0]}"
}

part_drain() {
    local drained heir
    drained=$(active) heir=$(second)
    check "drain $drained" ctl node update --availability drain --wait "$drained" && check "$heir is active" is_active "$heir" &&
        writes_go_on && check "the drain ends" ctl node update --availability active "$drained"
}

part_move() {
    local heir
    heir=$(second)
    says "a move names the volume and its new host" "^Volume books_data is now on node $heir" ctl volume move books_data "$heir" &&
        same "it returns when the task runs there" "$heir" "$(running books_ledger)"
}

is_mirrored_for() { ctl volume ls | grep "$1.*two copies"; }
# A volume that began on the host's own disk would have to move, which restarts its task.
part_anonymous() {
    mkdir "$work/notes" && echo 'x-skep: {mirror: 64M}
services: {pad: {image: busybox, pull_policy: never, command: sleep 3600, stop_grace_period: 0s, volumes: [/pad]}}' >"$work/notes/compose.yaml"
    check "a project with an anonymous volume" lab exec m1 env -C "$work/notes" ctl compose up --wait </dev/null || return
    eventually 30 "the volume has two copies" is_mirrored_for notes_pad
    same "its task starts only once" 1 "$(ctl service ps -q notes_pad | wc -l)"
    check "the project goes" lab exec m1 env -C "$work/notes" ctl compose down --volumes </dev/null
}

part_reboot() {
    local stopped heir
    stopped=$(active) heir=$(second)
    check "$stopped shuts down" lab stop "$stopped" && writes_go_on && check "$heir is active" is_active "$heir" &&
        check "$stopped boots" lab start "$stopped"
}

size_mib() { ctl exec books_ledger.1 df -m /data </dev/null | awk 'END { print $(NF - 4) }'; }
is_larger_than() { [ "$(size_mib | tee /dev/stderr)" -gt "$1" ]; }
part_growth() { check "a larger size" set_size 384M && eventually 30 "the file system grows" is_larger_than 300; }

access=(--repository "$work/repository" --password-file "$work/password")
back_up() {
    writers_stop
    echo password >"$work/password"
    check "a repository" ctl backup configure "${access[@]}" && check "a backup" ctl backup run
}

part_restore() {
    back_up && check "a mistake" ctl exec books_ledger.1 rm /data/ledger &&
        check "the restore" ctl backup restore --volume books_data || return
    writers_start m1 m2 m3
    same "the volume is still on the mirror" "two copies" "$(ctl volume ls --filter name=books_data | grep -o 'two copies')"
}

part_recovery() {
    back_up && check "empty hosts replace all" lab replace 3 0 && check "the recovery" ctl backup restore "${access[@]}" &&
        writers_start m1 m2 m3 && eventually 60 "the volume is on a mirror again" is_mirrored_for books_ledger
}

has_no_disks() { no_output on_each 'm1 m2 m3' drbdsetup show; }

mkdir "$work/books" && ledger_file >"$work/books/compose.yaml" && touch "$work/acknowledged"
check "a project without a mirror" up || finish
writers_start m1 m2 m3
{ writes_go_on && check "it gets one" set_size 256M && is_whole; } || finish
for part in ${PROOF_PARTS:-recovery partition drain restore both_cut}; do
    echo "  -- $part"
    { "part_$part" && is_whole; } || { report 1 "the part $part runs to its end" && finish; }
done
rm "$work/books/compose.override.yaml"
check "the mirror ends" up && writes_go_on && prints_nothing "no acknowledged write is lost" lost_lines
check "prune what was set aside" ctl volume prune --force
eventually 60 "no host has its disk" has_no_disks
finish
