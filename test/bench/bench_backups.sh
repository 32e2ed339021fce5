#!/bin/bash
# Backs up a PostgreSQL database of 1 GB to a folder, beside plain restic on the same files. Goals: the whole run takes at most
# 1.5 times as long as restic, and a second run after a small change adds at most 1.2 times as much to its repository.
# SCALE makes the database smaller.
set -u
cd "$(dirname "$0")/../.." || exit 1
export SKEP_LAB_DIR=${SKEP_LAB_DIR:-/run/skep-bench}
. test/cluster/lib/test.sh
. "$here/lib/postgres.sh"
. "$here/lib/backups.sh"
trap 'lab down; rm -rf "$work" "$outside"' EXIT
FILES=/var/lib/docker/volumes/pgdata/_data

# must COMMAND...: shows its output only if it fails, which ends the benchmark.
must() { "$@" >"$work/output" 2>&1 || { cat "$work/output" >&2 && exit 1; }; }
peer() { lab exec w1 restic -r "$outside/peer" --cache-dir "$work/cache" --password-file "$outside/password" "$@"; }
stored_files() { find "$1" -type f -printf '%p %s\n' | sort; }

# measure REPOSITORY COMMAND...: prints the command's milliseconds and the KiB of its new files, whatever it has pruned.
measure() {
    local began
    stored_files "$1" >"$work/before"
    sync
    began=${EPOCHREALTIME/./}
    must "${@:2}"
    echo "$(((${EPOCHREALTIME/./} - began) / 1000))" \
        "$(stored_files "$1" | comm -13 "$work/before" - | awk '{ bytes += $2 } END { print int(bytes / 1024) }')"
}

measure_both() {
    must sql CHECKPOINT
    read -r peer_ms peer_kib < <(measure "$outside/peer" peer backup "$FILES") || exit 1
    read -r skep_ms skep_kib < <(measure "$repository" ctl backup run) || exit 1
}

must lab up -m 1 -w 1
must lab debian-images
# Without autovacuum, both programs see the same files.
must ctl service create -q --no-resolve-image --name db --constraint node.role==worker --env POSTGRES_PASSWORD=bench \
    --mount type=volume,src=pgdata,dst=/var/lib/postgresql/data postgres:lab postgres -c max_wal_size=128MB -c autovacuum=off
must eventually 120 "the database serves" serves
must in_db pgbench -U postgres -q -i -s "${SCALE:-60}" postgres
must peer init
must ctl backup configure "${access[@]}" --schedule @yearly

measure_both
echo "first backup of $(lab exec w1 du -sm "$FILES" | cut -f 1) MiB: $skep_ms ms; restic $peer_ms ms;" \
    "$((skep_ms * 100 / peer_ms)) % (goal 150)"
must in_db pgbench -U postgres -n -t 100 postgres
measure_both
echo "after 100 transactions: $skep_kib KiB in $skep_ms ms; restic $peer_kib KiB in $peer_ms ms;" \
    "$((skep_kib * 100 / peer_kib)) % of its bytes (goal 120)"
