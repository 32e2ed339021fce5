#!/bin/bash
# The page of `ctl ui` in Chromium, and the requests that its server refuses.
# The browser's steps are in test/ui/scenario.py; UI_STEPS names those to run. test_ui_trouble.sh runs the long ones.
# lab: own
# seconds: 600
# gate: the web page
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

# Each server has a port of its own, so only the tokens are compared.
kept=$(lab ui m1 --listen 127.0.0.1:0 --address-file /run/address)
same "--address-file has the address" "$kept" "$(lab exec m1 cat /run/address)"
same "only its owner can read that file" 600 "$(lab exec m1 stat -c %a /run/address)"
next=$(lab ui m1 --listen 127.0.0.1:0 --address-file /run/address)
says "the next server accepts the first one's token" '^HTTP/1.1 200' ask "${next%=*}=${kept##*=}" /api/health
lab exec m1 chmod 644 /run/address
refuses "a file that others can read is refused" 'other users have access' lab exec m1 timeout 60 ctl ui --address-file /run/address
refuses "a file with something else is not overwritten" 'has no address' lab exec m1 timeout 60 ctl ui --address-file /proc/version
lab exec m1 rm /run/address
next=$(lab ui m1 --listen 127.0.0.1:0 --address-file /run/address)
says "removing the file replaces the token" '^HTTP/1.1 401' ask "${next%=*}=${kept##*=}" /api/health

while read -r result statement; do
    [ "$result" = ok ]
    report $? "$statement"
done < <(read -ra steps <<<"${UI_STEPS:-}" &&
    "$here/../ui/scenario.py" "$read_only" "$write" "${steps[@]}" || echo "FAILED the browser runs")

lab down
refuses "the server ends with the lab" '^000$' curl -s --noproxy '*' -m 60 -w '%{http_code}' "$write"
finish
