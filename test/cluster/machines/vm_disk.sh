#!/bin/bash
# Prints a folder with the disk, the kernel and the initramfs of a virtual machine (qemu.sh). The disk of an `empty` machine
# is the system of empty_disk.sh. That of a `node` has Docker and this checkout's package, with the daemons enabled.
#   vm_disk.sh empty|node [debian12|debian13|debian14]      the default is LAB_VM_SYSTEM, or else this machine's system
#   vm_disk.sh kernel [SYSTEM]                              prints the folder of the unpacked kernel instead
# The engine's folder has the images of the archives in LAB_VM_IMAGES, which an emulated processor would take minutes to load.
# The folder stays in SKEP_LAB_CACHE until a file that it is made from changes. Removing that cache brings a newer kernel.
set -euo pipefail
shopt -s inherit_errexit
umask 022
PATH=$PATH:/usr/sbin:/sbin
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../../.."
# shellcheck source=/dev/null
own=$(. /etc/os-release && echo "$ID$VERSION_ID")
kind=$1 system=${2:-${LAB_VM_SYSTEM:-$own}}
cache=${SKEP_LAB_CACHE:-/var/cache/skep-lab}/vm
kernel=$cache/kernel-$system
read -ra archives <<<"${LAB_VM_IMAGES:-}"
case $kind in
empty) store=overlay2 ;;
*) store=${LAB_IMAGE_STORE:-overlay2} ;;
esac

NODE_PACKAGES=(systemd systemd-sysv dbus openssh-server iproute2 nftables procps curl docker.io rsync tzdata haproxy uacme restic
    drbd-utils e2fsprogs ca-certificates python3)
[ "$system" = debian12 ] || NODE_PACKAGES+=(docker-cli tzdata-legacy)
# A real machine has these beside its kernel, where a container has none of them.
KERNEL_TOOLS='kmod udev apparmor wireguard-tools'
BOOT_MODULES=(virtio_pci virtio_blk virtio_net virtio_console ext4)
[ "$system" = debian14 ] || BOOT_MODULES+=(crc32c_generic)
# Under emulation these take most of a boot, or would wait for devices that nobody announces.
MASKED_UNITS=(systemd-udev-trigger.service systemd-hwdb-update.service systemd-logind.service getty.target haproxy.service
    {apt-daily,apt-daily-upgrade,dpkg-db-backup,e2scrub_all,fstrim,systemd-tmpfiles-clean}.timer e2scrub_reap.service tmp.mount
    modprobe@.service {sys-kernel-{debug,tracing,config},sys-fs-fuse-connections,dev-hugepages,dev-mqueue}.mount ldconfig.service
    systemd-{update-utmp,update-utmp-runlevel,user-sessions,random-seed,sysusers,journal-catalog-update,journal-flush,binfmt}.service)

# in_root COMMAND...: runs it in the system from which the disks of nodes are made.
in_root() { SKEP_ROOTS=$cache deploy/debian_root.sh "$system" "$@"; }

# The packages are unpacked and not installed, because installing would ask for a boot loader and build an initramfs.
fetch_kernel() {
    local debs dir deb
    debs=$(in_root)/var/cache/kernel
    rm -rf "$debs" "$kernel.new"
    mkdir -p "$debs" "$kernel.new"/usr/{bin,sbin,lib}
    in_root sh -ec "cd /var/cache/kernel && apt-get -qq update && apt-get -qq -o APT::Sandbox::User=root download $KERNEL_TOOLS \
        \$(apt-cache depends --recurse --important linux-image-amd64 | grep -E '^linux-(image|base|binary|modules)-[0-9]')"
    for dir in bin sbin lib; do ln -s usr/$dir "$kernel.new/$dir"; done
    for deb in "$debs"/*.deb; do
        dpkg-deb --fsys-tarfile "$deb" | tar -x --keep-directory-symlink -C "$kernel.new" --exclude='*/kernel/sound' \
            --exclude='*/drivers/'{gpu,media,iio,infiniband,'scsi/*/*',staging,usb,comedi,net/wireless,net/ethernet}
    done
    find "$kernel.new" -name '*.ko.xz' -exec xz -d {} + # an emulated processor takes long to unpack a module
    depmod -b "$kernel.new" "$(ls "$kernel.new/usr/lib/modules")"
    rm -r "$debs"
    mv "$kernel.new" "$kernel"
}

make_initramfs() {
    local root=$work/initramfs module
    mkdir -p "$root"/{bin,modules}
    cp "$(command -v busybox)" "$root/bin/"
    cp "$here/initramfs.sh" "$root/init"
    modprobe -C /dev/null -d "$kernel" -S "$(ls "$kernel/usr/lib/modules")" --show-depends -a "${BOOT_MODULES[@]}" |
        awk '$1 == "insmod" && $2 !~ /-intel/ && !seen[$2]++ { print $2 }' | while read -r module; do
        cp "$module" "$root/modules/"
        echo "${module##*/}"
    done >"$root/modules/order"
    (cd "$root" && find . | busybox cpio -o -H newc 2>/dev/null) >"$work/new/initramfs"
}

# make_package: prints its path. Tests may call `make deb` meanwhile, so the package for this system has a folder of its own.
make_package() {
    local version
    # shellcheck disable=SC2016
    version=$(make -s --eval 'version: ; @echo $(VERSION)' version)
    if [ -n "${LAB_VM_PACKAGE:-}" ]; then
        echo "$LAB_VM_PACKAGE"
    elif [ "$system" = debian14 ]; then
        make -s dist ARCHES=amd64 >&2 && echo build/dist/skep_*_amd64.deb
    elif [ "$system" = "$own" ]; then
        deploy/make_deb.sh "$version+$system" amd64 build/release "$work/packages" | grep '/skep_'
    else
        make -s deb DEBIAN="${system#debian}" >&2 && echo "build/packages/skep_$version+${system}_amd64.deb"
    fi
}

# dependencies_of PACKAGE: prints their names. One with alternatives is left to NODE_PACKAGES, which differ between the systems.
dependencies_of() { dpkg-deb -f "$1" Depends | tr , '\n' | sed '/|/d; s/([^)]*)//'; }

# load_images ARCHIVE...: runs in namespaces of its own, whose end also ends the engine.
load_images() {
    local archive
    mount -t tmpfs tmpfs /run
    echo '{}' >/run/daemon.json
    dockerd --config-file /run/daemon.json --data-root "$work/engine" --storage-driver overlay2 --bridge none --iptables=false &
    until docker -H unix:///run/docker.sock version >/dev/null; do kill -0 $! && sleep 0.2 || return; done
    for archive; do docker -H unix:///run/docker.sock load -q -i "$archive"; done
    install -d -m 0710 "$work/images/var/lib/docker"
    mv "$work"/engine/{image,overlay2} "$work/images/var/lib/docker"
}

# inside ROOT COMMAND...: its processes and mounts end with it.
inside() {
    # shellcheck disable=SC2016 # the inner shell expands it
    unshare --mount --pid --fork sh -ec 'mount -t proc proc "$1/proc" && mount --rbind /dev "$1/dev" && mount -t tmpfs tmpfs "$1/run" &&
        exec chroot "$@"' - "$@"
}

# import_images ROOT: fills containerd's store with the system's own program. Its snapshots cannot be made on an overlay.
import_images() {
    local archive
    mkdir -p "$work/containerd" "$1/var/lib/containerd" && mount --bind "$work/containerd" "$1/var/lib/containerd"
    for archive in "${archives[@]}"; do
        inside "$1" sh -ec 'containerd & until ctr version; do kill -0 $! && sleep 0.2 || exit; done
            ctr -n moby images import --local - && kill $! && wait' <"$archive"
    done
}

# make_disk TREE [PACKAGE]: runs in a mount namespace of its own.
make_disk() {
    local root=$work/root unit
    mkdir "$work"/{root,up,overlay}
    mount -t overlay overlay -o "lowerdir=$work/images:$kernel:$1,upperdir=$work/up,workdir=$work/overlay" "$root"
    if [ $# -gt 1 ]; then
        cp "$2" "$root/skep.deb"
        chroot "$root" sh -ec 'dpkg -i /skep.deb && rm /skep.deb && systemctl enable skep-managerd skep-agentd'
    else
        echo 'deb [trusted=yes] file:/srv/packages ./' >"$root/etc/apt/sources.list"
    fi
    if [ "$kind" != empty ]; then
        # Docker's own package of containerd leaves out the plugin for Kubernetes too. It would lengthen every boot.
        printf '%s\n' 'version = 2' 'disabled_plugins = ["io.containerd.grpc.v1.cri"]' 'debug.level = "warn"' \
            >"$root/etc/containerd/config.toml"
        [ "$store" != containerd ] || import_images "$root"
    fi
    chroot "$root" sh -c 'for group in input kvm render sgx; do groupadd -f -r $group; done' # as udev's installation does
    for unit in "${MASKED_UNITS[@]}"; do ln -sf /dev/null "$root/etc/systemd/system/$unit"; done
    find "$root/usr/lib/systemd/system-generators" -mindepth 1 -delete # they would only lengthen the boot
    rm -rf "$root"/var/lib/apt/lists/* "$root"/var/cache/apt/*.bin "$root"/etc/dpkg/dpkg.cfg.d/skep "$root"/root/.bashrc \
        "$root"/var/lib/dbus/machine-id "$root"/usr/share/{locale,man}/* "${root:?}"/boot
    : >"$root/etc/resolv.conf"
    # The journal is also written to a port of qemu, where it outlasts a power cut and can be read while the machine is off.
    printf '%s\n' '[Journal]' Storage=volatile ForwardToConsole=yes TTYPath=/dev/hvc0 MaxLevelConsole=debug RateLimitBurst=0 |
        install -D -m 0644 /dev/stdin "$root/etc/systemd/journald.conf.d/lab.conf"
    mke2fs -q -t ext4 -O ^has_journal -E nodiscard,lazy_itable_init=0 -N 200000 -d "$root" "$work/new/disk" 16G
    tune2fs -J size=64 "$work/new/disk"
}

build() {
    local tree package=()
    [ -d "$kernel" ] || fetch_kernel
    if [ "$kind" = node ]; then
        package=("$(make_package)")
        # shellcheck disable=SC2046 # a list of names
        in_root deploy/deps.sh "${NODE_PACKAGES[@]}" $(dependencies_of "${package[0]}")
        tree=$(in_root)
    else
        tree=$("$here/empty_disk.sh" "$system")
    fi
    mkdir "$work"/{new,images}
    [ ${#archives[@]} -eq 0 ] || [ "$store" = containerd ] || unshare --mount --net --pid --fork --mount-proc \
        bash -euc "$(declare -p work && declare -f load_images); load_images \"\$@\"" - "${archives[@]}"
    cp "$(find "$kernel" -type f -name 'vmlinuz*' -size +1M)" "$work/new/kernel"
    make_initramfs
    unshare --mount --propagation private bash -euc "$(declare -p here work kernel kind store archives MASKED_UNITS &&
        declare -f inside import_images make_disk); make_disk \"\$@\"" - "$tree" "${package[@]}"
}

[ "$(dpkg --print-architecture)" = amd64 ] || { echo "vm_disk.sh: virtual machines need an amd64 system" >&2 && exit 1; }
inputs=("$here"/{vm_disk,empty_disk,initramfs}.sh "${archives[@]}")
[ "$kind" != node ] || inputs+=(build/release/{managerd,agentd,ctl,skep-api,skep-floating,skep-gate,skep-tar} deploy/{*.sh,systemd/*,sysctl/*}
    ${LAB_VM_PACKAGE:+"$LAB_VM_PACKAGE"})
folder=$cache/disk-$kind-$system-$store-$(cat "${inputs[@]}" | sha256sum | cut -c 1-16)
mkdir -p "$cache"
exec 9>"$cache/lock"
flock 9
if [ "$kind" = kernel ]; then
    [ -d "$kernel" ] || fetch_kernel >&2
    echo "$kernel"
    exit
fi
if [ ! -e "$folder" ]; then
    echo "lab: making the disk of a virtual machine in $cache" >&2
    rm -rf "$cache"/work.* # of builds that were killed
    # Every build of Skep has a disk of its own, so only the three that were used last are kept.
    find "$cache" -maxdepth 1 -name "disk-$kind-*" -printf '%T@ %p\0' | sort -zrn | tail -zn +3 | cut -zd ' ' -f 2- | xargs -0r rm -r
    work=$(mktemp -d "$cache/work.XXXXXX")
    trap '[ $? -eq 0 ] || tail -n 20 "$cache/log" >&3; rm -rf "$work"' EXIT
    exec 3>&2
    build >"$cache/log" 2>&1 9>&-
    mv "$work/new" "$folder"
fi
touch "$folder"
echo "$folder"
