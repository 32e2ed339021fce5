#!/bin/bash
# A drain, a move and a failover succeed only when the moved tasks run, and say why they do not.
# lab: own
# seconds: 400
. "$(dirname "$0")/lib/test.sh"
trap 'lab down' EXIT

# service NAME [OPTION...]: it runs only on hosts that have the file /opt/works.
service() {
    ctl service create -d --no-resolve-image --name "$@" --constraint node.role==worker --restart-delay 1s --stop-grace-period 0s \
        --mount type=bind,src=/opt,dst=/host,readonly busybox sh -c 'sleep 0.5; [ -e /host/works ] || exit 7; exec sleep 3600'
}
drain() { lab exec m1 timeout 240 ctl node update --availability drain --wait --quiet "$@"; }
has_standby() { ctl volume inspect --format '{{range .Copies}}{{.Role}} {{end}}' db | grep standby; }

check "a cluster" lab up -m 1 -w 2 || finish
lab exec w1 touch /opt/works
check "only w1 takes tasks" ctl node update --availability pause w2
check "a service with a volume" service db --mount src=db,dst=/data
check "and one without" service plain
for name in db plain; do eventually 60 "$name runs" only_on $name w1 1; done
check "w2 takes tasks" ctl node update --availability active w2

out=$(drain w1 2>&1)
same "a drain whose tasks crash on the other node fails" 1 $?
for name in db plain; do says "it says why $name does not run" "$name.1 .*does not run: .*exit \(7\)" echo "$out"; done
refuses "so does a later wait" "db.1 .*does not run" drain w1
check "remove the second service" ctl service rm plain
check "end the drain" ctl node update --availability active w1
check "a move back succeeds" ctl volume move db w1
check "when the task runs" only_on db w1 1

lab exec w2 mount --bind /dev/null /usr/bin/rsync
refuses "a drain whose moves keep failing says why" "volume db .*rsync is missing" drain w1
refuses "also at its timeout" "volume db: " drain --wait-timeout 1s w1
check "end the drain" ctl node update --availability active w1
lab exec w2 umount /usr/bin/rsync

check "a standby copy" ctl service update -d --volume-standby 1h db
eventually 60 "is made" has_standby
check "the holder loses power" lab kill w1
eventually 60 "it is down" node_is w1 Down
printed=$(lab exec m1 script -qec "ctl volume failover db" /dev/null </dev/null)
same "a failover whose task crashes fails" 1 $?
says "and names that task" "db.1 .*does not run: .*exit \(7\)" echo "$printed"
says "after telling a terminal that the volume has failed over" "db: has failed over" echo "$printed"
finish
