# Lets the lab's client log in to hosts of the lab. Each host has its own /etc and /run.

# ssh_serve HOST...: starts an sshd that forbids forwarding and allows one session per connection. It logs to /run/sshd.log.
ssh_serve() {
    local host
    lab exec client ssh-keygen -q -t ed25519 -N '' -f /run/key || return 1
    lab exec client sh -c 'sed "s/^/* /" /run/key.pub >/run/known_hosts; cat >/etc/ssh/ssh_config' <<'CONFIG'
IdentityFile /run/key
IdentitiesOnly yes
UserKnownHostsFile /run/known_hosts
BatchMode yes
CONFIG
    for host; do
        lab exec client tar -C /run -c key key.pub | lab exec "$host" tar -C /run -x || return 1
        lab exec "$host" sh <<'SCRIPT' || return 1
mkdir -p /run/sshd /opt/bin && cp "$(command -v ctl)" /opt/bin/ &&
    /usr/sbin/sshd -f /dev/null -h /run/key -E /run/sshd.log -o AuthorizedKeysFile=/run/key.pub -o StrictModes=no \
        -o DisableForwarding=yes -o MaxSessions=1 -o 'SetEnv=PATH=/opt/bin:/usr/bin:/bin HOME=/run' &&
    timeout 60 sh -c 'until ss -4Hltn sport 22 | grep -q .; do sleep 0.1; done' # sshd detaches before it listens
SCRIPT
    done
}
