#!/bin/bash
# Gives Debian testing the traits of a rented Ubuntu server. vm_disk.sh runs it inside the system of a disk.
# The user `ubuntu` has the password `honey`. lib/rented.sh configures the network and the firewall.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive

apt-get -qq update
apt-get -qq install --no-install-recommends netplan.io udev kmod systemd-resolved ufw apparmor multipath-tools sudo-rs docker.io docker-cli \
    ca-certificates curl e2fsprogs python3-apt rsync
apt-get clean
systemctl enable systemd-networkd systemd-resolved multipathd ufw apparmor

dpkg-divert --local --rename --divert /usr/bin/sudo.ws /usr/bin/sudo
ln -s sudo-rs /usr/bin/sudo
useradd -m -s /bin/bash -G sudo ubuntu
echo ubuntu:honey | chpasswd

printf '%s\n' 'defaults {' '    user_friendly_names yes' '}' >/etc/multipath.conf
echo '{"features": {"containerd-snapshotter": true}}' | install -D -m 644 /dev/stdin /etc/docker/daemon.json
# Under emulation, this kernel takes over half a minute to load the modules of the first networks.
printf '%s\n' '[Service]' WatchdogSec=5min | install -D -m 644 /dev/stdin /etc/systemd/system/skep-agentd.service.d/emulated.conf
# An emulated processor would take minutes to compile the profiles of programs that a server does not have.
for profile in /etc/apparmor.d/*; do
    [[ -d $profile || $profile == */@(runc|busybox|unprivileged_userns) ]] || rm "$profile"
done
