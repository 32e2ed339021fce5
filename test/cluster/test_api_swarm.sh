#!/bin/bash
# Jobs, service specs and the swarm's settings behave through `ctl api` as Docker's clients expect.
# lab: own
# seconds: 30
. "$(dirname "$0")/lib/test.sh"
trap 'lab down 2>/dev/null' EXIT
socket=/run/skep/docker.sock
dk() { lab exec m1 docker -H "unix://$socket" "$@"; }
api() { lab exec m1 curl -s --unix-socket $socket -H Content-Type:application/json "http://d$1" "${@:2}"; }
get() { api "$1" | jq -c "$2"; }
status() { api "$1" -o /dev/null -w '%{http_code}' -d "${2:-}"; }
completed() { # SERVICE COUNT: tasks of the job's current run
    local run
    run=$(get "/services/$1" '{Service: .ID, Run: .JobStatus.JobIteration}')
    [ "$(get /tasks "map(select({Service: .ServiceID, Run: .JobIteration} == $run and .Status.State == \"complete\")) | length")" = "$2" ]
}

check "a cluster" lab up -m 1 -w 0
check "its endpoint" start_api m1

# ---- jobs ----
check "docker creates a job" dk service create -d --no-resolve-image --name once --mode replicated-job busybox true
eventually 60 "its first run has the job's iteration" completed once 1
check "docker runs it again" dk service update -d --force once
eventually 60 "and so has the second" completed once 1
check "docker scales it" dk service scale -d once=2
eventually 60 "to two completions" completed once 2
deploy() {
    ctl stack deploy --detach=true --resolve-image never -c - zero <<'STACK'
version: "3.9"
services:
  wipe: {image: busybox, command: "true", deploy: {mode: replicated-job, replicas: 0}}
STACK
}
check "a stack has a job without replicas" deploy
check "which can be changed" dk service update -d --env-add A=b zero_wipe
same "and has no completions" 0 "$(get /services/zero_wipe .Spec.Mode.ReplicatedJob.TotalCompletions)"
check "until it is scaled" ctl service scale -d zero_wipe=1
eventually 60 "then it runs" completed zero_wipe 1
same "for the first time" 1 "$(ctl service ps -q zero_wipe | wc -l)"

# ---- specs ----
for name in a b c; do # both requests on one connection, so that no time passes between them
    says "network $name has its subnet at once" '"Subnet":"10\.' api /networks/create -d "{\"Name\":\"$name\",\"Driver\":\"overlay\"}" \
        --next -s --unix-socket $socket "http://d/networks/$name"
done
ids=$(get /networks 'map(select(.Name | length == 1)) | sort_by(.Id) | reverse | map({Target: .Id})')
names=$(get /networks 'map(select(.Name | length == 1)) | sort_by(.Id) | reverse | map({Target: .Name})')
same "a service names its networks" 201 "$(status /services/create \
    "{\"Name\":\"web\",\"Mode\":{\"Replicated\":{\"Replicas\":0}},\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"busybox:1\"},\"Networks\":$names}}")"
same "they come back in their order" "$ids" "$(get /services/web .Spec.TaskTemplate.Networks)"
same "without defaults" null "$(get /services/web .Spec.UpdateConfig)"
same "which docker's inspect shows" 1 "$(dk service inspect -f '{{.Spec.UpdateConfig.Parallelism}}' web)"
# shepherd updates every service to its current image, and reports an update if these two images differ.
images_after() { # IMAGE
    dk service update -d --no-resolve-image --image "$1" web >/dev/null &&
        dk service inspect -f '{{.PreviousSpec.TaskTemplate.ContainerSpec.Image}} {{.Spec.TaskTemplate.ContainerSpec.Image}}' web
}
same "a first update that changes nothing leaves a previous spec" "busybox:1 busybox:1" "$(images_after busybox:1)"
same "a new image differs from the previous one" "busybox:1 busybox:2" "$(images_after busybox:2)"
same "but not in the next round" "busybox:2 busybox:2" "$(images_after busybox:2)"
warns() { ctl service update -d --placement-pref-add spread=node.id web 2>&1; }
says "an unknown spread descriptor is a warning" "'node.id' has no effect" warns
check "a secret" lab exec m1 sh -c 'echo hidden | ctl secret create key -'
check "goes to a path outside /run/secrets" ctl service create -d --no-resolve-image --name reader --mode replicated-job \
    --secret source=key,target=../key busybox grep hidden /run/key
eventually 60 "where the task finds it" completed reader 1
labels() { jq -cn '{TaskTemplate: {ContainerSpec: {Image: "busybox"}}, Labels: ([range(60000) | {key: "k\(.)", value: ""}] | from_entries)}' |
    api /services/create -w '%{http_code}' -d @- | tr -d '\n'; }
says "too many labels are refused by name" "Labels: has too many entries.*400" labels

# ---- the swarm ----
reader() { lab exec m1 docker -H unix:///run/skep/docker-read-only.sock "$@"; }
for role in worker manager; do
    same "a read-only client is told that the $role token is hidden" hidden-from-read-only-clients "$(reader swarm join-token -q $role)"
done
says "but it gets the root CA" "BEGIN CERTIFICATE" reader swarm ca
same "a manager leaves only by force" 503 "$(status /swarm/leave)"
check "it leaves" dk swarm leave --force
same "a host outside a swarm cannot leave" 503 "$(status '/swarm/leave?force=1')"
same "a new swarm has settings" 200 "$(status /swarm/init '{"ListenAddr":"","AdvertiseAddr":"10.77.0.11","SubnetSize":26,"AutoLockManagers":true,
    "Spec":{"Raft":{"LogEntriesForSlowFollowers":1200},"CAConfig":{"ForceRotate":7}}}')"
same "which it shows" '[26,1200,7]' "$(get /swarm '[.SubnetSize, .Spec.Raft.LogEntriesForSlowFollowers, .Spec.CAConfig.ForceRotate]')"
root() { get /swarm '[.TLSInfo.TrustRoot, .RootRotationInProgress]' | md5sum; }
before=$(root) key=$(get /swarm/unlockkey .UnlockKey)
check "docker changes a setting" dk swarm update --task-history-limit 3
same "the unlock key rotates with an empty spec" 200 \
    "$(status "/swarm/update?rotateManagerUnlockKey=true&version=$(get /swarm .Version.Index)" '{}')"
same "to another key" true "$(get /swarm/unlockkey ".UnlockKey | . != $key and . != \"\"")"
same "neither has replaced the root CA" "$before" "$(root)"
check "docker asks for a new root CA" dk swarm ca --rotate -d
check "and gets it" test "$before" != "$(root)"
finish
