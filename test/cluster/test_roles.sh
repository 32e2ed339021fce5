#!/bin/bash
# A deployer's credential deploys its own project through ctl, Docker's client and the page, and does nothing else.
# lab: -m 3 -w 1
# seconds: 120
# gate: users and roles
. "$(dirname "$0")/lib/test.sh"
dir=$(mktemp -d -p /tmp)
trap 'rm -rf "$dir"' EXIT
manager=$(host_address m1) laptop=$(host_address client)
follower=$(followers | tail -n 1)
follower_address=$(host_address "$follower")
# The credential names all managers. This one leads only to the follower.
credential() {
    printf SKEPUSER-1-
    cut -d- -f3- "$dir/ci/credential" | basenc -d --base64url | sed "1s/^[^;]*/$follower_address:2377/" | basenc -w0 --base64url
}
in_ci() { lab exec client env -C "$dir/blog" SKEP_CREDENTIAL="$(credential)" "$@"; }
ci() { in_ci timeout 120 ctl "$@"; }
ctl_as() { lab exec client ctl --identity "$dir/$1" --host "$manager" "${@:2}"; }
docker_as() { lab exec client env DOCKER_CERT_PATH="$dir/$1" timeout 120 docker --tlsverify -H "tcp://$manager:2376" "${@:2}"; }
docker_as_root() { lab exec m1 docker -H "unix://$dir/api.sock" "$@"; }
audit() { ctl audit --user ci --format '{{.Source}} {{.Action}} {{.Object}} {{.Result}}'; }
recorded() { audit | tee /dev/stderr | grep -cE "^${laptop}[:0-9]* $1"; }
grep_audit() { ctl audit --stack "$1" | grep "$2"; }
runs() { ci compose exec -T web cat /version | grep -x "$1"; }
# shellcheck disable=SC2016 # the inner shell expands it
WITH_PID='echo $$ >"$0"; exec "$@"'
DENIED='role deployer|deployer may|not granted'

mkdir "$dir/blog"
printf 'FROM busybox\nCOPY version /\n' >"$dir/blog/Dockerfile"
cat >"$dir/blog/compose.yaml" <<'EOF'
services:
  web:
    build: .
    command: sh -c 'echo started $$(cat /version); exec sleep 600'
    stop_signal: KILL
    deploy: {update_config: {monitor: 1s}, rollback_config: {monitor: 1s}}
EOF
check "another stack's service" create bank_db 1 --label com.docker.stack.namespace=bank
lab exec m1 sh -c "$WITH_PID" "$dir/api.pid" ctl api --listen tcp://0.0.0.0:2376 --listen "unix://$dir/api.sock" &>"$dir/api.log" &
eventually 30 "Docker's API answers" api_answers m1 "$dir/api.sock"
check "a deployer" ctl user create -o "$dir/ci" --role deployer --stack blog --expires 24h ci
check "a viewer" ctl user create -o "$dir/vic" --role viewer vic
check "an admin" ctl user create -o "$dir/ada" ada
refuses "an admin takes no grants" "need --role deployer" ctl user create -o "$dir/no" --role admin --stack blog no
refuses "an empty variable does not give the host's rights" "is empty" lab exec m1 env SKEP_CREDENTIAL= ctl node ls
says "ctl takes an admin's folder" SWMTKN ctl_as ada swarm join-token -q worker
says "and a viewer's" bank_db ctl_as vic service ls
refuses "who changes nothing" "role viewer" ctl_as vic service rm bank_db

echo "a script with one variable"
echo one >"$dir/blog/version"
# The leader must send its log entries again, while its answers to forwarded calls arrive at once.
check "the follower lags" lab exec "$follower" nft "add table ip lag;
    add chain ip lag input { type filter hook input priority 0; };
    add rule ip lag input ip saddr $(host_address "$(leader)") tcp dport 2377 meta length > 400 numgen inc mod 3 != 2 drop"
check "builds and deploys" ci compose up -d --build
echo two >"$dir/blog/version"
check "updates" ci compose up -d --build
check "runs a command" runs two
check "the follower stops lagging" lab exec "$follower" nft delete table ip lag
says "reads logs" "started two" ci compose logs web
printf '#!/bin/sh\necho "ssh got ${SKEP_CREDENTIAL-nothing}" | cut -c -15 >&2\n' >"$dir/ssh" && chmod +x "$dir/ssh"
refuses "passes the variable to no other program" "ssh got nothing" in_ci sh -c "PATH=$dir:\$PATH ctl -H ssh://m1 node ls"
check "rolls back" ci stack rollback blog
eventually 20 "to the first build" runs one
same "sees only its own services" blog_web "$(ci service ls --format '{{.Name}}')"
for command in "service rm bank_db" "service logs bank_db" "exec bank_db.1 true"; do
    read -ra words <<<"$command"
    refuses "not: $command" "not found|no such" ci "${words[@]}"
done
for command in "compose -p bank up -d" "node update --label-add a=b w1" "token create" "user update --stack bank ci" \
    "user create -o $dir/no no" audit "service update -d --cap-add NET_ADMIN blog_web" \
    "service update -d --publish-add 8099:80 blog_web"; do
    read -ra words <<<"$command"
    refuses "not: $command" "$DENIED" ci "${words[@]}"
done
refuses "makes no host leave" "only on that host" ci swarm leave
refuses "gets no join token" "admin" ci swarm join-token worker
check "an admin grants the port" ctl user update --port 8099 ci
says "and the stack stays" "^ci deployer blog 8099$" ctl user ls --format '{{.Name}} {{.Role}} {{.Stacks}} {{.Ports}}'
check "the same credential may now publish it" ci service update --dry-run --publish-add 8099:80 blog_web

echo "Docker's client"
eventually 10 "takes an admin's folder" docker_as ada node ls
says "root fills the cache and the pool of connections" bank_db docker_as_root service ls
same "the deployer sees only its own services" blog_web "$(docker_as ci service ls --format '{{.Name}}')"
says "and root still sees all" bank_db docker_as_root service ls
says "the deployer runs a command" one docker_as ci exec blog_web.1 cat /version
check "and creates a network" docker_as ci network create -d overlay --label com.docker.stack.namespace=blog blog_more
refuses "but enters no other task" "no such" docker_as ci exec bank_db.1 true
refuses "starts no container" "$DENIED" docker_as ci run --rm busybox true
refuses "and changes no node" "$DENIED" docker_as ci node update --label-add a=b m1
says_not "it gets no join token" SWMTKN docker_as ci swarm join-token -q worker
refuses "the path of a node hides other tasks too" "No such container" lab exec client curl -sS --noproxy '*' --fail-with-body \
    --cacert "$dir/ci/ca.pem" --cert "$dir/ci/cert.pem" --key "$dir/ci/key.pem" "https://$manager:2376/node/m1/containers/bank_db.1/archive"
eventually 5 "and that is recorded for their stack" grep_audit bank "cp from .*refused"
lab exec m1 sh -c "$WITH_PID" "$dir/far.pid" ctl --host "$manager" api --listen tcp://0.0.0.0:2380 &>"$dir/far.log" &
eventually 10 "a server that reaches its manager by TLS carries an exec" lab exec client env DOCKER_CERT_PATH="$dir/ada" \
    timeout 20 docker --tlsverify -H "tcp://$manager:2380" exec bank_db.1 true
check "and ends" lab exec m1 kill "$(cat "$dir/far.pid")"

echo "the page"
in_ci sh -c "$WITH_PID" "$dir/page.pid" ctl ui --write --listen 127.0.0.1:8399 >"$dir/address" 2>/dev/null &
eventually 10 "starts with the variable" test -s "$dir/address"
page() { lab exec client curl -sS -H "Authorization: Bearer $(sed 's/.*=//' "$dir/address")" "http://127.0.0.1:8399/api/$1" "${@:2}"; }
page state -N >"$dir/state" 2>&1 &
eventually 10 "shows the deployer's service" grep blog_web "$dir/state"
says_not "and no other" bank cat "$dir/state"
says "plans its restart" '"version"' page changes/plan -d '{"action": "restart", "target": "blog_web"}'
says "but no drain" "$DENIED" page changes/plan -d '{"action": "drain", "target": "w1"}'
check "and ends" lab exec client kill "$(cat "$dir/page.pid")"

echo "the audit log"
for record in "service create blog_web done" "service update blog_web refused" ".*build .*done" "exec blog_web.* done" \
    "network create blog_more done" "node update m1 refused" "service remove bank_db refused" "swarm leave +refused"; do
    eventually 5 "has: $record" recorded "$record"
done
chmod a+x "$dir" && chmod a+rw "$dir/api.sock"
check "an account uses the API's socket" lab exec m1 setpriv --reuid nobody docker -H "unix://$dir/api.sock" network rm blog_more
says "and is named instead of the server's" "nobody@m1 .* network remove" ctl audit --stack blog

echo "removal"
{ ci exec blog_web.1 sh -c 'echo open; sleep 600' || echo ended; } >"$dir/by-ctl" 2>&1 &
{ docker_as ci exec blog_web.1 sh -c 'echo open; sleep 600' || echo ended; } >"$dir/by-docker" 2>&1 &
last_line_is() { tail -n 1 "$dir/by-$1" | grep -x "$2"; }
for client in ctl docker; do eventually 10 "an exec of $client is open" last_line_is "$client" open; done
check "the users are removed" ctl user rm ci vic ada
for client in ctl docker; do eventually 10 "the exec of $client ends" last_line_is "$client" ended; done
refuses "the credential is refused" revoked ci service ls

check "the stacks go" ctl stack rm blog bank
eventually 30 "with their containers" is_clean
check "and images" ctl image prune -af
check "the API ends" lab exec m1 kill "$(cat "$dir/api.pid")"
finish
