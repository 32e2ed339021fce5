#!/bin/bash
# Keeps a mirror as this version stores it, for all later ones to open (test_released_mirrors.sh). Run it from the root of
# the built tree of a release:  test/data/release_mirror.sh v6
# It takes a lab of two virtual machines, whose cluster encrypts and gets certificates for 10 years. Their files are copied while
# the mirror is mounted on w1. As after a power cut, DRBD's primary therefore counts as crashed, and ext4 has a journal to replay.
set -euo pipefail
to=$PWD/test/data/$1/mirror
PATH=$PWD/test/cluster:$PATH
export SKEP_LAB_DIR=${SKEP_LAB_DIR:-/run/skep-release} LAB_VM=1 LAB_ENCRYPT=1 LAB_PATIENT=1
. test/cluster/lib/ask.sh
. test/cluster/lib/mirror.sh
mirror=books

mkdir -p "$to"
trap 'lab down' EXIT
lab up -m 1 -w 1
ctl swarm update --cert-expiry 87600h
ctl swarm ca --rotate --quiet
for host in m1 w1; do
    lab exec "$host" cat /var/lib/skep/identity/node.pem | openssl x509 -noout -checkend $((9 * 365 * 86400))
done
lab settle

for host in m1 w1; do # A mirror gets the sectors of its first host's disk.
    lab kill "$host" agentd
    lab exec "$host" sh -ec 'truncate -s 8G /var/disk && disk=$(losetup -f --show -b 4096 /var/disk) && mkfs.ext4 -q -J size=8 "$disk"
        mount -o X-mount.mkdir "$disk" /var/lib/docker/skep-mirrors && cd /var/lib/docker/skep-mirrors && rmdir lost+found && chmod 700 .'
    lab start "$host" agentd
done
lab settle

{ echo 'x-skep: {mirror: 64M}' && ledger_file && echo '    x-skep: {sync: true}'; } | lab exec m1 install -D /dev/stdin /opt/books/compose.yaml
lab exec m1 env -C /opt/books ctl compose up --wait
in_ledger sh -ec "cd /data
    echo 'text of $1' >text && ln text hard && ln -s text link && chown -h 72:73 link
    mkdir -p deep/er empty && chown 70:71 deep/er && chmod 2750 deep/er
    seq 10000 >deep/er/numbers && chown 70:71 deep/er/numbers && chmod 640 deep/er/numbers
    for i in \$(seq 60); do echo 'line of $1' >ledger && sync && sleep 1; done" # each second raises the stamp
# A comparison finds and repairs a block that has changed on the second host, which saves its version.
lab exec m1 sh -ec 'cd /var/lib/docker/skep-mirrors/*/ && at=$(grep -abm1 "^5000$" data | cut -d: -f1)
    yes | dd of=data bs=4096 seek=$((at / 4096)) count=1 iflag=fullblock conv=notrunc,fsync oflag=direct'
ctl volume verify books_data || [ $? -eq 1 ]
timeout 300 bash -c 'until lab ctl inspect --type mirror books | grep -q "two copies"; do sleep 2; done'
volume_files >"$to/volume.txt"
mirror_is 'two copies'
is_active w1
mirror_identity >"$to/mirror.json"
mirror_json '.LastComparison | select(.DifferentUsed > 0) | tojson' | grep numbers >"$to/comparison.json"

lab kill m1 managerd
for host in m1 w1; do lab kill "$host" agentd; done
for host in m1 w1; do
    lab exec "$host" tar cS -C / --numeric-owner --xattrs --one-file-system --exclude wal-reserve \
        etc/{machine-id,skep,docker/key.json} var/lib/{skep,docker/volumes,docker/skep-mirrors} | gzip -9n >"$to/$host.tar.gz"
done
ls -l "$to"
