#!/bin/bash
# Users keep their rights under a leader without roles and after the upgrade. Removal, expiry and a new root CA end their
# connections on every manager.
# lab: own
# seconds: 90
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/releases.sh"
needs_release "$RELEASE_0_3"
folders=$(mktemp -d -p /tmp)
trap 'rm -rf "$folders"; lab down' EXIT

as() { lab exec client ctl --identity "$folders/$1" --host "$(host_address "$2"):2377" "${@:3}"; }
user() { lab exec m2 ctl user create -o "$folders/$1" "${@:2}"; }
no_token() { fails_with "only admins see the join tokens" as "$@" swarm join-token manager; }
connections() { lab exec client ss -Htn state established dst "$(host_address "$1"):2377"; }
connected() { connections "$1" | grep -q .; }
# follow USER: follows the events on both managers.
follow() {
    local host
    for host in m1 m2; do
        as "$1" "$host" events >/dev/null 2>&1 &
        eventually 20 "$1 follows the events on $host" connected "$host"
    done
}
is_cut_off() {
    local host
    for host in m1 m2; do
        eventually 40 "$host has no connection of $1 left" no_output connections "$host"
        refuses "and refuses new calls" "$2" as "$1" "$host" service ls
    done
}

check "a leader of 0.3.0 and a new follower" env SKEP_BUILD_m1="${old:?}" LAB_PATIENT=1 lab up -m 2 -w 0
same "the older one leads" m1 "$(leader)"
check "an admin" user ann ann
check "a viewer" user bob --read-only bob
refuses "there are no deployers yet" "feature level 5" user ci --stack shop ci
for stack in shop wiki; do
    check "the admin deploys $stack" as ann m2 service create -d --no-resolve-image --name "${stack}_web" --replicas 0 \
        --label "com.docker.stack.namespace=$stack" busybox
done

existing_users() {
    says "the admin reads a token through $1" SWMTKN as ann "$1" swarm join-token manager
    says "the viewer lists services" wiki_web as bob "$1" service ls
    refuses "but changes nothing" "role viewer" as bob "$1" service rm wiki_web
    refuses "gets no backup" "role viewer" as bob "$1" cluster backup "$folders/backup"
    check "and no token" no_token bob "$1"
}
existing_users m2

check "the older manager stops" lab stop m1 managerd
check "and is upgraded" lab start m1 managerd
eventually 60 "a deployer" user ci --stack shop ci
for host in m1 m2; do
    existing_users "$host"
    same "the deployer sees its stack through $host" shop_web "$(as ci "$host" service ls --format '{{.Name}}')"
    says_not "and no other's events" wiki as ci "$host" events --since 1h --until 0s
    check "changes its service" as ci "$host" service update -d --label-add "through=$host" shop_web
    says "under its own name" " ci " as ci "$host" service history shop_web
    refuses "but no other" "not found|[Nn]o such" as ci "$host" service rm wiki_web
    check "and gets no token" no_token ci "$host"
done
check "other grants" ctl user update --stack wiki ci
same "apply to the same credential" wiki_web "$(as ci m2 service ls --format '{{.Name}}')"

follow ci
check "the deployer is removed" ctl user rm ci
check "and an admin takes its name" user successor ci
is_cut_off ci "was revoked"
says "the successor has its rights" shop_web as successor m2 service ls

check "a short credential" user brief --expires 20s ann
follow brief
is_cut_off brief "has expired"

follow bob
check "an admin replaces the root CA" as ann m2 swarm ca --rotate --detach
is_cut_off bob "was revoked|root CA"
finish
