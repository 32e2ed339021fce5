#!/bin/bash
# A power cut leaves no task on damaged files in containerd's image store, which is on a disk that truly loses unwritten data.
# lab: own
# seconds: 240
# shellcheck disable=SC2016 # the hosts' shells expand these
. "$(dirname "$0")/../cluster/lib/test.sh"
. "$here/lib/sharing.sh"
if [ "${LAB_IMAGE_STORE:-}" != containerd ]; then
    skip "this needs LAB_IMAGE_STORE=containerd, with engine 26 or later"
    finish
fi
work=$(mktemp -d -p /tmp)
trap 'lab down 2>/dev/null; rm -rf "$work"' EXIT
store=/var/lib/containerd registry=10.77.0.250:5000

# On w1, containerd is a service of its own, on another file system than the engine's. The disk is copied, because the kernel
# may still hold the one that was cut.
export SKEP_BUILD_w1=$work
cat >"$work/dockerd" <<END
#!/bin/sh -e
cd /opt/lasting
[ -e disk ] || mkfs.ext4 -q -b 4096 disk 400M
cp disk new && mv new disk
mkdir -p $store && mount -o loop disk $store
printf 'version = 2\ndisabled_plugins = ["io.containerd.grpc.v1.cri"]\n' >containerd.toml
containerd --config containerd.toml &
until [ -S /run/containerd/containerd.sock ]; do sleep 0.1; done
PATH=\${PATH#*:} exec dockerd "\$@"
END
cat >"$work/agentd" <<END
#!/bin/bash
[ ! -e $work/before-agent ] || { until sh $work/before-agent; do sleep 0.2; done; rm $work/before-agent; }
PATH=\${PATH#*:} exec agentd "\$@"
END
chmod +x "$work"/{dockerd,agentd}

# cut_power keeps|loses: what becomes of the journal's last entries. The ioctl is EXT4_IOC_SHUTDOWN.
cut_power() {
    lab exec w1 perl -e 'open my $f, "<", shift or die; ioctl $f, 0x8004587d, my $how = pack "L", shift eq "keeps" ? 1 : 2 or die' \
        $store "$1" && lab kill w1 && lab start w1 && lab settle
}
# stop_agent: a cut then comes before its next sync.
stop_agent() { lab stop w1 agentd; }
copy_to_w1() { lab docker m1 save "$1" | lab docker w1 load; }
# build NAME LINE...: builds on w1 with BuildKit. The file `version` contains "built". Engine 26 takes no uploaded context.
build() {
    lab exec w1 sh -ec 'cd "$(mktemp -d -p /run)"; name=$1; shift; echo built >version; printf "%s\n" "$@" >Dockerfile; cp /bin/busybox .
        tar -cf "$PWD.tar" Dockerfile version busybox
        touch -d "@$(date +%N)" "$PWD.tar" # httpd makes the ETag of the size and the second, and BuildKit confuses equal ones
        pgrep -f "^busybox httpd" || busybox httpd -p 127.0.0.1:81 -h /run </dev/null >/dev/null 2>&1
        curl -sSf --unix-socket /run/docker.sock -X POST \
            "http://localhost/build?version=2&t=$name&remote=http://127.0.0.1:81/${PWD##*/}.tar" | tail -n 1
        docker image inspect "$name" >/dev/null' - "$@"
}
cache_size() { lab exec w1 curl -sSf --unix-socket /run/docker.sock http://localhost/system/df | jq '.BuildCache | length'; }
# reads IMAGE TEXT: a task on w1 finds that text in /version.
reads() {
    lab exec m1 ctl service create -q --no-resolve-image --mode replicated-job --restart-condition none --constraint node.hostname==w1 \
        "$1" /bin/busybox grep -x "$2" /version
}
id_on() { lab docker "$1" inspect -f '{{.Id}}' "$2"; }
is_unpacked() { lab exec w1 sh -c "grep -x $1 $store/*.overlayfs/snapshots/*/fs/version"; }
# publish_large NAME: pushes the image with a further layer of 8 MB.
publish_large() {
    lab docker m1 run --pull never --name large --network none "$1" dd if=/dev/urandom of=/large bs=1M count=8 &&
        lab docker m1 commit large "$registry/$1" && lab docker m1 push "$registry/$1"
}
begin_pull() {
    lab exec w1 nft 'add table ip slow; add chain ip slow in { type filter hook input priority 0; }
        add rule ip slow in tcp sport 5000 ct bytes > 4000000 drop' &&
        lab exec w1 sh -c "setsid docker pull $registry/$1 >/dev/null 2>&1 </dev/null &"
}
begin_load() {
    lab exec w1 sh -ec 'cd /run; head -c 8M /dev/urandom >"$1"
        setsid sh -c "{ tar -c $1 | head -c 4M; sleep 600; } | docker load" >/dev/null 2>&1 </dev/null &' - "$1"
}
has_part() { lab exec w1 sh -c "find $store/*.content/ingest -size +2M | grep . && sync -f $store"; }
load_small() { lab exec w1 sh -ec 'cd /run; echo text >part; docker save used:1 >small; tar -rf small part; docker load <small'; }
# lose_blob NAME: older versions of containerd do not sync the folder into which they move a blob.
lose_blob() {
    lab exec w1 rm "$store/io.containerd.content.v1.content/$(lab docker w1 save "$1" | tar -xO manifest.json | jq -r '.[0].Layers[-1]')"
}
is_waiting() { ctl node inspect w1 | grep "tasks wait.*synced-layers.*containerd does not answer"; }
is_sound() { lacks "power cut" ctl node inspect w1; }

check "a cluster" lab up -m 1 -w 1 --registry || finish
for name in base loaded used pulled vanished held lost fetched; do check "m1 has image $name" make_image m1 $name:1 $name; done
check "and the registry has one" publish_large pulled:1
check "w1 has a synced build" build first:1 'FROM busybox' 'COPY version /' && check "which runs" reads "$(id_on w1 first:1)" built
cached=$(cache_size)

echo "a cut after a load, and during a pull"
check "w1's agent stops" stop_agent
check "its owner loads an image" copy_to_w1 used:1
check "and makes a container of it" lab docker w1 create --pull never --name earlier --network none used:1 cat /version
check "and loads another" copy_to_w1 loaded:1
check "and one that shares a layer with that" copy_to_w1 base-loaded-1
check "a pull begins" begin_pull pulled:1
eventually 30 "and unpacks the lower layers" is_unpacked pulled
check "the power is cut" cut_power keeps
check "the loaded image is whole" reads "$(id_on w1 loaded:1)" loaded
same "so is the shared layer" "$(lab docker m1 run --pull never --rm --network none loaded:1 md5sum /data)" \
    "$(lab docker w1 run --pull never --rm --network none base-loaded-1 md5sum /data)"
check "and the pulled image" reads $registry/pulled:1 pulled
check "and the one with a container" reads "$(id_on w1 used:1)" used
says "which stays" "^used$" lab docker w1 start -a earlier
same "as does the build cache" "$cached" "$(cache_size)"

echo "a cut after a build"
steps=('FROM scratch AS files' 'COPY busybox /bin/' 'COPY version /')
check "w1's agent stops" stop_agent
check "a base is loaded" copy_to_w1 base:1 || finish
check "and enters the cache" build upper:1 'FROM base:1' 'COPY version /upper'
check "a build ends" build only:1 "${steps[@]}"
check "and one that leaves its cache unwritten" build part:1 'FROM scratch AS files' 'COPY version /'
check "the power is cut" cut_power keeps
check "the only copy is whole" reads "$(id_on w1 only:1)" built
check "so is the one with a base" reads "$(id_on w1 upper:1)" base
check "a later build has the same step" build later:1 'FROM scratch AS files' 'COPY version /' 'FROM base:1' 'COPY --from=files version /later' \
    'RUN --network=none cp /later /version'
check "and is whole" reads "$(id_on w1 later:1)" built
check "nothing is reported" is_sound

echo "a container that was made before the check"
check "w1's agent stops" stop_agent
check "an image is loaded" copy_to_w1 held:1 || finish
# The socket's time stands for the boot, which may come in the same second as the load.
echo "docker create --pull never --name mine --network none held:1 true && touch -d @$EPOCHREALTIME /run/containerd/containerd.sock" >"$work/before-agent"
check "the power is cut" cut_power keeps
mine=$(id_on w1 mine | cut -c 1-12)
refuses "a task is rejected with the remedy" "docker rm -f $mine" reads "$(id_on w1 held:1)" held
check "the power is cut again" cut_power keeps
refuses "it is still rejected" "docker rm -f $mine" reads "$(id_on w1 held:1)" held
check "other images run" reads "$(id_on w1 used:1)" used
check "the owner follows the remedy" lab docker w1 rm -f "$mine"
check "the image is whole" reads "$(id_on w1 held:1)" held

echo "a blob is lost"
check "the registry has an image" lab exec m1 sh -c "docker tag fetched:1 $registry/fetched:1 && docker push $registry/fetched:1"
pinned=$registry/fetched@$(id_on m1 fetched:1)
check "w1's agent stops" stop_agent
check "that image is pulled" lab docker w1 pull "$pinned" && check "and loses a blob" lose_blob "$pinned"
check "the owner loads one" copy_to_w1 lost:1 && check "which loses a blob" lose_blob lost:1
check "the power is cut" cut_power keeps
check "the first is pulled again" reads "$pinned" fetched
refuses "the owner's stays, and starts no task" "damaged the image.*lost:1.*load it again" reads "$(id_on w1 lost:1)" lost
check "the owner removes it" lab docker w1 rmi lost:1
check "and loads it again" copy_to_w1 lost:1
check "it is whole" reads "$(id_on w1 lost:1)" lost

echo "a cut during a load"
check "a load begins" begin_load part
eventually 30 "and a part of it reaches the disk" has_part
check "the power is cut" cut_power keeps
check "the check ends" reads "$(id_on w1 used:1)" used
check "another archive with such a file name loads" load_small

echo "a load that runs during the check"
check "w1's agent stops" stop_agent
check "and will check again" lab exec w1 rm /run/skep/layers-checked
check "a load begins" begin_load other # the interrupted load's lease still names `part`
eventually 30 "and has written a part" has_part
check "the agent starts" lab start w1 agentd
check "the check ends" reads "$(id_on w1 used:1)" used
check "the load keeps its part" has_part

echo "containerd's socket is missing after a boot"
echo 'docker info && mv /run/containerd/containerd.sock /run/containerd/moved' >"$work/before-agent"
check "the power is cut" cut_power keeps
eventually 30 "the node says why tasks wait" is_waiting
check "the socket returns" lab exec w1 mv /run/containerd/moved /run/containerd/containerd.sock
check "the check ends" reads "$(id_on w1 used:1)" used

echo "a cut during the unpacking that repairs an image"
check "w1's agent stops" stop_agent
check "an image is loaded" copy_to_w1 vanished:1
check "the power is cut, with the journal unwritten" cut_power loses
check "the check ends" reads "$(id_on w1 used:1)" used
check "w1's agent stops" stop_agent
eventually 30 "the image is unpacked again" copy_to_w1 vanished:1
check "the power is cut" cut_power loses
check "the image is whole" reads "$(id_on w1 vanished:1)" vanished
eventually 60 "and the node is sound" is_sound
finish
