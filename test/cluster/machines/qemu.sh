# Machines in qemu, under software emulation and with Debian's kernel. Each has a disk of its own, whose only link to the
# outside is a port of the switch. Sourced by lib/machines.sh. In a machine's folder, `up` holds the files that it gets at its
# first boot, `console` what its kernel prints, and `log` its journal, with a file for each daemon.
# shellcheck disable=SC2034 # lib/machines.sh uses them
MACHINE_BOOT_S=600 MACHINE_CONNECT_S=30
QEMU_OPTIONS=(-accel 'tcg,tb-size=512' -cpu 'qemu64,+ssse3,+sse4.1,+sse4.2,+popcnt,+aes,+pclmulqdq,+rdrand' -smp 1 -m 2048
    -nodefaults -display none -no-reboot)
# These spare the emulator work, and keep the kernel from taking a busy machine for a broken one.
KERNEL_OPTIONS='console=ttyS0 quiet panic=-1 mitigations=off nokaslr norandmaps init_on_alloc=0 tsc=reliable no_timer_check'
KERNEL_OPTIONS+=' nosoftlockup cryptomgr.notests rcupdate.rcu_cpu_stall_suppress=1 audit=0 systemd.log_level=notice systemd.show_status=no'
# With precise timers, Linux 7 switches between processes a thousand times a second, and each switch empties the emulator's caches.
KERNEL_OPTIONS+=' highres=off'
# The kernel writes data back by itself after 30 s. That would hide a missing flush on a machine that is twenty times slower.
KERNEL_OPTIONS+=' sysctl.vm.dirty_expire_centisecs=60000 sysctl.vm.dirty_background_ratio=15'

# machine_install HOST: gives the host its disk.
machine_install() {
    local dir=$MACHINES/$1 system=${MACHINE_DISKS[$1]:-}
    [ -n "$system" ] || system=$("$here/machines/vm_disk.sh" empty) || return 1
    mkdir -p "$dir"/{up/etc,log} && machine_name "$1" "$dir/up" && machine_admit "$dir/up" || return 1
    [ -e "$dir/up/etc/hosts" ] || echo "127.0.0.1 localhost $1" >"$dir/up/etc/hosts"
    [ -z "${LAB_VM_DISK_MS:-}" ] || echo "$LAB_VM_DISK_MS" >"$dir/disk-ms"
    [ -z "${LAB_VM_SPARE_DISK:-}" ] || qemu-img create -q -f qcow2 "$dir/spare" "$LAB_VM_SPARE_DISK" || return 1
    # The links keep the files when the cache drops them.
    mkdir "$dir/system" && { cp -l "$system"/* "$dir/system" 2>/dev/null || cp -s "$system"/* "$dir/system"; } &&
        qemu-img create -q -f qcow2 -F raw -b system/disk "$dir/disk" &&
        (cd "$dir" && cp -a up seed && find seed | busybox cpio -o -H newc 2>/dev/null | cat system/initramfs - >initramfs && rm -r seed)
}

machine_boot() { machine_install "$1" && machine_start "$1" "$2"; } # HOST ADDRESS

# split_journal FOLDER: appends each line on stdin, such as "[ 12.3] agentd[456]: text", to the file of its daemon.
split_journal() {
    local line name now
    while IFS= read -r line; do
        line=${line%$'\r'} && line=${line#*] } && name=${line%%[^a-z]*} now=$EPOCHREALTIME
        case $name in
        managerd | agentd | dockerd) line=${line#*: } ;;
        haproxy) name=proxy ;;
        *) name=init ;;
        esac
        TZ=UTC printf '%(%H:%M:%S)T.%s %s\n' "${now%.*}" "${now: -6:3}" "$line" >>"$1/$name"
    done
}

# machines_time: prints the time on the machines' clocks, which are ahead by the seconds in the file `ahead`.
machines_time() { echo $((EPOCHSECONDS + $(cat "$MACHINES/ahead" 2>/dev/null || echo 0))); }

# drive_options FILE: only qemu's null driver has a latency. In a quorum with it, writes and flushes wait, and reads come from the file.
drive_options() {
    local ms
    ms=$(cat "${1%/*}/disk-ms" 2>/dev/null) || { echo "file=$1,format=qcow2,cache=unsafe" && return; }
    printf %s driver=quorum,vote-threshold=2,read-pattern=fifo ,children.0.{driver=qcow2,"file.filename=$1",cache.no-flush=on} \
        ,children.1.{driver=null-co,"latency-ns=$((ms * 1000000))"} \
        ",children.1.size=$(qemu-img info "$1" | sed -n 's/^virtual size: .*(\([0-9]*\) bytes)$/\1/p')"
}

# machine_start HOST ADDRESS [QEMU-OPTION...]: switches on a host that has a disk. With cache=unsafe, qemu hands what the
# guest flushes to this machine's page cache, which outlasts qemu. The guest's own page cache ends with it.
machine_start() {
    local dir=$MACHINES/$1 port=v-$1 drives
    drives=(-drive "if=virtio,$(drive_options "$dir/disk")")
    [ ! -e "$dir/spare" ] || drives+=(-drive "if=virtio,$(drive_options "$dir/spare")")
    in_switch ip link del "$port" 2>/dev/null
    in_switch ip tuntap add "$port" mode tap && in_switch ip link set "$port" master br0 up || return 1
    rm -f "$dir/pid"
    in_switch setsid qemu-system-x86_64 "${QEMU_OPTIONS[@]}" -name "$1" -pidfile "$dir/pid" \
        -monitor "unix:$dir/monitor,server,nowait" \
        -rtc "base=$(date -u -d "@$(machines_time)" +%FT%T)" \
        -kernel "$dir/system/kernel" -initrd "$dir/initramfs" -append "$KERNEL_OPTIONS address=$2 gateway=$MACHINE_GATEWAY" \
        "${drives[@]}" -netdev "tap,id=net,ifname=$port,script=no,downscript=no" \
        -device "virtio-net-pci,netdev=net,romfile=,mac=$(printf '02:00:00:00:00:%02x' "${2##*.}")" \
        -chardev "file,id=console,path=$dir/console,append=on" -serial chardev:console \
        -chardev stdio,id=journal,signal=off -device virtio-serial-pci -device virtconsole,chardev=journal "${@:3}" \
        </dev/null 2>>"$dir/console" | split_journal "$dir/log" >/dev/null 2>&1 &
    until [ -s "$dir/pid" ]; do
        kill -0 $! 2>/dev/null || { tail -n 5 "$dir/console" >&2 && return 1; }
        sleep 0.05
    done
    disown
}

# machine_monitor HOST COMMAND: gives qemu a command that prints only if it fails.
machine_monitor() {
    perl -MIO::Socket::UNIX -e '$/ = "(qemu) "; my $s = IO::Socket::UNIX->new($ARGV[0]) or die "$ARGV[0]: $!\n";
        <$s>; print $s "$ARGV[1]\n"; chomp($_ = <$s>); s/.*\n//; die $_ if $_' "$MACHINES/$1/monitor" "$2"
}

# machine_cut HOST: cuts the power, or clears up after a shutdown. The disk stays.
machine_cut() {
    local dir=$MACHINES/$1 pid
    pid=$(cat "$dir/pid") && grep -qzxF "$dir/pid" "/proc/$pid/cmdline" && kill -9 "$pid" || pid=''
    # qemu holds a lock on the disk until its last thread has ended.
    while [ -n "$pid" ] && [ "$(find "/proc/$pid/task/"*/fd -mindepth 1 -print -quit)" ]; do sleep 0.05; done
    : >"$dir/pid"
    ssh -F "$MACHINES/ssh_config" -O exit "$1"
    in_switch ip link del "v-$1"
    return 0
} 2>/dev/null

# machine_discard HOST: removes the host with its disk.
machine_discard() {
    machine_cut "$1"
    rm -rf "${MACHINES:?}/$1"
}
