#!/bin/bash
# On a disk without blocks or inodes, a protected project's `down -v` can be finished, undone and pruned.
# lab: -m 1 -w 1
# seconds: 400
. "$(dirname "$0")/lib/test.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cat >"$work/compose.yaml" <<'END'
name: shop
x-skep: {protect: true}
services:
  db:
    image: busybox
    command: sleep 600
    stop_grace_period: 0s
    network_mode: none
    volumes: [data:/data]
    deploy: {placement: {constraints: [node.hostname==w1]}}
volumes: {data: {}}
END
data=/var/lib/docker/volumes/shop_data/_data
compose() { ctl compose -f "$work/compose.yaml" "$@"; }
on_w1() { lab exec w1 sh -c "$1"; }
small_disk() {
    lab stop w1 agentd && lab stop w1 dockerd &&
        on_w1 'mkfs.ext4 -q -m 0 -N 3000 /opt/lasting/disk 128M && mount -o loop /opt/lasting/disk /var/lib/docker' &&
        lab start w1 dockerd && lab docker m1 save busybox | lab docker w1 load -q && lab start w1 agentd && lab settle
}
has_reserve() { on_w1 'test -s /var/lib/docker/skep-copies/.reserve/127'; }
no_container() { no_output lab docker w1 ps -aq; }
# An ending container frees some room, so the project goes down first.
start_and_stop() { compose up -d --wait && compose exec -T db sh -c 'echo kept >/data/proof' && compose down --yes; }
fill_blocks() { on_w1 "cat /dev/zero >>$data/big; sync; while echo x >\$(mktemp -p $data); do :; done; sync" 2>/dev/null; }
fill_inodes() { on_w1 "cd $data || exit; seq 3000 | xargs touch; ! touch more" 2>/dev/null; }
status_says() { ctl status --details | tr -s ' \n' ' ' | grep -E "$1"; }

check "w1 has a small disk" small_disk || finish
for lack in "blocks:little space" "inodes:few inodes"; do
    check "a project with data" start_and_stop || finish
    eventually 30 "its container is gone" no_container
    eventually 30 "the disk has a reserve" has_reserve
    check "no ${lack%:*} are left" "fill_${lack%:*}"
    check "down -v" compose down -v --yes
    eventually 30 "the warning names the deleted data" status_says "${lack#*:}.*ls --deleted"
    says "undelete" "shop_data is back" ctl volume undelete shop
    check "the data is back" on_w1 "grep kept $data/proof"
    check "down -v again" compose down -v --yes
    says "prune" "shop_data on w1" ctl volume prune --deleted --force --yes
    eventually 30 "the data is gone" no_output lab exec w1 find /var/lib/docker -ignore_readdir_race -name proof
done

# This is the state of a disk that was full before the agent's upgrade.
lose_reserve() { lab stop w1 agentd && on_w1 'rm -r /var/lib/docker/skep-copies' && fill_blocks && fill_inodes && lab start w1 agentd && lab settle; }
is_kept() { ctl volume ls --deleted | grep shop_data; }
check "a project with data" start_and_stop || finish
eventually 30 "its container is gone" no_container
check "the disk is full without a reserve" lose_reserve
refuses "down -v names the cause" "No space left" compose down -v --yes
says "undelete cancels the step" "shop_data is back" ctl volume undelete shop
check "the data is there" on_w1 "grep kept $data/proof"
compose down -v --yes &>/dev/null &
eventually 30 "it is removed again" is_kept
says "prune needs no room" "shop_data on w1" ctl volume prune --deleted --force --yes
eventually 30 "the data is gone" no_output lab exec w1 find /var/lib/docker -ignore_readdir_race -name proof
wait $!
check "the project starts anew" compose up -d --wait

check "a file that cannot be deleted" on_w1 "touch $data/stuck && chattr +i $data/stuck"
check "down -v with room" compose down -v --yes
refuses "prune says that it has freed nothing" "has yet to delete.*not permitted" ctl volume prune --deleted --force --yes
finish
