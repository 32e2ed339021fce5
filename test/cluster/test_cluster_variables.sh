#!/bin/bash
# The cluster commands reach a host whose SSH settings are only in Ansible's variables. Their advice fits the host.
# lab: own
# seconds: 30
# shellcheck disable=SC2016,SC2317 # inner shells expand the scripts; the statements call the functions
. "$(dirname "$0")/lib/test.sh"

if ! command -v ansible >/dev/null || [ ! -x /usr/sbin/sshd ]; then
    skip "Ansible or sshd is not installed"
    finish
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
folder=$work/skep/contexts/old
mkdir -p "$work/bin" /run/sshd
ssh-keygen -q -t ed25519 -N '' -f "$work/key"
# The login finds no ctl, so the host counts as empty, and no playbook runs.
ln -s /bin/sh "$(command -v base64)" "$work/bin"
cat >"$work/sshd.conf" <<END
HostKey $work/key
AuthorizedKeysFile $work/key.pub
StrictModes no
ForceCommand PATH=$work/bin sh -c "\$SSH_ORIGINAL_COMMAND"
END
client() { XDG_CONFIG_HOME=$work setsid -w unshare --net sh -c 'ip link set lo up && exec "$@"' sh "$programs/ctl" "$@" </dev/null; }
programs=${SKEP_BUILD:-$here/../../build/release}

client context create old root@127.0.0.1 >/dev/null 2>&1
echo ssh://root@127.0.0.1 >"$folder/hosts"
refuses "ssh alone has no login" 'No login at ssh://root@127.0.0.1' client --context old cluster upgrade
mkdir "$folder/host_vars"
cat >"$folder/host_vars/127.0.0.1.yml" <<END
ansible_ssh_private_key_file: $work/key
ansible_ssh_common_args: -o ProxyCommand="/usr/sbin/sshd -i -f $work/sshd.conf" -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null
END
refuses "with its variables, the host answers" '127.0.0.1: Skep is not installed' client --context old cluster upgrade

refuses "without Ansible, patching ends before it asks any host" 'needs Ansible' \
    env PATH="$work/bin" XDG_CONFIG_HOME="$work" "$programs/ctl" --context old cluster patch

printf '#!/bin/sh\nexit 1\n' | install /dev/stdin "$work/bin/ansible-playbook"
# after_removal ARGUMENT...: the host has a node's keys, and the playbook fails.
after_removal() {
    PATH=$work/bin:$PATH XDG_CONFIG_HOME=$work setsid -w unshare --net --mount sh -ec 'ip link set lo up; mount -t tmpfs none /var/lib
        install -D /dev/null /var/lib/skep/identity/node.pem; exec "$@"' sh "$programs/ctl" --context old "$@" </dev/null
}
refuses "a node without its package gets advice" "ctl cluster add ssh://root@127.0.0.1" after_removal cluster upgrade
refuses "which leads to the playbook" 'playbook has stopped' after_removal cluster add ssh://root@127.0.0.1
cp "$folder"/host_vars/127.0.0.{1,2}.yml
refuses "an unknown host with keys is left alone" 'no known address' after_removal cluster add ssh://root@127.0.0.2
long=$(printf 'long%.0s' {1..30})
refuses "a long folder is named in full" "$long/skep/contexts/cluster" \
    env PATH="$work/bin:$PATH" XDG_CONFIG_HOME="$work/$long" "$programs/ctl" cluster create 127.0.0.1
cp "$programs/ctl" "$work/bin"
refuses "a new workstation is told how to get a cluster" 'ctl cluster create' \
    unshare --mount sh -c 'mount -t tmpfs none /run && mount -t tmpfs none /var/lib && exec env -i HOME=/run "$0" version' "$work/bin/ctl"
finish
