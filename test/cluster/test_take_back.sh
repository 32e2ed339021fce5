#!/bin/bash
# A protected project's release that fails its visitors is taken back, and `up` says why.
# lab: -m 1 -w 0 --acme
# seconds: 150
. "$(dirname "$0")/lib/test.sh"

write_project() {
    lab exec m1 sh -c 'mkdir -p /opt/lasting/site && cat >/opt/lasting/site/compose.yaml' <<'YAML'
x-skep: {protect: true}
services:
  web:
    image: busybox
    restart: always
    stop_signal: KILL
    x-skep: {https: "site.test:80"}
    command:
      - sh
      - -c
      - >-
        mkdir -p /w/cgi-bin && cd /w/cgi-bin && echo "answers with $STATUS" &&
        printf '#!/bin/sh\necho "Status: $STATUS x"\necho\n' >index.cgi && chmod +x index.cgi && exec httpd -f -h /w
YAML
}
up() { lab exec m1 env -C /opt/lasting/site STATUS="$1" ctl compose up -d --pull never "${@:2}" 2>&1; }
status() { lab exec client curl -sS -m 5 -o /dev/null -w '%{http_code}\n' https://site.test/; }
answers() { status | grep -x "$1"; }
start_visitors() { lab exec client setsid -f curl -s --rate 5/s 'https://site.test/#[1-1000]' </dev/null &>/dev/null; }

check "a project" write_project
check "with a name" lab acme dns site.test 10.77.0.11
says_not "its first deployment is not judged" evision up 200
eventually 30 "and serves" answers 200
check "visitors come" start_visitors
says "a good release passes" 'Revision 2 has passed: 0 of' up 201

output=$(up 500)
check "a bad one fails the command" test $? -eq 1
says "which names the verdict" 'revision 3 of site was taken back, because' echo "$output"
says "a failed request" 'GET site.test/ 500' echo "$output"
says "and the new task's last line" 'answers with 500' echo "$output"
check "the former version serves" answers 201
says "the status says why" 'requests to https://site.test failed' echo "$(ctl status --details)"
says "a second attempt gets a warning" 'has not passed before' up 500 --dry-run
check "the former files deploy" up 201
says_not "which ends the problem" 'rolled back' echo "$(ctl status --format '{{range .Problems}}{{.Summary}}{{end}}')"

lab exec m1 sh -c 'cat >/opt/lasting/site/compose.override.yaml' <<'YAML'
services:
  web: {command: sleep 600, x-skep: {https: !reset null}}
  new:
    extends: {file: compose.yaml, service: web}
YAML
check "more visitors come" start_visitors
output=$(up 502)
same "a service that the rollback removes shows its last line too" 1 "$(grep -c '| answers with 502' <<<"$output")" || echo "$output"
task=$(grep -oP 'logs --since 24h \K\w+' <<<"$output")
eventually 20 "and keeps its log" lab exec m1 sh -c "ctl service logs --since 24h $task | grep 'answers with 502'"
finish
