#!/bin/bash
# `ctl compose` from up to down: the project's files reach other hosts or bind their services to one, changes are rolled
# out, failures are reported, and stop and start keep the scale.
# lab: -m 1 -w 1
# seconds: 180
# gate: Compose projects
# shellcheck disable=SC2016 # the containers' shells expand these variables
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/project.sh"
dir=/run/compose-test/app # only m1 has it

versions() { ctl service ls -q --filter label=com.docker.stack.namespace=app | xargs lab ctl service inspect --format '{{.Spec.Name}} {{.Version.Index}}'; }
secrets() { ctl secret ls --filter label=com.docker.stack.namespace=app --format '{{.Name}}'; }
state() { versions && secrets | xargs lab ctl secret inspect --format '{{.Spec.Name}} {{.Version.Index}}'; }
replicas() { compose ps "$@" --format '{{.Service}}' | xargs; }
exit_status() {
    "$@" >/dev/null 2>&1
    echo $?
}

lab exec m1 mkdir -p $dir/site/bin
echo one | put site/page
printf '#!/bin/sh\necho hello\n' | put site/bin/hello
in_project chmod 750 site/bin/hello
echo first | put token
echo 'exit 0' | put migrate.sh
put compose.yaml <<'YAML'
x-idle: &idle
  image: busybox
  pull_policy: never
  command: [sh, -c, 'trap exit TERM; echo ready; while :; do sleep 1 & wait; done']
  restart: always
services:
  migrate:
    image: busybox
    pull_policy: never
    command: [sh, /migrate.sh]
    volumes: ["./migrate.sh:/migrate.sh:ro"]
  web:
    <<: *idle
    depends_on: {migrate: {condition: service_completed_successfully}}
    volumes: ["./site:/site:ro"]
    secrets: [token]
    deploy: {replicas: 2, update_config: {parallelism: 0, monitor: 1s}, placement: {constraints: [node.hostname == w1]}}
  writer:
    <<: *idle
    volumes: ["./data:/data", "cache:/cache"]
  agent:
    <<: *idle
    deploy: {mode: global}
  broken:
    <<: *idle
    profiles: [broken]
    volumes: [{type: bind, source: ./missing, target: /missing, bind: {create_host_path: false}}]
volumes: {cache: }
secrets: {token: {file: ./token}}
YAML

# ---- up ----------------------------------------------------------------------------------------------
says "up says what binds a service to a host" 'writer is bound to w1: ./data is writable' compose up -d --node w1 || finish
same "every replica runs when it returns" "agent agent web web writer" "$(replicas)"
says "the migration has run" 'Exited \(0\)' compose ps -a migrate
check "the missing folder was created on that host" lab exec w1 test -d $dir/data
same "a read-only folder is on the other host, and its programs run" "one hello 750" \
    "$(compose exec web sh -c 'cat /site/page; /site/bin/hello; stat -c %a /site/bin/hello' | xargs)"
refuses "it is read-only there" 'Read-only' compose exec --index 2 web touch /site/new
says "logs name the replica" '^web-2 +\| ready' compose logs web
before=$(state)
says "a second up, without --node, leaves the service on its host" 'writer is bound to w1' compose -f compose.yaml up -d
same "and changes nothing" "$before" "$(state)"

# ---- changes -----------------------------------------------------------------------------------------
echo two | put site/page
echo second | put token
check "up after a file and a secret have changed" compose up -d
same "both are rolled out" "two second" "$(compose exec web cat /site/page /run/secrets/token | xargs)"
tasks=$(compose ps -q web)
echo 'echo column is missing; exit 3' | put migrate.sh
echo three | put site/page
refuses "a failed migration prints its last lines" '^  \| column is missing' compose up -d
refuses "and is tried again by the next up" 'migrate did not complete: .*non-zero exit \(3\)' compose up -d
same "the old version keeps running" "$tasks" "$(compose ps -q web)"
echo 'exit 0 # repaired' | put migrate.sh
check "up with the migration repaired" compose up -d
same "the new version runs" three "$(compose exec web cat /site/page)"
same "a folder's versions have one name" 1 "$(secrets | grep -c '^app_site-')"
refuses "a service that cannot start ends up, with the reason" 'broken cannot start: .*bind source path does not exist' \
    compose up -d broken
check "down of that service alone" compose down broken

# ---- run ---------------------------------------------------------------------------------------------
same "run has the service's secrets, and passes standard input" "second in" \
    "$(echo in | compose run --rm web cat /run/secrets/token - 2>/dev/null | xargs)"
same "it exits with the command's status" 7 "$(exit_status compose run --no-deps writer sh -c 'exit 7' </dev/null)"
says_not "it leaves no service" -run- ctl stack services app

# ---- stop and start ----------------------------------------------------------------------------------
migration=$(compose ps -aq migrate)
check "stop" compose stop
says_not "no container runs" ' app_' lab containers
says "the services keep their scale" '0/2 \(stopped\)' ctl stack services app
says "and their logs" 'ready' compose logs agent
check "start, from another directory" ctl compose -p app start
same "every replica runs again" "agent agent web web writer" "$(replicas)"
same "the migration did not run again" "$migration" "$(compose ps -aq migrate)"

# ---- following ---------------------------------------------------------------------------------------
followed=$(in_project sh -c '
    timeout --preserve-status -s INT 240 ctl compose up --force-recreate writer >log 2>&1 &
    while kill -0 $! && ! { grep -q "| ready" log && grep -q "writer: running" log; }; do sleep 0.3; done
    kill -INT $!; wait; cat log')
says "without -d, up follows the logs" 'writer-1 +\| ready' echo "$followed"
says "Ctrl-C says that the project keeps running" 'Project app keeps running' echo "$followed"
same "and it does" writer "$(replicas writer)"

# ---- down --------------------------------------------------------------------------------------------
check "down -v" compose down -v
prints_nothing "nothing is left" eval 'secrets && ctl network ls -q --filter name=app_ && ctl service ls -q --filter name=app_'
says_not "the volume is gone" app_cache lab docker w1 volume ls
check "the folder stays" lab exec w1 test -d $dir/data
for host in m1 w1; do lab exec $host rm -r "${dir%/*}"; done
finish
