#!/bin/bash
# A host whose engine has no room says so, gets no new tasks, and removes the images that only Skep wanted.
# lab: own
# seconds: 120
. "$(dirname "$0")/lib/test.sh"
trap 'lab down 2>/dev/null' EXIT
registry=10.77.0.250:5000 folder=/var/lib/docker/tmp

# push NAME...: for each name an image with a layer of its own. With the containerd store, a pull that needs no layer does
# not tell the agent that the image is new.
push() {
    local container name
    for name; do
        container=$(lab docker m1 run -d --network none busybox:latest touch "/$name") && lab docker m1 wait "$container" || return 1
        lab docker m1 commit -m "$name" "$container" "$registry/$name:1" && lab docker m1 push "$registry/$name:1" || return 1
    done
}
# run SERVICE IMAGE OPTION...
run() { ctl service create -d --name "$1" --constraint node.hostname==w1 --stop-grace-period 0s "${@:3}" "$registry/$2:1" sleep 600; }
images() { lab docker w1 images --format '{{.Repository}}' | sed -n "s|^$registry/||p" | sort -u | xargs; }
has_images() { [ "$(images)" = "$1" ]; }
on_w1() { [ "$(lab docker w1 ps "${@:2}" -q | wc -l)" -eq "$1" ]; }
updated() { [ "$(ctl service inspect app --format '{{.UpdateStatus.State}}')" = completed ]; }
waits() { ctl service ps new --no-trunc --format '{{.Error}}' | grep -q 'disk full on 1 node'; }
log_steps() { lab exec w1 sh -c 'echo log-level debug >/etc/skep/agentd.conf' && lab stop w1 agentd && lab start w1 agentd && lab settle; }
pulls_seen() { lab logs w1 agentd | grep -cF "image.event action=pull image=$registry/previous:1"; }
saw_more_pulls() { [ "$(pulls_seen)" -gt "$1" ]; }
disk_is() { ctl node inspect w1 --format '{{json .Description}}' | grep -q "\"DiskFull\":\"disk full: too $1 left in $folder\""; }

check "a cluster with a registry" lab up -m 1 -w 1 --registry
check "an agent that logs the engine's events" log_steps
check "images" push unused previous current theirs shared
check "somebody pulls one" lab docker w1 pull $registry/theirs:1
check "a service uses it" run theirs theirs
check "Skep pulls one by tag" run shared shared --no-resolve-image
check "one that will not be needed" run unused unused
check "and one that will be replaced" run app previous --no-resolve-image --update-monitor 1s
eventually 40 "all run" on_w1 4
check "an update" ctl service update -d --image $registry/current:1 app
eventually 40 "is through" updated
check "three services go" ctl service rm theirs shared unused
eventually 30 "with their containers" on_w1 1
check "and the container of the task before" lab docker w1 container prune -f
check "somebody pulls what Skep has pulled" lab docker w1 pull $registry/shared:1
same "with room, all images stay" "current previous shared theirs unused" "$(images)"

check "no inodes are left" lab exec w1 mount -t tmpfs -o size=1m,nr_inodes=1 full $folder
eventually 20 "node inspect says where" disk_is "few inodes"
says "node ls says so" "w1 +Ready \(disk full\)" ctl node ls
says "but not to scripts that ask for the status" "^w1 Ready$" ctl node ls --format '{{.Hostname}} {{.Status}}'
says "a metric" "^skep_nodes_disk_full 1" ctl metrics
says "an event" "node update .*disk.new=full" ctl events --since 10m --until 0s
check "a new service for that host" ctl service create -d --name new --constraint node.hostname==w1 busybox:latest sleep 600
eventually 10 "waits, and says why" waits
eventually 60 "only the image that nobody wants is removed" has_images "current previous shared theirs"

before=$(pulls_seen)
check "somebody pulls another of Skep's images" lab docker w1 pull $registry/previous:1
eventually 20 "the agent has the engine's event, which it judges only later" saw_more_pulls "$before"
check "the agent stops" lab stop w1 agentd
check "the last service goes" ctl service rm app
check "bytes run out instead" lab exec w1 sh -c "mount -o remount,nr_inodes=100 $folder && head -c 1M /dev/zero >$folder/big"
check "the agent starts" lab start w1 agentd
eventually 20 "node inspect says so" disk_is "little space"
eventually 60 "the agent still knows which images are its own" has_images "previous shared theirs"
check "the agent's restart let no task in" waits
check "make room" lab exec w1 umount $folder
eventually 30 "the task that waited runs" engines_run new 1
says_not "and the node is well" "disk full" ctl node ls
same "people's images are still there" "previous shared theirs" "$(images)"
finish
