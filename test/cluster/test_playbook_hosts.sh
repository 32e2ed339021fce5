#!/bin/bash
# The playbook gives Ubuntu's kernels their DRBD, with the real apt and empty packages, and opens the real ufw.
# lab: own
# seconds: 120
[ -n "${HOSTS_INSIDE:-}" ] || HOSTS_INSIDE=1 exec unshare --mount --net --fork --pid --mount-proc --kill-child "$0"
. "$(dirname "$0")/lib/test.sh"
role=$here/../../deploy/ansible/roles/skep
work=/mnt running=$(uname -r)
for folder in $work /boot /run /etc/apt /var/lib/{apt,dpkg} /var/cache/apt /var/log; do mount -t tmpfs none "$folder" || exit; done
mkdir -p /etc/apt/{apt.conf,preferences}.d /var/lib/dpkg/{info,updates} /var/log/apt $work/{bin,archive}
echo "deb [trusted=yes] file:$work/archive ./" >/etc/apt/sources.list
echo 'APT::VersionedKernelPackages { "linux-.*"; };' >/etc/apt/apt.conf.d/kernels
# shellcheck disable=SC2016
printf '#!/bin/sh\ntest -e /boot/drbd-$2 && echo 8.4.11\n' >$work/bin/modinfo && chmod +x $work/bin/modinfo
python() { PATH=$work/bin:$PATH PYTHONPATH=$role/library:$role/filter_plugins /usr/bin/python3 -B -c "$1"; }

# package NAME VERSION DEPENDS [FILE-IN-BOOT]
package() {
    rm -rf $work/tree && mkdir -p $work/tree/{DEBIAN,boot} && touch "$work/tree/boot/${4:-$1}"
    printf 'Package: %s\nVersion: %s\nDepends: %s\nArchitecture: all\nMaintainer: none\nDescription: none\n' "${@:1:3}" >$work/tree/DEBIAN/control
    dpkg-deb -Znone -b $work/tree $work/archive >/dev/null
}
# publish RELEASE VERSION
publish() {
    package "linux-image-$1" "$2" '' "vmlinuz-$1"
    package "linux-modules-extra-$1" "$2" '' "drbd-$1"
    for flavour in virtual-hwe-24.04 aws kvm; do package "linux-image-$flavour" "$2" "linux-image-$1"; done
    for name in image-extra-virtual-hwe-24.04 modules-extra-aws; do package "linux-$name" "$2" "linux-modules-extra-$1"; done
    index
}
index() { (cd $work/archive && dpkg-scanpackages . >Packages 2>/dev/null) && rm -rf /var/lib/apt/lists && apt-get -qq update; }
host_with() {
    rm -f /boot/* $work/archive/* /var/lib/dpkg/{status,info/*} /var/lib/apt/extended_states && touch /var/lib/dpkg/status
    publish "$running" 1 && apt-get -qq install "linux-image-$1" >/dev/null
}
# prepare [IS-NEW]
prepare() {
    python "import types, skep_packages
packages = skep_packages.Packages(types.SimpleNamespace(check_mode=False, warn=print))
packages.prepare_kernels(${1:-True})
print(packages.changed)"
}

for kind in virtual-hwe-24.04 aws; do
    host_with $kind && publish 98.0-1-x 2 && rm -r /var/lib/apt/lists
    same "$kind gets its modules, once" "True False" "$(prepare) $(prepare)"
    publish 99.0-1-x 3 && apt-get -qq dist-upgrade --autoremove >/dev/null
    check "after an update, the running and the next kernel have DRBD" ls "/boot/drbd-$running" /boot/{drbd,vmlinuz}-99.0-1-x
done
host_with aws
same "a node without mirrors keeps its kernels" False "$(prepare False)"
mkdir -p /run/skep/mirrors $work/disks/one && ln -s $work/disks /run/skep/mirrors/disks
same "a node with a mirror gets the modules" True "$(prepare False)"
host_with aws && touch "/boot/drbd-$running"
same "a kernel that includes DRBD gets nothing" False "$(prepare)"
rm "/boot/drbd-$running" && apt-mark -qq hold linux-image-aws && prepare >/dev/null
says_not "a held kernel gets no metapackage" extra-aws ls /boot
host_with kvm && rm $work/archive/*extra*
says "a failed download is a warning" "run there: apt install linux-modules-extra-" prepare
index
says "so is a kernel without such a package" 'lacks DRBD 8.4.*linux-image-generic' prepare

same "Docker's snap counts only without another engine" "True False" "$(python "import skep_probe as p
p.output, p.os.path.lexists = lambda *_, **__: '', lambda path: path == '/snap/bin/docker'
for p.shutil.which in {}.get, {'dockerd': '/usr/bin/dockerd'}.get:
    print(p.describe('127.0.0.1', 0)['snap'])" | xargs)"

command -v ufw >/dev/null || { skip "ufw is not installed" && finish; }
cp -a /etc/ufw $work && mount --bind $work/ufw /etc/ufw || exit
ip netns add peer && ip link add near type veth peer name far netns peer && ip link set near up && ip addr add 10.0.0.1/24 dev near
ip -n peer -batch - <<<$'link set far up\naddr add 10.0.0.2/24 dev far\naddr add 10.0.0.3/24 dev far'
ufw logging off >/dev/null && ufw default reject >/dev/null && ufw --force enable >/dev/null
advice() {
    python "from skep_checks import *
from skep_probe import firewall
common = dict(new=True, manager=True, agent=True, listen='', transfer_port='', init_options='')
hosts = dict(a=dict(common, ip='10.0.0.1', firewall=firewall()), b=dict(common, ip='10.0.0.2', firewall={}))
print(*firewall_advice(hosts, plan(hosts, {}, True), [dict(source='b', target='a', mark='')], dict(a=[])), sep='\n')"
}
# open_for ADDRESS: prints the ports at which its packets arrive.
open_for() {
    python "import subprocess, skep_probe as p
ports = '80/tcp 443/tcp 2377/tcp 2378/tcp 4782/tcp 4789/udp 7800/tcp 7899/udp 9999/tcp 51999/udp'.split()
watcher = p.watch('10.0.0.1', ports)
script = ''.join('; printf skep >/dev/{1}/10.0.0.1/{0}'.format(*port.split('/')) for port in ports)
subprocess.run(['ip', 'netns', 'exec', 'peer', 'bash', '-c', 'ip route replace 10.0.0.1 dev far src $1' + script + '; sleep 1'], capture_output=True)
print(sorted({int(mark.split('>')[1][:-4]) for mark in p.collect(watcher)}))"
}
same "ufw closes the ports" "[]" "$(open_for 10.0.0.2)"
check "its commands can be pasted" sh -ec "$(advice | grep '^  ')"
same "they admit the other host" "[80, 443, 2377, 2378, 4782, 4789, 7800, 7899, 51999]" "$(open_for 10.0.0.2)"
same "strangers reach only the web" "[80, 443]" "$(open_for 10.0.0.3)"
ip link set near down && ip link set near name skm7 up
same "a mirror's link passes inside its tunnel" "[80, 443, 7800]" "$(open_for 10.0.0.3)"
finish
