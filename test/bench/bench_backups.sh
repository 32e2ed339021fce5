#!/bin/bash
# Backs up a PostgreSQL database of 1 GB to a folder, beside plain restic on the same files. Goals: the whole run takes at most
# 1.5 times as long as restic. So do ROUNDS (5) nightly runs after small changes, which add at most 1.2 times as much data.
# The nightly run of UPLOADS (20000) old files of UPLOAD_BYTES (100000), to which a task keeps adding, takes at most 1.5 times
# as long as restic plus 3 s, and writes less than 200 MB.
# It then counts the requests of a check to a REST server, beside restic's own check of the same repository. Goal: twice as many.
# SCALE makes the database smaller.
set -u
cd "$(dirname "$0")/../.." || exit 1
export SKEP_LAB_DIR=${SKEP_LAB_DIR:-/run/skep-bench}
. test/cluster/lib/test.sh
. "$here/lib/postgres.sh"
. "$here/lib/backups.sh"
. test/bench/medians.sh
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
skep_times=() peer_times=()
for _ in $(seq "${ROUNDS:-5}"); do
    must in_db pgbench -U postgres -n -t 100 postgres
    measure_both
    skep_times+=("$skep_ms") peer_times+=("$peer_ms")
    echo "after 100 transactions: $skep_kib KiB in $skep_ms ms; restic $peer_kib KiB in $peer_ms ms;" \
        "$((skep_kib * 100 / peer_kib)) % of its bytes (goal 120)"
done
show_medians "nightly backup and restic (goal 1.5)" "${skep_times[*]}" "${peer_times[*]}"

must ctl service rm db
must eventually 60 "its volume is removed" ctl volume rm pgdata
# shellcheck disable=SC2016 # the task expands it
must ctl service create -q --no-resolve-image --name uploads --constraint node.role==worker --stop-signal KILL \
    --mount src=uploads,dst=/d busybox sh -c 'while :; do date >/d/new.$(date +%s); sleep 5; done'
FILES=/var/lib/docker/volumes/uploads/_data
must lab exec w1 python3 -c 'import os, sys
for i in range(int(sys.argv[2])):
    os.makedirs(f"{sys.argv[1]}/{i // 200}", exist_ok=True)
    open(f"{sys.argv[1]}/{i // 200}/{i}", "wb").write(os.urandom(int(sys.argv[3])))' "$FILES" "${UPLOADS:-20000}" "${UPLOAD_BYTES:-100000}"
# shellcheck disable=SC2016 # the host expands it
written_mb() { lab exec w1 sh -c 'cat /proc/$(pidof -s agentd)/io' | awk '$1 == "wchar:" { print int($2 / 1e6) }'; }
must peer backup "$FILES"
must ctl backup run
skep_times=() peer_times=() before_mb=$(written_mb)
for _ in $(seq "${ROUNDS:-5}"); do
    read -r peer_ms _ < <(measure "$outside/peer" peer backup "$FILES") || exit 1
    read -r skep_ms _ < <(measure "$repository" ctl backup run) || exit 1
    skep_times+=("$skep_ms") peer_times+=("$peer_ms")
done
show_medians "nightly backup of busy uploads and restic (goal 1.5, plus 3 s)" "${skep_times[*]}" "${peer_times[*]}"
echo "it writes $((($(written_mb) - before_mb) / ${ROUNDS:-5})) MB on the host (goal 200)"

# requests COMMAND...: prints how many requests the command makes.
requests() { : >"$outside/requests" && must "$@" && wc -l <"$outside/requests"; }

must ctl service rm uploads
must eventually 60 "its volume is removed" ctl volume rm uploads
# shellcheck disable=SC2016 # the task expands it
must ctl service create -q --no-resolve-image --name files --mount src=files,dst=/d busybox \
    sh -c 'for i in $(seq 3000); do mkdir /d/$i; echo $i >/d/$i/file; done; touch /done; exec sleep 3600'
must eventually 120 "it has 3000 folders" ctl exec files.1 test -e /done
lab exec client setsid -f /usr/bin/python3 "$here/backups/append_only.py" "$outside/requests" >/dev/null 2>&1 </dev/null
await_success listens_on client 8000
repository=rest:http://$CLIENT_ADDRESS:8000/
must ctl backup configure --repository "$repository" --keep all
for night in {1..7}; do
    must ctl exec files.1 sh -c "echo $night >/d/night"
    must ctl backup run
done
peer_count=$(requests lab exec client restic -r "$repository" --password-file "$outside/password" --cache-dir "$work" \
    check --read-data-subset=1G) || exit 1
skep_count=$(requests ctl backup check) || exit 1
echo "check of 7 backups with 3000 folders: $skep_count requests; restic $peer_count;" \
    "$((skep_count * 100 / peer_count)) % (goal 200)"
