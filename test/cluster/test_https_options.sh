#!/bin/bash
# Sticky sessions, stripped prefixes, response headers and TLS to tasks, from a stack, options and labels to two hosts' proxies.
# lab: own
# seconds: 30
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/https.sh"
files=$(mktemp -d -p /tmp)
trap 'rm -rf "$files"; lab down' EXIT

update() { ctl service update --no-resolve-image "$@"; }
via() { request -k --connect-to "::$1:" "${@:2}"; }
header() { via "$1" -o /dev/null -D - "${@:3}" | tr -d '\r' | sed -n "s/^$2: //p"; }
session_tasks() { for host in m1 w1 m1 w1 w1 m1; do header "$host" x-task -b "$cookie" https://app.test/api; done | sort -u; }
has_two_tasks() { [ "$(for _ in 1 2 3 4; do header "$1" x-task https://app.test/api; done | sort -u | wc -l)" = 2 ]; }
has_no_header() { all_serve m1 -k https://app.test/api && no_output header m1 "$1" https://app.test/api; }
policy="default-src 'self' \"a\", b; x 100% %[src] \$HOME # \\n \\"

check "two hosts" lab up -m 1 -w 1 --acme || finish
self_signed app.test "$files/site"
cat "$files"/site.{key,crt} >"$files/site.pem"
cat >"$files/compose.yaml" <<EOF
version: "3.8"
services:
  web:
    image: busybox
    command: /usr/bin/python3 /app/server.py
    volumes: [/usr:/usr:ro, $here/https:/app:ro]
    secrets: [site]
    deploy:
      replicas: 2
      update_config: {monitor: 1s}
      labels:
        io.skep.https-header: |
          Content-Security-Policy: ${policy//\$/\$\$}
          X-Version:
    x-skep: {https: app.test/api:8000, https_certificate: site, https_sticky: true, https_strip_prefix: true, ready_tcp: 8000}
secrets: {site: {file: site.pem}}
EOF
check "a stack starts" ctl stack deploy --resolve-image never -c "$files/compose.yaml" app || finish
for host in m1 w1; do eventually 60 "$host serves both tasks" has_two_tasks "$host" || finish; done

same "the prefix is stripped" "/x?y /api" "$(via w1 'https://app.test/api/x?y' | jq -r '.path + " " + ."x-forwarded-prefix"')"
same "a label's header arrives unchanged" "$policy" "$(header w1 content-security-policy https://app.test/api)"
check "and another is removed" has_no_header x-version
cookie=$(header m1 set-cookie https://app.test/api | cut -d';' -f1)
same "a session has one task on both hosts" 1 "$(session_tasks | wc -l)"
task=$(session_tasks)

# ---- changes ----

refuses "an option cannot contradict the label" "the label io.skep.https-header sets" update --https-header-add 'A: b' app_web
check "the label is removed" update --label-rm io.skep.https-header app_web
says "a plan shows a new header" '\+ https-header: x-frame-options: DENY' update --dry-run --https-header-add 'X-Frame-Options: DENY' app_web
check "headers are added" update --https-header-add 'X-Frame-Options: DENY' --https-header-add 'A: b, c' app_web
check "one is changed, and one is removed" update --https-header-add 'x-frame-options: SAMEORIGIN' --https-header-rm A app_web
same "inspect shows the result" '["x-frame-options: SAMEORIGIN"]' "$(ctl service inspect app_web | jq -c '.[0].Spec.HTTPS.Headers')"
eventually 20 "the label's header is gone" has_no_header content-security-policy
lab stop w1 agentd
check "an agent restarts" lab start w1 agentd
lab settle
same "the session has outlasted these changes" "$task" "$(session_tasks)"

# The server speaks only TLS with this variable, so each answer shows that the proxy has followed the task.
check "one task changes to TLS" update -d --update-canary 1 --https-task-tls --env-add TLS=/run/secrets/site --env-add VERSION=2 app_web
serves_versions() { [ "$(for _ in 1 2 3 4; do header "$1" x-version https://app.test/api; done | sort | xargs)" = "$2" ]; }
for host in m1 w1; do eventually 60 "$host serves both kinds of task" serves_versions "$host" "1 1 2 2"; done
check "a rollback" ctl service rollback app_web
for host in m1 w1; do eventually 60 "$host serves only plain tasks again" serves_versions "$host" "1 1 1 1"; done

check "an option is switched off" update --https-sticky=false app_web
eventually 20 "and no cookie is set" has_no_header set-cookie
finish
