# The daemons of a host. Found by name among the processes of the host's control group (containers have
# groups of their own), so there are no pid files to be wrong. Nothing restarts a daemon but `lab start`.

daemon_pids() {
    local pid name want=${2:0:15} rc=1 # The kernel keeps 15 characters of a name.
    [ "$want" != registry ] || want=docker-registry
    host_is_up "$1" || return 1
    while read -r pid; do
        read -r name <"/proc/$pid/comm" && [ "$name" = "$want" ] && echo "$pid" && rc=0
    done <"$CGROUP_FREEZER/$LAB_NAME/$1/init/cgroup.procs"
    return $rc
} 2>/dev/null

daemon_is_up() {
    if is_vm "$1"; then [ -n "$(vm_daemon_status "$1" "$2")" ]; else daemon_pids "$1" "$2" >/dev/null; fi
}
daemon_is_down() { ! daemon_is_up "$1" "$2"; }

# daemon_state HOST DAEMON: running, paused, dead, or - when the host is not meant to run it.
daemon_state() {
    local pid daemons stat=''
    read -r daemons <"$LAB/hosts/$1/daemons" || daemons=''
    [[ " $daemons " == *" $2 "* ]] || { echo - && return; }
    if is_vm "$1"; then
        stat=$(vm_daemon_status "$1" "$2") && stat=${stat:+") $stat "}
    else
        pid=$(daemon_pids "$1" "$2") && pid=${pid%%[!0-9]*} && read -r stat <"/proc/$pid/stat"
    fi
    if [ -z "$stat" ]; then
        echo dead
    elif host_is_frozen "$1" || [[ $stat == *') T '* ]]; then
        echo paused
    else
        echo running
    fi
}

# storage_driver: overlay2 where the disk of the lab carries it, else vfs. With LAB_IMAGE_STORE=containerd it is
# that store's name for the same.
storage_driver() {
    local d=$DATA/.probe driver=vfs
    mkdir -p "$d"/{lower/dir,upper,work,merged}
    if mount -t overlay overlay -o "lowerdir=$d/lower,upperdir=$d/upper,workdir=$d/work" "$d/merged" 2>/dev/null; then
        rmdir "$d/merged/dir" 2>/dev/null && driver=overlay2
        umount "$d/merged"
    fi
    rm -rf "$d"
    case ${LAB_IMAGE_STORE:-overlay2}:$driver in
    overlay2:*) echo $driver ;;
    containerd:overlay2) echo overlayfs ;;
    containerd:vfs) echo native ;;
    *) die "LAB_IMAGE_STORE is overlay2 or containerd" ;;
    esac
}

# engine_config LIVE-RESTORE: prints the daemon.json of a host.
engine_config() {
    local more=''
    [ "${LAB_IMAGE_STORE:-}" != containerd ] || more+=', "features": { "containerd-snapshotter": true }'
    [ -z "${LAB_FIREWALL_BACKEND:-}" ] || more+=", \"firewall-backend\": \"$LAB_FIREWALL_BACKEND\""
    echo "{ \"live-restore\": $1, \"insecure-registries\": [\"$NET.250:5000\", \"$NET.250:5001\"]$more }"
}

# daemon_command HOST DAEMON: sets daemon_argv.
daemon_command() {
    local addr config=$DATA/$1/etc-docker/daemon.json
    addr=$(host_addr "$1")
    case $2 in
    dockerd)
        daemon_argv=(dockerd --exec-root /run/docker
            -H unix:///run/docker.sock --pidfile /run/docker.pid --exec-opt native.cgroupdriver=cgroupfs
            --cgroup-parent "/$LAB_NAME/$1/docker")
        # A host whose daemon.json names a data folder or a storage driver has these instead of the lab's.
        grep -q '"data-root"' "$config" || daemon_argv+=(--data-root /var/lib/docker)
        grep -q '"storage-driver"' "$config" || daemon_argv+=(--storage-driver "$(cat "$LAB/storage-driver")")
        ;;
    managerd) daemon_argv=(managerd --state-dir /var/lib/skep --run-dir /run/skep --listen "$addr:2377") ;;
    agentd)
        daemon_argv=(agentd)
        [ ! -e "$LAB/hosts/$1/failpoints" ] || daemon_argv=(env "SKEP_HOLDS=$HOLDS" "$SKEP_BUILD/failpoints/agentd")
        daemon_argv+=(--state-dir /var/lib/skep --run-dir /run/skep --docker unix:///run/docker.sock)
        ;;
    registry) daemon_argv=(bash "$here/lib/registry.sh") ;;
    pebble) daemon_argv=(env -C /etc/skep "${ACME_CA_COMMAND[@]}") ;;
    pebble-challtestsrv) daemon_argv=("${ACME_DNS_COMMAND[@]}") ;;
    esac
}

# Starts without waiting until it serves.
daemon_start() {
    local host=$1 daemon=$2 daemon_argv own_build=SKEP_BUILD_$1
    local HOST_PATH=${!own_build:+${!own_build}:}$HOST_PATH
    host_is_up "$host" || { warn "$host is down; run: lab start $host"; return 1; }
    daemon_is_down "$host" "$daemon" || { warn "$daemon runs already on $host"; return 1; }
    case " $(cat "$LAB/hosts/$host/daemons") " in
    *" $daemon "*) ;;
    *) warn "$host is not meant to run $daemon" && return 1 ;;
    esac
    rm -f "$LAB/ctl-host"
    ! is_vm "$host" || { vm_daemon_start "$host" "$daemon"; return; }
    daemon_command "$host" "$daemon"
    (
        close_fds
        exec </dev/null >>"$LAB/hosts/$host/log/$daemon" 2>&1
        stat -c %s "$LAB/hosts/$host/log/$daemon" >"$LAB/hosts/$host/$daemon.log-start"
        [ "$daemon" != dockerd ] || rm -f "/proc/$(host_init_pid "$host")/root/run/docker.pid"
        # With its nftables backend the engine wants forwarding on, and does not switch it on itself.
        [ "$daemon:${LAB_FIREWALL_BACKEND:-}" != dockerd:nftables ] || host_exec "$host" sysctl -q net.ipv4.ip_forward=1
        # Left behind by kill -9, it would be taken for the new one's until that removes it.
        [ "$daemon" != managerd ] || rm -f "/proc/$(host_init_pid "$host")/root/run/skep/control.sock"
        # The shell in between ends at once, so that the host's init becomes the parent.
        host_exec "$host" bash -c 'cd /; setsid "$@" &' - "${daemon_argv[@]}"
    )
}

# daemon_logged HOST DAEMON TEXT: the daemon has logged this (an extended regular expression) since its latest start.
daemon_logged() {
    tail -c "+$(($(host_fact "$1" "$2.log-start") + 1))" "$LAB/hosts/$1/log/$2" | grep -aqE -- "$3"
}

# agent_logged HOST TEXT: also holds for an agent whose configuration leaves such lines out of its log.
agent_logged() {
    daemon_logged "$1" agentd "(^| )info $2" || grep -qsiE '^log-level +(warn|error)' "$DATA/$1/etc-skep/agentd.conf"
}

# Asks nothing that needs a leader, because there may be none. lab_settle waits for that.
daemon_serves() {
    local run
    run=/proc/$(host_init_pid "$1")/root/run
    daemon_is_up "$1" "$2" || return 1
    case $2 in
    dockerd) [ -S "$run/docker.sock" ] && host_exec "$1" docker version -f '{{.Server.Version}}' >/dev/null ;;
    managerd) [ -S "$run/skep/control.sock" ] && host_exec "$1" ctl -H unix:///run/skep/control.sock version >/dev/null 2>&1 ;;
    agentd) agent_logged "$1" 'agentd\.start ' ;;
    registry) host_exec "$1" curl -s -m 30 --noproxy '*' --fail-early 'http://127.0.0.1:{5000,5001}/v2/' >/dev/null ;;
    pebble) acme_request "$ACME_DIRECTORY" "https://$ACME_ADDRESS:15000/roots/0" --fail-early >/dev/null 2>&1 ;;
    pebble-challtestsrv) acme_dns ready.test 2>/dev/null ;;
    esac
}

# Waits until a started daemon serves; gives up early on one that has ended.
daemon_wait() {
    local end=$((SECONDS + 180)) first=${EPOCHREALTIME/./}
    ! is_vm "$1" || { vm_daemon_wait "$1" "$2"; return; }
    while [ $SECONDS -lt $end ]; do
        daemon_serves "$1" "$2" && return
        pause_since "$first"
        daemon_is_up "$1" "$2" || wait_until 5 daemon_is_up "$1" "$2" || break
    done
    daemon_serves "$1" "$2" && return
    tail -n 5 "$LAB/hosts/$1/log/$2" >&2
    warn "$2 on $1 does not serve; see: lab logs $1 $2"
}

# daemon_bring_up HOST DAEMON: starts it on a host that has just booted, unless systemd does.
daemon_bring_up() { is_vm "$1" || daemon_start "$1" "$2"; }

daemon_start_wait() { daemon_start "$1" "$2" && daemon_wait "$1" "$2"; }

# daemon_signal HOST DAEMON SIGNAL
daemon_signal() {
    daemon_is_up "$1" "$2" || { warn "$2 does not run on $1"; return 1; }
    rm -f "$LAB/ctl-host"
    ! is_vm "$1" || { vm_daemon_signal "$@"; return; }
    # shellcheck disable=SC2046
    kill "-$3" $(daemon_pids "$1" "$2")
}

daemon_kill() {
    daemon_signal "$1" "$2" KILL || return 1
    wait_until 10 daemon_is_down "$1" "$2" || { warn "$2 on $1 survives SIGKILL"; return 1; }
}

daemon_stop() {
    daemon_signal "$1" "$2" TERM || return 1
    wait_until 90 daemon_is_down "$1" "$2" || { warn "$2 on $1 ignores SIGTERM for 90 s"; return 1; }
}

daemon_pause() {
    daemon_signal "$1" "$2" STOP || return 1
    all_stopped() { [ "$(daemon_state "$1" "$2")" = paused ]; }
    wait_until 5 all_stopped "$1" "$2" || { warn "$2 on $1 does not stop"; return 1; }
}

daemon_resume() {
    [ "$(daemon_state "$1" "$2")" = paused ] || { warn "$2 on $1 is not paused"; return 1; }
    daemon_signal "$1" "$2" CONT
}

lab_docker() {
    local host=$1
    shift
    host_exec "$host" docker -H unix:///run/docker.sock "$@"
}

# Hosts whose engine runs.
lab_engines() {
    local host
    for host in $(hosts_with dockerd); do
        [ "$(daemon_state "$host" dockerd)" != running ] || echo "$host"
    done
}

# engine_get HOST PATH
engine_get() {
    if is_vm "$1"; then
        vm_exec "$1" curl -fsS -m 60 --unix-socket /run/docker.sock "http://docker$2" </dev/null
    else
        curl -fsS -m 30 --unix-socket "/proc/$(host_init_pid "$1")/root/run/docker.sock" "http://docker$2"
    fi
}

# "HOST NAME" of every running container, as the engines say: one question each.
lab_containers() {
    local host list jobs=()
    for host in $(lab_engines); do
        {
            list=$(engine_get "$host" /containers/json) &&
                grep -oE '"Names":\["/[^"]*' <<<"$list" | sed "s|.*/|$host |"
        } &
        jobs+=($!)
    done
    wait_all "${jobs[@]}"
}
