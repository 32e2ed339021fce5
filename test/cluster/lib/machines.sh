# Machines that boot a systemd of their own, reached by ssh: for what installs Skep on a host, where the lab
# starts the daemons itself. Each is a container of systemd-nspawn whose disk is this machine's, with what it
# changes in memory. Sourced; MACHINES is an empty folder. MACHINE_DISKS[HOST] may name another system's folder as
# the disk of a host.
declare -A MACHINE_DISKS=()

NETS=skep-$$ # its network namespaces begin so
NSPAWN_OPTIONS=(--register=no --keep-unit --capability=all '--system-call-filter=@keyring bpf') # as Docker needs

on() { # HOST COMMAND...
    local host=$1
    shift
    ip netns exec "$NETS-switch" ssh -F "$MACHINES/ssh_config" "$host" "$@"
}

# machines_up NAME...: 10.78.0.1, .2, … at a bridge in a network namespace of its own.
machines_up() {
    local host i=0
    mount -t tmpfs tmpfs "$MACHINES" || return 1
    ssh-keygen -q -t ed25519 -N '' -f "$MACHINES/key"
    ip netns add "$NETS-switch" && ip -n "$NETS-switch" link add br0 type bridge &&
        ip -n "$NETS-switch" addr add 10.78.0.254/24 dev br0 && ip -n "$NETS-switch" link set br0 up || return 1
    for host; do
        i=$((i + 1))
        printf 'Host %s\n  HostName 10.78.0.%d\n' "$host" $i >>"$MACHINES/ssh_config"
        machine_boot "$host" 10.78.0.$i || return 1
    done
    printf '%s\n' 'Host *' 'User root' "IdentityFile $MACHINES/key" 'StrictHostKeyChecking no' \
        "UserKnownHostsFile $MACHINES/known" 'LogLevel ERROR' 'ConnectTimeout 5' 'ControlMaster auto' \
        "ControlPath $MACHINES/%h" 'ControlPersist 60' >>"$MACHINES/ssh_config"
    for host; do machine_ready "$host" || return 1; done
}

machine_boot() { # HOST ADDRESS
    local dir=$MACHINES/$1 root=$MACHINES/$1/root net=$NETS-$1
    mkdir -p "$dir/up" "$dir/work" "$root"
    mknod "$dir/up/root" c 0 0 # an overlayfs whiteout: removing a large home folder file by file takes minutes
    mount -t overlay overlay -o "lowerdir=${MACHINE_DISKS[$1]:-/},upperdir=$dir/up,workdir=$dir/work" "$root" || return 1
    # A fresh host: nothing of this one's services, data and identity.
    rm -rf "$root"/etc/systemd/system/*.wants "$root"/etc/skep "$root"/var/lib/skep "$root"/var/lib/docker \
        "$root"/root "$root"/usr/sbin/policy-rc.d "$root"/var/lib/man-db/auto-update # an index of all pages takes a minute
    rm -rf "$root"/etc/apt/sources.list* # no Internet: asking for it takes minutes
    mkdir -p "$root/etc/systemd/system/multi-user.target.wants"
    mkdir -p "$root/root/.ssh" && chmod 0700 "$root/root/.ssh"
    ln -s /lib/systemd/system/ssh.service "$root/etc/systemd/system/multi-user.target.wants/"
    cp "$MACHINES/key.pub" "$root/root/.ssh/authorized_keys"
    # The table of emulators belongs to the kernel, so this service would change it for this machine too.
    ln -sf /dev/null "$root/etc/systemd/system/systemd-binfmt.service"
    echo 'UsePAM no' >"$root/etc/ssh/sshd_config.d/test.conf" # no user manager for each command
    echo "$1" >"$root/etc/hostname"
    systemd-id128 new >"$root/etc/machine-id"
    ip netns add "$net" && ip -n "$net" link add eth0 type veth peer "$1" netns "$NETS-switch" &&
        ip -n "$net" addr add "$2/24" dev eth0 && ip -n "$net" link set lo up && ip -n "$net" link set eth0 up &&
        ip -n "$net" route add default via 10.78.0.254 &&
        ip -n "$NETS-switch" link set "$1" master br0 up || return 1
    SYSTEMD_NSPAWN_API_VFS_WRITABLE=yes systemd-nspawn -q -D "$root" -M "$1" "${NSPAWN_OPTIONS[@]}" \
        --network-namespace-path="/run/netns/$net" -b >"$dir/console" 2>&1 </dev/null &
    echo $! >"$dir/pid"
}

# The engine wants to write to its control groups.
machine_ready() { # HOST
    local i
    for ((i = 0; i < 90; i++)); do
        kill -0 "$(cat "$MACHINES/$1/pid")" 2>/dev/null || break
        # shellcheck disable=SC2016
        on "$1" 'for g in /sys/fs/cgroup /sys/fs/cgroup/*/; do mount -o remount,bind,rw $g 2>/dev/null; done; true' &&
            return
        sleep 1
    done
    tail -n 20 "$MACHINES/$1/console"
    return 1
}

machines_down() {
    local pid host
    # shellcheck disable=SC2046
    kill -9 $(cat "$MACHINES"/*/pid 2>/dev/null) 2>/dev/null
    wait 2>/dev/null
    for pid in "$MACHINES"/*/pid; do
        [ -e "$pid" ] || continue
        host=$(basename "$(dirname "$pid")")
        ip netns pids "$NETS-$host" | xargs -r kill -9 2>/dev/null
        while [ -n "$(ip netns pids "$NETS-$host")" ]; do sleep 0.1; done
        ip netns del "$NETS-$host"
        umount -R "$MACHINES/$host/root"
    done
    ip netns del "$NETS-switch" 2>/dev/null
    umount "$MACHINES"
    rmdir "$MACHINES"
}
