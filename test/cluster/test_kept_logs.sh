#!/bin/bash
# Logs outlive crashes, deployments, moves and `down`. They come in order, keep to the roles, name missing hosts, and can be deleted.
# lab: -m 1 -w 1
# seconds: 90
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/lib/test.sh"
dir=$(mktemp -d -p /tmp)
trap 'rm -rf "$dir"' EXIT

cat >"$dir/compose.yaml" <<'END'
name: shop
services:
  web:
    image: busybox
    pull_policy: never
    stop_signal: KILL
    restart: unless-stopped
    command: sh -c 'echo $V; [ $V != bad ] && exec sleep 9999'
    deploy: {placement: {constraints: [node.hostname==$ON]}}
END
up() { lab exec m1 env "V=$1" "ON=$2" ctl compose -f "$dir/compose.yaml" up -d; }
logs() { ctl compose -p shop logs --no-log-prefix "$@"; }
as_user() { lab exec m1 ctl --identity "$dir/$1" --host 10.77.0.11 "${@:2}"; }
shows() (set -o pipefail && out=$("${@:2}" | uniq | xargs) && echo "$out" && [ "$out" = "$1" ])
crashed() { [ "$(logs --since 1h | grep -c bad)" -ge 3 ]; }
counted_to() { [ "$(wc -l <"$dir/count")" -ge "$1" ]; }

check "a short history" ctl swarm update --task-history-limit 1
check "a good version" up first w1 || finish
eventually 20 "has its line" shows first logs
between=$(date +%s.%N)
up bad m1 >/dev/null 2>&1
eventually 60 "a bad one crashes on another host" crashed
check "the correction" up third w1
eventually 30 "without a time, the crashed containers are gone" shows 'first third' logs
says "and a remark names --since" 'begin at 20.*--since' lab exec m1 script -qec 'ctl compose -p shop logs | wc -l' /dev/null </dev/null
prints_nothing "but not to a cron job" lab exec m1 sh -c 'ctl compose -p shop logs 2>&1 >/dev/null'
check "a time brings all versions in order" shows 'first bad third' logs --since 1h
same "--tail counts the kept logs together" 'first bad third' "$(logs --since 1h --tail 1 | xargs)"
check "and ends at --until" shows first ctl service logs --raw --until "$between" --tail 1 shop_web

# shellcheck disable=SC2016 # the container's shell counts
check "a service that counts" ctl service create --no-resolve-image --name count --stop-signal KILL --constraint node.hostname==m1 \
    busybox sh -c 'while :; do echo $((i += 1)); usleep 10000; done'
lab exec m1 timeout 200 ctl service logs --raw -f --tail 5 count >"$dir/count" 2>/dev/null &
eventually 30 "is followed" counted_to 50
lab stop m1 managerd
before=$(wc -l <"$dir/count")
lab start m1 managerd && lab settle
eventually 60 "also at the next leader" counted_to $((before + 200))
# shellcheck disable=SC2016 # awk's variables
prints_nothing "with no line lost or doubled" awk 'NR > 1 && $1 != last + 1; { last = $1 }' <(head -n $((before + 200)) "$dir/count")

lab pause w1 agentd
says "a hung host without tasks is only noted" 'may be missing: node w1 is not available' ctl service logs --since 1h --tail 1 count
lab resume w1 agentd && lab settle
lab pause w1 dockerd
(sleep 12 && lab resume w1 dockerd) &
check "a stalled engine with tasks is waited for" shows 'first third' logs
wait $!

check "the project goes" ctl compose -p shop down
eventually 30 "its logs stay" shows 'first bad third' logs --since 1h web
says "with their prefixes" '^web-1  \| first' ctl compose -p shop logs --since 1h
says "in both commands" '^shop_web\.1\.[a-z0-9]+@w1 +\| first' ctl service logs --since 1h shop_web
refuses "the error without a time has a hint" 'no such task or service.*--since' ctl service logs shop_web
refuses "a wrong name has none" 'no such service: wbe$' logs --since 1h wbe

check "a deployer" ctl user create -o "$dir/ci" --role deployer --stack shop ci
check "another" ctl user create -o "$dir/other" --role deployer --stack wiki other
check "a viewer" ctl user create -o "$dir/vic" --role viewer vic
says "the deployer reads them" first as_user ci service logs --since 1h shop_web
says "and the viewer" first as_user vic service logs --since 1h shop_web
refuses "the other does not" 'no such task or service: shop_web$' as_user other service logs --since 1h shop_web
says_not "neither by the project" first as_user other compose -p shop logs --since 1h
check "the name is used again in its stack" create shop_web 0 --label com.docker.stack.namespace=wiki
says_not "which shows it nothing" first as_user other service logs --since 1h shop_web
says "and lets it delete nothing" 'deleted 0B' as_user other service prune-logs shop_web
refuses "a viewer cannot delete" 'role viewer' as_user vic service prune-logs shop_web

lab stop w1 agentd
refuses "deleting names a host that is down" 'may remain.*node w1' as_user ci service prune-logs shop_web
lab start w1 agentd && lab settle
eventually 20 "whose lines remain" shows 'first third' logs --since 1h
says "with a remark" 'were deleted' ctl compose -p shop logs --since 1h
check "until it is repeated" as_user ci service prune-logs shop_web
prints_nothing "then nothing is left" logs --since 1h
says "the audit log has it" 'ci .*service prune-logs +shop_web' ctl audit

check "a service that writes while it stops" ctl service create --no-resolve-image --name leak --stop-grace-period 3s \
    busybox sh -c 'while echo password; do sleep 0.2; done'
check "is removed and pruned at once" lab exec m1 sh -c 'ctl service rm leak && ctl service prune-logs leak'
sleep 4
refuses "and leaves no line" 'no such task or service' ctl service logs --since 1h leak

check "a host is removed" ctl node rm --force w1
eventually 10 "readers hear of its logs" lab exec m1 sh -c 'ctl service logs --since 1h shop_web 2>&1 | grep "w1 was removed"'
finish
