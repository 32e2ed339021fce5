#!/bin/bash
# A protected service with shared files is replaced without a failed request, and rolled back. A terminal names the key.
# lab: -m 1 -w 1
# seconds: 100
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/project.sh"
dir=/run/files-test/app

at_terminal() { in_project script -qec "ctl compose $*" /dev/null </dev/null | tr -d '\r'; }
page() { lab exec client curl -fsS -m 10 "http://10.77.0.11:8080/${1:-}"; }
answers() { [ "$(page)" = "$1" ]; }
shared() { ctl service inspect "$1" | jq -r '[.[0].Spec.TaskTemplate.ContainerSpec.Mounts[] | select(.VolumeOptions.Shared).Target] | join(" ")'; }
declared='/cache /media /www/uploads'

put web.sh <<'SH'
trap exit TERM
echo "$V" >/www/index.html
echo "$V" >"/www/uploads/$V"
[ "$V" = 1 ] || sleep 3
httpd -p 80 -h /www
[ "$V" = bad ] && sleep 10 && exit 1
sleep 3600 & wait
SH
echo picture | put media/a
put compose.yaml <<'YAML'
x-skep: {protect: true}
services:
  web:
    image: busybox
    pull_policy: never
    restart: always
    environment: {V: $V}
    command: [sh, /web.sh]
    ports: ["8080:80"]
    volumes:
      - ./web.sh:/web.sh:ro
      - uploads:/www/uploads
      - {type: bind, source: ./media, target: /media, x-skep: {shared: $SHARED}}
      - {type: volume, target: /cache, x-skep: {shared: $SHARED}}
  db: {image: busybox, pull_policy: never, stop_signal: KILL, command: sleep $DB, ports: ["3306:3306"], volumes: ["db:/var/lib/mysql"]}
volumes:
  db:
  uploads: {x-skep: {shared: $SHARED}}
YAML
settings() { printf 'V=%s\nSHARED=%s\nDB=%s\n' "$@" | put .env; }

settings 1 false 3600
check "the project starts" compose up -d --store ./media || finish
eventually 30 "it answers" answers 1
settings 2 false 3601
out=$(at_terminal up -d)
says "a terminal names the key" 'If app_web keeps only plain files in .*/media.*shared: true' echo "$out"
says "the database stops first too" 'app_db stops .* write to /var/lib/mysql$' echo "$out"
says_not "but gets no hint" 'If app_db keeps' echo "$out"

load_start site client 10.77.0.11:8080
settings 3 true 3601
out=$(compose up -d 2>&1)
report $? "a release adds the key"
says_not "it starts first, and needs no mirror" 'stops each task|has no effect|only on a mirror' echo "$out"
check "no request has failed" load_end site
same "every kind of mount has the key" "$declared" "$(shared app_web)"

settings bad true 3601
says "a bad release is taken back" 'was taken back' echo "$(compose up -d 2>&1)"
eventually 30 "the former version serves" answers 3
same "it has the files of all versions" "1 bad" "$(page uploads/1) $(page uploads/bad)"

check "a service takes the option" ctl service create -d --name up --replicas 0 --no-resolve-image --mount src=up,dst=/up,volume-shared busybox
check "Docker's API on m1" start_api m1
check "docker updates the service" lab exec m1 docker -H unix:///run/skep/docker.sock service update -d --no-resolve-image --label-add a=b up
same "that keeps the key" /up "$(shared up)"
finish
