#!/bin/bash
# --dry-run changes nothing and shows no secret, and the real command then does what the plan said.
# lab: -m 1 -w 1
# seconds: 120
# shellcheck disable=SC2016 # the host's shell expands these variables
. "$(dirname "$0")/lib/test.sh"
dir=/run/plan-test

run() { lab exec m1 env -C $dir timeout 120 ctl "$@"; }
put() { lab exec m1 sh -c 'cat >"$1"' sh "$dir/$1"; }
edit() { lab exec m1 sed -i "$1" "$dir/$2"; }
objects() { lab exec m1 sh -c 'for k in service network secret config image; do ctl $k ls -q; done'; }
tasks() { ctl service ps "$1" --filter desired-state=running --format '{{.Name}} {{.Node}} {{.ID}}' | sort; }
updated() { ctl service inspect --format '{{.UpdateStatus.State}}' "$1" | grep -q completed; }
no_tasks() { lacks plan ctl node ps m1 w1 --format '{{.Name}}'; }

# Prints what commands can change. The index of the log would not do, because nodes and timers write at any time.
specs() {
    lab exec m1 sh -ec 'for kind in node service network secret config; do
        ids=$(ctl $kind ls -q)
        [ -z "$ids" ] || ctl $kind inspect $ids
    done' | jq -c '.[] | [.ID // .Id, .Spec, .PreviousSpec]'
    [ "${PIPESTATUS[*]}" = "0 0" ] && ctl image ls -q
}
# dry GROUP COMMAND ARGUMENT...: sets $plan.
dry() {
    local before
    before=$(specs) || before=''
    plan=$(run "$1" "$2" --dry-run "${@:3}" 2>&1)
    same "$1 $2 --dry-run exits with 0" 0 $? || echo "$plan"
    same "it changes nothing" "$before" "$(specs)"
}
shows() { says "the plan shows: $1" "$1" echo "$plan"; }
hides() { says_not "the plan does not show: $1" "$1" echo "$plan"; }

lab exec m1 mkdir -p $dir

echo "services"
new=(-q --no-resolve-image --name plan --replicas 2 --stop-signal KILL --replicas-max-per-node 1 --update-monitor 1ms
    -e DB_PASSWORD=sesame busybox sleep 600)
dry service create "${new[@]}"
shows '^Create service plan$'
shows 'start plan\.[12] on w1'
shows 'Tasks: 2 to start'
hides 'sesame|restart-delay'
check "create" run service create "${new[@]}"
refuses "an invalid change fails like the real one" 'name conflicts|already' run service create --dry-run "${new[@]}"
refuses "--format alone changes nothing" 'needs --dry-run' run service scale --format json plan=0

before=$(tasks plan)
dry service update --label-add a=b plan
shows '\+ label a: b'
shows 'no task is replaced'
check "update a label" run service update -q --label-add a=b plan
same "and no task is replaced" "$before" "$(tasks plan)"

dry service update --format json --env-add MODE=fast plan
same "the plan names the tasks that are replaced" "$(cut -d' ' -f3 <<<"$before")" \
    "$(grep -o '"OldTask":"[^"]*' <<<"$plan" | cut -c12-23)"
shows '"Field":"env","Item":"MODE","Old":null,"New":"fast"'
check "update" run service update -q --env-add MODE=fast plan
says_not "and they are" "$(cut -d ' ' -f 3 <<<"$before")" tasks plan
eventually 30 "the update ends" updated plan
dry service rollback plan
shows '- env MODE: fast'
shows '2 to replace'
dry service update --rollback plan
shows '- env MODE: fast'

dry service rollback --to 1 --progress json plan
shows '"Field":"label","Item":"a","Old":"b","New":null'

dry service scale plan=3
shows '~ replicas: 2 -> 3'
shows 'start plan.3, which would wait: no suitable node'
reason=$(sed -n 's/.*would wait: //p' <<<"$plan")
waits() { ctl service ps plan --no-trunc --format '{{.Name}} {{.Error}}' | grep '^plan.3' | grep -F "$reason"; }
check "scale" run service scale -d plan=3
eventually 30 "the task waits for that reason" waits
check "scale back" run service scale plan=2
check "allow two on a node" run service update -q --replicas-max-per-node 0 plan

echo "a node"
moved=$(tasks plan | awk '$2 == "w1" { print $1 }')
dry node update --availability drain w1
shows '~ availability: active -> drain'
shows "replace $moved, moving from w1 to m1"
check "drain" run node update --availability drain w1
eventually 30 "the task moves" only_on plan m1 2
check "activate" run node update --availability active w1
check "remove the service" ctl service rm plan

echo "a stack"
echo sesame | put key
put compose.yaml <<'YAML'
services:
  a: {image: busybox, command: sleep 600, stop_signal: KILL, secrets: [key]}
  b: {image: busybox, command: sleep 600, stop_signal: KILL, ports: ["8097:80"]}
secrets:
  key: {file: ./key}
YAML
deploy=(stack deploy --resolve-image never -c compose.yaml plan)
dry "${deploy[@]}"
shows '^Create network plan_default$'
shows '^Create secret plan_key$'
shows '\+ network plan_default'
hides sesame
check "deploy" run "${deploy[@]}" -q --detach=false
dry "${deploy[@]}"
shows '^No service or task would change'
hides '^(Create|Update)'
check "change a service" run service scale -d plan_a=0
dry stack rollback --to 1 plan
shows '~ replicas: 0 -> 1'
check "roll the stack back" run stack rollback -q --to 1 plan
before=$(objects)
refuses "a deployment is refused in advance" 'failed to create service plan3_b: .*8097' \
    run stack deploy --resolve-image never -c compose.yaml plan3
same "and has created nothing" "$before" "$(objects)"
dry stack rm plan
shows '^Remove secret plan_key$'
shows '^Remove network plan_default$'
shows '2 to stop'

echo "a Compose project"
before=$(objects)
refuses "up is refused in advance" 'service plan2_b: .*8097' run compose -p plan2 up -d
same "and has created nothing" "$before" "$(objects)"
check "remove the stack" run stack rm --detach=false plan
check "up" run compose -p plan2 up -d
dry compose up -p plan2
hides '^(Create|Update)'
edit 's/^  b:/  c:/' compose.yaml
check "an orphan's port is free for another service" run compose -p plan2 up -d --remove-orphans
echo 'FROM busybox' | put Dockerfile
echo changed | put key
edit 's/c: {image: busybox/c: {build: ./' compose.yaml
before=$(objects)
dry compose up -p plan2
shows '^Build image plan2-c'
shows '^Update secret plan2_key$'
shows '~ secret plan2_key: version 1 -> 2'
shows 'replace plan2_a.1'
shows 'replace plan2_c.1'
same "nothing is built or created" "$before" "$(objects)"
check "down" run compose -p plan2 down
eventually 30 "no task is left" no_tasks
lab exec m1 rm -r $dir
finish
