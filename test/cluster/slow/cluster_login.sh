#!/bin/bash
# The cluster commands ask once for each secret, say what they will do and what they wait for, and notice a lost host.
# Runs on Debian 12. PROOF_PARTS and PROOF_PACKAGES are as in cluster_create.sh; "add" needs "create".
# lab: own
# seconds: 900
# shellcheck disable=SC2317 # the parts are called by name
. "$(dirname "$0")/../lib/test.sh"
raise_session_priority
. "$here/lib/laptop.sh"
HOSTS='root@10.78.0.1 admin@10.78.0.2 admin@10.78.0.3'
PHRASE='open sesame'
PASSWORD="[1] {{ 2 }} 'ü\" " # none of it may be evaluated or dropped
CHECKED='Another program on .* uses 2377/tcp'
log=$MACHINES/log

# logged COMMAND...: keeps its output, whatever its status.
logged() { "$@" >"$log" 2>&1 </dev/null; }
shows() { says "$1" "$2" cat "$log"; }
shows_not() { says_not "$1" "$2" cat "$log"; }
shows_times() { same "$1" "$2" "$(grep -cE "$3" "$log")" || cat "$log"; }
has_shown() { grep -qE "$1" "$log"; }
# at_terminal ARGUMENTS [QUESTION ANSWER]...: runs ctl cluster with them.
at_terminal() {
    logged lab python3 /srv/terminal.py "ANSIBLE_LOG_PATH=../ansible.log ctl cluster $1 $(package_options /srv/packages)" "${@:2}"
}
variables() { laptop "mkdir -p ../.config/skep/contexts/cluster/group_vars && echo ${1@Q} >../.config/skep/contexts/cluster/group_vars/all.yml"; }
# ssh_config LINE...: puts them before the usual ones, and closes the connections that Ansible has kept.
ssh_config() {
    printf '%s\n' "$@" 'Host *' 'StrictHostKeyChecking accept-new' 'LogLevel ERROR' | laptop 'cat >../.ssh/config'
    # shellcheck disable=SC2016
    laptop 'for socket in ../.ansible/cp/*; do ssh -S $socket -O exit any; done 2>/dev/null; true'
}
passphrase() { laptop "ssh-keygen -q -p -P '$1' -N '$2' -f ../.ssh/id_ed25519 >/dev/null" && ssh_config; }
# sudo_password HOST [PASSWORD]
sudo_password() {
    [ $# -eq 1 ] || on "$1" chpasswd <<<"admin:$2"
    on "$1" 'cat >/etc/sudoers.d/admin' <<<"admin ALL=(ALL) $([ $# -eq 2 ] || echo NOPASSWD:) ALL"
}
# greeting HOST COMMAND: makes it the whole .bashrc of admin.
greeting() { on "$1" 'usermod -s /bin/bash admin >/dev/null; cat >/home/admin/.bashrc' <<<"$2" && ssh_config; }
# listen HOST PORT: a program takes the port. With 2377 on a new manager, a run ends after the checks.
listen() { on "$1" "systemd-run -q --collect -u port$2 python3 -m http.server -d /nonexistent $2"; }
rename_h3() { on h3 "$(sed -n 's/NAME/h3/; s/.*To rename a host, run there: //p' "$log")" </dev/null && on h3 hostname | grep -x h3; }
lacks_secrets() {
    ! grep -rlsF -e "$PHRASE" -e '{{ 2 }}' "$log" "$MACHINES"/laptop/up/{home,tmp} "$MACHINES"/h?/up/{home,var/log}
}

part_systems() {
    on h2 'cp /usr/lib/os-release /root && printf "ID=ubuntu\nVERSION_ID=\"22.04\"\n" >/usr/lib/os-release'
    sudo_password h2 "$PASSWORD"
    logged cluster create "$HOSTS"
    shows "Ubuntu 22.04 is refused with the reason" '10.78.0.2 runs Ubuntu 22.04, whose libraries are too old.*24.04 or later'
    shows_not "that comes before all else" 'sudo|Look for'
    sudo_password h2
    on h2 sed -i s/22.04/24.04/ /usr/lib/os-release
    refuses "Ubuntu 24.04 is accepted" "$CHECKED" cluster create "$HOSTS"
    on h2 cp /root/os-release /usr/lib
}

part_overview() {
    local i
    on h3 hostname h2 && listen h2 80 && greeting h2 'echo Welcome'
    for i in 1 2 3; do on h$i "ip addr add 203.0.113.$i/24 dev eth0 && ip route replace default via 203.0.113.254"; done
    ssh_config 'Host one' 'HostName 10.78.0.1' 'Host two' 'HostName 10.78.0.2' 'Host three' 'HostName 10.78.0.3'
    logged cluster create root@one admin@two admin@three
    shows "a greeting does no harm, and an alias gives its private address" '^  two +h2 +10.78.0.2 +manager \(new\)$'
    shows "the hosts' public addresses still turn the encryption on" 'will be encrypted'
    shows "equal hostnames cause a warning" 'Warning: three and two have the same hostname, "h2"'
    check "its advice works before Skep is installed" rename_h3
    shows "a web server causes a warning" 'Warning: python3 uses 80/tcp on two'
    on laptop ip addr add 203.0.113.4/24 dev eth0
    logged cluster create root@one admin@203.0.113.2
    shows "beside a public host, an alias keeps its public address" '^  one +h1 +203.0.113.1 +manager'
    shows "their traffic is encrypted" 'will be encrypted'
    for i in 1 2 3; do on h$i "ip route replace default via $MACHINE_GATEWAY && ip addr del 203.0.113.$i/24 dev eth0"; done
    on h2 systemctl stop port80
}

part_passphrase() {
    passphrase '' "$PHRASE"
    refuses "without a terminal, a locked key fails with advice" 'ssh-add' cluster create "$HOSTS"
    # shellcheck disable=SC2016
    refuses "the advice works" "$CHECKED" laptop 'eval "$(ssh-agent)" && python3 /srv/terminal.py ssh-add passphrase '"'$PHRASE'
        ctl cluster create $HOSTS; status=\$?; ssh-agent -k; exit \$status"
    ssh_config
    at_terminal "create $HOSTS" passphrase ^C
    shows "Ctrl-C at the question restores the echo" 'status 130 with the echo on and 0'
    laptop 'rm ../.ssh/known_hosts'
    ssh_config 'StrictHostKeyChecking ask' 'Host 10.78.0.2 10.78.0.3' 'ProxyJump root@10.78.0.1'
    at_terminal "create $HOSTS" 'yes/no' yes passphrase wrong passphrase "slowly $PHRASE" 'yes/no' yes 'yes/no' yes
    shows "the run passes a jump host" "$CHECKED"
    shows_times "each host's key is confirmed once" 3 'yes/no.* yes$'
    shows_times "the passphrase is asked for until it is right" 2 "Enter passphrase.*': $"
    passphrase "$PHRASE" ''
}

part_sudo() {
    sudo_password h2 "$PASSWORD" && sudo_password h3 12345
    refuses "without a terminal, sudo's password fails with advice" ANSIBLE_BECOME_PASSWORD_FILE cluster create "$HOSTS"
    refuses "the advice works" "$CHECKED" laptop "echo 12345 >../pass &&
        ANSIBLE_BECOME_PASSWORD_FILE=../pass ctl cluster create root@10.78.0.1 admin@10.78.0.3"
    at_terminal "create $HOSTS" 'on 10.78.0.2, 10.78.0.3: ' wrong 'on 10.78.0.2, 10.78.0.3: ' "$PASSWORD" 'on 10.78.0.3: ' 12345
    shows "a wrong password is asked for again, and a host may have its own" "$CHECKED"
    variables 'ansible_become_pass: wrong' && at_terminal "create admin@10.78.0.3" 'sudo on' 12345 && variables '{}'
    shows "a wrong password in a variable is tried only once" 'status 1 with the echo on and 1'
    on h3 rm /etc/sudoers.d/admin
    at_terminal "create admin@10.78.0.3" 'sudo on' 12345
    shows "a user whom sudo does not admit is told so" 'admin cannot use sudo'
    sudo_password h2 && sudo_password h3
}

part_hanging() {
    greeting h3 'sleep 300' && variables 'skep_check_seconds: 25'
    logged cluster create "$HOSTS"
    shows "a wait shows its time, host and task" '^  0:[0-9]+ 10.78.0.3: Connect to the hosts$'
    shows "a login that hangs is ended" '^10.78.0.3: "Connect to the hosts" failed'
    shows "the limit is named" 'raise the variable skep_check_seconds'
    greeting h3 '' && variables '{}'
}

hold_lock() {
    on "$1" "systemd-run -q --collect -u locker python3 -c 'import fcntl, time
fcntl.lockf(lock := open(\"/var/lib/dpkg/lock-frontend\", \"w\"), fcntl.LOCK_EX)
time.sleep(900)'"
}

# The run would take ten minutes if it waited for h1.
part_lost() {
    local run
    on h1 systemctl stop port2377
    hold_lock h1 && hold_lock h2 && : >"$log"
    logged laptop "timeout 400 ctl cluster create $(package_options /srv/packages) root@10.78.0.1 admin@10.78.0.2" &
    run=$!
    eventually 60 "two hosts are in a long task" has_shown '^  [0-9:]+ 10.78.0.1, 10.78.0.2: Install Docker'
    machine_cut h2
    wait $run
    same "the command fails when one is lost" 1 $?
    shows "it does not wait for the other" 'may go on for a while on 10.78.0.1\.$'
    prints_nothing "no worker of Ansible stays" on laptop "pgrep -af '[a]nsible-playbook' || true"
    machine_start h2 10.78.0.2 && machine_ready h2 && on h1 systemctl stop locker
}

part_create() {
    local run two='root@10.78.0.1 admin@10.78.0.2'
    on h1 systemctl stop port2377 2>/dev/null
    greeting h2 'echo Welcome' && hold_lock h2 && firewall h1 'udp dport 7800-7899 drop;' && : >"$log"
    logged laptop "timeout 400 ctl cluster create $(package_options /srv/packages) $two" &
    run=$!
    eventually 60 "the wait for dpkg's lock is announced" has_shown '10.78.0.2: python3 .* holds /var/lib/dpkg/lock-frontend.*10 minutes'
    shows "closed ports of mirrors are only noted" '7800-7899/udp on 10.78.0.1\.$'
    eventually 60 "the other host has done its part" has_shown '^  [0-9:]+ 10.78.0.2: Install Docker'
    machine_cut h2
    eventually 20 "a host that loses power is named" has_shown 'SSH connection to 10.78.0.2 has failed or was lost'
    wait $run
    same "the command fails" 1 $?
    machine_start h2 10.78.0.2 && machine_ready h2 && firewall h1
    passphrase '' "$PHRASE" && sudo_password h2 "$PASSWORD"
    at_terminal "create $two" passphrase "$PHRASE" 'sudo on' "$PASSWORD"
    shows "the same command goes on, with one answer for each secret" 'status 0 with the echo on and 0'
    check "neither is in the output, a log or a file" lacks_secrets
    prints_nothing "ctl leaves nothing behind" on laptop "find /tmp -name 'skep-ask-*'"
}

push_to_one_node() {
    on h2 systemctl stop skep-agentd && eventually 30 "the worker is down" on h1 "ctl node ls | grep ' Down '" &&
        on h1 'tar -c -C /etc hostname | docker import - single && ctl image push single' &&
        on h2 systemctl start skep-agentd && eventually 30 "it is back" on h1 "! ctl node ls | grep ' Down '"
}

part_add() {
    says "an image is on one node" 'only one node holds the image' push_to_one_node
    on h3 hostname h2 && sudo_password h3 "$PASSWORD" && ssh_config
    variables "skep_address: \"{{ ansible_host | replace('0.2', '0.99') }}\""
    at_terminal "add admin@10.78.0.3" passphrase "$PHRASE" 'sudo on' "$PASSWORD"
    shows "add needs one answer for each secret" 'status 0 with the echo on and 0'
    says "two nodes hold that image now" '^h., ?h.$' on h1 "ctl image ls --format '{{.Nodes}}'"
    shows "a worker keeps its address" '^  10.78.0.2 +h2 +10.78.0.2 '
    shows "it warns of a node's hostname" 'Warning: 10.78.0.2 and 10.78.0.3 have the same hostname'
    check "the advice is followed" rename_h3
    eventually 30 "it works" on h1 "ctl node ls | grep ' h3 '"
    at_terminal upgrade passphrase "$PHRASE" 'sudo on' "$PASSWORD"
    shows "upgrade asks once too" 'status 0 with the echo on and 0'
}

laptop_up h1 h2 h3
cp "$here/machines/terminal.py" "$MACHINES/laptop/root/srv"
listen h1 2377
for part in ${PROOF_PARTS:-systems overview passphrase sudo hanging lost create add}; do
    declare -F "part_$part" >/dev/null || report 1 "there is a part named $part"
    "part_$part"
done
finish
