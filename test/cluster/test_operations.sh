#!/bin/bash
# The how-to pages about managers are true: their commands are run in their order, and print what the pages say.
# lab: own
# seconds: 120
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/page.sh"
printed=$(mktemp)
trap 'rm -f "$printed"; lab down 2>/dev/null' EXIT

# ---- what the page's `lab:` comments bring about -----------------------------------------------------

raft=/var/lib/skep/raft
reachable() {
    local h
    # Asked itself, too: the leader may not know yet that it is gone and joins anew.
    for h; do lab exec "$h" ctl node ls >/dev/null && node_is "$h" "Ready Reachable" || return 1; done
}
joined() { [ "$(lab exec "$1" ctl info --format '{{.Swarm.LocalNodeState}} {{.Swarm.ControlAvailable}}')" = "active false" ]; }
# leads HOST: the page says so, but a busy machine may have made another one the leader. That one is held up then.
leads() {
    local now i
    now=$(leader)
    [ "$now" != "$1" ] || return 0
    [ -n "$now" ] && lab pause "$now" managerd || return 1
    for i in {1..50}; do ! new_leader "$now" || break; done
    lab resume "$now" managerd
    return 1
}
# prepare COMMAND ARGUMENT...: `lab` does it, or one of these.
prepare() {
    local command=$1
    shift
    case $command in
    worker) eventually 30 "$1 is a worker" joined "$1" ;;
    leads) eventually 30 "$1 leads" leads "$1" ;;
    reachable) eventually 20 "$* are managers" reachable "$@" ;;
    lose-identity)
        lab stop "$1" managerd && lab exec "$1" rm -r /var/lib/skep/identity && lab start "$1" managerd
        ;;
    damage) # a record that others follow
        lab stop "$1" managerd && lab exec "$1" sh -c "f=\$(ls $raft/wal-0* | head -n 1)
            printf XXXX | dd of=\$f bs=1 seek=370 conv=notrunc status=none"
        ;;
    fill)
        lab stop "$1" managerd && lab exec "$1" sh -c "mv $raft /var/tmp/full && mkdir -m 700 $raft &&
            mount -t tmpfs -o size=24m,mode=700 tmpfs $raft && rm -f /var/tmp/full/wal-reserve && cp -a /var/tmp/full/. $raft" &&
            lab start "$1" managerd
        ;;
    unfill) lab exec "$1" mount -o remount,size=100m $raft ;;
    lose-managers)
        lab stop m1 managerd && lab stop m1 agentd && lab kill m2 m3 && lab exec m1 sh -c 'rm -rf /var/lib/skep/*'
        ;;
    *) lab "$command" "$@" ;;
    esac
}

# ---- commands and what they print --------------------------------------------------------------------

# run HOST COMMAND: as somebody at that host, where there is no systemd.
run() {
    local host=$1 command=$2 unit
    case $command in
    "systemctl "*)
        for unit in $(grep -oE 'managerd|agentd' <<<"$command"); do
            [[ $command == *" start "* ]] || lab stop "$host" "$unit" || return
            [[ $command == *" stop "* ]] || lab start "$host" "$unit" || return
        done
        ;;
    "ctl swarm unlock") lab exec "$host" ctl swarm unlock <<<"$(latest SWMKEY)" ;;
    *) lab exec "$host" timeout 60 sh -c "${command//10.0.0./10.77.0.}" ;;
    esac
}

check "a lab" lab up -m 3 -w 1
check "a service" create web 2 --constraint node.hostname==w1
eventually 20 "runs" engines_run web 2
# What follows builds on what was before: the first failure ends the test, with what the managers said.
give_up() {
    local h
    nodes
    for h in m1 m2 m3; do lab logs $h managerd | tail -n 12 | sed "s/^/$h: /"; done
    finish
}
for page in recover repair-a-manager protect-keys back-up-the-cluster; do
    follow "how-to/$page.md" || give_up
done
finish
