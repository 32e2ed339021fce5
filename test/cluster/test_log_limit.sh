#!/bin/bash
# Containers' logs are bounded, unless the service or the engine has a setting. An older cluster only gets advice.
# lab: -m 1 -w 0 --live-restore
# seconds: 90
. "$(dirname "$0")/lib/test.sh"

id_of() { lab docker m1 ps -q -f "label=com.docker.swarm.service.name=$1" | grep .; }
log_of() { lab docker m1 inspect -f '{{.HostConfig.LogConfig}}' "$(id_of "$1")"; }
has_log() { log_of "$1" | grep -Fx "{$2}"; }
# gets NAME LOG [OPTION...]: a new service's container has this driver and these options.
gets() {
    create "$1" 1 "${@:3}" >/dev/null
    eventually 30 "$1 gets $2" has_log "$1" "$2"
}
engine_with() {
    lab stop m1 dockerd
    lab exec m1 sh -c "echo '{\"live-restore\": true$1}' >/etc/docker/daemon.json"
    lab start m1 dockerd
}
status() { lab exec m1 ctl status 2>&1; }
advises() { status | grep -- "$1"; }
bounded='max-file:5 max-size:52428800'

check "a volume without a name" lab docker m1 run --name maker -v /data busybox touch /data/file
volume=$(lab docker m1 volume ls -q)
check "that nothing uses" lab docker m1 rm maker
gets first "json-file map[$bounded]" --mount "src=$volume,dst=/data" --mount dst=/scratch
check "which was made twice, and still has its data" lab docker m1 exec "$(id_of first)" ls /data/file
same "and no spare volume" 2 "$(lab docker m1 volume ls -q | wc -l)"
gets tagged "json-file map[$bounded tag:x]" --log-opt tag=x
same "only the first is made twice" 3 "$(lab docker m1 events --since 1 --until "$EPOCHREALTIME" -f event=create -f label=io.skep.cluster -f type=container | wc -l)"
gets sized 'json-file map[max-size:1m]' --log-opt max-size=1m
gets other 'local map[]' --log-driver local

engine_with ', "log-opts": {"max-size": "7m"}'
gets engine-size 'json-file map[max-size:7m]'
engine_with ', "log-driver": "local"'
gets named "json-file map[$bounded]" --log-driver json-file
gets engine-driver 'local map[]'
engine_with ', "log-opts": {"labels": "a"}'
gets engine-labels "json-file map[labels:a $bounded]"

check "the host leaves" lab exec m1 ctl swarm leave --force
check "a cluster of the former level" lab exec m1 ctl swarm init --advertise-addr 10.77.0.11 --feature-level 6
gets old 'json-file map[labels:a]'
before=$(id_of old)
refuses "it cannot have a limit" 'feature level 7' ctl cluster update --log-limit 250MB
check "its level rises" ctl cluster update --feature-level auto
eventually 30 "it gets advice" advises '--log-limit 250MB'
says_not "which cron would not mail" log-limit lab exec m1 sh -c 'ctl status | wc -l'
check "and is healthy" status
check "a viewer" lab exec m1 env -C /run ctl user create vic --role viewer
# shellcheck disable=SC2016
says_not "gets none" 'fill a disk' lab exec m1 sh -c 'SKEP_CREDENTIAL=$(cat /run/vic/credential) ctl status 2>&1'
for bad in 0 -1 5 much ''; do refuses "'$bad' is no limit" 'must be' ctl cluster update --log-limit="$bad"; done
check "the advice is declined" ctl cluster update --log-limit none
says_not "and ends" 'fill a disk' status
check "a limit" ctl cluster update --log-limit 1MB
check "Docker's API" start_api m1
check "changes another setting" lab exec m1 docker -H unix:///run/skep/docker.sock swarm update --task-history-limit 3
says "which keeps the limit" 'Log Limit: 1MiB' ctl info
check "the running container is said to lack it" advises 'next replaced'

# shellcheck disable=SC2016
check "a talker" ctl service create -d --no-resolve-image --init --name talker busybox sh -c \
    'echo 0; until [ -e /go ]; do sleep 1; done; for i in $(seq 0 19); do seq $((i * 1000 + 1)) $((i * 1000 + 1000)); sleep 0.5; done; sleep 999'
eventually 30 "it has the limit" has_log talker 'json-file map[labels:a max-file:5 max-size:209715]'
lab exec m1 sh -c 'setsid ctl service logs -f --raw talker >/run/followed 2>/dev/null </dev/null &'
eventually 30 "it is followed" lab exec m1 test -s /run/followed
lab docker m1 exec "$(id_of talker)" touch /go
# Engine 20.10 repeats some lines after a rotation.
eventually 30 "across its rotations" lab exec m1 bash -c 'cmp <(seq 0 20000) <(sort -nu /run/followed)'
says_not "which have dropped the beginning" '^1$' lab docker m1 logs "$(id_of talker)"
same "the limit has replaced nothing" "$before" "$(id_of old)"
check "a replacement" ctl service update -d --force old
eventually 30 "ends the advice" lacks 'fill a disk' status
finish
