#!/bin/bash
# Runs test/vm/test_* in a virtual machine with a Debian kernel, without hardware support (qemu's TCG):
# for kernel parts that this machine's own kernel may lack (IPVS, WireGuard, ESP, DRBD). See README.md here.
# Arguments: names of tests; for one test, after --, its own arguments. LAB_VM_SYSTEM=debian14 takes the kernel of testing.
set -u
cd "$(dirname "$0")/../.." || exit 1
build=${SKEP_BUILD:-build/release}
out=build/vm
PATH=$PATH:/usr/sbin:/sbin # depmod and modprobe, for users too
wait_s=${SKEP_VM_WAIT_S:-2700}

modules='ip_vs ip_vs_rr ip_vs_wrr ip_vs_lc ip_vs_wlc ip_vs_sh ip_vs_mh
    nf_tables nft_chain_nat nft_ct nft_nat nft_masq nft_redir nft_numgen nft_hash nft_fib_inet nft_fib_ipv4
    nft_fib_ipv6 nft_reject_inet nft_reject_ipv4 nft_reject_ipv6 nft_objref nft_xfrm nf_conntrack nf_conntrack_netlink
    veth bridge br_netfilter vxlan dummy tun wireguard sctp
    esp4 esp6 xfrm_user gcm seqiv echainiv ghash_generic ghash_clmulni_intel aesni_intel ctr cryptd hmac
    sha512_generic sha256_generic drbg authenc crc32c_generic loop ext4 drbd btrfs xfs'
programs='ip bridge nft nsenter unshare tcpdump wg ethtool conntrack ipvsadm ping drbdmeta mke2fs resize2fs e2fsck debugfs lsattr
    losetup mkfs.btrfs mkfs.xfs'

fail() {
    echo "vm: $*" >&2
    exit 1
}

cloud_kernel() {
    apt-cache depends linux-image-cloud-amd64 2>/dev/null |
        sed -n 's/^ *Depends: \(linux-image-[0-9].*\)/\1/p' | head -n 1
}

# Debian's kernel, unpacked below build/: nothing is installed on this machine, no boot loader asked.
fetch_kernel() {
    local package
    compgen -G "$out/kernel/boot/vmlinuz-*" >/dev/null && return
    package=$(cloud_kernel)
    if [ -z "$package" ] && apt-get -q update >"$out/apt.log" 2>&1; then package=$(cloud_kernel); fi
    [ -n "$package" ] || fail "apt knows no linux-image-cloud-amd64 (apt-get update?)"
    mkdir -p "$out/deb"
    download() { (cd "$out/deb" && apt-get -q download "$package") 2>"$out/apt.log"; }
    if ! download && apt-get -q update >/dev/null 2>&1; then # old lists name what has been replaced
        package=$(cloud_kernel)
        download
    fi
    compgen -G "$out/deb/*.deb" >/dev/null || fail "download of $package: $(cat "$out/apt.log")"
    rm -rf "$out/kernel.new" "$out/kernel"
    dpkg -x "$out/deb/$package"_*.deb "$out/kernel.new" || fail "unpack $package"
    rm -rf "$out/deb"
    # Debian 13 keeps the modules below /usr, where depmod does not look.
    [ -e "$out/kernel.new/lib" ] || ln -s usr/lib "$out/kernel.new/lib"
    depmod -b "$out/kernel.new" "${package#linux-image-}" || fail "depmod"
    mv "$out/kernel.new" "$out/kernel"
}

# A program or script and the libraries it is linked with.
copy() {
    local file=$1 to=$2 lib
    mkdir -p "$root$(dirname "$to")"
    cp -L "$file" "$root$to" || fail "copy $file"
    for lib in $(ldd "$file" 2>/dev/null | grep -o '/[^ ]*'); do
        [ -e "$root$lib" ] || { mkdir -p "$root$(dirname "$lib")" && cp -L "$lib" "$root$lib"; }
    done
}

copy_modules() {
    local version=$1 m file
    mkdir -p "$root/modules"
    for m in $modules; do
        # Parts that are built in, or that this version has no more, are no files.
        modprobe -d "$kernel" -S "$version" --show-depends "$m" 2>>"$out/modprobe.log"
    done | sed -n 's/^insmod \([^ ]*\).*/\1/p' | awk '!seen[$0]++' >"$out/order"
    while read -r file; do
        # Debian 13 compresses its modules; the virtual machine would take long to unpack them.
        xz -dcf "$file" >"$root/modules/$(basename "$file" .xz)"
        basename "$file" .xz
    done <"$out/order" >"$root/modules/order"
    grep -q '^ip_vs.ko' "$root/modules/order" || fail "no ip_vs among the modules of $version: $(tail -n 3 "$out/modprobe.log")"
}

make_initramfs() {
    local version=$1 p path
    root=$out/root
    rm -rf "$root"
    mkdir -p "$root"/{bin,sbin,dev,proc,sys,run,tmp,root,etc,t,usr/bin,usr/sbin}
    copy "$(command -v busybox)" /bin/busybox
    for p in $("$root/bin/busybox" --list); do
        case $p in sh | ash | ip | busybox | nsenter | unshare) ;; *) ln -s busybox "$root/bin/$p" ;; esac
    done
    # Not busybox's own: its shell would use its own ip.
    copy /bin/dash /bin/sh
    for p in $programs; do
        path=$(command -v "$p") || continue # tests that need it say so
        rm -f "$root/bin/$p"
        copy "$path" "/usr/bin/$p"
    done
    for p in /lib/drbd/drbdsetup-84 /etc/mke2fs.conf; do [ ! -e "$p" ] || copy "$p" "$p"; done
    mkdir -p "$root/var/lock"
    ln -s /proc/mounts "$root/etc/mtab"
    copy test/vm/init /init
    chmod 755 "$root/init"
    copy_modules "$version"
    for p in "${tests[@]}"; do
        case $p in
        *.sh) copy "test/vm/$p" "/t/$p" ;;
        *) copy "$build/vm/$p" "/t/$p" ;;
        esac
        echo "$p"
    done >"$root/t/list"
    echo "${args[*]}" >"$root/t/args"
    for p in $(command -v "$build/agentd" "$build/managerd" "$build/ctl"); do copy "$p" "/t/$(basename "$p")"; done
    strip "$root"/t/* 2>/dev/null
    (cd "$root" && find . | busybox cpio -o -H newc 2>/dev/null) >"$out/initramfs" || fail "cpio"
}

args=()
names=()
while [ $# -gt 0 ] && [ "$1" != -- ]; do
    names+=("$1")
    shift
done
[ $# -eq 0 ] || args=("${@:2}")
tests=()
binaries=()
for t in test/vm/test_*.sh test/vm/test_*.c; do
    [ -e "$t" ] || continue
    name=$(basename "${t%.c}")
    [ ${#names[@]} -eq 0 ] || [[ " ${names[*]} " == *" $name "* ]] || continue
    tests+=("$name")
    [[ $t == *.sh ]] || binaries+=("build/release/vm/$name")
done
[ ${#tests[@]} -gt 0 ] || fail "no such test: ${names[*]}"
command -v qemu-system-x86_64 >/dev/null || fail "no qemu-system-x86_64 (make deps)"
mkdir -p "$out"
make -s -j"$(nproc)" all "${binaries[@]}" || fail "build"
if [ -n "${LAB_VM_SYSTEM:-}" ]; then
    kernel=$(test/cluster/machines/vm_disk.sh kernel) || fail "no kernel of $LAB_VM_SYSTEM"
else
    kernel=$out/kernel
    fetch_kernel
fi
version=$(ls "$kernel/lib/modules")
make_initramfs "$version"
echo "vm: Linux $version, initramfs $(($(stat -c %s "$out/initramfs") >> 20)) MB: ${tests[*]}"
timeout "$wait_s" qemu-system-x86_64 -accel tcg,thread=multi -cpu max -smp 1 -m 768 \
    -kernel "$(find "$kernel" -type f -name 'vmlinuz*' -size +1M)" -initrd "$out/initramfs" -nographic -no-reboot \
    -nic none -monitor none -serial stdio \
    -append "console=ttyS0 quiet panic=-1 mitigations=off nokaslr${LAB_VM_SYSTEM:+ highres=off} tsc=reliable no_timer_check random.trust_cpu=on" \
    </dev/null 2>&1 | sed -u 's/\r//g; s/\x1b\[[0-9;?]*[A-Za-z]//g; s/\x1bc//g' | tee "$out/log"
rc=${PIPESTATUS[0]}
[ "$rc" -ne 124 ] || fail "not done after $wait_s s"
grep -q '^RC=' "$out/log" || fail "ended without a result"
grep -E '^[0-9]+ passed, [0-9]+ failed$' "$out/log" | tail -n 1
grep -q '^RC=0$' "$out/log"
