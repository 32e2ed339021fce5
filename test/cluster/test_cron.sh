#!/bin/bash
# Scheduled services: runs at their times and by hand, the example of docs/how-to/schedule-a-job.md, Compose and stack files,
# and Docker's client.
# lab: -m 1 -w 2
# seconds: 45
# gate: scheduled jobs
. "$(dirname "$0")/lib/test.sh"

dir=/run/cron
at() { lab exec m1 bash -ec "cd $dir; $1"; }
docker_api() { lab exec m1 timeout 60 docker -H unix:///run/skep/docker.sock "$@"; }
inspect() { ctl service inspect "$1" | jq -ce ".[0] | $2"; }
status_of() { "$@" >/dev/null 2>&1; echo $?; }
create() { ctl service create --no-resolve-image --stop-grace-period 1s --name "$@"; }

lab exec m1 mkdir -p $dir

# ---- the schedule ---------------------------------------------------------------------------------------
says "create tells the next run" 'next run in' create tick --mode cron --schedule '*/3 * * * * *' busybox echo tock
eventually 90 "it runs again and again" inspect tick '[.ScheduleStatus.Runs[] | select(.State == "succeeded")] | length >= 2'
says "its output is kept" 'tick\.[0-9]+\..*tock' ctl service logs tick
says "it is moved to New Year" '@yearly Asia/Kathmandu, next run in' ctl service update --schedule @yearly --schedule-timezone Asia/Kathmandu tick
check "the next run is at the zone's midnight" inspect tick '.ScheduleStatus.NextRun | test("-12-31T18:15:00")'
eventually 60 "no run is under way" inspect tick 'all(.ScheduleStatus.Runs[]; .State != "running" and .State != "waiting")'
says "ls shows the schedule" 'cron +0/0 \(@yearly Asia/Kathmandu, next run in ' ctl service ls --filter mode=cron
says "ps too" 'Schedule of tick: @yearly' at 'ctl service ps tick 2>&1'
says "inspect too" 'Next run:.*-01-01 00:00:00 Asia/Kathmandu' ctl service inspect --pretty tick

says "a plan knows the zones too" 'Europe/Berlin' ctl service update --dry-run --schedule-timezone Europe/Berlin tick
refuses "a bad field" 'the hour "25"' create bad --schedule '0 25 * * *' busybox
refuses "an unknown zone" 'unknown time zone "Berlin"' create bad --schedule @daily --schedule-timezone Berlin busybox
refuses "no schedule" 'add --schedule' create bad --mode cron busybox
refuses "another mode" 'only be used with cron mode' create bad --mode global --schedule @daily busybox

# ---- Docker's client, and runs by hand ------------------------------------------------------------------
check "Docker's API on m1" start_api m1
before=$(inspect tick '[.Spec.Schedule, .ScheduleStatus]')
says "docker lists it" 'tick +replicated job' docker_api service ls
says "and inspects it" 'Name:.*tick' docker_api service inspect --pretty tick
check "and updates it without waiting for a run" docker_api service update --no-resolve-image --args "sh -c 'echo sorry; exit 7'" tick
same "which keeps the schedule and starts nothing" "$before" "$(inspect tick '[.Spec.Schedule, .ScheduleStatus]')"
same "a run by hand exits with the container's code" 7 "$(status_of ctl service run tick)"
check "a deadline" ctl service update --args 'sleep 600' --schedule-deadline 2s tick
refuses "ends a run" 'timed out' ctl service run tick

# nightly DEPLOY: prints a stack file.
nightly() { echo "{version: '3.8', services: {r: {image: busybox, deploy: {$1}, x-skep: {schedule: '@yearly', constraints: [node.role==worker]}}}}"; }
deploy() { nightly "$2" | "$1" stack deploy --resolve-image never -c - both 2>&1; }
check "ctl deploys a schedule" deploy ctl ""
refuses "docker is told why it cannot" "x-skep.*ctl stack deploy" deploy docker_api ""
says "as a job it can, and hears what is lost" "loses the constraint node.role==worker" deploy docker_api "mode: replicated-job"
check "failed runs are still not repeated" inspect both_r '.Spec.TaskTemplate.RestartPolicy.Condition == "none"'
ctl service update -d --restart-condition any both_r >/dev/null
check "an update by docker" docker_api service update -d --label-add by=docker both_r
check "keeps a condition that was chosen" inspect both_r '.Spec.TaskTemplate.RestartPolicy.Condition == "any"'
ctl stack rm both >/dev/null

# ---- the example in the documentation -------------------------------------------------------------------
check "a service with files on w2" create shop -d --constraint node.hostname==w2 \
    --mount type=volume,source=shop_uploads,target=/data busybox sh -c \
    'cd /data; touch -t 202001010000 a.png old.part; touch new.part; exec sleep 600'
eventually 60 "it runs" only_on shop w2 1
eventually 60 "its volume is known" ctl volume inspect shop_uploads
# shellcheck disable=SC2016
example=$(sed -n '/^```sh/,/^```$/p' "$(dirname "$0")/../../docs/how-to/schedule-a-job.md" | grep -v '^```' |
    sed "s|service create|& --no-resolve-image|")
says "the example runs" 'Run [0-9]+ of uploads-cleanup succeeded' at "$example"
same "and has deleted only the old upload" "a.png new.part" "$(in_task shop w2 ls /data | xargs)"

# ---- files ----------------------------------------------------------------------------------------------
at 'cat >compose.yaml' <<'END'
services:
  report:
    image: busybox
    command: echo reported
    x-skep:
      schedule: "0 0 29 2 *"
      schedule_overlap: queue
      schedule_history: 30
END
says "compose up does not wait for a run" 'report: scheduled' at 'timeout 90 ctl compose -p cronp up -d --wait --pull never'
says "compose run runs it once" '^reported' at 'timeout 90 ctl compose -p cronp run -T --rm --pull never report </dev/null'
check "stack deploy does not wait either" at 'timeout 90 ctl stack deploy --detach=false --resolve-image never -c compose.yaml crons'
for name in cronp_report crons_report; do
    same "$name has its settings" '["0 0 29 2 *","queue",30,[]]' \
        "$(inspect $name '[(.Spec.Schedule | .Expression, .Overlap, .History), .ScheduleStatus.Runs]')"
done

check "the project is removed" at 'ctl compose -p cronp down'
check "the stack too" ctl stack rm crons
finish
