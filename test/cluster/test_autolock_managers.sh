#!/bin/bash
# What is answered about the unlock key holds on every manager's disk, or the answer names who has not followed.
# lab: -m 3 -w 0
# seconds: 30
. "$(dirname "$0")/lib/test.sh"

disks() { for h in m1 m2 m3; do lab exec $h od -An -tu1 -j12 -N1 /var/lib/skep/raft/keyring; done | xargs; }
frozen=$(followers | tail -n 1)
says "autolock on" "SWMKEY-1-" ctl swarm update --autolock
same "the disks of all managers are sealed" "1 1 1" "$(disks)"
check "pause managerd of $frozen" lab pause "$frozen" managerd
says "another key, and who has not followed" "WARNING: manager $frozen" ctl swarm unlock-key --rotate
check "wake it" lab resume "$frozen" managerd
eventually 20 "it follows" node_is "$frozen" "Ready Reachable"
check "autolock off" ctl swarm update --autolock=false
same "no disk is sealed" "0 0 0" "$(disks)"
finish
