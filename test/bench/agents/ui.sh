# shellcheck shell=bash
# The part `ui` of run.sh: what `ctl ui` and ten open pages cost. Fails when the pages' state differs from `service ls`,
# or when they are not told that the leader is lost and back.
# shellcheck disable=SC2154,SC2317 # run.sh sets the variables, and wait_for calls the functions

# Processor time of a process in microseconds.
process_us() { cat "/proc/$1"/task/*/schedstat | awk '{ s += $1 } END { printf "%d", s / 1000 }'; }
# share PID: percent of a core over the next seconds.
share() {
    local before seconds=${SECONDS_EACH:-15}
    before=$(process_us "$1")
    sleep "$seconds"
    awk -v us=$(($(process_us "$1") - before)) -v s="$seconds" 'BEGIN { printf "%.2f %%", us / s / 10000 }'
}
pages_agree() { [ "$(ctl_on "$lead" service ls --format '{{.Name}} {{.Replicas}}' | sort)" = "$(sort "$dir/page.services")" ]; }
status_has() { grep -q "$1" "$dir/page.status"; }
# roll IMAGE: starts an update that replaces five tasks a second for longer than a measurement.
roll() {
    ctl_on "$lead" service update -q --detach --no-resolve-image --update-parallelism 1 --update-delay 200ms \
        --update-monitor 100ms --image "$1" rolling >/dev/null || fail "no update"
}

ui() {
    local services=${SERVICES:-1000} leader_pid server url n others=()
    local each=$((tasks / services))
    seq $((services - 1)) | xargs -P 4 -I % "$build/ctl" --host "unix://$dir/m$lead/control.sock" service create -q --detach \
        --no-resolve-image --name service-% --replicas "$each" box >/dev/null || fail "no services"
    ctl_on "$lead" service create -q --detach --no-resolve-image --name rolling --replicas $((each + 100)) box >/dev/null
    wait_for "all tasks" running $((services * each + 100))
    leader_pid=$(cat "$dir/m$lead/pid")
    row "the leader without ctl ui: idle" "$(share "$leader_pid") of a core"
    roll box:2
    row "  during a rolling update" "$(share "$leader_pid")"

    "$build/ctl" --host "unix://$dir/m$lead/control.sock" ui --listen 127.0.0.1:0 >"$dir/ui.url" 2>"$dir/ui.log" &
    server=$!
    pids+=("$server")
    disown "$server"
    wait_for "the address" test -s "$dir/ui.url"
    url=$(cat "$dir/ui.url")
    row "the first snapshot after the start" "$(test/bench/ui_pages.py snapshot "$url")"
    row "the snapshot for another page (goal: 1 s on screen)" "$(test/bench/ui_pages.py snapshot "$url")"
    row "the overview is painted in Chromium (goal: 1000 ms)" "$(test/ui/time_to_usable.py "$url") ms"
    test/bench/ui_pages.py follow "$url" 10 "$dir/page" &
    pids+=($!)
    disown $!
    roll box:3
    row "the leader with ten pages: during a rolling update" "$(share "$leader_pid") (goal: 2 % more)"
    row "  ctl ui itself" "$(SECONDS_EACH=3 share "$server"), $(($(awk '/VmRSS/ { print $2 }' "/proc/$server/status") / 1024)) MB"
    ctl_on "$lead" service update -q --detach --no-resolve-image --update-parallelism 0 --image box:4 rolling >/dev/null
    sleep 3
    wait_for "the pages to agree with service ls" pages_agree
    row "  idle" "$(share "$leader_pid") (goal: 2 % more)"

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
