#!/bin/sh
# Installs the playbook that `ctl cluster` runs, and the source from which it builds a package that is missing.
# Usage: install_playbook.sh FOLDER
set -eu
export LC_ALL=C # the order of the files
target=$1
playbook="deploy/ansible/skep.yml deploy/ansible/remove.yml deploy/ansible/patch.yml deploy/ansible/hosts.example.ini deploy/ansible/become_plugins deploy/ansible/callback_plugins deploy/ansible/roles"

# The same files give the same archive. Only named parts of deploy/ are packed: a user's inventory or passwords may be there.
pack() {
    tar -c --sort=name --owner=0 --group=0 --numeric-owner --mode=u+w,go=rX --exclude=__pycache__ --exclude='.*' "$@"
}

install -d "$target"
rm -rf "$target/ansible" "$target/packages" # make_deb.sh adds the packages of this source
install -d "$target/ansible"
# shellcheck disable=SC2086 # a list of paths
pack $playbook | tar -xp --no-same-owner --strip-components=1 -C "$target"
# shellcheck disable=SC2086
pack --mtime=@1000000000 --transform='s,^,skep/,S' -I 'gzip -n' -f "$target/source.tar.gz" \
    Makefile CHANGELOG.md docs/earlier-releases.md agentd common ctl managerd proto docs/reference/x-skep.schema.json \
    deploy/*.sh deploy/*.py deploy/module.mk deploy/lintian deploy/needrestart deploy/sysctl deploy/systemd $playbook
chmod 0644 "$target/source.tar.gz"
