#!/bin/bash
# A cluster that nobody logs in to: managerd --init on the first host, --join on the others, in any order. They
# move to other addresses, and meet leaders that joined while they were away.
# lab: -m 1 -w 1
# seconds: 150
. "$(dirname "$0")/lib/test.sh"

# manager NAME PORT OPTION...: a managerd of its own on the client's host.
manager() {
    local dir=/run/$1 port=$2
    shift 2
    lab exec client sh -c "mkdir -p $dir && exec setsid managerd --state-dir $dir/state --run-dir $dir \
        --listen 10.77.0.200:$port $* >>$dir/log 2>&1 &"
}
ask() { lab exec client ctl -H "unix:///run/$1/control.sock" "${@:2}"; }
# stop NAME [SIGNAL]: returns when it is gone, and its lock and port with it.
stop() {
    local pids
    pids=$(lab exec client pkill "-${2:-TERM}" -e -f "state-dir /run/$1/" | sed -n 's/.*(pid \([0-9]*\)).*/\1/p')
    [ -n "$pids" ] || return 1
    # shellcheck disable=SC2086,SC2016
    lab exec client sh -c 'for p; do while [ -e "/proc/$p" ]; do sleep 0.05; done; done' - $pids
}
has_managers() { [ "$(ask "$1" node ls --format '{{.ManagerStatus}}' | grep -cE 'Leader|Reachable')" -eq "$2" ]; }
says_in_log() { lab exec client grep -q "$2" "/run/$1/log"; }

for delay in 0.02 0.05 0.1 0.2; do
    lab exec client rm -rf /run/first
    manager first 3377 --init
    sleep $delay
    stop first KILL
    manager first 3377 --init
    eventually 20 "--init makes a cluster, though it was cut off after $delay s" has_managers first 1
    stop first
done
manager first 3377 --init
eventually 20 "and keeps it" has_managers first 1
id=$(ask first info --format '{{.Swarm.Cluster.ID}}')
token=$(ask first swarm join-token -q manager)
lab exec client sh -c "umask 077; mkdir -p /run/second; echo $token >/run/second/token"
check "it stops" stop first
manager second 3387 --join 10.77.0.200:3377 --token-file /run/second/token
eventually 20 "the second finds nobody yet" says_in_log second "call.failed.*10.77.0.200"
manager first 3377 --init
eventually 20 "and joins when the first is back" has_managers second 2
same "--init made no other cluster" "$id" "$(ask second info --format '{{.Swarm.Cluster.ID}}')"
refuses "one of them" "give one of them" lab exec client managerd --init --join 10.77.0.200:3377 --token x
refuses "no token" "needs --token" lab exec client managerd --join 10.77.0.200:3377

id_of() { ask "$1" info --format '{{.Swarm.NodeID}}'; }
leads() { [ "$(ask "$1" node inspect self --format '{{.ManagerStatus.Leader}}')" = true ]; }
check "the second stops" stop second
manager second 3397
eventually 20 "and comes back at another address" has_managers first 2
knows() { ask "$1" info | grep -q "$2"; }
eventually 10 "which all are told" knows first 10.77.0.200:3397

joins() { manager "$1" "$2" --join 10.77.0.200:3377 --token-file /run/second/token; }
joins third 3407
eventually 20 "a third" has_managers first 3
votes() { ask "$1" metrics | grep -qxF "skep_raft_members{role=\"voter\"} $2"; }
eventually 20 "which votes" votes first 3
check "the second goes away" stop second
joins fourth 3417
eventually 20 "a fourth joins" has_managers fourth 3
eventually 20 "the first is let go" ask fourth node demote "$(id_of first)"
eventually 30 "two of three are there" has_managers fourth 2
fourth_leads() { leads fourth || { stop third; manager third 3407; sleep 2; false; }; }
eventually 60 "the fourth leads" fourth_leads
manager second 3397
eventually 20 "the second answers a leader that it has never heard of" has_managers fourth 3
check "its disk moves to another host" stop second
lab exec client cp -r /run/second /run/moved
manager moved 3427
eventually 30 "which takes its place" knows fourth 10.77.0.200:3427
eventually 20 "and serves" has_managers moved 3
for m in first third fourth moved; do stop $m; done
finish
