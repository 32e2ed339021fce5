#!/bin/bash
# Checks that on servers with Ubuntu's traits (lib/rented.sh), the README's commands bring up the shop with a mirror, which keeps selling
# through `netplan apply`, `ufw reload`, an upgrade of the engine and a power cut. Real Ubuntu does not run here.
# It needs two cores to itself.
#   DIST            a folder with the files of `make dist`; see lib/dist.sh
#   PROOF_PUBLIC=1  the hosts talk over their public addresses, and not over the private network
# lab: own
# vm: yes
# seconds: 6000
# shellcheck disable=SC2317 # the checks call the functions by name
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/dist.sh"
. "$here/lib/rented.sh"
. "$here/lib/backups.sh"
. "$here/lib/mirror.sh"
CLIENT_ADDRESS=$MACHINE_GATEWAY FLOATING=$NET.50 SHOP_VM_RATE=20/m
orders=$MACHINES/orders mirror=shop shop_url=https://shop.example.com
trap 'customers_stop; s3_kill 2>/dev/null; rented_down; rm -rf "$outside"' EXIT

lab() { in_switch env HOME="$MACHINES" no_proxy='*' "${@:3}"; } # for the customers and the S3 server
ctl() { on_workstation "ctl ${*@Q}" </dev/null; }
readme() { commands README.md 'From three hosts to HTTPS and backups' 2 | sed -n "$1{s/  *#.*//;${2:-};p}"; }

prepare_project() {
    local context=$MACHINES/.config/skep/contexts/cluster
    tar -xf "$DIST"/skep-client_*_linux_amd64.tar.gz -C "$MACHINES/usr" --strip-components 1 &&
        cp -r "$SHOP" "$MACHINES/shop" && cp "$outside/s3.env" "$MACHINES/shop" && step_offline_images || return
    echo "$MACHINES/shop" >"$MACHINES/workstation.folder"
    sed -i 's/^x-skep: .*/x-skep: {mirror: 300M}/; s/# x-skep: {https:/x-skep: {https:/; /^networks:/,$s/^  front:/& {enable_ipv6: true}/' \
        "$MACHINES/shop/compose.yaml"
    # An emulated host is slow. This engine takes seconds to start one health check, and the API's worker may need a minute.
    sed -i 's/ interval: 30s/ interval: 5m/
        s/^    PGHOST: db/&\n    GUNICORN_CMD_ARGS: --timeout 600/' "$MACHINES/shop/compose.yaml"
    printf '%s\n' 'skep_managerd_options: {raft-heartbeat: 500ms, raft-election: 5s}' 'skep_check_seconds: 600' 'skep_ready_seconds: 600' \
        >>"$context/group_vars/all.yml"
    [ -z "${PROOF_PUBLIC:-}" ] || return 0
    # Encryption leaves the least of the MTU.
    printf '%s\n' 'skep_address: eth1' 'skep_encrypt_networks: true' >>"$context/group_vars/all.yml"
}

first_command() { on_workstation "ANSIBLE_TIMEOUT=120 $here/machines/terminal.py '$(readme 1 s/root@/ubuntu@/g)' '[Pp]assword.*:' honey" | tee "$printed"; }

follow_advice() {
    local i
    for i in 1 2 3; do
        awk -v host="$NET.$i" '/is active on/ { mine = index($0, host) } mine && $2 == "allow"' "$printed" | on m$i sh -e || return
    done
}

create_cluster() {
    says "the firewall stops the README's first command, which says what to do" 'ufw allow' first_command &&
        check "the advice is followed" follow_advice &&
        says "the command then creates the cluster, with the password of sudo-rs" '^status 0 ' first_command &&
        says_not "it warns of nothing" 'WARNING|Warning|ufw' cat "$printed"
}

open_shop() {
    check "an emulated host may be silent for longer" ctl swarm update --fast-failover=false --dispatcher-heartbeat 30s
    check "the cluster gets a floating address" ctl cluster update --floating-address "$FLOATING"
    step_domain shop.example.com
    check "the README's second command deploys the shop" on_workstation "$(readme 2) --scale front=2" || return
    eventually 60 "its mirror has two copies" mirror_is 'two copies'
    says_not "its networks fit the hosts' MTU" 'fragments' on_workstation 'ctl status --format json; :'
    s3_start && check "the third one sets up backups" on_workstation "$(readme 3 "s|s3:https://s3.example.com/shop|$repository|")" &&
        says "a backup" 'is complete' ctl backup run
    mkdir "$orders" && customers_start opening "$NET".{1,2,3} "$FLOATING"
}

reaches_ipv6() { ctl exec "$1" wget -q -O /dev/null "http://[$FAR_AWAY]/"; }

# Each task of the front sends full packets to each task of the API, of which at least one is on another host.
carries_full_packets() {
    ctl exec shop_api.1 python3 -c 'import socket
for _, _, _, _, address in socket.getaddrinfo("tasks.shop_front", 80, socket.AF_INET, socket.SOCK_STREAM):
    with socket.create_connection(address, 30) as front:
        front.sendall(b"GET /health HTTP/1.0\r\nPadding: " + b"x" * 6000 + b"\r\n\r\n")
        assert b" 200 " in front.recv(100)'
}

is_whole() {
    eventually 60 "the shop has all its tasks" shop_is_complete
    eventually 60 "the mirror has two copies" mirror_is 'two copies'
    eventually 30 "customers order through every host and the floating address" orders_flow
    eventually 10 "every host has its advertised route" on_all 'ip -6 route show default | grep "proto ra"'
    eventually 5 "a task reaches the outside by IPv6" reaches_ipv6 shop_front.1
    check "a task resolves an outside name through systemd-resolved" ctl exec shop_front.1 getent hosts shop.example.com
    check "full packets pass between the hosts" carries_full_packets
    eventually 10 "every path of every network works" ctl network check
}

# keeps_selling PERIOD COMMAND: all hosts run it at once, as unattended upgrades would. Requests may fail until it returns:
# ufw drops every packet between two of its steps, which an emulator stretches to half a minute.
keeps_selling() {
    local tasks
    tasks=$(running_tasks)
    customers_begin "during-$1"
    check "every host runs: $2" on_all "$2"
    customers_begin "$1"
    is_whole
    same "the shop has kept its tasks" "$tasks" "$(running_tasks)"
    period_holds "$1"
    echo "  $(orders_failed "during-$1") requests failed while the command ran, and $(orders_taken "during-$1") succeeded"
}

# Testing has one version of the engine. Installing it again runs the scripts of an upgrade. Docker's own packages then restart it.
upgrade_engine() {
    local host
    host=$(active)
    on "$host" systemctl set-property --runtime ssh.service CPUWeight=600 # or dpkg gets little of an emulated processor
    customers_begin engine
    check "the engine of the database's host is upgraded" on "$host" \
        'DEBIAN_FRONTEND=noninteractive dpkg -i --force-confold /srv/packages/{runc,containerd,docker.io}_*.deb && systemctl restart docker'
    customers_begin after-engine
    is_whole
}

# The machines boot from outside, so /boot has only this kernel, which has no modules.
install_kernel() {
    local host
    host=$(second)
    check "$host gets a kernel without DRBD" on "$host" 'mkdir -p /boot /lib/modules/99.0-virtual && : >/boot/vmlinuz-99.0-virtual && depmod 99.0-virtual'
    eventually 15 "the status warns before its reboot" on_workstation '{ ctl status; :; } | grep linux-modules-extra-99'
    on "$host" rm -r /boot /lib/modules/99.0-virtual
}

cut_power() {
    local host standby
    host=$(active) standby=$(second)
    customers_stop && customers_start cut "$FLOATING"
    eventually 30 "orders are under way" orders_flow
    step_power_off "$host"
    eventually 60 "after a power cut of $host, the mirror is active on $standby" is_active "$standby"
    customers_begin without-host
    eventually 60 "the shop sells at the floating address" orders_flow
    step_power_on "$host"
    customers_stop && customers_start back "$NET".{1,2,3} "$FLOATING"
    is_whole
    check "$host has its traits after the boot" has_traits "$host"
}

use_s3
needs_dist
rented_up
report $? "three servers boot"
eventually 10 "they have Ubuntu's traits" has_traits m1 || finish
check "the workstation has the client and the shop" prepare_project || finish
create_cluster || finish
open_shop || finish
is_whole
keeps_selling netplan 'netplan apply && systemctl restart systemd-networkd systemd-resolved'
keeps_selling ufw 'ufw reload'
upgrade_engine
install_kernel
cut_power
customers_stop
prints_nothing "the database has all $(orders_taken) orders" orders_lost
says_not "multipathd has left the mirror's devices alone" 'drbd|loop' on_all 'multipathd show paths'
eventually 60 "the cluster reports no problem" ctl status
finish
