#!/bin/bash
# Fresh hosts with systemd become a cluster by Ansible; run again it changes nothing, and an upgrade keeps all alive.
# lab: own
# seconds: 600
. "$(dirname "$0")/../lib/test.sh"
raise_session_priority
. "$here/lib/machines.sh"
. "$here/lib/image.sh"
root=$here/../..
SKEP_BUILD=${SKEP_BUILD:-$root/build/release}
MACHINES=$(mktemp -d -p /run) # out of sight of other tests: their tasks mount /
LAB=$MACHINES # where images are made
trap 'machines_down; rm -f "$MACHINES.log"' EXIT

if ! machines_up m1 m2 m3 w1 >"$MACHINES.log" 2>&1; then
    skip "this kernel or container does not let systemd boot in one of its own"
    tail -n 20 "$MACHINES.log"
    finish
fi
cat >"$MACHINES/hosts.ini" <<'HOSTS'
[managers]
m1 ansible_host=10.78.0.1 skep_agent=false
m2 ansible_host=10.78.0.2 skep_agent=false
m3 ansible_host=10.78.0.3 skep_agent=false
[workers]
w1 ansible_host=10.78.0.4 skep_labels='{"disk": "ssd", "rack": 3}'
[all:vars]
ansible_user=root
skep_engine_package=""
skep_metrics=true
HOSTS
check "a package" make -s -C "$root" deb
check "a cluster from nothing" play
says "three managers and a worker" '^4$' on m1 "ctl node ls -q | wc -l"
says "one leads" "Leader" on m2 ctl node ls
says "the worker has its label" "ssd" on m1 "ctl node inspect w1 --format '{{json .Spec.Labels}}'"
says "Prometheus can read a manager's figures" '^skep_raft_members\{role="voter"\} 3$' on w1 curl -sS http://10.78.0.1:4781/metrics
image_busybox "$MACHINES/busybox.tar"
on w1 docker load -q <"$MACHINES/busybox.tar"
check "it runs a service" on m1 "ctl service create -q --wait-timeout 120s --name web --constraint node.labels.disk==ssd busybox sleep 3600"
before=$(on w1 docker ps -q --no-trunc)

# Each door to Docker's API is opened by its own unit.
says "docker works with the cluster" '^web ' on m1 "docker -H unix:///run/skep/docker.sock service ls --format '{{.Name}} {{.Mode}}'"
says "tasks find it on their hosts" '^web\.1\.' on w1 "docker -H unix:///run/skep/docker-read-only.sock ps --format '{{.Names}}'"
prints_nothing "nobody opened port 2376" on m1 ss -Hltn sport = 2376
check "until it is enabled" on m1 "systemctl enable --now skep-api-tls.socket && ss -Hltn sport = 2376 | grep -q ."

# A later build, and an option that fails only at the start: the first manager fails, and the others are left alone.
starts() { on "$1" "journalctl -u skep-managerd | grep -c Starting"; }
touch "$SKEP_BUILD/ctl"
check "a later build" make -s -C "$root" deb
leader=$(on m1 "ctl node ls --format '{{.Hostname}} {{.ManagerStatus}}'" | sed -n 's/ Leader//p')
refuses "the first manager that does not come back ends it" "^m[123] .* failed=1" play -e '{"skep_managerd_options": {"state-dir": "/usr/skep"}}'
same "managerd of the leader was left alone" 1 "$(starts "$leader")"
same "and one other, too" 1 "$(for h in m1 m2 m3; do [ "$h" = "$leader" ] || starts $h; done | grep -cx 1)"

# The next run completes it, one manager at a time; the container does not notice.
options='{"skep_managerd_options": {"raft-election": "1500ms"}, "skep_agentd_options": {"pull": "missing"}}'
check "the next run completes it" play -e "$options"
says "the daemons have their options" "1500ms" on m1 cat /etc/skep/managerd.conf
for h in m1 m2 m3; do check "managerd of $h runs" on $h systemctl is-active skep-managerd; done
same "managerd of the leader was started anew" 2 "$(starts "$leader")"
eventually 30 "the cluster is whole" on m3 "ctl node ls --format '{{.Status}} {{.ManagerStatus}}' | grep -c '^Ready' | grep -qx 4"
same "the container was not touched" "$before" "$(on w1 docker ps -q --no-trunc)"
same "one more would change nothing" "0 0 0 0" \
    "$(play --check -e "$options" | sed -n 's/.* changed=\([0-9]*\) .* failed=0 .*/\1/p' | paste -s -d ' ')"
says "a run for one host alone" " failed=0 " play --check -e "$options" --limit w1

# What a worker says is not put into a manager's command line.
on w1 'mv /usr/bin/ctl /usr/bin/ctl.there'
on w1 'cat >/usr/bin/ctl && chmod +x /usr/bin/ctl' <<'CTL'
#!/bin/sh
case $* in info*) ctl.there "$@" | jq -c '.NodeID = "--role manager w1"' ;; *) exec ctl.there "$@" ;; esac
CTL
refuses "a worker that says options for its id" "gives no node id" play -e "$options"
says "it is a worker still" '^w1 $' on m1 "ctl node ls --format '{{.Hostname}} {{.ManagerStatus}}'"
on w1 'mv /usr/bin/ctl.there /usr/bin/ctl'

# Without the playbook: the package restarts the daemons, and containers do not notice.
touch "$SKEP_BUILD/ctl"
check "a still later build" make -s -C "$root" deb
on w1 "cat >/root/skep.deb" <"$(echo "$root"/build/skep_*_"$(dpkg --print-architecture)".deb)"
agent=$(on w1 pgrep -x agentd)
check "apt installs it" on w1 "apt-get install -y /root/skep.deb"
says_not "agentd was restarted" "^${agent:?}\$" on w1 pgrep -x agentd
same "the container was not touched" "$before" "$(on w1 docker ps -q --no-trunc)"

# systemd brings back what dies.
check "kill managerd and agentd" on w1 pkill -9 '"agentd|managerd"'
eventually 30 "systemd starts them again" on w1 systemctl is-active skep-managerd skep-agentd
same "the container was not touched" "$before" "$(on w1 docker ps -q --no-trunc)"
finish
