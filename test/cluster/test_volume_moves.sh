#!/bin/bash
# A volume moves by command and with a drain while its task writes, and fails over to its standby copy.
# lab: -m 1 -w 2
# seconds: 300
# gate: volumes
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
engine_lacks() { lacks '^ledger$' lab docker "$1" volume ls --quiet; }
no_volume() { lacks '^ledger$' ctl volume ls --quiet; }
is_listed() { ctl volume inspect "ledger@$1"; }
# shellcheck disable=SC2016
new_image() { lab exec "$1" sh -ec 'id=$(docker create busybox true); docker commit -c "ENV IMAGE=$1" "$id" "$1"; docker rm "$id"' - "$2"; }
reader_runs() { in_task reader "$1" env | grep -x "IMAGE=$2"; }
has_image() { lab docker "$1" images --quiet skep.internal/reader | grep .; }
drop_image() {
    lab hold image.fetch "$1" || return
    lab docker "$1" images --quiet skep.internal/reader | xargs -r lab docker "$1" rmi --force
    lacks skep.internal/reader lab docker "$1" images && lab release image.fetch "$1"
}
steps_of() { lab logs "$1" agentd | grep -oE 'image.fetched.*/reader|action=ACTIVATE volume=ledger'; }
fetched_before_switch() { steps_of "$1" | tail -n 2 | xargs | grep '^image.fetched.* action=ACTIVATE'; }
no_images() { ctl image prune --all --force && no_output ctl image ls --quiet; }
reader() { ctl service create -d --name reader --stop-grace-period 0s --mount type=volume,src=ledger,dst=/data,readonly "$@" sleep 600; }
standby_has() { [ "$(date -d "$(volume '{{range .Copies}}{{if eq .Role "standby"}}{{.TakenAt}}{{end}}{{end}}')" +%s)" -gt "$1" ]; }

check "agents whose work can be held" lab failpoints w1 w2 || finish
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
says "its removal states the loss" "deletes all its writes for good" ctl volume rm "ledger@$second"
eventually 30 "the task runs on the source" only_on ledger "$first" 1

check "an image that only the source has" new_image "$first" private:1
check "a second service of the volume runs it" reader --no-resolve-image "$(lab docker "$first" inspect --format '{{.Id}}' private:1)"
eventually 30 "there" reader_runs "$first" private:1
task=$(task_on ledger "$first")
refuses "a node that cannot get an image" "cannot get the image of service reader: No such image" ctl volume move ledger "$second"
same "the task was never stopped" "$task" "$(task_on ledger "$first")"
check "an image on the manager" new_image m1 reader:1
check "becomes an image of the cluster" lab exec m1 ctl image push reader:1
check "the second service takes it" ctl service update -d --image reader:1 reader
eventually 60 "and runs it" reader_runs "$first" reader:1
check "the target lacks it, even if it is a keeper" drop_image "$second"

says "move" "Volume ledger is now on node $second" ctl volume move ledger "$second"
eventually 30 "the task follows, without its restart delay" only_on ledger "$second" 1
check "the target got the image before the switch" fetched_before_switch "$second"
check "no number is missing" count_is_whole "$second"
before=$(stops "$second")
check "what the task wrote while it stopped has come along" test "${before:-0}" -gt 0
eventually 30 "the source's data is set aside" engine_lacks "$first"
same "and kept" "moved-away $first" "$(volume '{{range .Copies}}{{.Role}} {{.Node}}{{end}}')"
says "an event tells of it" "volume move ledger .*state=completed" ctl events --since "$began" --until 0s --filter type=volume

says "drain the node" "is empty" ctl node update --availability drain --wait --wait-timeout 120s "$second"
eventually 60 "the task moves back" only_on ledger "$first" 1
check "no number is missing" count_is_whole "$first"
same "it was stopped once" "$((before + 1))" "$(stops "$first")"
check "end the drain" ctl node update --availability active "$second"
says "prune removes the source" "ledger on $second" ctl volume prune --force --filter name=ledger
eventually 30 "no copy is left" volume_is '{{len .Copies}}' 0

# ---- a standby copy ------------------------------------------------------------------------------------
check "the second node loses the image" drop_image "$second"
check "ask for a standby copy" ctl service update -d --no-resolve-image --volume-standby 10s ledger
eventually 60 "the second node has it" has_standby "$second"
eventually 60 "and gets the image" has_image "$second"
check "remove the second service" ctl service rm reader
says "its age is a metric" '^skep_volume_standby_timestamp_seconds\{.*volume="ledger".*\} [1-9]' ctl metrics
check "write a file" unpaused "$first" in_task ledger "$first" touch /data/refreshed
eventually 60 "it is refreshed" standby_has "$(date +%s)"
check "the holder's agent stops" lab kill "$first" agentd
eventually 60 "its node is down" node_is "$first" Down
says "the failover tells the copy's age" "standby copy on $second was taken .* ago" ctl volume failover ledger
eventually 60 "the task runs on the copy" only_on ledger "$second" 1
check "which has the refreshed data" unpaused "$second" in_task ledger "$second" test -e /data/refreshed
check "write another file" unpaused "$second" in_task ledger "$second" touch /data/new
check "the agent returns" lab start "$first" agentd
check "the cluster settles" lab settle
eventually 60 "it sets its data aside" engine_lacks "$first"
says "as a superseded copy" "superseded $first" volume '{{range .Copies}}{{.Role}} {{.Node}} {{end}}'
check "the new data stays" unpaused "$second" in_task ledger "$second" test -e /data/new

check "remove the service" ctl service rm ledger
eventually 30 "its task is gone" engines_run ledger 0
eventually 30 "remove the volume" ctl volume rm --force ledger
eventually 30 "nothing is left" no_volume
eventually 30 "remove the cluster's image" no_images
check "and the source's" lab docker "$first" rmi private:1
check "and the manager's" lab docker m1 rmi reader:1
finish
