#!/bin/bash
# Copies of volumes with real engines: a pause harms no task and outlives no agent, and a move keeps labels and modes.
# lab: -m 1 -w 2
# seconds: 200
. "$(dirname "$0")/lib/test.sh"

data=/var/lib/docker/volumes/paused/_data
state_is() { [ "$(lab docker w1 inspect --format '{{.State.Status}}' "$container")" = "$1" ]; }
was_paused() { lab logs w1 agentd | grep "volume.pause.*volume=paused"; }
pause_is_held() { lab logs w1 agentd | grep "failpoint volume.pause: held"; }
is_healthy() { [ "$(lab docker w1 inspect --format '{{.State.Health.Status}}' "$container")" = healthy ]; }
listens() { lab exec "$1" ss -Hltn sport = 4782 | grep .; }
is_idle() { no_output lab exec w1 ss -Hltn sport = 4782 && lab exec w1 sh -c 'pidof rsync; [ $? -eq 1 ]'; }
no_copies() { no_output lab exec "$1" find /var/lib/docker -ignore_readdir_race -maxdepth 2 -path '*skep-copies/[!.]*'; }
no_volume() { lacks '^paused$' ctl volume ls --quiet; }
has_copy() { lab exec w2 sh -c 'ls /var/lib/docker/skep-copies/*/whole/_data/file'; }

check "an agent whose work can be held" lab failpoints w1 || finish
check "an idle agent does not listen" is_idle
check "a task that fails with its first failed health check" ctl service create -q --wait-timeout 120s --name paused \
    --constraint node.hostname==w1 --mount type=volume,src=paused,dst=/data,volume-label=owner=shop \
    --health-cmd 'sleep 0.5; while [ -e /data/hold ]; do touch /data/held; sleep 0.5; done' \
    --health-interval 1s --health-timeout 60s --health-retries 1 \
    busybox sh -c 'trap exit TERM; [ -e /data/file ] || { touch /data/file; chmod 4755 /data/file; }; sleep 3600 & wait' || finish
check "let it run on both workers, with a standby copy" ctl service update -q --wait-timeout 120s --volume-standby 10s \
    --constraint-rm node.hostname==w1 --constraint-add node.role==worker paused
container=$(task_on paused w1)
eventually 60 "the task is paused for a copy, and resumed" was_paused
eventually 30 "the copy is complete" has_copy
eventually 30 "the task is healthy again" is_healthy
same "it is the same container" "$container" "$(task_on paused w1)"

# An agent of 0.3.0 pauses through the engine, and leaves this when it dies in a pause.
check "no further pause begins" lab hold volume.pause w1
eventually 60 "the next refresh waits" pause_is_held
check "agentd dies" lab kill w1 agentd
# The engine hangs if it pauses a container in which a health check is starting. None starts while another one runs.
lab exec w1 touch $data/hold
eventually 30 "a health check is under way" lab exec w1 test -e $data/held
lab docker w1 pause "$container" >/dev/null 2>&1
lab exec w1 rm $data/hold
check "while the container is paused" state_is paused
check "and recorded" lab exec w1 install -D /dev/null "/var/lib/skep/volume-jobs/paused/$container"
check "agentd starts again" lab start w1 agentd
eventually 30 "it resumes the container" state_is running
check "pauses may begin again" lab release volume.pause w1
check "the cluster settles" lab settle

check "move the volume" ctl volume move paused w2
eventually 60 "the task follows" only_on paused w2 1
same "the volume has its label" shop "$(lab docker w2 volume inspect --format '{{.Labels.owner}}' paused)"
same "a file has its mode" 4755 "$(lab exec w2 stat -c %a $data/file)"

check "remove the service" ctl service rm paused
eventually 30 "its task is gone" engines_run paused 0
eventually 30 "remove the volume" ctl volume rm --force paused
eventually 30 "it is gone" no_volume
for host in w1 w2; do eventually 30 "$host has no copy left" no_copies $host; done
eventually 30 "the source no longer listens" is_idle
finish
