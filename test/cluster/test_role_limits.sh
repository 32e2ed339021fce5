#!/bin/bash
# Renewals keep a user's rights, and a viewer or deployer learns where its role ends, as does the audit log.
# lab: -m 1 -w 1
# seconds: 60
. "$(dirname "$0")/lib/test.sh"
dir=$(mktemp -d -p /tmp)
trap 'rm -rf "$dir"' EXIT
as() { lab exec client env -C "$dir" SKEP_CREDENTIAL="$(cat "$dir/$1/credential")" timeout 120 ctl "${@:2}"; }
admin() { lab exec m1 env -C "$dir" ctl "$@"; }
with_notes() { "$@" 2>&1; }
refusals() { ctl audit --user "$1" --format '{{.Result}} {{.Action}} {{.Object}} {{.Stack}} {{.Count}}' | sed -n 's/^refused //p' | tr -s ' '; }
is_expired() { ctl user ls | grep "^$1 .*(expired)"; }

echo "creating and renewing"
check "a deployer that expires" admin user create ci --stack shop --expires 2s
check "a viewer" admin user create vic --role viewer
check "an admin" admin user create ada
refuses "a viewer is not made an admin" "another role" admin user create -o no vic
refuses "nor an admin a viewer" "another role" admin user create -o no --role viewer ada
check "the same command works again" admin user create -o vic2 vic --role viewer
eventually 20 "the expired user is listed" is_expired ci
says "scripts get a plain date" '^ci [0-9-]+ expired$' ctl user ls --format '{{.Name}} {{.ExpiresAt}} {{.Status}}'
refuses "its credential names the remedy" "user renew" as ci service ls
refuses "it is not made an admin" "another role" admin user create -o no ci
check "it is renewed in its folder" admin user renew ci
check "and works" as ci service ls
says "the log has its rights" "user renew .*--role deployer --stack shop" ctl audit
check "a renewal that revokes" admin user renew --revoke vic
refuses "ends the former credential" revoked as vic2 service ls

echo "external objects"
check "a network" ctl network create -d overlay common
check "a secret" admin secret create key "$dir/ci/ca.pem"
check "a config" admin config create conf "$dir/ci/ca.pem"
check "a volume that another stack mounts" create bank_db 1 --label com.docker.stack.namespace=bank --mount src=media,dst=/m
eventually 30 "and has made" ctl volume inspect media
cat >"$dir/compose.yaml" <<'EOF'
services:
  web:
    image: busybox
    command: sleep 600
    stop_signal: KILL
    networks: [common]
    secrets: [key]
    configs: [conf]
    volumes: ["media:/m:ro"]
networks: {common: {external: true}}
secrets: {key: {external: true}}
configs: {conf: {external: true}}
volumes: {media: {external: true}}
EOF
refuses "are not called absent" "may not see" as ci compose -p shop up -d
same "and the attempt is recorded" "service create config/conf shop 1" "$(refusals ci)"
check "an admin attaches them" admin compose -p shop up -d --pull never
check "the deployer deploys them unchanged" as ci compose -p shop up -d --pull never
sed -i 's/^  web:$/&\n    deploy: {labels: {io.skep.shared-objects: "true"}}/' "$dir/compose.yaml"
check "a third deployer" admin user create eve --stack shop
refuses "cannot share the other stack's volume by itself" "label io.skep.shared-objects=true" as eve compose -p shop up -d --pull never
check "the admin shares it" admin compose -p shop up -d --pull never
sed -i s/600/601/ "$dir/compose.yaml"
check "the deployer updates the project" as ci compose -p shop up -d --pull never
says "which has changed" 601 ctl service inspect --pretty shop_web
says_not "it cannot read the config" CERTIFICATE as ci config inspect --pretty conf
eventually 30 "why finds no fault" as ci service why shop_web
check "the project goes" as ci compose -p shop down
check "an admin deploys it as a stack" admin stack deploy -d --resolve-image never -c compose.yaml shop
sed -i s/601/602/ "$dir/compose.yaml"
check "the deployer updates the stack" as ci stack deploy -d --resolve-image never -c compose.yaml shop
same "with no further refusal" "service create config/conf shop 1" "$(refusals ci)"

echo "missing grants"
check "another deployer" admin user create dev --stack other
mkdir "$dir/a b"
cat >"$dir/blog.yaml" <<EOF
services:
  a: {image: busybox, command: sleep 600, stop_signal: KILL, ports: ["8081:80", "8082:80/udp"]}
  b: {image: busybox, command: sleep 600, stop_signal: KILL, ports: ["8083:80"], volumes: ["$dir/a b:/data"]}
EOF
deploy() { as dev stack deploy --resolve-image never -c blog.yaml "$@" blog; }
refuses "a dry run names them" "ctl user update dev --add --stack blog --port 8081" deploy --dry-run
prints_nothing "and has no record" refusals dev
advice=$(deploy -d 2>&1 | grep '^  ctl user update')
same "a deployment has one" "network create blog_default blog 1" "$(refusals dev)"
check "the admin pastes the command" lab exec m1 sh -c "$advice"
check "which is enough" deploy -d
says "and keeps the former grants" "^dev other,blog$" ctl user ls --format '{{.Name}} {{.Stacks}}'
refuses "a single service names all too" "add --port 8084 --port 8085" as dev service update -d --publish-add 8084:1 --publish-add 8085:2 blog_a

echo "what is hidden"
refuses "a hidden service" "may not see" as dev service scale bank_db=0
refuses "reads like an absent one" "may not see" as dev service scale bank_no=0
as dev stack rm bank
refuses "a rollback of another stack" "may not see" as dev stack rollback bank
same "each attempt on the other stack has a record" $'service update bank_db bank 1\nservice remove bank bank 1\nstack rollback stack/bank bank 1' "$(refusals dev | grep bank)"
# shellcheck disable=SC2016,SC2034 # eval expands the words
for command in "service ls" "stack ps bank" "compose -p bank ps" "node ps m1" "task ls" status "exec bank_db.1 true"; do
    read -ra words <<<"$command"
    says "the deployer's $command" "may not see" eval 'as dev "${words[@]}" 2>&1 || true'
done
says_not "the notice is not on standard output" "may not see" eval 'as dev service ls 2>/dev/null'
for list in notify token user; do says "the viewer's $list ls" "may not see" with_notes as vic $list ls; done
says_not "nothing is said of backups" "makes no backups" eval 'as vic status || true'
refuses "a viewer deploys nothing" "role viewer" as vic stack deploy -c blog.yaml blog
refuses "and gets no token" admins as vic swarm join-token worker

echo "the viewer's page"
# shellcheck disable=SC2016 # the inner shell expands it
lab exec client env SKEP_CREDENTIAL="$(cat "$dir/vic/credential")" sh -c 'echo $$ >"$0"; exec ctl ui --listen 127.0.0.1:8399' "$dir/pid" >"$dir/address" 2>/dev/null &
eventually 10 "starts" test -s "$dir/address"
page() { lab exec client curl -sS --noproxy '*' -H "Authorization: Bearer $(sed 's/.*=//' "$dir/address")" "http://127.0.0.1:8399/api/$1" "${@:2}"; }
has_usage() { page "usage?tasks=$(ctl service ps -q bank_db | head -n 1)" | grep '"samples":\[\['; }
eventually 20 "shows usage" has_usage
says "knows the role" '"NoBackups":false,.*"Role":"viewer"' page problems
says "leaves the network check to admins" "only admins" page networks/check -d '{}'
check "and ends" lab exec client kill "$(cat "$dir/pid")"
same "only the revoked credential and the viewer's commands are recorded" $'list 1\nservice create blog blog 1\nswarm join-token 1' "$(refusals vic)"

check "the stacks go" ctl stack rm shop blog bank

echo "after a rotation"
check "the root CA is replaced" ctl swarm ca --rotate --detach
advice=$(admin user renew ci 2>&1 | grep '^  ctl user create')
check "the admin pastes the advice of a renewal" lab exec m1 sh -c "$advice -o $dir/ci2"
says "which keeps the rights" "^ci deployer shop$" ctl user ls --format '{{.Name}} {{.Role}} {{.Stacks}}'
refuses "advice for an unknown name has a role" "create --role" admin user renew nobody
finish
