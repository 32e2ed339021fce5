#!/bin/bash
# A deployer renews its own names, and commands at the limits of a role say what is true.
# lab: own
# seconds: 50
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/https.sh"
dir=$(mktemp -d -p /tmp)
trap 'rm -rf "$dir"; lab down' EXIT
as() { lab exec client env -C "$dir" SKEP_CREDENTIAL="$(cat "$dir/$1/credential")" timeout 120 ctl "${@:2}" 2>&1; }
admin() { lab exec m1 env -C "$dir" ctl "$@" 2>&1; }
refusals() { ctl audit --user "$1" --format '{{.Result}} {{.Action}} {{.Object}}' | sed -n 's/^refused //p'; }
route() { ctl service create --detach --no-resolve-image --name "$1_web" --label "com.docker.stack.namespace=$1" --replicas 0 --https "$1.test:80" busybox; }

check "a manager and a certificate authority" lab up -m 1 -w 0 --acme || finish
lab acme dns shop.test m1
for stack in shop bank; do check "a route of $stack" route $stack; done

echo "users"
says "a short life is given with its time" 'valid until [0-9-]+T' admin user create old --stack shop --expires 1s
check "a deployer" admin user create ci --stack shop --stack b --port 81
refuses "its folder is in the way" "ctl user renew ci" admin user create ci --stack shop
says "fewer grants are named" "lost .* --stack b --port 81" admin user create ci --stack shop -o ci2
refuses "another user's folder" "no credential of user ci" admin user renew ci -o old

echo "renewing a route"
eventually 60 "the route is ready" route_is shop.test ready
says "the deployer renews it" "served with a new key" as ci route renew shop.test
check "a name may end with a dot" admin route renew -d shop.test.
check "it lists images" as ci image ls
prints_nothing "and nothing was refused" refusals ci
says_not "an expired credential is not called missing" "identity" eval 'as old service ls || true'

echo "another stack"
says "stack rm says that nothing was done" "bank is not granted" as ci stack rm bank
says_not "and does not call it empty" "Nothing found" as ci stack rm bank
says "also before a granted stack" "bank is not granted" as ci stack rm bank other shop
says "and each such stack has a record" "^service remove other" refusals ci
says_not "a list does not call it empty" "Nothing found" as ci stack services bank
says "down says so too" "bank is not granted" as ci compose -p bank down
refuses "restart gives the reason" "project bank is not granted" as ci compose -p bank restart
refuses "a deployment is refused for the stack, not for its route" "stack bank is not granted" \
    as ci service create -d --no-resolve-image --name bank_new --label com.docker.stack.namespace=bank --https bank.test:80 busybox
check "a task of that stack" create bank_db 1 --label com.docker.stack.namespace=bank
eventually 30 "runs" engines_run bank_db 1
refuses "a copy from it" "No such container" as ci cp bank_db.1:/etc/hostname x
says "is recorded as a copy" "^cp bank_db.1" refusals ci
refuses "a command in its project" "may not see" as ci compose -p bank exec -T db true
says "is recorded as that" "^compose exec, cp or kill" refusals ci
check "a viewer" admin user create vic --role viewer
printf 'name: bank\nservices: {db: {image: busybox}}\n' >"$dir/compose.yaml"
refuses "deploys nothing" "role viewer" as vic compose up -d
same "and the record has the file's project" "service create bank" "$(refusals vic)"
refuses "a renewal of a user has its own name" "allow 'user renew'" as ci user renew ci
says "also in the log" "^user renew ci" refusals ci

echo "the binding"
printf 'id:aHVzaC1odXNoLWh1c2gtaHVzaC1odXNoLWh1c2g\n' >"$dir/binding"
says_not "none is shown" Binding ctl info
check "it is stored" admin swarm update --acme-eab-file binding
says "and shown as such" "ACME Account Binding: stored" ctl info

echo "a restore"
check "a backup" admin cluster backup backup
says "warns of users" "ctl user ls" lab exec m1 managerd restore "$dir/backup" --state-dir "$dir/state" --advertise 10.77.0.11:2377

echo "another CA"
check "the root CA is replaced" ctl swarm ca --rotate
eventually 30 "a former credential says what to do" fails_with "new CA, ask an admin" as ci service ls
finish
