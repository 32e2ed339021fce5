#!/bin/bash
# A host that cannot load a stricter rule closes the route and fails the command; certificates, users and tokens are read as people save them.
# lab: own
# seconds: 45
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/https.sh"
files=$(mktemp -d -p /tmp)
trap 'rm -rf "$files"; lab down' EXIT

mark=$'\xef\xbb\xbf'
compose() { ctl compose -p site -f "$files/compose.yaml" "$@"; }
on() { answers "$2" -k --connect-to "::$1:" "${@:4}" "https://$3.test/hostname"; }
fill() { lab exec w1 sh -c 'mount -o remount,size=8m /run && { cat /dev/zero >/run/fill; [ -s /run/fill ]; }'; }
users() { printf '%sann:%s \r\n' "$mark" "$(openssl passwd -5 "$1")"; }
new=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90)
# site_pem OPTION...: prints a key, its certificate for both names, and the CA's.
site_pem() {
    "${new[@]}" -subj /CN=site -addext subjectAltName=DNS:web.test,DNS:open.test -CA "$files/ca" -CAkey "$files/ca.key" "$@" \
        -keyout "$files/key" -out "$files/crt" 2>/dev/null && cat "$files/key" "$files/crt" "$files/ca"
}
renew() { ctl secret update site_pem - <<<"$1"; }
presents_new() { request -kv --connect-to ::w1: https://open.test/hostname 2>&1 | grep 'subject: CN=new'; }
why_of() { ctl service why "$1" || true; }
# project WEB-SETTINGS [WEB-KEY]
project() {
    cat >"$files/compose.yaml" <<YAML
x-httpd: &httpd {image: busybox, pull_policy: never, stop_signal: SIGKILL, command: httpd -f -p 8000 -h /etc}
services:
  web:
    <<: *httpd
    deploy: {placement: {constraints: [node.hostname==m1]}, update_config: {monitor: 1s}}
    x-skep: {https: "web.test:8000", https_certificate: pem, $1}
    ${2-}
  open:
    <<: *httpd
    deploy: {placement: {constraints: [node.hostname==m1]}, update_config: {monitor: 1s}}
    x-skep: {https: "open.test:8000", https_certificate: pem}
secrets: {pem: {file: pem}, users: {file: users}}
YAML
}

check "two hosts and a client" lab up -m 1 -w 1 --acme || finish
"${new[@]}" -subj /CN=ca -addext 'nameConstraints=critical,permitted;DNS:test' -keyout "$files/ca.key" -out "$files/ca" 2>/dev/null
{ printf %s "$mark" && site_pem | sed 's/$/ \r/'; } >"$files/pem"
users first >"$files/users"
project ''
check "a project has a saved PEM file with name constraints" compose up -d || finish
eventually 20 "w1 serves it" on w1 200 web || finish

# ---- a host that cannot load --------------------------------------------------------------------------

check "w1's /run is full" fill
project 'https_basic_auth: users'
refuses "compose up fails, and names the host and the cause" 'site_web on w1.*No space' compose up -d
check "w1 has closed the route" on w1 503 web
check "and serves the other one" on w1 200 open
check "m1 asks for the password" on m1 401 web
check "which a saved file has given" on m1 200 web -u ann:first
check "route ls says so" route_is web.test 'failed.*w1 has closed'
users second >"$files/users"
refuses "secret update fails" 'not in effect on w1' ctl secret update site_users "$files/users"
refuses "service update fails" 'not in effect on w1' ctl service update -q --https-allow-add 10.77.0.0/24 site_web
refuses "swarm update fails" 'not in effect on w1' ctl swarm update --https-trusted-proxy 192.0.2.1
check "an update of the other service succeeds" ctl service update -q --label-add a=b site_open
refuses "unless it removes a route" 'site_open on w1' ctl service update -q --https-rm open.test:8000 --https-add open.test/x:8000 site_open
check "a detached command does not wait" ctl service rollback -d site_open
eventually 20 "the route that is back is open again" on w1 200 open
cat >"$files/stack.yaml" <<'YAML'
services:
  admin:
    image: busybox
    deploy: {replicas: 0, update_config: {monitor: 1s}}
    ports: ["8081:8000"]
    x-skep: {https: "admin.test:8000", https_allow: 10.0.0.0/8}
YAML
refuses "stack deploy fails for a new protected route" 'more_admin on w1' ctl stack deploy --detach=false --resolve-image never -c "$files/stack.yaml" more
check "space is freed" lab exec w1 rm /run/fill
eventually 20 "w1 serves by itself, with the password" on w1 200 web -u ann:second
users third >"$files/users"
check "now a change of the password succeeds" ctl secret update site_users "$files/users"
check "and holds at once" on w1 401 web -u ann:second

# ---- certificates -------------------------------------------------------------------------------------

refuses "a signature with SHA-1 is refused" 'number 1 is signed with SHA-1' renew "$(site_pem -sha1)"
refuses "so is a second key in front" 'several private keys' renew "$(cat "$files/ca.key" && site_pem)"
check "empty lines do no harm" renew "$(site_pem -subj /CN=new | sed G)"
check "that certificate is served" presents_new
# The managers do not look into the parameters of an RSA-PSS signature.
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=ca -keyout "$files/ca.key" -out "$files/ca" 2>/dev/null
refuses "one that only HAProxy rejects fails the command" 'serves the former one' renew "$(site_pem -sha1 -sigopt rsa_padding_mode:pss)"
check "the former one is served" presents_new
eventually 30 "and it is a problem" reports site_open 'serves the former one'

# ---- warnings -----------------------------------------------------------------------------------------

project 'https_basic_auth: users' 'ports: ["8080:8000"]'
warning='publishes 8080:8000, where clients need no password'
says "a dry run warns of a published port" "$warning" compose up -d --dry-run
says "and that of a stack" 'publishes 8081:8000' ctl stack deploy --dry-run --resolve-image never -c "$files/stack.yaml" more
says "up warns" "$warning" compose up -d
says "also when nothing changes" "$warning" compose up -d
says "and service why" "$warning" why_of site_web
check "the advice works" ctl service update -d --publish-rm 8080:8000 site_web
says_not "and ends the warning" "$warning" ctl service update -d --label-add c=d site_web
finish
