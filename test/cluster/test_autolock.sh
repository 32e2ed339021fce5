#!/bin/bash
# Autolock: a manager that was restarted waits for its key; rotation, a wrong key, and off again.
# lab: -m 1 -w 1
# seconds: 120
. "$(dirname "$0")/lib/test.sh"

on_m1() { lab exec m1 timeout 30 ctl "$@"; }
unlock() { lab exec m1 sh -c "echo $1 | ctl --timeout 120s swarm unlock"; }
locked() { [ "$(on_m1 info --format '{{.Swarm.LocalNodeState}}')" = locked ]; }
restart() { lab kill m1 managerd && lab start m1 managerd; }
sealed() { lab exec m1 sh -c 'od -An -tu1 -j12 -N1 /var/lib/skep/raft/keyring' | grep -q 1; }

check "a service that runs through it all" ctl service create --name steady busybox sleep 3600
refuses "no key while it is off" "no unlock key is set" ctl swarm unlock-key
refuses "no rotation either" "no unlock key is set" ctl swarm unlock-key --rotate
on=$(lab exec m1 ctl swarm update --autolock) && lab kill m1 managerd
first=$(grep -o 'SWMKEY-1-.*' <<<"$on")
check "the disk was sealed when that was answered" sealed
check "a new manager process" lab start m1 managerd
eventually 10 "it waits for the key" locked
check "the key that the answer gave" unlock "$first"
eventually 20 "the cluster is back" ctl service inspect steady
same "it is the same key" "$first" "$(ctl swarm unlock-key -q)"
refuses "not locked now" "not locked" unlock "$first"

lab kill m1 managerd
refuses "the stopped disk says nothing" "needs the unlock key" lab exec m1 managerd inspect
check "but to who has the key" lab exec m1 sh -c "echo $first >/run/key && managerd inspect --unlock-key-file /run/key"
check "a new manager process" lab start m1 managerd
eventually 10 "it waits for the key" locked
refuses "nothing works before" "needs to be unlocked" on_m1 service ls
refuses "a key of nobody" "invalid key" unlock SWMKEY-1-AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA
refuses "no key at all" "does not begin with" unlock hello
check "the right key" unlock "$first"
eventually 20 "the cluster is back" ctl service inspect steady

second=$(lab exec m1 ctl swarm unlock-key --rotate -q)
check "a new manager process at once" restart
check "the key is another one" [ "$first" != "$second" ]
eventually 10 "it waits again" locked
refuses "the old key" "invalid key" unlock "$first"
check "the new one" unlock "$second"
eventually 20 "the cluster is back" ctl service inspect steady

check "off" lab exec m1 ctl swarm update --autolock=false
check "a new manager process at once" restart
eventually 20 "it needs no key" ctl service inspect steady
same "the container never stopped" 1 "$(ctl service ps -q steady | wc -l)"
check "clean up" ctl service rm steady
finish
