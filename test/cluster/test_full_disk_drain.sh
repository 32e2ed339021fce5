#!/bin/bash
# The drain that is advised for a full disk moves a volume at the first attempt.
# lab: -m 1 -w 2
# seconds: 60
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/outages.sh"

use_small_disk() {
    lab stop w1 agentd && lab stop w1 dockerd && lab exec w1 mount -t tmpfs -o size=96m disk /var/lib/docker && lab start w1 dockerd &&
        lab docker m1 save busybox | lab docker w1 load -q && lab start w1 agentd && lab settle
}
# The file keeps growing, because a container that ends frees some blocks.
keep_full() { lab exec w1 setsid -f sh -c 'while sleep 0.1; do head -c 96m /dev/zero >>/var/lib/docker/fill; done' </dev/null &>/dev/null; }

check "w1 has a small disk" use_small_disk || finish
check "only w1 takes tasks" set_availability pause m1 w2
check "a database" ctl service create -d --no-resolve-image --stop-signal KILL --name db --mount src=data,dst=/data busybox sleep 1d
eventually 20 "runs there" only_on db w1 1
check "and has data" in_task db w1 sh -c 'echo honey >/data/row'
check "w2 takes tasks too" set_availability active w2
check "the disk fills up" keep_full
eventually 30 "the advice names the drain" alarms_about '^node-unfit w1: .*no space.*--availability drain w1'
check "the drain" set_availability drain w1
eventually 20 "the data arrives" in_task db w2 grep honey /data/row
says_not "no move has failed" volume.failed lab logs m1 managerd
finish
