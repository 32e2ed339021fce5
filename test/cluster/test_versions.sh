#!/bin/bash
# New versions of secrets and configs reach real containers: by ctl, by stack files, and by Docker's client.
# lab: -m 1 -w 1
# seconds: 75
. "$(dirname "$0")/lib/test.sh"

dir=/run/versions
put() { lab exec m1 sh -c "mkdir -p $dir && cat >$dir/$1"; }
skep() { lab exec m1 timeout 120 ctl "$@"; }
client() { lab exec m1 timeout 120 docker -H unix:///run/skep/docker.sock "$@"; }
rotate() { skep secret update "${@:2}" key - <<<"$1"; }
versions() { ctl "$1" versions --format '{{.Version}} {{.State}} {{.Users}}' "$2" | xargs -d '\n' printf '[%s]'; }
# The containers end when their secret is "bad".
program='! grep -q bad /run/secrets/key && exec sleep 3600'
create() {
    ctl service create -d -q --no-resolve-image --name "$1" --secret "$2" --stop-grace-period 10ms --stop-signal KILL \
        --update-monitor 3s --rollback-monitor 1s --restart-delay 1s "${@:3}" busybox:latest sh -c "$program"
}
has() { [ "$(skep exec "$1.1" cat "${3:-/run/secrets/key}" </dev/null)" = "$2" ]; }
updated() { [ "$(ctl service inspect -f '{{.UpdateStatus.State}}' "$1")" = completed ]; }
start_api m1

# ---- ctl secret update -------------------------------------------------------------------------------
put key <<<one
check "a secret" skep secret create --label team=shop key $dir/key
check "a service that follows it" create web key
check "and one that is pinned" create old key@1
eventually 60 "the first runs" has web one || finish
eventually 60 "the second has the file under the plain name" has old one
same "equal content changes nothing" "key@1 (unchanged)" "$(rotate one)"
same "also from a file" "key@1 (unchanged)" "$(skep secret update key $dir/key)"
says "an update says who stays" "old stays at version 1, to which it is pinned" rotate two
check "the task has the new version when the command returns" has web two
says "the history names the versions" 'secret key: version 1 -> 2' ctl service history web
check "the pinned service has the old one" has old one
same "both are listed" "[1 kept old (pinned)][2 current web]" "$(versions secret key)"
same "ls shows one secret, with its labels" "key team=shop" "$(ctl secret ls -f name=key --format '{{.Name}} {{.Labels}}')"
same "Docker's client sees the service with the new ID" "$(client secret inspect -f '{{.ID}}' key)" \
    "$(client service inspect -f '{{(index .Spec.TaskTemplate.ContainerSpec.Secrets 0).SecretID}}' web)"
check "an update by Docker's client" client service update -d --label-add a=b old
refuses "keeps the pin, so that the version cannot be destroyed" "key@1.*--secret-add.*: old" ctl secret rm key@1

put pinned.yml <<<'{version: "3.8", secrets: {key: {external: true, name: key@1}},
    services: {a: {image: "busybox:latest", secrets: [key], deploy: {replicas: 0}}}}'
check "a stack file pins a version" skep stack deploy --resolve-image never -c $dir/pinned.yml p1
check "with Docker's client too" client stack deploy -d --resolve-image never -c $dir/pinned.yml p2
says "both have it" '1 kept .*(p1_a \(pinned\).*p2_a|p2_a \(pinned\).*p1_a)' versions secret key
check "these stacks go" ctl stack rm p1 p2

# A busy engine may report an exit some seconds late. The rollback to revision 1 brings the short period back.
check "a long monitor period" ctl service update -d --update-monitor 15s web
refuses "a failed update" "version 3 failed in service web; version 2 is the current one again" rotate bad
eventually 60 "puts the old version back" has web two
says "the failure is on its version's line" '\[2 current web\]\[3 kept \(failed in service web\)' versions secret key
says "a rollback warns of an old version" "returns to key@1" lab exec m1 sh -c 'ctl service rollback --dry-run --to 1 web 2>&1'
check "--secret-rm takes the plain name" ctl service update -d --secret-rm key old
eventually 30 "a leaked version is destroyed once its slot has moved on" ctl secret rm key@1
refuses "a rollback to it is refused" "key@1 was destroyed" ctl service rollback old
check "unless it keeps the secrets" ctl service rollback -d --to 1 --keep-secrets web
create broken key --constraint node.hostname==none >/dev/null
eventually 60 "a service finds no node" lab exec m1 sh -c 'ctl service ps broken | grep "no suitable"'
check "another gets canaries" skep service update -q --replicas 2 --update-canary 1 web
told=$(rotate four 2>&1)
says "an update names what failed before" "broken was failing before" echo "$told"
says "and ends with the canaries" "ctl service promote web" tail -n 1 <<<"$told"
check "the services go" ctl service rm web old broken
check "and all versions with the name" ctl secret rm key
refuses "none is left" "no such secret" ctl secret inspect key@2

# ---- stacks ------------------------------------------------------------------------------------------
put stack.yml <<'YAML'
version: "3.8"
services:
  web:
    image: busybox:latest
    command: sleep 3600
    stop_signal: KILL
    deploy: {update_config: {monitor: 1s}}
    secrets: [key]
    configs: [site]
secrets: {key: {file: ./key}}
configs: {site: {file: ./site}}
YAML
deploy() { "$1" stack deploy --resolve-image never -c $dir/stack.yml "${@:2}" vs; }
put key <<<one
put site <<<blue
check "Docker's client deploys a stack" deploy client -d
put key <<<two
put site <<<red
check "and changed files" deploy client -d
eventually 60 "the task gets the secret" has vs_web two
check "and the config" has vs_web red /site
same "the API shows the new ID" "$(client secret inspect -f '{{.ID}}' vs_key)" \
    "$(client service inspect -f '{{(index .Spec.TaskTemplate.ContainerSpec.Secrets 0).SecretID}}' vs_web)"
eventually 60 "the update completes, so that a rollback can return to it" updated vs_web
put site <<<green
says "a dry run names the changed file" "config vs_site" deploy skep --dry-run
says "and its next version" "config vs_site: .*version[= ]2 -> .*3" deploy skep --dry-run
says_not "and stores nothing" '\[3' versions config vs_site
says "ctl deploys it" 'Updating config vs_site \(version 3\)' deploy skep --detach=false
check "the task has it" has vs_web green /site
check "a rollback" skep service rollback -q vs_web
check "brings the old content back" has vs_web red /site
same "an older config can be read" red "$(ctl config inspect --pretty vs_site@2 | sed -n '/^Data:/{n;p}')"
check "Docker's client removes the stack" client stack rm vs
prints_nothing "no version is left" eval 'ctl secret ls -q -f name=vs_key@1 && ctl config ls -q -f name=vs_site@2 -f name=vs_site'

# ---- a project whose secret changes ------------------------------------------------------------------
put compose.yaml <<'YAML'
name: vp
services:
  web: {image: "busybox:latest", command: sleep 3600, stop_signal: KILL, network_mode: none, secrets: [key]}
secrets: {key: {file: ./key}}
YAML
up() { skep compose -f $dir/compose.yaml up -d --pull never; }
check "up" up
put key <<<three
says "a change is a version" 'Updating secret vp_key \(version 2\)' up
check "which the task has" has vp_web three
check "down" skep compose -f $dir/compose.yaml down
lab exec m1 rm -r $dir
finish
