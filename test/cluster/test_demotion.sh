#!/bin/bash
# A demoted manager misses its leader, but never advises a new cluster, which would split the one that works.
# lab: own
# seconds: 120
# shellcheck disable=SC2317,SC2016 # the conditions are called by name, and the hosts expand their commands
. "$(dirname "$0")/lib/test.sh"
trap 'lab down' EXIT

# until_worker HOST: asks without a pause until the host has dropped Raft's data, and prints each line that it has said.
until_worker() {
    lab exec "$1" timeout 60 sh -c 'while [ -e /var/lib/skep/raft/member ]; do ctl info 2>&1; done; ctl info' >"$SKEP_LAB_DIR/said" &&
        sort -u "$SKEP_LAB_DIR/said"
}

# A long election timeout stretches the time in which a manager has not asked the others yet.
slow_down() { lab stop "$1" managerd && lab exec "$1" sh -c 'mkdir -p /etc/skep && echo raft-election 3s >/etc/skep/managerd.conf'; }
counts() { lab exec "$first" ctl info | grep "Managers: $1\$"; }
answers() { lab exec "$1" timeout 5 ctl node ls -q; }

# Of four, a follower and the leader that it has last heard are no majority. An agent would renew the certificate sooner.
check "four managers" lab up -m 4 -w 0 --dedicated-managers || finish
first=$(leader)
read -r led away _ < <(followers | xargs)
check "$led gets a long election timeout" slow_down "$led"
check "and starts" lab start "$led" managerd
eventually 20 "it follows" answers "$led"
check "it is demoted" lab exec "$first" ctl node demote "$led"
says_not "it does not call for a new cluster" force-new-cluster until_worker "$led"

check "$away stops" slow_down "$away"
eventually 20 "it is demoted" lab exec "$first" ctl node demote "$away"
eventually 20 "two managers are left" counts 2
check "it starts, and knows nothing of that" lab start "$away" managerd
says_not "nor does that one call for a new cluster" force-new-cluster until_worker "$away"
finish
