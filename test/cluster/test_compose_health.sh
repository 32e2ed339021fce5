#!/bin/bash
# Health checks and names in a Compose project: which unhealthy containers are stopped, and who gets traffic.
# lab: -m 1 -w 2
# seconds: 260
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/project.sh"
dir=/run/compose-health/well
health_is() { [ "$(compose ps "$1" --format '{{.Health}}' | xargs)" = "$2" ]; }
starts() { inside "$1" 'wc -l </starts'; }
restarted() { [ "$(starts "$1")" -gt 1 ]; }
replica() { compose exec -T --index "$1" web "${@:2}" </dev/null; }
answers_are() { [ "$(inside client "for i in 1 2 3 4 5 6 7 8 9 10 11 12; do wget -qO- http://$1/name || echo failed; done" | sort -u | xargs)" = "$2" ]; }

put compose.yaml <<'YAML'
x-server: &server
  image: busybox
  init: true
  restart: always
  command: sh -c 'echo >>/starts; hostname >/tmp/name; [ -n "$$SICK" ] || touch /tmp/ok; exec httpd -f -h /tmp'
  healthcheck: {test: test -e /tmp/ok, interval: 1s, retries: 2}
services:
  importing: {<<: *server, environment: [SICK=1]}
  stateless: *server
  db: {<<: *server, volumes: [/data]}
  forced: {<<: *server, volumes: [/data], x-skep: {on_unhealthy: restart}}
  web:
    <<: *server
    environment: [SICK]
    healthcheck: {test: "wget -qO- http://web/ok", interval: 1s, retries: 2}
    x-skep: {on_unhealthy: report}
    deploy: {replicas: 2, update_config: {order: start-first}}
  client: {image: busybox, init: true, command: sleep 999, depends_on: [importing]}
YAML
says "up reports a container that has never been healthy" "importing: runs, but is unhealthy" compose up -d
refuses "up --wait fails for it" "importing cannot start: unhealthy.*keeps running" compose up -d --wait importing
says "stats lists it" well_importing compose stats --no-stream importing
check "its name answers" inside client 'wget -qO- http://importing/name'
inside importing 'touch /tmp/ok'
eventually 20 "it becomes healthy later" health_is importing healthy
same "it was never stopped" 1 "$(starts importing)"

for service in stateless db forced; do inside $service 'rm /tmp/ok'; done
eventually 30 "an unhealthy container without data is restarted" restarted stateless
eventually 30 "so is one with data whose service asks for it" restarted forced
eventually 20 "any other one with data is reported" health_is db unhealthy
same "that one keeps running" 1 "$(starts db)"
says "service why names the health check" "unhealthy" sh -c 'lab ctl service why well_db; true'
compose down -v importing stateless db forced >/dev/null

eventually 20 "a check that calls its own service passes" health_is web "healthy healthy"
first=$(replica 1 hostname) second=$(replica 2 hostname)
both=$(printf '%s\n' "$first" "$second" | sort | xargs)
replica 1 rm /tmp/ok
eventually 20 "only the healthy replica gets traffic" answers_are web "$second"
check "the other answers to Compose's name for it" answers_are well-web-1 "$first"
replica 2 rm /tmp/ok
eventually 20 "without a healthy replica, both get traffic" answers_are web "$both"
replica 1 touch /tmp/ok
eventually 20 "a replica that recovers gets all traffic" answers_are web "$first"
replica 2 touch /tmp/ok
eventually 20 "both replicas recover" health_is web "healthy healthy"

echo SICK=1 | put .env
output=$(compose up -d web 2>&1)
same "an update that never becomes healthy fails" 1 $?
says "it is paused" "web cannot start: unhealthy.*update is paused" echo "$output"
says "the command names the way back" "^Next: ctl .*rollback .*well" echo "$output"
eventually 10 "the old tasks keep all traffic" answers_are web "$both"
check "the project is removed" compose down -v

put compose.yaml <<'YAML'
services:
  cache:
    image: busybox
    init: true
    command: sh -c 'echo hi >/tmp/name; exec httpd -f -h /tmp'
    healthcheck: {test: "false", interval: 1h}
    deploy: {replicas: 2}
  client: {image: busybox, init: true, command: sleep 999, depends_on: [cache]}
YAML
compose up -d --wait-timeout 20 client >/dev/null 2>&1 # may wait for a check to pass
eventually 10 "a service answers before a check has passed" answers_are cache hi
check "it is still starting" health_is cache "starting starting"
compose down -t 0 >/dev/null

put compose.yaml <<'YAML'
services:
  migrate: {image: busybox, command: "false"}
  app: {image: busybox, command: "true", depends_on: {migrate: {condition: service_completed_successfully}}}
  crashed: {image: busybox, command: "false", deploy: {restart_policy: {delay: 1h}}}
  sick: {image: busybox, restart: always, command: sleep 3, healthcheck: {test: "false", interval: 1s, retries: 1}}
YAML
refuses "a migration fails" "migrate did not complete" compose up -d
refuses "wait does not wait for its dependent" "migrate has failed" in_project timeout 60 ctl compose wait app
check "wait sees the exit of a container that is never healthy" in_project timeout 60 ctl compose wait sick
eventually 10 "cp reaches a container that waits for its restart" compose cp compose.yaml crashed:/
compose down -t 0 >/dev/null

put compose.yaml <<'YAML'
x-idle: &idle {image: busybox, init: true, restart: always, command: sleep 999}
services:
  provider: {<<: *idle, command: sh -c 'touch /tmp/ok; exec httpd -f -h /tmp'}
  web:
    <<: *idle
    command: sh -c 'rm -f /hung; exec sleep 999'
    healthcheck: {test: "test ! -e /hung && wget -qO- http://provider/ok", interval: 1s, retries: 2, start_period: 1h}
    deploy: {replicas: 3}
  rare: {<<: *idle, healthcheck: {test: "true", interval: 1h}, deploy: {placement: {constraints: [node.role==worker]}}}
YAML
stopped_are() { [ "$(lab ctl service ps well_web --format '{{.CurrentState}}' | grep -c ^Failed)" = "$1" ]; }
unhealthy_are() { [ "$(compose ps web --format '{{.Health}}' | grep -c unhealthy)" = "$1" ]; }
rare_node() { lab ctl service ps -f desired-state=running --format '{{.Node}}' well_rare; }
check "three replicas depend on a provider" compose up --wait --wait-timeout 90
inside provider 'rm /tmp/ok'
eventually 60 "one is restarted when it fails" stopped_are 1
eventually 60 "the others wait" unhealthy_are 2
inside provider 'touch /tmp/ok'
eventually 60 "all are healthy when it is back" health_is web "healthy healthy healthy"
check "those that waited were not restarted" stopped_are 1
for i in 1 2 3; do replica $i touch /hung; done
eventually 120 "replicas that all hang are all restarted" stopped_are 4
eventually 60 "they are healthy again" health_is web "healthy healthy healthy"
drained=$(rare_node)
check "a host is drained" lab ctl node update --availability drain "$drained"
has_moved() { [ "$(rare_node)" != "$drained" ] && health_is rare healthy; }
eventually 60 "its task does not wait for an interval of an hour" has_moved
check "the host is active again" lab ctl node update --availability active "$drained"
compose down -t 0 >/dev/null

dir=/run/compose-health/boot
put compose.yaml <<'YAML'
x-idle: &idle {image: busybox, init: true, command: sleep 999, deploy: {placement: {constraints: [node.hostname==w1]}}}
services:
  late: {<<: *idle, restart: always, healthcheck: {test: test -e /ok, interval: 1s, retries: 999}}
  dependant: {<<: *idle, depends_on: {late: {condition: service_healthy}}}
YAML
refuses "a service waits for a health check" 'has not started' compose up -d --wait-timeout 2
eventually 20 "it has its container" eval "lab docker w1 ps -a -f status=created | grep boot_dependant"
check "its host reboots" eval 'lab kill w1 && lab start w1 && lab settle'
eventually 60 "the check passes" inside late 'touch /ok'
eventually 60 "the service starts" inside dependant true
compose down -t 0 >/dev/null
finish
