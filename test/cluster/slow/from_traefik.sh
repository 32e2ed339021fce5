#!/bin/bash
# docs/how-to/from-traefik.md is true: two stacks move from a real Traefik to routes and back, while a client asks every site.
# lab: own
# seconds: 120
# shellcheck disable=SC2317 # page.sh calls run and prepare
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/conda.sh"
. "$here/lib/https.sh"
. "$here/lib/page.sh"
need_from_conda traefik traefik
files=$(mktemp -d -p /tmp)
printed=$files/printed
trap 'touch "$files/end"; wait; lab down 2>/dev/null; rm -rf "$files"' EXIT

# The lab has other addresses than the page, and no registry.
run() {
    local command=${2//10.0.0./10.77.0.}
    lab exec "$1" env -C "$files" no_proxy='*' timeout 120 bash -e -o pipefail -c "${command//stack deploy/stack deploy --resolve-image never}"
}
watch() { lab exec client /usr/bin/python3 "$here/https/watch.py" "$@"; }
is_updated() { ctl service inspect --format '{{.UpdateStatus.State}}' "$1" | grep -x completed; }
prepare() {
    case $1 in
    copy-traefik)
        grep -e '- --providers' "$here/../../docs/how-to/from-traefik.md" |
            sed -e '/published: 80,/d; s/published: 443/published: 10443/; /--providers.swarm.exposed/r /dev/stdin' \
                "$files/traefik.yml" >"$files/traefik-aside.yml"
        ;;
    updated) for name in shop_web shop_api tools_admin tools_console; do eventually 60 "$name is updated" is_updated $name || return; done ;;
    served-by) eventually 30 "$2 serves every site" watch once "$2" ;;
    *) false ;;
    esac
}

# service NAME RULE REPLICAS LABEL...: prints a service behind Traefik. Each label lacks its "traefik.http.".
service() {
    cat <<EOF
  $1:
    image: busybox
    command: /usr/bin/python3 /app/server.py
    volumes: [/usr:/usr:ro, $here/https:/app:ro, $files/task.pem:/task.pem:ro]
    environment: {$([ "$1" != console ] || echo TLS: /task.pem)}
    networks: [proxy]
    deploy:
      replicas: $3
      update_config: {order: start-first, monitor: 1s}
      labels:
        - traefik.enable=true
EOF
    printf "        - 'traefik.http.%s'\n" "routers.$1.rule=$2" "services.$1.loadbalancer.server.port=8000" "${@:4}"
}
stack() { printf '%s\n' 'version: "3.8"' 'networks: {proxy: {external: true}}' services:; }

check "two hosts" lab up -m 1 -w 1 --acme || finish
for name in shop www admin console; do lab acme dns "$name.example.com" m1; done
lab exec client ip address add 10.77.0.202/24 dev eth0
self_signed task "$files/task"
cat "$files"/task.{key,crt} >"$files/task.pem"
hash=$(openssl passwd -apr1 change-me)

# shellcheck disable=SC2016 # Traefik's rules have backticks
{
    stack
    service web 'Host(`shop.example.com`) || Host(`www.example.com`)' 2 routers.web.middlewares=www,hsts routers.web.priority=1 \
        services.web.loadbalancer.sticky.cookie=true middlewares.hsts.headers.stsSeconds=31536000 \
        'middlewares.www.redirectregex.regex=^https://www.example.com/' middlewares.www.redirectregex.replacement=https://shop.example.com/
    service api 'Host(`shop.example.com`) && PathPrefix(`/api`)' 1 routers.api.middlewares=strip middlewares.strip.stripprefix.prefixes=/api
} >"$files/shop.yml"
# shellcheck disable=SC2016
{
    stack
    service admin 'Host(`admin.example.com`)' 1 routers.admin.middlewares=users \
        "middlewares.users.basicauth.users=admin:${hash//\$/\$\$}" middlewares.users.basicauth.removeheader=true
    service console 'Host(`console.example.com`)' 1 routers.console.middlewares=office \
        middlewares.office.ipallowlist.sourcerange=10.77.0.200 services.console.loadbalancer.server.scheme=https
} >"$files/tools.yml"
cat >"$files/traefik.yml" <<EOF
$(stack)
  traefik:
    image: busybox
    command:
      - /traefik
      - --global.checkNewVersion=false
      - --global.sendAnonymousUsage=false
      - --providers.swarm.exposedByDefault=false
      - --serversTransport.insecureSkipVerify=true
      - --entrypoints.web.address=:80
      - --entrypoints.web.http.redirections.entrypoint.to=secure
      - --entrypoints.secure.address=:443
      - --entrypoints.secure.asDefault=true
      - --entrypoints.secure.http.tls.certresolver=lab
      - --certificatesresolvers.lab.acme.caserver=https://10.77.0.251:14000/dir
      - --certificatesresolvers.lab.acme.storage=/data/acme.json
      - --certificatesresolvers.lab.acme.httpchallenge.entrypoint=web
    ports:
      - {mode: host, published: 80, target: 80}
      - {mode: host, published: 443, target: 443}
    networks: [proxy]
    volumes:
      - $clients/traefik/bin/traefik:/traefik:ro
      - /etc/ssl/certs/ca-certificates.crt:/etc/ssl/certs/ca-certificates.crt:ro
      - /var/run/docker.sock:/var/run/docker.sock
      - data:/data
    deploy: {placement: {constraints: [node.hostname==m1]}}
volumes: {data: {}}
EOF
deploy_former() { run m1 "for s in shop tools traefik; do ctl stack deploy --detach=false -c \$s.yml \$s; done"; }

check "Docker's API starts" start_api m1
check "Traefik's network" ctl network create -d overlay proxy
check "Traefik and two stacks start" deploy_former || finish
prepare served-by traefik || { ctl service logs traefik_traefik; finish; }

watch until "$files/end" >"$files/gaps" 2>&1 &
watcher=$!
eventually 10 "a client asks every site" grep -q watching "$files/gaps"
follow how-to/from-traefik.md || finish
eventually 30 "Traefik has ended" engines_run traefik_traefik 0
prepare served-by skep
touch "$files/end"
wait $watcher
report $? "no guard was ever open"
sed '1d; s/^/          /' "$files/gaps"

check "the former files are deployed again" deploy_former
prepare served-by traefik
finish
