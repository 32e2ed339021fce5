#!/bin/bash
# `cluster patch` on hosts with systemd and apt, and the reload of the proxy by the real needrestart.
#   PROOF_PARTS         some of the parts at the end of this file
# lab: own
# seconds: 900
# alone: yes
# shellcheck disable=SC2317,SC2016 # the parts are called by name, and the hosts expand their commands
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/manual.sh"
work=$(mktemp -d -p /run)
. "$here/lib/patch.sh"
trap 'power_stop; cat "$work"/*.log; manual_down; rm -rf "$work"' EXIT

is_off() { machine_is_off "$1"; }
switch_on() { machine_cut "$1" && machine_start "$1" "$NET.${1#m}" && machine_ready "$1"; }
laptop() { on_workstation "PATH=\$PATH:$root/build/release; $1"; }
ctl() { laptop "ctl ${*@Q}"; }

set_up() {
    local host token package
    package=$(cd "$root" && deploy/make_deb.sh 0.7.0+debian12 "$(dpkg --print-architecture)" build/release "$work/skep" | grep /skep_) &&
        mkdir -p "$work/image/bin" && cp "$(command -v busybox)" "$work/image/bin" && ln -s busybox "$work/image/bin/sh" || return
    for host in "${HOSTS[@]}"; do
        on "$host" 'cat >/var/cache/skep.deb && dpkg -i /var/cache/skep.deb && echo "pull missing" | install -D /dev/stdin /etc/skep/agentd.conf &&
            systemctl enable --now docker skep-managerd skep-agentd' <"$package" &&
            tar -C "$work/image" -c . | on "$host" docker import - tiny || return
    done
    on m1 ctl swarm init --advertise-addr "$NET.1" && on m1 ctl swarm update --fast-failover=false && token=$(on m1 ctl swarm join-token -q manager) &&
        on m2 ctl swarm join --token "$token" "$NET.1" && on m3 ctl swarm join --token "$token" "$NET.1" || return
    # As in CI, the context is new, and names one host.
    ctl context create ci "root@$NET.1" && ctl context use ci && install_first tool system engine
}

service() { ctl service create -q --no-resolve-image --stop-signal KILL --name "$@"; }
hosts_of() { ctl service ps -f desired-state=running --format '{{.Node}}' "$1" | sort | xargs; }
NEEDS_REBOOT='touch /run/reboot-required; echo system >/run/reboot-required.pkgs'

part_dry_run() {
    says "a service with a volume will be away" '^m2 .* it +notes' patch --dry-run
    says "and a single one moves" 'single$' patch --dry-run
    says_not "one with replicas elsewhere does neither" web patch --dry-run
}

part_no_reboot() {
    local tasks
    tasks=$(ctl service ps -q web notes | sort) && package tool 2 && publish
    says "an update that needs no reboot" 'All hosts are patched' patch
    same "is installed everywhere" '2 2 2' "$(versions_of tool)"
    prints_nothing "no host has rebooted" cat "$work/boots"
    same "and the tasks are the same" "$tasks" "$(ctl service ps -q web notes | sort)"
}

part_two_runs() {
    local runs=()
    package system 2 "$NEEDS_REBOOT" && publish
    patch_start first && runs+=($!) && patch_start second && runs+=($!)
    wait "${runs[@]}"
    says "of two runs at once, one at least succeeds" 'All hosts are patched' cat "$work"/{first,second}.log
    same "every host has rebooted once" 'm1 m2 m3' "$(boots)"
    prints_nothing "and never two together" cat "$work/overlaps"
    same "the tasks are spread again" 'm1 m2 m3' "$(hosts_of web)"
    same "the volume has its data" kept "$(ctl exec notes.1 busybox cat /data/note </dev/null)"
}

# Docker's own package restarts the engine like this.
part_engine() {
    local host
    host=$(first_host)
    package engine 2 'program=$(command -v dockerd); cp -p $program $program.new && mv $program.new $program
        before=$(systemctl show -P MainPID docker); deb-systemd-invoke restart docker.service
        echo $((before == $(systemctl show -P MainPID docker))) >/var/cache/engine-kept; sleep 8' && publish "$host"
    patch_start lost
    eventually 60 "$host installs a new engine" on "$host" test -e /var/cache/engine-kept
    check "the laptop is lost meanwhile" kill -9 -- "-$(<"$work/lost.pid")"
    same "the package could not restart the engine" 1 "$(on "$host" cat /var/cache/engine-kept)"
    says "status names the host" "patching of $host has not ended" laptop 'ctl status 2>&1'
    says "and so does a dry run" "patching of $host has begun" patch --dry-run
    touch "$work/$host.stays-off"
    refuses "the next run reboots it, and it does not come back" 'has not come back' patch --wait-timeout 60s
    refuses "a further run waits for it, even with --force" "node $host is not ready" patch --force --wait-timeout 5s
    says_not "and offers no --force for that" 'add --force' cat "$work/runs.log"
    rm "$work/$host.stays-off"
    says "when it is back, the patching goes on" 'It has rebooted already' patch
    same "only that host has rebooted" "$host" "$(boots)"
    check "the policy for packages is gone" on "$host" test ! -e /usr/sbin/policy-rc.d
    package engine 2 # without that effect on the other hosts
}

part_new_problem() {
    local host
    host=$(first_host)
    check "a service that needs a file" service fragile --mode global --restart-delay 1s --mount type=bind,src=/opt,dst=/opt \
        tiny sh -c 'while [ ! -e /opt/broken ]; do busybox sleep 1; done; exit 1'
    package tool 3 "touch /opt/broken; $NEEDS_REBOOT" && publish
    refuses "an update that breaks it stops the patching" 'In the way: .*fragile' patch --wait-timeout 30s
    refuses "and so it does in the next run, which offers --force" 'in spite of it, add --force' patch --wait-timeout 5s
    same "only one host has that update" 3 "$(versions_of tool | tr -dc 3)"
    prints_nothing "no host has rebooted" cat "$work/boots"
    package tool 3 && publish && ctl service rm fragile >/dev/null
    refuses "without the problem, the others can be patched first" 'Only 2 of 3' patch --skip "$host"
    prints_nothing "and that host does not reboot" cat "$work/boots"
    says "the next run includes it" 'It reboots for system' patch
    same "and reboots that host" "$host" "$(boots)"
}

STREAM='printf "HTTP/1.0 200 OK\r\n\r\n"; until [ -e /end ]; do echo more; busybox sleep 0.2; done; echo end'
proxy_master() { on m1 systemctl show -P MainPID skep-proxy; }

part_needrestart() {
    local master reader
    mkdir -p "$work/debs/partial"
    check "needrestart's packages" apt-get -qq install --reinstall --download-only --no-install-recommends -o APT::Sandbox::User=root \
        -o "Dir::Cache::archives=$work/debs" needrestart || return
    check "are installed" on m1 'tar -C /var/cache -x && dpkg -i /var/cache/debs/*.deb' < <(tar -C "$work" -c debs)
    package tool 4 'for file in /usr/lib/*/libssl.so.3; do cp -p $file $file.new && mv $file.new $file; done' && publish m1
    check "autolock" ctl swarm update --autolock
    says "needrestart leaves a manager that would be locked" 'autolock is on' on m1 /etc/needrestart/restart.d/skep-managerd.service
    check "no autolock" ctl swarm update --autolock=false
    check "a route" service stream --https stream.example.com:80 tiny busybox nc -ll -p 80 -e sh -c "$STREAM"
    laptop "until curl -fskN --resolve stream.example.com:443:$NET.1 https://stream.example.com >$work/stream ||
        [ -s $work/stream ]; do sleep 1; done" &
    reader=$!
    eventually 30 "a visitor reads a stream" test -s "$work/stream" && master=$(proxy_master)
    says "needrestart acts on an update that replaces OpenSSL, as on Ubuntu" skep-proxy on m1 \
        'apt-get -qq update && DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=a apt-get -y install tool'
    same "the proxy was not restarted" "$master" "$(proxy_master)"
    eventually 10 "and has the new library" lacks 'libssl.*deleted' on m1 cat "/proc/$master/maps"
    eventually 20 "the stream is told to end" ctl exec stream.1 sh -c ': >/end'
    wait $reader
    same "the visitor has read all of it" end "$(tail -n 1 "$work/stream")"
}

{
    machines_up "${HOSTS[@]}" && prepare_workstation && echo "$work" >"$MACHINES/workstation.folder" && check "a cluster" set_up &&
        check "a service with replicas" service web --replicas 3 tiny busybox sleep 9999 &&
        check "a single one" service single tiny busybox sleep 9999 &&
        check "one with a volume" service notes --constraint node.hostname==m2 --mount src=notes,dst=/data tiny busybox sleep 9999 &&
        check "and data" ctl exec notes.1 sh -c 'echo kept >/data/note' </dev/null
} || { report 1 "the set-up" && finish; }
power_start
for part in ${PROOF_PARTS:-dry_run no_reboot two_runs engine new_problem needrestart}; do
    echo "  -- $part"
    "part_$part"
done
finish
