#!/bin/bash
# The cluster commands reach a host whose SSH settings are only in Ansible's variables.
# lab: own
# seconds: 30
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
finish
