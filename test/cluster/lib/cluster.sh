# Bringing a lab up and down, asking its cluster, and looking for what it left behind.

LAB_MANAGERS_MAX=50 # addresses .11 to .60
LAB_WORKERS_MAX=99  # addresses .101 to .199

# ---- up ------------------------------------------------------------------------------------------

lab_up() {
    local managers=3 workers=2 dedicated='' registry='' live_restore=false standalone='' acme=''
    # Without a trap bash forgets an interrupt when the command it waits for ends well all the same.
    trap 'trap "" INT TERM HUP; exit 130' INT
    trap 'trap "" INT TERM HUP; exit 143' TERM HUP
    while [ $# -gt 0 ]; do
        case $1 in
        -m) managers=${2:-} && shift ;;
        -w) workers=${2:-} && shift ;;
        --dedicated-managers) dedicated=managerd ;;
        --registry) registry=1 ;;
        --standalone) standalone=1 ;;
        --acme) acme=1 ;;
        --live-restore) live_restore=true ;;
        *) die "up does not know '$1'; see: lab help" ;;
        esac
        shift
    done
    [[ $managers =~ ^[0-9]+$ ]] && [ "$managers" -ge 1 ] && [ "$managers" -le $LAB_MANAGERS_MAX ] ||
        die "-m takes 1 to $LAB_MANAGERS_MAX"
    [[ $workers =~ ^[0-9]+$ ]] && [ "$workers" -le $LAB_WORKERS_MAX ] || die "-w takes 0 to $LAB_WORKERS_MAX"
    need_tools ${registry:+docker-registry:docker-registry htpasswd:apache2-utils} \
        ${acme:+pebble:pebble uacme:uacme haproxy:haproxy openssl:openssl curl:curl}
    [ -n "${LAB_NO_CLUSTER:-}" ] || need_programs
    if [ -e "$LAB/switch.pid" ] && switch_is_up; then
        die "a lab is up in $LAB; run: lab down"
    fi
    [ ! -e "$LAB" ] || [ -z "$(ls -A "$LAB")" ] || [ -e "$LAB/storage-driver" ] ||
        die "$LAB exists and is no lab"
    trap 'lab_up_failed' EXIT
    lab_remove # what a crash of the machine left
    lab_build "$managers" "$workers" "$dedicated" "$registry" "$live_restore" "$standalone" "$acme" || exit 1
    trap - EXIT INT TERM HUP
    echo "lab: $LAB_NAME is up: $(all_hosts | tr '\n' ' ')"
}

lab_up_failed() {
    trap - EXIT
    trap '' INT TERM HUP
    kill_trees $(jobs -p)
    wait 2>/dev/null
    if [ -n "${LAB_KEEP:-}" ]; then
        echo "lab: up failed; kept for a look: $LAB" >&2
    else
        echo "lab: up failed; removing what was there" >&2
        lab_down
    fi
    exit 1
}

# kill_trees PID...: with all their children, which would go on alone and make anew what is being removed.
kill_trees() {
    local pid
    for pid; do
        kill -STOP "$pid" # has no more children from here on
        kill_trees $(pgrep -P "$pid")
        kill -9 "$pid"
    done
} 2>/dev/null

# lab_build MANAGERS WORKERS DAEMONS-OF-MANAGERS REGISTRY LIVE-RESTORE STANDALONE ACME; an empty third: all daemons
lab_build() {
    local host jobs=() daemons="dockerd managerd agentd"
    [ -z "${LAB_NO_CLUSTER:-}" ] || daemons=dockerd
    # First the file that says "a lab": interrupted from here on, `down` and the next `up` remove the rest.
    mkdir -p "$LAB" && : >"$LAB/storage-driver" || return 1
    mkdir -p "$LAB/hosts" "$DATA"
    storage_driver >"$LAB/storage-driver"
    [ -z "${LAB_VM:-}" ] || vm_prepare || return 1
    net_up || return 1
    lab_define_nodes "$1" "$2" "${3:-$daemons}" "$daemons"
    host_define client client "$NET.200" ""
    [ -z "$4" ] || host_define registry registry "$NET.250" registry
    [ -z "$6" ] || host_define standalone standalone "$NET.201" dockerd
    [ -z "$7" ] || host_define acme acme "$ACME_ADDRESS" "pebble-challtestsrv pebble"
    for host in $(all_hosts); do
        engine_config "$5" >"$DATA/$host/etc-docker/daemon.json"
    done
    image_busybox "$LAB/busybox.tar" &
    jobs=($!)
    for host in $(all_hosts); do
        host_boot "$host" &
        jobs+=($!)
    done
    wait_all "${jobs[@]}" || return 1
    ! acme_exists || acme_start || return 1
    lab_start_engines || return 1
    [ -n "${LAB_NO_CLUSTER:-}" ] || lab_start_cluster
}

# lab_define_nodes MANAGERS WORKERS DAEMONS-OF-MANAGERS DAEMONS-OF-WORKERS
lab_define_nodes() {
    local i
    for ((i = 1; i <= $1; i++)); do host_define "m$i" manager "$NET.$((10 + i))" "$3"; done
    for ((i = 1; i <= $2; i++)); do host_define "w$i" worker "$NET.$((100 + i))" "$4"; done
}

# lab_replace MANAGERS WORKERS
lab_replace() {
    local host config jobs=() daemons="dockerd managerd agentd"
    [[ $* =~ ^[1-9][0-9]?\ (0|[1-9][0-9]?)$ && $1 -le $LAB_MANAGERS_MAX ]] ||
        die "replace takes 1 to $LAB_MANAGERS_MAX managers and 0 to $LAB_WORKERS_MAX workers"
    config=$(<"$DATA/client/etc-docker/daemon.json")
    [ -z "${SKEP_LAB_LOGS:-}" ] || lab_save_logs "$SKEP_LAB_LOGS/replaced"
    for host in $(hosts_of manager) $(hosts_of worker); do
        ! host_is_up "$host" || host_kill "$host" || return 1
        rm -rf --one-file-system "$LAB/hosts/$host" "${DATA:?}/$host" "${MACHINES:?}/$host"
    done
    lab_define_nodes "$1" "$2" "$daemons" "$daemons"
    for host in $(all_hosts); do
        ! host_is_up "$host" || hosts_file | host_exec "$host" tee /etc/hosts >/dev/null
    done
    image_busybox "$LAB/busybox.tar" || return 1
    for host in $(hosts_with agentd); do
        echo "$config" >"$DATA/$host/etc-docker/daemon.json"
        { host_boot "$host" && lab_start_engine "$host"; } &
        jobs+=($!)
    done
    wait_all "${jobs[@]}" && lab_start_cluster
}

lab_start_engine() { daemon_bring_up "$1" dockerd && daemon_wait "$1" dockerd && image_load "$LAB/busybox.tar" "$1"; }

lab_start_engines() {
    local host jobs=()
    for host in $(hosts_with dockerd); do
        lab_start_engine "$host" &
        jobs+=($!)
    done
    for host in $(hosts_with registry); do
        daemon_start_wait "$host" registry &
        jobs+=($!)
    done
    wait_all "${jobs[@]}"
    local rc=$?
    rm -f "$LAB/busybox.tar"
    return $rc
}

lab_start_cluster() {
    local host first token jobs=()
    for host in $(hosts_with managerd); do daemon_bring_up "$host" managerd || return 1; done
    for host in $(hosts_with managerd); do daemon_wait "$host" managerd || return 1; done
    for host in $(hosts_with agentd); do daemon_bring_up "$host" agentd || return 1; done
    for host in $(hosts_with agentd); do daemon_wait "$host" agentd || return 1; done
    first=$NET.11
    host_exec m1 ctl swarm init --advertise-addr "$first" ${LAB_PATIENT:+--fast-failover=false --dispatcher-heartbeat 10s} \
        ${LAB_ENCRYPT:+--encrypt-networks} >/dev/null || { warn "swarm init failed on m1"; return 1; }
    ! acme_exists || host_exec m1 ctl swarm update --acme-directory "$ACME_DIRECTORY" >/dev/null || return 1
    token=$(host_exec m1 ctl swarm join-token -q manager) || return 1
    for host in $(hosts_of manager); do
        [ "$host" = m1 ] || lab_join "$host" "$token" || return 1
    done
    token=$(host_exec m1 ctl swarm join-token -q worker) || return 1
    for host in $(hosts_of worker); do
        lab_join "$host" "$token" &
        jobs+=($!)
    done
    wait_all "${jobs[@]}" || return 1
    if wait_until 120 lab_is_ready; then
        lab_settle
        return
    fi
    host_exec m1 ctl node ls >&2
    warn "not every node became Ready within 120 s"
}

hosts_of() {
    local h
    for h in $(all_hosts); do [ "$(host_role "$h")" != "$1" ] || echo "$h"; done
}

lab_join() {
    join() { host_exec "$1" ctl swarm join --token "$2" --advertise-addr "$(host_addr "$1")" "$NET.11:2377" >/dev/null; }
    has_joined() { host_has_identity "$1" || join "$@"; }
    join "$@" && return
    # An emulated host on a busy machine can be too slow for the command's time limits. Its daemon then goes on with the join.
    is_vm "$1" && wait_until 300 has_joined "$@" && return
    warn "$1 could not join"
}

# Every host that runs a node is listed as Ready. A dedicated manager has no agent, hence no state.
lab_is_ready() {
    local want nodes
    nodes=$(host_exec m1 timeout 3 ctl node ls --format '{{.Hostname}} {{.Status}} {{.ManagerStatus}}') || return 1
    for want in $(hosts_with agentd); do
        grep -qE "^$want Ready( |\$)" <<<"$nodes" || return 1
    done
    [ "$(grep -cE ' (Leader|Reachable)$' <<<"$nodes")" -eq "$(hosts_of manager | wc -l)" ]
}

host_has_identity() {
    if is_vm "$1"; then
        vm_is_up "$1" && ! host_is_frozen "$1" && vm_exec "$1" test -e /var/lib/skep/identity/node.pem </dev/null
    else
        [ -e "$DATA/$1/skep/identity/node.pem" ]
    fi
}

# lab_is_settled: sets `unsettled` to what is missing. A host that has left or was removed is no node.
lab_is_settled() {
    local host nodes unchecked names='' old=''
    nodes=$(lab_ctl node ls --format '{{.Hostname}} {{.Status}}' 2>&1) || { unsettled=$nodes && return 1; }
    for host in $(hosts_with managerd); do
        host_has_identity "$host" || continue
        grep -q "^$host " <<<"$nodes" || continue
        if [ "$(daemon_state "$host" agentd)" = running ]; then
            unsettled="$host has no session, or is not Ready"
            agent_logged "$host" 'session\.open ' && grep -qx "$host Ready" <<<"$nodes" || return 1
            ! daemon_logged "$host" agentd ' agentd\.start version=0\.[123]\.' || old=1
        elif [ "$(daemon_state "$host" agentd)" != - ] || [ "$(daemon_state "$host" managerd)" != running ]; then
            continue
        fi
        names+="|$host"
    done
    # Releases before 0.4.0 neither send nor list these reports.
    [ -z "$old" ] || return 0
    unchecked=$(lab_ctl status --format '{{.Frozen}}{{range .Unchecked}}{{"\n"}}{{.}}{{end}}' 2>&1)
    unsettled=$unchecked
    [[ $unchecked == false* ]] && ! grep -qE "(no heartbeat|still checking|not reported).*:.* (${names#|})[,. ]" <<<"$unchecked"
}

lab_settle() {
    local unsettled
    wait_until 120 lab_is_settled || warn "the cluster has not settled within 120 s: $unsettled"
}

# ---- asking --------------------------------------------------------------------------------------

# lab ctl: on the manager that answered last, unless something was done to the lab since.
lab_ctl() {
    local host='' candidates='' error='' rc
    [ ! -e "$LAB/ctl-host" ] || read -r host <"$LAB/ctl-host"
    if [ -z "$host" ]; then
        for host in $(hosts_of manager) $(hosts_of worker); do
            [ "$(daemon_state "$host" managerd)" = running ] && candidates="$candidates $host"
        done
        for host in $candidates; do
            if host_exec "$host" timeout 3 ctl node ls -q </dev/null >/dev/null 2>&1; then
                echo "$host" >"$LAB/ctl-host"
                break
            fi
            host=
        done
        [ -n "$host" ] || read -r host _ <<<"$candidates"
    fi
    [ -n "$host" ] || die "no managerd runs"
    # A manager may have been demoted or lost its peers: after a failure the next call looks anew, and
    # one that is no manager any more has done nothing, so that is now.
    if [ -t 2 ]; then # a person is there to look anew, and sees questions before they are answered
        host_exec "$host" ctl "$@" && return
        rc=$?
    else
        { error=$(host_exec "$host" ctl "$@" 2>&1 >&3 3>&-); rc=$?; } 3>&1
        [ -z "$error" ] || printf '%s\n' "$error" >&2
        [ $rc -ne 0 ] || return 0
    fi
    rm -f "$LAB/ctl-host"
    if [ -z "${lab_ctl_again:-}" ] && [[ $error == *'not a swarm manager'* ]]; then
        lab_ctl_again=1 lab_ctl "$@"
        return
    fi
    return $rc
}

lab_ps() {
    local host state
    printf '%-10s %-9s %-13s %-8s %-9s %-9s %-9s\n' HOST ROLE ADDRESS STATE DOCKERD MANAGERD AGENTD
    for host in $(all_hosts); do
        state=down
        host_is_up "$host" && state=up && host_is_frozen "$host" && state=paused
        printf '%-10s %-9s %-13s %-8s %-9s %-9s %-9s\n' "$host" "$(host_role "$host")" "$(host_addr "$host")" \
            $state "$(daemon_state "$host" dockerd)" "$(daemon_state "$host" managerd)" "$(daemon_state "$host" agentd)"
    done
    net_cuts | sed 's/^/cut: /'
}

# ---- down ----------------------------------------------------------------------------------------

# Removes everything a lab of this name may hold, whatever state it is in. Hosts whose boot was
# interrupted have no init on record, but a cgroup and a command line.
lab_remove() {
    local host rest
    for host in $(all_hosts); do cgroup_freeze "$host" 0 2>/dev/null; done
    # Killed again in each look: what was about to fork has a child by now.
    lab_is_dead() {
        rest=$(lab_processes)
        # shellcheck disable=SC2086
        [ -z "$rest" ] || { kill -9 $rest; cgroup_thaw_all ""; false; }
    }
    wait_until 15 lab_is_dead
    for host in $(all_hosts); do ! is_vm "$host" || vm_remove_private_tmp "$host"; done
    [ -z "${SKEP_LAB_USAGE:-}" ] || usage_ms "$LAB_NAME" >>"$SKEP_LAB_USAGE"
    cgroup_remove ""
    # What an interrupted `up` had mounted for a look (storage_driver), innermost first.
    awk -v a="$LAB/" -v b="$DATA/" 'index($5, a) == 1 || index($5, b) == 1 { print $5 }' /proc/self/mountinfo |
        sort -r | while read -r rest; do umount -l "$rest"; done
    rm -rf --one-file-system "$LAB" "$DATA"
    [ -z "$(lab_leftovers)" ]
}

# lab_save_logs DIR: one file per daemon.
lab_save_logs() {
    local host log
    mkdir -p "$1" || return 1
    for host in $(all_hosts); do
        for log in "$LAB/hosts/$host/log"/*; do
            [ ! -f "$log" ] || cat "$log" >>"$1/$host.${log##*/}"
        done
    done
}

lab_down() {
    [ ! -e "$LAB" ] || [ -z "$(ls -A "$LAB")" ] || [ -e "$LAB/storage-driver" ] || die "$LAB is no lab"
    [ -z "${SKEP_LAB_LOGS:-}" ] || lab_save_logs "$SKEP_LAB_LOGS"
    wait_until 20 lab_remove && return
    lab_leftovers
    warn "not everything is gone"
}

lab_processes() {
    {
        host_processes ""
        pgrep -f "^lab-switch $LAB infinity|lib/init\.sh $LAB |^ssh(: | -F )$MACHINES/"
    } | sort -u
}

# Prints what is left of a lab: processes, mounts, cgroups, files. A namespace without a process and
# without a mount does not exist.
lab_leftovers() {
    local found m
    found=$(
        for m in $(cgroup_mounts); do find "$m/$LAB_NAME" -maxdepth 0 -printf 'cgroup %p\n' 2>/dev/null; done
        lab_processes | sed 's/^/process /'
        awk -v lab="$LAB/" 'index($5 "/", lab) == 1 { print "mount", $5 }' /proc/self/mountinfo
        for m in "$LAB" "$DATA"; do [ ! -e "$m" ] || echo "file $m"; done
    )
    [ -z "$found" ] && return
    echo "$found"
    return 1
}

# lab_ui HOST [OPTION...]: the server is a process of the host and ends with it, but it listens in this machine's network.
lab_ui() {
    local host=$1 out server
    shift
    out=$(mktemp "$LAB/hosts/$host/log/ui.XXXX") || return 1
    (
        close_fds
        echo 0 >"$(cgroup_dir "$host")/init/cgroup.procs" || exit 1
        ! is_vm "$host" || { vm_ui "$host" "$@"; exit; }
        unset DOCKER_HOST DOCKER_CONTEXT SKEP_HOST
        PATH=$HOST_PATH exec setsid nsenter -t "$(host_init_pid "$host")" -m -u -i -p -- ctl ui "$@"
    ) </dev/null >"$out" 2>&1 &
    server=$!
    has_answered() { grep -q '^https\?://' "$out" || ! kill -0 "$server" 2>/dev/null; }
    wait_until 60 has_answered
    grep '^https\?://' "$out" || die "ctl ui did not start: $(cat "$out")"
}
