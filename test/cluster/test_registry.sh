#!/bin/bash
# Images come from a registry, with and without a password, and a digest pins them.
# lab: own
# seconds: 120
. "$(dirname "$0")/lib/test.sh"
trap 'lab down 2>/dev/null' EXIT
open=10.77.0.250:5000 closed=10.77.0.250:5001

# push HOST REPOSITORY: the test image under that name; the host itself forgets the name again.
push() {
    lab docker "$1" tag busybox:latest "$2" && lab docker "$1" push "$2" && lab docker "$1" rmi "$2"
}
login() { lab exec m1 sh -c "echo lab | docker login -u lab --password-stdin $closed"; }
on_worker="--constraint node.hostname==w1"

check "a cluster with a registry" lab up -m 1 -w 1 --registry
check "push to the open one" push m1 $open/app:1
# shellcheck disable=SC2086
check "a service of that image, where nobody has it" \
    ctl service create --detach --name app $on_worker $open/app:1 sleep 600
eventually 30 "runs" engines_run app 1
image_of() { ctl service inspect "$1" --format '{{.Spec.TaskTemplate.ContainerSpec.Image}}'; }
first=$(image_of app)
says "its spec names the content, not just the tag" "^$open/app:1@sha256:" echo "$first"
push_again() {
    local container
    container=$(lab docker m1 create busybox:latest true) && lab docker m1 commit -m again "$container" $open/app:1 &&
        lab docker m1 push $open/app:1 && lab docker m1 rm "$container" && lab docker m1 rmi $open/app:1
}
check "push something else under that name" push_again
check "update to the same name" ctl service update --detach --image $open/app:1 app
says_not "is a change" "^$first\$" image_of app
eventually 30 "that its task gets" engines_run app 1
digest=${first#*@}
# shellcheck disable=SC2086
check "by digest" ctl service create --detach --name pinned $on_worker "$open/app@$digest" sleep 600
eventually 30 "runs" engines_run pinned 1

check "log in to the closed one" login
check "push to it" push m1 $closed/secret:1
# shellcheck disable=SC2086
check "a service without credentials" \
    ctl service create --detach --name outside --restart-condition none $on_worker $closed/secret:1 sleep 600
rejected() { ctl service ps "$1" --no-trunc --format '{{.CurrentState}} {{.Error}}' | grep -qi "rejected.*$2"; }
advice="no basic auth credentials; deploy it with --with-registry-auth, after docker login"
eventually 30 "is rejected and says why" rejected outside "$advice"
# shellcheck disable=SC2086
check "one whose image has a name of 200 characters" ctl service create --detach --name long --restart-condition none \
    $on_worker "$closed/$(printf 'department/%.0s' {1..16})app:1" sleep 600
eventually 30 "gets the same advice" rejected long "$advice"
# shellcheck disable=SC2086
check "a service with them" \
    lab exec m1 ctl service create --detach --with-registry-auth --name inside $on_worker $closed/secret:1 sleep 600
eventually 30 "runs" engines_run inside 1
says "ctl run pulls with them, too" "^hi$" lab exec m1 ctl run $closed/secret:1 echo hi
says "and says why a pull fails" "manifest unknown|secret:2: not found" lab exec m1 sh -c "! ctl run $closed/secret:2 true 2>&1"
says_not "and nobody can read them back" "bGFi" lab exec m1 ctl service inspect inside
check "remove all" ctl service rm app pinned outside long inside
eventually 30 "no container is left" no_containers
finish
