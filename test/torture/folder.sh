#!/bin/bash
# What people do to a manager's folder by mistake costs no data: it is only given up by who says so (ctl
# swarm leave --force). Also restore beside a manager that runs and waits, and inspect where nothing can be
# written. Needs root and `make torture`. Closes with `N passed, N failed`.
set -u
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
BIN=${SKEP_BUILD:-$(cd "$here/../.." && pwd)/build/release}
. "$here/lib.sh"
go_inside "$@"
passed=0 failed=0
plain_disk=1
raft=$W/m1/state/raft identity=$W/m1/state/identity

expect() { # WHAT CMD…
    local what=$1
    shift
    if "$@"; then passed=$((passed + 1)); else
        failed=$((failed + 1))
        echo "failed: $what: $(tail -n 1 "$W/m1.log")"
    fi
}

refuses() { # TEXT CMD…
    local text=$1 out
    shift
    out=$("$@" 2>&1) && return 1
    grep -qE -- "$text" <<<"$out" || { echo "said: $out" && return 1; }
}

says() { # TEXT CMD…
    local text=$1
    shift
    "$@" 2>&1 | grep -qE -- "$text"
}

knows() { ctl "$1" service ls 2>/dev/null | grep -q steady; }
forgot() { ctl 1 service ls 2>&1 | grep -q 'its identity is gone'; }
ends() { ! manager_runs 1; }
offline() { "$BIN/managerd" "$1" --state-dir "$W/m${member:-1}/state" "${@:2}"; }
listing() { (cd "$raft" && stat -c '%n %s %i %Y' -- *); }

# Without addresses on the command line.
bare_start() {
    nsenter --net="/proc/${holder[1]}/ns/net" "$BIN/managerd" --state-dir "$W/m1/state" --run-dir "$W/m1/run" \
        --config "$W/empty.conf" </dev/null >>"$W/m1.log" 2>&1 &
    pid[1]=$!
    wait_for 30 manager_serves 1
}

cluster_up 1
ctl 1 service create --detach --replicas 0 --name steady none >/dev/null || die "no service"
ctl 1 cluster backup "$W/backup" >/dev/null || die "no backup"

expect "a forced new cluster that cannot listen" refuses 'listen on' \
    ctl 1 swarm init --force-new-cluster --listen-addr 10.9.9.9:2377
expect "leaves the present one as it was" wait_for 10 knows 1

chmod 644 "$identity/node.pem"
sleep 2
expect "a key that is open to others is refused, and no reason to stop" knows 1
chmod 600 "$identity/node.pem"
mv "$identity" "$W/identity"
expect "without an identity it takes no part" wait_for 10 forgot
expect "but keeps the data" test -e "$raft/member"
expect "which no new swarm overwrites" refuses 'holds data of a swarm' ctl 1 swarm init --advertise-addr $NET.1
expect "nor another one" refuses 'holds data of a swarm' ctl 1 swarm join --token x $NET.2
expect "and nobody leaves by the way" refuses 'use --force' ctl 1 swarm leave
mv "$W/identity" "$identity"
expect "with it, it is back" wait_for 20 knows 1

manager_kill 1 TERM
mv "$raft/member" "$W/member"
before=$(listing)
for _ in 1 2 3; do
    manager_start 1
    expect "a log without its member file is no empty folder" wait_for 10 ends
    manager_kill 1 KILL
done
expect "and stays as it was" test "$before" = "$(listing)"
expect "which inspect says as well" refuses 'member is missing.*remedy' offline inspect
mv "$W/member" "$raft/member"
mount --bind "$W/m1/state" "$W/m1/state" && mount -o remount,ro,bind "$W/m1/state" || die "no bind mount"
expect "inspect writes nothing" says 'everything verifies' offline inspect
umount "$W/m1/state"
manager_start 1
expect "with the file, it is back" wait_for 20 knows 1

expect "who says so leaves" says left ctl 1 swarm leave --force
expect "and nothing of the data stays" refuses 'No such file' ls "$raft"/wal-*
manager_kill 1 TERM
bare_start
expect "restore beside a manager that waits" says restored offline restore "$W/backup" --advertise $NET.1:4444
expect "which takes it up" wait_for 20 knows 1
expect "at the address that was given" grep -q "active.*advertise=$NET.1:4444" "$W/m1.log"
expect "another one is refused" refuses 'belongs to a cluster' offline restore "$W/backup" --advertise $NET.1:1

# Nobody has a copy of the identity, but the CA's key is in the data.
manager_kill 1 TERM
rm -rf "$identity"
expect "no restore over data without an identity" refuses 'interrupted' offline restore "$W/backup" --advertise $NET.1:1
expect "inspect shows what the snapshot holds" says '^service [a-z0-9]{25} "steady" version' offline inspect --dump
expect "and tells whose it is" refuses 'identity: No such file' offline inspect
bare_start
expect "info says what to do" says 'force-new-cluster' ctl 1 info
expect "which helps" says initialized ctl 1 swarm init --force-new-cluster
expect "and the data is back" wait_for 20 knows 1

# The remedy for damage, where there are other managers.
token=$(ctl 1 swarm join-token -q manager)
for n in 2 3; do
    manager_dirs $n
    host_up $n
    manager_start $n
    wait_for 30 manager_serves $n
    expect "m$n joins" says joined ctl $n swarm join --token "$token" --advertise-addr $NET.$n $NET.1:4444
done
expect "all are members" wait_for 30 cluster_has 3
manager_kill 3 TERM
member=3
printf xxxxxxxx | dd of="$(ls "$W"/m3/state/raft/wal-0* | tail -n 1)" bs=1 seek=300 conv=notrunc 2>/dev/null
expect "damage names the remedy" refuses 'offset.*remedy: move this folder away and start' offline inspect
manager_start 3
manager_wait 3
expect "and its exit status says that starting again is no use" test "$exit_status" = 65
mv "$W/m3/state/raft" "$W/m3/moved"
manager_start 3
expect "which works" wait_for 30 knows 3
expect "and makes it a member again" wait_for 60 cluster_has 3

# A copy of a host, without its log: it would have taken the leader's place.
manager_dirs 4
host_up 4
cp -a "$W/m$(leader)/state/identity" "$W/m4/state/"
# Who leads, and who was heard when, may change meanwhile.
voters() { ctl 1 info | grep -E ' (leader|voter)' | sed -E 's/: (leader|voter).*/: voter/'; }
before=$(voters)
manager_start 4
expect "a copy is told what it is" wait_for 20 grep -q "has this node's identity" "$W/m4.log"
sleep 3
expect "and the managers are the same" test "$before" = "$(voters)"
expect "it can leave" says left ctl 4 swarm leave --force
echo "$passed passed, $failed failed"
[ $failed -eq 0 ]
