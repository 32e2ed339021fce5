# What a released version has written, test/data/v<N>/: the state directory of a manager, a backup, and what they
# hold. Used by test_released*.sh, which open them, and by test/data/release.sh, which makes them. Sourced.

m1() { lab exec m1 "$@"; }

# Every object as `inspect` shows it, one a line, without what changes by itself.
objects() {
    # shellcheck disable=SC2016
    m1 sh -c 'ctl service inspect $(ctl service ls -q); ctl network inspect $(ctl network ls -q --filter driver=overlay)
        ctl secret inspect $(ctl secret ls -q); ctl config inspect $(ctl config ls -q); ctl node inspect self' |
        jq -c '.[] | del(.Version, .UpdatedAt, .UpdateStatus, .JobStatus, .Description, .Status, .ManagerStatus)'
}

# missing FILE: what of the objects in FILE is not there any more, or another value. More may be there, and virtual
# addresses may come in another order.
missing() {
    objects | jq -rn --slurpfile old "$1" 'def sorted: if .Endpoint.VirtualIPs then .Endpoint.VirtualIPs |= sort_by(.Addr) else . end;
        [inputs | sorted] as $new | $old[] | sorted | (.ID // .Id) as $id
        | ($new | map(select((.ID // .Id) == $id)) | first) as $is | . as $was
        | paths(type != "object" and type != "array") | select(. as $p | ($was | getpath($p)) != (try ($is | getpath($p)) catch null))
        | "\($id) \(map(tostring) | join(".")): \(. as $p | $was | getpath($p))"'
}

# Tells whether the cluster has the highest feature level of this source tree.
newest_level() {
    m1 ctl info --format '{{.Swarm.Cluster.FeatureLevel}}' |
        grep -x "$(grep -oP 'LEVEL_\K[0-9]+' "$(dirname "${BASH_SOURCE[0]}")/../../../common/model/level.h" | sort -n | tail -n 1)"
}

# ---- the disks of a manager and a worker, from v3 on ---------------------------------------------------
# The test sets `data` to the release's folder and `disks` to what lab_disks prints, and defines `facts`. The folder has:
#   data.tar.gz   the state, configuration and volumes of a manager and a worker; m1's /etc/skep/kept has an operator's files
#   backup        the file of `ctl backup export-state`, or of `ctl cluster backup` before 0.5.0
#   facts.txt.gz  what `facts` printed there, without what changes by itself or with the release
# The keys, tokens and passwords in these files belong to no cluster in use.

kept=/etc/skep/kept # an operator's files on m1
object_name='.Spec.Name // .Name // .Description.Hostname // .ID'

lab_disks() {
    local dir=${SKEP_LAB_DIR:-/run/skep-lab}
    if [ -d "$dir/data/m1" ]; then echo "$dir/data"; else echo "/var/tmp/${dir##*/}"; fi
}

# unpack_disks: gives m1 and w1 the release's state and volumes. The state folders stay, because a running host has mounted them.
unpack_disks() {
    rm -rf "${disks:?}"/{m1,w1}/docker/{volumes,skep-*,engine-id} && find "$disks"/{m1,w1}/skep -mindepth 1 -delete &&
        tar xzf "$data/data.tar.gz" -C "$disks" --numeric-owner --xattrs --xattrs-include='user.*'
}

# tree HOST VOLUME: all that a copy must keep of its files.
tree() {
    (cd "$disks/$1/docker/volumes/$2/_data" && {
        find . -mindepth 1 ! -type d -printf '%p %y %m %U:%G %s bytes, %n links, %Ts %l\n'
        find . -type d -printf '%p %y %m %U:%G %Ts\n'
        find . -type f -exec sha256sum {} +
        find . -type f -size +512k -printf '%p %b\n' | awk '$2 < 256 { print $1, "is sparse" }'
        python3 -c 'import os; print("./text has the attribute", os.getxattr("text", "user.of").decode())'
    }) | LC_ALL=C sort
}

# flat KIND: prints the JSON objects of standard input, one value a line: KIND NAME KEY.KEY… = VALUE. The jq expression
# `object_name` gives the NAME.
flat() {
    jq -r --arg kind "$1" 'if type == "array" then .[] else . end | ('"$object_name"') as $name
        | if .Endpoint.VirtualIPs then .Endpoint.VirtualIPs |= sort_by(.NetworkID) else . end
        | tostream | select(length == 2) | "\($kind) \($name) \(.[0] | map(tostring) | join(".")) = \(.[1] | tojson)"'
}

# rows KIND NAME COMMAND...: prints the rows of a list in the same form. NAME is a jq expression.
rows() {
    "${@:3}" --format json | jq -r --arg kind "$1" '('"$2"') as $name | to_entries[] | "\($kind) \($name) \(.key) = \(.value | tojson)"'
}

stored_facts() { zcat "$data/facts.txt.gz"; }

# facts_hold EXCEPT [ONLY]: prints the stored facts that are gone or changed, and fails if there are any. More may be there.
# Both arguments are patterns that select the lines.
facts_hold() {
    local wanted
    wanted=$(stored_facts | grep -E "${2:-.}" | grep -vE "$1") && no_output env LC_ALL=C comm -23 - <(facts | LC_ALL=C sort) <<<"$wanted"
}

runs() { [ "$(ctl service ps -f desired-state=running --format '{{.CurrentState}}' "${@:2}" | grep -c '^Running')" = "$1" ]; }
inside() { m1 ctl exec "$@" </dev/null; }

# ---- the disks and the repository, from v4 on ----------------------------------------------------------
# The folder also has repository.tar.gz, the cluster's restic repository. The test defines `all_run`; `empty_hosts`, which calls
# new_lab and starts the cluster's surroundings; and `place_folders`, if m1 needs any in /opt.

# The ssh of the stored contexts only runs its command.
laptop() { m1 sh -c 'PATH=$0/bin:$PATH XDG_CONFIG_HOME=$0/config exec ctl "$@"' "$kept" "$@"; }
prints() { [ "$("${@:2}")" = "$1" ]; }

# as USER ARGUMENT..., compose_as USER PROJECT ARGUMENT...: run ctl on a machine that is no node, with the variables in `clock`.
clock=()
as() { lab exec client env -C "$outside/kept/${project:-}" "${clock[@]}" ctl --identity "$outside/kept/$1" --host 10.77.0.11 "${@:2}" </dev/null; }
compose_as() { project=$2 as "$1" compose "${@:3}"; }

# cluster_facts STACK...: prints the facts that all these releases have, with the history and the backups of the stacks.
cluster_facts() {
    local name
    ctl info --format '[{{json .Swarm.Cluster}}]' | jq '.[0].Name = "own"' | flat cluster
    ctl info | sed -nE 's/^ *((ACME|DNS Hook|Trusted Prox|PROXY Prot)[^:]*): /https \1 = /Ip'
    ctl dns configure | sed -nE 's/^(Provider|Zones?): +/dns \1 = /p'
    for name in node service secret volume; do ctl "$name" inspect $(ctl "$name" ls -q) | flat "$name"; done
    ctl network inspect $(ctl network ls -q --filter driver=overlay) | flat network
    rows user .Name ctl user ls
    rows route .Route ctl route ls
    ctl backup configure | sed -nE 's/^(Repository|Schedule|Time zone|Keep): +/backup-setting \1 = /p'
    rows backup .ID ctl backup ls
    for name; do
        rows "history $name" .Revision ctl stack history "$name"
        rows snapshot .Snapshot ctl backup ls "$name"
    done
}

changing='^$' # the facts that need not hold
[ "$(date +%Y%m)" -lt 202802 ] || changing+='| BackedUpAt = ' # The first scheduled backup is due by then.

# prepare HOST MACHINE-ID: mounts the repository, and gives the host a fingerprint that does not depend on this machine.
prepare() {
    lab exec "$1" sh -ec 'mkdir -p "$1"; mount --bind "$0/repository" "$1"; rm -f /etc/machine-id; printf "%032d\n" "$2" >/etc/machine-id
        [ ! -d /sys/class/dmi/id ] || mount -t tmpfs none /sys/class/dmi/id' "$outside" "$repository" "$2"
}

# new_lab: also sets `outside` to a folder with the repository and the operator's files, and `repository` to its path on the hosts.
new_lab() {
    scratch=${scratch:-$(mktemp -d -p /tmp)} # All hosts share it.
    trap 'lab down 2>/dev/null; rm -rf "$scratch"' EXIT
    repository=/var/backups/${data##*/} password=password-of-${data##*/}
    check "two hosts and a certificate authority" lab up -m 1 -w 1 --acme || finish
    disks=$(lab_disks) outside=$(mktemp -d -p "$scratch")
    tar xzf "$data/repository.tar.gz" -C "$outside"
    tar xzf "$data/data.tar.gz" -C "$outside" --strip-components 2 m1/etc-skep/kept
}

other_machines() {
    empty_hosts
    check "m1 is another machine" prepare m1 11
    check "so is w1" prepare w1 12
}
recover() { m1 ctl backup restore --repository "$repository" --password-file - "$@" <<<"$password"; }

# vacate HOST MACHINE-ID: stops the daemons. The host stays up, because a boot would undo `prepare`.
vacate() {
    local image=$outside/kept/app.tar
    lab exec "$1" ctl swarm leave --force && { [ ! -e "$image" ] || lab docker "$1" load -q <"$image"; } &&
        lab stop "$1" agentd && lab stop "$1" managerd && lab stop "$1" dockerd && prepare "$@"
}

# stored_disks: leaves only the engines running, on the release's disks. A worker whose engine started after the manager could
# be given up, and its database would fail over.
stored_disks() {
    empty_hosts
    check "the worker stops" vacate w1 2 || finish
    check "the manager stops" vacate m1 1 || finish
    check "they get the release's disks" unpack_disks || finish
    ! declare -F place_folders >/dev/null || check "m1 gets its folders" place_folders
    check "m1's engine starts" lab start m1 dockerd
    check "w1's engine starts" lab start w1 dockerd
}

start_on_disks() {
    says "the manager's state verifies" "everything verifies" m1 managerd inspect --verify
    check "the daemons start" lab start m1 w1 || finish
}

open_disks() {
    stored_disks
    start_on_disks
    form_cluster
}

form_cluster() {
    # The state folder is a copy now, and a manager on a copy does not vote.
    check "as a cluster of their own" m1 ctl swarm init --force-new-cluster --advertise-addr 10.77.0.11 || finish
    await_cluster
}

# The leader begins an overdue check of the repository at once, and from 29 February 2028 on a backup too. Either changes facts while it
# runs, and keeps another backup from starting. Only an idle leader looks at the name in this request.
repository_is_idle() { fails_with "no volume or stack named none-such" ctl backup run none-such; }

await_cluster() {
    eventually 80 "all tasks run" all_run || finish
    eventually 60 "no check or backup is under way" repository_is_idle
    eventually 30 "the newest feature level" newest_level
}

exported_state_opens() {
    cp "$data/backup" "$outside/"
    says "the exported state is restored" restored \
        m1 managerd restore "$outside/backup" --state-dir "$outside/restored" --advertise 10.77.0.11:2377
    says "and verifies" "everything verifies" m1 managerd inspect --verify --state-dir "$outside/restored"
}

manifest_count() {
    RESTIC_PASSWORD=$password restic --no-cache --no-lock -r "$outside/repository" snapshots --json --path /skep-manifest | jq length
}

# takes_further_backup STACK COUNT: the release, 0.5.0 or later, has made so many backups.
takes_further_backup() {
    eventually 60 "the repository is idle" repository_is_idle
    check "and takes a further backup" ctl backup run "$1"
    check "beside those of the release" test "$(manifest_count)" -gt "$2"
}
