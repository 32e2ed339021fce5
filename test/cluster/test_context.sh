#!/bin/bash
# ctl on a machine without an engine, through a real sshd and with contexts.
# lab: own
# seconds: 240
# gate: remote use
# shellcheck disable=SC2317 # the statements call the functions
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/ssh.sh"

trap 'lab down' EXIT
check "the lab is up" lab up -m 1 -w 1 || finish
check "the hosts run sshd" ssh_serve m1 w1 || finish
lab exec client mkdir -p /run/temp /run/app/data
laptop() { lab exec client env -C /run/app -u SKEP_HOST -u SKEP_IDENTITY XDG_CONFIG_HOME=/run/config TMPDIR=/run/temp "$@"; }
logins() { lab exec m1 grep -c Accepted /run/sshd.log; }
leftovers() { laptop sh -c 'ls /run/temp; ss -Htn state established dport 22'; }

says "ssh:// reaches a manager" 'm1 .*Leader' laptop ctl -H ssh://root@m1 node ls
laptop ctl context create prod m1:1 w1 root@m1 && laptop ctl context use prod
says "a context passes over a dead host and a worker" 'm1 .*Leader' laptop ctl node ls
says_not "the next command begins with the manager that answered" refused laptop sh -c 'ctl node ls 2>&1'
says "the context is listed as current" '^prod +true +ssh://m1:1,' laptop ctl context ls
refuses "ssh checks host keys" 'Host key verification failed' laptop sh -c \
    'mv /run/known_hosts /run/aside; ctl node ls; set -- $?; mv /run/aside /run/known_hosts; exit "$@"'
check "the context has recorded its cluster" laptop grep -q . /run/config/skep/contexts/prod/cluster-id
laptop sed -i 's/./0/g' /run/config/skep/contexts/prod/cluster-id
refuses "it uses no manager of another cluster" 'another cluster' laptop ctl node ls
laptop sh -c 'echo ssh://m1:1 >/run/config/skep/contexts/prod/hosts'
laptop ctl context create --force prod m1:1 w1 root@m1
says "until it is written again" Leader laptop ctl node ls
check "which forgets the former hosts" laptop test ! -e /run/config/skep/contexts/prod/hosts

refuses "swarm leave ignores the current context" 'not running on this host' laptop ctl swarm leave --force
refuses "it refuses a named context" 'changes one host' laptop ctl --context prod swarm leave --force
refuses "self is not any manager" 'changes one host' laptop SKEP_CONTEXT=prod ctl node update --label-add a=b self

laptop tee compose.yaml >/dev/null <<'YAML'
services:
  web: {build: ., command: sleep 1000, stop_signal: KILL, volumes: ["./data:/data"]}
YAML
laptop sh -c 'printf "FROM busybox\nCOPY blob /\n" >Dockerfile; head -c 3M /dev/urandom >blob'
says "a machine with a node's name is not that node" 'data would be copied into the volume' \
    laptop unshare --uts sh -c 'hostname m1 && ctl compose up -d --dry-run'
before=$(logins)
says "up builds, and warns of a folder that stays behind" 'not copied from this host' laptop ctl compose up -d --build --node m1
same "that took one connection" $((before + 1)) "$(logins)"
check "exec takes input" laptop sh -c 'ctl compose exec -T web cmp - /blob <blob'
check "cp fetches a file" laptop sh -c 'ctl compose cp web:/blob copy && cmp blob copy'
prints_nothing "no socket or connection is left" leftovers

if [ -x /usr/bin/sudo ]; then
    lab exec m1 useradd -p '*' -d /run operator1
    refuses "a user without rights learns what is needed" 'sudo without a password' laptop ctl -H ssh://operator1@m1 node ls
    lab exec m1 sh -c 'echo "operator1 ALL=NOPASSWD: ALL" >/etc/sudoers.d/operator1'
    says "a user with sudo is served" Leader laptop ctl -H ssh://operator1@m1 node ls
else
    skip "sudo is not installed"
fi

lab exec m1 sh -c 'ctl user create ci -o /run/ci >/dev/null && tar -C /run -c ci' | laptop tar -C /run -x
laptop ctl context create --identity /run/ci tls m1:1 w1 m1
says "a context with a credential finds the manager too" Leader laptop ctl --context tls node ls

laptop sh <<'SCRIPT'
ctl ui --address-file /run/address >/run/ui.log 2>&1 &
echo $! >/run/servers
ctl api --listen unix:///run/api.sock >/run/api.log 2>&1 &
echo $! >>/run/servers
SCRIPT
page_has() {
    local address
    address=$(laptop cat /run/address) &&
        laptop curl -sN --noproxy '*' -m 2 -H "Authorization: Bearer ${address##*=}" "${address%%/\?*}/api/state" | grep -q "$1"
}
eventually 10 "the page shows the cluster" page_has app_web
eventually 10 "the API answers" laptop docker -H unix:///run/api.sock node ls
refuses "the API changes no host for a context" 'changes one host' laptop docker -H unix:///run/api.sock swarm leave --force

check "the worker is promoted" laptop ctl node promote w1
eventually 30 "it becomes a manager" lab exec w1 ctl node ls
eventually 30 "the first manager is demoted" lab exec w1 ctl node demote m1
eventually 30 "it becomes a worker" fails_with 'not a swarm manager' lab exec m1 ctl node ls
check "the context follows" laptop ctl service create -d --no-resolve-image --replicas 0 --name afterwards busybox
eventually 30 "and so does the open page" page_has afterwards
laptop xargs -a /run/servers kill -KILL
eventually 10 "a killed command leaves nothing either" no_output leftovers
finish
