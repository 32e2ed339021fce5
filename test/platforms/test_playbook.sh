#!/bin/bash
# The playbook gives each host the package of its release and architecture, and makes one cluster of them.
# Runs on amd64, under emulate.sh.
# lab: own
# seconds: 600
. "$(dirname "$0")/../cluster/lib/test.sh"
. "$here/lib/machines.sh"
. "$here/lib/image.sh"
root=$(realpath "$here/../..")
SKEP_BUILD=$root/build/release
MACHINES=$(mktemp -d -p /run)
LAB=$MACHINES # where images are made
trap machines_down EXIT
HOSTS=(old new arm)

in_root() { "$root/deploy/debian_root.sh" "$@"; }
prepare_disks() {
    local host=(systemd systemd-sysv dbus openssh-server python3-apt iproute2 procps)
    in_root debian13 deploy/deps.sh "${host[@]}" nftables iptables docker.io docker-cli tzdata-legacy drbd-utils e2fsprogs &&
        in_root debian12-cross-arm64 deploy/deps.sh "${host[@]}" &&
        in_root debian12-cross-arm64 sh -ec 'mkdir -p /var/cache/arm64 && cd /var/cache/arm64 && rm -f ./*.deb
            apt-get update -q
            apt-get install -q -y --no-install-recommends --download-only -o Dir::Cache::archives=/var/cache/arm64 \
                nftables:arm64 libbz2-1.0:arm64 liblzma5:arm64 libmd0:arm64 libselinux1:arm64 libzstd1:arm64 zlib1g:arm64
            apt-get download dpkg:arm64 iproute2:arm64' &&
        in_root debian12 deploy/deps.sh "${host[@]}" nftables $(dpkg-deb -f "$root"/build/packages/skep_*debian12_amd64.deb Depends |
            sed 's/ ([^)]*)//g; s/,//g')
}
# A whole arm64 system under qemu-user takes many minutes to install. This host has Debian's first steps of a change of
# architecture instead: dpkg is arm64's, and so is what it installs from here on. systemd, sshd and Python stay fast.
become_arm64() {
    on arm 'sh -e' <<'SCRIPT'
cd /var/cache/arm64
mv dpkg_*.deb iproute2_*.deb /root
dpkg -i ./*.deb
dpkg -i /root/dpkg_*.deb
echo 'APT::Architectures { "amd64"; "arm64"; };' >/etc/apt/apt.conf.d/60arm64
# Ansible accepts the installed iproute2 for an arm64 package only if apt has heard of arm64's.
mkdir /srv/packages && mv /root/iproute2_*.deb /srv/packages && cd /srv/packages
dpkg-scanpackages . >Packages
echo 'deb [trusted=yes] file:/srv/packages ./' >/etc/apt/sources.list
apt-get -qq update
# The emulator writes the code that it runs.
mkdir -p /etc/systemd/system/skep-.service.d
printf '[Service]\nMemoryDenyWriteExecute=no\nSystemCallFilter=\n' >/etc/systemd/system/skep-.service.d/qemu.conf
SCRIPT
}
installed() { on "$1" "dpkg-query -W -f '\${Version} \${Architecture}' skep"; }

check "a package for Debian 12" make -s -C "$root" deb DEBIAN=12
check "one for Debian 13" make -s -C "$root" deb DEBIAN=13
check "one for Debian 12 on arm64" make -s -C "$root" deb DEBIAN=12 ARCH=arm64
check "systems to boot" prepare_disks
MACHINE_DISKS=([old]="$(in_root debian12)" [new]="$(in_root debian13)" [arm]="$(in_root debian12-cross-arm64)")
machines_up "${HOSTS[@]}"
report $? "three hosts boot"
[ "$failed" -eq 0 ] || finish
check "one becomes an arm64 host" become_arm64
cat >"$MACHINES/hosts.ini" <<'HOSTS'
[managers]
old ansible_host=10.78.0.1 skep_agent=false
new ansible_host=10.78.0.2
arm ansible_host=10.78.0.3 skep_agent=false
[all:vars]
ansible_user=root
HOSTS

mkdir "$MACHINES/few"
cp "$root"/build/packages/*_amd64.deb "$MACHINES/few"
refuses "a missing package stops the run, with the command that makes it" "run: make deb DEBIAN=12 ARCH=arm64" \
    play -e "skep_packages=$MACHINES/few"
for host in "${HOSTS[@]}"; do check "$host was not changed" on "$host" test ! -e /var/cache/skep.deb; done

check "with all packages the hosts become a cluster" play || finish
says "Debian 12 has its package" '\+debian12\..* amd64$' installed old
says "Debian 13 has its package" '\+debian13\..* amd64$' installed new
says "arm64 has its package" '\+debian12\..* arm64$' installed arm
all_manage() { [ "$(on arm "ctl node ls --format '{{.ManagerStatus}}'" | grep -cE '^(Leader|Reachable)$')" -eq 3 ]; }
eventually 30 "all three are managers" all_manage
image_busybox "$MACHINES/busybox.tar"
on new docker load -q <"$MACHINES/busybox.tar"
check "the Debian 12 manager stops, so that every change needs the other two" on old systemctl stop skep-managerd
eventually 30 "they have a leader" on arm ctl node ls
check "ctl on arm64 starts a service on Debian 13" \
    on arm "ctl service create -q --wait-timeout 120s --no-resolve-image --name web busybox sleep 3600"
check "the stopped manager starts" on old systemctl start skep-managerd
eventually 30 "it knows the service" on old "ctl service ls | grep -q 'web .*1/1'"
same "another run would change nothing" "0 0 0" \
    "$(play --check | sed -n 's/.* changed=\([0-9]*\) .* failed=0 .*/\1/p' | paste -s -d ' ')"
finish
