#!/bin/bash
# The audit log with real managers: calls through a follower, refusals, secrets, and the loss of the leader.
# lab: -m 3 -w 0
# failover: yes
# seconds: 90
. "$(dirname "$0")/lib/test.sh"
dir=$(lab exec m2 mktemp -d)
m2() { lab exec m2 ctl "$@"; }
as() { m2 --identity "$dir/$1" --host 10.77.0.12:2377 "${@:2}"; }
records() { m2 audit --format '{{.User}},{{.Source}},{{.Action}},{{.Object}},{{.Stack}},{{.Result}},{{.Count}}' "$@"; }
has() { [ "$(records | tee /dev/stderr | grep -cxE "$2")" -eq "$1" ]; }
journals() { lab logs m1 managerd && lab logs m2 managerd; }

says "m2 is a follower" "m2 .*Reachable" m2 node ls
check "an admin" m2 user create -o "$dir/ann" ann
check "a viewer" m2 user create -o "$dir/bob" --role viewer bob
check "a local call has the account and its host" has 1 'root@m2,m2,user create,ann,,done,1'
check "a service" as ann service create -q --name web --label com.docker.stack.namespace=shop -e KEY=hidden \
    --no-resolve-image --stop-grace-period 1s busybox sleep 3600
check "a user's call has its name and address" has 1 'ann,10.77.0.12,service create,web,shop,done,1'
same "the history has that name" ann "$(m2 service history --format '{{.Author}}' web)"
says "and so has the event" "service create .*user=ann" m2 events --explain --since 10m --until 0s

check "exec" as ann exec web.1 echo hidden
eventually 20 "is one record" has 1 'ann,.*,exec,web.1,shop,done,1'
check "cp" as ann cp web.1:/etc/hostname "$dir/hidden"
eventually 20 "is one record" has 1 'ann,.*,cp from,web.1,shop,done,1'

for _ in 1 2; do refuses "a viewer removes nothing" viewer as bob service rm web; done
check "equal refusals are counted" has 1 'bob,.*,service remove,web,shop,refused,2'
refuses "a follower refuses a backup" viewer as bob cluster backup "$dir/refused"
eventually 20 "and tells the leader" has 1 'bob,.*backup,,,refused,1'
refuses "a viewer does not read the log" viewer as bob audit
check "Docker's API" start_api m2
refuses "it refuses the viewer itself" "reading only" lab exec m2 env DOCKER_HOST=tcp://10.77.0.12:2376 \
    DOCKER_TLS_VERIFY=1 DOCKER_CERT_PATH="$dir/bob" docker service rm web
check "and reports that" has 1 'bob,10.77.0.12,api request,DELETE /services/web,,refused,1'
check "root names another author" lab exec m2 env SUDO_UID=65534 ctl service update -d --label-add a=b web
says "the history has that one" nobody@m2 m2 service history web
same "and the record has both" "root@m2 for nobody@m2" "$(m2 audit -n 1 --format '{{.User}} {{.Detail}}')"
refuses "a name with a line break" "no such user" m2 user rm $'x\ninfo forged'
same "stays one line" 'root@m2,m2,user remove,x?info forged,,failed,1' "$(records -n 1)"
says_not "the log holds no value" hidden m2 audit --format json
says_not "nor do the journals" 'hidden|^info forged' journals
says "they have the records" 'audit.record user=ann .*action=exec object=web.1' journals

check "m3's manager is lost" lab kill m3 managerd
check "and the leader" lab kill m1 managerd
check "a backup needs no leader" m2 cluster backup --stale "$dir/backup"
check "m3's manager returns" lab start m3 managerd
eventually 60 "the backup's record has waited" has 1 'root@m2,.*backup,,,done,1'
check "changes are still listed" has 1 'ann,.*,service create,.*'
says_not "the leader's refusals were never stored" 'service remove' records
finish
