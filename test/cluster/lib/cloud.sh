# `lab cloud`: the switch plays Hetzner Cloud and DigitalOcean (cloud.py).
# shellcheck disable=SC2154 # here is the caller's

CLOUD_URL=http://$NET.1:8900

cloud_ask() { in_switch curl -fsS -m 30 --noproxy '*' "$CLOUD_URL/lab?${1:-}"; }

# The server is a process of the client, so it ends with the lab.
cloud_start() {
    local host servers=()
    for host in $(hosts_with agentd); do servers+=("$host=$(host_addr "$host")"); done
    # A redirect would tie the client to one holder.
    in_switch sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv4.conf.{all,br0}.send_redirects=0 || return
    in_switch sysctl -qew net.bridge.bridge-nf-call-ip{,6}tables=0
    in_switch nft 'add table ip6 cloud; add chain ip6 cloud out { type filter hook output priority 0; }
        add rule ip6 cloud out icmpv6 type nd-redirect drop' || return
    in_switch ip addr replace fd77::1/64 dev br0 nodad || return
    (
        close_fds
        echo 0 >"$(cgroup_dir client)/init/cgroup.procs" || exit 1
        exec setsid nsenter -t "$(switch_pid)" -n /usr/bin/python3 "$here/lib/cloud.py" "${servers[@]}" \
            </dev/null >"$LAB/hosts/client/log/cloud" 2>&1
    ) &
    wait_until 30 cloud_ask >/dev/null
}

cloud_up() {
    local host
    cloud_ask >/dev/null 2>&1 || cloud_start || die "the stand-in has not started; see: lab logs client cloud"
    for host in $(hosts_with agentd) client; do
        ! host_is_up "$host" || host_exec "$host" sh -ec "
            ip addr replace $(host_addr6 "$host")/64 dev eth0 nodad
            ip route replace default via fd77::1
            umask 077
            mkdir -p /etc/skep/floating-hooks
            printf 'lab\n%s\n' $CLOUD_URL/v1 >/etc/skep/floating-hooks/hetzner.token
            printf 'lab\n%s\n' $CLOUD_URL/v2 >/etc/skep/floating-hooks/digitalocean.token" || return
    done
}

lab_cloud() {
    if [ "${1:-}" = up ]; then cloud_up; else cloud_ask "$(IFS='&' && echo "$*")"; fi
}
