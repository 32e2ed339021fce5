#!/bin/bash
# Which package the playbook chooses for a host, and whether it replaces the installed one. What a skipped patch turn records.
# lab: own
# seconds: 30
. "$(dirname "$0")/lib/test.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
share="$work/Ann's tools/share/skep"
mkdir -p "$share/packages" && cp -r "$here/../../deploy/ansible" "$share" && touch "$share/packages/skep_1+linux_amd64.deb"
cat >"$share/ansible/choose.yml" <<'END'
- hosts: all
  gather_facts: false
  tasks:
    - ansible.builtin.import_role: {name: skep, tasks_from: package}
    - ansible.builtin.debug: {msg: "chosen {{ skep_package_files | map('basename') | join }}{{ skep_source_id | default('') }}"}
END

# choose SYSTEM ARCH [GIVEN-PACKAGE...]
choose() {
    LC_ALL=C.UTF-8 ansible-playbook --check -c local -i host, "$share/ansible/choose.yml" -e "$(jq -n --arg system "$1" --arg arch "$2" \
        '{skep_profile: $ARGS.named, skep_package_list: $ARGS.positional, skep_chosen: []}' --args "${@:3}")" </dev/null 2>&1
}

# outcome INSTALLED OFFERED [SOURCE]: the installed package has the source "a".
outcome() {
    PYTHONPATH=$share/ansible/roles/skep/library /usr/bin/python3 -B -c "
import sys, types, skep_packages as p
_, present, version, source = sys.argv
p.installed_versions = lambda: {'skep': present}
p.run = lambda *command: {'Version': version, 'Skep-Source': source, 'skep': 'a'}.get(command[-1])
packages = p.Packages(types.SimpleNamespace(check_mode=True, warn=lambda text: print(text, end=' ')))
packages.install('file', 'origin')
print('changed' if packages.changed else 'unchanged')" "$1" "$2" "${3:-a}"
}

says "Debian testing gets the carried package" 'chosen skep_1\+linux_amd64' choose debian amd64
says_not "without a warning about other folders" 'Unable to find' choose debian amd64
says "a given one comes first" 'chosen skep_2\+linux_amd64' choose ubuntu24.04 amd64 /skep_2+{linux,debian13}_amd64.deb
says "and among those, that of the host's system" 'chosen skep_2\+debian13' choose debian13 amd64 /skep_2+{linux,debian13}_amd64.deb
refuses "a missing architecture stops the run" 'skep/packages has 0 packages for debian13 on arm64; name one with --package' choose debian13 arm64
touch "$share/source.tar.gz"
says "unless there is a source to build" "chosen $(sha256sum </dev/null | cut -c 1-16)" choose debian13 arm64

same "a new host gets the package" changed "$(outcome '' 0.6.0+linux.1)"
same "a later build of the same source is installed" changed "$(outcome 0.6.0+linux.1 0.6.0+linux.2)"
says "an earlier one is not" 'keeps 0.6.0\+linux.2.* unchanged' outcome 0.6.0+linux.2 0.6.0+linux.1
refuses "an earlier one of another source fails" 'later version' outcome 0.6.0+linux.2 0.6.0+linux.1 b
for system in debian13 ubuntu24.04; do
    says "$system's package gives way to that for all" 'libraries of its own.* changed' outcome 0.6.0+$system.2 0.6.0+linux.1
    says "and takes its place again" "system's libraries. changed" outcome 0.6.0+linux.2 0.6.0+$system.1
done
refuses "the other kind is no way to an earlier version" 'later version' outcome 0.6.0+linux.1 0.5.0+debian13.2 b

module() { PYTHONPATH=$share/ansible/roles/skep/library /usr/bin/python3 -B -c "import types, skep_packages as p
packages = p.Packages(types.SimpleNamespace(check_mode=$1, warn=print))
$2"; }
mkdir -p "$work/tree/DEBIAN" && head -c 99999 /dev/urandom >"$work/tree/data"
printf 'Package: skep\nVersion: 9\nArchitecture: all\n' >"$work/tree/DEBIAN/control"
dpkg-deb -b "$work/tree" "$work/cut.deb" >/dev/null 2>&1
for bytes in 50000 100; do
    truncate -s $bytes "$work/cut.deb"
    refuses "a package cut to $bytes bytes is named" '/my.deb is damaged.*download' module True "packages.install('$work/cut.deb', '/my.deb')"
done
# repair WORD...: an installation after an interruption, in which the commands with these words fail.
repair() {
    module False "def run(*command):
    if set(command) & set('$*'.split()): raise p.Failure(f'{command} failed')
    return 'unfinished'
p.run = run
packages.apt_install('skep')"
}
prints_nothing "a repair that succeeds reports no failure" repair --pending
says "one that fails does" 'fix-broken.*failed' repair --pending --fix-broken

# turn ARGUMENT...: the decision about a reboot, in one turn of `cluster patch`.
turn() {
    jq -n --arg record "$work/turns/1" '{ANSIBLE_MODULE_ARGS: $ARGS.named}' "$@" |
        PATH=$here/../../build/release:$PATH /usr/bin/python3 -B "$share/ansible/roles/skep/library/skep_reboot.py"
}
check "a run skips a host in its turn" turn --arg skips yes
refuses "so the run that would count it as patched fails" 'Another run has skipped' turn --arg decides yes
says "a later run ends that turn without a reboot" '"due": false' turn --arg decides yes --arg inherited yes
says "and claims no update" 'has skipped' module False "print(packages.upgrade(p.Path('$work/turns/1'), False))"

sed 's/package}/finish}/; /debug/d' "$share/ansible/choose.yml" >"$share/ansible/report.yml"
check "a report is written although the home's name has a quote" env LC_ALL=C.UTF-8 ANSIBLE_REMOTE_TMP="$work/Ann's home" \
    ansible-playbook -c local -i host, "$share/ansible/report.yml" </dev/null \
    -e "{skep_skip_checks: [network], skep_member: host, skep_chosen: [host], skep_report: $work/report}"
finish
