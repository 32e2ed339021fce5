#!/bin/bash
# Images reach the nodes without a registry, and a registry's layers are downloaded once.
# lab: own
# seconds: 240
# gate: images
# failover: yes
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/sharing.sh"
trap 'lab down 2>/dev/null' EXIT
open=10.77.0.250:5000 closed=10.77.0.250:5001

check "a cluster with a registry" lab up -m 1 -w 2 --registry || finish

echo "an image of the local engine"
refuses "an unknown image cannot be pushed" "no such image" lab exec m1 ctl image push app:1
check "an image on m1" make_image m1 app:1 one
check "a service that names it before any push" run early app:1 w1 --no-resolve-image --restart-delay 1h
says "push prints the reference" "^skep.internal/app:1@sha256:[0-9a-f]{64}$" lab exec m1 ctl image push app:1
same "two nodes hold it, and the third gets nothing" "m1,w1" "$(holders app:1)"
eventually 30 "the service now runs it" shows early w1 one
first=$(image_of early)
says "the same content has the same reference" "^$first$" lab exec m1 ctl image push app:1
check "a new service on the third node" run app app:1 w2 --update-monitor 1s
same "is pinned to the content" "$first" "$(image_of app)"
eventually 30 "and runs" shows app w2 one
says "only the two missing layers were sent" "layers=2/3" fetched w2 "$first"

check "a change of one line" make_image m1 app:1 two
says "push leaves pinned services alone" "Service app keeps its version" lab exec m1 ctl image push app:1
check "an update" ctl service update -d --image app:1 app
eventually 30 "runs the new version" shows app w2 two
second=$(image_of app)
says "only that layer was sent" "layers=1/3 bytes=[0-9]{3,4}$" fetched w2 "$second"

check "somebody moves the engine's tag" lab docker w2 tag busybox:latest "skep.internal/app:${second##*:}"
check "a new task" run again app:1 w2
eventually 30 "still gets the pinned content" shows again w2 two
check "it is removed" ctl service rm again early
check "prune --all" ctl image prune -af
same "keeps the version that a rollback needs" "$second $first" "$(ctl image ls -q | xargs)"

echo "what goes wrong"
task=$(task_on app w2)
check "an update to an image that no node has" ctl service update -d --image "skep.internal/app:1@sha256:$(printf '0%.0s' {1..64})" app
eventually 30 "says so" has_error app "no ready node has it; build or push it again"
same "and leaves the running task alone" "$task" "$(task_on app w2)"
check "an image for another architecture" make_foreign m1 foreign:1
check "is pushed" lab exec m1 ctl image push foreign:1
check "its service" run foreign foreign:1 w2
eventually 30 "waits with that reason" has_error foreign "unsupported platform"
check "and is removed" ctl service rm foreign

echo "prune"
check "the last service goes" ctl service rm app
eventually 30 "with its containers" no_task_containers
pruned() { ctl image prune -f && [ "$(ctl image ls -q | grep /app)" = "$second" ]; }
eventually 30 "prune removes the earlier version" pruned
says_not "from the engines too" "${first##*:}" lab docker w2 images
check "prune --all" ctl image prune -af
prints_nothing "leaves nothing" ctl image ls -q
says_not "not in the engines either" skep.internal on_each "m1 w1 w2" docker images

echo "a Compose project"
check "with source" lab exec m1 sh -ec 'mkdir /run/built; cd /run/built; echo built >version; echo no >private; echo private >.dockerignore
    printf "FROM busybox AS app\nCOPY . /\nARG WORD\nRUN --mount=type=tmpfs,target=/mnt test \$WORD = yes -a ! -e /private\nFROM app\nRUN false\n" >Dockerfile
    printf "services:\n  web:\n    build: {context: ., target: app, args: [WORD]}\n    command: sleep 600\n    stop_signal: KILL\n" >/run/built/compose.yaml
    echo "    deploy: {placement: {constraints: [node.hostname==w2]}}" >>compose.yaml'
up() { lab exec m1 env "WORD=$1" ctl compose -f /run/built/compose.yaml up -d --build; }
check "is built with BuildKit" up yes
eventually 30 "and runs on another node" shows built_web w2 built
task=$(task_on built_web w2) built=$(image_of built_web)
check "a second build" up yes
same "gives the same image" "$built" "$(image_of built_web)"
refuses "a build that fails says so" "the build of built-web.* on node m1 failed" up no
same "and the task runs on" "$task" "$(task_on built_web w2)"
check "the project goes" lab exec m1 ctl compose -f /run/built/compose.yaml down

echo "images of a registry"
publish() { make_image m1 "$1" "$2" && lab docker m1 push "$1" && lab docker m1 rmi "$1"; }
# Starts a new image on both workers, and counts the downloads of the megabyte that make_image adds. A node rightly pulls
# for itself if the other one does not answer within 5 s, which makes this a test of failover.
downloads_once() {
    publish $open/site:1 site && ctl service create -q --wait-timeout 120s --update-monitor 1s --name site --mode global \
        --constraint node.role==worker --stop-grace-period 0s $open/site:1 sleep 600 || return 1
    [ "$(lab logs registry registry | grep -cE "\"GET /v2/site/blobs/[^\"]*\" 200 10[0-9]{5} ")" -eq 1 ]
}
check "two workers download a layer once" downloads_once
eventually 10 "no unconfirmed copy is left" no_copies w1 w2
check "a tag that a worker has" lab docker w1 tag "$(image_of site)" $open/site:2
check "and a service that names only the tag" run bare $open/site:2 m1 --no-resolve-image --restart-condition none
eventually 30 "does not take that node's word" has_error bare "No such image"

check "log in" lab exec m1 sh -c "echo lab | docker login -u lab --password-stdin $closed"
check "a private image" publish $closed/secret:1 secret
check "runs with credentials" run inside $closed/secret:1 w1 --with-registry-auth
eventually 30 "on w1" shows inside w1 secret
check "a service without them" run outside "$(image_of inside)" w2 --restart-condition none
eventually 30 "is refused although w1 has the image" has_error outside "no basic auth credentials"
eventually 10 "and w2 keeps no copy" no_copies w2

check "the registry goes down" lab kill registry
check "a task on a node that lacks the image" run later "$(image_of inside)" w2
eventually 40 "gets it from the other node" shows later w2 secret

make_image m1 last:1 last >/dev/null && lab exec m1 ctl image push last:1 >/dev/null
lab kill w1 w2
eventually 40 "the list marks a holder that is down" sh -c 'timeout 5 lab ctl image ls | grep "m1,w[12] (down)"'
finish
