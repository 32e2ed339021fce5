# Three virtual machines with the traits of rented Ubuntu servers (machines/rented.sh), and their provider. The public
# network has fixed IPv4 addresses and an IPv6 router that advertises itself. The private one has DHCP and an MTU of 1450.
# All these addresses exist only on the machines' bridges. Sourced after test.sh, with LAB_VM=1.
# shellcheck disable=SC2154,SC2034 # here is test.sh's, and the other libraries use the variables
MACHINE_NET=203.0.113 MACHINE_PRIVATE_MTU=1450
PRIVATE=10.200.0 FAR_AWAY=2001:db8:ffff::1 HOSTS=(m1 m2 m3)
. "$here/lib/manual.sh"

rented_down() {
    cat "$MACHINES"/{provider,far}.pid 2>/dev/null | xargs -r kill
    manual_down
}

start_provider() {
    in_switch ip -batch - <<END || return
link set lo up
link add br1 mtu $MACHINE_PRIVATE_MTU up type bridge
address add $PRIVATE.254/24 dev br1
address add 2001:db8:1::fe/64 dev br0 nodad
address add $FAR_AWAY/128 dev lo nodad
END
    echo far away | install -D /dev/stdin "$MACHINES/far/index.html"
    ip netns exec "$NETS-switch" busybox httpd -f -p "[$FAR_AWAY]:80" -h "$MACHINES/far" >/dev/null 2>&1 &
    echo $! >"$MACHINES/far.pid"
    disown
    in_switch dnsmasq --conf-file=/dev/null --port=0 --leasefile-ro --no-ping --pid-file="$MACHINES/provider.pid" \
        --dhcp-range=$PRIVATE.0,static --dhcp-option={option:router,option:mtu\,$MACHINE_PRIVATE_MTU} \
        --dhcp-host=02:00:00:00:01:0{1\,$PRIVATE.1,2\,$PRIVATE.2,3\,$PRIVATE.3} \
        --dhcp-range=2001:db8:1::,ra-only --ra-param=br0,10,120
}

# rent N: boots the machine mN.
rent() {
    install -D -m 600 /dev/stdin "$MACHINES/m$1/up/etc/netplan/50-cloud-init.yaml" <<END
network:
  version: 2
  ethernets:
    public:
      match: {macaddress: "02:00:00:00:00:0$1"}
      set-name: eth0
      addresses: [$NET.$1/24]
      routes: [{to: default, via: $MACHINE_GATEWAY}]
      nameservers: {addresses: [$ACME_ADDRESS]}
    private:
      match: {macaddress: "02:00:00:00:01:0$1"}
      set-name: eth1
      dhcp4: true
END
    machine_declare "m$1" "$NET.$1" && machine_boot "m$1" "$NET.$1"
}

# on_all COMMAND: runs it on the three hosts at once.
on_all() {
    local host job jobs=() status=0
    for host in "${HOSTS[@]}"; do
        on "$host" "$1" </dev/null &
        jobs+=($!)
    done
    for job in "${jobs[@]}"; do wait "$job" || status=1; done
    return $status
}

rented_up() {
    local disk i
    disk=$(LAB_VM_IMAGES=$("$here/images/build.sh") "$here/machines/vm_disk.sh" rented debian14) && machines_up && start_provider || return
    for i in 1 2 3; do MACHINE_DISKS["m$i"]=$disk && rent $i || return; done
    for i in 1 2 3; do machine_ready m$i || return; done
    prepare_workstation
    on_all 'cp -r .ssh ~ubuntu && chown -R ubuntu: ~ubuntu && systemctl start docker && ufw allow 22/tcp && ufw --force enable && sync' >/dev/null
}

has_traits() {
    # shellcheck disable=SC2016 # the host expands it
    on "$1" 'set -ex; for unit in systemd-{networkd,resolved} apparmor multipathd; do systemctl is-active $unit; done
        ufw status verbose | grep "deny (incoming)"
        grep 127.0.0.53 /etc/resolv.conf
        sudo --version 2>&1 | grep sudo-rs
        docker info -f "{{.DriverStatus}} {{.SecurityOptions}}" | grep "io.containerd.snapshotter.*apparmor"
        ip -o link | grep "mtu 1450 .*02:00:00:00:01:"
        ip -6 route show default | grep "proto ra"'
}
