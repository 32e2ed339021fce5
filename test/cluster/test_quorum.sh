#!/bin/bash
# Two of three managers dead: the third says so at once, who was seen when, and what to do.
# lab: -m 3 -w 1
# seconds: 300
# gate: quorum
# failover: yes
. "$(dirname "$0")/lib/test.sh"

check "a service of 4" create steady 4
eventually 30 "4 tasks run" engines_run steady 4

# figures SAMPLE HOST...: what these managers tell Prometheus of it, in one line.
figures() {
    local h sample=$1
    shift
    for h; do lab exec "$h" ctl metrics; done | awk -v s="$sample" '$1 == s { print $2 }' | paste -s -d ' '
}
all_count() { [ "$(figures 'skep_tasks{state="running"}' m1 m2 m3)" = "$1 $1 $1" ]; }
eventually 10 "every manager counts 4 running tasks" all_count 4
same "exactly one says that it leads" 1 "$(figures skep_raft_leader m1 m2 m3 | tr ' ' '\n' | grep -cx 1)"
keep=$(leader)
gone=$(followers)
before=$(containers $(engines))
check "kill two of three managers" kill_all managerd $gone
eventually 20 "the survivor notices" has_no_quorum "$keep"
sleep 2 # The refusal below must count their absence in seconds.

# ms COMMAND...: runs it; how long it took is in $took.
ms() {
    local start=${EPOCHREALTIME/./} rc
    "$@"
    rc=$?
    took=$(((${EPOCHREALTIME/./} - start) / 1000))
    return $rc
}
ask() { lab exec "$keep" ctl "$@"; }
# ask_timed COMMAND...: asks the survivor. Its answer must come within 2 s, and what a busy machine adds: three
# times of what `ctl info`, which waits for nobody, takes at that moment.
ask_timed() {
    local plain rc
    ms lab exec "$keep" ctl info >/dev/null
    plain=$took
    ms lab exec "$keep" ctl "$@"
    rc=$?
    [ $took -le $((2000 + 3 * plain)) ] || echo "took $took ms, and ctl info $plain ms"
    return $rc
}
no_quorum() {
    local said
    said=$(ask_timed "$@" 2>&1) && return 1
    echo "$said"
    [[ $said == *"does not have a leader"* && $said != *"took "* ]]
}
for command in "node ls" "service ls" "service scale --detach steady=5" "service create --no-resolve-image --detach busybox true"; do
    # shellcheck disable=SC2086
    eventually 3 "'$command' says within 2 s that there is no quorum" no_quorum $command
done
for _ in 1 2 3; do
    answer=$(ask node ls 2>&1)
    [[ $answer == *"No answer from"* ]] || break
done
for h in $gone; do
    says "it names $h and when it was last seen" "$h .*last seen [0-9]+ seconds ago" echo "$answer"
done
says "it says how many are needed" "2 of 3 managers must reach each other" echo "$answer"
says "what to do" "Start managerd where it is down" echo "$answer"
says "and what to do if they are lost for good" "force-new-cluster" echo "$answer"
says "and how to look all the same" "with --stale what this manager last knew" echo "$answer"
says "'service ls --stale' shows what it knew" "steady .* 4/4" ask service ls --stale
same "'service ps --stale' all tasks" 4 "$(ask service ps --stale -q --filter desired-state=running steady | wc -l)"
says "'service inspect --stale'" '"Name": "steady"' ask service inspect --stale steady
same "'node ls --stale' the nodes" 4 "$(ask node ls --stale -q | wc -l)"
says_not "and no leader among them" "Leader" ask node ls --stale --format '{{.Hostname}} {{.ManagerStatus}}'
says "Prometheus hears that there is no quorum" "^skep_raft_quorum 0$" ask metrics
# lists PATTERN: the survivor's list of problems has it. `status` fails whenever there is one.
lists() { grep -E -- "$1" <<<"$(ask status --format '{{range .Problems}}{{.Code}} {{.Name}}: {{.Detail}}{{end}}')"; }
eventually 10 "it lists the lost majority by itself" lists "^no-leader .*1 of 3 managers"
prints_nothing "containers run on" lost "$before" $(engines)

back=$(head -n 1 <<<"$gone")
check "one of them comes back" lab start "$back" managerd
eventually 20 "a leader is there, by itself" has_leader
eventually 30 "the list names the manager that is still missing" lists "manager-unreachable $(tail -n 1 <<<"$gone"):"
check "changes are taken" ctl service scale --detach steady=5
eventually 30 "and carried out" engines_run steady 5
prints_nothing "no container was touched by all this" lost "$before" $(engines)
for h in $gone; do [ "$h" = "$back" ] || check "the other one too" lab start "$h" managerd; done
eventually 30 "all nodes are ready" all_ready 4

# With election timeouts of a minute and more. A process that dies has its connections closed by its host, and the
# others do not wait for more than that and a moment of silence. They take turns that are four heartbeats apart, which
# must outlast the delays of a busy machine: a split vote would cost the whole timeout.
wait_for_leaders() { # HOST ELECTION HEARTBEAT
    lab exec "$1" sh -c "printf 'raft-election $2\nraft-heartbeat $3\n' >/etc/skep/managerd.conf" &&
        lab stop "$1" managerd && lab start "$1" managerd
}
for h in m1 m2 m3; do check "$h gets a long election timeout" wait_for_leaders "$h" 60s 500ms; done
eventually 60 "they have a leader" has_leader
check "the cluster settles" lab settle
old=$(leader)
check "kill it" lab kill "$old" managerd
eventually 8 "another one leads long before the timeout" new_leader "$old"
check "the old one comes back" lab start "$old" managerd
for h in m1 m2 m3; do check "$h gets the usual one again" wait_for_leaders "$h" 1s 100ms; done
eventually 60 "they have a leader" has_leader
check "the cluster settles" lab settle

check "remove the service" ctl service rm steady
eventually 30 "no container is left" no_containers
finish
