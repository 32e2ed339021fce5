#!/bin/bash
# Docker's client runs signed tags by their digest and refuses unsigned ones, ctl never goes on unverified, and a host's
# image policy holds for tasks and for calls to its engine. Debian's Notary runs beside the lab's registry.
# lab: own
# seconds: 400
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/unpack.sh"
work=$(mktemp -d -p /var/tmp)
trap 'lab down 2>/dev/null; rm -rf "$work"' EXIT
registry=10.77.0.250:5000 notary=10.77.0.250:4443
app=$registry/team/app

trusting() {
    lab exec m1 env DOCKER_CONTENT_TRUST=1 DOCKER_CONTENT_TRUST_SERVER=https://$notary DOCKER_CONFIG=/run/trust/config \
        DOCKER_CONTENT_TRUST_{ROOT,REPOSITORY}_PASSPHRASE=only-for-this-test "$@"
}
verifying() { trusting docker -H unix:///run/trust/api.sock "$@"; }
put() { lab exec m1 sh -c "mkdir -p ${1%/*} && cat >$1"; }
stack_of() { printf 'services:\n  app:\n    image: %s\n    command: sleep 600\n    stop_grace_period: 0s\n' "$1" | put /run/trust/stack.yml; }
image_of() { ctl service inspect "$1" --format '{{.Spec.TaskTemplate.ContainerSpec.Image}}'; }
shows() { ctl service ps --no-trunc --format '{{.Node}} {{.CurrentState}} {{.Error}}' "$1" | grep -E -- "$2"; }
# push_other TAG: pushes different content without signing it, and prints its digest.
push_other() {
    local container
    container=$(lab docker m1 create busybox:latest true) && lab docker m1 commit -m "$1" "$container" "$app:$1" >/dev/null &&
        lab docker m1 push "$app:$1" | grep -o 'sha256:[0-9a-f]*'
}

check "Notary is unpacked" unpack_package notary "$work" || finish
check "a cluster with a registry" lab up -m 1 -w 1 --registry || finish
check "a certificate for Notary" openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=notary \
    -addext "subjectAltName=IP:${notary%:*}" -keyout "$work/key.pem" -out "$work/cert.pem"
cat >"$work/server.json" <<JSON
{ "server": { "http_addr": "$notary", "tls_key_file": "key.pem", "tls_cert_file": "cert.pem" },
  "trust_service": { "type": "local" }, "storage": { "backend": "memory" } }
JSON
tar -C "$work" -c server.json key.pem cert.pem -C usr/bin notary-server | lab exec registry sh -c 'mkdir /tmp/notary && tar -C /tmp/notary -x'
lab exec registry sh -c 'setsid /tmp/notary/notary-server -config /tmp/notary/server.json >/tmp/notary/log 2>&1 </dev/null &'
put "/run/trust/config/tls/$notary/ca.crt" <"$work/cert.pem"
lab exec m1 sh -c 'setsid ctl api --listen unix:///run/trust/api.sock >/dev/null 2>&1 </dev/null &'
eventually 10 "Notary answers" lab exec m1 curl -fsS --cacert "/run/trust/config/tls/$notary/ca.crt" https://$notary/v2/ ||
    { lab exec registry cat /tmp/notary/log; finish; }
eventually 10 "Skep's endpoint answers" verifying service ls

echo "Docker's client"
lab docker m1 tag busybox:latest $app:signed
says "a tag is pushed and signed" 'Successfully signed' trusting docker push $app:signed
signed=$(trusting docker pull $app:signed | sed -n 's/^Digest: //p')
says "docker pull prints the signed digest" '^sha256:[0-9a-f]{64}$' echo "$signed"
moved=$(push_other signed)
says_not "somebody moves the tag without signing it" "^($signed)?\$" echo "$moved"
unsigned=$(push_other unsigned)
check "a service of the signed tag" verifying service create -d --name signed --constraint node.hostname==w1 $app:signed sleep 600
says "has the signed digest, not the registry's" "@$signed\$" image_of signed
eventually 30 "and runs" shows signed '^w1 Running'
says "by that digest" "@$signed\$" lab docker w1 inspect -f '{{.Config.Image}}' "$(lab docker w1 ps -qf name=signed)"
refuses "an unsigned tag is refused" 'No valid trust data' verifying service create -d --name unsigned $app:unsigned sleep 600
refuses "also in an update" 'No valid trust data' verifying service update -d --image $app:unsigned signed
same "and nothing has changed" "signed $signed" "$(ctl service ls --format '{{.Name}}') $(image_of signed | cut -d @ -f 2)"

echo "docker stack deploy does not verify, as docs/reference/images.md warns"
stack_of $app:unsigned
check "it deploys an unsigned tag" verifying stack deploy -c /run/trust/stack.yml plain
says "with the registry's digest" "@$unsigned\$" image_of plain_app
stack_of $app:signed
check "it deploys a moved tag" verifying stack deploy -c /run/trust/stack.yml plain
says "with the content that nobody signed" "@$moved\$" image_of plain_app
stack_of "$app:signed@$signed"
check "it deploys the digest that docker pull has verified" verifying stack deploy -c /run/trust/stack.yml plain
says "and keeps it" "@$signed\$" image_of plain_app
ctl stack rm plain >/dev/null

echo "ctl"
stack_of $app:signed
ctl service inspect signed | jq --arg image $app:signed '.[0].Spec.Name = "copy" | .[0].Spec.TaskTemplate.ContainerSpec.Image = $image' |
    put /run/trust/import.json
compose="compose -p shop -f /run/trust/stack.yml"
for command in "service create -d $app:signed" "service create -d --no-resolve-image $app:signed" "service update -d --image $app:signed signed" \
    "stack deploy -c /run/trust/stack.yml shop" "$compose up -d" "$compose run -d app" "$compose pull" "run $app:signed true" \
    "import /run/trust/import.json"; do
    # shellcheck disable=SC2086
    refuses "ctl $command" "DOCKER_CONTENT_TRUST is set.*docker pull.*Docker API" trusting ctl $command
done
same "nothing was created" "signed" "$(ctl service ls --format '{{.Name}}')$(ctl network ls --format '{{.Name}}' | grep shop)"
stack_of "$app:signed@$signed"
check "a stack with a digest passes" trusting ctl stack deploy -c /run/trust/stack.yml shop
check "so does a container" trusting ctl run "$app@$signed" true
check "and a change that names no image" trusting ctl service update -d --label-add a=b signed
ctl stack rm shop >/dev/null

echo "a host's policy"
configure_w1() { lab stop w1 agentd && printf '%s\n' "$@" | lab exec w1 tee /etc/skep/agentd.conf && lab start w1 agentd; }
create() { ctl service create -d --no-resolve-image --name "$@" sleep 600 >/dev/null; }
has_policy() { ctl node inspect w1 | grep RequireDigest; }
lab exec w1 sh -c 'setsid ctl api --listen unix:///run/policy.sock >/dev/null 2>&1 </dev/null &'
on_w1() { lab exec w1 docker -H unix:///run/policy.sock "$@"; }
refuses "a wrong entry stops agentd" 'allow-registry: write HOST' lab exec w1 agentd --allow-registry https://$registry
check "w1 gets a policy" configure_w1 'require-digest true' "allow-registry $registry/team"
eventually 30 "and reports it" has_policy
create tag --constraint node.hostname==w1 $app:signed
create foreign --constraint node.hostname==w1 "busybox@$signed"
create fine --constraint node.hostname==w1 "$app@$unsigned"
create anywhere --replicas 2 busybox
eventually 30 "a tag waits and says why" shows tag 'Pending.*not allowed on 1 node.*require-digest'
eventually 30 "so does another registry" shows foreign 'Pending.*allow-registry.*docker.io/library/busybox'
eventually 30 "an accepted image runs" shows fine '^w1 Running'
eventually 30 "other tasks run" engines_run anywhere 2
same "and avoid the host" m1 "$(ctl service ps --format '{{.Node}}' anywhere | sort -u)"
refuses "a container of a tag is refused" 'does not accept.*require-digest' ctl run --node w1 $app:signed true
refuses "and one of another registry" 'does not accept.*allow-registry' on_w1 run --rm busybox true
refuses "a pull of a tag is refused" 'does not accept.*require-digest' on_w1 pull $app:signed
check "a pull by digest passes" on_w1 pull "$app@$moved"
check "and so does its container" ctl run --node w1 "$app@$moved" true
check "the policy is removed" configure_w1 ''
eventually 60 "and the waiting task starts" shows tag '^w1 Running'
finish
