#!/bin/bash
# An image counts only when it is on the disk, and layers that a power cut has damaged are removed or start no task.
# lab: own
# seconds: 360
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/sharing.sh"
saved=$(mktemp)
trap 'lab down 2>/dev/null; rm -f "$saved"' EXIT

# with_failing_sync HOST COMMAND...: runs the command while every syncfs of that host's agent fails.
with_failing_sync() {
    local status=0
    # shellcheck disable=SC2016
    lab exec "$1" sh -ec 'agent=$(pgrep -xo agentd)
        strace -f -o /dev/null -e trace=syncfs -e inject=syncfs:error=EIO -p "$agent" </dev/null >/dev/null 2>&1 &
        echo $! >/run/strace.pid
        while grep -q "^TracerPid:.0" "/proc/$agent/status"; do kill -0 $!; sleep 0.1; done' || return
    "${@:2}" || status=$?
    # shellcheck disable=SC2016
    lab exec "$1" sh -c 'kill "$(cat /run/strace.pid)"'
    return "$status"
}
push_new() { make_image m1 "$1" "$2" >/dev/null && lab exec m1 ctl image push "$1" 2>&1; }
# receive NAME: w1's engine loads the image under the tag that a fetch gives it.
receive() {
    local reference tag
    reference=$(ctl image ls -q | grep -F "/$1@") && tag=${reference%%:*}:${reference##*:} || return
    lab docker m1 save "$tag" | lab docker w1 load
}
# empty_file NAME PATH: leaves a file of the image's top layer on w1 as a power cut does.
empty_file() { lab exec w1 truncate -s 0 "$(top_layer "$(id_of "$1")")/$2"; }
top_layer() { lab docker w1 inspect -f '{{.GraphDriver.Data.UpperDir}}' "$1"; }
# build_cached NAME: builds an image on w1 with BuildKit, which needs no client of its own for this.
build_cached() {
    # shellcheck disable=SC2016
    lab exec w1 sh -ec 'cd "$(mktemp -d -p /run)"; echo "$1" >version; printf "FROM scratch\nCOPY version /\n" >Dockerfile
        tar -c Dockerfile version | curl -sSf -o /dev/null --unix-socket /run/docker.sock -H "Content-Type: application/x-tar" \
            --data-binary @- "http://localhost/build?version=2&t=$1"
        docker image inspect "$1" >/dev/null' - "$1"
}
cache_size() { lab exec w1 curl -sSf --unix-socket /run/docker.sock http://localhost/system/df | jq '.BuildCache | length'; }
push_as() { lab docker m1 tag listed:1 "$1" && lab exec m1 ctl image push "$1"; }
has_logged() { lab logs w1 agentd | grep -E "$1"; }
is_away() { ctl node ls | grep -w "$1" | grep -qv Ready; }
is_reported() { { ctl status --details || true; } | tee /dev/stderr | grep -E "damaged the image.* $1" >/dev/null; }
is_sound() { lacks "power cut" ctl node inspect w1; }
is_only_on_m1() { [ "$(holders "$1")" = m1 ]; }
# remove_as_advised NAME: follows the remedy on w1.
remove_as_advised() {
    # shellcheck disable=SC2016
    lab exec w1 sh -ec 'docker rm -f $(docker ps -qaf "ancestor=$1"); docker rmi "$1"' - "$1"
}
copy_to_w1() { lab docker m1 save "$1" | lab docker w1 load; }
save_only() { lab docker w1 save only:1 >"$saved"; }
id_of() { lab docker m1 inspect -f '{{.Id}}' "$1"; }

check "a cluster" lab up -m 1 -w 1 || finish
if lab docker w1 info | grep -q io.containerd.snapshotter; then
    skip "test_image_snapshots.sh covers containerd's image store"
    finish
fi

echo "a sync comes before the answer"
refuses "a push fails if its node cannot sync" "to disk: Input/output error" with_failing_sync m1 push_new first:1 one
refuses "or if the second node cannot" "to disk: Input/output error" with_failing_sync w1 push_new second:1 two

echo "a cut between the engine's work and the sync"
check "w1's agent stops" lab stop w1 agentd
eventually 60 "and gets no copies" is_away w1
for name in listed unlinked orphan; do
    check "image $name is pushed" push_new "$name:1" "$name"
    check "and loaded on w1" receive "$name:1"
done
for name in pushed held; do
    check "image $name is pushed" push_new "$name:1" "$name"
    check "and w1's owner loads it by its own name" copy_to_w1 "$name:1"
    check "with an empty file" empty_file "$name:1" version
done
check "the owner has a container of one" lab docker w1 create --name mine --network none held:1 true
check "and an ended task has one of the other" lab docker w1 create -l io.skep.cluster=earlier --network none pushed:1 true
check "the host's owner has a new image too" make_image w1 own:1 own
check "and a build cache" build_cached built:1
cached=$(cache_size)
check "which has entries" test "$cached" -gt 0
check "and an image that exists nowhere else" make_image w1 only:1 only
check "which the owner has saved" save_only
check "and has a container of" lab docker w1 create --network none only:1 true
check "and was about to push" lab docker w1 tag only:1 skep.internal/only:1
check "with an empty file" lab exec w1 truncate -s 0 "$(top_layer only:1)/version"
check "one image has an empty file" empty_file listed:1 version
check "one has an empty link" empty_file unlinked:1 ../link
check "one has an empty file" empty_file orphan:1 version
check "and only its layers were stored" lab exec w1 rm "/var/lib/docker/image/overlay2/imagedb/content/sha256/$(id_of orphan:1 | cut -d: -f2)"
check "the power is cut" lab kill w1
check "the host boots" lab start w1
for name in listed unlinked orphan; do
    check "a service of image $name" run "$name" "$name:1" w1
    eventually 60 "runs with whole files" shows "$name" w1 "$name"
done
same "two images were removed" 2 "$(lab logs w1 agentd | grep -c 'image.damaged.*next=removed')"
says "the whole image stays" "^own$" lab docker w1 run --rm --network none own:1 cat /version
check "so does the only copy of a damaged one" lab docker w1 inspect only:1
says "which is reported" "image.damaged.*next=kept.*only:1" lab logs w1 agentd
same "the build cache stays" "$cached" "$(cache_size)"

echo "damage that stays"
check "the host boots again" lab kill w1
check "with all its layers synced" lab start w1
check "and has a session" lab settle
eventually 60 "the status names the image" is_reported only:1
check "a service of the only copy" run only "$(lab docker w1 inspect -f '{{.Id}}' only:1)" w1 --no-resolve-image
eventually 60 "is rejected with the remedy" has_error only "damaged the image.* only:1.*remove all its containers.*load it again"
check "a service of an image that the cluster has too" run pushed pushed:1 w1
eventually 60 "gets whole files" shows pushed w1 pushed
check "a service of one that the owner's container holds" run held held:1 w1
eventually 60 "is rejected" has_error held "a power cut has damaged"
eventually 30 "and w1 is no holder of it" is_only_on_m1 held:1
check "the owner follows the remedy for the only copy" remove_as_advised only:1
check "and loads it again" lab docker w1 load <"$saved"
eventually 90 "its service gets whole files" shows only w1 only
mine=$(lab docker w1 inspect -f '{{.Id}}' mine | cut -c 1-12)
eventually 60 "the status names the owner's container" is_reported "held:1.*docker rm -f $mine"
check "which the owner removes" lab docker w1 rm -f "$mine"
eventually 90 "that service gets whole files too" shows held w1 held
eventually 60 "and the node is sound" is_sound

echo "only new layers cost a sync of the whole disk"
check "a push under another name needs none" with_failing_sync m1 push_as again:1

echo "a build cache that holds a damaged layer"
check "w1's agent stops" lab stop w1 agentd
check "a build ends" build_cached skep.internal/cut:1
layer=$(top_layer skep.internal/cut:1)
check "with an empty file" lab exec w1 truncate -s 0 "$layer/version"
check "a volume has options" lab docker w1 volume create -o type=tmpfs -o device=tmpfs options
check "which are deleted, as the manual advises for empty ones" lab exec w1 rm /var/lib/docker/volumes/options/opts.json
check "the power is cut" lab kill w1
check "the host boots" lab start w1
eventually 60 "the cache is emptied" has_logged "id=build-cache next=removed"
eventually 30 "and the layer is gone" lab exec w1 test ! -e "$layer"
check "the volume can be removed" lab docker w1 volume rm options
finish
