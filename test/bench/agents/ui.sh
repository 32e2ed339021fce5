# shellcheck shell=bash
# The part `ui` of run.sh: what `ctl ui` and ten open pages cost. Fails when the pages' state differs from `service ls`,
# or when they are not told that the leader is lost and back.
# The agents have no engine and answer no questions, so the leader relays requests for usage and diagnoses, but no answers.
# shellcheck disable=SC2154,SC2317 # run.sh sets the variables, and wait_for calls the functions

# Processor time of a process in microseconds.
process_us() { cat "/proc/$1"/task/*/schedstat | awk '{ s += $1 } END { printf "%d", s / 1000 }'; }
# share PID: percent of a core over the next seconds.
share() {
    local before seconds=5
    before=$(process_us "$1")
    sleep "$seconds"
    awk -v us=$(($(process_us "$1") - before)) -v s="$seconds" 'BEGIN { printf "%.2f %%", us / s / 10000 }'
}
pages_agree() { [ "$(ctl_on "$lead" service ls --format '{{.Name}} {{.Replicas}}' | sort)" = "$(sort "$dir/page.services")" ]; }
status_has() { grep -q "$1" "$dir/page.status"; }
update_rolling() { ctl_on "$lead" service update -q --detach --no-resolve-image "$@" rolling >/dev/null || fail "no update"; }
updated() { sleep 1 && [ "$(ctl_on "$lead" service inspect --format '{{.UpdateStatus.State}}' rolling)" = completed ]; }
# measure PID FILE: writes the process's processor time and the time that passed, in microseconds: one line for an idle
# period, and one for each of three whole updates. Every update does the same work, at up to five tasks a second.
measure() {
    local n used began
    for n in 0 1 2 3; do
        used=$(process_us "$1") began=$(now_ms)
        if [ $n = 0 ]; then
            sleep "${SECONDS_EACH:-20}"
        else
            update_rolling --update-parallelism 1 --update-delay 200ms --image "box:$n"
            wait_for "the update" updated
        fi
        echo $(($(process_us "$1") - used)) $((($(now_ms) - began) * 1000))
    done >"$2"
}
figures() { awk 'NR == 1 { printf "%.2f %% of a core;", 100 * $1 / $2 } NR > 1 { printf " %d ms in %.0f s", $1 / 1e3, $2 / 1e6 }' "$1"; }
# work FILE IDLE: the median processor time of an update without the share IDLE of its duration, and that duration.
work() { awk -v idle="$2" 'NR > 1 { printf "%d %d\n", $1 - idle * $2, $2 }' "$1" | sort -n | sed -n 2p; }
idle_share() { awk 'NR == 1 { print $1 / $2 }' "$1"; }
# added WITHOUT WITH: compares the work of an update, so that a longer or shorter update does not count as a cost of pages.
added() {
    local idle
    idle=$(idle_share "$1")
    echo "$idle $(idle_share "$2") $(work "$1" "$idle") $(work "$2" "$idle")" |
        awk '{ printf "%.2f %% of a core; %.2f %%", 100 * ($2 - $1), 100 * ($5 - $3) / $6 }'
}
# open_pages URL: ten real pages, so that all their requests count. They close when descriptor 9 does.
open_pages() {
    exec 9> >(nice test/ui/open_pages.py "$1" '#/'{,,} '#/services' '#/services/rolling'{,,} \
        "#/hosts/$(ctl_on "$lead" node ls -q | tail -n 1)" '#/services/service-1' '#/events' >"$dir/pages")
    wait_for "ten pages" test -s "$dir/pages"
}

ui() {
    local services=${SERVICES:-1000} leader_pid server url n used others=()
    local each=$((tasks / services))
    seq $((services - 1)) | xargs -P 4 -I % "$build/ctl" --host "unix://$dir/m$lead/control.sock" service create -q --detach \
        --no-resolve-image --name service-% --replicas "$each" box >/dev/null || fail "no services"
    ctl_on "$lead" service create -q --detach --no-resolve-image --name rolling --replicas $((each + 100)) box >/dev/null
    wait_for "all tasks" running $((services * each + 100))
    leader_pid=$(cat "$dir/m$lead/pid")
    # With a full history, every update also removes as many tasks as it creates.
    ctl_on "$lead" swarm update --task-history-limit 2 >/dev/null || fail "no history limit"
    update_rolling --update-parallelism 0 --update-monitor 100ms --image box:0
    wait_for "the update" updated
    measure "$leader_pid" "$dir/without"
    row "the leader without ctl ui: idle; three updates" "$(figures "$dir/without")"

    used=$(process_us "$leader_pid")
    "$build/ctl" --host "unix://$dir/m$lead/control.sock" ui --listen 127.0.0.1:0 >"$dir/ui.url" 2>"$dir/ui.log" &
    server=$!
    pids+=("$server")
    disown "$server"
    wait_for "the address" test -s "$dir/ui.url"
    url=$(cat "$dir/ui.url")
    row "the first snapshot after the start" "$(test/bench/ui_pages.py snapshot "$url")"
    row "  the leader's processor time for it" "$((($(process_us "$leader_pid") - used) / 1000)) ms"
    row "the snapshot for another page" "$(test/bench/ui_pages.py snapshot "$url")"
    row "the overview is usable (goal: 1000 ms)" "$(test/ui/time_to_usable.py "$url" overview service-1.)"
    row "the list of services is usable (goal: 1000 ms)" "$(test/ui/time_to_usable.py "$url" services rolling)"
    test/bench/ui_pages.py follow "$url" "$dir/page" &
    pids+=($!)
    disown $!
    open_pages "$url"
    measure "$leader_pid" "$dir/with"
    row "the leader with ten pages: idle; three updates" "$(figures "$dir/with")"
    row "  what they add: idle; in an update (goal: 2 %)" "$(added "$dir/without" "$dir/with")"
    update_rolling --image box:4
    row "  ctl ui itself in an update" "$(share "$server"), $(($(awk '/VmRSS/ { print $2 }' "/proc/$server/status") / 1024)) MB"
    exec 9>&-
    wait_for "the update" updated
    wait_for "the pages to agree with service ls" pages_agree

    [ "$managers" -gt 1 ] || return 0
    for ((n = 1; n <= managers; n++)); do [ $n = "$lead" ] || others+=("$(cat "$dir/m$n/pid")"); done
    begin=$(now_ms)
    kill -STOP "${others[@]}"
    wait_for "the pages to hear that there is no leader" status_has '"connected": true, "leader": false'
    row "the majority is lost: the pages say so" "$(since "$begin") s"
    row "  the last snapshot for a new page" "$(test/bench/ui_pages.py snapshot "$url")"
    begin=$(now_ms)
    kill -CONT "${others[@]}"
    wait_for "the pages to hear of a leader" status_has '"leader": true'
    row "it is back: the pages say so" "$(since "$begin") s"
    ctl_on "$lead" service rm rolling >/dev/null || fail "no removal"
    wait_for "the pages to agree with service ls again" pages_agree
}
