#!/bin/bash
# A transfer of an image survives a source that dies, corrupt data, a full disk and an old agent.
# With LAB_IMAGE_STORE=containerd, w1 has the classic store, so images travel between the stores in both directions.
# lab: own
# seconds: 90
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/sharing.sh"
. "$here/lib/releases.sh"
trap 'lab down 2>/dev/null' EXIT

check "a cluster" lab up -m 1 -w 2 || finish
if [ "${LAB_IMAGE_STORE:-}" = containerd ]; then
    check "w1 changes to the classic store" use_classic_store w1
    eventually 30 "and is ready" all_ready 3
fi
# push NAME TEXT: a new version, whose 8 MB the nodes lack if the name is new.
push() { make_image m1 "$1" "$2" 8 && lab exec m1 ctl image push "$1"; }
check "an image" make_image m1 app:1 one
check "w1 cannot reach m1's transfer port" lab exec w1 nft 'add table inet cut; add chain inet cut out { type filter hook output priority 0; };
    add rule inet cut out tcp dport 4782 reject with tcp reset'
# A call that takes this long is given up unless the agent has taken it up.
{ sleep 9 && lab exec w1 nft delete table inet cut; } &
check "a push waits for a slow copy" lab exec m1 ctl image push app:1
wait $!
same "which is on the second node" "m1,w1" "$(holders app:1)"
check "a service on w2" run app app:1 w2 --update-monitor 1s --restart-delay 1h
eventually 30 "runs" shows app w2 one

echo "a source dies midway"
check "a new image" push dies:1 two
check "data from m1 stops after 3 MB" lab exec w2 nft 'add table inet cut; add chain inet cut in { type filter hook input priority 0; };
    add rule inet cut in ip saddr 10.77.0.11 tcp sport 4782 quota over 3 mbytes counter drop'
task=$(task_on app w2)
check "an update" ctl service update -d --image dies:1 app
is_cut() { lab exec w2 nft list table inet cut | grep -E 'counter packets [1-9]'; }
eventually 30 "the transfer stalls" is_cut
same "the old task still runs" "$task" "$(task_on app w2)"
check "the source dies" lab kill m1 agentd
eventually 60 "the new version runs" shows app w2 two
says "it came from the other node" "from=w1" fetched w2 skep.internal/dies
check "the source returns" lab start m1 agentd
check "with its connections" lab exec w2 nft delete table inet cut
eventually 30 "and is ready" all_ready 3

echo "a corrupt layer"
# Overwrites the middle of the export that m1 keeps for further nodes.
corrupt() {
    # shellcheck disable=SC2016
    lab exec m1 sh -ec 'for fd in /proc/$(pgrep -xo agentd)/fd/*; do
        case $(readlink "$fd") in */image-*) echo corrupt | dd of="$fd" bs=1M seek=6 conv=notrunc; found=1 ;; esac; done; [ -n "${found:-}" ]'
}
drop_copy() { lab docker w1 rmi "skep.internal/$1:$(ctl image ls -q | sed -n "s|.*/$1:1@sha256:||p")"; }
check "a new image" push hit:1 three
check "m1's export is damaged" corrupt
check "the other source loses its copy" drop_copy hit
check "an update" ctl service update -d --image hit:1 app
eventually 60 "runs, from a new export" shows app w2 three
says "after the first was rejected" "from=m1 error=.(a layer is corrupt|the engine cannot load it)" lab logs w2 agentd

check "a mark in time" lab exec m1 touch /run/mark
check "a new image" push bad:1 bad
check "m1's engine has it damaged" lab exec m1 find /var/lib/docker -type f -size +7M -newer /run/mark \
    -exec dd if=/etc/passwd of={} bs=1M seek=4 conv=notrunc ';'
check "m1's agent stops, and its export goes" lab stop m1 agentd
check "it starts" lab start m1 agentd
eventually 30 "and is ready" all_ready 3
check "the other source loses its copy" drop_copy bad
task=$(task_on app w2)
check "an update" ctl service update -d --image bad:1 app
eventually 60 "is refused with the reason" has_error app "cannot get it from node m1"
same "the old task still runs" "$task" "$(task_on app w2)"
says_not "and w2 has no such image" skep.internal/bad lab docker w2 images

echo "a full disk"
check "a new image" push full:1 four
check "w2 has room for 4 MB" lab exec w2 mount -t tmpfs -o size=4m small "$(unpack_folder w2)"
check "an update" ctl service update -d --image full:1 app
eventually 60 "is refused with the reason" has_error app "no space left|disk full"
same "the old task still runs" "$task" "$(task_on app w2)"
check "w2 gets room" lab exec w2 umount "$(unpack_folder w2)"
check "the next update" ctl service update -d --force app
eventually 90 "succeeds" shows app w2 four

echo "an agent of 0.2.0"
needs_release "$RELEASE_0_2"
check "w1's agent stops" lab stop w1 agentd
check "and starts as 0.2.0" env "SKEP_BUILD_w1=$old" lab start w1 agentd
is_old() { ctl node ls --format '{{.Hostname}} {{.Status}} {{.AgentVersion}}' | grep '^w1 Ready 0.2.0'; }
eventually 30 "and is ready" is_old
check "a push" push app:1 five
same "passes it over" "m1,w2" "$(holders app:1)"
check "a service for that node" run old app:1 w1
eventually 30 "waits, and says why" has_error old "an image of the cluster"
finish
