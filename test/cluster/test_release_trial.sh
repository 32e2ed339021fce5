#!/bin/bash
# A protected site with uploads keeps a former replica through a bad release, and that gets every request.
# lab: -m 1 -w 0 --acme
# seconds: 90
. "$(dirname "$0")/lib/test.sh"

write_project() {
    lab exec m1 sh -c 'mkdir -p /opt/lasting/site/data && echo red >/opt/lasting/site/data/colour && cat >/opt/lasting/site/compose.yaml' <<'YAML'
x-skep: {protect: true}
services:
  web:
    image: busybox
    restart: always
    stop_signal: KILL
    deploy: {replicas: 2, update_config: {order: start-first}}
    volumes: ["uploads:/uploads", "./data:/data"]
    x-skep: {https: "site.test:80"}
    command:
      - sh
      - -c
      - >-
        mkdir -p /w/cgi-bin && cd /w/cgi-bin &&
        printf '#!/bin/sh\necho "Status: $STATUS x"\necho\n' >index.cgi && chmod +x index.cgi && exec httpd -f -h /w
volumes: {uploads: {}}
YAML
}
up() { lab exec m1 env -C /opt/lasting/site STATUS="$1" ctl compose up -d --pull never "${@:2}" 2>&1; }
up_at_terminal() { lab exec m1 env -C /opt/lasting/site STATUS="$1" script -qec 'ctl compose up -d --pull never' /dev/null </dev/null; }
statuses() { lab exec client curl -sS -m 5 -w '%{http_code}\n' 'https://site.test/#[1-10]' | sort -u; }
all_answer() { [ "$(statuses)" = "$1" ]; }
start_visitors() { lab exec client setsid -f curl -s --rate 5/s 'https://site.test/#[1-2000]' </dev/null &>/dev/null; }
note_answers() {
    lab exec client setsid -f sh -c "curl -s --rate 20/s -w '%{stderr}%{http_code}\n' 'https://site.test/#[1-2000]' 2>/tmp/answers" </dev/null &>/dev/null
}
only_good_answers() { [ "$(lab exec client sort -u /tmp/answers | xargs)" = "200 201" ]; }

check "a project" write_project
check "with a name" lab acme dns site.test 10.77.0.11
check "it starts" up 200 --store ./data
eventually 30 "and serves" all_answer 200
check "visitors come" start_visitors
check "and are counted" lab exec client curl -s --rate 10/s 'https://site.test/#[1-50]'

output=$(up 500)
check "a bad release fails the command" test $? -eq 1
says "which says who serves" 'former replicas of site_web get its requests' echo "$output"
eventually 10 "the former replica answers every request" all_answer 200
refuses "sending a file meanwhile needs a yes" 'former replicas of site_web' up 500 --send ./data/colour
refuses "a restart fails its trial" 'paused' lab exec m1 env -C /opt/lasting/site STATUS=500 ctl compose restart web
eventually 10 "and the former replica answers again" all_answer 200

check "further visitors note their answers" note_answers
output=$(up_at_terminal 201)
check "a correction succeeds" test $? -eq 0
says "and says what it waits for" 'web: keeps former replicas until' echo "$output"
check "it gets every request" all_answer 201
check "and no visitor has met the rejected replica meanwhile" only_good_answers
finish
