#!/bin/bash
# An update ends at its progress deadline or pauses after its canaries, and the commands that wait for it say how it
# ended, in JSON and in their exit status.
# lab: -m 1 -w 1
# seconds: 90
# gate: rolling updates
. "$(dirname "$0")/lib/test.sh"

work=$(mktemp -d)

# ends WHY STATUS OUTCOME COMMAND...: the command exits with STATUS and prints only JSON objects, one per line, of
# which the last has OUTCOME.
ends() {
    local why=$1 status=$2 outcome=$3 rc
    shift 3
    "$@" --progress=json --detailed-exit-code >"$work/out" 2>"$work/err"
    rc=$?
    same "$why" "$status end $outcome $status" \
        "$rc $(jq -Rrn '[inputs | fromjson] | last | "\(.Type) \(.Outcome) \(.ExitCode)"' <"$work/out" 2>&1)"
    [ "$rc" -eq "$status" ] || cat "$work/out" "$work/err"
}
printed() { jq -se "any($1)" "$work/out"; }
versions() {
    ctl service ps -q --filter desired-state=running "$1" | while read -r task; do
        ctl inspect --format '{{index .Spec.ContainerSpec.Env 0}}' "$task"
    done | sort | tr '\n' ' '
}
# project VERSION HEALTH_COMMAND X_SKEP FAILURE_ACTION
project() {
    cat >"$work/compose.yml" <<END
services:
  app:
    image: busybox
    command: sleep 600
    environment: [V=$1]
    stop_grace_period: 0s
    healthcheck: {test: "$2", interval: 500ms, start_interval: 500ms, start_period: 10m}
    deploy: {replicas: 2, update_config: {monitor: 500ms, failure_action: $4}}
    x-skep: {$3}
END
}
# dependent VERSION
dependent() {
    cat >>"$work/compose.yml" <<END
  front:
    image: busybox
    command: sleep 600
    environment: [V=$1]
    stop_grace_period: 0s
    deploy: {update_config: {monitor: 500ms}}
    depends_on: {app: {condition: service_healthy}}
END
}
up() { ctl compose -p limits -f "$work/compose.yml" up "$@"; }
deploy() { ctl stack deploy --resolve-image never -c "$work/compose.yml" limited "$@"; }
no_networks() { lacks limit ctl network ls; }
stuck=(--health-cmd false --health-start-period 10m --update-canary 0 --update-order start-first)

ctl service create --progress=json --name web --replicas 2 --no-resolve-image --stop-grace-period 0s -e V=1 \
    --update-monitor 500ms --rollback-monitor 500ms --update-canary 1 busybox sleep 600 >"$work/out" 2>/dev/null
check "create reports its tasks" printed '.Type == "task" and .State == "running" and .Slot == 2'
check "and their number" printed '.Type == "progress" and .Running == 2 and .Desired == 2'
check "and its result" printed '.Type == "result" and .Service == "web" and .Outcome == "converged"'

ends "an update pauses after its canary" 5 awaits-promotion ctl service update --env-add V=2 web
says "scaling says how to go on" "ctl service promote web" ctl service scale web=3
same "only the canary has the new version" "V=1 V=1 V=2 " "$(versions web)"
ctl service stop web >/dev/null
ends "a start beside a canary" 5 awaits-promotion ctl service start web
check "waits for all replicas" printed '.Type == "progress" and .Running == 3'
start_api m1
lab exec m1 docker -H unix:///run/skep/docker.sock service update -d --label-add by=docker web >/dev/null
ends "Docker's client neither promotes nor drops the canary" 5 awaits-promotion ctl service scale web=3
ends "a promotion finishes the update" 0 converged ctl service promote web
check "the managers have completed it by then" printed '.Type == "result" and .UpdateState == "completed"'
same "all tasks have the new version" "V=2 V=2 V=2 " "$(versions web)"
ends "a second promotion fails" 1 failed ctl service promote web
check "the last object says why" printed '.Type == "end" and (.Error | test("no update that waits"))'

ends "the command's own time runs out" 4 timed-out ctl service update "${stuck[@]}" --wait-timeout 1s web
ends "a task that never gets healthy pauses the update" 3 paused ctl service update --update-progress-deadline 1s web
check "the reason is the deadline" printed '.Type == "result" and (.UpdateMessage | test("progress deadline of 1s"))'
ends "scaling succeeds beside a paused update" 0 converged ctl service scale web=4
check "once its replicas run" printed '.Type == "progress" and .Running == 4'
says "the same number does not resume it" "still paused" ctl service scale web=4
says "nor does --replicas" "still paused" ctl service update --replicas 2 web
ends "a rollback that was asked for is a success" 0 converged ctl service rollback web
ends "the deadline rolls back" 2 rolled-back \
    ctl service update "${stuck[@]}" --update-progress-deadline 1s --update-failure-action rollback web
ctl service stop web >/dev/null
ends "an earlier rollback does not fail a start" 0 converged ctl service start web
ctl service create -d --name nightly --schedule '0 3 * * *' --restart-condition none --no-resolve-image busybox \
    sh -c 'exit 3' >/dev/null
ends "a failed run is not mistaken for a pause" 1 failed ctl service run nightly
check "the run has a result" printed '.Type == "result" and .Service == "nightly" and .Outcome == "failed"'
ctl service update -d --args 'sleep 600' --stop-grace-period 0s nightly >/dev/null
ends "the wait for a run times out" 4 timed-out ctl service run --wait-timeout 1s nightly
refuses "there is nothing to report without a wait" "conflicts with --detailed-exit-code" \
    ctl service scale -d --detailed-exit-code web=1
ctl service rm web nightly >/dev/null

project 1 true "update_canary: 1" pause
dependent 1
ends "compose up converges" 0 converged up
ends "stack deploy waits and converges" 0 converged deploy
project 2 true "update_canary: 1" pause
dependent 2
ends "compose up stops after the canary" 5 awaits-promotion up
check "it says what the dependent waits for" grep 'limits_front: waiting for .*app has not been promoted' "$work/err"
ends "so does stack deploy" 5 awaits-promotion deploy
ends "and the wait for the dependent alone" 5 awaits-promotion ctl service scale limits_front=1
check "it names the service to promote" printed '.Type == "result" and (.UpdateMessage | test("limits_app has not been"))'
says "compose scale leaves the canary" "ctl service promote limits_app" ctl compose -p limits -f "$work/compose.yml" scale app=3
says "and has waited for its replicas" "^3/3" ctl service ls --filter name=limits_app --format '{{.Replicas}}'
project 3 false "update_progress_deadline: 1s" rollback
ends "compose up tells of a rollback" 2 rolled-back up
ends "so does stack deploy" 2 rolled-back deploy
project 1 true "update_canary: 1" pause
ends "the file that runs again is a success" 0 converged deploy
project 1 true "update_canary: 1, update_canry: 1" pause
ends "an unknown key is ignored, as in 0.2.0" 0 converged deploy
check "a warning names it" grep "x-skep.*update_canry.*update_canary" "$work/err"

ctl compose -p limits down >/dev/null
ctl stack rm --detach=false limited >/dev/null
eventually 60 "nothing is left" is_clean
eventually 60 "no network is left" no_networks
rm -r "$work"
finish
