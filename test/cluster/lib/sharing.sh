# Helpers for the tests of images that travel between nodes. Sourced after test.sh.

# make_image HOST NAME TEXT [MEGABYTES]: busybox, a layer of random data that all versions of the name share, and a layer
# with the text in /version.
make_image() {
    # shellcheck disable=SC2016
    lab exec "$1" sh -ec '
        base=base-$(echo "$1" | tr -c "a-z0-9\n" -)
        commit() { id=$(docker create --network none "$1" sh -c "$3"); docker start -a "$id"; docker commit "$id" "$2"; docker rm "$id"; }
        docker image inspect "$base" >/dev/null 2>&1 || commit busybox:latest "$base" "dd if=/dev/urandom of=/data bs=1M count=$3"
        commit "$base" "$1" "echo $2 >/version"' - "$2" "$3" "${4:-1}"
}

# make_foreign HOST NAME: an image for an architecture that no host has.
make_foreign() {
    # shellcheck disable=SC2016
    lab exec "$1" sh -ec 'mkdir /run/foreign; cd /run/foreign; tar -cf layer.tar -C /etc passwd
        jq -n --arg layer "sha256:$(sha256sum <layer.tar | cut -c 1-64)" >config.json \
            "{architecture: \"s390x\", os: \"linux\", config: {}, rootfs: {type: \"layers\", diff_ids: [\$layer]}}"
        jq -n --arg name "$1" "[{Config: \"config.json\", RepoTags: [\$name], Layers: [\"layer.tar\"]}]" >manifest.json
        tar -c manifest.json config.json layer.tar | docker load' - "$2"
}

# run SERVICE IMAGE HOST [OPTION...]: one task on that host.
run() {
    lab exec m1 ctl service create -d --name "$1" --constraint "node.hostname==$3" --stop-grace-period 0s "${@:4}" "$2" sleep 600
}
image_of() { ctl service inspect "$1" --format '{{.Spec.TaskTemplate.ContainerSpec.Image}}'; }
# shows SERVICE HOST TEXT: its task there runs that version.
shows() { [ "$(in_task "$1" "$2" cat /version)" = "$3" ]; }
has_error() { ctl service ps "$1" --no-trunc --format '{{.Error}}' | tee /dev/stderr | grep -E "$2" >/dev/null; }
# holders NAME: the nodes that have its current version.
holders() { ctl image ls --format '{{.Name}} {{.Current}} {{.Nodes}}' | sed -n "s|^$1 yes ||p"; }
# fetched HOST REFERENCE: what the host's log says of the transfer.
fetched() { lab logs "$1" agentd | grep -F image.fetched | grep -F "$2"; }
no_copies() {
    local host
    for host; do lacks skep.internal/copy lab docker "$host" images || return 1; done
}
no_task_containers() {
    local host
    for host in $(engines); do no_output lab docker "$host" ps -aq --filter label=com.docker.swarm.task.id || return 1; done
}

# use_classic_store HOST: in a lab with LAB_IMAGE_STORE=containerd, gives one host the classic store, with no images.
use_classic_store() {
    lab stop "$1" dockerd && lab exec "$1" sh -c 'jq "del(.features) | .\"storage-driver\" = \"overlay2\"" /etc/docker/daemon.json >/run/daemon.json &&
        cp /run/daemon.json /etc/docker/daemon.json' && lab start "$1" dockerd
}

# unpack_folder HOST: where its engine puts an archive that it loads.
unpack_folder() {
    if lab docker "$1" info | grep -q io.containerd.snapshotter; then
        lab exec "$1" find /var/lib/docker /var/lib/containerd -path '*/io.containerd.content.v1.content/ingest' -print -quit
    else
        echo /var/lib/docker/tmp
    fi
}
