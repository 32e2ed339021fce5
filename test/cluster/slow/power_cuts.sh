#!/bin/bash
# True power cuts, on virtual machines: every host comes back by itself, and all that counts as done is whole.
# Each operation runs once undisturbed, which measures it. Then a host is cut within that time, and once when the
# operation has returned. Three operations are also followed by a cut of all hosts.
#   PROOF_SEED=1        chooses the moments and the hosts
#   PROOF_PARTS         some of the parts at the end of this file, in their order. `rotation` runs only when it is named
#   PROOF_ROUNDS='0 4'  an operation's cuts: 0 to 3 fall into that quarter of its time, and 4 follows it
# With LAB_VM_SYSTEM=debian14 LAB_IMAGE_STORE=containerd, the parts `image` and `unsynced` try containerd's image store.
# lab: -m 3 -w 0
# vm: yes
# seconds: 1900
# shellcheck disable=SC2317 # the steps of an operation are called by name
. "$(dirname "$0")/../lib/test.sh"
HOSTS=(m1 m2 m3)
RANDOM=${PROOF_SEED:-1}
work=$(mktemp -d -p /srv) # the managers' unit hides /tmp
trap 'rm -rf "$work"' EXIT
cuts=0 images=0

# draw HOST...: sets `drawn` to one of them.
draw() { shift $((RANDOM % $#)) && drawn=$1; }
others() { printf '%s\n' "${HOSTS[@]}" | grep -vxF "$(printf '%s\n' "$@")"; }
was_acknowledged() { [ -e "$work/acknowledged" ]; }
digest() { sha256sum | cut -c 1-64; }
members() {
    ctl node ls --format '{{.Hostname}} {{.ID}} {{.Status}} {{.ManagerStatus}}' | sed -nE 's/ Ready (Leader|Reachable)$//p' | sort
}
are_members() { [ "$(members | tee /dev/stderr)" = "$1" ]; }
configs() { ctl config ls --format '{{.Name}}' | sort | xargs; }
has_configs() { [ "$(configs | tee /dev/stderr)" = "$(sort "$work/configs" | xargs)" ]; }
add_config() { echo text | ctl config create "$1" - && echo "$1" >>"$work/configs"; }

# ---- the data: a file that a task serves from its volume -----------------------------------------------

volume() { ctl volume inspect --format "$1" data; }
served() (set -o pipefail && lab exec client curl -fsS -m 120 --noproxy '*' "http://$1:8080/file" | digest)
newest() { tail -n 1 "$work/versions"; }

# serves HOST DIGEST...: a request through that host gets one of these versions. It crosses IPVS, and WireGuard if the task is elsewhere.
serves() {
    local got
    got=$(served "$1") && echo "it serves $got" && [[ " ${*:2} " == *" $got "* ]]
}

# write_version: replaces the file as a careful application would. It flushes nothing else, which would hide a missing flush.
write_version() {
    head -c 4M /dev/urandom >"$work/file" && digest <"$work/file" >>"$work/versions" &&
        lab exec "$(volume '{{.Node}}')" sh -ec "cd /var/lib/docker/volumes/data/_data
            cp $work/file new && sync new && mv new file && sync ."
}

is_at_rest() {
    [ "$(ctl volume inspect data | jq -r '.[] | "\(.Status) \(.Operation) \(.Node)"' | tee /dev/stderr)" = "claimed null $(running web)" ]
}

# ---- the operations ----------------------------------------------------------------------------------
# NAME_prepare sets `victim`. NAME_run succeeds when Skep has acknowledged the operation, and NAME_judge runs after the boot.

join_prepare() {
    local id
    id=$(ctl node inspect -f '{{.ID}}' m3)
    eventually 20 "m3 is demoted" ctl node demote "$id" && eventually 20 "it leaves" lab exec m3 ctl swarm leave &&
        eventually 20 "and is removed" ctl node rm --force "$id" || return
    token=$(ctl swarm join-token -q manager)
    draw m3 m3 m3 "$(leader)" && victim=$drawn
    expected=''
}
join_run() { lab exec m3 ctl swarm join --token "$token" --advertise-addr 10.77.0.13 10.77.0.11; }
has_joined() { lab exec m3 ctl info | grep 'Swarm: active' || join_run; }
three_members() { [ "$(members | tee /dev/stderr | cut -d ' ' -f 1 | xargs)" = "${HOSTS[*]}" ]; }
join_judge() {
    was_acknowledged || eventually 30 "m3 has joined, or the same command works again" has_joined || return
    eventually 60 "it is a manager" three_members && expected=$(members) || return
    same "no other manager is listed" 3 "$(ctl node ls -q --filter role=manager | wc -l)"
}

tunnel_keys() { lab exec "$1" wg show all public-key | sort | xargs; }
has_new_key() { tunnel_keys "$victim" | grep . | grep -vxF "$keys"; }
root_of() { lab exec "$1" cat /var/lib/skep/identity/ca.pem; }
has_rotated() {
    local host root
    [ "$(ctl info --format '{{.Swarm.Cluster.RootRotationInProgress}}')" = false ] && root=$(ctl swarm ca) || return
    ! was_acknowledged || [ "$root" != "$former_root" ] || return
    for host in "${HOSTS[@]}"; do [ "$(root_of "$host")" = "$root" ] || return; done
}

# The networks' keys rotate every twelve hours. A new leader looks at the clock at once.
rotation_prepare() {
    draw "${HOSTS[@]}" && victim=$drawn
    keys=$(tunnel_keys "$victim") former_root=$(ctl swarm ca)
    check "thirteen hours pass" lab advance 46800
}
rotation_run() {
    lab exec "$(leader)" systemctl restart skep-managerd && lab exec "$(others "$victim" | head -n 1)" ctl swarm ca --rotate -q
}
rotation_judge() {
    eventually 60 "every host trusts the cluster's one root" has_rotated &&
        eventually 60 "$victim has a new key for its tunnel" has_new_key
}

# make_archive NAME: writes an image of two random layers on top of busybox, and sets `sum` to the digest of their files.
make_archive() {
    local dir=$work/image layer
    for layer in a b; do
        head -c 3M /dev/urandom >"$dir/$layer" && tar -C "$dir" -cf "$dir/$layer.tar" $layer || return
    done
    sum=$(cat "$dir"/{a,b} | digest)
    # shellcheck disable=SC2046 # a digest is one word
    jq -n '{architecture: "amd64", os: "linux", config: {Env: ["PATH=/bin"]}, rootfs: {type: "layers", diff_ids: $ARGS.positional}}' \
        --args $(cd "$dir" && sha256sum {busybox,a,b}.tar | sed 's/ .*//; s/^/sha256:/') >"$dir/config.json"
    jq -n --arg name "$1" '[{Config: "config.json", RepoTags: [$name], Layers: ["busybox.tar", "a.tar", "b.tar"]}]' >"$dir/manifest.json"
    tar -C "$dir" -cf "$work/image.tar" manifest.json config.json {busybox,a,b}.tar
}

# layers_of HOST IMAGE: prints the layers' archives in their order. Each store names them differently, and may compress them.
layers_of() {
    local layer
    lab docker "$1" save "$2" >"$work/saved.tar" || return
    for layer in $(tar -xOf "$work/saved.tar" manifest.json | jq -r '.[0].Layers[]'); do
        tar -xOf "$work/saved.tar" "$layer" | gzip -dcf || return
    done
}

image_prepare() {
    if [ ! -d "$work/image" ]; then
        mkdir "$work/image" && layers_of m1 busybox >"$work/image/busybox.tar"
    fi
    image=app$((++images)):1
    draw "${HOSTS[@]}" && source=$drawn
    # shellcheck disable=SC2046 # a host is one word
    draw $(others "$source") && victim=$drawn
    # The cluster makes a second copy. With the third host paused, the victim gets it.
    spare=$(others "$source" "$victim")
    ctl node update --availability pause "$spare" >/dev/null
    repaired=$(repairs)
    make_archive "$image" && check "$source has a new image" lab docker "$source" load -q -i "$work/image.tar"
}
image_run() {
    lab exec "$source" ctl image push "$image" && lab exec "$source" ctl service create -q --name "read$cuts" \
        --mode replicated-job --constraint "node.hostname==$victim" "$image" true
}
# task_reads HOST: a task there finds the image's files whole.
task_reads() {
    ctl service rm reader >/dev/null 2>&1
    lab exec "$source" ctl service create -q --wait-timeout 10m --name reader --mode replicated-job --restart-condition none \
        --constraint "node.hostname==$1" "$image" sh -c "cat /a /b | sha256sum | grep $sum"
}
# copy_is_whole HOST: reads the unpacked files and the export, which containerd's store makes from other files.
copy_is_whole() {
    local reference tag
    reference=$(ctl image ls -q | grep -F "/$image@") && tag=${reference%%:*}:${reference##*:} || return
    [ "$(layers_of "$1" "$tag" | tar -xiO a b | digest)" = "$sum" ] &&
        lab docker "$1" run --rm --pull never --network none "$tag" sh -c "cat /a /b | sha256sum | grep $sum"
}
repairs() { for host in "$source" "$victim"; do lab logs "$host" agentd; done | grep -cE "image\.(damaged|unpack_again)"; }
image_judge() {
    local host
    ctl node update --availability active "$spare" >/dev/null
    if [ -z "$done_before_cut" ]; then
        eventually 30 "the push works again" lab exec "$source" ctl image push "$image" || return
        check "a task on $victim finds the image whole" task_reads "$victim"
        return
    fi
    for host in "$source" "$victim"; do check "the copy on $host is whole" copy_is_whole "$host" || return; done
    same "none had to be fetched again" "$repaired" "$(repairs)"
}

move_prepare() {
    source=$(volume '{{.Node}}')
    # shellcheck disable=SC2046 # a host is one word
    draw $(others "$source") && target=$drawn
    draw "$target" "$target" "$source" && victim=$drawn
    check "the data changes" write_version
}
move_run() { lab exec "$(others "$source" "$target")" ctl volume move -q data "$target"; }
move_judge() {
    eventually 60 "the task runs with its volume" is_at_rest || return
    ! was_acknowledged || same "it is on the target" "$target" "$(volume '{{.Node}}')"
}

standby() { volume "{{range .Copies}}{{if eq .Role \"standby\"}}$1{{end}}{{end}}"; }
copied_since() {
    local taken
    taken=$(standby '{{.TakenAt}}') && [ -n "$taken" ] && [ "$(date -d "$taken" +%s)" -gt "$1" ]
}
refresh_every() { ctl service update -d --no-resolve-image --volume-standby "$1" web; }

standby_prepare() {
    changed=$(lab exec m1 date +%s)
    standby_run >/dev/null && check "a current standby copy, and then no refresh" refresh_every 1h || return
    former=$(newest)
    source=$(volume '{{.Node}}') victim=$(standby '{{.Node}}')
    check "the data changes" write_version && changed=$(lab exec "$source" date +%s)
}
standby_run() {
    refresh_every 10s || return
    eventually 60 "the copy is refreshed" copied_since "$changed"
}
# A further refresh would replace a broken copy before anybody reads it.
standby_after_cut() {
    kill "$operation" 2>/dev/null
    check "the holder's agent stops" lab kill "$source" agentd
}
standby_judge() {
    [ ${#cut_hosts[@]} -gt 0 ] || { check "the refreshes pause" refresh_every 1h; return; }
    eventually 60 "its node is down" node_is "$source" Down && eventually 60 "$victim is back" node_is "$victim" Ready &&
        check "the refreshes pause" refresh_every 1h &&
        check "fail over to the copy on $victim" ctl volume failover -q --from "$(standby '{{.ID}}')" data &&
        check "the agent returns" lab start "$source" agentd || return
    was_acknowledged || accepted+=("$former")
}

restore_prepare() {
    if [ -z "${saved:-}" ]; then
        echo password >"$work/password"
        check "no standby copy" refresh_every 0s
        check "a repository" ctl backup configure --repository "$work/repository" --password-file "$work/password" &&
            check "a backup" ctl backup run || return
        saved=$(newest)
    fi
    source=$(volume '{{.Node}}')
    draw "$source" "$source" "$source" "$(leader)" && victim=$drawn
    check "the data changes" write_version
}
restore_run() { lab exec "$(others "$victim" | head -n 1)" ctl backup restore --volume data; }
restore_judge() {
    eventually 90 "the restore has ended" ctl backup restore --volume data --dry-run || return
    if was_acknowledged; then accepted=("$saved"); else accepted+=("$saved"); fi
}

# ---- cutting -----------------------------------------------------------------------------------------

# start NAME: runs the operation in the background.
start() {
    rm -f "$work/acknowledged"
    cut_hosts=()
    check "the cluster acknowledges a write" add_config "config$((++writes))"
    began=${EPOCHREALTIME/./}
    { "$1_run" && touch "$work/acknowledged"; } >"$work/output" 2>&1 &
    operation=$!
}
elapsed_ms() { echo $(((${EPOCHREALTIME/./} - began) / 1000)); }
has_ended() { ! kill -0 "$operation" 2>/dev/null; }

# cut_and_boot NAME HOST...: the lab starts nothing in a machine that boots.
cut_and_boot() {
    cut_hosts=("${@:2}") done_before_cut=$(was_acknowledged && echo yes)
    check "cut ${cut_hosts[*]} after $(elapsed_ms) ms; acknowledged: ${done_before_cut:-no}" lab kill "${cut_hosts[@]}"
    ! declare -F "$1_after_cut" >/dev/null || "$1_after_cut"
    check "the daemons start at the boot" lab start "${cut_hosts[@]}"
}

# judge NAME
judge() {
    accepted=("$(newest)")
    eventually 60 "the operation's command ends" has_ended
    was_acknowledged || sed 's/^/          /' "$work/output" | tail -n 3
    eventually 60 "the cluster has all acknowledged writes" has_configs && "$1_judge" &&
        eventually 60 "every host is the manager that it was" are_members "$expected" &&
        eventually 60 "the data is whole, through $victim" serves "$victim" "${accepted[@]}" || return
    [ "${accepted[*]}" = "$(newest)" ] || served "$victim" >>"$work/versions"
}

# prove NAME [all]: with `all`, every host is cut after the undisturbed run.
prove() {
    local name=$1 duration round moment interrupted=0
    echo "  -- $name"
    "${name}_prepare" || return
    start "$name" && wait "$operation"
    duration=$(elapsed_ms)
    check "undisturbed, it takes $duration ms" was_acknowledged || { cat "$work/output" && return 1; }
    [ "${2:-}" != all ] || cut_and_boot "$name" "${HOSTS[@]}"
    judge "$name" || return
    for round in ${PROOF_ROUNDS:-0 4}; do
        echo "  -- $name, cut $((++cuts))"
        moment=$((duration * (round * 1000 + RANDOM % 1000) / 4000))
        "${name}_prepare" || return
        start "$name"
        until has_ended || ((round < 4 && $(elapsed_ms) >= moment)); do sleep 0.05; done
        # An operation is quicker the second time, and the later cuts must still fall into it.
        if has_ended; then duration=$(elapsed_ms); else interrupted=$((interrupted + 1)); fi
        cut_and_boot "$name" "$victim" && judge "$name" || return
    done
    check "$interrupted of the cuts came before the operation had ended" test $interrupted -gt 0
}

# The test itself: the same judge must fail when an agent's flushes do nothing. A move would not show that, because the engine
# unmounts an overlay when it creates the task's container, and so flushes its whole file system.
part_no_flush() {
    local unit=/etc/systemd/system/skep-agentd.service.d
    echo "  -- a standby copy that is not flushed"
    standby_prepare || return
    printf '%s\n' '[Service]' SystemCallFilter= 'SystemCallFilter=~fsync:0 fdatasync:0 syncfs:0' >"$work/no-flush.conf"
    check "the kernel of $victim ignores its agent's flushes" lab exec "$victim" sh -ec \
        "mkdir -p $unit; cp $work/no-flush.conf $unit; sync; systemctl daemon-reload; systemctl restart skep-agentd"
    check "the cluster settles" lab settle && start standby && wait "$operation"
    check "the copy is reported" was_acknowledged && cut_and_boot standby "$victim" &&
        refuses "the judge finds it broken" 'other or earlier data|FAILED +the data is whole' judge standby
}

# The cut comes between a load and the agent's sync, so the agent must repair the image from within its unit.
part_unsynced() {
    local reference tag
    echo "  -- an image that is not synced"
    cuts=$((cuts + 1))
    image_prepare && check "the cluster has it" lab exec "$source" ctl image push "$image" || return
    reference=$(ctl image ls -q | grep -F "/$image@") && tag=${reference%%:*}:${reference##*:} &&
        lab docker "$source" save "$tag" >"$work/saved.tar" || return
    ctl node update --availability active "$spare" >/dev/null
    ! lab docker "$victim" inspect "$tag" >/dev/null 2>&1 || victim=$spare # one of the two has no copy
    repaired=$(repairs)
    check "the agent of $victim stops" lab stop "$victim" agentd &&
        check "its engine loads the image" lab docker "$victim" load -q -i "$work/saved.tar" &&
        check "its power is cut" lab kill "$victim" && check "it boots" lab start "$victim" &&
        eventually 60 "and is back" node_is "$victim" Ready &&
        check "a task there finds the image whole" task_reads "$victim" &&
        check "which was repaired" test "$(repairs)" -gt "$repaired"
}

part_join() { prove join; }
part_rotation() { prove rotation; }
part_image() { prove image all; }
part_move() { prove move all; }
part_standby() { prove standby; }
part_restore() { prove restore all; }

writes=0
on_m1() { ctl node update --availability "$1" m2 && ctl node update --availability "$1" m3; }
check "the first task goes to m1" on_m1 pause
check "a service that serves a volume" ctl service create -q --no-resolve-image --name web -p 8080:80 --stop-grace-period 0s \
    --restart-delay 1s --mount src=data,dst=/data busybox httpd -f -h /data || finish
check "the others may take it" on_m1 active
eventually 30 "the volume gets its data" write_version || finish
expected=$(members)
for part in ${PROOF_PARTS:-join image unsynced move standby restore no_flush}; do
    declare -F "part_$part" >/dev/null || report 1 "there is a part named $part"
    "part_$part" || { report 1 "the part $part runs to its end" && finish; }
done
echo "  $cuts cuts of one host, with the seed ${PROOF_SEED:-1}"
finish
