#!/bin/bash
# The mirrors that releases wrote open whole on both of their hosts (test/data/v*/mirror, made by test/data/release_mirror.sh).
# FORMAT names one of them, such as v6.
# lab: own
# vm: yes
# alone: yes
# seconds: 600
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/mirror.sh"
mirror=books

# A lab without a cluster does not know where a manager runs.
ctl() { lab exec m1 ctl "$@"; }

# start_on_disk HOST: the lab has masked Skep's units, so the daemons first run on the release's files.
start_on_disk() {
    lab exec "$1" sh -ec 'systemctl stop docker.socket docker
        tar xz -C / --numeric-owner --xattrs
        fallocate -l 64M /var/lib/docker/skep-mirrors/*/data # the archive has holes where the file had reserved blocks
        systemctl unmask skep-managerd skep-agentd
        systemctl start docker skep-managerd skep-agentd' <"$data/$1.tar.gz"
}

start_on_disks() {
    local rc=0
    start_on_disk w1 &
    start_on_disk m1 || rc=1
    wait $! && return $rc
}

# The engine comes first: until the agents have looked, the stored task counts as running.
runs_on() { [ -n "$(task_on books_ledger "$1")" ] && only_on books_ledger "$1" 1; }

is_whole_on() {
    eventually 30 "the task runs on $1" runs_on "$1" || finish
    says "its volume is on DRBD" '^/dev/drbd[0-9]+ /data ext4 rw' in_ledger cat /proc/mounts
    same "it has all files, with their owners, modes and links" "$(<"$data/volume.txt")" "$(volume_files)"
    eventually 30 "the mirror has two copies" mirror_is 'two copies' || finish
}

# From format 6 on, the mirror has large sectors, synchronous writes and a comparison. Its tasks run only if its stamps are read.
is_v5() { [[ $data == */v5/mirror ]]; }
has_comparison() { mirror_json .LastComparison | jq -e --slurpfile old "$data/comparison.json" 'debug | contains($old[0])'; }
compose() { lab exec m1 env -C /opt/books ctl compose "$@" --yes </dev/null; }

[ "$(dpkg --print-architecture)" = amd64 ] || { skip "the lab has virtual machines only on amd64" && finish; }
for data in "$here"/../data/${FORMAT:-v*}/mirror; do
    check "two virtual machines" env LAB_NO_CLUSTER=1 lab up -m 1 -w 1 || finish
    # What falls due with the data's age then happens in every run, whatever its date.
    check "100 days pass" lab advance $((100 * 86400))
    check "the daemons start on ${data##*/data/}" start_on_disks || finish
    # The state folder is a copy now, and a manager on a copy does not vote.
    check "as a cluster of their own" ctl swarm init --force-new-cluster --advertise-addr 10.77.0.11 || finish
    is_v5 || check "the last comparison is known" has_comparison # The next one first waits a minute.
    is_whole_on w1
    check "the volume moves to the other side" ctl volume move books_data m1 || finish
    is_whole_on m1
    same "it is still the stored mirror" "$(<"$data/mirror.json")" "$(mirror_identity)"
    is_v5 || says "with its sectors and its synchronous writes" '^4096 --S' \
        lab exec m1 sh -c 'echo $(cat /sys/block/drbd*/queue/logical_block_size; lsattr /run/skep/mirrors/*/volumes/*/_data/ledger)'

    { echo 'x-skep: {mirror: 64M, protect: true}' && ledger_file; } | lab exec m1 install -D /dev/stdin /opt/books/compose.yaml
    check "the project is protected" compose up -d || finish
    says "its removal keeps the data" "ctl volume undelete books" compose down --volumes
    says "the data comes back" "books_data is back" ctl volume undelete books
    check "so does the project" compose up -d || finish
    is_whole_on m1
    lab down
done
finish
