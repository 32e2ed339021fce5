#!/bin/sh
# Installs the Debian packages given as arguments, if any is missing. It uses sudo only when there is work.
SERVERS='openssh-server knot docker-registry haproxy rsync iperf3'
REPORT_S=10
log=/var/log/skep-deps.log
PATH=$PATH:/usr/sbin:/sbin

if ! command -v dpkg-query >/dev/null; then
    echo "This system has no dpkg. Install its equivalents of these Debian packages: $*" >&2
    exit 1
fi
missing=
for p in "$@"; do
    [ "$p" != docker.io ] || ! command -v dockerd >/dev/null || continue # Docker's own package would make way for it
    [ "$p" != docker-cli ] || ! command -v docker >/dev/null || continue
    dpkg-query -W -f '${Status}' "$p" 2>/dev/null | grep -q 'ok installed' || missing="$missing $p"
done
[ -z "$missing" ] && exit 0
if [ "$(id -u)" -ne 0 ]; then
    # shellcheck disable=SC2086 # a list of names
    command -v sudo >/dev/null && echo "This runs sudo to install:$missing" >&2 && sudo "$0" $missing && exit 0
    # Plain apt would start the packages' services, and could remove another engine.
    echo "missing packages; run as root: $0$missing" >&2
    exit 1
fi
# apt fails at once if another apt runs, and parts of `make check-all` install packages at the same time.
exec 9>/var/lib/apt/skep-deps.lock && flock 9
echo "installing:$missing"
# A server whose upgrade was interrupted counts as missing too, but it is the machine's own.
new_servers=
for p in $SERVERS; do
    case "$missing " in *" $p "*) ;; *) continue ;; esac
    case $(dpkg-query -W -f '${Status}' "$p" 2>/dev/null) in '' | *not-installed | *config-files) new_servers="$new_servers $p" ;; esac
done

# Debian enables a server's units, which would open its ports at the next boot. The tests start their own instances. Only the
# lab's virtual machines boot from a system of debian_root.sh, and they need their servers.
disable_new_servers() {
    [ -z "${SKEP_ROOT:-}" ] || return 0
    for p in $new_servers; do
        dpkg-query -L "$p" >/dev/null || continue
        for unit in $(dpkg-query -L "$p" | sed -nE 's,.*/systemd/system/([^/@]+\.(service|socket))$,\1,p'); do
            systemctl disable "$unit" || { rm -f /etc/systemd/system/*.wants/"$unit"; update-rc.d "${unit%.*}" disable; }
            systemctl stop "$unit" # The machine's own policy-rc.d may have let it start.
        done >>$log 2>&1
        echo "$p does not start at boot; systemctl enable changes that"
    done 2>/dev/null
}

finish() {
    trap '' INT TERM HUP
    ! kill -0 "${installer:-}" 2>/dev/null || echo "waiting for dpkg, so that no package stays half installed"
    wait
    [ -z "$own_policy" ] || rm -f $policy
    disable_new_servers
}

# Runs a command, logs its output, and shows a line of it now and then.
logged() {
    next=$(($(date +%s) + REPORT_S))
    { "$@" 2>&1 9>&- && printf '\ndone\n'; } | tee -a $log | while read -r line; do
        [ "$(date +%s)" -ge $next ] || continue
        echo "   $line"
        next=$(($(date +%s) + REPORT_S))
    done
    [ "$(tail -n 1 $log)" = 'done' ]
}

# A package's service must not start here: policy-rc.d answers 101 = "not allowed" while we install.
policy=/usr/sbin/policy-rc.d own_policy=
trap finish EXIT
trap 'exit 130' INT TERM HUP
[ -e $policy ] || { own_policy=1 && printf '#!/bin/sh\nexit 101\n' >$policy && chmod +x $policy; }
export DEBIAN_FRONTEND=noninteractive
fail() {
    tail -n 20 $log >&2
    echo "installing failed; the whole log is $log" >&2
    exit 1
}
: >$log
# shellcheck disable=SC2086 # a list of names
set -- apt-get install -q -y --no-remove --no-install-recommends $missing
{ logged apt-get update -q && logged "$@" --download-only; } || fail
# No interruption reaches this job. dpkg would go on anyway, and start the servers once the policy is gone.
(trap '' TERM HUP && logged setsid -w "$@") &
installer=$!
wait $installer || fail
