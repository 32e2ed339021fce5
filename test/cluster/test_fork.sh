#!/bin/bash
# Two of three managers go back unannounced and elect a leader. The third reports it, and an operator can choose either history.
# lab: -m 3 -w 0
# seconds: 40
. "$(dirname "$0")/lib/test.sh"

on() { lab exec "$1" ctl "${@:2}"; }
both() { lab "$1" m1 managerd && lab "$1" m2 managerd; } >/dev/null
create() { echo data | on "$1" config create "$2" -; }
has() { on "$1" config ls --stale --format '{{.Name}}' | grep -x "$2"; }
reports() { { on "$1" status --details 2>&1 || true; } | tr -s '\n ' ' ' | grep -E "$2"; }
# Copying over the files keeps their inodes, as a snapshot of the disk does.
copy() { for host in m1 m2; do lab exec "$host" sh -c "cd /var/lib/skep && rm -f $2/wal-* && cp -aT $1 $2"; done; }

# fork NAME: only m3 ends up with the config lost-NAME, and only the others with new-NAME.
fork() {
    both kill
    copy raft "saved-$1"
    both start
    eventually 60 "a change follows the snapshots" create m3 "lost-$1"
    eventually 20 "the third manager has it" has m3 "lost-$1"
    lab partition m3 m1
    lab partition m3 m2
    both kill
    copy "saved-$1" raft
    both start
    eventually 60 "the restored managers go on without it" create m1 "new-$1"
    lab heal
    eventually 60 "the leader reports the other history" reports m1 'm3.* changes that the leader lacks'
    eventually 30 "so does the third manager" reports m3 'no leader that shares its history'
}

fork one
check "the majority still works" create m1 later
says_not "the histories are not mixed" 'later|new-one' on m3 config ls --stale
eventually 30 "the third manager stays out of elections" sh -c "lab logs m3 managerd | grep raft.outvoted"
both kill
both start
eventually 60 "the next leader reports it too" reports m1 'm3.* changes that the leader lacks'
lab stop m3 managerd
lab exec m3 mv /var/lib/skep/raft /var/lib/skep/raft.damaged
lab start m3 managerd >/dev/null
eventually 60 "without its data, the third manager takes the leader's" has m3 later
eventually 60 "the cluster is healthy again" on m1 status

fork two
both stop
check "the third manager goes on alone" on m3 swarm init --force-new-cluster --advertise-addr 10.77.0.13
check "it has kept its history" has m3 lost-two
lab start m1 managerd >/dev/null
is_worker() { [ "$(on m1 info --format '{{.Swarm.ControlAvailable}}')" = false ]; }
eventually 60 "a restored manager becomes its worker" is_worker
finish
