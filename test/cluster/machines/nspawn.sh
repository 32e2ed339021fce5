# Machines as containers of systemd-nspawn. The disk of each is this machine's, with what it changes in memory.
# Sourced by lib/machines.sh.
NSPAWN_OPTIONS=(--register=no --keep-unit --capability=all '--system-call-filter=@keyring bpf') # as Docker needs
# shellcheck disable=SC2034 # lib/machines.sh uses them
MACHINE_BOOT_S=90 MACHINE_CONNECT_S=5

# machine_mount HOST SYSTEM: mounts the host's disk, and gives it a name and a machine ID of its own.
machine_mount() {
    local dir=$MACHINES/$1
    mkdir -p "$dir/work" "$dir/root" &&
        mount -t overlay overlay -o "lowerdir=$2,upperdir=$dir/up,workdir=$dir/work" "$dir/root" && machine_name "$1" "$dir/root"
}

machine_boot() { # HOST ADDRESS
    local dir=$MACHINES/$1 root=$MACHINES/$1/root
    mkdir -p "$dir/up" "$dir/engine"
    mknod "$dir/up/root" c 0 0 # an overlayfs whiteout: removing a large home folder file by file takes minutes
    machine_mount "$1" "${MACHINE_DISKS[$1]:-/}" || return 1
    # A fresh host: nothing of this one's services, data and identity.
    rm -rf "$root"/etc/systemd/system/*.wants "$root"/etc/skep "$root"/var/lib/skep "$root"/var/lib/docker \
        "$root"/root "$root"/usr/sbin/policy-rc.d "$root"/var/lib/man-db/auto-update # an index of all pages takes a minute
    rm -rf "$root"/etc/apt/sources.list* # no Internet: asking for it takes minutes
    mkdir -p "$root/etc/systemd/system/multi-user.target.wants"
    ln -s /lib/systemd/system/ssh.service "$root/etc/systemd/system/multi-user.target.wants/"
    machine_admit "$root"
    # The table of emulators belongs to the kernel, so this service would change it for this machine too.
    ln -sf /dev/null "$root/etc/systemd/system/systemd-binfmt.service"
    # The engine writes to its control groups.
    mkdir -p "$root/etc/systemd/system/docker.service.d"
    cat >"$root/etc/systemd/system/docker.service.d/cgroups.conf" <<'UNIT'
[Service]
ExecStartPre=-/bin/sh -c 'for g in /sys/fs/cgroup /sys/fs/cgroup/*/; do mount -o remount,bind,rw $$g; done'
UNIT
    machine_start "$1" "$2"
}

# machine_cgroups HOST: prints the host's control groups. In shared ones, a systemd would wait for the others' processes.
machine_cgroups() {
    local tree
    for tree in /sys/fs/cgroup{,/systemd,/unified,/pids,/devices}; do
        [ ! -e "$tree/cgroup.procs" ] || echo "$tree/$NETS-$1"
    done
}

# machine_start HOST ADDRESS: switches on a host that has a disk.
machine_start() {
    local dir=$MACHINES/$1 net=$NETS-$1 group
    ip netns add "$net" && ip -n "$net" link add eth0 address "$(printf '02:00:00:00:00:%02x' "${2##*.}")" \
        type veth peer "$1" netns "$NETS-switch" &&
        ip -n "$net" addr add "$2/24" dev eth0 && ip -n "$net" link set lo up && ip -n "$net" link set eth0 up &&
        ip -n "$net" route add default via "$MACHINE_GATEWAY" &&
        ip -n "$NETS-switch" link set "$1" master br0 up || return 1
    (
        for group in $(machine_cgroups "$1"); do mkdir -p "$group" && echo "$BASHPID" >"$group/cgroup.procs"; done
        # After Debian 13, systemd boots only with cgroup v2, even if this machine's controllers are in v1.
        [[ ${MACHINE_DISKS[$1]:-} != */debian14 ]] || export SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1
        # The engine's overlays cannot lie on the disk's overlay.
        SYSTEMD_NSPAWN_API_VFS_WRITABLE=yes exec systemd-nspawn -q -D "$dir/root" -M "$1-$NETS" --hostname "$1" \
            "${NSPAWN_OPTIONS[@]}" --bind "$dir/engine:/var/lib/docker" --network-namespace-path="/run/netns/$net" -b
    ) >"$dir/console" 2>&1 </dev/null &
    echo $! >"$dir/pid"
}

# machine_cut HOST: cuts the power, or clears up after a shutdown. The disk stays.
machine_cut() {
    local group
    ssh -F "$MACHINES/ssh_config" -O exit "$1"
    # The link goes first. Otherwise the kernel would close the host's connections, as if only its programs had ended.
    ip -n "$NETS-switch" link del "$1"
    kill -9 "$(cat "$MACHINES/$1/pid")"
    wait "$(cat "$MACHINES/$1/pid")"
    : >"$MACHINES/$1/pid"
    ip netns pids "$NETS-$1" | xargs -r kill -9
    while [ -n "$(ip netns pids "$NETS-$1")" ]; do sleep 0.1; done
    ip netns del "$NETS-$1"
    for group in $(machine_cgroups "$1"); do
        for _ in {1..50}; do # the host's containers end a moment later
            [ -d "$group" ] || break
            find "$group" -depth -type d -exec rmdir {} + || sleep 0.1
        done
    done
} 2>/dev/null

# machine_discard HOST: removes the host with its disk.
machine_discard() {
    machine_cut "$1"
    umount -R "$MACHINES/$1/root" && rm -rf --one-file-system "${MACHINES:?}/$1"
}
