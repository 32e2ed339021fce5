#!/bin/bash
# A laptop without an engine makes a cluster of empty Debian 12 and 13 machines, and deploys the shop on it.
# Runs on Debian 12. These variables make a run shorter:
#   PROOF_PARTS     some of the parts at the end of this file, in their order; those after "create" need it
#   PROOF_PACKAGES  a folder with skep and skep-client for Debian 12; unless it has skep for Debian 13, a host builds that
#   PROOF_CFLAGS    options for that host's compiler, such as "-O0 -g0 -w"
#   PROOF_SECOND    the system of the second host, instead of debian13
# lab: own
# seconds: 3600
# shellcheck disable=SC2317 # the parts are called by name
. "$(dirname "$0")/../lib/test.sh"
raise_session_priority
. "$here/lib/laptop.sh"
second=${PROOF_SECOND:-debian13}
HOSTS='root@10.78.0.1 admin@10.78.0.2 third' # only ssh's configuration knows the last

order() { laptop "curl -fsS -m 20 -d '{\"item\": \"honey\"}' http://$1:8080/orders"; }
files() { find "$MACHINES"/h[123]/up -regextype egrep -regex '.*/up/(etc|usr|var/cache|var/lib)/.*' -type f -printf '%p %T@\n' | sort; }
missing_rules() { cluster "$@" 2>&1 | grep -o 'Allow .*'; }

part_checks() {
    local before
    on h2 mv /etc/sudoers.d/admin /root
    refuses "a user without sudo is told what to do" 'admin ALL=\(ALL\) NOPASSWD' cluster create "$HOSTS"
    on h2 mv /root/admin /etc/sudoers.d
    before=$(files)
    on h1 systemd-run -q -u other --socket-property ListenStream=2377 true
    refuses "a port in use is found" 'Another program on 10.78.0.1 uses 2377/tcp' cluster create "$HOSTS"
    on h1 systemctl stop other.socket
    firewall h1 'tcp dport 2378 reject with tcp reset;'
    firewall h2 'ip saddr 10.78.0.3 udp dport 4789 drop;'
    firewall h3 'ct state established accept; tcp dport { 22, 2377, 2378 } accept; udp dport 4789 accept; drop;'
    same "exactly the missing firewall rules are named" "Allow 2378/tcp to 10.78.0.1 (10.78.0.1) from 10.78.0.2, 10.78.0.3.
Allow 4789/udp to 10.78.0.2 (10.78.0.2) from 10.78.0.3.
Allow 4782/tcp to 10.78.0.3 (third) from 10.78.0.1, 10.78.0.2." "$(missing_rules create "$HOSTS")"
    firewall h1 && firewall h2 && firewall h3
    same "no host was changed" "$before" "$(files)"
}

has_said() { grep -q "$1" "$MACHINES/create.log"; }
watches_ports() { ip netns exec "$NETS-h1" grep -q skep-probe /proc/net/unix; }
compiles() { has_file h2 '/var/cache/skep-build/*/tree/build/release/obj/common/*.o' || has_said '^Install'; }
one_has_joined() { has_joined h2 || has_joined h3; }
both_have_joined() { has_joined h2 && has_joined h3; }

# interrupt INT|KILL|power WHEN CONDITION...: runs the command until the condition holds. "power" cuts h3's power too.
interrupt() {
    local run
    : >"$MACHINES/create.log"
    on laptop "systemd-run -q -u create --collect --pipe --uid dev ctl cluster create $(package_options /srv/packages) $HOSTS" \
        >"$MACHINES/create.log" 2>&1 &
    run=$!
    while kill -0 $run 2>/dev/null && ! "${@:3}"; do sleep 0.1; done
    [ "$1" != power ] || machine_cut h3
    check "the command is interrupted $2 ($1)" on laptop "systemctl kill -s ${1/power/KILL} create" ||
        cat "$MACHINES/create.log"
    wait $run
    [ "$1" != power ] || { machine_start h3 10.78.0.3 && machine_ready h3; }
    says_not "it had not ended" 'cluster is ready' cat "$MACHINES/create.log"
}

# Each run must get past what the former runs have left.
part_interruptions() {
    interrupt INT "while it probes the ports" watches_ports
    interrupt KILL "while a host builds, or else before the installation" compiles
    interrupt power "while Docker is unpacked" has_file h3 '/usr/sbin/dockerd*'
    interrupt INT "when a package is copied" has_file h1 /var/cache/skep.deb
    interrupt power "while Skep is unpacked" has_file h3 '/usr/bin/agentd*'
    interrupt KILL "while the daemons start" has_file h1 /var/lib/skep
    interrupt KILL "while the cluster is created" has_joined h1
    interrupt INT "while the second manager joins" one_has_joined
    interrupt power "while the third manager joins" both_have_joined
    interrupt KILL "while it checks the network" has_said '^Check the network'
}

part_create() {
    says "one command makes the cluster" 'hosts: 3, managers: 3' cluster create "$HOSTS" || finish
    same "it has three managers" "h1 Ready manager h2 Ready manager h3 Ready manager" "$(roles)"
    says "h2 has the package for its system" "\+$second\." version_on h2
    same "two single-use tokens were used" 2 "$(ctl token ls | grep -c ' 1/1 ')"
    same "private addresses get no encryption" false "$(ctl info --format '{{.Swarm.Cluster.EncryptNetworks}}')"
    check "the SSH user may use the control socket" on h2 runuser -u admin ctl node ls
}

part_shop() {
    local host
    for host in h1 h2 h3; do check "$host has the public images" load_images $host; done
    check "the second command builds and starts the shop" ctl compose up -d
    for host in 10.78.0.{1,2,3}; do eventually 60 "$host takes an order" order "$host"; done
    same "exec finds the orders" t "$(shop_sql 'SELECT count(*) >= 3 FROM orders')"
}

# as_deployer COMMAND: runs it with the credential, and without the context.
as_deployer() { laptop "SKEP_CREDENTIAL=\$(cat ../ci/credential) XDG_CONFIG_HOME=/nonexistent $1"; }

part_deployer() {
    local command
    check "create a deployer" ctl user create ci --role deployer --stack shop --port 8080 --expires 1h -o ../ci
    laptop 'echo "# second release" >>app/api.py'
    check "its script updates the shop" as_deployer 'ctl compose up -d --build'
    says "the new code runs" 'second release' as_deployer 'ctl exec shop_api.1 tail -n 1 api.py'
    check "the shop takes orders" order 10.78.0.2
    for command in 'node update --availability drain h1' 'token create' 'user create boss -o ../boss' 'cluster backup ../backup' \
        'service create -d --name other redis:lab' 'service update -d --mount-add type=bind,src=/srv,dst=/host shop_api'; do
        refuses "it may not run $command" 'deployer|grant' as_deployer "ctl $command"
    done
    says "the audit log names it" 'shop_api' ctl audit --user ci
}

part_add() {
    firewall h1 'ip saddr 10.78.0.4 udp dport 4789 drop;'
    same "a rule that a running node lacks is named" "Allow 4789/udp to 10.78.0.1 (10.78.0.1) from 10.78.0.4." \
        "$(missing_rules add admin@10.78.0.4)"
    firewall h1
    check "add a host" cluster add admin@10.78.0.4
    same "it is a worker" "h1 Ready manager h2 Ready manager h3 Ready manager h4 Ready" "$(roles)"
}

containers() { on h1 docker ps -q && on h2 docker ps -q && on h3 docker ps -q && echo end; }

part_upgrade() {
    local host before later=$MACHINES/laptop/root/srv/later
    mkdir -p "$later"
    for host in h1:debian12 "h2:$second"; do
        dpkg-deb -R "$MACHINES/${host%:*}/root/var/cache/skep.deb" "$later/$host"
        sed -i '/^Version:/s/$/.1/' "$later/$host/DEBIAN/control"
        check "a later package for $host" \
            dpkg-deb -Znone -b "$later/$host" "$later/skep_later+${host#*:}_$(dpkg --print-architecture).deb"
    done
    before=$(containers)
    check "upgrade the cluster" laptop "ctl cluster upgrade $(package_options /srv/later)"
    for host in $(ctl node ls --format '{{.Hostname}}'); do
        says "$host has the later package" '\.1$' version_on "$host"
        # shellcheck disable=SC2016
        same "its daemons run it" "/usr/bin/managerd /usr/bin/agentd" \
            "$(on "$host" 'for name in managerd agentd; do readlink /proc/$(pidof $name)/exe; done' | xargs)"
    done
    same "the containers were not touched" "$before" "$(containers)"
}

# The addresses are reserved for documentation, and exist only on the machines' bridge.
part_public() {
    local i hosts='--name public root@203.0.113.6 root@203.0.113.7' variables=../.config/skep/contexts/public/group_vars
    on laptop ip addr add 203.0.113.5/24 dev eth0
    for i in 6 7; do
        MACHINE_DISKS[h$i]=${MACHINE_DISKS[h1]}
        printf 'Host h%d\n  HostName 10.78.0.%d\n' $i $i >>"$MACHINES/ssh_config"
        machine_boot h$i 10.78.0.$i && machine_ready h$i && set_up_host h$i && on h$i ip addr add 203.0.113.$i/24 dev eth0
        report $? "h$i has a public address"
    done
    firewall h7 'udp dport 51820-51999 drop;'
    same "encryption needs its ports" "Allow 51820-51999/udp to 203.0.113.7 (203.0.113.7) from 203.0.113.6." \
        "$(missing_rules create "$hosts")"
    firewall h7
    if ! on h6 'ip link add probe type wireguard && ip link del probe' 2>/dev/null; then
        # real_machines.sh checks the encrypted networks, on a kernel that has them.
        laptop "mkdir -p $variables && echo 'skep_skip_checks: [network]' >$variables/all.yml"
    fi
    says "two hosts get one manager" 'hosts: 2, managers: 1' cluster create "$hosts"
    same "their cluster encrypts its networks" true "$(ctl info --format '{{.Swarm.Cluster.EncryptNetworks}}')"
}

laptop_up h1 "h2:$second" h3 h4
check "h3 has no sudo" on h3 rm /usr/bin/sudo
for part in ${PROOF_PARTS:-checks interruptions create shop deployer add upgrade public}; do
    declare -F "part_$part" >/dev/null || report 1 "there is a part named $part"
    "part_$part"
done
finish
