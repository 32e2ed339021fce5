#!/bin/bash
# `status`, `service why`, `service ls` and the metrics agree on faults of real services, and on a manager's full disk.
# lab: own
# seconds: 60
# gate: status and diagnosis
. "$(dirname "$0")/lib/test.sh"

make_service() { ctl service create -d --no-resolve-image --stop-grace-period 0s --name "$@" >/dev/null; }
# gives STATUS TEXT ARGUMENT...: ctl exits with STATUS, and prints TEXT.
gives() {
    local out status
    out=$(ctl "${@:3}" 2>&1)
    status=$?
    echo "$out"
    [ $status -eq "$1" ] && grep -qE -- "$2" <<<"$out"
}
# listed NAME CODE: `status` and the metrics have the problem.
listed() {
    gives 2 "<$1 $2>" status --format '{{range .Problems}}<{{.Name}} {{.Code}}>{{end}}' &&
        gives 0 "^skep_problem.*code=\"$2\".* [1-9]" metrics
}
# agree SERVICE CODE STATUS TEXT: `service why` also shows the problem, and finds its cause.
agree() { listed "$1" "$2" && gives "$3" "Problem .*\($2\)" service why "$1" && gives "$3" "$4" service why "$1"; }

check "a lab" lab up -m 1 -w 0
make_service web --update-failure-action rollback --rollback-monitor 1s --restart-delay 1s busybox sleep 600
make_service canary --replicas 2 --update-canary 1 --update-monitor 1s busybox sleep 600
make_service once --restart no busybox true
eventually 60 "a service works" gives 0 "^web works" service why web
eventually 60 "so does another" gives 0 "^canary works" service why canary
eventually 60 "the list notes a completed service" gives 0 "^Note: once: it has completed" service ls
says_not "but not for scripts" Note ctl service ls --format json
eventually 60 "the cluster is healthy" gives 0 "healthy: 1 node, 3 services" status

make_service closed -p 8484:80 busybox httpd -f -p 8080
# The engine can miss a kill at the very start or end of a container, so this one has several in between.
make_service hungry --limit-memory 16m --restart-delay 10m busybox sh -c 'for i in 1 2 3 4 5; do tail /dev/zero; sleep 2; done; exit 137'
make_service later --depends-on hungry:completed busybox sleep 600 2>/dev/null
make_service nightly --schedule @yearly busybox false
make_service hung --schedule '*/3 * * * * *' busybox sleep 600
ctl service run -d nightly >/dev/null
ctl service update -d --no-resolve-image --args none-such web >/dev/null
ctl service update -d --no-resolve-image --env-add A=1 canary >/dev/null
eventually 60 "a kill for lack of memory" agree hungry out-of-memory 2 "^hungry .*out of memory"
eventually 60 "its dependent names the cause" gives 2 "Dependencies .*hungry.*out-of-memory" service why later
eventually 60 "a rolled-back update" agree web update-rolled-back 0 "Update .*roll"
eventually 60 "a failing schedule" agree nightly schedule-failed 2 "^nightly .*the last run failed"
eventually 60 "a schedule that hangs" agree hung schedule-hung 2 "^hung .*skipped"
eventually 60 "the list notes waiting canaries" gives 0 "^Note: canary: .*canar" service ls
says "and the failing schedule" "^Note: nightly: the last run failed" ctl service ls
says "the history explains the pause" "^Note: revision 2: .*canar" ctl service history canary
eventually 120 "a closed port" agree closed port-closed 2 "^closed .*nothing listens"
ctl service rm later closed hungry nightly hung web canary >/dev/null
eventually 60 "the problems end with their services" gives 0 "Ended in the last hour" status

raft=/var/lib/skep/raft
lab stop m1 managerd
lab exec m1 sh -c "mv $raft /var/tmp/raft && mkdir -m 700 $raft && mount -t tmpfs -o size=100m,mode=700 tmpfs $raft &&
    cp -a /var/tmp/raft/. $raft"
lab start m1 managerd
eventually 30 "the only manager says how to use a copy" gives 2 "no other manager.*--force-new-cluster" status --details
feed=$(lab exec m1 bash <<'END'
read -r address < <(exec ctl ui --listen 127.0.0.1:8399 2>/dev/null)
for _ in {1..30}; do
    feed=$(curl -sN -m 2 --noproxy '*' -H "Authorization: Bearer ${address##*=}" http://127.0.0.1:8399/api/state)
    [[ $feed != *"is a copy"* ]] || break
done
kill $!
echo "$feed"
END
)
same "its page gets the reason, and no empty cluster" "event: status" "$(grep ^event: <<<"$feed" | sort -u)"
eventually 60 "the manager leads on a small disk" lab exec m1 ctl swarm init --force-new-cluster --advertise-addr 10.77.0.11
eventually 60 "and is healthy" ctl status
make_service lasting --restart-delay 1s busybox sleep 600
eventually 60 "a service works there" gives 0 "^lasting works" service why lasting
# The log has room of its own, which the configs use up.
lab exec m1 sh -c "cat /dev/zero >$raft/.fill; for i in \$(seq 120); do
    head -c 450000 /dev/urandom | ctl config create c\$i - || break; done" >/dev/null 2>&1
eventually 60 "a manager's full disk" listed m1 manager-disk-full
check "status says that the reserve is in use" gives 2 "Failures are still handled" status --details
says_not "so nothing is frozen" frozen ctl info
refuses "an update" "disk is full: .*drains" ctl service scale -d lasting=2
check "a container crashes" lab docker m1 kill "$(lab docker m1 ps -q --filter name=lasting)"
replaced() { ctl service ps lasting --format '{{.CurrentState}}' | xargs | grep 'Running.*Failed'; }
eventually 60 "and its task is replaced" replaced
# Updates of nodes may use the reserve, so large ones use it up.
lab exec m1 sh -c "ctl node update \$(seq -f '--label-add l%g=' 30 | sed \"s/\$/\$(printf %04000d 0)/\") m1 &&
    for i in \$(seq 300); do ctl node update --label-add l1=\$i m1 || break; done" 2>&1 | tail -n 1
says "the reserve is used up" "^skep_log_reserve_bytes 0" ctl metrics
refuses "even a removal" "reserve is used up" ctl config rm c1
check "status says that the state is frozen" gives 2 "state is frozen" status
says "so does info" "WARNING: .*frozen" ctl info
check "and why" gives 3 frozen service why once
lab exec m1 rm $raft/.fill
eventually 60 "with room the cluster is healthy again" ctl status
says "and has a new reserve" "^skep_log_reserve_bytes [1-9]" ctl metrics
finish
