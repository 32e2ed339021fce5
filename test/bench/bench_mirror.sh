#!/bin/bash
# The same PostgreSQL on a mirror, on DRBD configured by hand and on a local volume, in two virtual machines. Prints the medians
# of ROUNDS (7) alternating rounds of SECONDS_EACH (6), and of their ratios. Goal: pgbench on the mirror reaches 0.9 of that DRBD.
# An emulated processor limits pgbench and hides the storage, so a second load only commits single rows. Each write and each
# flush of the machines' disks takes LAB_VM_DISK_MS (2). At the end, pgbench runs while the copies are compared. Goal: 0.9 of its speed.
# shellcheck disable=SC2016 # the hosts and the containers expand their commands
set -u
cd "$(dirname "$0")/../.." || exit 1
PATH=$PWD/test/cluster:$PATH
. test/cluster/lib/ask.sh
. test/cluster/lib/mirror.sh
. test/bench/medians.sh
rounds=${ROUNDS:-7} seconds=${SECONDS_EACH:-6}
export SKEP_LAB_DIR=${SKEP_LAB_DIR:-/run/skep-bench} LAB_VM=1 LAB_PATIENT=1
mirror=mirror cases=(mirror drbd local)
SIZE_MIB=512 SCALE=4 DATA=/var/lib/postgresql/data
export LAB_VM_DISK_MS=${LAB_VM_DISK_MS:-2} LAB_VM_SPARE_DISK=${SIZE_MIB}M
declare -A pids

fail() { echo "bench_mirror: $*" >&2 && exit 1; }

# create NAME OPTION...: a database that starts from a copy of /seed/data, as soon as that exists.
create() {
    ctl service create -q --no-resolve-image --name "$1" --mount type=bind,src=/opt/seed,dst=/seed "${@:2}" postgres:lab sh -c \
        'chown postgres /run/postgresql; until [ -e /seed/ready ]; do sleep 2; done
        cp -a /seed/data/. $PGDATA && exec docker-entrypoint.sh postgres -c autovacuum=off' >/dev/null || fail "no service $1"
}
find_task() { pids[$1]=$(lab docker "$active" inspect -f '{{.State.Pid}}' "$(task_on "$1" "$active")") || fail "no task of $1"; }
# as_postgres NAME COMMAND...: in its task. Under emulation, `docker exec` takes as long as a round.
as_postgres() { lab exec "$active" nsenter -t "${pids[$1]}" -a env PATH=/usr/local/bin:/usr/sbin:/usr/bin gosu postgres "${@:2}"; }

make_seed() {
    as_postgres mirror sh -ec 'cd /seed && initdb --no-sync -A trust data && pg_ctl -D data -l log -t 600 start
        pgbench -q -i -s "$0" && psql -c "CREATE TABLE single (n int)" && pg_ctl -D data -t 600 stop
        echo "INSERT INTO single VALUES (1)" >insert.sql && touch ready' $SCALE
}

# Follows DRBD's guide, with its default settings.
make_drbd() {
    on_each 'm1 w1' sh -ec 'echo "global { usage-count no; cmd-timeout-short 120; }" >/etc/drbd.d/global_common.conf
        echo "resource r0 {
            net { protocol C; }
            device /dev/drbd1; disk /dev/vdb; meta-disk internal;
            on m1 { address 10.77.0.11:7789; }
            on w1 { address 10.77.0.101:7789; }
        }" >/etc/drbd.d/r0.res
        drbdadm create-md r0 && drbdadm up r0' &&
        lab exec "$active" sh -ec 'timeout 120 drbdsetup wait-connect 1 && drbdadm new-current-uuid --clear-bitmap r0/0 && drbdadm primary r0
            mkfs.ext4 -q -b 4096 -E nodiscard,assume_storage_prezeroed=1 /dev/drbd1
            mount -o X-mount.mkdir /dev/drbd1 /opt/drbd && mkdir /opt/drbd/data'
}
quietly() {
    local said
    said=$("$@" 2>&1) || fail "$1: $said"
}

# A resource that has lost its peer would be as fast as a local volume.
both_replicate() {
    mirror_is 'two copies' && [ "$(lab exec "$active" grep -c 'cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate C' /proc/drbd)" = 2 ]
}

set_up() {
    local name
    on_each 'm1 w1' install -d -m 0777 /opt/seed || exit 1
    create mirror --volume-mirror ${SIZE_MIB}M --mount type=volume,src=mirror,dst=$DATA
    quietly await_success mirror_is 'two copies'
    active=$(active) second=$(second)
    find_task mirror
    quietly make_seed
    quietly make_drbd
    create drbd --constraint "node.hostname==$active" --mount type=bind,src=/opt/drbd/data,dst=$DATA
    create local --constraint "node.hostname==$active" --mount type=volume,src=local,dst=$DATA
    for name in "${cases[@]}"; do find_task "$name" && quietly await_success as_postgres "$name" pg_isready; done
    on_each 'm1 w1' sync
}

flushes() { lab exec "$second" awk '{ print $16 }' "/sys/block/$([ "$1" = drbd ] && echo vdb || echo vda)/stat"; }
# run NAME OPTION...: prints the rate of pgbench, and how often the second host's disk was flushed for each transaction.
run() {
    local before said
    before=$(flushes "$1") && said=$(as_postgres "$1" pgbench -n -T "$seconds" "${@:2}") || return
    awk -v flushes=$(($(flushes "$1") - before)) '/actually processed/ { n = $NF } /^tps/ { print $3, flushes / n }' <<<"$said"
}
# show_ratios WHAT RATES_A RATES_B
show_ratios() {
    paste <(xargs -n 1 <<<"$2") <(xargs -n 1 <<<"$3") | awk '{ print $1 / $2 }' | sort -g | awk -v what="$1" '{ all[NR] = $1 }
        END { printf "  %s: %.2f, from %.2f to %.2f\n", what, all[int((NR + 1) / 2)], all[1], all[NR] }'
}

# measure WHAT GOAL OPTION...: round 0 only fills the caches. Each round begins with another case.
measure() {
    local round i name rate count
    local -A rates flushed
    for ((round = 0; round <= rounds; round++)); do
        for i in 0 1 2; do
            name=${cases[(round + i) % 3]}
            read -r rate count < <(run "$name" "${@:3}") || fail "pgbench failed on $name"
            [ $round -eq 0 ] || rates[$name]+=" $rate" flushed[$name]+=" $count"
        done
        quietly both_replicate
    done
    printf '%s, transactions per second: mirror %.0f, DRBD by hand %.0f, local volume %.0f\n' "$1" \
        "$(median "${rates[mirror]}")" "$(median "${rates[drbd]}")" "$(median "${rates[local]}")"
    show_ratios "mirror / DRBD by hand$2" "${rates[mirror]}" "${rates[drbd]}"
    show_ratios "mirror / local volume" "${rates[mirror]}" "${rates[local]}"
    printf "  flushes of the second host's disk for each: mirror %.1f, DRBD by hand %.1f\n" \
        "$(median "${flushed[mirror]}")" "$(median "${flushed[drbd]}")"
}

# The second side reads its disk only to compare it.
compared_mib() { lab exec "$second" cat /proc/drbd | awk -F ' dr:' 'found { print int($2 / 1024); exit } /^7[0-9]+:/ { found = 1 }'; }
has_compared_beyond() { [ "$(compared_mib)" -gt "$1" ]; }

# A comparison cannot be paused, so these runs do not alternate. Each is long enough for two of its slices and rests.
measure_comparison() {
    local seconds=40 without during first before after
    first=$(compared_mib)
    read -r without _ < <(run mirror -c $SCALE) || fail "pgbench failed"
    ! has_compared_beyond "$first" || fail "the copies are already being compared"
    quietly ctl volume verify --detach mirror
    quietly await_success has_compared_beyond "$first"
    before=$(compared_mib)
    read -r during _ < <(run mirror -c $SCALE) || fail "pgbench failed during the comparison"
    after=$(compared_mib)
    printf 'pgbench while %d MiB are compared, transactions per second: %.0f, and %.0f before\n' $((after - before)) "$during" "$without"
    awk "BEGIN { printf \"  during / before (goal 0.9): %.2f\\n\", $during / $without }"
    ((after > before && after - first < SIZE_MIB)) || fail "the comparison did not last for the whole run"
}

exec </dev/null # ssh would read it
images=$(test/cluster/images/build.sh) || exit 1
trap 'lab down' EXIT
LAB_VM_IMAGES=$images lab up -m 1 -w 1 || exit 1
set_up
measure "pgbench with $SCALE clients" " (goal 0.9)" -c $SCALE
rounds=3 measure "single rows from one client" "" -M prepared -f /seed/insert.sql
measure_comparison
