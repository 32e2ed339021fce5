#!/bin/bash
# No task starts on other data than its own, no copy is overwritten by it, and every copy can be used.
# lab: own
# seconds: 400
# shellcheck disable=SC2016 # the container's shell expands these
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/project.sh"
dir=/run/volume-identity/spool
volume=/var/lib/docker/volumes/data
field() { ctl volume inspect --format "$1" data; }
in_db() { ctl exec db.1 sh -c "$1" </dev/null; }
# write_row TEXT HOST
write_row() { check "the task writes $1" unpaused "$2" in_db "echo $1 >/d/row"; }
holds() { [ "$(in_db 'cat /d/row')" = "$1" ]; }
waits_with() { ctl service ps --no-trunc db --format '{{.CurrentState}} {{.Error}}' | sed -n 1p | grep -E "^Pending.*$1"; }
copy_holds() { ctl volume backup data - --from "$1" | tar xO data/row | grep -x "$2"; }
superseded() { field '{{range .Copies}}{{.Role}} {{.Node}} {{.ID}}{{"\n"}}{{end}}' | awk -v n="$1" '$1 == "superseded" && $2 == n { id = $3 } END { print id; exit id == "" }'; }
is_on() { [ "$(field '{{.Node}}')" = "$1" ] && holds "$2"; }
spool_says() { ctl volume inspect --format "$1" spool_queue | grep "$2"; }
spool_is_copied() { spool_says '{{range .Copies}}{{.Role}}{{end}}' standby; }
spool_copy_is_empty() { lab exec w2 sh -c 'cd "$(dirname "$(grep -l spool_queue /var/lib/docker/skep-copies/*/whole/skep-identity)")/_data" && test ! -e job'; }
spool_is_gone() { no_output ctl volume ls -q --filter name=spool && no_output files_with spool_queue w2 /var/lib/docker/skep-copies; }
# behind_its_back HOST LINE: changes the disk as between two boots.
behind_its_back() {
    lab stop "$1" agentd && lab stop "$1" dockerd && lab exec "$1" sh -ec "$2" && lab start "$1" >/dev/null
}

check "a cluster starts" lab up -m 1 -w 2 || finish
check "agents whose work can be held" lab failpoints w1 w2 || finish
ctl node update --availability pause w2 >/dev/null
ctl service create -q --no-resolve-image --name db --init --constraint node.role==worker --mount src=data,dst=/d --volume-standby 2s \
    busybox sh -c '[ -s /d/row ] || echo empty >/d/row; exec sleep 9999' >/dev/null 2>&1
ctl node update --availability active w2 >/dev/null
write_row one w1
eventually 30 "the standby copy can be backed up" copy_holds w2 one
says "the volume has an identity" '^[0-9a-z]{25}$' field '{{.Identity}}'

behind_its_back w1 "mv $volume /var/lib/docker/unmounted"
eventually 30 "a task waits for a volume that is gone, and names the copy" waits_with "removed from w1.*failover.*copy on w2"
says_not "it does not recommend giving the data up" "release|restore" waits_with ""
behind_its_back w1 "mkdir -p $volume/_data; echo other >$volume/_data/row"
eventually 30 "it also waits if another volume has the name" waits_with "replaced by another volume on w1"
check "the standby copy is untouched" copy_holds w2 one
behind_its_back w1 "rm -r $volume; cp -a /var/lib/docker/unmounted $volume"
eventually 30 "the task runs when its data is back" holds one

for row in between two; do
    write_row $row w1
    eventually 30 "the copy is refreshed again" copy_holds w2 $row
done
behind_its_back w1 "rm -r $volume; mv /var/lib/docker/unmounted $volume"
eventually 30 "a host that was set back to a snapshot is noticed" waits_with "earlier state on w1"
check "the failover succeeds" ctl volume failover data
eventually 30 "the task has the later data" is_on w2 two
eventually 30 "the earlier data is kept as a copy" superseded w1
eventually 30 "a superseded copy can be backed up" copy_holds "$(superseded w1)" one

check "the volume is backed up" lab exec m1 ctl volume backup data /run/two.tar
write_row three w2
ctl service scale db=0 >/dev/null
eventually 20 "the task has stopped" no_output lab docker w2 ps -aq -f volume=data
refuses "a damaged archive replaces nothing" "restore failed" lab exec m1 sh -c 'head -c 2000 /run/two.tar | ctl volume restore --replace data -'
check "a restore replaces the volume on its own node" lab exec m1 ctl volume restore --replace data /run/two.tar
ctl service scale -d db=1 >/dev/null
eventually 30 "the task has the restored data" is_on w2 two
eventually 30 "the replaced data is kept" superseded w2
check "an operator goes back to it" ctl volume failover data --from "$(superseded w2)"
eventually 30 "the task has the replaced data again" is_on w2 three

check "the managers are backed up" lab exec m1 ctl cluster backup /run/cluster.backup
check "a changed constraint is rolled out" ctl service update -q --constraint-add node.hostname==w1 db
eventually 10 "it has moved the volume" is_on w1 three
says "the data that it left is the standby copy" "standby w2" field '{{range .Copies}}{{.Role}} {{.Node}} {{end}}'
write_row four w1
former=$(ctl node inspect --format '{{.ID}}' m1)
lab stop m1 agentd && lab kill m1 managerd
check "the managers are restored from before the move" lab exec m1 sh -c \
    'rm -rf /var/lib/skep/*; managerd restore /run/cluster.backup --state-dir /var/lib/skep --advertise 10.77.0.11:2377'
lab start m1 >/dev/null
eventually 60 "the claim finds its data on the other node" is_on w1 four
# Until it is Down it could be chosen for a standby copy, whose record would wait for it.
check "the manager's former node is removed" ctl node rm --force "$former"

put compose.yaml <<'YAML'
services:
  app: {image: busybox, init: true, command: sh -c 'touch /q/job; exec sleep 999', volumes: [queue:/q], deploy: {placement: {constraints: [node.role==worker]}}}
volumes:
  queue: {x-skep: {standby: 1s}}
YAML
ctl service rm db >/dev/null
ctl node update --availability pause w2 >/dev/null
check "a project with frequent refreshes starts" compose up -d --wait
ctl node update --availability active w2 >/dev/null
eventually 30 "its volume is copied" spool_is_copied
lab stop w1 agentd && lab exec w1 rm /var/lib/docker/volumes/spool_queue/_data/job && lab start w1 agentd
eventually 40 "a volume that was emptied under a running task is still copied" spool_copy_is_empty
lab partition w1 w2
eventually 20 "a refresh hangs" spool_says '{{.Operation.Type}}' refresh
check "down -v succeeds meanwhile" compose down -v
lab heal
eventually 30 "it deletes the volume and its copy" spool_is_gone
lab down
finish
