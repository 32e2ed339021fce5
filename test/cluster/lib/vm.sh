# The nodes of a lab with LAB_VM=1: virtual machines (machines.sh) whose systemd runs the package's units. Each function
# here does for such a host what its namesake in host.sh or daemon.sh does for the others. Sourced by `lab`.

MACHINES=$DATA/machines
# shellcheck disable=SC2034 # qemu.sh uses it
MACHINE_GATEWAY=$NET.1
# A virtual machine sees these folders at the same place: the checkout read-only, and the others as all hosts share them.
VM_SHARES=(/tmp /srv "$root")

is_vm() { [ -e "$LAB/hosts/$1/vm" ]; }

# vm_prepare: makes what all machines of a lab need, which the first time takes some minutes.
vm_prepare() {
    need_tools qemu-system-x86_64:qemu-system-x86 qemu-img:qemu-utils ssh:openssh-client systemd-id128:systemd depmod:kmod
    if [ ! "$SKEP_BUILD" -ef "$root/build/release" ] || compgen -v SKEP_BUILD_ >/dev/null; then
        die "virtual machines run the package of this checkout; unset SKEP_BUILD and the like, or LAB_VM"
    fi
    mkdir -p "$MACHINES" && machines_prepare && "$here/machines/vm_disk.sh" node >"$LAB/vm-disk"
}

# vm_install HOST: gives the machine its disk. The shared folders are mounted after systemd has emptied the machine's own /tmp.
vm_install() {
    local up=$MACHINES/$1/up units=$MACHINES/$1/up/etc/systemd/system daemon i
    mkdir -p "$units/sysinit.target.wants" "$up/etc/docker" "$up/opt/lasting"
    ln -s "$LAB/hosts/$1/log" "$MACHINES/$1/log"
    hosts_file >"$up/etc/hosts"
    printf 'nameserver %s\noptions timeout:1 attempts:1\n' "$NET.1" >"$up/etc/resolv.conf"
    cp "$DATA/$1/etc-docker/daemon.json" "$up/etc/docker/"
    [ -z "${LAB_PATIENT:-}" ] ||
        printf '%s\n' 'raft-heartbeat 500ms' 'raft-election 5s' | install -Dm 644 /dev/stdin "$up/etc/skep/managerd.conf"
    for daemon in dockerd managerd agentd; do
        [[ " $(host_fact "$1" daemons) " == *" $daemon "* ]] || ln -s /dev/null "$units/$(vm_unit $daemon)"
    done
    {
        printf '%s\n' '[Unit]' DefaultDependencies=no After=systemd-tmpfiles-setup.service Before=sysinit.target \
            '[Service]' Type=oneshot RemainAfterExit=yes
        for i in "${!VM_SHARES[@]}"; do
            echo "ExecStart=mount -t 9p -o X-mount.mkdir,trans=virtio,version=9p2000.L,msize=512000 share$i \"${VM_SHARES[i]}\""
        done
        echo 'ExecStart=cat /proc/sys/kernel/random/boot_id'
        echo SyslogIdentifier=boot-id
    } >"$units/lab-shares.service"
    ln -s ../lab-shares.service "$units/sysinit.target.wants/"
    # shellcheck disable=SC2034 # machine_install uses it
    MACHINE_DISKS[$1]=$(<"$LAB/vm-disk")
    machine_declare "$1" "$(host_addr "$1")" && machine_install "$1"
}

vm_is_up() {
    local pid name
    read -r pid <"$MACHINES/$1/pid" && read -r name <"/proc/$pid/comm" && [[ $name == qemu-* ]]
} 2>/dev/null

# vm_mark_log HOST DAEMON: notes where the log of the daemon's next start begins.
vm_mark_log() { touch "$LAB/hosts/$1/log/$2" && stat -c %s "$LAB/hosts/$1/log/$2" >"$LAB/hosts/$1/$2.log-start"; }

vm_boot() {
    local host=$1 daemon shares=() i
    [ -e "$MACHINES/$host/disk" ] || vm_install "$host" || return 1
    for i in "${!VM_SHARES[@]}"; do
        shares+=(-virtfs "local,path=${VM_SHARES[i]},mount_tag=share$i,security_model=none,multidevs=remap")
    done
    shares[-1]+=,readonly=on
    for daemon in dockerd managerd agentd; do vm_mark_log "$host" $daemon; done
    machine_cut "$host" # it may have shut down by itself
    cgroup_make "$host"
    (
        close_fds
        echo 0 >"$(cgroup_dir "$host")/init/cgroup.procs" && machine_start "$host" "$(host_addr "$host")" "${shares[@]}"
    ) || { warn "qemu did not start for $host"; return 1; }
    machine_ready "$host" >&2 || { warn "$host did not boot"; return 1; }
    [ ! -e "$LAB/acme-root.pem" ] || acme_attach "$host"
}

# vm_remove_private_tmp HOST: systemd makes a folder in the shared /tmp for each unit, and a power cut leaves it there.
vm_remove_private_tmp() {
    local boot
    for boot in $(sed -n 's/^[^ ]* boot-id[^ ]* \([0-9a-f-]\{36\}\)$/\1/p' "$LAB/hosts/$1/log/init" | tr -d -); do
        rm -rf --one-file-system "/tmp/systemd-private-$boot-"*
    done
} 2>/dev/null

vm_kill() {
    rm -f "$LAB/ctl-host"
    kill -9 "$(<"$MACHINES/$1/pid")" 2>/dev/null
    cgroup_freeze "$1" 0
    machine_cut "$1"
    vm_remove_private_tmp "$1"
}

vm_is_down() { ! vm_is_up "$1"; }

vm_stop() {
    vm_exec "$1" systemctl poweroff --no-block
    wait_until 600 vm_is_down "$1" || { warn "$1 does not shut down"; return 1; }
    vm_kill "$1"
}

# Unlike a local command, ssh reads its input whether or not the command does. The shared /tmp cannot hold a socket.
vm_exec() { on "$1" "TMPDIR=/var/tmp PATH=\$PATH:${SKEP_BUILD@Q} exec $(printf '%q ' "${@:2}")"; }

# lab_advance SECONDS
lab_advance() {
    local host jobs=()
    [ -n "${LAB_VM:-}" ] || die "only virtual machines have clocks of their own; see LAB_VM in: lab help"
    [[ ${1:-} =~ ^[1-9][0-9]{0,8}$ ]] || die "advance takes a number of seconds"
    set -- $(($(machines_time) - EPOCHSECONDS + $1))
    echo "$1" >"$MACHINES/ahead"
    for host in $(all_hosts); do
        vm_is_up "$host" || continue
        vm_exec "$host" date -s "@$(machines_time)" </dev/null >/dev/null &
        jobs+=($!)
    done
    wait_all "${jobs[@]}"
}

# lab_disk HOST save|restore|hang|slow|work
lab_disk() {
    is_vm "${1:-}" || die "only virtual machines have disks of their own; see LAB_VM in: lab help"
    local disk=$MACHINES/$1/disk
    case ${2:-} in
    save) machine_monitor "$1" stop && cp "$disk" "$disk.saved" && machine_monitor "$1" cont ;;
    restore) vm_kill "$1" && cp "$disk.saved" "$disk" ;;
    hang) rm -f "$LAB/ctl-host" && machine_monitor "$1" 'block_set_io_throttle virtio0 1 0 0 0 0 0' ;;
    slow) machine_monitor "$1" 'block_set_io_throttle virtio0 0 0 0 5 0 0' ;;
    work) machine_monitor "$1" 'block_set_io_throttle virtio0 0 0 0 0 0 0' ;;
    *) die "disk takes a host and one of save, restore, hang, slow and work" ;;
    esac
}

# lab_memory HOST save|restore: qemu saves no machine that has a shared folder mounted in any namespace.
lab_memory() {
    is_vm "${1:-}" || die "only virtual machines have memory of their own; see LAB_VM in: lab help"
    case ${2:-} in
    save)
        # shellcheck disable=SC2016 # the machine expands it
        vm_exec "$1" sh -c 'for p in $(lsns -nt mnt -o pid); do nsenter -t $p -m umount -alt 9p; done' </dev/null 2>/dev/null
        machine_monitor "$1" 'savevm saved'
        ;;
    restore) ssh -F "$MACHINES/ssh_config" -O exit "$1" 2>/dev/null; machine_monitor "$1" 'loadvm saved' ;;
    *) die "memory takes a host, and save or restore" ;;
    esac
}

# ---- daemons ---------------------------------------------------------------------------------------

vm_unit() { if [ "$1" = dockerd ]; then echo docker.service; else echo "skep-$1.service"; fi; }

# vm_daemon_status HOST DAEMON: prints the state letter of its process, or nothing.
vm_daemon_status() {
    vm_is_up "$1" || return 0
    host_is_frozen "$1" && echo T && return
    on "$1" "for pid in \$(</sys/fs/cgroup/system.slice/$(vm_unit "$2")/cgroup.procs); do
        read -r _ name state _ </proc/\$pid/stat && [ \$name = '($2)' ] && echo \$state && break; done" </dev/null 2>/dev/null
}

vm_daemon_start() {
    vm_mark_log "$1" "$2"
    [ "$2" != agentd ] || [ ! -e "$LAB/hosts/$1/failpoints" ] || vm_exec "$1" sh -ec 'mkdir -p "$0" && cat >"$0/failpoints.conf" &&
        systemctl daemon-reload' /etc/systemd/system/skep-agentd.service.d <<UNIT || return 1
[Service]
Environment=SKEP_HOLDS=$HOLDS
ExecStart=
ExecStart="$SKEP_BUILD/failpoints/agentd"
UNIT
    # The agent's unit would start an engine that the lab has stopped.
    on "$1" "systemctl start $([ "$2" != agentd ] || echo --job-mode=ignore-requirements) $(vm_unit "$2")" </dev/null
}

# The units say when they serve. Asking again and again would slow the boot down.
vm_daemon_wait() {
    on "$1" "timeout 900 systemctl -q is-system-running --wait
        for _ in {1..60}; do systemctl -q is-active $(vm_unit "$2") && exit; sleep 2; done; false" </dev/null ||
        warn "$2 on $1 does not serve; see: lab logs $1 $2"
}

# vm_daemon_signal HOST DAEMON SIGNAL: a daemon that is ended stays down, although its unit would restart it. One that is
# paused for half a minute is restarted by its unit's watchdog.
vm_daemon_signal() {
    local unit socket='' signal setting
    unit=$(vm_unit "$2") && signal="systemctl kill --kill-whom=main $unit -s"
    [ "$2" != dockerd ] || socket=docker.socket
    case $3 in
    TERM) on "$1" "systemctl stop $socket $unit" ;;
    KILL) # The unit is stopped last: its SIGTERM and SIGCONT would let the daemon end in good order.
        setting=/run/systemd/system/$unit.d/killed.conf
        on "$1" "$signal STOP && mkdir -p ${setting%/*} && printf '[Service]\nRestart=no\n' >$setting && systemctl daemon-reload &&
            $signal KILL && systemctl stop $socket $unit && rm $setting && systemctl daemon-reload"
        ;;
    *) on "$1" "$signal $3" ;;
    esac </dev/null
}

# vm_ui HOST [OPTION...]: ssh forwards the server's port from this machine's network, where this ssh itself runs.
vm_ui() {
    local port said
    said=$(mktemp "$MACHINES/$1/ui.XXXX") || return 1
    vm_exec "$1" ctl ui "${@:2}" >"$said" 2>&1 &
    until port=$(sed -n 's|^https\?://127\.0\.0\.1:\([0-9]*\).*|\1|p' "$said") && [ -n "$port" ]; do
        kill -0 $! || { cat "$said" && return 1; }
        sleep 0.2
    done
    ssh -F "$MACHINES/ssh_config" -o ControlPath=none -o ExitOnForwardFailure=yes -fN -L "127.0.0.1:$port:127.0.0.1:$port" \
        -o "ProxyCommand=nsenter -t $(switch_pid) -n busybox nc %h 22" "$1" && cat "$said"
    wait
}
