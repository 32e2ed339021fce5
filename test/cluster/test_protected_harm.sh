#!/bin/bash
# Harm to a protected project is listed and refused before anything changes, unless it is confirmed.
# lab: -m 2 -w 0
# seconds: 60
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/project.sh"
. "$here/lib/page.sh"
answer() { in_project sh -c "echo $1 | script -qec 'ctl $2' /dev/null"; }
versions() { ctl service inspect -f '{{json .Spec}}' shop_db && ctl config ls -q; }

dir=/run/protected-harm/shop
echo PASSWORD=secret | put .env
echo 'x-skep: {protect: true}' | put on.yaml
echo 'x-skep: {protect: false}' | put off.yaml
put compose.yaml <<'YAML'
services:
  db:
    build: {dockerfile_inline: "FROM busybox\nVOLUME ${DATA:-/db/data}"}
    init: true
    deploy: {placement: {constraints: [node.hostname==m1]}}
    command: sleep 999
    environment: [PASSWORD]
    configs: [note]
    volumes: ["rows:/db/data"]
configs: {note: {content: "note ${NOTE:-1}"}}
volumes: {rows: }
YAML
check "the project starts" compose up -d
says "a dry run shows the protection" "Protect project shop" compose -f compose.yaml -f on.yaml up --dry-run
says "one line protects it" "Protecting shop" compose -f compose.yaml -f on.yaml up -d
before=$(versions)
refuses "a colleague lacks .env" "the value of PASSWORD from shop_db" in_project env NOTE=2 ctl compose --env-file /dev/null up -d
refuses "the image's VOLUME moves" "no longer keeps its data in /db/data" in_project env DATA=/db ctl compose up -d --build
refuses "down lists the volume too" "removes volume shop_rows" compose down -v
refuses "--force is no yes" "removes service shop_db" compose rm -fs
refuses "stack rm is refused" "removes network shop_default" ctl stack rm shop
refuses "a follower refuses too" "takes the protection" lab exec m2 ctl service update -d --label-rm com.docker.stack.namespace shop_db
refuses "a plain service may not write" "lets guest write" ctl service create -d --no-resolve-image --name guest --mount src=shop_rows,dst=/d busybox
refuses "a terminal is asked" "Do this in cluster" answer n "compose down"
same "nothing has changed" "$before" "$(versions)"
check "a yes at a terminal counts" answer y "service update -d --env-rm PASSWORD shop_db"
check "so does --yes, through a follower" lab exec m2 ctl compose -p shop down --yes
says "the protection stays" "shop +0" ctl stack ls --protected
refuses "and guards the volume" "removes volume shop_rows" ctl volume rm -f shop_rows
in_project sh -c 'ctl api --listen unix:///run/harm.sock >/dev/null 2>&1 &'
eventually 10 "Docker's API answers" in_project docker -H unix:///run/harm.sock node ls
refuses "and guards it too" "shop is protected" in_project docker -H unix:///run/harm.sock volume rm shop_rows
says "the file ends it" "Ending the protection of shop" compose -f compose.yaml -f off.yaml create
says "that is audited" "project protect.*off" ctl audit
check "down needs no yes then" compose down

# ---- a renamed service ----

dir=/run/protected-harm/chat
put compose.yaml <<'YAML'
version: "3.8"
x-skep: {protect: true}
x-writer: &writer
  image: busybox
  command: [sh, -c, 'mkdir /data/lock || echo >/data/twice; trap "sleep 3; rmdir /data/lock; exit" TERM; sleep 999 & wait']
  volumes: ["jobs:/data"]
  deploy: {placement: {constraints: [node.hostname==m1]}}
services:
  redis: *writer
  web: {image: busybox, init: true, command: sleep 999}
volumes: {jobs: }
YAML
rename() { in_project sed -i "s/^  $1:/  $2:/" compose.yaml; }
deploy() { in_project ctl stack deploy -c compose.yaml --resolve-image never --detach=false "$@" talk; }
was_alone() { ctl exec "$1.1" sh -c 'test -d /data/lock && test ! -e /data/twice'; }
check "a project with a queue" compose up -d
check "and a stack" deploy
rename redis queue
refuses "a second writer needs a yes" "queue and the former service redis both write to chat_jobs.*add --remove-orphans" compose up -d
refuses "also for a command" "chat is protected: .*both write" compose run -T --rm queue
refuses "and in a stack" "both write to talk_jobs.*add --prune" deploy
says "whose dry run warns of it" "Warning: .*both write to talk_jobs" deploy --dry-run
refuses "a terminal is asked about it" "Do this in cluster" answer n "compose up -d"
prints_nothing "none has started it" ctl service ls -q --filter name=chat_queue --filter name=talk_queue
check "the manual's way needs one yes" answer y "$(commands docs/how-to/rename.md 'A service' 1 | cut -d' ' -f2-) --wait-timeout 100"
eventually 10 "and the former service had stopped" was_alone chat_queue
check "a stack is pruned" deploy --prune --yes --detach
eventually 30 "and its former service had stopped too" was_alone talk_queue
check "the rename is rolled back" ctl stack rollback --yes --detach talk
eventually 30 "and the managers wait for the removed service" was_alone talk_redis
check "the former service is scaled to zero" ctl service scale -d talk_redis=0
eventually 30 "which makes a rename safe" deploy --detach
in_project sed -i 's/^  queue:.*/&\n  cron: *writer/' compose.yaml
check "the file's own services may share a volume" compose create
check "and run" compose start
in_project sed -i '/^  cron:/d' compose.yaml
says "one that leaves the file is no new writer" "Warning: queue and the former service cron" compose create
check "the file's service stops" compose stop queue
refuses "a stopped twin of the orphan is a new writer" "chat is protected: .*both write" compose up -d
in_project sed -i 's/sleep 999/sleep 998/' compose.yaml
check "it gets a command of its own" compose up -d --yes
check "stops again" compose stop queue
check "and then starts without a yes" compose up -d
rename queue third
check "a yes allows a second writer" compose create --yes
finish
