#!/bin/bash
# A project of release 0.3.0 keeps its anonymous volumes through the upgrade, the next up, a lost host and a drain.
# A named volume and its standby copy get their identity, and a standalone container keeps its cluster network.
# lab: own
# seconds: 90
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/project.sh"
. "$here/lib/releases.sh"
needs_release "$RELEASE_0_3"
dir=/run/compose-upgrade/old
new=${SKEP_BUILD:-$here/../../build/release}
programs=$old
compose() { in_project timeout 240 "$programs/ctl" compose "$@"; }
has_row() { inside "$1" 'grep kept /data/row'; }
claims_are() { [ "$(ctl volume ls | grep -c ' claimed ')" = "$1" ]; }
on_disk() { lab exec "$1" sh -c "cut -d ' ' -f 2 /var/lib/docker/$2/skep-identity"; }
has_standby() { ctl volume inspect --format '{{range .Copies}}{{.Role}}{{end}}' ledger | grep standby; }
is_marked() {
    local identity
    identity=$(ctl volume inspect --format '{{.Identity}}' ledger) && [ -n "$identity" ] &&
        [ "$(on_disk w1 volumes/ledger)" = "$identity" ] && [ "$(on_disk w2 'skep-copies/*/whole')" = "$identity" ]
}
docker_m1() { lab exec m1 docker -H unix:///run/skep/docker.sock "$@"; }
reaches_peer() { lab docker m1 exec box ping -c1 -w2 peer; }
waits() { ctl service ps --no-trunc old_db | grep "is on $host, which is down"; }
runs_beside_host() { [ "$(node_of cache)" != "$host" ] && inside cache true; }

check "a cluster of release 0.3.0 starts" env SKEP_BUILD="$old" LAB_PATIENT=1 lab up -m 1 -w 2 || finish
host=w1
ctl node update --availability pause w2 >/dev/null
put compose.yaml <<'YAML'
x-db: &db
  image: olddb
  init: true
  restart: always
  command: sleep 999
  environment: [V]
  deploy: {placement: {constraints: [node.role==worker]}}
services:
  db: {<<: *db, build: {dockerfile_inline: "FROM busybox\nVOLUME /data"}}
  stopped: *db
  cache: {<<: *db, x-skep: {volume_policy: fresh}}
YAML
check "the project starts under 0.3.0" compose up -d
for service in db stopped; do inside $service 'echo kept >/data/row; touch /own'; done
compose stop stopped >/dev/null
ctl service create -q --no-resolve-image --name ledger --init --constraint node.role==worker --mount src=ledger,dst=/d --volume-standby 24h \
    busybox sh -c 'touch /d/row; exec sleep 999' >/dev/null 2>&1
ctl node update --availability active w2 >/dev/null
eventually 40 "a named volume gets a standby copy under 0.3.0" has_standby
check "Docker's API on m1" start_api m1
check "an attachable network" docker_m1 network create -d overlay --attachable edge
for name in box peer; do check "a container in it" docker_m1 run -d --name $name --network edge busybox sleep 999; done
eventually 10 "they reach each other under 0.3.0" reaches_peer

programs=$new
lab stop m1 managerd && SKEP_BUILD=$new lab start m1 managerd
for each in m1 w1 w2; do lab stop $each agentd && SKEP_BUILD=$new lab start $each agentd; done
eventually 30 "the upgrade claims the volumes of running and stopped services" claims_are 4
eventually 20 "the standalone containers keep their network" reaches_peer
check "a refresh becomes due" ctl service update -d --volume-standby 2s ledger
eventually 40 "it gives the named volume and its standby copy an identity" is_marked
ctl service rm ledger >/dev/null
check "the first up succeeds" compose up -d
check "it replaces no container" inside db 'test -e /own'
check "the stopped service starts in its container" inside stopped 'test -e /own && grep kept /data/row'
echo V=2 | put .env
says "a change is deployed" "db keeps /data in an anonymous volume" compose up -d --wait db
check "the new container has the data" inside db 'test ! -e /own && grep kept /data/row && touch /own && sync'

lab kill $host
eventually 60 "the database waits for its lost host" waits
eventually 30 "the cache does not" runs_beside_host
SKEP_BUILD=$new lab start $host
eventually 60 "the database starts in its container when the host is back" inside db 'test -e /own && grep kept /data/row'
check "the host is drained" ctl node update --availability drain --wait $host
eventually 30 "the drain has moved the volume of db" has_row db
eventually 30 "it has moved the volume that the old container had created" has_row stopped
check "down succeeds" compose down
same "down deletes no volume" 3 "$(lab docker w2 volume ls -q | wc -l)"
lab down
finish
