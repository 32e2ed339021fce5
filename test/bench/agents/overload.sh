# shellcheck shell=bash
# The parts `starve` and `throttle` of run.sh, which sources this file, and the count of the harm that load does.
# shellcheck disable=SC2154,SC2034 # run.sh sets and reads them
throttle_percent=${THROTTLE_PERCENT:-10} throttle_s=${THROTTLE_S:-60}

# These read the logs, which also show what lasted only for a moment, and need no leader.
logged() { cat "$dir"/m?/log | grep -cF " $1 "; }
last_term() { sed -n 's/^info raft\.state .* term=\([0-9]*\) .*/\1/p' "$dir"/m?/log | sort -n | tail -n 1; }

declare -A earlier
harm_begin() {
    earlier=([down]=$(logged node.down) [disconnected]=$(logged node.disconnected) [term]=$(last_term)
        [lost]=$(total lost) [starts]=$(total starts))
}
# Prints what has happened since harm_begin. All agents were healthy, so a node that was Down fails the run.
harm_report() {
    local down=$(($(logged node.down) - earlier[down])) disconnected=$(($(logged node.disconnected) - earlier[disconnected]))
    row "  nodes Down; Disconnected; sessions lost; elections" \
        "$down; $disconnected; $(($(total lost) - earlier[lost])); $(($(last_term) - earlier[term])) (goal: 0 each)"
    [ $down = 0 ] || rc=1
}
# replaced_report TASKS: fails the run if more than TASKS were started since harm_begin, or more are stored.
replaced_report() {
    local started=$(($(total starts) - earlier[starts])) stored replaced
    stored=$(metric 'skep_objects{kind="task"}')
    replaced=$(((started > stored ? started : stored) - $1))
    row "  tasks replaced" "$replaced (goal: 0)"
    [ $replaced = 0 ] || rc=1
}

# Begins when a tenth of the agents are connected, so that there are sessions to lose.
starve() {
    local live lifted
    tenth_live() { [ "$(total live)" -ge $((agents / 10)) ]; }
    wait_for "a tenth of the agents" tenth_live
    shares_limit managers "$throttle_percent"
    sleep "$throttle_s"
    live=$(total live) lifted=$(now_ms)
    shares_limit managers
    row "all managers share $throttle_percent % of a core for $throttle_s s" "$live agents are connected by then"
    wait_for "$agents agents" all_live
    row "  from then until all are" "$(since "$lifted") s (goal: completes)"
}

# The cluster is normal when every agent has a session, every node is Ready, and one more task of the service `probe` runs within
# 2 s of the command. Older work may still be waiting.
is_normal() {
    local begin
    all_live && [ "$(ctl_on "$lead" node ls --filter role=worker --format '{{.Status}}' | grep -cx Ready)" = "$agents" ] || return
    begin=$(now_ms) probes=$((probes + 1))
    ctl_on "$lead" service scale --detach "probe=$probes" >/dev/null || return
    wait_for "the probe" service_runs probe $probes
    [ $(($(now_ms) - begin)) -le 2000 ]
}
service_runs() { [ "$(ctl_on "$lead" service ls --filter "name=$1" --format '{{.Replicas}}')" = "$2/$2" ]; }
throttle() {
    local throttled=managers/$lead lifted probes=0 watcher
    create_service probe 0
    harm_begin
    shares_limit "$throttled" "$throttle_percent"
    create_service "s$tasks" "$tasks"
    sleep "$throttle_s"
    shares_limit "$throttled"
    lifted=$(now_ms)
    row "$tasks tasks, the leader at $throttle_percent % of a core for $throttle_s s" "$(total running) run by then"
    all_run() { reports_ended "$tasks" && service_runs "s$tasks" "$tasks"; }
    {
        wait_for "$tasks tasks" all_run
        row "  from then until all run" "$(since "$lifted") s"
    } &
    watcher=$! pids+=($!)
    wait_for "a normal cluster" is_normal
    row "  from then until the cluster is normal" "$(since "$lifted") s (goal: 60 s)"
    wait "$watcher" || rc=1
    unset 'pids[-1]'
    wait_for "a leader" has_leader
    harm_report
    replaced_report $((tasks + probes))
}
