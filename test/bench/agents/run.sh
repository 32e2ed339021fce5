#!/bin/bash
# MANAGERS managers (default 3) and AGENTS agents (default 2000, at most 20000) on this machine: agentd's own session,
# task table and task machines with real TLS, on an engine of a few lines (agents.h). Prints figures.
# Agents and managers share the processors, so real managers are faster.
#
# PARTS, in this order (default: join connect idle tasks leader):
#   join     all agents join
#   starve   meanwhile all managers share THROTTLE_PERCENT (default 10) of a core for THROTTLE_S (default 60) seconds;
#            without `join`, while the agents of a kept cluster connect
#   connect  the agents start again, and connect at once
#   idle     the cost of the idle leader
#   ui       `ctl ui` with TASKS tasks in SERVICES services; the script ends then (ui.sh)
#   many     100 000 tasks come and go once for each line of standard input, which the prompt "ready" asks for
#   remove   TASKS tasks (default two for each agent) come and go
#   rounds   the same ROUNDS times (default 15), measured without looking on
#   throttle TASKS tasks start while the leader alone has that limit; the script ends then (overload.sh)
#   tasks    TASKS tasks start, as they do for all that follows
#   list     node ls, service ls and metrics
#   churn    a tenth of the agents restart, then a tenth of the hosts
#   update   a tenth of the hosts vanish during a rolling update
#   leader   the leader dies; with SIGNAL=STOP it closes no connection; BURNERS=N busy processes run meanwhile
# Fails when a healthy node is declared dead, when a task is replaced because of load, the leader's death or an agent's
# restart, when over a quarter of the agents cannot resume their TLS sessions with the next leader,
# or when `churn` or `update` does not end with every task once.
# KEEP=DIR keeps the cluster, so that the next run begins without `join`. MANAGERD=FILE runs another version of the managers.
# SHARES=1 gives the agents their own half of the processors (shares.sh). It needs root; `starve` and `throttle` imply it.
# shellcheck disable=SC2317 # wait_for calls them
set -u
cd "$(dirname "$0")/../../.." || exit 1
build=${SKEP_BUILD:-build/release}
agents=${AGENTS:-2000} tasks=${TASKS:-$((2 * ${AGENTS:-2000}))} patience=${PATIENCE:-300}
parts=${PARTS:-join connect idle tasks leader}
managers=${MANAGERS:-3}
per_process=2500
# A process handles one agent after the other: few agents have several, or most of them would wait for the others.
[ "$agents" -gt 100 ] || per_process=$(((agents + 4) / 5))
dir=${KEEP:-$(mktemp -d /tmp/skep-agents.XXXXXX)}
# Managers are started as their unit does.
nice=$(sed -n 's/^Nice=//p' deploy/systemd/skep-managerd.service.in)
# Hosts write to disks of their own; here all of them would wait for one.
hosts=/dev/shm/$(basename "$dir")
pids=() fleet_pids=() burners=() rc=0
. test/bench/agents/shares.sh
. test/bench/agents/overload.sh

finish() {
    local pid
    [ ${#burners[@]} = 0 ] || kill "${burners[@]}" 2>/dev/null
    for pid in "${pids[@]}"; do kill -9 "$pid" 2>/dev/null; done
    for pid in "${pids[@]}"; do while [ -d "/proc/$pid" ]; do sleep 0.05; done; done # the next run wants their places
    shares_remove
    [ -n "${KEEP:-}" ] || rm -rf "$dir" "$hosts"
}
trap finish EXIT
trap 'exit 130' INT TERM
fail() {
    echo "agents: $*" >&2
    tail -n 3 "$dir"/m?/log >&2
    exit 1
}
now_ms() { echo $((${EPOCHREALTIME/./} / 1000)); }
# since MS [UNTIL_MS]: seconds, with two digits.
since() { awk -v ms=$((${2:-$(now_ms)} - $1)) 'BEGIN { printf "%.2f", ms / 1000 }'; }
row() { printf '%-52s %s\n' "$1" "$2"; }
has_part() { [[ " $parts " == *" $1 "* ]]; }
# wait_for WHAT COMMAND...
wait_for() {
    local what=$1 end=$((SECONDS + patience)) pid
    shift
    until "$@" 2>/dev/null; do
        for pid in "${fleet_pids[@]}"; do
            [ -d "/proc/$pid" ] || fail "$what: $(cat "$dir"/agents.* | grep '^agents:')"
        done
        [ $SECONDS -lt $end ] || fail "$what: not within $patience s"
        sleep 0.05
    done
}

# ---- managers ---------------------------------------------------------------------------------------

ctl_on() { timeout 60 "$build/ctl" --host "unix://$dir/m$1/control.sock" "${@:2}"; }
manager() { # NUMBER OPTION...
    local n=$1
    shift
    mkdir -p "$dir/m$n"
    nice -n "$nice" "${MANAGERD:-$build/managerd}" --config /dev/null --state-dir "$dir/m$n/state" --run-dir "$dir/m$n" \
        --listen "127.0.0.1$n:3377" --advertise "127.0.0.1$n:3377" "$@" >>"$dir/m$n/log" 2>&1 &
    pids+=($!)
    echo $! >"$dir/m$n/pid"
    shares_enter "managers/$n" $!
    disown $! # the shell says nothing when it is killed
}
answers() { ctl_on 1 info >/dev/null; }
has_leader() { lead=$(leader); }
# The number of the manager that leads.
leader() {
    local n
    for ((n = 1; n <= managers; n++)); do
        [ $n != "${old:-}" ] || continue # it may be frozen
        ctl_on $n metrics 2>/dev/null | grep -q '^skep_raft_leader 1$' && echo $n && return
    done
    return 1
}
metric() { ctl_on "$lead" metrics 2>/dev/null | awk -v name="$1" '$1 == name { print $2 }'; }
cpu_ms() { awk -v hz="$(getconf CLK_TCK)" '{ print int(($14 + $15) * 1000 / hz) }' "/proc/$(cat "$dir/m$1/pid")/stat"; }
rss_mb() { echo $(($(awk '/VmRSS/ { print $2 }' "/proc/$(cat "$dir/m$1/pid")/status") / 1024)); }
all_manage() { [ "$(ctl_on "$lead" node ls --filter role=manager --format '{{.ManagerStatus}}' | grep -cE 'Leader|Reachable')" = "$managers" ]; }

if [ -n "${SHARES:-}" ] || has_part starve || has_part throttle; then
    shares_create "$managers" || fail "no cgroups: run as root, with the controller cpu enabled in /sys/fs/cgroup"
fi
lead=1
if [ -d "$dir/m$managers" ]; then
    for ((n = 1; n <= managers; n++)); do manager $n; done
else
    manager 1
    wait_for "a manager" answers
    ctl_on 1 swarm init --default-addr-pool-mask-length 16 --advertise-addr 127.0.0.11:3377 >/dev/null || fail "no cluster"
    wait_for "a leader" has_leader
    ctl_on 1 swarm join-token -q manager >"$dir/token" || fail "no token"
    for ((n = 2; n <= managers; n++)); do manager $n --join 127.0.0.11:3377 --token "$(cat "$dir/token")"; done
fi
wait_for "a leader" has_leader
wait_for "$managers managers" all_manage

# ---- agents -----------------------------------------------------------------------------------------

worker_token=$(ctl_on "$lead" swarm join-token -q worker)
fleet() { # starts them all; process I takes commands from descriptor 10 + I
    local left=$agents net=1 count fd
    fleet_pids=()
    rm -f "$dir"/agents.*
    for (( ; left > 0; left -= count, net++)); do
        count=$((left < per_process ? left : per_process))
        mkdir -p "$hosts"
        mkfifo "$dir/agents.in"
        "$build/bench/agents" --state-dir "$hosts" --join 127.0.0.11:3377 --token "$worker_token" \
            --count $count --net $net >"$dir/agents.$net" 2>&1 <"$dir/agents.in" &
        pids+=($!)
        fleet_pids+=($!)
        shares_enter agents $!
        disown $!
        fd=$((10 + net))
        eval "exec $fd>'$dir/agents.in'"
        rm "$dir/agents.in"
    done
}
fleet_ends() {
    kill -9 "${fleet_pids[@]}"
    fleet_pids=()
    sleep 1
}
# tell COMMAND [N]: to all processes; each gets its share of N.
tell() {
    local i
    for i in "${!fleet_pids[@]}"; do echo "$1${2:+ $(($2 / ${#fleet_pids[@]}))}" >&$((11 + i)); done
}
# total NAME: over all processes, as they said last.
total() { tail -qn 1 "$dir"/agents.* | awk -v name="$1" '{ for (i = 3; i <= NF; i++) { split($i, f, "="); if (f[1] == name) s += f[2] } } END { print s + 0 }'; }
all_live() { [ "$(total live)" = "$agents" ]; }

if has_part join; then
    begin=$(now_ms)
    fleet
    harm_begin
    ! has_part starve || starve
    wait_for "$agents agents" all_live
    row "$agents agents join and connect" "$(since "$begin") s"
    harm_report
    ! has_part connect || fleet_ends
fi
wait_for "a leader" has_leader
if [ ${#fleet_pids[@]} = 0 ]; then
    before=$(cpu_ms "$lead") begin=$(now_ms) term=$(last_term)
    fleet
    if has_part starve && ! has_part join; then starve; fi
    wait_for "$agents agents" all_live
    row "$agents agents connect at once" "$(since "$begin") s, $(($(cpu_ms "$lead") - before)) ms of the leader's processor time"
    # Nodes are rightly Down here while their agents have not started.
    row "  sessions lost; elections" "$(total lost); $(($(last_term) - term))"
    wait_for "a leader" has_leader
fi
if has_part idle; then
    sleep 10 # what they told is stored
    before=$(cpu_ms "$lead")
    sleep 20
    row "idle with $agents agents" "$((($(cpu_ms "$lead") - before) / 200)) % of a core, $(rss_mb "$lead") MB"
fi

# ---- tasks ------------------------------------------------------------------------------------------

# Prints when the last report of any agent was confirmed as committed.
reported_ms() { tail -qn 1 "$dir"/agents.* | sed 's/.*reported_ms=\([0-9]*\).*/\1/' | sort -n | tail -n 1; }
reports_ended() { [ "$(total running)" -ge "$1" ] && [ $(($(now_ms) - $(reported_ms))) -gt 300 ]; }
# Whether all run, for the leader too. It is asked only after the last report, because each answer visits every task.
running() { reports_ended "$1" && [ "$(metric 'skep_tasks{state="running"}')" = "$1" ]; }
stores_no_tasks() { [ "$(lead=$1 metric 'skep_objects{kind="task"}')" = 0 ]; }
# A follower is asked first, because the leader's metrics visit every node and task.
no_tasks() { [ "$(total running)" = 0 ] && stores_no_tasks $((lead % managers + 1)) && stores_no_tasks "$lead"; }
# create_service NAME REPLICAS
create_service() {
    ctl_on "$lead" service create -q --detach --no-resolve-image --name "$1" --replicas "$2" box >/dev/null || fail "no service"
}
# measure_tasks NUMBER OUTCOME COMMAND...: prints what the command costs the leader, and the harm that it does. The command sets
# `ended_ms`.
measure_tasks() {
    local begin bytes used stalls took ended_ms
    harm_begin
    bytes=$(metric skep_log_written_bytes_total) stalls=$(metric skep_loop_stalls_total) used=$(cpu_ms "$lead") begin=$(now_ms)
    "${@:3}"
    took=$(since "$begin" "$ended_ms") used=$(($(cpu_ms "$lead") - used))
    row "$1 tasks $2" "$took s, $((($(metric skep_log_written_bytes_total) - bytes) / $1)) bytes of log each"
    row "  the leader: processor time; memory; stalls" "$used ms; $(rss_mb "$lead") MB; $(($(metric skep_loop_stalls_total) - stalls))"
    harm_report
    wait_for "a leader" has_leader
}
create_and_wait() {
    create_service "s$1" "$1"
    wait_for "$1 tasks" running "$1"
    ended_ms=$(reported_ms)
}
remove_and_wait() {
    ctl_on "$lead" service rm "s$1" >/dev/null
    wait_for "no tasks" no_tasks
    ended_ms=$(now_ms)
}
# start_tasks NUMBER: of a service with that name.
start_tasks() {
    measure_tasks "$1" "created and running" create_and_wait "$1"
    replaced_report "$1"
}
end_tasks() { measure_tasks "$1" gone remove_and_wait "$1"; }
# shellcheck disable=SC2046 # a list
[ -z "$(ctl_on "$lead" service ls -q)" ] || ctl_on "$lead" service rm $(ctl_on "$lead" service ls -q) >/dev/null
wait_for "no tasks" no_tasks
if has_part ui; then
    # shellcheck source=test/bench/agents/ui.sh
    . test/bench/agents/ui.sh
    ui
    exit
fi
if has_part many; then
    while echo ready && read -r _; do
        start_tasks 100000
        end_tasks 100000
    done
fi
if has_part remove; then
    start_tasks "$tasks"
    end_tasks "$tasks"
fi
# Processor time of all managers and agents until now, in microseconds.
busy_us() {
    local pid
    for pid in "${pids[@]}"; do cat "/proc/$pid"/task/*/schedstat 2>/dev/null; done | awk '{ s += $1 } END { printf "%d", s / 1000 }'
}
# time_round N: milliseconds from the commit of a service until all reports that its tasks run are committed, too; and of
# processor time.
time_round() {
    local created busy
    busy=$(busy_us)
    create_service "s$1" "$1"
    sleep 1
    busy=$((($(busy_us) - busy) / 1000))
    wait_for "$1 tasks" running "$1"
    created=$(ctl_on "$lead" service inspect --format "{{.CreatedAt}}" "s$1")
    echo $(($(reported_ms) - $(date -d "${created% UTC}" +%s%3N))) $busy
    ctl_on "$lead" service rm "s$1" >/dev/null
    sleep 0.5
    wait_for "no tasks" no_tasks
}
# ranked COLUMN: of all rounds: median (least - most)
ranked() { sort -nk "$1" "$dir/rounds" | awk -v c="$1" '{ v[NR] = $c } END { printf "%d ms (%d - %d)", v[int((NR + 1) / 2)], v[1], v[NR] }'; }
if has_part rounds; then
    for ((n = 0; n < ${ROUNDS:-15}; n++)); do time_round "$tasks"; done >"$dir/rounds"
    row "$tasks tasks created and running, in turns" "$(ranked 1)"
    row "  processor time of all managers and agents" "$(ranked 2)"
fi
if has_part throttle; then
    throttle
    exit $rc
fi
for part in tasks list churn update leader; do
    has_part $part && start_tasks "$tasks" && break
done

if has_part list; then
    for what in "node ls" "service ls" "service ps s$tasks" metrics; do
        begin=$(now_ms)
        # shellcheck disable=SC2086
        ctl_on "$lead" $what >/dev/null || fail "no $what"
        row "$what" "$(since "$begin") s"
    done
fi

# ---- agents and hosts restart, and vanish during an update ------------------------------------------

once() { [ "$(ctl_on "$lead" service ls --format '{{.Replicas}}')" = "$tasks/$tasks" ] && [ "$(total running)" = "$tasks" ]; }
# again COMMAND: a tenth obey it, and come back. Sets `moved`: how many containers were started meanwhile.
again() {
    local starts opened
    starts=$(total starts) opened=$(total opened) begin=$(now_ms)
    tell "$1" $((agents / 10))
    returned() { all_live && [ "$(total opened)" -ge $((opened + agents / 10)) ] && once; }
    wait_for "all after a $1" returned
    took=$(since "$begin")
    sleep 2
    moved=$(($(total starts) - starts))
}
if has_part churn; then
    again restart
    row "$((agents / 10)) agents restart: all back; tasks replaced" "$took s; $moved"
    [ "$moved" = 0 ] || rc=1
    again reboot
    row "$((agents / 10)) hosts restart: every task runs once; replaced" "$took s; $moved"
    once || rc=1
fi

if has_part update; then
    gone=$((agents / 10)) begin=$(now_ms)
    ctl_on "$lead" service update -q --detach --no-resolve-image --update-parallelism 500 --update-monitor 1s \
        --update-max-failure-ratio 0.5 --image box:2 "s$tasks" >/dev/null || fail "no update"
    sleep 3
    tell stop $gone
    updated() { [ "$(ctl_on "$lead" service inspect --format '{{.UpdateStatus.State}}' "s$tasks")" = completed ]; }
    wait_for "the update" updated
    wait_for "every task once" once
    row "$gone hosts vanish during an update of $tasks tasks" "$(since "$begin") s until every task runs once"
    tell start
    wait_for "$agents agents" all_live
    once || rc=1
fi

# ---- the leader dies --------------------------------------------------------------------------------

if has_part leader; then
    full_on() { ctl_on "$1" metrics | awk '$1 == "skep_tls_handshakes_total{kind=\"full\"}" { print $2 }'; }
    for ((n = 1; n <= managers; n++)); do cpu[n]=$(cpu_ms $n) full[n]=$(full_on $n); done
    starts=$(total starts) bytes=$(total network_bytes) opened=$(total opened) old=$lead down=$(logged node.down)
    begin=$(now_ms)
    for ((n = 0; n < ${BURNERS:-0}; n++)); do
        timeout "$patience" sh -c 'while :; do :; done' &
        burners+=($!)
    done
    kill "-${SIGNAL:-KILL}" "$(cat "$dir/m$old/pid")"
    new_leader() { lead=$(leader) && [ "$lead" != "$old" ]; }
    wait_for "a new leader" new_leader
    elected=$(since "$begin")
    back() { all_live && [ "$(total opened)" -ge $((opened + agents)) ]; }
    wait_for "$agents agents" back
    took=$(since "$begin") used=$(($(cpu_ms "$lead") - cpu[lead]))
    sleep 3
    moved=$(($(total starts) - starts)) down=$(($(logged node.down) - down))
    row "the leader dies: the next one; all $agents agents back" "$elected s; $took s"
    row "  nodes declared dead; tasks replaced" "$down; $moved of $tasks"
    row "  the new leader's processor time; network tables" "$used ms; $((($(total network_bytes) - bytes) / 1000)) kB"
    handshakes=$(($(full_on "$lead") - full[lead]))
    row "  its full TLS handshakes; its memory" "$handshakes; $(rss_mb "$lead") MB"
    [ "$down" = 0 ] && [ "$moved" = 0 ] && [ $handshakes -le $((agents / 4)) ] || rc=1
fi
exit $rc
