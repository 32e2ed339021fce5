#!/bin/bash
# A move starts a scheduled run again, as in 0.6.0. A protected run is never repeated, and a drain with a deadline lets it finish.
# lab: -m 1 -w 1
# seconds: 100
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/project.sh"

# The volume counts the starts.
job='echo start >>/data/log; sleep 12; grep -c start /data/log'
run_is() { ctl service inspect "$1" | jq -e --arg state "$2" '.[0].ScheduleStatus.Runs[-1].State == $state'; }
has_started() { ctl service ps "$1" --format '{{.CurrentState}}' | grep '^Running'; }
start_run() { check "a run" ctl service run --detach "$1" && eventually 60 "it starts" has_started "$1"; }

echo "  ---- scripts of 0.6.0"
check "the job can run only on w1" ctl node update --availability pause m1
check "a job with a volume" ctl service create --no-resolve-image --stop-grace-period 1s --name mail --mode cron --schedule @yearly \
    --mount type=volume,source=sent,target=/data busybox sh -c "$job"
start_run mail || finish
check "m1 can take the volume" ctl node update --availability active m1
check "a drain does not wait for the run" ctl node update --availability drain --deadline 2m --wait w1
eventually 30 "which succeeds" run_is mail succeeded
says "at its second start" '\| 2$' ctl service logs --since 10m mail
check "the job is removed" ctl service rm mail

echo "  ---- a protected project"
dir=/run/shop
put compose.yaml <<YAML
x-skep: {protect: true}
services:
  mail:
    image: busybox
    command: [sh, -c, '$job']
    stop_grace_period: 1s
    volumes: ['sent:/data']
    deploy: {mode: replicated-job}
    x-skep: {schedule: '@yearly'}
volumes: {sent: }
YAML
check "its job can run only on m1" compose up -d --pull never
start_run shop_mail || finish
check "w1 can take the volume" ctl node update --availability active w1
check "the drain ends in time" ctl node update --availability drain --deadline 2m --wait m1
eventually 30 "the run has succeeded" run_is shop_mail succeeded
says "with one start" '\| 1$' ctl service logs --since 10m shop_mail

check "m1 is back" ctl node update --availability active m1
start_run shop_mail || finish
check "its volume is moved by hand" ctl volume move shop_sent m1
eventually 30 "that run fails" run_is shop_mail failed
says "and says why" 'move of a volume' ctl service inspect shop_mail
finish
