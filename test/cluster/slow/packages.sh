#!/bin/bash
# Both packages pass lintian, and the client's package has all that `ctl cluster create` needs.
# lab: own
# seconds: 200
. "$(dirname "$0")/../lib/test.sh"
cd "$here/../.." || exit 1
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

system=$(. /etc/os-release && echo "$ID$VERSION_ID")
arch=$(dpkg --print-architecture)
build() { deploy/make_deb.sh "1.0.0+$system" "$arch" build/release "$work"; }
check "the packages are built" build
# Skep has no licence yet.
check "they pass lintian" lintian --allow-root --fail-on error,warning --suppress-tags no-copyright-file "$work"/*.deb
says_not "skep installs alone" skep dpkg-deb -f "$work"/skep_*.deb Depends
says_not "the client has no daemon or unit" 'managerd|agentd|systemd|sysctl' dpkg-deb -c "$work"/skep-client_*.deb
dpkg-deb -x "$work"/skep-client_*.deb "$work"
says "it has the program that packs a project's folders" filled "$work/usr/libexec/skep/skep-tar" look deploy
tar -xf "$work/usr/share/skep/source.tar.gz" -C "$work"
check "its source has all that make needs" make -n -C "$work/skep" install
check "and gives the same archive again" env -C "$work/skep" sh -c \
    'deploy/install_playbook.sh again && cmp again/source.tar.gz ../usr/share/skep/source.tar.gz'

# other SYSTEM SOURCE: adds a package for hosts, as a build for that system does.
other() {
    printf '%s\n' 'Package: skep' 'Version: 1' 'Architecture: arm64' 'Maintainer: -' 'Description: -' "Skep-Source: $2" |
        install -D /dev/stdin "$work/other/DEBIAN/control" && dpkg-deb -b "$work/other" "$work/skep_1.0.0+$1_arm64.deb"
}
carried() { dpkg-deb -c "$work"/skep-client_*.deb | grep -o 'skep_.*[.]deb$' | sort | xargs; }
before=$(dpkg-deb -f "$work"/skep-client_*.deb Version)
check "a package of the same source" other same "$(dpkg-deb -f "$work"/skep-client_*.deb Skep-Source)"
check "and one of another" other stale 0123456789abcdef
check "the packages are built again" build
same "the client carries those of its source" "skep_1.0.0+${system}_$arch.deb skep_1.0.0+same_arm64.deb" "$(carried)"
check "it upgrades the former client" dpkg --compare-versions "$(dpkg-deb -f "$work"/skep-client_*.deb Version)" gt "$before"
before=$(dpkg-deb -f "$work/skep_1.0.0+${system}_$arch.deb" Version)
touch deploy/sysctl/60-skep.conf
check "a file changes that is in no program" build
check "that is an upgrade for the hosts" dpkg --compare-versions "$(dpkg-deb -f "$work/skep_1.0.0+${system}_$arch.deb" Version)" gt "$before"

# apt_adds RECOMMENDS INSTALLED: prints what apt does about a client, among packages that are related as in Debian 13.
apt_adds() {
    local folder=$work/apt
    local apt=(apt-get -qq -o Dir="$folder" -o Dir::State::status="$folder/status" -o APT::Install-Recommends=true)
    mkdir -p "$folder"/{etc/apt/{preferences,sources.list}.d,var/lib/apt/lists/partial,var/cache/apt/archives/partial}
    printf 'Package: %s\nVersion: 1\nArchitecture: all\nFilename: x\nSize: 1\n%s\n\n' client "Recommends: $1" \
        docker-buildx 'Recommends: docker-cli' docker-cli 'Conflicts: docker-ce-cli, podman-docker' >"$folder/Packages"
    printf 'Package: %s\nVersion: 1\nArchitecture: all\nStatus: install ok installed\n' "$2" >"$folder/status"
    "${apt[@]}" -s --with-source "$folder/Packages" install client | grep -oE '^(Inst|Remv) [^ ]+' | sort | xargs
}
check "the packages for Debian 13" deploy/make_deb.sh 1.0.0+debian13 "$arch" build/release "$work/13"
recommends=$(dpkg-deb -f "$work"/13/skep-client_*.deb Recommends)
same "an empty workstation gets Docker's client" 'Inst client Inst docker-buildx Inst docker-cli' "$(apt_adds "$recommends" base-files)"
for other in docker-ce-cli podman-docker; do
    same "one with $other keeps that" 'Inst client' "$(apt_adds "$recommends" $other)"
done

# test/cluster/slow/cluster_week.sh has real hosts. Here, nothing listens on the host's port.
client=(env XDG_CONFIG_HOME="$work/config" ANSIBLE_HOME="$work/ansible" unshare --net "$work/usr/bin/ctl")
exec </dev/null
refuses "the playbook names a host that it cannot reach" '127.0.0.1 port 2222' "${client[@]}" cluster create root@127.0.0.1:2222
says_not "that saves no context" cluster "${client[@]}" context ls -q
mkdir "$work/bin" && ln -s /usr/bin/env /usr/bin/unshare "$work/bin"
refuses "without Ansible, ctl says how to get it" 'apt install ansible-core' env PATH="$work/bin" "${client[@]}" cluster create 127.0.0.1
refuses "a host cannot set variables" '127.0.0.1 a=b' "${client[@]}" cluster create '127.0.0.1 a=b'
refuses "the client's package is not for hosts" 'the name must be' "${client[@]}" cluster create --package "$work"/skep-client_*.deb 127.0.0.1
refuses "add needs a context" 'needs a context' "${client[@]}" cluster add 127.0.0.1
check "a context is made by hand" "${client[@]}" context create cluster ssh://127.0.0.2
refuses "another cluster does not replace it" 'already has the host' "${client[@]}" cluster create 127.0.0.1
refuses "an upgrade needs a manager" 'No manager of context cluster answers' "${client[@]}" --context cluster cluster upgrade
finish
