#!/bin/bash
# A drain with a deadline lets a scheduled run finish before it moves the run's volume, and a move never repeats a run.
# lab: -m 1 -w 1
# seconds: 60
. "$(dirname "$0")/lib/test.sh"

# The volume counts the starts.
job='echo start >>/data/log; sleep 12; grep -c start /data/log'
run_is() { ctl service inspect mail | jq -e --arg state "$1" '.[0].ScheduleStatus.Runs[-1].State == $state'; }
has_started() { ctl service ps mail --format '{{.CurrentState}}' | grep '^Running'; }

check "the job can run only on w1" ctl node update --availability pause m1
check "a job with a volume" ctl service create --no-resolve-image --stop-grace-period 1s --name mail --mode cron --schedule @yearly \
    --mount type=volume,source=sent,target=/data busybox sh -c "$job"
check "a run" ctl service run --detach mail
eventually 60 "it starts" has_started || finish
check "m1 can take the volume" ctl node update --availability active m1
check "the drain ends in time" ctl node update --availability drain --deadline 2m --wait w1
eventually 30 "the run has succeeded" run_is succeeded
says "with one start" '\| 1$' ctl service logs --since 10m mail

check "w1 is back" ctl node update --availability active w1
check "a second run" ctl service run --detach mail
eventually 60 "it starts" has_started || finish
check "its volume is moved by hand" ctl volume move sent w1
eventually 30 "that run fails" run_is failed
says "and says why" 'move of a volume' ctl service inspect mail
finish
