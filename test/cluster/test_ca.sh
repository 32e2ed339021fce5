#!/bin/bash
# The root CA is replaced while the cluster works: nobody notices but who joins, because tokens change.
# lab: own
# seconds: 500
# gate: the certificate authority
. "$(dirname "$0")/lib/test.sh"
files=$(mktemp -d)
trap 'lab down; rm -rf "$files"' EXIT
check "a lab" lab up -m 3 -w 2

# Elections are counted below: a slow machine must not add any.
patient() {
    lab exec "$1" sh -c 'printf "raft-heartbeat 300ms\nraft-election 3s\n" >/etc/skep/managerd.conf' &&
        lab stop "$1" managerd && lab start "$1" managerd
}
for h in m1 m2 m3; do check "$h is as patient as this test" patient $h; done
check "the cluster settles" lab settle
eventually 30 "they have a leader" has_leader

all="m1 m2 m3 w1 w2"
digest() { ctl info --format '{{.Swarm.Cluster.RootDigest}}'; }
rotating() { ctl info --format '{{.Swarm.Cluster.RootRotationInProgress}}'; }
rotated_from() { [ "$(rotating)" = false ] && [ "$(digest)" != "$1" ]; }
waits_for() { ctl info | grep "Waiting For: $1$"; }
logs() { for m in m1 m2 m3; do lab logs $m managerd; done; }
refused() { logs | grep "connection\.refused" | grep -v "connection closed\|not finished"; } # not who was cut meanwhile
elections() { logs | grep -c "leader\.start"; }
cut_all() {
    local m jobs=()
    for m in m1 m2 m3; do
        lab exec $m ss -K -t '( dport = 2377 or sport = 2377 )' &
        jobs+=($!)
    done
    for m in "${jobs[@]}"; do wait "$m" || return 1; done
}
# listen NAME IDENTITY: follows logs from m2 through another manager, for as long as it is let.
listen() {
    lab exec m2 ctl --host 10.77.0.11 --identity "$2" service logs -f steady >"$files/$1" 2>&1 &
    eval "$1=$!"
}
hears() { [ -s "$files/$1" ]; }
ended() { ! kill -0 "$1" 2>/dev/null; }
# own_root NAME: a root CA as people make one.
own_root() {
    openssl ecparam -name prime256v1 -genkey -noout -out "$files/$1.key" &&
        openssl req -x509 -new -key "$files/$1.key" -days 3650 -subj "/C=DE/O=Example Ltd/CN=$1" -out "$files/$1.pem"
}
# life HOST: of its certificate, in hours.
life() {
    local from to
    from=$(lab exec "$1" openssl x509 -in /var/lib/skep/identity/node.pem -noout -startdate)
    to=$(lab exec "$1" openssl x509 -in /var/lib/skep/identity/node.pem -noout -enddate)
    echo $((($(date -d "${to#*=}" +%s) - $(date -d "${from#*=}" +%s)) / 3600))
}
join_w2() { lab exec w2 timeout 60 ctl swarm join --token "$1" --advertise-addr 10.77.0.102 10.77.0.12:2377; }
w2_leaves() {
    check "w2 leaves" lab exec w2 ctl swarm leave
    eventually 60 "it is seen as down" node_is w2 Down
    check "it is removed" ctl node rm w2
}

check "a service of 8" create steady 8
eventually 30 "8 tasks run" engines_run steady 8
before=$(containers $all)
first=$(digest) first_token=$(ctl swarm join-token -q worker)
check "somebody steals a manager's key" lab exec m2 cp -r /var/lib/skep/identity "$files/stolen"
listen thief "$files/stolen"
listen honest /var/lib/skep/identity
eventually 10 "he listens" hears thief
eventually 10 "others do, too" hears honest
terms=$(elections)
check "the logs show the elections so far" test "$terms" -gt 0
says "rotate, and look on" "rotated CA certificates: 5/5 nodes" ctl swarm ca --rotate
check "another root" rotated_from "$first"
eventually 15 "the thief is cut" ended "$thief"
says "and gets no other connection" "root CA" cat "$files/thief"
refuses "his key opens nothing" "root CA" lab exec m2 ctl --host 10.77.0.11 --identity "$files/stolen" node ls
: >"$files/honest"
eventually 10 "others hear on" hears honest
check "with the same command" kill "$honest"
same "no leader was elected for it" "$terms" "$(elections)"
check "all connections of all managers end at once" cut_all
sleep 7
same "no leader was elected for that either" "$terms" "$(elections)"
refusals=$(refused)
prints_nothing "nobody else was refused" matches -v "from=10\.77\.0\.12:" <<<"$refusals"
second=$(digest)
says_not "no key is shown" "PRIVATE|KeyPem" ctl swarm ca

# The leader dies in the middle: the next one goes on, and waits for it.
old=$(leader)
check "kill the agent of the leader $old, which would say that it has changed" lab kill "$old" agentd
certificate() { lab exec "$old" sha256sum /var/lib/skep/identity/node.pem; }
had=$(certificate)
check "rotate again, and the leader dies" lab exec "$old" sh -c 'ctl swarm ca --rotate --detach && kill -9 $(pgrep -x managerd)'
eventually 20 "another one leads" new_leader "$old"
eventually 30 "only $old is missing" waits_for "$old.*"
# Unless it got its new certificate before it died: then it is only waited for to forget the old root.
old_root_stays() { [ "$(digest)" = "$second" ] || [ "$(certificate)" != "$had" ]; }
check "the old root is trusted until then" old_root_stays
check "start it again" lab start "$old" managerd
check "and the agent" lab start "$old" agentd
eventually 40 "everybody has changed" rotated_from "$second"
same "nobody was refused" "refused: $refusals" "refused: $(refused)"
check "new processes everywhere" kill_all managerd m1 m2 m3
for h in $all; do
    [ "${h#w}" != "$h" ] || lab start "$h" managerd
    lab kill "$h" agentd
    lab start "$h" agentd
done
check "the cluster settles" lab settle
same "nobody is refused" "refused: $refusals" "refused: $(refused)"
prints_nothing "no container was touched" lost "$before" $(engines_but "$old") # $old may have been down for long

# A node that is down holds the rotation up. Meanwhile others may join, and a still newer root is made.
w2_leaves
third=$(digest) token=$(ctl swarm join-token -q worker)
refuses "the first token is of no use" "does not match the token" join_w2 "$first_token"
check "stop the agent of w1" lab kill w1 agentd
eventually 40 "w1 is down" node_is w1 Down
check "rotate" ctl swarm ca --rotate --detach
eventually 30 "it waits for w1" waits_for "w1 (down)"
check "w2 joins meanwhile" join_w2 "$token"
eventually 20 "it is ready" node_is w2 Ready
check "rotate again" ctl swarm ca --rotate --detach
eventually 30 "it waits for w1 still" waits_for "w1 (down)"
check "start the agent of w1" lab start w1 agentd
eventually 40 "everybody has changed" rotated_from "$third"
eventually 20 "all nodes are ready" all_ready 5

# A root of one's own.
check "make two" eval "own_root ours && own_root other"
refuses "a key that does not fit" "CA key: it belongs to another" \
    ctl swarm ca --rotate --ca-cert "$files/ours.pem" --ca-key "$files/other.key"
check "go over to it" ctl swarm ca --rotate --ca-cert "$files/ours.pem" --ca-key "$files/ours.key" --cert-expiry 48h
same "it is the cluster's" "$(cat "$files/ours.pem")" "$(ctl swarm ca)"
for h in m1 w1; do same "$h has a certificate for two days and an hour" 49 "$(life $h)"; done
check "and away from it" ctl swarm ca --rotate
eventually 20 "all nodes are ready" all_ready 5

w2_leaves
refuses "the token from before" "does not match the token" join_w2 "$token"
check "the new one" join_w2 "$(ctl swarm join-token -q worker)"
eventually 20 "all nodes are ready" all_ready 5
check "remove the service" ctl service rm steady
eventually 30 "no container is left" no_containers
finish
