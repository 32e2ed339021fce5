# Measures processor time with a cgroup, because daemons and containers are not the children of a test. Sourced.
# A lab has a cgroup of its own, whose time `lab down` appends to the file that SKEP_LAB_USAGE names.
USAGE_ROOT=/sys/fs/cgroup/cpuacct USAGE_CONTROLLER='[^:]*cpuacct[^:]*'
[ -d $USAGE_ROOT ] || USAGE_ROOT=/sys/fs/cgroup USAGE_CONTROLLER=''

# usage_ms CGROUP: prints its processor time, which includes that of removed cgroups below it, or 0.
usage_ms() {
    local time
    if read -r time <"$USAGE_ROOT/$1/cpuacct.usage"; then
        echo $((time / 1000000))
    elif read -r _ time <"$USAGE_ROOT/$1/cpu.stat"; then
        echo $((time / 1000))
    else
        echo 0
    fi
} 2>/dev/null

# usage_enter CGROUP: creates it, and moves this shell into it.
usage_enter() { mkdir -p "$USAGE_ROOT/$1" && echo 0 >"$USAGE_ROOT/$1/cgroup.procs"; } 2>/dev/null

# usage_remove CGROUP: what still runs there, such as a lab that is kept, moves to the caller's cgroup.
usage_remove() {
    local pid own
    own=$(sed -n "s/^[0-9]*:$USAGE_CONTROLLER://p" /proc/self/cgroup)
    while read -r pid; do echo "$pid" >"$USAGE_ROOT$own/cgroup.procs"; done <"$USAGE_ROOT/$1/cgroup.procs"
    rmdir "$USAGE_ROOT/$1"
} 2>/dev/null
