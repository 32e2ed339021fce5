#!/bin/bash
# A volume moves by command and with a drain while its task writes, and fails over to its standby copy.
# lab: -m 1 -w 2
# seconds: 240
. "$(dirname "$0")/lib/test.sh"

# The task appends 1, 2, 3 … to a file, and notes where each of its orderly stops has left off.
# shellcheck disable=SC2016
COUNT='trap "echo \$n >>/data/stops; exit" TERM; n=$(tail -n 1 /data/count)
       while :; do n=$((n + 1)); echo $n >>/data/count; sleep 0.2 & wait $!; done'
volume() { ctl volume inspect --format "$1" ledger; }
volume_is() { [ "$(volume "$1")" = "$2" ]; }
has_standby() { ctl volume ls --filter name=ledger --format '{{.Standby}}' | grep "^$1,"; }
stops() { in_task ledger "$1" sh -c 'wc -l </data/stops'; }
# shellcheck disable=SC2016
count_is_whole() { in_task ledger "$1" awk '$1 != NR { exit 1 } END { exit NR == 0 }' /data/count; }
engine_lacks() { ! lab docker "$1" volume inspect ledger; }
no_volume() { ! ctl volume ls --quiet | grep -x ledger; }
is_listed() { ctl volume inspect "ledger@$1"; }
standby_has() { [ "$(date -d "$(volume '{{range .Copies}}{{if eq .Role "standby"}}{{.TakenAt}}{{end}}{{end}}')" +%s)" -gt "$1" ]; }

check "a service that counts in a volume" ctl service create -d --no-resolve-image --name ledger --constraint node.role==worker \
    --restart-delay 1h --mount type=volume,src=ledger,dst=/data busybox sh -c "$COUNT" || finish
eventually 30 "it runs" tasks_run ledger 1 || finish
first=$(running ledger)
second=w1
[ "$first" = w2 ] || second=w2
began=$(date +%s)

# ---- moves ---------------------------------------------------------------------------------------------
refuses "a node that the constraints exclude" "constraints of service ledger exclude node m1" ctl volume move ledger m1
refuses "a failover while the node is up" "not down" ctl volume failover ledger
says "a move to where it is" "is on node $first" ctl volume move ledger "$first"
lab docker "$second" run --rm -v ledger:/data busybox touch /data/other
refuses "a node with other data of that name" "another volume named ledger|other data" ctl volume move "ledger@$first" "$second"
check "that data is still there" lab docker "$second" run --rm -v ledger:/data busybox test -e /data/other
eventually 30 "the managers know it" is_listed "$second"
check "remove it" ctl volume rm "ledger@$second"
eventually 30 "the task runs on the source" only_on ledger "$first" 1

says "move" "Volume ledger is now on node $second" ctl volume move ledger "$second"
eventually 30 "the task follows, without its restart delay" only_on ledger "$second" 1
check "no number is missing" count_is_whole "$second"
before=$(stops "$second")
check "what the task wrote while it stopped has come along" test "${before:-0}" -gt 0
eventually 30 "the source's data is set aside" engine_lacks "$first"
same "and kept" "moved-away $first" "$(volume '{{range .Copies}}{{.Role}} {{.Node}}{{end}}')"
says "an event tells of it" "volume move ledger .*state=completed" ctl events --since "$began" --until 0s --filter type=volume

check "drain the node" ctl node update --availability drain "$second"
eventually 60 "the task moves back" only_on ledger "$first" 1
check "no number is missing" count_is_whole "$first"
same "it was stopped once" "$((before + 1))" "$(stops "$first")"
check "end the drain" ctl node update --availability active "$second"
says "prune removes the source" "ledger on $second" ctl volume prune --force --filter name=ledger
eventually 30 "no copy is left" volume_is '{{len .Copies}}' 0

# ---- a standby copy ------------------------------------------------------------------------------------
check "ask for a standby copy" ctl service update -d --no-resolve-image --volume-standby 10s ledger
eventually 60 "the second node has it" has_standby "$second"
says "its age is a metric" '^skep_volume_standby_timestamp_seconds\{.*volume="ledger".*\} [1-9]' ctl metrics
in_task ledger "$first" touch /data/refreshed
eventually 60 "it is refreshed" standby_has "$(date +%s)"
check "the holder's agent stops" lab kill "$first" agentd
eventually 60 "its node is down" node_is "$first" Down
says "the failover tells the copy's age" "standby copy on $second was taken .* ago" ctl volume failover ledger
eventually 60 "the task runs on the copy" only_on ledger "$second" 1
check "which has the refreshed data" in_task ledger "$second" test -e /data/refreshed
in_task ledger "$second" touch /data/new
check "the agent returns" lab start "$first" agentd
eventually 60 "it sets its data aside" engine_lacks "$first"
says "as a superseded copy" "superseded $first" volume '{{range .Copies}}{{.Role}} {{.Node}} {{end}}'
check "the new data stays" in_task ledger "$second" test -e /data/new

check "remove the service" ctl service rm ledger
eventually 30 "its task is gone" engines_run ledger 0
eventually 30 "remove the volume" ctl volume rm --force ledger
eventually 30 "nothing is left" no_volume
finish
