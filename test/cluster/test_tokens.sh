#!/bin/bash
# Limited join tokens, in a cluster of its own on the client's host: labels, exact counts, refusals.
# lab: -m 1 -w 1
# seconds: 40
. "$(dirname "$0")/lib/test.sh"

top=/run/tokens
# start N OPTION...: starts managerd number N, and returns when it answers.
start() {
    local number=$1 dir=$top/$1 port=$((3500 + 10 * $1))
    shift
    lab exec client sh -c "mkdir -p $dir; setsid managerd --state-dir $dir/state --run-dir $dir \
        --listen 10.77.0.200:$port $* >>$dir/log 2>&1 & echo \$! >$dir/pid" && await_success ask "$number" version
}
# stop N...: returns when they are gone.
stop() {
    # shellcheck disable=SC2016
    lab exec client sh -c 'cd "$0" || exit; for n; do p=$(cat "$n/pid") && rm "$n/pid" && kill "$p" &&
        while [ -e "/proc/$p" ]; do sleep 0.05; done; done' "$top" "$@"
}
ask() { lab exec client ctl -H "unix://$top/$1/control.sock" "${@:2}"; }
join() { ask "$1" swarm join --token "$2" 10.77.0.200:3520; }
row() { ask 2 token ls --format '{{.Description}} {{.Status}} {{.Uses}} {{.ID}}' | grep "^$1 "; }
labelled() { ask 2 node ls -q --filter "node.label=$1" | wc -l; }
voters() { ask 1 metrics | grep -qxF 'skep_raft_members{role="voter"} 3'; }

start 1 --init
for n in 4 5 6 7 8; do start "$n"; done
eventually 20 "a cluster keeps tokens" ask 1 token create --description forever --expires 0
token=$(ask 1 token create -q --role manager --uses 2 --label rack=1 --description managers)
lab exec client sh -c "umask 077; echo $token >$top/token"
for n in 2 3; do start "$n" --join 10.77.0.200:3510 --token-file "$top/token"; done
eventually 30 "two managers join unattended" voters
eventually 20 "and answer" row managers
same "they have the labels" 2 "$(labelled rack=1)"
start 9 --join 10.77.0.200:3510 --token-file "$top/token"
eventually 20 "a third logs why it cannot" lab exec client grep -q "is used up.*ctl token create" "$top/9/log"
stop 9

# A closed port is named. The worker joins although it cannot reach the RPC port.
start 10
eventually 20 "another host answers" ask 10 info
token=$(ask 1 swarm join-token -q worker)
for port in 3521 3520; do
    lab exec client nft "table inet fw { chain i { type filter hook input priority 0; tcp dport $port tcp flags == syn drop; }; }"
    said=$(join 10 "$token" 2>&1) || true
    lab exec client nft delete table inet fw
    says "join names the closed port $port" ":$port.*firewall" echo "$said"
done
stop 10

token=$(ask 2 token create -q --uses 2 --label zone=b --description race)
pids=()
for n in 4 5 6 7; do
    join "$n" "$token" >/dev/null 2>&1 &
    pids+=($!)
done
joined=0
for pid in "${pids[@]}"; do wait "$pid" && joined=$((joined + 1)); done
same "of four hosts at once, two join" "2 2" "$joined $(labelled zone=b)"
says "which uses the token up" "used up 2/2" row race
says_not "the list does not show the token" "${token##*-}" ask 2 token ls --format json

refuses "an expired token" "is expired.*ctl token create" join 8 "$(ask 2 token create -q --expires 1ns)"
token=$(ask 2 token create -q --description leaked)
check "a token is revoked" ask 2 token revoke "$(row leaked | awk '{print $NF}')"
refuses "and refused" "is revoked.*ctl token create" join 8 "$token"

# A host that cannot store its certificate is in the same position as one that lost the answer.
token=$(ask 2 token create -q --uses 1 --label zone=c --description retry)
lab exec client mkdir -p -m 700 "$top/8/state/identity" "$top/8/state/identity/ca.pem"
refuses "a host loses its certificate" "ca.pem" join 8 "$token"
says "after the use was counted" "used up 1/1" row retry
lab exec client rmdir "$top/8/state/identity/ca.pem"
stop 1 8
start 8 # as after a power cut
eventually 30 "another manager leads" ask 2 swarm join-token --rotate -q worker
eventually 30 "the host's next attempt succeeds after its restart" join 8 "$token"
same "as the same node" 1 "$(labelled zone=c)"
says "and the same use" "used up 1/1" row retry
says "join-token --rotate leaves other tokens valid" "active 0 " row forever

finish
