# Names and paths of a lab, and small helpers. Sourced by `lab`.
#
#   $LAB/hosts/NAME/{role,addr,daemons}  what the host is       $LAB/hosts/NAME/init.pid  its init
#   $LAB/hosts/NAME/disk                 what survives a power cut ($DATA/NAME)
#   $LAB/hosts/NAME/log                  one file per daemon     $LAB/switch.pid   holder of the bridge
# Nothing else is remembered: which daemons run, which are frozen, which links are cut is read from the
# kernel each time, so the lab cannot be wrong about it.

# absolute VARIABLE PATH: without links and dots where that matters, for PATH may be relative to a
# caller's folder.
absolute() {
    case $2 in
    *..* | */ | [!/]*) printf -v "$1" %s "$(realpath -m "$2")" ;;
    *) printf -v "$1" %s "$2" ;;
    esac
}

absolute LAB "${SKEP_LAB_DIR:-/run/skep-lab}"
LAB_NAME=${LAB##*/}
absolute SKEP_BUILD "${SKEP_BUILD:-$root/build/release}"
HOST_PATH=$SKEP_BUILD:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
# /run is a small tmpfs on most machines: images and Raft logs go to a disk then.
DATA=$LAB/data
if [ ! -d "$DATA" ] &&
    { [ -d "/var/tmp/$LAB_NAME" ] || [ "$(stat -f -c %T "${LAB%/*}/" 2>/dev/null)" = tmpfs ]; }; then
    DATA=/var/tmp/$LAB_NAME
fi

die() {
    echo "lab: $*" >&2
    exit 1
}

warn() {
    echo "lab: $*" >&2
    return 1
}

# pause_since MICROSECONDS: pauses between two attempts of a wait that began then. The pause grows from 0.05 s to 0.5 s,
# because on a busy machine the attempts take the processors from what they wait for.
pause_since() {
    local ms=$((50 + (${EPOCHREALTIME/./} - $1) / 8000))
    [ -z "${LAB_VM:-}" ] || sleep 1 # An attempt costs a virtual machine far more.
    sleep "$((ms < 50 ? 50 : ms > 500 ? 500 : ms))e-3"
}

# wait_until SECONDS COMMAND...: polls until the command succeeds. An attempt after the time must have
# failed, too: the machine may have stood still until then.
wait_until() {
    local first=${EPOCHREALTIME/./} began
    local end=$((first + $1 * 1000000))
    shift
    until began=${EPOCHREALTIME/./} && "$@" 2>/dev/null; do
        [ "$began" -lt $end ] || return 1
        pause_since "$first"
    done
}

# wait_all PID...: waits for background jobs; fails if one failed.
wait_all() {
    local job rc=0
    for job; do wait "$job" || rc=1; done
    return $rc
}

# A daemon must not inherit locks and pipes of whoever called the lab.
close_fds() {
    local fd
    for fd in /proc/"$BASHPID"/fd/*; do
        fd=${fd##*/}
        [ "$fd" -le 2 ] || eval "exec $fd>&-"
    done 2>/dev/null
}

need_root() {
    [ "$EUID" -eq 0 ] || die "needs root (namespaces, mounts, Docker engines); try: sudo lab ..."
}

need_tools() {
    local tool missing=
    for tool in unshare nsenter:util-linux ip:iproute2 nft:nftables pgrep:procps dockerd:docker.io \
        containerd:docker.io docker:docker.io iptables:iptables busybox:busybox-static "$@"; do
        command -v "${tool%%:*}" >/dev/null || missing="$missing ${tool%%:*} (package ${tool##*:})"
    done
    [ -z "$missing" ] || die "missing:$missing; run 'make deps' as root"
}

need_programs() {
    local p
    for p in managerd agentd ctl; do
        [ -x "$SKEP_BUILD/$p" ] || die "$SKEP_BUILD/$p is missing; run 'make all' or set SKEP_BUILD"
    done
}

is_daemon() {
    case $1 in managerd | agentd | dockerd | registry | pebble-challtestsrv) return 0 ;; *) return 1 ;; esac
}

all_hosts() {
    local h
    for h in "$LAB"/hosts/*; do
        [ ! -d "$h" ] || echo "${h##*/}"
    done
}

# hosts_with DAEMON: the hosts that are meant to run it.
hosts_with() {
    local h daemons
    for h in $(all_hosts); do
        read -r daemons <"$LAB/hosts/$h/daemons" || continue
        [[ " $daemons " != *" $1 "* ]] || echo "$h"
    done
}

host_fact() { local value && read -r value <"$LAB/hosts/$1/$2" && echo "$value"; }
host_addr() { host_fact "$1" addr; }
host_role() { host_fact "$1" role; }

need_host() {
    [ -n "$1" ] && [ -d "$LAB/hosts/$1" ] || die "no host '$1'; there are: $(all_hosts | tr '\n' ' ')"
}

need_up() {
    need_host "$1"
    host_is_up "$1" || die "$1 is down; run: lab start $1"
}
