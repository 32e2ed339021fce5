#!/bin/bash
# The page of `ctl ui` in Chromium, and the requests that its server refuses.
# The browser's steps are in test/ui/scenario.py; UI_STEPS names those to run. test/proofs/ui.sh runs the long ones.
# lab: own
# seconds: 600
. "$(dirname "$0")/lib/test.sh"

raise_session_priority
trap 'lab down' EXIT
check "the lab is up" lab up -m 1 -w 2 || finish
read_only=$(lab ui m1 --listen 127.0.0.1:0) && write=$(lab ui m1 --listen 127.0.0.1:0 --write)
report $? "ctl ui prints its address"
[ "$failed" -eq 0 ] || finish

# ask ADDRESS PATH [OPTION...]: prints the headers and the body of the answer to a request with that address's token.
ask() { curl -si --noproxy '*' -m 120 -H "Authorization: Bearer ${1##*=}" "${@:3}" "${1%%/\?*}$2"; }
post=(-H 'Content-Type: application/json' -d '{}')

says "the page has a strict policy" "^Content-Security-Policy: default-src 'none'" ask "$write" /
says_not "the policy has no exceptions" 'unsafe-' ask "$write" /
says "another server's token is refused" '^HTTP/1.1 401' ask "${write%=*}=${read_only##*=}" /api/state
says "another origin is refused" '^HTTP/1.1 403' ask "$write" /api/changes/apply "${post[@]}" -H 'Origin: http://other.test'
says "another host name is refused" '^HTTP/1.1 403' ask "$write" /api/state -H 'Host: other.test'
says "a read-only server refuses changes" 'read-only' ask "$read_only" /api/changes/apply "${post[@]}"
says "a server with --write reads the same request" '^HTTP/1.1 400' ask "$write" /api/changes/apply "${post[@]}"

while read -r result statement; do
    [ "$result" = ok ]
    report $? "$statement"
done < <(read -ra steps <<<"${UI_STEPS:-}" &&
    "$here/../ui/scenario.py" "$read_only" "$write" "${steps[@]}" || echo "FAILED the browser runs")

lab down
refuses "the server ends with the lab" '^000$' curl -s --noproxy '*' -m 60 -w '%{http_code}' "$write"
finish
