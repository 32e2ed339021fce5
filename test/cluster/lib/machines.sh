# Machines that boot a systemd of their own, reached by ssh. They serve the tests of what installs Skep on a host, and
# they are the nodes of a lab with LAB_VM=1. With that variable they are virtual machines, and otherwise containers. Both
# kinds define machine_boot, machine_start, machine_cut and machine_discard. Sourced; MACHINES is an empty folder.
# MACHINE_DISKS[HOST] may name the system of a host, as machines/empty_disk.sh or machines/vm_disk.sh prints it.
# shellcheck disable=SC2034 # the two kinds use it
declare -gA MACHINE_DISKS=()

NETS=skep-$$ # its network namespaces begin so
MACHINE_NET=${MACHINE_NET:-10.78.0}
if [ -n "${LAB_VM:-}" ]; then . "$here/machines/qemu.sh"; else . "$here/machines/nspawn.sh"; fi

# The lab has a switch of its own, and replaces these two.
MACHINE_GATEWAY=$MACHINE_NET.254
in_switch() { ip netns exec "$NETS-switch" "$@"; }

on() { # HOST COMMAND...
    local host=$1
    shift
    in_switch ssh -F "$MACHINES/ssh_config" "$host" "$@"
}

# play ARGUMENTS...: runs the playbook with the inventory $MACHINES/hosts.ini.
play() {
    ip netns exec "$NETS-switch" env ANSIBLE_SSH_ARGS="-F $MACHINES/ssh_config" ANSIBLE_NOCOLOR=1 ANSIBLE_PIPELINING=1 \
        ANSIBLE_PYTHON_INTERPRETER=/usr/bin/python3 ansible-playbook -i "$MACHINES/hosts.ini" "$@" \
        "$here/../../deploy/ansible/skep.yml"
}

# machines_prepare: writes the key and the configuration with which `on` logs in.
machines_prepare() {
    ssh-keygen -q -t ed25519 -N '' -f "$MACHINES/key" &&
        printf '%s\n' 'Host *' 'User root' "IdentityFile $MACHINES/key" 'StrictHostKeyChecking no' \
            "UserKnownHostsFile $MACHINES/known" 'LogLevel ERROR' "ConnectTimeout $MACHINE_CONNECT_S" 'ControlMaster auto' \
            "ControlPath $MACHINES/%r@%h" 'ControlPersist 600' >>"$MACHINES/ssh_config"
}

# machine_declare HOST ADDRESS: lets `on` find the host.
machine_declare() { printf 'Host %s\n  HostName %s\n' "$1" "$2" >>"$MACHINES/ssh_config"; }

# machine_name HOST ROOT: gives the system in that folder a name and a machine ID of its own.
machine_name() { echo "$1" >"$2/etc/hostname" && systemd-id128 new >"$2/etc/machine-id"; }

# machine_admit ROOT: lets `on` log in to the system in that folder. Without PAM, no user manager starts for a command.
machine_admit() {
    mkdir -p "$1/root/.ssh" "$1/etc/ssh/sshd_config.d" && chmod 0700 "$1/root" "$1/root/.ssh" &&
        cp "$MACHINES/key.pub" "$1/root/.ssh/authorized_keys" &&
        printf '%s\n' 'UsePAM no' 'MaxSessions 100' >"$1/etc/ssh/sshd_config.d/test.conf"
}

# machines_up NAME...: $MACHINE_NET.1, .2, … at a bridge in a network namespace of its own.
machines_up() {
    local host i=0
    mount -t tmpfs tmpfs "$MACHINES" && machines_prepare || return 1
    ip netns add "$NETS-switch" && ip -n "$NETS-switch" link add br0 address 02:00:00:00:00:fe type bridge &&
        ip -n "$NETS-switch" addr add "$MACHINE_GATEWAY/24" dev br0 && ip -n "$NETS-switch" link set br0 up || return 1
    for host; do
        i=$((i + 1))
        machine_declare "$host" "$MACHINE_NET.$i" && machine_boot "$host" "$MACHINE_NET.$i" || return 1
    done
    for host; do machine_ready "$host" || return 1; done
}

machine_ready() { # HOST
    local end=$((SECONDS + MACHINE_BOOT_S))
    while [ $SECONDS -lt $end ] && ! machine_is_off "$1"; do
        on "$1" true </dev/null 2>/dev/null && return
        sleep 1
    done
    tail -n 20 "$MACHINES/$1/console"
    return 1
}

machine_is_off() { ! kill -0 "$(cat "$MACHINES/$1/pid")" 2>/dev/null; }

machines_down() {
    local pid
    for pid in "$MACHINES"/*/pid; do
        [ ! -e "$pid" ] || machine_discard "$(basename "$(dirname "$pid")")"
    done
    ip netns del "$NETS-switch" 2>/dev/null
    umount "$MACHINES"
    rmdir "$MACHINES"
}
