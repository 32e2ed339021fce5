#!/bin/bash
# A small change of a large image is neither saved whole on a node, nor sent whole from a laptop.
# FROM_RELEASE names the commit of the older agents, by default the latest release.
# lab: own
# seconds: 90
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/sharing.sh"
. "$here/lib/releases.sh"
trap 'lab down 2>/dev/null' EXIT

check "a cluster and a laptop" lab up -m 1 -w 1 --standalone --registry || finish
pushed=10.77.0.250:5000/shop
is_classic() { lacks io.containerd.snapshotter lab docker m1 info >/dev/null 2>&1; }
# deploy TEXT [LINES]: builds a project on m1 and runs it on w1. Its image has the text in /version, and ends with the lines.
deploy() {
    # shellcheck disable=SC2016
    lab exec m1 sh -ec 'cd /run/shop; echo "$1" >version; printf "FROM large\nWORKDIR /app\nCOPY version /\n$2\n" >Dockerfile
        ctl compose up -d --build' - "$1" "${2:-}" && shows shop_web w1 "$1"
}
tag() { image_of shop_web | sed 's/:latest@sha256//'; }
told() { lab docker "$1" image inspect -f "$2" "$(tag)"; }
has_same_id() { [ "$(told m1 '{{.Id}}')" = "$(told w1 '{{.Id}}')" ] || ! is_classic; }
events() { lab docker "$1" events --since 10m --until "$EPOCHREALTIME" -f "event=$2" -f "image=$(told "$1" '{{.Id}}')" --format '{{.Action}} {{.Actor}}'; }
is_pushed() { ! is_classic || { no_output events m1 save && has_same_id; }; }
is_prepared() { lab logs m1 agentd | grep -F "image.prepared image=$(image_of shop_web)" && lacks skep-export lab docker m1 images; }
restart_agent() { lab stop "$1" agentd && env "${@:2}" lab start "$1" agentd && lab settle; }
sent() { fetched w1 "$(image_of shop_web)" | tail -n 1; }

echo "between nodes"
check "a large base" make_image m1 large base 24
check "a project" lab exec m1 sh -ec 'mkdir /run/shop; echo "services: {web: {build: ., command: sleep 600, stop_signal: KILL,
    deploy: {update_config: {monitor: 1ms}, placement: {constraints: [node.hostname==w1]}}}}" >/run/shop/compose.yaml'
check "is deployed" deploy one
check "the first change" deploy first
says "sends one layer" "layers=1/5 " sent
if is_classic; then
    says "from a save" save events m1 save
    eventually 60 "and the engine then compresses the base" is_prepared
fi
check "a changed line" deploy two
says "sends one layer" "layers=1/5 " sent
check "without a save, and with the same ID" is_pushed
eventually 10 "the source keeps no name for it" lacks skep-export lab docker m1 images --digests
check "and has not made the image seem newer" lacks skep-export events m1 tag
check "a new health check" deploy two "HEALTHCHECK --interval=1s CMD true"
says "sends no layer" "layers=0/5 " sent
check "also without a save" is_pushed
check "more layers than the engine uploads at once" deploy three "$(printf 'COPY version /%s\n' a b c d e f)"
says "are all sent" "layers=7/11 " sent
three=$(tag)
check "without a save" is_pushed
check "a return to earlier layers" deploy two "ENV A=c"
says "sends none" "layers=0/5 " sent
check "the target loses a version" lab exec w1 sh -c "docker ps -aq -f ancestor=$three | xargs -r docker rm -f; docker rmi $three"
check "whose layers the source's engine has pushed before" deploy three "$(printf 'COPY version /%s\n' a b c d e f)\nENV A=d"
says "they are sent again" "layers=7/11 " sent
check "without a save" is_pushed
check "and the next change" deploy two "ENV A=e"
check "still needs none" is_pushed

if is_classic; then
    check "the image goes to a real registry" lab exec m1 sh -c "docker tag $(tag) $pushed && docker push $pushed"
    check "and comes back whole" lab exec standalone sh -c "docker run --rm --network none $pushed test -s /data && docker rmi $pushed"
    check "the source loses the image" lab docker m1 rmi -f "$(told m1 '{{.Id}}')"
    check "and gets a task of it" run back "$(image_of shop_web)" m1
    eventually 30 "which runs" shows back m1 two
    same "on the same copy" "$(told w1 '{{.Id}}')" "$(told m1 '{{.Id}}')"
    # An agent would take a second load for its host's owner's, and keep the image when the disk is full.
    same "which the other node has not loaded again" load \
        "$(lab docker w1 events --since 10m --until "$EPOCHREALTIME" -f event=load -f "image=$(told w1 '{{.Id}}')" --format '{{.Action}}')"

    check "the engine cannot reach the agent" lab exec m1 nft 'add table inet cut; add chain inet cut out { type filter hook output priority 0; };
        add rule inet cut out ip daddr 127.0.0.1 tcp flags == syn reject with tcp reset'
    check "a change arrives all the same" deploy four
    says "and the log says why it was slow" "image.saved_whole.*refused" lab logs m1 agentd
    eventually 10 "no tag is left" lacks skep-export lab docker m1 images --digests
    check "the rule goes" lab exec m1 nft delete table inet cut
fi

check "a tag as a killed agent leaves it" lab docker m1 tag large 127.0.0.1:40000/skep-export
check "the agent starts again" restart_agent m1
eventually 10 "and removes it" lacks skep-export lab docker m1 images

echo "from a laptop"
credential=$(lab exec m1 sh -ec 'ctl user create -o /run/ann ann >/dev/null 2>&1; cat /run/ann/credential')
# push_below KILOBYTES: the laptop pushes app:1, and sends less than that.
push_below() {
    local counter=(lab exec standalone awk "/eth0:/ { print \$10 }" /proc/net/dev) before
    before=$("${counter[@]}") && lab exec standalone env "SKEP_CREDENTIAL=$credential" ctl image push app:1 &&
        [ $(($("${counter[@]}") - before)) -lt $(($1 * 1000)) ]
}
check "an image" make_image standalone app:1 one 4
check "is pushed" push_below 20000
check "and costs nothing the next time" push_below 200
check "a changed line" make_image standalone app:1 two
check "is pushed without the other layers" push_below "$(is_classic && echo 200 || echo 20000)"
check "its service" run app app:1 w1
eventually 30 "runs" shows app w1 two

echo "agents of an earlier release"
needs_release "${FROM_RELEASE:-$LATEST_RELEASE}"
check "the target is old" restart_agent w1 "SKEP_BUILD_w1=$old"
check "a change" deploy five
says "sends one layer" "layers=1/5 " sent
check "the target is new" restart_agent w1
check "and the source is old" restart_agent m1 "SKEP_BUILD_m1=$old"
check "a change" deploy six
says "sends one layer" "layers=1/5 " sent
finish
