#!/bin/bash
# Two admins with different lists of hosts add, upgrade, replace and remove hosts, also while one of them is dead.
# Runs on Debian 12. PROOF_PACKAGES is described in lib/laptop.sh. PROOF_PARTS may name the first few of the parts
# at the end of this file.
# lab: own
# seconds: 1500
# shellcheck disable=SC2317 # the parts are called by name
. "$(dirname "$0")/../lib/test.sh"
raise_session_priority
. "$here/lib/laptop.sh"

# colleague COMMAND: runs it with other contexts, which log in as admin.
colleague() { laptop "XDG_CONFIG_HOME=/home/dev/colleague; export XDG_CONFIG_HOME; $1"; }
context_hosts() { "$1" "ctl context inspect -f '{{range .Hosts}}{{println .}}{{end}}'" | sort | xargs; }
remove() { laptop "ctl cluster remove $* </dev/null"; }
volume_file() { on "$1" cat "/var/lib/docker/volumes/$2/_data/file"; }
holder() { ctl volume ls --format '{{.Name}} {{.Node}}' | awk -v name="$1" '$1 == name { print $2 }'; }
standby_hosts() { ctl volume inspect kept | jq -r '.[0].Copies[] | select(.Role == "standby") | .Node'; }

# keeps_output NAME COMMAND...: also writes the output to a file, so that several statements can judge one run.
keeps_output() { (set -o pipefail && "${@:2}" 2>&1 | tee "$MACHINES/$1.log"); }

# variables FILE LINE...: writes variables of the role, in a file below the laptop's home.
variables() { laptop "mkdir -p ../${1%/*} && printf '%s\n' $(printf "'%s' " "${@:2}") >../$1"; }
owner=.config/skep/contexts/cluster
owners_settings='log-level info allow host-uts enabled disabled'

# settings HOST: prints the options in the role's blocks, and the states of the metrics and the Docker API.
settings() {
    on "$1" "sed -n '/^# BEGIN/,/^# END/{/^#/!p}' /etc/skep/managerd.conf /etc/skep/agentd.conf 2>/dev/null
        systemctl is-enabled skep-metrics.socket skep-api.socket" | xargs
}

part_create() {
    variables $owner/group_vars/all.yml 'skep_managerd_options: {log-level: info}' 'skep_agentd_options: {allow: [host-uts]}' \
        'skep_metrics: true' 'skep_docker_api: false'
    variables $owner/host_vars/third.yml 'skep_agent: false'
    says "one admin creates the cluster" 'hosts: 3, managers: 3' cluster create root@10.78.0.1 admin@10.78.0.2 third || finish
}

part_colleague() {
    colleague 'ctl context create shop admin@10.78.0.9 admin@10.78.0.1 && ctl context use shop' >/dev/null
    firewall h3 'ip saddr 10.78.0.5 tcp dport 22 reject with tcp reset;'
    says "a colleague adds a host with a context that names a former manager" 'ready \(hosts: 4, managers: 3' \
        keeps_output add colleague "ctl cluster add $(package_options /srv/packages) admin@10.78.0.4" || finish
    same "a node keeps the settings that this context lacks" "$owners_settings" "$(settings h2)"
    same "the dedicated manager gets no engine and no agent" inactive "$(on h3 'command -v dockerd; systemctl is-active skep-agentd')"
    same "the new host has the defaults" "disabled enabled" "$(settings h4)"
    same "one warning says that it lacks the options" 1 "$(grep -c 'Warning: the options .* not copied to 10.78.0.4' "$MACHINES/add.log")"
    says_not "it does not show them" 'host-uts|log-level' cat "$MACHINES/add.log"
    says "it has reached one host through a manager" '^10.78.0.3 .*ProxyJump=admin@10.78.0.1' \
        colleague 'cat ../colleague/skep/contexts/shop/inventory.ini'
    says "the context has learnt of another manager" 'admin@10.78.0.2' context_hosts colleague
    variables colleague/skep/contexts/shop/group_vars/all.yml 'skep_agent: true'
    laptop "rm ../$owner/host_vars/third.yml"
    check "the colleague defines a variable, and repeats the command" colleague 'ctl cluster add admin@10.78.0.4' || finish
    check "that variable applies" node_is h3 Ready
    firewall h3
}

# writer NAME OPTION...: starts a service on h1 that writes its name into the volume of that name, once.
writer() {
    ctl service create -q --no-resolve-image --name "$1" --mount "src=$1,dst=/data" --stop-signal KILL "${@:2}" nginx:lab \
        sh -c "[ -e /data/file ] || echo $1 \$HOSTNAME >/data/file; exec sleep 9999"
}

put_data_on_h1() {
    local host
    for host in h1 h2 h3 h4; do on $host docker load -q <"$MACHINES/image.tar" || return; done
    for host in h2 h3 h4; do ctl node update --availability pause $host || return; done
    writer kept --volume-standby 1h && writer former && ctl service rm former &&
        ctl service create -q --no-resolve-image --name folder --mount type=bind,src=/srv,dst=/data --stop-signal KILL nginx:lab sleep 9999 &&
        on h1 'docker run -d --name foreign -v foreign:/data nginx:lab sh -c "echo mine >/data/file; exec sleep 9999"' || return
    laptop 'mkdir -p ../built && cd ../built && printf "FROM nginx:lab\nCMD true\n" >Dockerfile &&
        echo "services: {app: {build: .}}" >compose.yaml && ctl --host ssh://root@10.78.0.1 compose build' || return
    for host in h2 h3 h4; do ctl node update --availability active $host || return; done
}

has_left() { ! has_joined "$1"; }

# interrupt_removal HOST WHEN CONDITION...
interrupt_removal() {
    local run
    on laptop "systemd-run -q -u remove --collect --pipe --uid dev ctl cluster remove $1" </dev/null >"$MACHINES/remove.log" 2>&1 &
    run=$!
    while kill -0 $run 2>/dev/null && ! "${@:3}"; do sleep 0.1; done
    check "the removal is interrupted $2" on laptop systemctl kill -s KILL remove || cat "$MACHINES/remove.log"
    wait $run
}

part_replace() {
    local kept former
    load_images h1 >/dev/null && on h1 docker save nginx:lab >"$MACHINES/image.tar"
    check "the first manager gets data" put_data_on_h1 || finish
    kept=$(volume_file h1 kept) former=$(volume_file h1 former)
    refuses "an unknown host is refused" 'no node "h9"' remove h9
    refuses "so is one with a folder that cannot move" 'folder writes to /srv' remove h1
    ctl service rm folder >/dev/null
    ctl service create -q --no-resolve-image --name tied --constraint node.hostname==h1 --stop-signal KILL nginx:lab sleep 9999 >/dev/null
    refuses "or with a service that fits nowhere else" 'tied would have to wait' remove h1
    ctl service rm tied >/dev/null
    same "the node was not drained" active "$(ctl node inspect -f '{{.Spec.Availability}}' h1)"

    interrupt_removal h1 "during the drain" grep -q '^Drain' "$MACHINES/remove.log"
    interrupt_removal h1 "during the promotion" grep -q '^Make h4 a manager' "$MACHINES/remove.log"
    interrupt_removal h1 "when the host has left" has_left h1
    says "the first admin, whose list lacks the new host, completes it" 'h1 was removed \(hosts: 3, managers: 3' remove h1 || finish
    same "the new host has replaced the manager" "h2 Ready manager h3 Ready manager h4 Ready manager" "$(roles)"
    same "also in the context" "ssh://admin@10.78.0.2 ssh://root@10.78.0.4 ssh://third" "$(context_hosts laptop)"
    same "a service's volume has moved" "$kept" "$(volume_file "$(holder kept)" kept)"
    same "so has that of a removed service" "$former" "$(volume_file "$(holder former)" former)"
    says "the standby copy is on a remaining host" '^h[234]$' standby_hosts
    same "two remaining hosts have the built image" 2 "$(for host in h2 h3 h4; do on $host docker images -q "'*/built-app'" | head -n 1; done | wc -l)"
    says_not "Skep is uninstalled" '^skep$' on h1 "dpkg-query -W -f '\${Package}\n'"
    same "only the foreign container runs there, with its volume" "foreign mine" \
        "$(on h1 "docker ps --format '{{.Names}}'") $(volume_file h1 foreign)"
}

make_later_package() {
    local later=$MACHINES/laptop/root/srv/later
    mkdir -p "$later" && dpkg-deb -R "$MACHINES/h2/root/var/cache/skep.deb" "$later/tree" &&
        sed -i '/^Version:/s/$/.1/' "$later/tree/DEBIAN/control" &&
        dpkg-deb -Znone -b "$later/tree" "$later/skep_later+debian12_$(dpkg --print-architecture).deb"
}

part_dead() {
    local host
    check "a later package" make_later_package
    check "a volume leaves a copy on h4" ctl volume move former h4
    check "and moves to h3" ctl volume move former h3
    machine_cut h3
    eventually 60 "that manager is down" node_is h3 Down
    refuses "a manager that the majority needs is not removed" 'no majority, because h3' remove h2
    refuses "the colleague's upgrade fails for the dead host" 'h3 was not upgraded' \
        keeps_output upgrade colleague "ctl cluster upgrade $(package_options /srv/later)"
    says "it has warned of the interruptions" 'no leader for some seconds' cat "$MACHINES/upgrade.log"
    same "it has kept the settings" "$owners_settings" "$(settings h2)"
    for host in h2 h4; do
        says "$host has the later package" '\.1$' version_on $host
        # shellcheck disable=SC2016
        same "its manager runs it" /usr/bin/managerd "$(on $host 'readlink /proc/$(pidof managerd)/exe')"
    done
    check "the removed host, which was on that list, has not joined again" has_left h1
    on h1 ip addr add 10.78.0.3/32 dev eth0
    refuses "a new host at the dead manager's address has to wait for its removal" "first run 'ctl cluster remove" \
        laptop 'ctl cluster add root@10.78.0.1'
    on h1 ip addr del 10.78.0.3/32 dev eth0
    variables $owner/group_vars/all.yml 'skep_managerd_options: {log-level: info}'
    says "a host is added beside the dead one" 'hosts: 4, managers: 3.*not ready: h3' \
        laptop "ctl cluster add $(package_options /srv/later) root@10.78.0.1"
    same "in the first admin's context, removing variables removes the settings" "log-level info disabled enabled" "$(settings h2)"
    refuses "removing the dead one first says what is lost, and asks" 'former on h3' remove third
    says "--force removes it by its SSH alias" 'Skep is still installed' remove --force third
    same "the added host has replaced it" "h1 Ready manager h2 Ready manager h4 Ready manager" "$(roles)"
    machine_start h3 10.78.0.3 && machine_ready h3
    refuses "it cannot be added as the node that it was" 'which this cluster does not have' laptop 'ctl cluster add third'
    says "when it is back, the same command uninstalls Skep" 'Skep is removed from it' remove third
    says "its volume stays" '^former ' volume_file h3 former
}

part_refused() {
    firewall h4 'tcp dport 22 ct state new ip saddr != 10.78.0.254 reject with tcp reset;'
    refuses "a refused login does not make a node dead" 'h4 is ready, but this machine cannot log in' remove h4
    refuses "an upgrade names that node" 'h4 was not upgraded' \
        keeps_output upgrade laptop "ctl cluster upgrade $(package_options /srv/later)"
    says_not "it does not advise removing it" 'remove|node rm' cat "$MACHINES/upgrade.log"
    firewall h4
}

part_last() {
    local worker
    refuses "the host with the last copy of a lost volume stays" 'volume former is lost on h3' remove h4
    check "the advice works" ctl volume failover former
    says "two hosts keep one manager" 'hosts: 2, managers: 1' keeps_output last remove admin@10.78.0.4
    says "that was announced" 'becomes a worker too' cat "$MACHINES/last.log"
    worker=$(nodes | awk 'NF == 2 { print $1 }')
    colleague "ctl context create --force shop admin@10.78.0.${worker#h}" >/dev/null 2>&1
    refuses "a context that names only a former manager finds the last one, which stays" 'is the last manager' \
        colleague "ctl cluster remove $(nodes | awk 'NF == 3 { print $1 }')"
    colleague 'ctl context create --force shop admin@10.78.0.3' >/dev/null 2>&1
    refuses "a context without any node says what it has tried" '10.78.0.3: Skep is not installed' colleague 'ctl cluster upgrade'
}

# Only the playbook can find out what a host is whose managerd is stopped.
part_stopped() {
    local worker manager
    worker=$(nodes | awk 'NF == 2 { print $1 }') manager=$(leader)
    on "$worker" 'ctl swarm leave --force && systemctl stop skep-managerd' >/dev/null
    on "$manager" systemctl stop skep-managerd
    refuses "an upgrade starts the only manager, and misses a host that has left" "$worker was not upgraded" \
        laptop "ctl cluster upgrade $(package_options /srv/later)"
    check "that host has not joined again" has_left "$worker"
}

laptop_up h1 h2 h3 h4
for part in ${PROOF_PARTS:-create colleague replace dead refused last stopped}; do
    declare -F "part_$part" >/dev/null || report 1 "there is a part named $part"
    "part_$part"
done
finish
