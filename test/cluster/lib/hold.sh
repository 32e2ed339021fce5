# Holds background work of the daemons with failure points (common/failpoint.h). Sourced by `lab`.

HOLDS=/run/skep-holds

# lab_failpoints HOST...: only agentd has work to hold, so managerd keeps running.
lab_failpoints() {
    local host
    [ $# -gt 0 ] || die "which host? (lab ps lists them)"
    [ -x "$SKEP_BUILD/failpoints/agentd" ] || die "$SKEP_BUILD/failpoints/agentd is missing; run 'make all'"
    for host; do
        need_up "$host"
        touch "$LAB/hosts/$host/failpoints"
        daemon_stop "$host" agentd && daemon_start_wait "$host" agentd || return 1
    done
    lab_settle
}

# need_work WORK HOST...
need_work() {
    local host
    [ $# -gt 1 ] || die "which work, on which host? See: lab help"
    for host in "${@:2}"; do
        need_up "$host"
        host_exec "$host" test -d "$HOLDS" || die "$host has no failure points; run: lab failpoints $host"
        host_exec "$host" test -f "$HOLDS/$1" || die "no work '$1' can be held; see: lab help"
    done
}

lab_hold() {
    local host
    need_work "$@"
    for host in "${@:2}"; do
        host_exec "$host" touch "$HOLDS/$1.held" || return 1
        host_exec "$host" flock -w 120 "$HOLDS/$1" true || die "$1 on $host has not ended within 120 s"
    done
}

lab_release() {
    local host
    need_work "$@"
    for host in "${@:2}"; do
        host_exec "$host" rm "$HOLDS/$1.held" 2>/dev/null || die "$1 is not held on $host"
    done
}
