# Finds out whether this machine can have a lab, without a build. Sourced by `lab`.

PROBE_DISK_GB=3 # The demo's hosts each unpack their own images.

cannot_have_lab() { die "this machine cannot run a local cluster, because $1. ${2:-Use a virtual machine with Debian 12 or 13.}"; }

# probe_network FEATURE COMMAND...: tries the command in a network namespace, if its program is installed already.
probe_network() {
    ! command -v "$2" >/dev/null || unshare --net "${@:2}" 2>/dev/null || cannot_have_lab "its kernel lacks $1"
}

probe_disk() {
    local folder=$DATA free_kb
    until [ -d "$folder" ]; do folder=$(dirname "$folder"); done
    free_kb=$(df -Pk "$folder" | awk 'NR == 2 { print $4 }')
    [ "$free_kb" -ge $((PROBE_DISK_GB << 20)) ] ||
        cannot_have_lab "$folder has only $((free_kb >> 10)) MiB free" "It needs $PROBE_DISK_GB GiB."
}

# lab probe [--tools]
lab_probe() {
    local cgroup=$CGROUP_FREEZER/skep-probe-$$
    command -v dpkg >/dev/null || cannot_have_lab "it has no dpkg, and the cluster's images are made from Debian's packages"
    [ "$EUID" -eq 0 ] || die "a local cluster needs root, for its namespaces and Docker engines; run this again with sudo"
    unshare --mount --net --uts --ipc --pid --fork --mount-proc true 2>/dev/null ||
        cannot_have_lab "it forbids namespaces, as a container without privileges does"
    { [ -n "$CGROUP_FREEZER" ] && mkdir "$cgroup" 2>/dev/null && rmdir "$cgroup"; } ||
        cannot_have_lab "/sys/fs/cgroup has no writable cgroups"
    unshare --mount sh -ec 'mount -n -t tmpfs none /mnt; cd /mnt; mkdir upper work etc
        mount -n -t overlay -o lowerdir=/etc,upperdir=upper,workdir=work overlay etc' 2>/dev/null ||
        cannot_have_lab "it cannot mount an overlay file system"
    probe_network bridges ip link add probe type bridge
    probe_network "veth devices" ip link add probe type veth
    probe_network VXLAN ip link add probe type vxlan id 1 dstport 4789
    probe_network "nftables for bridges" nft 'table bridge probe { chain probe { type filter hook forward priority 0; }; }'
    probe_disk
    [ "${1:-}" != --tools ] || need_tools curl:curl
}
