#!/bin/bash
# A rollback that makes the site worse is undone, once.
# The release fails some requests, but has changed the data, so that the former version fails them all.
# lab: -m 1 -w 0 --acme
# seconds: 120
. "$(dirname "$0")/lib/test.sh"

write_project() {
    lab exec m1 sh -c 'mkdir -p /opt/site && cat >/opt/site/compose.yaml' <<'YAML'
x-skep: {protect: true}
x-server: &server
  image: busybox
  restart: always
  stop_signal: KILL
  command: [sh, -c, 'mkdir -p /www/cgi-bin; echo "$$PAGE" >/www/cgi-bin/page; chmod +x /www/cgi-bin/page; exec httpd -f -h /www']
services:
  db:
    <<: *server
    environment:
      PAGE: |
        #!/bin/sh
        touch "/schema$$QUERY_STRING"
        printf '\r\n'; ls /schema* | tail -n 1
  web:
    <<: *server
    environment:
      PAGE: |
        #!/bin/sh
        [ "$$(wget -qO- 'http://db/cgi-bin/page?$VERSION')" = /schema$VERSION ] && [ "$$QUERY_STRING" != broken$VERSION ] ||
            printf 'Status: 500 Error\r\n'
        printf '\r\n$VERSION\n'
    x-skep: {https: "site.example.com:80"}
YAML
}
up() { lab exec m1 env -C /opt/site VERSION="$1" ctl compose up -d --pull never 2>&1; }
serves() { lab exec client curl -fsS -m 5 https://site.example.com/cgi-bin/page | grep -x "$1"; }
revisions() { ctl stack history site --format json | wc -l | grep -x "$1"; }

check "a name" lab acme dns site.example.com m1
check "a project" write_project
check "it runs" up 1
eventually 40 "and serves" serves 1
lab exec client setsid -f sh -c 'while sleep 0.4; do
    curl -s -m 5 "https://site.example.com/cgi-bin/page?{fine,fine,broken2}"; done' </dev/null >/dev/null 2>&1
has_visitors() { [ "$(ctl route logs site.example.com | grep -c cgi-bin)" -ge 30 ]; }
eventually 30 "visitors come" has_visitors

refuses "the release fails, but Skep deploys it again" "so Skep has deployed the release again" up 2
eventually 20 "the new version serves" serves 2
check "there was one rollback, and one step back" revisions 4
refuses "status says why it stays" "the former version failed too" ctl status --details
finish
