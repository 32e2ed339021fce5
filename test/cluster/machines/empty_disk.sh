#!/bin/bash
# Prints the folder of a Debian system as a provider delivers it, for MACHINE_DISKS in machines.sh. The machines have
# no Internet, so the system has a repository in /srv/packages with all that Skep needs, none of it installed.
#   empty_disk.sh debian12|debian13|debian14
set -euo pipefail
cd "$(dirname "$0")/../../.."
export SKEP_ROOTS=${SKEP_ROOTS:-/var/cache/skep-roots}/empty
disk=$(deploy/debian_root.sh "$1")
# shellcheck disable=SC2016
wanted=$(deploy/debian_root.sh "$1" make -s --eval 'wanted: ; @echo $(DEB_BUILD)' wanted 2>/dev/null)
wanted+=" dpkg-dev docker.io rsync tzdata haproxy uacme ca-certificates restic drbd-utils e2fsprogs ansible-core"
if [ "$1" = debian12 ]; then wanted+=" lexicon publicsuffix python3-dnspython python3-boto3 python3-zeep"; else wanted+=" docker-cli docker-buildx tzdata-legacy"; fi

if ! grep -qsxF "$wanted" "$disk/srv/packages/wanted"; then
    deploy/debian_root.sh "$1" deploy/deps.sh systemd systemd-sysv dbus openssh-server python3 sudo iproute2 nftables procps
    deploy/debian_root.sh "$1" sh -ec "mkdir -p /srv/packages && apt-get -qq update &&
        apt-get -qq install --reinstall --no-install-recommends --download-only -o Dir::Cache::archives=/srv/packages $wanted"
    (cd "$disk/srv/packages" && dpkg-scanpackages . >Packages && echo "$wanted" >>wanted)
    rm -rf "$disk"/var/lib/apt/lists/* "$disk"/var/cache/apt/*.bin
fi >&2
echo "$disk"
