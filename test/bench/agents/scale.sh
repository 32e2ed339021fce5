# shellcheck shell=bash
# The part `scale` of run.sh, which sources this file: agents join, and TASKS tasks start in SERVICES services. It reports what it has
# reached when all tasks run, when the script has run for LIMIT seconds, or when the machine has less than 1 GB left. If all tasks
# run, it then kills the leader.
# shellcheck disable=SC2154 # run.sh sets them

# memory_mb PID...: the sum of their peaks.
memory_mb() {
    local pid
    for pid in "$@"; do cat "/proc/$pid/status" 2>/dev/null; done | awk '$1 == "VmHWM:" { s += $2 } END { printf "%d", s / 1024 }'
}
# Prints why the run has to end, if it has to.
obstacle() {
    local pid
    [ $SECONDS -lt "${LIMIT:-1200}" ] || echo "the time limit"
    awk '$1 == "MemAvailable:" && $2 < 1000000 { print "a lack of memory" }' /proc/meminfo
    for pid in $(cat "$dir"/m?/pid) "${fleet_pids[@]}"; do [ -d "/proc/$pid" ] || echo "the end of process $pid"; done
}
# Sets lead, created, assigned and run from one answer of the leader. Keeps them when no leader answers.
sample() {
    local n figures
    for n in "$lead" $(seq "$managers" | grep -vx "$lead"); do
        figures=$(timeout 5 "$build/ctl" --host "unix://$dir/m$n/control.sock" metrics 2>/dev/null | awk '
            $1 == "skep_raft_leader" { leads = $2 }
            $1 ~ /^skep_tasks\{/ { all += $2 }
            $1 ~ /^skep_tasks\{state="(assigned|accepted|preparing|ready|starting|running)"/ { assigned += $2 }
            $1 == "skep_tasks{state=\"running\"}" { running = $2 }
            END { if (leads) printf "%d %d %d", all, assigned, running }')
        [ -n "$figures" ] || continue
        lead=$n
        read -r created assigned run <<<"$figures"
        return 0
    done
    unanswered=$((unanswered + 1))
}
# Reads the logs, because a cluster that keeps electing has no leader to ask.
last_term() { cat "$dir"/m?/log | sed -n 's/^info raft\.state .* term=\([0-9]*\) .*/\1/p' | sort -n | tail -n 1; }
# create_services FIRST STEP REPLICAS: tries again when a request fails, such as during an election.
create_services() {
    local n
    for ((n = $1; n <= SERVICES; n += $2)); do
        until ctl_on 1 service create -q --detach --no-resolve-image --name "s$n" --replicas "$3" box >/dev/null 2>>"$dir/refused"; do
            echo failed >>"$dir/refused"
            ! ctl_on 1 service inspect "s$n" >/dev/null 2>&1 || break
            sleep 1
        done
    done
}
# Gives the agents two thirds of the time, and goes on with those that have joined by then.
join_in_time() {
    local begin
    begin=$(now_ms)
    fleet
    until all_live || [ $SECONDS -ge $((${LIMIT:-1200} * 2 / 3)) ] || [ -n "$(obstacle)" ]; do sleep 0.5; done
    row "$(total live) of $agents agents join and connect" "$(since "$begin") s"
}
leaders_started() { cat "$dir"/m?/log | grep -c '^info leader\.start '; }
kill_leader() {
    local begin first_term leaders opened starts dead end=$((SECONDS + 120)) to_leader='' to_agents=''
    first_term=$(last_term) leaders=$(leaders_started) opened=$(total opened) starts=$(total starts) dead=$(declared_dead)
    begin=$(now_ms)
    kill -9 "$(cat "$dir/m$lead/pid")"
    while [ -z "$to_agents" ] && [ $SECONDS -lt $end ]; do
        sleep 0.5
        [ "$(leaders_started)" = "$leaders" ] || to_leader=${to_leader:-$(since "$begin") s}
        ! all_live || [ "$(total opened)" -lt $((opened + agents)) ] || to_agents="$(since "$begin") s"
    done
    sleep 20 # agents are sent all their tasks again
    row "the leader dies: the next one leads; all agents back" "${to_leader:-not reached}; ${to_agents:-not reached}"
    row "  elections; agents declared dead; tasks replaced" \
        "$(($(last_term) - first_term)); $(($(declared_dead) - dead)); $(($(total starts) - starts))"
}
scale() {
    local each=$((tasks / ${SERVICES:=1})) created=0 assigned=0 run=0 unanswered=0 shown=0
    local all=$((each * SERVICES)) first_term dead begin n to_assigned='' to_running='' why='' cpu=() clients=16
    join_in_time
    sample
    first_term=$(last_term) dead=$(declared_dead) begin=$(now_ms)
    for ((n = 1; n <= managers; n++)); do cpu[n]=$(cpu_ms $n); done
    : >"$dir/refused"
    for ((n = 1; n <= clients; n++)); do
        create_services $n $clients $each &
        burners+=($!) # finish() ends them
    done
    while [ -z "$to_running$why" ]; do
        sleep $((all > 200000 ? 2 : 1))
        sample
        [ "$assigned" -lt $all ] || to_assigned=${to_assigned:-$(since "$begin") s}
        [ "$run" -lt $all ] || to_running="$(since "$begin") s"
        why=$(obstacle | head -n 1)
        [ $((SECONDS - shown)) -ge 10 ] || continue
        shown=$SECONDS
        row "  after $(since "$begin") s: created; assigned; running" \
            "$created; $assigned; $run (term $(last_term), $(total live) agents, $(memory_mb "$(cat "$dir/m$lead/pid")") MB)"
    done
    [ -n "$to_running" ] || row "ended by $why after $(since "$begin") s" "$created created, $assigned assigned, $run running"
    row "$all tasks in $SERVICES services: assigned; running" "${to_assigned:-not reached}; ${to_running:-not reached}"
    for ((n = 1; n <= managers; n++)); do
        row "  manager $n$([ $n != "$lead" ] || echo ", the leader"): peak memory; processor time" \
            "$(memory_mb "$(cat "$dir/m$n/pid")") MB; $((($(cpu_ms $n) - cpu[n]) / 1000)) s"
    done
    row "  all agents: peak memory; sessions lost" "$(memory_mb "${fleet_pids[@]}") MB; $(total lost)"
    row "  elections; agents declared dead" "$(($(last_term) - first_term)); $(($(declared_dead) - dead))"
    row "  failed requests: for metrics; to create a service" "$unanswered; $(grep -c '^failed$' "$dir/refused")"
    row "  stalls of the leader's event loop" "$(timeout 5 "$build/ctl" --host "unix://$dir/m$lead/control.sock" metrics | sed -n 's/^skep_loop_stalls_total //p')"
    echo "the managers' most frequent warnings:"
    cat "$dir"/m?/log | awk '$1 ~ /^(warn|error)/ { print $1, $2 }' | sort | uniq -c | sort -rn | head -n 5
    if [ -n "$to_running" ]; then
        [ "$managers" -lt 3 ] || kill_leader
        return 0
    fi
    echo "the last errors of clients, and the managers' last lines:"
    tail -n 3 "$dir/refused" "$dir"/m?/log
    return 1
}
