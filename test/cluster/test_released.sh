#!/bin/bash
# What released versions have written opens whole: a manager's disk, whose services run on, and a backup.
# test_released_v*.sh open the data of 0.3.0 and later. FROM_RELEASE names the commit to upgrade from, by default the latest release.
# lab: own
# seconds: 150
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/released.sh"
. "$here/lib/releases.sh"
trap 'lab down 2>/dev/null' EXIT

tasks() { m1 ctl service ps -f desired-state=running --format '{{.Name}} {{.CurrentState}}' app every pinned web | grep -c ' Running'; }
six_run() { [ "$(tasks)" -eq 6 ]; }
app() { lab docker m1 exec "$(lab docker m1 ps -qf label=com.docker.swarm.service.name=app)" cat "/run/secrets/db-password" /etc/app.conf /etc/filled; }
as_configured() { [ "$(app)" = "$(printf 'swordfish-1colour = blue\napp.1 green swordfish-1')" ]; }
# The host as if it had just been installed.
empty() {
    lab stop m1 agentd 2>/dev/null # It does not run after a restore.
    lab stop m1 managerd && m1 sh -c 'rm -rf /var/lib/skep/*; docker ps -aq | xargs -r docker rm -f'
}

# The services of a release keep their containers through an upgrade, and when their stack is deployed again.
deploy() {
    m1 ctl stack deploy --detach=true --resolve-image never -c - kept <<'STACK'
version: "3.9"
services:
  web:
    image: busybox:latest
    command: sleep 3600
    stop_grace_period: 1ms
    environment: {B: b, A: a}
    cap_add: [SYS_TIME, NET_ADMIN]
    ports: ["8081:81", "8080:80"]
    tmpfs: [/scratch]
    volumes: ["data:/data", "/etc/passwd:/passwd:ro"]
    deploy:
      resources: {limits: {memory: 64M}}
      restart_policy: {condition: on-failure}
      placement: {constraints: [node.role == manager], preferences: [spread: node.id]}
  job: {image: "busybox:latest", command: "true", deploy: {mode: replicated-job}}
volumes: {data: {}}
STACK
}
settled() { [ "$(m1 ctl stack ps --format '{{.CurrentState}}' kept | cut -d' ' -f1 | sort | paste -sd ' ')" = "Complete Running" ]; }
kept() {
    m1 ctl stack ps -q kept | sort
    m1 ctl service inspect -f '{{json .UpdateStatus}}' kept_web
    lab docker m1 ps -q
}
revisions() { m1 ctl stack history --format '{{.Revision}} {{.Change}}' kept; }
upgrade() { lab stop m1 agentd && lab stop m1 managerd && lab start m1 managerd && lab start m1 agentd; }
release=${FROM_RELEASE:-$LATEST_RELEASE}
if git -C "$here" cat-file -e "$release^{commit}" 2>/dev/null; then
    needs_release "$release"
    check "a host with $release" env SKEP_BUILD="$old" lab up -m 1 -w 0
    SKEP_BUILD=$old check "deploys a stack" deploy
    eventually 60 "which runs" settled
    before=$(kept)
    case $release in "$RELEASE_0_2" | "$RELEASE_0_3" | "$RELEASE_0_4")
        refuses "it would ignore a mirror" "a mirror needs feature level 6" m1 ctl service create -d --volume-mirror 1G busybox
        ;;
    esac
    if [ "$release" = "$RELEASE_0_2" ]; then
        refuses "it keeps no history" "the history needs feature level 4" revisions
        history="1 before the upgrade: 2 services"
    else
        says "it keeps a history" "^1 " revisions
        history=$(revisions)
    fi
    check "the upgrade" upgrade
    eventually 30 "the cluster has the newest feature level" newest_level
    check "the same stack file is deployed again" deploy
    same "its history begins with what it had" "$history" "$(revisions)"
    check "a later service has started" m1 timeout 180 ctl service create -q --no-resolve-image --name later \
        --mode replicated-job busybox:latest true
    same "no task was replaced or run again" "$before" "$(kept)"
else
    skip "the history does not reach back to $release, so nothing is upgraded"
    check "a host" lab up -m 1 -w 0
fi
for objects in "$here"/../data/v*/objects.json; do
    data=${objects%/*}
    version=$(basename "$data")
    check "$version: an empty host" empty
    check "the disk of its manager" m1 tar xz -C /var/lib/skep <"$data/data.tar.gz"
    says "verifies" "everything verifies" m1 managerd inspect
    check "start on it" lab start m1 managerd
    check "as a cluster of its own" m1 ctl swarm init --force-new-cluster --advertise-addr 10.77.0.11
    prints_nothing "every object is there, as it was" missing "$data/objects.json"
    check "the agent starts" lab start m1 agentd
    # Containers first: until the agent has looked, its tasks count as running, as they did on the old disk.
    eventually 60 "a task has its secrets, configs and templates" as_configured
    eventually 60 "all tasks run" six_run
    eventually 30 "the newest feature level" newest_level

    check "$version: an empty host again" empty
    check "its backup" m1 sh -c 'cat >/run/backup' <"$data/backup"
    says "is restored" "restored" m1 managerd restore /run/backup --advertise 10.77.0.11:2377
    check "start on that" lab start m1 managerd
    eventually 20 "it leads" has_leader
    # The node is another one.
    prints_nothing "every object is there, as it was" missing <(grep -v '"Role":' "$data/objects.json")
    check "and can be changed" m1 ctl service update --detach --env-add COLOR=red app
done
finish
