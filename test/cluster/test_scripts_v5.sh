#!/bin/bash
# Scripts of 0.5.0 work beside those of 0.6.0, or have an option that a terminal names.
# lab: -m 1 -w 1
# seconds: 90
# shellcheck disable=SC2016,SC2317 # the containers' shells expand these variables; the conditions are called by name
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/project.sh"
all='image: busybox, pull_policy: never, stop_signal: KILL'
idle="$all, command: sleep 999"
at_terminal() { in_project script -qec "$*" /dev/null </dev/null | tr -d '\r'; }
serve() { lab exec "$1" sh -c 'busybox httpd -f -p 7403 -h /etc >/dev/null 2>&1 </dev/null & echo $!'; }
has_logged() { compose logs app | grep "$1"; }
reached() { inside proxy "for i in \$(seq 30); do /bin/wget -qO- -T 3 http://$1/; done" | sort -u | wc -l; }
reaches_all() { [ "$(reached "$1")" = 3 ]; }

dir=/run/v5/gateway
gateway() { put compose.yaml <<<"services: {web: {$idle, extra_hosts: ['host.docker.internal:host-gateway'], deploy: {replicas: 2, $1}}}"; }
gateway ''
server=$(serve m1)
eventually 10 "only m1 has a server" listens_on m1 7403
says "up names a constraint for replicas with host-gateway" 'constraint node.hostname==NAME' compose up -d
same "and spreads them" "m1 w1" "$(node_of web)"
check "down" compose down
check "one replica is tied to the server's host" compose up -d --scale web=1
check "and so is a second" compose up -d
check "down" compose down
check "up" compose up -d
same "both return there" m1 "$(node_of web)"
check "down" compose down
gateway 'placement: {max_replicas_per_node: 1}'
check "a limit per node" compose up -d
same "spreads them again" "m1 w1" "$(node_of web)"
check "down" compose down
gateway 'placement: {constraints: [node.hostname==m1]}'
check "with the constraint" compose up -d
same "they stay with the server" m1 "$(node_of web)"
lab exec m1 kill "$server"
prints_nothing "down is silent for cron" in_project sh -c 'ctl compose down >/dev/null'

release() {
    dir=/run/v5/checkout/$1
    put compose.yaml <<<"{name: site, services: {db: {$idle, volumes: ['./conf:/conf', './data:/data']}}}"
    { echo "$2" && seq 100000; } | put conf/settings
}
release 1 red
check "a checkout runs" compose up -d
check "and writes data" inside db 'echo rows >/data/rows'
check "down" compose down
release 2 tan
refuses "one with other files and without the data is refused" 'only in the former checkout' compose up -d
release 3 red
says "one with the same files uses the former" /checkout/1 compose up -d
same "with its data" rows "$(inside db 'cat /data/rows')"
check "down" compose down

dir=/run/v5/logs
run_saying() { put compose.yaml <<<"services: {app: {$all, command: sh -c 'echo $1; exec sleep 999'}}" && compose up -d; }
check "a run fails" run_saying ERROR
eventually 30 "and logs that" has_logged ERROR
check "down -v" compose down -v
check "the next run" run_saying ready
eventually 30 "is ready" has_logged ready
says "a time adds the former run" ERROR compose logs --since 10m app
says_not "a script gets no advice" no-removed compose logs --since 10m app
says "a terminal does" no-removed at_terminal ctl compose logs --since 10m app
same "--no-removed leaves it out" ready "$(compose logs --since 10m --no-removed --no-log-prefix app 2>&1)"
same "also for a service" ready "$(ctl service logs --since 10m --no-removed --raw logs_app 2>&1)"
prints_nothing "a watchdog is silent" in_project sh -c 'ctl compose logs --since 1h | sed -n /FATAL/p'
says_not "up names the cluster only beside its output" 'on cluster' in_project sh -c 'ctl compose up -d >/dev/null'
check "down" compose down

dir=/run/v5/pipeline
put compose.yaml <<<"{services: {db: {$idle, volumes: ['data:/data']}}, volumes: {data: {name: testdata}}}"
run_pipeline() { compose -p two up -d --yes && compose -p two down -v "$@"; }
check "one run of a pipeline" compose -p one up -d
check "keeps its volume" compose -p one down
refuses "and so does the next one's down -v" "would delete that$" run_pipeline
check "another run" compose -p two up -d
says "a terminal names the option" shared-volumes at_terminal ctl compose -p two down -v
refuses "which needs -v" 'needs --volumes' compose -p two down --shared-volumes
says "and deletes the volume" 'Removing volume testdata' run_pipeline --shared-volumes
put protect.yaml <<<'x-skep: {protect: true}'
check "a protected project" compose -p kept -f compose.yaml -f protect.yaml up -d
says "that runs keeps its volume" 'Keeping volume testdata' run_pipeline --shared-volumes
check "it goes down" compose -p kept down --yes
check "another run uses its volume" compose -p two up -d --yes
refuses "and may not delete it" 'Keeping volume testdata.* is protected' compose -p two down -v --shared-volumes

dir=/run/v5/borrowed
put compose.yaml <<<"{services: {db: {$idle, volumes: ['data:/data']}}, volumes: {data: {name: pgdata}}}"
put protect.yaml <<<'x-skep: {protect: true}'
check "a project creates a volume" compose -p old up -d
check "and goes down" compose -p old down
check "a protected one mounts it" compose -p my_shop -f compose.yaml -f protect.yaml up -d --yes
check "writes" compose -p my_shop exec -T db sh -c 'echo orders >/data/rows'
check "and goes down" compose -p my_shop down --yes
refuses "the first may not delete it" 'Keeping volume pgdata.* is protected' compose -p old -f compose.yaml down -v --shared-volumes --yes
refuses "nor at a second try" 'Keeping volume pgdata.* is protected' compose -p old -f compose.yaml down -v --shared-volumes --yes
check "the protected one returns" compose -p my_shop -f compose.yaml -f protect.yaml up -d --yes
same "to its data" orders "$(compose -p my_shop exec -T db cat /data/rows)"
check "down" compose -p my_shop down --yes

dir=/run/v5/proxy
put compose.yaml <<YAML
services:
  api: {$all, command: "sh -c 'hostname >/tmp/index.html; exec httpd -f -h /tmp'"}
  proxy: {$idle, depends_on: [api]}
  worker: {$idle}
YAML
check "a proxy with depends_on" compose up -d
address=$(inside proxy 'nslookup -type=a api' | awk '/^Address/ { a = $2 } END { print a }')
says_not "a script that scales gets no advice" 'give them' compose up -d --scale api=3
eventually 30 "the address that the proxy has resolved reaches all replicas" reaches_all "$address"
says "a terminal names the key" 'give them depends_on' at_terminal ctl compose up -d --scale worker=2
check "down" compose down

dir=/run/v5/interval
database() {
    put compose.yaml <<YAML
services:
  db: {$idle, volumes: ["a:/data"], healthcheck: {test: [CMD, "true"], $1}}
  copy: {$idle, volumes: ["b:/data"], environment: {$2}, depends_on: {db: {condition: service_healthy}}}
volumes: {a: , b: }
YAML
}
database 'interval: 30s' ''
says "a terminal names start_interval" 'db: its health check has yet to pass; .*start_interval' at_terminal ctl compose up -d
same "unrelated data stays together" "$(node_of db)" "$(node_of copy)"
check "down -v" compose down -v
database 'interval: 1h, start_interval: 1s' 'UPSTREAM_HOST: db'
check "with start_interval, up needs no regular check" compose up -d
same "a copy that names its source gets another host" "m1 w1" "$(compose ps --format '{{.Node}}' | sort | xargs)"
check "down -v" compose down -v
database 'interval: 1h, start_interval: 1s' "API_URL: 'http://db:8000'"
check "a client of an API" compose up -d
same "stays with it" "$(node_of db)" "$(node_of copy)"
finish
