#!/bin/bash
# `ctl image outdated` and its notice find newer images with few requests, and the printed commands deploy them.
# lab: -m 2 -w 0 --registry
# seconds: 240
. "$(dirname "$0")/lib/test.sh"
open=10.77.0.250:5000 closed=10.77.0.250:5001 arch=$(dpkg --print-architecture)

on_m1() { lab exec m1 sh -c "cd /run/shop && $*"; }
# push VERSION IMAGE: pushes an image whose file /version says so. The engine forgets it again.
push() {
    on_m1 "id=\$(docker create busybox true) && echo $1 >version && docker cp version \$id:/ && docker commit \$id $2 &&
        docker rm \$id && docker push $2 && docker rmi $2"
}
index() { lab exec m1 /usr/bin/python3 "$here/registry/put_index.py" $open multi 1 "$@"; }
service() { ctl service create --detach --stop-grace-period 0s --constraint node.hostname==m1 --name "$@" sleep 900; }
states() { ctl image outdated --format '{{.Name}}={{.Status}}' "$@" | paste -sd ,; }
field() { ctl image outdated --all --format "{{if eq .Name \"$1\"}}{{.$2}}{{end}}" | grep .; }
requests() { lab logs registry registry | grep -cE "\"$1 /v2/${2:-.*}/manifests/.*\"skep\""; }
counts() { echo "$(requests HEAD) HEAD, $(requests GET) GET"; }
runs() { [ "$(on_m1 "docker exec \$(docker ps -q -f label=com.docker.swarm.service.name=$1) cat /version")" = "$2" ]; }
as() { on_m1 "SKEP_CREDENTIAL=\$(cat /run/$1/credential) ctl ${*:2}"; }
notices() { ctl status --format '{{range .Upcoming}}{{if eq .Code "image-outdated"}}{{.Name}} {{end}}{{end}}'; }
notices_are() { local got && got=$(notices) && [ "$got" = "$1" ]; }
received() { lab exec client grep -E "$1" /run/inbox/json; }

lab exec m1 mkdir /run/shop
lab exec m1 sh -c 'cat >/run/shop/compose.yml' <<YAML
x-skep: {protect: true}
x-base: &base {command: sleep 900, stop_grace_period: 0s, restart: always, deploy: {placement: {constraints: [node.hostname==m1]}}}
services:
  web: {<<: *base, image: "$open/app:1", depends_on: [db]}
  db: {<<: *base, image: "$open/db:latest", volumes: ["data:/data"]}
volumes: {data: {}}
YAML
for protect in true false; do
    lab exec m1 sh -c "cat >/run/shop/$protect.yml" <<YAML
x-skep: {protect: $protect}
services:
  web: {image: "$open/app:1", command: sleep 900, stop_grace_period: 0s, deploy: {placement: {constraints: [node.hostname==m1]}}}
YAML
done
prepare() {
    on_m1 "echo lab | docker login -u lab --password-stdin $closed && ctl registry login --from-docker $closed" &&
        push old $open/app:1 && push old $open/db:latest && push old $closed/secret:1 &&
        push a $open/multi:a && push b $open/multi:b && push c $open/multi:c && index "linux/$arch=a" linux/s390x=b &&
        on_m1 "ctl compose up -d && ctl stack deploy -d -c true.yml safe && ctl stack deploy -d -c false.yml blog" &&
        service plain $open/app:1 && service secret $closed/secret:1 && service multi $open/multi:1 &&
        service pinned "$open/app@$(ctl service inspect plain --format '{{.Spec.TaskTemplate.ContainerSpec.Image}}' | cut -d @ -f 2)" &&
        on_m1 "docker tag busybox own:1 && ctl image push own:1" && service own own:1 &&
        on_m1 "ctl user create ci --role deployer --stack blog -o /run/ci && ctl user create eve --read-only -o /run/eve"
}
check "services of all sorts" prepare || finish
same "Skep asks nothing by itself" "0 HEAD, 0 GET" "$(counts)"
prints_nothing "nothing is outdated" ctl image outdated --format '{{.Name}} {{.Note}}'
same "--all says why" "blog_web=up to date,multi=up to date,own=built,pinned=pinned,plain=up to date,safe_web=up to date,\
secret=up to date,shop_db=up to date,shop_web=up to date" "$(states --all)"
same "four services with one tag cost one request" 1 "$(requests HEAD app)"
same "and no manifest is fetched, while the private registry asks for the login" "5 HEAD, 0 GET" "$(counts)"

move_tags() {
    push new $open/app:1 && push new $open/db:latest && push new $closed/secret:1 && on_m1 "docker logout $closed" &&
        index "linux/$arch=a" linux/s390x=c unknown/unknown=b
}
check "the tags move" move_tags
says "answers from before that are called old" "^A registry was last asked .* ago.*--refresh" on_m1 'ctl image outdated 2>&1'
says_not "but not to a cron job" 'last asked' on_m1 'ctl image outdated 2>&1 >/dev/null'
all="blog_web=outdated,plain=outdated,safe_web=outdated,secret=outdated,shop_db=outdated,shop_web=outdated"
same "another platform's image and an attestation do not count" "$all" "$(states --refresh)"
same "each moved tag costs its old and its new manifest" "10 HEAD, 8 GET" "$(counts)"
says "the table warns of the database's tag" "^shop_db: The tag may have moved to another major" ctl image outdated
says_not "and of no other" "^(shop_web|plain):" ctl image outdated
same "a viewer sees all" 6 "$(as eve image outdated --format '{{.Name}}' | wc -l)"
same "a deployer sees its stack" blog_web "$(as ci image outdated --all --format '{{.Name}}')"
says "a viewer's --refresh is refused" "only an admin may use --refresh" as eve "image outdated --refresh 2>&1 || true"
former=$(leader)
check "the leader steps down" ctl node demote "$former"
has_other_leader() { [ -n "$(leader)" ] && [ "$(leader)" != "$former" ]; }
eventually 60 "another manager leads" has_other_leader
same "it knows the answers" "$all" "$(states)"
# Its manager answers until it learns of its removal, and then refuses commands until it has joined again.
former_is() { ctl node ls --format '{{.Hostname}}:{{.ManagerStatus}}' | grep -qx "$former:$1"; }
eventually 60 "the former one is a worker" former_is ""
eventually 60 "it is promoted" ctl node promote "$former"
eventually 60 "it returns" former_is Reachable
eventually 60 "and answers" lab exec "$former" ctl node ls
same "no command and no leader has asked again" "10 HEAD, 8 GET" "$(counts)"
same "--refresh gives the same list" "$all" "$(states --refresh)"
same "and fetches no manifest" "15 HEAD, 8 GET" "$(counts)"

lab exec client sh -c "mkdir /run/inbox
    setsid /usr/bin/python3 $here/notify/server.py /run/inbox >/dev/null 2>&1 </dev/null &"
eventually 30 "a receiver listens" listens_on client 8080
check "and is added" ctl notify add --after 1s http://10.77.0.200:8080/json/hush
eventually 60 "the cluster is healthy" ctl status
check "without a notice" notices_are ""
check "the notice is switched on" ctl cluster update --image-notice
check "and outlasts another update" ctl cluster update --task-history-limit 4
eventually 30 "status has it" notices_are "blog_web plain safe_web secret shop_db shop_web "
says "and exits with 0" "service plain can get a newer image" ctl status --details
says "a deployer gets its command" "^blog_web ctl image outdated" as ci status --format "'{{range .Upcoming}}{{.Name}} {{.Command}}{{end}}'"
eventually 60 "the receiver hears of it" received 'image-outdated[^}]*plain'
check "nothing was deployed" runs plain old

check "the deployer runs its command" as ci "$(field blog_web Command | cut -d ' ' -f 2-)"
eventually 30 "blog_web runs the new image" runs blog_web new
for name in plain secret safe_web shop_web shop_db; do
    [ $name != shop_db ] || check "the database has stayed so far" runs shop_db old
    command=$(field $name Command)
    check "$command" on_m1 "$command"
    eventually 30 "$name runs the new image" runs $name new
    says_not "and has left the list" "^$name\$" ctl image outdated --format '{{.Name}}'
done
eventually 15 "the notice has ended" notices_are ""
same "all that took no request" "15 HEAD, 8 GET" "$(counts)"

check "this platform's image changes in the index" index "linux/$arch=c" linux/s390x=b
same "which counts" "multi=outdated" "$(states --refresh)"
check "the index loses this platform" index linux/s390x=c
same "which is no update" "multi=not known" "$(states --refresh)"
check "a tag is deleted" lab exec m1 curl -fsS --noproxy '*' -X DELETE "http://$open/v2/multi/manifests/$(field multi Newest)"
same "and is not known" "multi=not known" "$(states --refresh)"
says "with the reason" "does not have the tag" field multi Note
check "the cluster loses its login" ctl registry logout $closed
same "the private image is not known" "multi=not known,secret=not known" "$(states --refresh)"
lab pause registry
says_not "nothing is up to date while the registry hangs" "up to date" states --all --refresh
says "and the reason is given" "cannot be asked: Timeout" field plain Note
lab resume registry
finish
