#!/bin/bash
# An edit of a stored file or folder reaches its container, but never replaces what a container wrote.
# lab: -m 1 -w 0
# seconds: 220
# shellcheck disable=SC2317 # the statements call the functions
. "$(dirname "$0")/lib/test.sh"
manager=$(host_address m1)
lab exec m1 sh -c 'ctl user create ci --role deployer --stack site -o /run/ci >/dev/null && tar -C /run -c ci' | lab exec client tar -C /run -x
laptop() { lab exec client env HOME=/run sh -c "mkdir -p /run/site && cd /run/site && $1"; }
compose() { laptop "timeout 120 ctl --identity /run/ci --host $manager compose $* </dev/null 2>&1"; }
seen() { compose exec -T web cat "$@" | xargs; }

laptop 'cat >compose.yaml; mkdir pages data hidden; echo one >hidden/.rc; seq 9000 >conf; echo one | tee pages/index >state' <<'YAML'
services:
  web:
    image: busybox
    pull_policy: never
    command: sh -c 'trap "grep -q save /conf && echo saved >/state; exit" TERM; sleep 999 & wait'
    volumes: [./conf:/conf, ./pages:/pages, ./state:/state, ./data:/data, ./hidden:/hidden]
YAML
check "a deployer stores the paths" compose up -d || finish
check "a repository" ctl backup configure --repository /run/repository --schedule off
check "a backup" ctl backup run site

laptop 'echo save >conf; echo two >pages/index; echo local >data/row'
says "a dry run foresees the edit" 'conf would be copied.*restarts its services' compose up -d --dry-run
says_not "and counts its tasks" 'No service or task' compose up -d --dry-run
says "--no-recreate only warns" 'Warning: .*conf is not what was sent' compose up -d --no-recreate
says "a folder that began empty is data" "Warning: .*'up --send ./data'.*removes what containers wrote" compose up -d
same "the edits have arrived" "save two" "$(seen /conf /pages/index)"
laptop 'rm data/row'
says_not "the next up changes nothing" 'Sending|Stopping|Warning' compose up -d

laptop 'echo two >state'
says "a write during the stop is noticed" "Warning: .*a container or a restore has changed it; 'up --send ./state'" compose up -d
same "and kept" saved "$(seen /state)"
laptop ': >conf'
says_not "neither that file nor an empty one stops the service" Stopping compose up -d
check "the advice" compose up -d --send ./state
same "replaces only that file" "save two" "$(seen /conf /state)"
says_not "what was sent raises no alarm" 'other data|almost all' ctl backup run site
says_not "an edit leaves no former data" 'former volume site_folder.pages' ctl backup ls

laptop 'echo save >conf; mv pages/index pages/other'
says "no file is deleted" 'Warning: .*files that this checkout lacks' compose up -d
laptop 'mv pages/other pages/index; echo two >hidden/.rc'
says "start warns of an edit" 'Warning: .*hidden' compose start
says_not "restart needs one stop" 'Restarting|Warning' compose restart
same "and sends a hidden file" two "$(seen /hidden/.rc)"

laptop "echo three >pages/index; stdbuf -oL ctl --identity /run/ci --host $manager compose up -d >/run/out 2>&1 &
    timeout 60 sh -c 'until grep -q Stopping /run/out; do sleep 0.02; done'; kill \$!; wait"
eventually 30 "a signal leaves no service stopped" compose exec -T web grep three /pages/index

record=$(ctl config inspect site.mounts | jq -c '.[0].Spec.Data | @base64d | fromjson | map(del(.Content, .Files))')
check "the record is that of 0.5.0" lab exec m1 sh -c "ctl config rm site.mounts && echo '$record' | ctl config create -l com.docker.stack.namespace=site site.mounts -"
says_not "an unchanged up stops nothing" 'Stopping|Warning' compose up -d
laptop 'echo four >pages/index'
says "and the next edit is sent" 'Sending ./pages' compose up -d
has_edit_copy() { ctl volume inspect "$(ctl volume ls --format '{{.Name}}' | grep folder.pages)" | grep beforeedit; }
eventually 10 "the managers can tell the copies of edits" has_edit_copy

check "a restore undoes the edits" ctl backup restore --stack site
says "which up says" 'Warning: .*pages is not what its containers have' compose up -d

laptop 'sed -i "s/sleep 999 &/httpd -f \&/" compose.yaml; cat >>compose.yaml' <<'YAML'
  client:
    image: busybox
    pull_policy: never
    init: true
    command: sh -c 'until nc -w 1 web 80 </dev/null; do sleep 1; done; echo >>/starts; nc web 80 -e cat; exit 1'
    depends_on: [web]
YAML
has_started() { [ "$(compose exec -T client grep -c ^ /starts)" = "$1" ]; }
check "a client without a restart policy" compose up -d
eventually 30 "is connected" has_started 1
check "a path of its dependency is sent" compose up -d --send ./pages web
eventually 40 "the client ends, and starts again" has_started 2

check "the project goes" compose down
laptop 'cat >compose.yaml; mkdir sql src; echo true >sql/run; echo v1 >src/code' <<'YAML'
services:
  mig: {image: busybox, pull_policy: never, command: sh /sql/run, volumes: [./sql:/sql]}
  web:
    image: busybox
    pull_policy: never
    init: true
    command: sleep 999
    volumes: [./src:/src]
    healthcheck: {test: grep v /src/code, interval: 1s, retries: 2}
    depends_on: {mig: {condition: service_completed_successfully}}
    deploy: {replicas: 2}
YAML
check "a project with a migration" compose up -d
laptop 'echo false >sql/run; echo v2 >src/code'
refuses "an edited migration runs again" 'mig did not complete' compose up -d
refuses "its failure holds back the code" 'edit of ./src was not sent' compose up -d
refuses "also with --send" 'edit of ./src was not sent' compose up -d --send ./src
refuses "and with --send of one file" 'edit of ./src was not sent; the same command' compose up -d --send ./src/code
same "and the former code runs" v1 "$(seen /src/code)"
laptop 'echo true >sql/run'
says "a stop of all replicas is named" 'All replicas of web.*:ro' compose up -d
same "the code follows the migration" v2 "$(seen /src/code)"
laptop 'echo v22 >src/code'
check "and so does one file" compose up -d --send ./src/code
same "which arrives" v22 "$(seen /src/code)"
laptop 'echo broken >src/code'
says "that folder is data now" "Warning: .*a container may have written" compose up -d
laptop 'echo v2 >src/code'
check "until all of it is sent" compose up -d --send ./src
laptop 'echo broken >src/code'
refuses "a broken edit fails" 'src keeps what was sent' compose up -d
laptop 'echo v2 >src/code; sed -i "s|./sql:/sql|&, ./src:/src|" compose.yaml'
check "the advice undoes it" compose up -d --send ./src
laptop 'echo v3 >src/code'
says "a path that the migration shares is not sent" 'Warning: .*shares it with its migration' compose up -d
says "--send runs that migration" 'Updating service site_mig' compose up -d --send ./src
laptop 'echo v4 >src/code'
lab pause m1 dockerd
refuses "--send needs the host's answer" 'src was not sent, because' compose up -d --send ./src
says "an edit is left to a later up" 'does not answer; run .* again' eval 'compose up -d --wait-timeout 1 || true'
lab resume m1 dockerd
eventually 30 "neither has stopped the service" compose exec -T web grep v3 /src/code
laptop 'echo v3 >src/code; sed -i "s/^    image: busybox/    image: absent/" compose.yaml'
refuses "a rejected task gets a next command" 'Next: ctl (stack rollback|why site_web)' compose up -d

# ---- one file beside a database ----

check "that project goes" compose down
laptop 'cat >compose.yaml; mkdir gitea' <<'YAML'
x-skep: {protect: true}
services:
  web:
    image: busybox
    pull_policy: never
    init: true
    restart: always
    command: sh -c '! grep broken /data/conf/äpp.ini && exec sleep 999'
    volumes: [./gitea:/data]
YAML
answer() { laptop "echo $1 | script -qec 'ctl --identity /run/ci --host $manager compose $2' /dev/null"; }
edit() { laptop "sleep 1; echo $1 >gitea/conf/äpp.ini"; } # files have whole seconds
inside() { compose exec -T web sh -c "'$1'"; }
check "a protected project" compose up -d
inside 'cd /data; mkdir conf; echo first >conf/äpp.ini; chown 1000:1001 conf/*; chmod 640 conf/*; echo 1 >rows'
check "its folder is fetched" compose cp web:/data/. ./gitea
inside 'echo 2 >>/data/rows'
says_not "what was only fetched is not advised" 'send ./gitea/' compose up -d
edit second
advice="ctl compose up -d --send [^ ]*gitea/conf/[^ ]*pp.ini'+( sends|$)"
says "up advises the edited file alone" "$advice" compose up -d
says "and so does restart" "$advice" compose restart
says "a dry run names it" 'äpp.ini would be copied' compose up -d --dry-run --send gitea/conf/äpp.ini
says "a script is warned, and goes on" 'Warning: site is protected: this replaces ./gitea/conf/äpp.ini' compose up -d --send ./gitea/conf/äpp.ini
same "only its content has changed" "second 1 2 1000:1001:640" "$(inside 'cd /data; cat conf/* rows; stat -c %u:%g:%a conf/*' | xargs)"
same "the former content is kept" first "$(laptop 'cat ~/.skep-replaced/äpp.ini.*')"
says_not "the advice has ended" Warning compose up -d
same "what containers wrote does not count as sent" null "$(ctl config inspect site.mounts | jq '.[0].Spec.Data | @base64d | fromjson | .[] | select(.Path == "./gitea").Content')"
inside 'echo 1 >/data/db.json; head -c 9 /dev/zero >/data/db.bin'
laptop 'sleep 1; : >gitea/db.json; echo seed >gitea/db.bin'
says_not "no placeholder of a database is advised" 'send ./gitea/db' compose up -d
laptop 'rm gitea/db.*'
edit broken
compose up -d --wait-timeout 5 --send ./gitea/conf/äpp.ini >/dev/null
eventually 30 "the service crashes on that file" eval 'ctl service ps site_web | grep Failed'
edit third
check "the same command repairs it" compose up -d --send ./gitea/conf/äpp.ini
same "with all rows" "third 1 2" "$(seen /data/conf/äpp.ini /data/rows)"
laptop 'echo >gitea/new'
refuses "a new file is left to cp" "new was not sent: .*ctl compose cp" compose up -d --send ./gitea/new
refuses "a terminal is asked before the folder is replaced" 'replaces ./gitea, .*volume failover' answer n 'up -d --send ./gitea'
same "which keeps the rows" "1 2" "$(seen /data/rows)"
back=$(answer y 'up -d --send ./gitea' | grep -o "volume failover site_[^']*")
same "a yes replaces them" 1 "$(seen /data/rows)"
check "the way back is named" lab exec m1 sh -c "ctl $back"
eventually 30 "and brings them back" compose exec -T web grep 2 /data/rows
finish
