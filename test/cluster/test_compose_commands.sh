#!/bin/bash
# The everyday commands of `ctl compose` print and exit as those of Compose do. With COMPOSE set to the path of Compose 5,
# the statements before the last section are checked against that program instead.
# lab: -m 1 -w 1
# seconds: 180
# shellcheck disable=SC2016 # the containers' shells expand these variables
. "$(dirname "$0")/lib/test.sh"
dir=/run/compose-commands/daily
program=(ctl compose)
[ -z "${COMPOSE:-}" ] || program=("$COMPOSE")

in_project() { lab exec m1 env -C $dir "$@"; }
compose() { in_project timeout 120 "${program[@]}" "$@" </dev/null; }
put() { in_project sh -c 'cat >"$1"' sh "$1"; }
services() { compose ps "$@" --format '{{.Service}}' | sort | xargs; }
logged() { compose logs "$1" | grep -q "$2"; }
exit_status() {
    "$@" >/dev/null 2>&1
    echo $?
}

lab exec m1 mkdir -p $dir
put note <<<hello
put db.env <<<'A="from file"'
put compose.yaml <<'YAML'
x-idle: &idle
  image: busybox
  pull_policy: never
  command: [sh, -c, 'trap "echo reloaded" HUP; trap "echo graceful; exit" TERM; while :; do sleep 1000 & wait; done']
  restart: always
services:
  web: {<<: *idle, network_mode: none}
  db:
    <<: *idle
    container_name: daily-database
    env_file: db.env
    ports: ["18432:5432"]
    volumes: ["data:/data"]
    tmpfs: ["/scratch:uid=70,gid=71,size=1%"]
    deploy: {placement: {constraints: [node.hostname == w1]}}
  job: {<<: *idle, network_mode: none, profiles: [ci], restart: "no", command: [sh, -c, 'until [ -e /go ]; do sleep 1; done; sleep 2; exit 3']}
  fails: {<<: *idle, network_mode: none, profiles: [ci], restart: "no", command: [sh, -c, 'echo noise; exit 4']}
volumes: {data: {}}
YAML

says "version" '^Docker Compose version ' compose version
check "--dry-run before the command" compose --dry-run create
prints_nothing "creates nothing" compose ls -aq --filter name=daily
check "create" compose create
prints_nothing "starts nothing" services
check "up" compose --parallel 2 up -d --menu=false || finish
same "a tmpfs has its owner" 70:71 "$(compose exec db stat -c %u:%g /scratch)"
says "run takes an env file, a capability, an anonymous volume and :z" '^from file hello 0+1 1$' \
    compose run --rm --env-from-file db.env --cap-drop ALL --cap-add CHOWN -v /anonymous -v ./note:/note:ro,z web \
    sh -c 'echo $A $(cat /note) $(grep CapEff /proc/1/status | cut -f2) $(grep -c " /anonymous " /proc/mounts)'
in_project rm db.env # only a deployment of db needs it
check "scale" compose scale web=2
says "ls" '^daily +running\(3\)' compose ls
same "ls as JSON" daily "$(compose ls --format json --filter name=^dai | jq -r '.[].Name')"
same "port" 0.0.0.0:18432 "$(compose port db 5432)"
same "a port that is not published" 1 "$(exit_status compose port --protocol udp db 5432)"
says "top" '^web +2 +root .*sleep 1000' compose top
says "images" 'daily.* busybox +latest +linux/[a-z0-9]+ +[0-9a-f]{12} ' compose images
same "images -q" "$(lab docker m1 inspect -f '{{.Id}}' busybox)" "sha256:$(compose images -q web)"
same "stats" 2 "$(compose stats --no-stream --format '{{.Name}}' web | grep -c daily)"
same "volumes" daily_data "$(compose volumes -q db)"
check "cp into every replica" compose cp note web:/note
same "and out of the second" hello "$(compose cp --index 2 web:/note - 2>/dev/null | tar -xO)"
same "cp without a service" 1 "$(exit_status compose cp note other)"

check "kill -s HUP" compose kill -s HUP db
eventually 20 "the process gets the signal" logged db reloaded
same "an unknown signal" 1 "$(exit_status compose kill -s NONE db)"
same "events" "db 1" "$(compose events --json --since 10m --until 0s db 2>/dev/null |
    jq -r 'select(.action == "kill") | .service + " " + .attributes.signal' | tail -n 1)"
says "down --dry-run" daily_data compose down -v --dry-run
check "rm" compose rm -f
same "none of these ends a container" "db web web" "$(services)"
[ -n "${COMPOSE:-}" ] || check "ctl exec knows a container_name" ctl exec daily-database test -d /scratch
check "kill" compose kill web
says_not "leaves no time to shut down" graceful compose logs web
check "kill -s TERM" compose kill -s TERM db

check "a job" compose up -d job
check "is told to end" compose cp note job:/go
same "wait has its status" 3 "$(exit_status compose wait job)"
prints_nothing "what was killed stays down, despite restart: always" services web db
out=$(compose up --abort-on-container-failure --no-attach fails -t 1 fails web 2>&1)
same "--abort-on-container-failure has the status" 4 $?
says_not "--no-attach hides the output" noise echo "$out"
check "rm" compose rm -f web job
same "removes the named services" "db fails" "$(services -a)"
check "the job again" eval 'compose up -d job && compose cp note job:/go'
same "wait --down-project" 3 "$(exit_status compose wait --down-project job)"
prints_nothing "and no service is left" services -a
check "down" compose --profile ci down -v

# ---- only Skep ----
if [ -z "${COMPOSE:-}" ]; then
    refuses "a missing command names another" 'watch.* not supported; .*up -d --build' compose watch --no-up
    refuses "so does an option" 'builder.* not supported; .*--node' compose build --builder other
    refuses "a command without a dry run does not run" 'no --dry-run' compose --dry-run kill
fi
lab exec m1 rm -r ${dir%/*}
finish
